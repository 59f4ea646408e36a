package beegate.tour;

import static beegate.tour.Refusal.NOT_FOUND;

import io.camunda.client.api.command.CreateProcessInstanceCommandStep1.CreateProcessInstanceCommandStep2;
import io.camunda.client.api.command.CreateProcessInstanceCommandStep1.CreateProcessInstanceCommandStep3;
import io.camunda.zeebe.model.bpmn.Bpmn;
import java.util.List;

/** Creations by version tag, which the library has from 8.10.6 on. */
final class VersionTags {
  private VersionTags() {}

  static void tour(Tour tour) {
    if (Library.NAME.contains(" 8.8.")) {
      return;
    }
    var id = tour.name("tagged");
    for (var tag : List.of("stable", "canary")) {
      var model = Bpmn.createExecutableProcess(id).versionTag(tag).startEvent().done();
      tour.client.newDeployResourceCommand().addProcessModel(model, "tagged.bpmn").send().join();
    }
    tour.known(id, 2);
    tour.equal(1, creation(tour, "stable").send().join().getVersion(), "a tag selects its version");
    var result = creation(tour, "stable").withResult().send().join();
    tour.equal(1, result.getVersion(), "also if the result is awaited");
    tour.refused(NOT_FOUND, "version tag", creation(tour, "other"), "an unknown tag is refused");
  }

  /** By reflection, because this file is also compiled with 8.8. */
  private static CreateProcessInstanceCommandStep3 creation(Tour tour, String tag) {
    var step = tour.client.newCreateInstanceCommand().bpmnProcessId(tour.name("tagged"));
    try {
      var method = CreateProcessInstanceCommandStep2.class.getMethod("versionTag", String.class);
      return (CreateProcessInstanceCommandStep3) method.invoke(step, tag);
    } catch (ReflectiveOperationException error) {
      throw new AssertionError(error);
    }
  }
}
