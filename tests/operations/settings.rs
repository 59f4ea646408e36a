//! What the files in the working directory and other programs' variables do to each command.

use crate::dev_process::Folder;
use crate::process::{Process, beegate, run};

const BROKERS: &str = "BEEGATE_CLUSTER_INITIAL_CONTACT_POINTS=127.0.0.1:1";
const API: &str = "BEEGATE_REST_READS_FROM=http://127.0.0.1:1";
const METHOD: &str = "CAMUNDA_SECURITY_AUTHENTICATION_METHOD=basic";
const WAY_OUT: &str = "start in another directory";

/// The exit code, and all that the command prints.
fn command(folder: &Folder, arguments: &str, variables: &[&str]) -> (i32, String) {
    let pairs = variables.iter().map(|pair| pair.split_once('=').expect("NAME=value"));
    let (code, out, err) =
        run(beegate().args(arguments.split(' ')).current_dir(folder.path()).envs(pairs));
    (code, out + &err)
}

#[track_caller]
fn check(folder: &Folder, variables: &[&str], expected: i32, parts: &[&str]) {
    let (code, text) = command(folder, "check", variables);
    assert!(code == expected && parts.iter().all(|part| text.contains(part)), "{code}: {text}");
}

#[test]
fn a_stray_file_beats_neither_the_rule_nor_a_variable() {
    let folder = Folder::new();
    folder.write("application.yaml", "camunda.security.authentication.unprotected-api: true");
    folder.write("other.yaml", "server.port: 1");
    let other = "SPRING_CONFIG_ADDITIONALLOCATION=other.yaml";
    check(&folder, &[], 0, &["is valid\n", "mode: none, because"]);
    check(&folder, &[BROKERS, API], 0, &["mode: cluster", "unprotected-api) has no effect"]);
    check(&folder, &[BROKERS], 78, &["no `authentication.mode` is set"]);
    check(&folder, &[BROKERS, API, other], 0, &["mode: cluster"]);
    check(&folder, &[BROKERS, API, METHOD], 78, &["application.yaml", "_METHOD", WAY_OUT]);
    check(
        &folder,
        &[BROKERS, API, METHOD, "SPRING_CONFIG_LOCATION=other.yaml"],
        0,
        &["mode: cluster"],
    );
    for sign in ["ZEEBE_STANDALONE_GATEWAY=true", "SPRING_CONFIG_ADDITIONALLOCATION=./"] {
        check(&folder, &[BROKERS, API, METHOD, sign], 0, &["mode: none"]);
    }
    folder.write("config.toml", "authentication.mode = 'none'");
    check(&folder, &[BROKERS, API, METHOD], 78, &["config.toml:1", "_METHOD"]);
}

#[test]
fn a_workers_unsupported_file_stops_only_a_gateway_that_might_open_a_cluster() {
    let folder = Folder::new();
    folder.write("config/application.yaml", "spring.config.import: 'optional:configserver:'");
    let warning = ["are ignored", "application.yaml"];
    check(&folder, &[], 0, &warning);
    check(&folder, &[BROKERS, API, "BEEGATE_AUTHENTICATION_MODE=cluster"], 0, &warning);
    check(&folder, &[BROKERS], 78, &["application.yaml", "`authentication.mode`", WAY_OUT]);
}

#[test]
fn a_gateways_broken_file_does_not_start_the_embedded_broker() {
    let folder = Folder::new();
    let path = folder.write("config/application.yaml", "");
    let valid = b"zeebe.gateway:\n  cluster:\n    contactPoint: 127.0.0.1:1\n".as_slice();
    for mistake in [b"   port: 1".as_slice(), b"    host: 'a", b"# \xfc"] {
        std::fs::write(&path, [valid, mistake].concat()).expect("written");
        check(&folder, &[], 78, &["application.yaml", "correct it", WAY_OUT]);
    }
    let unmarked_utf16 = Vec::from_iter(valid.iter().flat_map(|byte| [0, *byte]));
    std::fs::write(&path, unmarked_utf16).expect("written");
    check(&folder, &[], 78, &["application.yaml", "line 1 is not UTF-8", WAY_OUT]);
}

#[test]
fn dev_ignores_the_variables_of_an_application() {
    let folder = Folder::new();
    let variables = [
        "SERVER_PORT=1",
        "SERVER_SSL_KEYSTORE=a.p12",
        "MANAGEMENT_SERVER_PORT=2",
        "SPRING_CONFIG_LOCATION=classpath:/",
        "JAVA_TOOL_OPTIONS=-Dserver.port=3",
    ];
    let (_, plain) = command(&folder, "--print-config dev", &[]);
    assert_eq!(command(&folder, "--print-config dev", &variables), (0, plain));
}

#[tokio::test(flavor = "multi_thread")]
async fn client_commands_do_not_get_a_gateways_refusals() {
    let gateway = Process::embedded("").await;
    let folder = Folder::new();
    let ports = [("GRPC", &gateway.grpc), ("MONITORING", &gateway.monitoring)];
    let [grpc, monitoring] = ports.map(|(name, url)| {
        format!("BEEGATE_{name}_PORT={}", url.rsplit(':').next().expect("a port"))
    });
    let mode = "BEEGATE_AUTHENTICATION_MODE=cluster";
    for refused in [METHOD, mode, "DOCUMENT_DEFAULT_STORE_ID=aws", "BEEGATE_GRPC_HOST=0.0.0.0"] {
        let variables = [BROKERS, refused, &grpc, &monitoring];
        check(&folder, &variables, 78, &["`rest.reads_from`"]);
        for arguments in ["health --timeout=90s", "status --timeout=90s --set=log.level=warn"] {
            let (code, text) = command(&folder, arguments, &variables);
            assert_eq!(code, 0, "{arguments} with {refused}: {text}");
        }
    }
}
