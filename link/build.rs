//! Gives the linker options that make a running gateway smaller (docs/development/building.md).
//!
//! Each is tried on an empty program first, and left out if this linker or system does not take it.

use std::path::Path;
use std::process::{Command, Stdio};
use std::{env, fs, io};

fn main() -> io::Result<()> {
    println!("cargo::rerun-if-changed=link");
    let native_linux = cfg!(target_os = "linux") && variable("HOST") == variable("TARGET");
    if !native_linux || variable("OPT_LEVEL") != "3" {
        return Ok(());
    }
    // Cargo keeps the options when the project is moved, and mends only paths in this folder.
    let script = Path::new(&variable("OUT_DIR")).join("order.ld");
    fs::write(&script, include_str!("order.ld"))?;
    let order = format!("-T{}", script.display());
    for option in [&order, "-Wl,-z,pack-relative-relocs"] {
        if works(option)? {
            println!("cargo::rustc-link-arg-bins={option}");
        }
    }
    Ok(())
}

/// Whether a program that is linked with this option runs.
fn works(option: &str) -> io::Result<bool> {
    let folder = variable("OUT_DIR");
    let program = Path::new(&folder).join("empty");
    let source = program.with_extension("rs");
    fs::write(&source, "fn main() {}")?;
    let mut rustc = Command::new(variable("RUSTC"));
    rustc.arg(source).arg("-o").arg(&program).arg(format!("-Clink-arg={option}"));
    rustc.args(variable("CARGO_ENCODED_RUSTFLAGS").split_terminator('\x1f'));
    rustc.args(env::var("RUSTC_LINKER").map(|linker| format!("-Clinker={linker}")));
    let succeeds = |command: &mut Command| {
        command.stdout(Stdio::null()).status().is_ok_and(|status| status.success())
    };
    Ok(succeeds(&mut rustc) && succeeds(Command::new(program).current_dir(folder)))
}

fn variable(name: &str) -> String {
    env::var(name).unwrap_or_default()
}
