//! Which files `beegate test` runs.

use rand::SeedableRng as _;
use rand::rngs::StdRng;
use rand::seq::IndexedRandom as _;
use serde_json::json;

use super::workers::PRELUDE;
use super::{EXAMPLE, assert_has, assertion, case, create, has_result, report, test_in};
use crate::dev_process::{Folder, model, script};
use crate::process::{beegate, run};

/// A project whose case expects the result 10.
fn project(expression: &str) -> Folder {
    let folder = Folder::new();
    folder.write("config.toml", "");
    folder.write("src/p.bpmn", &script("p", expression));
    folder.write("test/p.json", &case("fee", &[create("p"), has_result(10)]));
    folder
}

#[test]
#[ignore = "it runs `beegate test` for each of many layouts; .ci/run includes it"]
fn a_failing_project_never_turns_green() {
    let wrong = script("p", "99");
    let steps = case("fee", &[create("p"), has_result(10)]);
    let models = [&wrong, &script("p", "10 +"), &wrong[..wrong.len() / 2]];
    let misspelt = [steps.replace("testCases", "tests"), steps.replace("instructions", "steps")];
    let files = [&steps, &steps, &steps, &steps, &steps[..40], &misspelt[0], &misspelt[1]];
    for seed in 0..40 {
        let folder = Folder::new();
        let mut random = StdRng::seed_from_u64(seed);
        let mut pick = |options: &[&str]| (*options.choose(&mut random).expect("some")).to_owned();
        folder.write("config.toml", "");
        folder.write(".gitignore", "generated/");
        folder.write("other/q.bpmn", &script("q", "1"));
        folder.write("test/q.json", &case("passes", &[create("q")]));
        folder.write(&pick(&["src/p.bpmn", "src/Fee.BPMN", "src/z/p.bpmn"]), &pick(&models));
        folder.write(&pick(&["test/p.json", "test/a/P.TEST.JSON"]), &pick(&files));
        // An older copy would pass.
        let old = pick(&[
            "a",
            "z",
            ".",
            "src",
            "test",
            "dist",
            "target",
            "test/generated",
            "test/bin/Debug",
        ]);
        folder.write(&format!("{old}/{}", pick(&["a.bpmn", "p copy.bpmn"])), &script("p", "10"));
        let here = pick(&[".", "test", "src", "other", &old]);
        let root =
            if here == "." { "./".to_owned() } else { "../".repeat(here.split('/').count()) };
        let path =
            pick(&[&root, &format!("{}/", folder.path())]) + &pick(&["", "test", "src/../test"]);
        let (code, out, err) = run(&mut test_in(&format!("{}/{here}", folder.path()), &[&path]));
        let has_failed = code == 1 && out.contains("1 passed, 1 failed");
        let is_refused = code == 2 && err.contains("--exclude");
        let is_named =
            path.ends_with("test") && old.starts_with("test") && err.contains("wins over");
        assert!(has_failed || is_refused || is_named, "seed {seed}: {out}{err}");
    }
}

#[test]
#[ignore = "it runs `beegate test` for each of many layouts; .ci/run includes it"]
fn a_stale_copy_passes_silently_in_no_mode() {
    let right = script("p", "10");
    let wrong = script("p", "99");
    let edits =
        [&wrong, &script("p", "10 +"), &wrong[..wrong.len() / 2], &wrong.replace("true", "false")];
    let binary = beegate().get_program().to_str().expect("UTF-8").to_owned();
    let worker = PRELUDE.to_owned()
        + r#"post activation '{"type": "a", "timeout": 1, "maxJobsToActivate": 1, "requestTimeout": -1}'"#;
    for seed in 0..24 {
        let folder = Folder::new();
        let mut random = StdRng::seed_from_u64(seed);
        let mut pick = |options: &[&str]| (*options.choose(&mut random).expect("some")).to_owned();
        folder.write(&pick(&["config.toml", ".git/HEAD"]), "");
        let cases = folder.write("test/p.json", &case("fee", &[create("p"), has_result(10)]));
        let copy = pick(&["test/p.bpmn", "test/old/a.bpmn", "dist/p.bpmn", "target/p.bpmn"]);
        let copy = folder.write(&copy, &right);
        let modes: [&[&str]; 6] = [
            &[],
            &[&cases],
            &["--filter", "fee"],
            &["--exclude", "a.bpmn"],
            &["--worker", &worker],
            &["--", &binary, "run", &copy, "--timeout", "90s"],
        ];
        let here = pick(&[".", "test"]);
        let mode = modes[seed as usize % modes.len()];
        for (model, passes) in [(&right.replace("><", ">\n<"), true), (&pick(&edits), false)] {
            folder.write("src/p.bpmn", model);
            let mut command = test_in(&format!("{}/{here}", folder.path()), &["--strict"]);
            let (code, out, err) = run(command.args(mode));
            let is_named = here == "test" && err.contains("wins over");
            assert_eq!(code == 0 && !is_named, passes, "seed {seed}: {out}{err}");
        }
    }
}

