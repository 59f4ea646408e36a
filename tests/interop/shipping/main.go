// Decodes a Kubernetes manifest as strictly as an API server does (unknown and repeated keys are
// errors), checks references that only a cluster would resolve, and prints the objects as JSON.
package main

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"

	apps "k8s.io/api/apps/v1"
	core "k8s.io/api/core/v1"
	networking "k8s.io/api/networking/v1"
	policy "k8s.io/api/policy/v1"
	meta "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/runtime"
	strict "k8s.io/apimachinery/pkg/runtime/serializer/json"
	"k8s.io/apimachinery/pkg/util/intstr"
	"k8s.io/apimachinery/pkg/util/validation"
	"k8s.io/apimachinery/pkg/util/yaml"
)

func main() {
	objects, err := decode(os.Stdin)
	if err == nil {
		err = check(objects)
	}
	if err == nil {
		err = json.NewEncoder(os.Stdout).Encode(objects)
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

func decode(manifest io.Reader) ([]runtime.Object, error) {
	scheme := runtime.NewScheme()
	for _, add := range []func(*runtime.Scheme) error{
		core.AddToScheme, apps.AddToScheme, networking.AddToScheme, policy.AddToScheme,
	} {
		if err := add(scheme); err != nil {
			return nil, err
		}
	}
	decoder := strict.NewSerializerWithOptions(
		strict.DefaultMetaFactory, scheme, scheme, strict.SerializerOptions{Yaml: true, Strict: true})
	documents := yaml.NewDocumentDecoder(io.NopCloser(manifest))
	defer documents.Close()
	var objects []runtime.Object
	buffer := make([]byte, 1<<20)
	for {
		length, err := documents.Read(buffer)
		if errors.Is(err, io.EOF) {
			return objects, nil
		}
		if err != nil {
			return nil, err
		}
		if !filled(buffer[:length]) {
			continue
		}
		object, kind, err := decoder.Decode(buffer[:length], nil, nil)
		if err != nil {
			return nil, fmt.Errorf("document %d: %w", len(objects)+1, err)
		}
		object.GetObjectKind().SetGroupVersionKind(*kind)
		objects = append(objects, object)
	}
}

// filled reports whether a document contains more than comments.
func filled(document []byte) bool {
	var value interface{}
	return yaml.Unmarshal(document, &value) != nil || value != nil
}

// check finds dangling references. An API server accepts them, but pods then do not start, never
// become ready, or get no traffic.
func check(objects []runtime.Object) error {
	var wrong []error
	say := func(format string, values ...interface{}) { wrong = append(wrong, fmt.Errorf(format, values...)) }
	maps := map[string]bool{}
	for _, object := range objects {
		if found, ok := object.(*core.ConfigMap); ok {
			maps[found.Name] = true
		}
	}
	var pods []core.PodTemplateSpec
	for _, object := range objects {
		var name string
		var selector *meta.LabelSelector
		var template core.PodTemplateSpec
		volumes := map[string]bool{}
		switch found := object.(type) {
		case *apps.Deployment:
			name, selector, template = found.Name, found.Spec.Selector, found.Spec.Template
		case *apps.StatefulSet:
			name, selector, template = found.Name, found.Spec.Selector, found.Spec.Template
			for _, claim := range found.Spec.VolumeClaimTemplates {
				volumes[claim.Name] = true
			}
		default:
			continue
		}
		pods = append(pods, template)
		if !selects(selector, template) {
			say("%s does not select its own pods", name)
		}
		for _, volume := range template.Spec.Volumes {
			volumes[volume.Name] = true
			if source := volume.ConfigMap; source != nil && !maps[source.Name] {
				say("volume %s: there is no ConfigMap %s", volume.Name, source.Name)
			}
		}
		for _, container := range template.Spec.Containers {
			for _, mount := range container.VolumeMounts {
				if !volumes[mount.Name] {
					say("container %s: there is no volume %s", container.Name, mount.Name)
				}
			}
			for _, port := range container.Ports {
				for _, reason := range validation.IsValidPortName(port.Name) {
					say("port %s: %s", port.Name, reason)
				}
			}
			for _, probe := range []*core.Probe{container.StartupProbe, container.ReadinessProbe, container.LivenessProbe} {
				if probe != nil && probe.HTTPGet != nil && !leads(probe.HTTPGet.Port, container) {
					say("container %s: a probe uses port %s, which it does not have", container.Name, probe.HTTPGet.Port.String())
				}
			}
		}
	}
	services := map[string]*core.Service{}
	for _, object := range objects {
		if found, ok := object.(*core.Service); ok {
			services[found.Name] = found
		}
	}
	for _, object := range objects {
		switch found := object.(type) {
		case *networking.NetworkPolicy:
			if !served(pods, &found.Spec.PodSelector, intstr.IntOrString{}) {
				say("NetworkPolicy %s selects no pod", found.Name)
			}
		case *networking.Ingress:
			for _, rule := range found.Spec.Rules {
				for _, path := range rule.HTTP.Paths {
					if backend := path.Backend.Service; !offers(services[backend.Name], backend.Port) {
						say("Ingress %s: there is no Service %s with port %s%d",
							found.Name, backend.Name, backend.Port.Name, backend.Port.Number)
					}
				}
			}
		case *core.Service:
			selector := &meta.LabelSelector{MatchLabels: found.Spec.Selector}
			for _, port := range found.Spec.Ports {
				target := port.TargetPort
				if target == (intstr.IntOrString{}) {
					target = intstr.FromInt32(port.Port)
				}
				if !served(pods, selector, target) {
					say("Service %s: no pod has port %s for %s", found.Name, target.String(), port.Name)
				}
			}
		case *policy.PodDisruptionBudget:
			if !served(pods, found.Spec.Selector, intstr.IntOrString{}) {
				say("PodDisruptionBudget %s selects no pod", found.Name)
			}
		}
	}
	return errors.Join(wrong...)
}

func offers(service *core.Service, port networking.ServiceBackendPort) bool {
	if service == nil {
		return false
	}
	for _, own := range service.Spec.Ports {
		if own.Name == port.Name || own.Port == port.Number {
			return true
		}
	}
	return false
}

func selects(selector *meta.LabelSelector, pod core.PodTemplateSpec) bool {
	found, err := meta.LabelSelectorAsSelector(selector)
	return err == nil && !found.Empty() && found.Matches(labels.Set(pod.Labels))
}

// served reports whether a selected pod has a port. Port 0 matches any.
func served(pods []core.PodTemplateSpec, selector *meta.LabelSelector, port intstr.IntOrString) bool {
	for _, pod := range pods {
		if !selects(selector, pod) {
			continue
		}
		for _, container := range pod.Spec.Containers {
			if port == (intstr.IntOrString{}) || leads(port, container) {
				return true
			}
		}
	}
	return false
}

func leads(port intstr.IntOrString, container core.Container) bool {
	for _, own := range container.Ports {
		if port.Type == intstr.String && own.Name == port.StrVal || port.Type == intstr.Int && own.ContainerPort == port.IntVal {
			return true
		}
	}
	return false
}
