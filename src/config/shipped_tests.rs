//! Checks the configurations that the repository ships.

use super::Layers;

const KUBERNETES: &str = include_str!("../../deploy/kubernetes/beegate.yaml");

/// The variables that a manifest sets, with a placeholder for values that Kubernetes supplies.
fn variables(manifest: &str) -> Vec<(String, String)> {
    let mut lines = manifest.lines().map(str::trim).peekable();
    let mut found = Vec::new();
    while let Some(line) = lines.next() {
        if let Some(name) = line.strip_prefix("- name: BEEGATE_") {
            let value = lines.peek().and_then(|next| next.strip_prefix("value: "));
            let supplied = if name == "FLEET_SECRET" { "known to the fleet" } else { "10.0.0.7" };
            found.push((format!("BEEGATE_{name}"), value.unwrap_or(supplied).to_owned()));
        }
    }
    found
}

/// The `config.toml` in a manifest's ConfigMap.
fn config_map(manifest: &str) -> String {
    let (_, rest) = manifest.split_once("config.toml: |\n").expect("a file in the ConfigMap");
    let lines = rest.lines().take_while(|line| line.is_empty() || line.starts_with("    "));
    lines.flat_map(|line| [line.trim_start(), "\n"]).collect()
}

#[test]
fn every_sample_is_valid_and_requires_credentials() {
    let deploy = std::path::Path::new(env!("CARGO_MANIFEST_DIR")).join("../../deploy");
    let read = |path| std::fs::read_to_string(path).expect("readable");
    let manifests = std::fs::read_dir(deploy.join("kubernetes")).expect("a directory");
    let mut samples: Vec<_> =
        manifests.map(|entry| config_map(&read(entry.expect("an entry").path()))).collect();
    samples.push(read(deploy.join("systemd/config.toml")));
    assert!(samples.len() >= 4);
    for sample in samples {
        let file = Some(("config.toml".to_owned(), sample.clone()));
        let layers = Layers { file, environment: variables(KUBERNETES), ..Layers::default() };
        let loaded = layers.load().expect("valid");
        assert_eq!((loaded.config.validate(), loaded.warnings), (Ok(()), vec![]), "{sample}");
        assert_eq!(loaded.config.cluster.advertised_host, "10.0.0.7");
        // The manifest has several replicas, which must share job rules and idempotency keys.
        let fleet = &loaded.config.fleet;
        assert!(!fleet.cluster_id.is_empty() && !fleet.secret.is_empty(), "{sample}");
        let settings = loaded.config.authentication;
        assert!(settings.mode.is_enforced(), "{sample}");
        if settings.mode == crate::AuthenticationMode::Oidc {
            let of_the_chart = ["orchestration", "orchestration-api", "web-modeler-api"];
            assert_eq!(settings.audience, of_the_chart);
        }
    }
}

/// The test above supplies the variables of Kubernetes, which a service lacks.
#[test]
fn the_files_for_a_machine_form_a_fleet_and_warn_until_it_has_a_secret() {
    let guide = include_str!("../../docs/guides/cluster.md");
    let (_, block) = guide.split_once("<!-- save: gateway.toml -->\n```toml").expect("its file");
    let (of_guide, _) = block.split_once("```").expect("its end");
    for file in [include_str!("../../deploy/systemd/config.toml"), of_guide] {
        let loaded = load(file);
        assert!(!loaded.config.fleet.cluster_id.is_empty(), "{file}");
        assert!(loaded.warnings.concat().contains("fleet.secret is empty"), "{file}");
    }
}

/// The chart (deploy/helm/values.yaml) cannot change Kubernetes' grace period of 30 s.
#[test]
fn defaults_leave_time_to_stop_where_the_chart_runs_them() {
    let drain = super::Config::defaults().drain;
    assert!(drain.delay + drain.timeout < std::time::Duration::from_secs(30));
}

const STARTER: &str = include_str!("../../config.toml");

fn load(text: &str) -> crate::Loaded {
    let file = Some(("config.toml".to_owned(), text.to_owned()));
    Layers { file, ..Layers::default() }.load().expect("valid")
}

#[test]
fn the_starter_file_is_short_and_behaves_as_the_defaults() {
    assert!(STARTER.lines().count() <= 80);
    let starter = load(STARTER);
    let defaults = load("");
    assert_eq!(starter.config, defaults.config);
    assert_eq!(starter.warnings, defaults.warnings);
    // Setting one of these, even to its default, overrides a choice that beegate would make itself.
    for key in [
        "authentication.mode",
        "grpc.host",
        "rest.host",
        "documents.store",
        "rest.tls.enabled",
        "monitoring.tls.enabled",
    ] {
        assert!(!starter.is_set(key), "{key}");
    }
}

#[test]
fn the_examples_in_the_starter_file_are_valid() {
    let uncomment = |line: &'static str| match line.strip_prefix('#') {
        Some(example) if !example.is_empty() && !example.starts_with(' ') => example,
        _ => line,
    };
    let loaded = load(&STARTER.lines().map(uncomment).collect::<Vec<_>>().join("\n"));
    assert!(loaded.is_set("cluster.initial_contact_points"));
    assert_eq!(loaded.config.validate(), Ok(()));
}