#[test]
fn a_command_covers_only_the_content_that_it_deployed() {
    let folder = project("10");
    let rewritten = script("p", "10").replace(r#"id="start""#, "isInterrupting='true' id='start'");
    for (deployed, percent) in [(rewritten, "100.0%"), (script("p", "9"), " 0.0%")] {
        let file = folder.write("target/p.bpmn", &deployed);
        let mut command = test_in(folder.path(), &["--"]);
        command.arg(beegate().get_program()).args(["run", &file, "--timeout", "90s"]);
        let (_, out, err) = run(&mut command);
        assert_has(&out, &[percent]);
        assert_eq!(err.contains("that ran differs from src/p.bpmn"), percent != "100.0%", "{err}");
    }
}

#[test]
fn a_copy_adds_no_coverage() {
    let folder = project("10");
    folder.write("src/untested.bpmn", &script("untested", "1"));
    folder.write("copies/p.bpmn", &script("p", "10"));
    // In the second run, no model is in the paths.
    for paths in [&["src", "test"][..], &["test"], &["."]] {
        let (code, all) = report(folder.path(), paths);
        assert_eq!((code, &all["coverage"]["percent"]), (0, &json!(50.0)), "{all:#}");
    }
}

#[test]
fn a_copy_in_another_project_has_its_own_coverage() {
    let folder = project("10");
    folder.write("twin/config.toml", "");
    folder.write("twin/p.bpmn", &script("p", "10"));
    let (code, all) = report(folder.path(), &[]);
    assert_eq!(code, 0, "{all:#}");
    assert_has(&all["coverage"].to_string(), &["src/p.bpmn", "twin/p.bpmn"]);
}

#[test]
fn a_mock_takes_exponents_and_a_failure_names_a_binding_that_bypasses_it() {
    let folder = project("0");
    folder.write("src/q.bpmn", &script("q", "1"));
    let variables = json!({"result": [1e-7, {"a": "\",1e3,"}]});
    let mock =
        json!({"type": "MOCK_CHILD_PROCESS", "processDefinitionId": "q", "variables": variables});
    let steps = [mock, create("p"), assertion("VARIABLES", json!({"variables": variables}))];
    folder.write("test/p.json", &case("mocked", &steps));
    for (binding, expected) in [("latest", "1 passed, 0 failed"), ("deployment", "has no effect")] {
        let called = format!(r#"<zeebe:calledElement processId="q" bindingType="{binding}"/>"#);
        folder.write("src/p.bpmn", &model("p", "callActivity", &called));
        assert_has(&run(&mut test_in(folder.path(), &["--strict"])).1, &[expected]);
    }
}

#[test]
fn two_different_files_with_one_id_are_an_error() {
    let other = script("p", "1");
    for content in [&other, &other.replace("true", "false"), &other[..other.len() - 9]] {
        let folder = project("10");
        folder.write("dist/p.bpmn", content);
        for arguments in [&[][..], &["src", "dist", "test/p.json"], &["--", "true"]] {
            let (code, _, err) = run(&mut test_in(folder.path(), arguments));
            assert_eq!(code, 2, "{arguments:?}: {err}");
            assert_has(&err, &["dist/p.bpmn and src/p.bpmn differ", "--exclude"]);
        }
        let (code, all) = report(folder.path(), &["--strict", "--exclude", "dist/"]);
        assert_eq!((code, &all["coverage"]["percent"]), (0, &json!(100.0)), "{all:#}");
    }
}

/// A repository whose modules `shop` and `kiosk` each have a model `p` and a case for it.
fn modules() -> Folder {
    let folder = Folder::new();
    folder.write(".git/HEAD", "");
    for (module, result) in [("shop", 10), ("kiosk", 1)] {
        folder.write(&format!("{module}/src/p.bpmn"), &script("p", &result.to_string()));
        let case = case("fee", &[create("p"), has_result(result)]);
        folder.write(&format!("{module}/test/p.json"), &case);
    }
    folder
}

#[test]
fn a_model_in_the_paths_wins_and_the_other_one_is_named() {
    let folder = modules();
    folder.write("docs/copy.bpmn", &script("p", "10"));
    let shop = format!("{}/shop", folder.path());
    let (code, out, err) = run(&mut test_in(&shop, &["--strict"]));
    assert_eq!(code, 0, "{out}{err}");
    assert_has(&err, &["the process `p`, src/p.bpmn wins over ", "kiosk/src/p.bpmn"]);
    assert_eq!(run(&mut test_in(&shop, &[".", "../kiosk"])).0, 2);

    // A command may still deploy the other one.
    for (model, expected) in [("src/p.bpmn", 0), ("../kiosk/src/p.bpmn", 1)] {
        let command = ["--strict", "--", env!("CARGO_BIN_EXE_beegate"), "run", model];
        let (code, _, err) = run(test_in(&shop, &command).args(["--timeout", "90s"]));
        assert_eq!((code, err.contains("--exclude")), (expected, expected == 1), "{err}");
    }
}

#[test]
fn a_path_outside_the_working_directory_can_be_excluded() {
    let folder = modules();
    let shop = format!("{}/shop", folder.path());
    let absolute = format!("{}/kiosk/", folder.path());
    for excluded in ["../kiosk", "../k*/src/*.bpmn", "../shop/../kiosk/src/p.bpmn", &absolute] {
        let (code, out, err) = run(&mut test_in(&shop, &["test", "--exclude", excluded]));
        assert_eq!(code, 0, "{excluded}: {out}{err}");
    }
    assert_eq!(report(&shop, &["test", "--exclude", "../kio"]).0, 1);
    assert_eq!(report(&shop, &[".", "../kiosk/src", "--exclude", &absolute]).0, 0);
    assert_eq!(report(folder.path(), &["shop/test", "--exclude", "/kiosk"]).0, 0);
    // As a pattern, this names a folder below the working directory, and not the one above it.
    let (code, _, err) = run(&mut test_in(&shop, &[".", "../kiosk", "--exclude", folder.path()]));
    assert!(code == 2 && err.contains("differ"), "{err}");
}

#[test]
fn a_users_own_rules_for_git_hide_untracked_models_but_no_cases() {
    for rules in [".git/info/exclude", ".home/.config/git/ignore"] {
        let folder = modules();
        let git = |arguments: &[&str]| {
            let mut git = std::process::Command::new("git");
            git.env_clear().env("PATH", std::env::var_os("PATH").expect("a PATH"));
            let (code, _, err) = run(git.current_dir(folder.path()).args(arguments));
            assert_eq!(code, 0, "{err}");
        };
        std::fs::remove_file(format!("{}/.git/HEAD", folder.path())).expect("removed");
        git(&["init"]);
        folder.write(rules, "bin/\nmine.json");
        folder.write("shop/bin/p.bpmn", &script("p", "99"));
        folder.write("shop/test/mine.json", &case("mine", &[create("p"), has_result(10)]));
        let run_in_shop = |arguments| {
            let mut command = test_in(&format!("{}/shop", folder.path()), arguments);
            run(command.env("HOME", format!("{}/.home", folder.path())))
        };
        assert_has(&run_in_shop(&["--strict"]).1, &["2 passed, 0 failed"]);
        assert_eq!(run_in_shop(&[".", "bin"]).0, 2, "{rules}");

        // A tracked model counts, but the untracked one beside it still does not.
        folder.write("shop/bin/q.bpmn", &script("q", "1"));
        let steps = case("tracked", &[create("p"), has_result(1)]);
        folder.write("shop/test/q.json", &steps.replace(r#""p""#, r#""q""#));
        git(&["add", "--force", "shop/bin/q.bpmn"]);
        assert_has(&run_in_shop(&["--strict"]).1, &["3 passed, 0 failed"]);

        git(&["add", "--force", "shop/bin/p.bpmn"]);
        assert_has(&run_in_shop(&[]).2, &["bin/p.bpmn and src/p.bpmn differ"]);
    }
}

#[test]
fn a_conflict_outside_the_paths_fails_only_the_cases_that_need_it() {
    let folder = project("10");
    folder.write("dist/p.bpmn", &script("p", "1"));
    folder.write("other/q.bpmn", &script("q", "1"));
    folder.write("test/q.json", &case("other", &[create("q")]));
    for paths in [&["test"][..], &["test", "other"]] {
        let (code, out, _) = run(&mut test_in(folder.path(), paths));
        assert_eq!(code, 1, "{out}");
        assert_has(&out, &["1 passed, 1 failed", "dist/p.bpmn and src/p.bpmn differ", "--exclude"]);
    }
}

#[test]
fn a_folder_with_a_config_toml_is_a_project_of_its_own() {
    let folder = project("99");
    folder.write("test/config.toml", "");
    let (code, out, _) = run(&mut test_in(folder.path(), &["test"]));
    assert!(code == 1 && out.contains("no model for it is in"), "{out}");
    assert_has(&out, &["each folder with a config.toml is a separate project"]);
    folder.write("test/p.bpmn", &script("p", "10"));
    assert_eq!(report(folder.path(), &["--strict", "test"]).0, 0);
    let (code, all) = report(folder.path(), &["--strict"]);
    assert_eq!((code, &all["coverage"]["percent"]), (1, &json!(50.0)), "{all:#}");
    assert_has(&all["projectWarnings"].to_string(), &["src/p.bpmn never ran: test/p.bpmn"]);

    // The outer project does not have its models.
    folder.write("test/q.bpmn", &script("q", "1"));
    folder.write("e2e/q.json", &case("outer", &[create("q")]));
    assert_eq!(report(folder.path(), &["e2e"]).0, 1);
    assert_eq!(report(folder.path(), &["e2e", "test/q.bpmn"]).0, 0);
}

#[test]
fn outside_every_project_cases_without_models_get_those_of_the_working_directory() {
    let folder = Folder::new();
    folder.write("here/config.toml", "broker.camunda_version = 8.8");
    folder.write("here/p.bpmn", &script("p", "10"));
    folder.write("p.json", &case("fee", &[create("p"), has_result(10)]));
    let (code, all) = report(&format!("{}/here", folder.path()), &["../p.json"]);
    assert_eq!((code, &all["camundaVersion"]), (0, &json!("8.8")), "{all:#}");
}

#[test]
fn ignored_files_count_only_if_they_are_named() {
    let folder = project("10");
    folder.write(".gitignore", "gen/*");
    folder.write("gen/p.bpmn", &script("p", "1"));
    folder.write("gen/more/q.json", &case("generated", &[create("q")]));
    folder.write("gen/more/q.bpmn", &script("q", "1"));
    let (code, all) = report(folder.path(), &["--strict"]);
    assert_eq!((code, &all["passed"]), (0, &json!(1)), "{all:#}");
    folder.write("gen/p.json", &case("a build's copy", &[create("p")]));
    let (_, _, err) = run(&mut test_in(folder.path(), &[]));
    assert!(err.contains("q.json is skipped") && !err.contains("p.json"), "{err}");
    assert_eq!(report(folder.path(), &[".", "gen/more"]).1["passed"], 2);
    assert_eq!(run(&mut test_in(folder.path(), &[".", "gen"])).0, 2);
}

#[test]
fn an_example_passes_after_a_build_has_copied_its_model() {
    let read = |name| std::fs::read_to_string(format!("{EXAMPLE}/{name}")).expect("readable");
    let model = read("invoice.bpmn");
    for is_repository in [false, true] {
        let folder = Folder::new();
        if is_repository {
            folder.write(".git/HEAD", "");
        }
        folder.write("src/main/resources/invoice.bpmn", &model);
        folder.write("src/test/resources/invoice.test.json", &read("invoice.test.json"));
        let (_, before) = report(folder.path(), &["--strict"]);
        folder.write("dist/invoice.bpmn", &model);
        for stale in ["target/classes", "build/resources/main", "node_modules/old"] {
            folder.write(&format!("{stale}/invoice.bpmn"), &script("invoice", "1"));
            folder.write(&format!("{stale}/invoice.test.json"), &read("invoice.test.json"));
        }
        let (code, after) = report(folder.path(), &["--strict"]);
        assert_eq!((code, &after["passed"]), (0, &before["passed"]), "{after:#}");
    }
}

#[test]
fn line_endings_do_not_make_files_different() {
    let folder = project("10");
    folder.write("src/p.bpmn", &format!("{}\n", script("p", "10")));
    folder.write("src/copy.bpmn", &format!("{}\r\n", script("p", "10")));
    let (code, all) = report(folder.path(), &["--strict"]);
    assert_eq!(code, 0, "{all:#}");
}

#[test]
fn an_unknown_field_of_a_case_is_a_warning_unless_it_has_assertions() {
    let folder = project("10");
    let steps = [create("p"), has_result(10)];
    let run_with = |field: &str, value| {
        let case = json!({"name": "a", "description": "", "instructions": steps, field: value});
        folder.write("test/p.json", &json!({"testCases": [case]}).to_string());
        report(folder.path(), &[])
    };
    let (code, all) = run_with("tags", json!([{"type": "smoke"}]));
    assert_eq!((code, &all["warnings"]), (0, &json!(1)), "{all:#}");
    assert_has(&all.to_string(), &["`tags` is ignored"]);
    let (code, all) = run_with("assertions", json!([has_result(11)]));
    assert_eq!(code, 1, "{all:#}");
    assert_has(&all.to_string(), &["the assertions in `assertions` never run"]);
}

#[test]
fn a_named_file_of_cases_runs_whatever_its_ending() {
    let folder = project("10");
    folder.write("test/p.json", &case("right", &[create("p"), has_result(10)]));
    folder.write("more.jsonc", &case("wrong", &[create("p"), has_result(11)]));
    folder.write("notes.txt", "no cases");
    let (code, all) = report(folder.path(), &[".", "more.jsonc", "notes.txt"]);
    assert_eq!((code, &all["passed"], &all["failed"]), (1, &json!(1), &json!(1)), "{all:#}");
}

#[test]
fn a_command_gets_no_address_of_another_cluster() {
    let folder = project("10");
    let names = ["ZEEBE_HOST", "ZEEBE_CLIENT_BROKER_GATEWAYADDRESS", "CAMUNDA_CLIENT_GRPC_ADDRESS"];
    let mut command = test_in(folder.path(), &["--", "/usr/bin/env"]);
    let (_, out, _) = run(command.envs(names.map(|name| (name, "production.invalid"))));
    assert!(out.contains("ZEEBE_ADDRESS=127.0.0.1") && !out.contains("production"), "{out}");
    for port in ["GRPC", "REST"] {
        assert_has(&out, &[&format!("CAMUNDA_CLIENT_ZEEBE_{port}ADDRESS=http://127.0.0.1")]);
    }
    assert!(!out.contains("CONNECTIONMODE"), "it stops the Spring starter of 8.8: {out}");
    folder.write("src/application.yml", "zeebe.client:\n  cloud:\n    clusterId: a");
    assert_has(&run(&mut command).1, &["CONNECTIONMODE=ADDRESS", "CAMUNDA_CLIENT_MODE=\n"]);
}

#[test]
fn an_ignored_folder_need_not_be_readable() {
    let folder = project("10");
    folder.write(".gitignore", "data/");
    // Unlike a missing permission, this also stops root.
    let link = folder.write("data/a", "") + "b";
    std::os::unix::fs::symlink(&link, &link).expect("a link");
    let command = ["--", env!("CARGO_BIN_EXE_beegate"), "processes", "--timeout", "90s"];
    let (code, _, err) = run(&mut test_in(folder.path(), &command));
    assert_eq!(code, 0, "{err}");
}

#[test]
fn models_are_found_around_the_cases() {
    let folder = project("10");
    folder.write("test/helper.bpmn", &script("helper", "1"));
    assert_eq!(report(folder.path(), &["test"]).0, 0);
    assert_eq!(report(&format!("{}/test", folder.path()), &[]).0, 0);
}

#[test]
fn a_case_gets_the_process_that_is_called() {
    let folder = project("0");
    let tagged = |tag: &str, result| {
        let tag = format!(r#"<zeebe:versionTag value="{tag}"/>"#);
        let tagged =
            format!("<bpmn:extensionElements>{tag}</bpmn:extensionElements><bpmn:startEvent");
        script("child", result).replace("<bpmn:startEvent", &tagged)
    };
    folder.write("src/1.bpmn", &tagged("v1", "1"));
    folder.write("src/2.bpmn", &tagged("v2", "10"));
    folder.write("src/q.bpmn", &script("q", "10"));
    let passes = |called: &str| {
        let called = format!("<zeebe:calledElement {called}/>");
        folder.write("src/p.bpmn", &model("p", "callActivity", &called));
        let (code, all) = report(folder.path(), &["--strict"]);
        assert_eq!(code, 0, "{called}: {all:#}");
    };
    passes(r#"processId="q" bindingType="deployment""#);
    passes(r#"processId='=lower case("Q")'"#);
    passes(r#"processId="child" bindingType="versionTag" versionTag="v2""#);
    let mock = json!({
        "type": "MOCK_CHILD_PROCESS", "processDefinitionId": "child", "versionTag": "v3",
        "variables": {"result": 3},
    });
    folder.write("test/p.json", &case("mocked", &[mock, create("p"), has_result(3)]));
    passes(r#"processId="child" bindingType="versionTag" versionTag="v3""#);
}
