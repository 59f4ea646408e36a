//! How `check`, `test` and `dev` find the release that a project names.

use std::path::Path;
use std::process::Command;

use crate::dev_process::{Dev, Folder, model, script};
use crate::process::{beegate, run};

const V8_8: &str = "[broker]\ncamunda_version = '8.8'";
const V8_9: &str = "[broker]\ncamunda_version = '8.9'";
const V8_10: &str = "[broker]\ncamunda_version = '8.10'";
const ORDERED: &str = "broker.output_mappings = 'ordered'";
const SITE: &str = "title = 'Site'\nbroker = 'mqtt'\n[rest]\nport = 'any'\n[[menu]]\nname = 'Home'";
const MISPLACED: &str = "[[params.products]]\ncamunda_version = '8.8'";
const PRODUCTION: &str = "broker = { camunda_version = '8.8', data = 'data' }
    cluster.initial_contact_points = '127.0.0.1:1'\nauthentication.mode = 'basic'";
const CASES: &str = r#"{"testCases": [{"name": "starts", "instructions": [{
    "type": "CREATE_PROCESS_INSTANCE", "processDefinitionSelector": {"processDefinitionId": "p"}
}]}]}"#;

/// Folders, each with the content of its `config.toml`.
type Files = &'static [(&'static str, &'static str)];
/// The release and the place that chose it, or a part of the error.
type Outcome = Result<(&'static str, &'static str), &'static str>;

/// The files, the working directory, the arguments of both commands, and their outcome.
#[rustfmt::skip]
const TABLE: &[(Files, &str, &str, Outcome)] = &[
    // Where it looks. The project's files are in a/models.
    (&[("a", V8_8)], ".", "a", Ok(("8.8", "in a/config.toml:2"))),
    (&[("a", V8_8)], ".", ".", Ok(("8.8", "in a/config.toml:2"))),
    (&[("a", V8_8), (".", V8_9)], ".", "a/models/p.bpmn a/models", Ok(("8.8", "in a/config.toml"))),
    (&[("a", V8_8), ("b", "camunda_version = 1")], "b", "../a", Ok(("8.8", "repo/a/config.toml"))),
    (&[("b", V8_8)], "b", "../a --camunda 8.9", Ok(("8.9", ""))),
    (&[("b", V8_8)], "b", "../a", Ok(("8.8", "in config.toml:2"))),
    (&[("b", V8_8)], ".", "b a", Ok(("8.8", "in b/config.toml:2"))),
    (&[("b", V8_8), ("c", V8_9)], "c", "../a ../b", Ok(("8.8", "b/config.toml:2"))),
    (&[("b", ORDERED)], "b", "../a", Ok(("8.10", ""))),
    (&[("a", "[grpc]\nport = 1"), (".", V8_8)], "a/models", ".", Ok(("8.8", "repo/config.toml:2"))),
    (&[("..", V8_8)], "a", ".", Ok(("8.10", ""))),
    (&[("a", V8_8), (".", MISPLACED)], "a", ".", Ok(("8.8", "in config.toml:2"))),
    (&[("a", MISPLACED)], "a", ". --config /dev/null", Ok(("8.10", ""))),
    (&[("a", V8_8), (".", V8_9)], ".", ".", Ok(("8.8", "in a/config.toml"))),
    (&[("a", V8_8)], ".", "a --set broker.camunda_version=8.7", Ok(("8.7", ""))),
    (&[("a", ORDERED)], ".", "a", Ok(("8.10", ""))),
    // What it reads.
    (&[(".", SITE)], "a", ".", Ok(("8.10", ""))),
    (&[("a", SITE), (".", V8_8)], "a", ".", Ok(("8.8", "repo/config.toml:2"))),
    (&[("a", "[broker]\ncamunda_version = 8.8\npartitions = 'x'")], "a", ".", Ok(("8.8", "in config.toml:2"))),
    (&[("a", PRODUCTION)], "a", ".", Ok(("8.8", "in config.toml:1"))),
    (&[("a", "broker.camunda_version = 8.8")], "a", ".", Ok(("8.8", "in config.toml:1"))),
    (&[("a", "broker.camunda_version = 8.10")], "a", ".", Ok(("8.10", "in config.toml:1"))),
    (&[("a", "broker.camunda_version = '8.8.3'")], "a", ".", Ok(("8.8", "in config.toml:1"))),
    // What it refuses.
    (&[("a", ORDERED), (".", V8_8)], ".", "a", Err("needs its own `camunda_version`")),
    (&[(".", MISPLACED)], "a", ".", Err("`params` has a `camunda_version`")),
    (&[("b", MISPLACED)], "b", "../a", Err("--config /dev/null")),
    (&[("b", SITE)], ".", "a --config b/config.toml", Err("unknown key `title`")),
    (&[(".", "not TOML")], "a", ".", Err("--config /dev/null")),
    (&[("a", "[broker]\ncamunda_version = 8.1")], "a", ".", Err("config.toml:2")),
    (&[("a", "[broker]\ncamunda_version = 8")], "a", ".", Err("config.toml:2")),
    (&[("a", "[broker]\ncamunda_version = '8.88'")], "a", ".", Err("config.toml:2")),
    (&[("a", "[broker]\ncamunda_version = '8.8")], "a", ".", Err("config.toml:2")),
    (&[("a", "camunda_version = '8.8'")], "a", ".", Err("mean `broker.camunda_version`")),
    (&[("a", "[rest]\ncamunda_version = '8.8'")], "a", ".", Err("mean `broker.camunda_version`")),
    (&[("a", "[brokers]\ncamunda_version = '8.8'")], "a", ".", Err("mean `broker.camunda_version`")),
    (&[("a", "[[broker]]\ncamunda_version = '8.8'")], "a", ".", Err("config.toml:1")),
    (&[("a", "[broker]\ncamunda-verison = '8.8'")], "a", ".", Err("mean `broker.camunda_version`")),
    (&[("a", "[broker]\noutput_mapping = 'ordered'")], "a", ".", Err("output_mappings")),
    (&[("a", "\nbroker.output_mappings = 1"), (".", V8_8)], ".", "a", Err("a/config.toml:2")),
];

