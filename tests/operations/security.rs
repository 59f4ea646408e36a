//! What the log, `beegate check` and the admin port report when no authentication mode is set.

use serde_json::Value;

use crate::process::{Process, beegate, run};

const WARNING: &str = "every caller has all permissions";

#[test]
fn check_warns_unless_a_mode_is_chosen() {
    let check = |variables: &[(&str, &str)]| {
        let mut command = beegate();
        command
            .args(["check", "--strict"])
            .env("BEEGATE_CLUSTER_INITIAL_CONTACT_POINTS", "b:26502");
        let (code, _, warnings) = run(command.envs(variables.iter().copied()));
        (code, warnings)
    };
    let (code, warnings) = check(&[]);
    assert!(code == 1 && warnings.contains(WARNING), "{code}: {warnings}");
    assert_eq!(check(&[("BEEGATE_AUTHENTICATION_MODE", "none")]), (0, String::new()));

    let secured = ("CAMUNDA_SECURITY_AUTHORIZATIONS_ENABLED", "true");
    let (code, warnings) = check(&[secured]);
    assert!(code == 1 && warnings.contains("every call is refused"), "{code}: {warnings}");
    let api = ("BEEGATE_REST_READS_FROM", "http://b:8080");
    assert_eq!(check(&[secured, api]), (0, String::new()));
}

async fn status(process: &Process) -> Value {
    serde_json::from_str(&process.get(&process.admin, "/authentication").await).expect("JSON")
}

#[tokio::test]
async fn the_log_and_the_admin_port_warn_unless_a_mode_is_chosen() {
    let open = Process::start(&[]).await;
    let warning = status(&open).await["warning"].to_string();
    assert!(warning.contains(WARNING), "{warning}");

    // It accepts connections but never responds, so the probe ends after the start.
    let silent = std::net::TcpListener::bind("127.0.0.1:0").expect("a port");
    let api = format!("rest.reads_from=http://{}", silent.local_addr().expect("bound"));
    let unreachable = Process::with_broker(open.broker(), &[&api]).await;
    let line = unreachable.logged("event=cluster_security state=unknown").await;
    assert!(line.contains("WARN") && line.contains(WARNING), "{line}");
    let status_of_api = status(&unreachable).await;
    assert_eq!(status_of_api["cluster"], "unknown");
    assert!(status_of_api["warning"].to_string().contains("cannot be reached"), "{status_of_api}");

    let chosen = Process::with_broker(open.broker(), &["authentication.mode=none"]).await;
    assert_eq!(status(&chosen).await["warning"], Value::Null);
}
