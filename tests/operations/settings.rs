//! What the files in the working directory and other programs' variables do to each command.

use std::io::Read as _;

use crate::dev_process::Folder;
use crate::process::{Process, beegate, run};

const BROKERS: &str = "BEEGATE_CLUSTER_INITIAL_CONTACT_POINTS=127.0.0.1:1";
const METHOD: &str = "CAMUNDA_SECURITY_AUTHENTICATION_METHOD=basic";
const OLD_BROKERS: &str = "ZEEBE_GATEWAY_CLUSTER_INITIALCONTACTPOINTS=127.0.0.1:1";
const NONE: &str = "BEEGATE_AUTHENTICATION_MODE=none";
const REMEDIES: [&str; 3] = ["SPRING_CONFIG_LOCATION", "another directory", "`beegate dev`"];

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
fn an_unread_file_of_springs_stops_a_start_whatever_its_content() {
    for (name, text) in [
        ("application.yaml", "server.port: 8099"),
        ("application-prod.yml", "zeebe.gateway.security.enabled: true"),
        ("config/application.properties", ""),
        ("config/tls/application.yaml", "version: @project.version@"),
    ] {
        let folder = Folder::new();
        folder.write(name, text);
        folder.write("gateway.yaml", "");
        let error = [&[name, "is not read"][..], &REMEDIES].concat();
        for variables in [
            &[][..],
            &[BROKERS, NONE],
            &[BROKERS, NONE, "SPRING_CONFIG_LOCATION="],
            &[BROKERS, NONE, "SPRING_CONFIG_ADDITIONALLOCATION=gateway.yaml"],
        ] {
            check(&folder, variables, 78, &error);
        }
        let (code, text) = command(&folder, "--set=grpc.port=0", &[BROKERS, NONE]);
        assert!(code == 78 && text.contains(name), "{code}: {text}");
        check(&folder, &[BROKERS, NONE, "SPRING_CONFIG_LOCATION=gateway.yaml"], 0, &[]);
        assert_eq!(command(&folder, "--print-config dev", &[]).0, 0, "{name}");
    }
}

#[test]
fn a_file_that_spring_would_not_read_stops_no_start() {
    let folder = Folder::new();
    for name in ["applicationset.yaml", "application.old.yml", "config/applications.properties"] {
        folder.write(name, "");
    }
    check(&folder, &[BROKERS, NONE], 0, &[]);
    folder.write("application.yaml", "");
    check(&folder, &[BROKERS, NONE, "SPRING_CONFIG_NAME=gate"], 0, &[]);
}

#[test]
fn the_advice_for_an_unread_file_applies_every_such_file() {
    let folder = Folder::new();
    folder.write("application.yaml", "server.port: 8099");
    folder.write("config/more/application.properties", "management.server.port=9099");
    let (_, error) = command(&folder, "check", &[BROKERS, NONE]);
    let advice = error.split(' ').find(|word| word.starts_with("SPRING_")).expect(&error);
    let advice = advice.trim_end_matches('.').replace('\'', "");
    let (_, text) = command(&folder, "--print-config", &[BROKERS, NONE, &advice]);
    assert!(text.contains("\nport = 8099 ") && text.contains("\nport = 9099 "), "{text}");
    assert!(!error.contains("SPRING_PROFILES_ACTIVE"), "{error}");
    folder.write("application-prod.yaml", "");
    check(&folder, &[BROKERS, NONE], 78, &["application-prod.yaml", "SPRING_PROFILES_ACTIVE"]);
}

#[test]
fn a_file_with_the_name_of_spring_config_name_is_not_dropped_either() {
    let folder = Folder::new();
    folder.write("gate.yaml", "zeebe.gateway.security.enabled: true");
    check(&folder, &[BROKERS, NONE], 0, &[]);
    check(&folder, &[BROKERS, NONE, "SPRING_CONFIG_NAME=gate"], 78, &["gate.yaml is not read"]);
}

#[test]
fn the_environment_decides_that_springs_files_apply() {
    let folder = Folder::new();
    folder.write("config/application.yaml", "server.port: 8099");
    for declared in [
        OLD_BROKERS,
        "ZEEBE_STANDALONE_GATEWAY=true",
        "SPRING_CONFIG_LOCATION=config/",
        "SPRING_CONFIG_ADDITIONALLOCATION=config/",
        "SPRING_CONFIG_IMPORT=config/application.yaml",
    ] {
        let (code, text) = command(&folder, "--print-config", &[BROKERS, NONE, declared]);
        assert!(code == 0 && text.contains("\nport = 8099 "), "{declared}: {text}");
    }
    folder.write("config/application-inactive.yaml", "server.port: 1");
    check(&folder, &[OLD_BROKERS], 0, &[]);
    folder.write("application.yaml", "a: @");
    check(&folder, &[OLD_BROKERS], 78, &["application.yaml: cannot be read as YAML", "line 1"]);
}

