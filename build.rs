//! Puts the commit into the text of `beegate --version`, and sets the stack size on Windows.

use std::path::Path;
use std::process::Command;

/// Names the commit where the source has no `.git`, as in the Dockerfile.
const VARIABLE: &str = "BUILD_BEEGATE_COMMIT";
/// The number of hexadecimal digits that are shown.
const DIGITS: usize = 9;

fn main() {
    println!("cargo::rerun-if-env-changed={VARIABLE}");
    let given = std::env::var(VARIABLE).ok().filter(|commit| !commit.is_empty());
    let mut version = env!("CARGO_PKG_VERSION").to_owned();
    if let Some(commit) = given.or_else(from_package).or_else(from_git) {
        version += &format!(" ({commit:.DIGITS$})");
    }
    println!("cargo::rustc-env=VERSION_TEXT={version}");
    set_stack_size();
}

/// Gives the main thread the 8 MiB that it has on Unix. Windows' linkers reserve 1 or 2 MiB.
fn set_stack_size() {
    let option = match std::env::var("TARGET") {
        Ok(target) if target.contains("windows-msvc") => "/STACK:",
        Ok(target) if target.contains("windows") => "-Wl,--stack,",
        _ => return,
    };
    println!("cargo::rustc-link-arg-bins={option}{}", 8 << 20);
}

/// The commit that `cargo package` recorded.
fn from_package() -> Option<String> {
    let file = ".cargo_vcs_info.json";
    let info = std::fs::read_to_string(file).ok()?;
    rerun_if_changed(file);
    let (_, rest) = info.split_once("\"sha1\"")?;
    rest.split('"').nth(1).map(str::to_owned)
}

fn from_git() -> Option<String> {
    // Otherwise git would report the commit of any repository that surrounds unpacked sources.
    if !Path::new(".git").exists() {
        return None;
    }
    // A commit changes the file of its branch, or creates it if the branch was packed.
    let branch = git(&["symbolic-ref", "HEAD"]).and_then(|name| git_path(&name));
    if let Some(path) =
        branch.iter().flat_map(|it| Path::new(it).ancestors()).find(|it| it.exists())
    {
        rerun_if_changed(path);
    }
    ["HEAD", "reftable"].into_iter().filter_map(git_path).for_each(rerun_if_changed);
    git(&["rev-parse", "--verify", "HEAD"])
}

/// Skips a missing path, for which cargo would rerun this script in every build.
fn rerun_if_changed(path: impl AsRef<Path>) {
    if path.as_ref().exists() {
        println!("cargo::rerun-if-changed={}", path.as_ref().display());
    }
}

/// The location of one of git's files, which differs in a worktree.
fn git_path(name: &str) -> Option<String> {
    git(&["rev-parse", "--git-path", name])
}

fn git(arguments: &[&str]) -> Option<String> {
    let output = Command::new("git").args(arguments).output().ok()?;
    output.status.success().then(|| String::from_utf8_lossy(&output.stdout).trim().to_owned())
}
