//! What packages take from the binary: its version and its man pages. And its first start.

use std::path::Path;
use std::process::{Command, Output};

use crate::process::{Running, on_free_ports, signal};

fn beegate(arguments: &[&str]) -> Output {
    Command::new(env!("CARGO_BIN_EXE_beegate")).args(arguments).output().unwrap()
}

#[test]
fn the_version_names_the_commit() {
    let root = Path::new(env!("CARGO_MANIFEST_DIR"));
    let commit = match option_env!("BUILD_BEEGATE_COMMIT").filter(|commit| !commit.is_empty()) {
        Some(commit) => Some(commit.to_owned()),
        None if root.join(".git").exists() => {
            let git = Command::new("git").args(["rev-parse", "HEAD"]).current_dir(root).output();
            let git = git.ok().filter(|git| git.status.success());
            git.map(|git| String::from_utf8(git.stdout).unwrap())
        }
        None => None,
    };
    let commit = commit.map(|commit| format!(" ({commit:.9})")).unwrap_or_default();
    let expected = format!("beegate {}{commit}\n", env!("CARGO_PKG_VERSION"));
    for flag in ["--version", "-V"] {
        assert_eq!(String::from_utf8(beegate(&[flag]).stdout).unwrap(), expected);
    }
}

/// Cargo gives a test the variables of the build script, as it does with `cargo run`.
#[tokio::test]
async fn the_first_command_of_the_readme_prints_no_warning() {
    let root = Path::new(env!("CARGO_MANIFEST_DIR"));
    let readme = std::fs::read_to_string(root.join("README.md")).unwrap();
    let (_, rest) = readme.split_once("\ncargo run -- ").unwrap();
    let (arguments, _) = rest.split_once('\n').unwrap();
    let mut command = on_free_ports();
    command.envs(std::env::vars_os()).current_dir(root).args(arguments.split(' '));
    let mut dev = Running::start(&mut command);
    let banner = dev.out.until("Press Ctrl-C to stop");
    signal(dev.child.id(), "INT");
    assert_eq!(dev.ended().await, Some(0));
    let printed = banner + &dev.err.rest();
    assert!(!printed.to_lowercase().contains("warn"), "{printed}");
}

#[test]
fn each_command_has_a_man_page_with_its_options() {
    let parent = tempfile::tempdir().unwrap();
    let folder = parent.path().join("man/man1");
    assert!(beegate(&["man", folder.to_str().unwrap()]).status.success());
    for (page, text) in [
        ("beegate.1", r"beegate\-dev(1)"),
        ("beegate-dev.1", r"\-\-ephemeral"),
        ("beegate-instances-list.1", r"\-\-process"),
    ] {
        assert!(std::fs::read_to_string(folder.join(page)).unwrap().contains(text), "{page}");
    }
    let refused = beegate(&["man", folder.join("beegate.1").to_str().unwrap()]);
    assert!(!refused.status.success());
    assert!(String::from_utf8(refused.stderr).unwrap().contains("beegate.1: "));
}