#[test]
fn any_unknown_variable_stops_a_replacement_without_a_mode() {
    let folder = Folder::new();
    for unknown in [
        "BEEGATE_LOGIN=oidc",
        "BEEGATE_AUTHOR=me",
        "ZEEBE_GATEWAY_LOGIN=oidc",
        "ZEEBE_GATEWY_SECURITY_ENABLED=true",
        "SPRING_PROFILE_ACTIVE=identity-auth",
        "SPRING_PROFILES_ACTIV=identity-auth",
        "SPRING_CONFIG_LOCATIONS=file:///etc/gateway.yaml",
        "CAMUNDA_SECURTY_AUTHENTICATION_METHOD=oidc",
        "SERVER_SLL_ENABLED=true",
        "MANAGEMENT_SERVER_SLL_ENABLED=true",
    ] {
        let (name, _) = unknown.split_once('=').expect("NAME=value");
        check(&folder, &[OLD_BROKERS, unknown], 78, &[name, "correct or remove it"]);
        check(&folder, &[OLD_BROKERS, unknown, NONE], 0, &[name]);
        let api = "BEEGATE_REST_READS_FROM=http://camunda:8080";
        check(&folder, &[OLD_BROKERS, unknown, api], 0, &[name, "mode: cluster"]);
    }
    folder.write("application.yaml", "spring.profile.active: identity-auth");
    check(&folder, &[OLD_BROKERS], 78, &["spring.profile.active", "correct or remove it"]);
}

#[test]
fn an_empty_list_of_apis_does_not_open_a_replacement() {
    let folder = Folder::new();
    folder.write("config.toml", "rest.reads_from = ['http://camunda:8080']");
    for empty in ["", ",", "[]"] {
        let variable = format!("BEEGATE_REST_READS_FROM={empty}");
        check(&folder, &[OLD_BROKERS, &variable], 78, &["BEEGATE_REST_READS_FROM", "is empty"]);
    }
}

#[test]
fn known_variables_of_other_programs_are_not_reported() {
    let variables = [
        OLD_BROKERS,
        "CAMUNDA_CLIENT_ID=worker",
        "ZEEBE_ADDRESS=gateway:26500",
        "ZEEBE_HOME=/usr/local/zeebe",
        "ZEEBE_RESTORE=false",
        "CAMUNDA_OPERATE_PORT=tcp://10.0.0.1:80",
        "SERVER_SERVICE_HOST=10.0.0.2",
        "SERVERLESS=true",
        "CAMUNDA_OPERATE_BASE_URL=http://operate",
        "CAMUNDA_OPTIMIZE_BASE_URL=http://optimize",
        "CAMUNDA_MONITORING_API_ADDRESS=http://gateway:9600",
        "ZEEBE_GATEWAY_URL=gateway:26500",
        "SPRING_APPLICATION_JSON={}",
        "SPRING_PROFILES_GROUP_ALL_0=gateway",
    ];
    let folder = Folder::new();
    assert_eq!(command(&folder, "check", &variables), command(&folder, "check", &[OLD_BROKERS]));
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
        "CAMUNDA_WORKER_THREADS=4",
    ];
    let (_, plain) = command(&folder, "--print-config dev", &[]);
    assert_eq!(command(&folder, "--print-config dev", &variables), (0, plain));
    for mode in ["CAMUNDA_MODE=simple", "CAMUNDA_MODE=gateway"] {
        assert_eq!(command(&folder, "--print-config dev", &[mode]).0, 0, "{mode}");
    }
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

#[test]
fn misspelt_contact_points_do_not_start_the_embedded_broker() {
    let misspelt = "ZEEBE_GATEWAY_CLUSTER_INITIALCONTACTPOINT=127.0.0.1:1";
    check(&Folder::new(), &[misspelt, NONE], 78, &["cluster.initial_contact_points"]);
}

#[test]
fn a_command_in_a_replaced_gateways_environment_keeps_its_tls() {
    let listener = std::net::TcpListener::bind("127.0.0.1:0").expect("binds");
    let port = format!("SERVER_PORT={}", listener.local_addr().expect("an address").port());
    let first_byte = std::thread::spawn(move || {
        let mut byte = [0];
        listener.accept().expect("accepts").0.read_exact(&mut byte).expect("reads");
        byte[0]
    });
    let variables = [OLD_BROKERS, &port, "SERVER_SSL_ENABLED=true"];
    let (_, text) = command(&Folder::new(), "processes --timeout=30s", &variables);
    assert!(text.contains(&port["SERVER_PORT=".len()..]), "{text}");
    const TLS_HANDSHAKE: u8 = 0x16;
    assert_eq!(first_byte.join().expect("no panic"), TLS_HANDSHAKE, "{text}");
}