/// Runs a command in a new repository. Returns its exit code and all of its output.
fn run_in(files: Files, directory: &str, arguments: &[&str]) -> (i32, String) {
    let folder = Folder::new();
    folder.write("repo/.git/HEAD", "");
    folder.write("repo/a/models/p.bpmn", &script("p", "1"));
    folder.write("repo/a/models/p.test.json", CASES);
    for (place, content) in files {
        folder.write(&format!("repo/{place}/config.toml"), content);
    }
    let directory = Path::new(folder.path()).join("repo").join(directory);
    let (code, out, err) = run(beegate().current_dir(&directory).args(arguments));
    assert!(!directory.join("data").exists());
    (code, (out + &err).replace('\\', "/"))
}

#[test]
fn check_and_test_find_the_same_release() {
    for (files, directory, arguments, outcome) in TABLE {
        for (command, failure) in [("check", 78), ("test", 2)] {
            let line = format!("{command} {arguments}");
            let (code, output) = run_in(files, directory, &Vec::from_iter(line.split(' ')));
            let context = format!("`{line}` in {directory} with {files:?}: {output}");
            match outcome {
                Ok((release, place)) => {
                    assert_eq!(code, 0, "{context}");
                    assert!(output.contains(&format!("for Camunda {release}")), "{context}");
                    assert!(output.contains(place), "{context}");
                    assert_eq!(
                        output.contains("using the release"),
                        !place.is_empty(),
                        "{context}"
                    );
                }
                Err(error) => assert!(code == failure && output.contains(error), "{context}"),
            }
        }
    }
}

/// A repository with the services `a` and `b`, each with a model and its case.
fn services(files: Files) -> Folder {
    let folder = Folder::new();
    folder.write(".git/HEAD", "");
    for id in ["a", "b"] {
        folder.write(&format!("{id}/models/p.bpmn"), &script(id, "1"));
        folder.write(&format!("{id}/tests/p.json"), &CASES.replace("\"p\"", &format!("\"{id}\"")));
    }
    for (place, content) in files {
        folder.write(&format!("{place}/config.toml"), content);
    }
    folder
}

/// Runs a command at the root, and checks its exit code and a part of its output.
#[track_caller]
fn expect(folder: &Folder, line: &str, expected: i32, part: &str) {
    let (code, out, err) = run(beegate().current_dir(folder.path()).args(line.split(' ')));
    let output = (out + &err).replace('\\', "/");
    assert!(code == expected && output.contains(part), "`{line}` gave {code}: {output}");
}

