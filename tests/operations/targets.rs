//! A command changes only the gateway and the tenant that its user has named.

use serde_json::json;

use crate::dev_process::{Dev, Folder, assert_has, service};
use crate::process::{beegate, run};

#[test]
fn a_variable_does_not_override_the_gateway_of_a_named_file() {
    let (staging, production) = (Dev::start(&[]), Dev::start(&[]));
    let folder = Folder::new();
    folder.write("p.bpmn", &service("p"));
    let port = |name| staging.address(name).rsplit(':').next().expect("a port");
    let ports = ["grpc", "rest", "admin"].map(|name| format!("{name}.port = {}\n", port(name)));
    folder.write("staging.toml", &ports.concat());
    folder.write("token.toml", "admin.token = 'a-sample-token-of-thirty-two-characters'");
    let command = |line: &str| {
        let mut command = beegate();
        command.current_dir(folder.path()).env("CAMUNDA_REST_ADDRESS", production.address("rest"));
        let (code, _, errors) = run(command.args(line.split(' ')).args(["--timeout", "90s"]));
        (code, errors)
    };
    for line in
        ["deploy p.bpmn", "instances cancel 1", "status", "job-types pause p", "doctor p", "events"]
    {
        let (code, errors) = command(&format!("{line} --config staging.toml"));
        assert_eq!(code, 2, "{line}: {errors}");
        let named = production.address("rest").trim_start_matches("http://");
        for part in ["CAMUNDA_REST_ADDRESS", named, "staging.toml:1", staging.address("grpc")] {
            assert_has(&errors, part);
        }
    }
    let settled = |line: &str, port| {
        command(&format!("{line} --config staging.toml --address {}", staging.address(port)))
    };
    let deployed_to = |dev: &Dev| (0, format!("beegate: deployed to {}\n", dev.address("grpc")));
    assert_eq!(settled("deploy p.bpmn", "grpc"), deployed_to(&staging));
    assert_eq!(settled("job-types pause p", "admin").0, 0);
    assert_eq!(production.json("processes"), json!([]));
    assert_eq!(command("deploy p.bpmn --config token.toml"), deployed_to(&production));
}

#[tokio::test]
async fn a_change_by_business_id_stays_in_one_tenant() {
    let dev = Dev::start(&["--set=multi_tenancy.enabled=true", "--partitions=1"]);
    let folder = Folder::new();
    dev.ok(&format!("deploy {} --tenant b", folder.write("p.bpmn", &service("p"))));
    let creation = json!({"processDefinitionId": "p", "businessId": "o-1", "tenantId": "b"});
    let key = dev.post("process-instances", creation).await["processInstanceKey"].take();
    let key = key.as_str().expect("a key");
    assert_has(&dev.ok("instances describe --business-id o-1"), key);
    for command in [
        "instances cancel",
        "instances suspend",
        "instances resume",
        "instances migrate",
        "instances rerun",
        "instances set --variables {}",
        "instances move --to end",
        "jobs --complete {}",
        "jobs --response {}",
        "resolve --yes",
    ] {
        assert_has(&dev.fails(&format!("{command} --business-id o-1"), 2), "--tenant 'b'");
    }
    assert!(!dev.fails("instances cancel --business-id o-2", 2).contains("--tenant"));
    assert_has(&dev.fails(&format!("instances cancel {key} --tenant a"), 2), "cannot be used with");

    let with_variable = |tenant, line: &str| {
        let mut command = dev.command(&format!("{line} --business-id o-1"));
        run(command.env("CAMUNDA_DEFAULT_TENANT_ID", tenant)).0
    };
    assert_eq!(with_variable("b", r#"instances set --variables {"a":1}"#), 0);
    assert_eq!(with_variable("b", "instances cancel --tenant a"), 2);
    assert_eq!(dev.get(&format!("process-instances/{key}")).await["state"], "ACTIVE");
    assert_eq!(with_variable("a", "instances cancel --tenant b"), 0);
}