#[test]
fn check_judges_each_model_by_its_own_release() {
    // `from json` exists from 8.9 on.
    let newer = script("newer", "from json(x)");
    let folder = services(&[("a", V8_8)]);
    folder.write("b/newer.bpmn", &newer);
    expect(&folder, "check . --strict", 0, "8.8: 1 file\nchecked for Camunda 8.10: 2 files");
    expect(&folder, "check .", 0, "no config.toml names a release for 2 files, such as ./b/");
    expect(&folder, "check a b --strict", 1, "b/newer.bpmn:");
    folder.write("c/config.toml", V8_9);
    expect(&folder, "check a b c --strict", 0, "checked for Camunda 8.10: 2 files");
    folder.write("b/config.toml", V8_9);
    expect(&folder, "check . --strict", 0, "checked for Camunda 8.9: 2 files");
    expect(&folder, "check . --json", 0, r#""camundaVersion": "8.8""#);
    folder.write("a/newer.bpmn", &newer);
    expect(&folder, "check . --strict", 1, "a/newer.bpmn:");
    // Any file can be a resource from 8.10 on.
    folder.write("a/notes.txt", "text");
    expect(&folder, "check b a/notes.txt", 1, "a/notes.txt'");
}

#[test]
fn check_deploys_a_bound_model_with_its_caller() {
    let folder = services(&[("a", V8_8)]);
    let called = r#"<zeebe:calledElement processId="b" bindingType="deployment"/>"#;
    folder.write("a/caller.bpmn", &model("caller", "callActivity", called));
    expect(&folder, "check a", 1, "a/caller.bpmn");
    expect(&folder, "check .", 0, "3 files can be deployed");
}

#[test]
fn only_two_stated_settings_conflict_in_a_test() {
    let folder = services(&[("a", V8_8)]);
    for line in ["test", "test b a", "test a b/tests"] {
        expect(&folder, line, 0, "for Camunda 8.8");
    }
    folder.write("b/config.toml", V8_9);
    expect(&folder, "test", 2, "b/config.toml:2 differs from a/config.toml:2");
    expect(&folder, "test --camunda 8.7", 0, "for Camunda 8.7");

    expect(&services(&[("a", V8_10)]), "test", 0, "2 passed");
    folder
        .write("b/config.toml", "broker.camunda_version = 8.8\nrest.reject_unknown_fields = false");
    expect(&folder, "test", 2, "choose for all with --config");
}

#[test]
fn a_path_without_models_or_cases_chooses_only_for_files_without_settings() {
    let folder = services(&[("deploy", V8_8), ("b", V8_9)]);
    for command in ["check", "test"] {
        expect(&folder, &format!("{command} deploy a"), 0, "for Camunda 8.8");
        expect(&folder, &format!("{command} deploy b"), 0, "for Camunda 8.9");
    }
    // The command never calls the broker.
    expect(&folder, "test deploy a/models -- /usr/bin/env", 1, "tested for Camunda 8.8");
    expect(&folder, "--print-config dev --watch deploy --watch a", 0, "version = \"8.8\"");
    folder.write("other/config.toml", V8_9);
    expect(&folder, "test deploy other a", 2, "other/config.toml:2 differs from deploy/");
    folder.write("a/config.toml", ORDERED);
    expect(&folder, "test deploy a", 2, "deploy/config.toml:2 differs from a/config.toml");
}

#[test]
fn a_project_that_is_only_found_makes_no_other_strict() {
    let folder = services(&[("a", V8_10)]);
    for (paths, is_chosen) in [(&["."][..], false), (&["a", "b"], true)] {
        let (code, out, err) = run(beegate().current_dir(folder.path()).arg("test").args(paths));
        assert_eq!((code, out.contains("using the release")), (0, is_chosen), "{out}{err}");
    }
}

#[test]
fn a_submodule_follows_the_folder_around_it() {
    let folder = services(&[("a", V8_8)]);
    folder.write("a/models/.git", "gitdir: ../../.git/modules/models");
    for line in ["check a", "check .", "check a/models/p.bpmn", "check b/../a", "test a/tests"] {
        expect(&folder, line, 0, "for Camunda 8.8");
    }
}

#[test]
fn a_stale_model_in_a_submodule_is_not_tested_silently() {
    let folder = services(&[("a", V8_8)]);
    folder.write("a/tests/fixtures/.git", "gitdir: ../../../.git/modules/fixtures");
    folder.write("a/tests/fixtures/p.bpmn", &script("a", "2"));
    expect(&folder, "test a", 2, "--exclude");
    expect(&folder, "test a/tests", 0, "a/models/p.bpmn");
}

#[test]
fn a_worktree_does_not_follow_the_folder_around_it() {
    let folder = services(&[(".", V8_8)]);
    folder.write("a/.git", "gitdir: /modules/app/.git/worktrees/a\n");
    for command in ["check", "test"] {
        let inside = Path::new(folder.path()).join("a");
        let (code, out, err) = run(beegate().current_dir(inside).args([command, "."]));
        assert!(code == 0 && out.contains("for Camunda 8.10"), "{command}: {out}{err}");
    }
}

#[cfg(unix)]
#[test]
fn a_linked_model_belongs_to_the_project_that_has_the_link() {
    let folder = services(&[("x", V8_9), ("y", V8_8)]);
    folder.write("a/newer.bpmn", &script("newer", "from json(x)"));
    for link in ["x/shared", "y/shared"] {
        std::os::unix::fs::symlink("../a", Path::new(folder.path()).join(link)).unwrap();
    }
    expect(&folder, "check --strict x", 0, "for Camunda 8.9");
    for paths in ["y", "y/shared"] {
        expect(&folder, &format!("check --strict {paths}"), 1, "for Camunda 8.8");
    }
    expect(&folder, "test y", 0, "for Camunda 8.8");
}

#[test]
fn an_example_follows_the_project_around_it() {
    let folder = services(&[(".", "broker.camunda_version = 8.6")]);
    expect(&folder, "example demo", 0, "and config.toml;");
    expect(&folder, "check .", 0, "checked for Camunda 8.6\n");
    expect(&folder, "test", 0, "5 passed, 0 failed");
    folder.write("a/order.bpmn", &script("order", "1"));
    expect(&folder, "test demo", 0, "3 passed, 0 failed");

    let folder = services(&[]);
    expect(&folder, "example demo", 0, "and config.toml;");
    expect(&folder, "check demo", 0, "checked for Camunda 8.10\n");
}

#[cfg(unix)]
#[test]
fn an_unreadable_file_above_the_project_is_an_error() {
    let folder = Folder::new();
    folder.write("a/p.bpmn", &script("p", "1"));
    folder.write("a/p.test.json", CASES);
    let root = Path::new(folder.path());
    std::os::unix::fs::symlink("unmounted", root.join("config.toml")).unwrap();
    for arguments in [["check", "."], ["test", "."], ["--print-config", "dev"]] {
        let (code, _, err) = run(beegate().current_dir(root.join("a")).args(arguments));
        assert!(code != 0 && err.contains("--config /dev/null"), "{arguments:?}: {err}");
    }
}

#[test]
fn dev_follows_the_project_that_it_watches() {
    for (directory, arguments, expected) in [
        (".", "--watch a", "camunda_version = \"8.8\""),
        (".", "--watch .", "using the release in a/config.toml:2"),
        ("b", "--watch ../a/models/p.bpmn", "camunda_version = \"8.8\""),
        (".", "--watch a --camunda 8.7", "camunda_version = \"8.7\""),
        (".", "--watch a --config b/config.toml", "camunda_version = \"8.9\""),
    ] {
        let line = format!("--print-config dev {arguments}");
        let (_, output) =
            run_in(&[("a", V8_8), ("b", V8_9)], directory, &Vec::from_iter(line.split(' ')));
        assert!(output.contains(expected), "`{line}` in {directory}: {output}");
    }
    let line = ["--print-config", "dev", "--ephemeral", "--watch=../a"];
    let (_, output) = run_in(&[("b", V8_9)], "b", &line);
    assert!(output.contains("camunda_version = \"8.9\""), "{output}");
    let (code, output) = run_in(&[(".", SITE)], "a", &["--print-config", "dev", "--watch=."]);
    assert_eq!(code, 0, "{output}");
    let line = "--print-config dev --watch a --watch b";
    expect(&services(&[("b", V8_9)]), line, 0, "camunda_version = \"8.9\"");
    let folder = services(&[("a", V8_8), ("b", V8_9)]);
    expect(&folder, line, 78, "b/config.toml:2 differs from a/config.toml:2");
}

#[test]
fn the_release_comes_with_its_exceptions_and_nothing_else() {
    const CONFIG: &str = "rest.reject_unknown_fields = false
        [broker]\ncamunda_version = 8.8\nconditions_in_file_order = true\npartitions = 77";
    let settings = [
        ("broker.camunda_version", "8.8"),
        ("broker.conditions_in_file_order", "true"),
        ("rest.reject_unknown_fields", "false"),
    ];
    let folder = Folder::new();
    let file = folder.write("config.toml", CONFIG);
    let release = beegate::config::Loader::default().project_release(file.as_ref());
    assert_eq!(release.unwrap().settings, settings.map(|(key, value)| (key.into(), value.into())));

    for (directory, option) in [("a", "--ephemeral"), ("a/models", "--json")] {
        let (_, printed) = run_in(&[("a", CONFIG)], directory, &["--print-config", "dev", option]);
        assert!(printed.contains("camunda_version = \"8.8\""), "{printed}");
        assert!(printed.contains("reject_unknown_fields = \"false\""), "{printed}");
        assert!(!printed.contains("partitions = 77"), "{printed}");
        assert!(!printed.contains("using the release"), "only the JSON is expected: {printed}");
    }
}

#[test]
fn dev_takes_its_settings_from_one_file() {
    const OUTER: &str = "broker.camunda_version = 8.8\nbroker.input_mappings = 'ordered'";
    let line = ["--print-config", "dev", "--ephemeral"];
    let (_, printed) = run_in(&[("a", V8_9), (".", OUTER)], "a/models", &line);
    assert!(printed.contains("camunda_version = \"8.9\""), "{printed}");
    assert!(printed.contains("input_mappings = \"combined\""), "{printed}");
}

#[test]
fn settings_that_change_a_result_need_no_release() {
    const CONFIG: &str = "[broker]\ninput_mappings = 'ordered'\nunique_business_ids = true";
    for (directory, option) in [("a", "--ephemeral"), ("a/models", "--json"), (".", "--watch=a")] {
        let (_, printed) = run_in(&[("a", CONFIG)], directory, &["--print-config", "dev", option]);
        for expected in ["input_mappings = \"ordered\"", "ids = true", "\npartitions = 1"] {
            assert!(printed.contains(expected), "{option}: {printed}");
        }
    }
}

#[test]
fn a_faulty_configuration_sends_no_command_to_the_default_address() {
    let dev = Dev::start(&[]);
    let address = dev.address("grpc");
    let (_, port) = address.rsplit_once(':').expect("a port");
    let folder = Folder::new();
    let status = || {
        let mut command = beegate();
        command.current_dir(folder.path()).args(["status", "--timeout", "60s"]);
        command
    };
    for (config, cause) in [
        (format!("grpc.port = {port}\nbroker.partitons = 1"), "`broker.partitons`"),
        (format!("[grpc]\nport = {port}\n[log]\nlevel = debug"), "config.toml:4"),
        ("[test]\nport = 1".to_owned(), "`test`"),
        ("[rust]\nport = 1".to_owned(), "`rust`"),
    ] {
        folder.write("config.toml", &config);
        let (code, _, err) = run(&mut status());
        assert!(code == 78 && err.contains(cause) && err.contains("--config FILE"), "{err}");
    }

    let runs_silently = |command: &mut Command| {
        let (code, _, err) = run(command);
        assert_eq!((code, err.as_str()), (0, ""));
    };
    runs_silently(status().args(["--address", address]).env("BEEGATE_GRPC_PORT", "none"));
    runs_silently(status().env("ZEEBE_ADDRESS", address));
    runs_silently(status().args(["--config", "/dev/null"]).env("BEEGATE_GRPC_PORT", port));
    // Spring's files and variables are not a command's.
    folder.write("config.toml", &format!("grpc.port = {port}"));
    folder.write("application.yaml", "a: @");
    let of_spring =
        [("SPRING_CONFIG_LOCATION", "classpath:/"), ("ZEEBE_GATEWAY_NETWORK_PORT", "1")];
    runs_silently(status().envs(of_spring));
}
