//! Describes the machine, and puts results between the markers of the benchmarks page.

use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Context as _, Result};
use xtask::program;

pub fn path() -> PathBuf {
    xtask::root().join("docs/development/benchmarks.md")
}

/// The page with the content of these named blocks replaced.
pub fn updated(blocks: &[(&str, String)]) -> Result<String> {
    let page = std::fs::read_to_string(path())?;
    blocks.iter().try_fold(page, |page, (name, text)| replace(&page, name, text))
}

fn replace(page: &str, name: &str, text: &str) -> Result<String> {
    let begin = format!("<!-- bench: {name} -->");
    let end = "<!-- end -->";
    let (before, rest) =
        page.split_once(&begin).with_context(|| format!("no {begin} in the page"))?;
    let (_, after) = rest.split_once(end).with_context(|| format!("no {end} after {begin}"))?;
    Ok(format!("{before}{begin}\n\n{text}\n\n{end}{after}"))
}

/// A list of what the figures depend on.
pub fn machine(binary: &Path) -> Result<String> {
    let cpus = std::fs::read_to_string("/proc/cpuinfo").context("the benchmarks need Linux")?;
    let model = cpus.lines().find_map(|line| line.strip_prefix("model name")?.split_once(':'));
    let model = model.map_or(std::env::consts::ARCH, |(_, name)| name.trim());
    let cores = std::thread::available_parallelism()?;
    let kernel = std::fs::read_to_string("/proc/sys/kernel/osrelease")?;
    let kernel = kernel.trim().split('-').next().unwrap_or_default();
    let megabytes = std::fs::metadata(binary)?.len() as f64 / 1e6;
    let beegate = version(binary, "--version")?;
    // Only some sections need a proxy, and they report its absence.
    let proxies = ["haproxy", "nginx"].map(|name| {
        let line = program(name).and_then(|proxy| version(&proxy, "-v")).unwrap_or_default();
        let number = line.split([' ', '/', '-']).find(|word| word.contains('.'));
        format!("{name} {}", number.unwrap_or("is not installed"))
    });
    Ok(format!(
        "- Machine: {cores} cores of {model}, Linux {kernel}\n\
         - Binary: {beegate}, {megabytes:.1} MB\n\
         - References: {}",
        proxies.join(", ")
    ))
}

fn version(program: &Path, flag: &str) -> Result<String> {
    let output = Command::new(program).arg(flag).output();
    let output = output.with_context(|| format!("cannot run {}", program.display()))?;
    let text = String::from_utf8([output.stdout, output.stderr].concat())?;
    Ok(text.lines().next().unwrap_or_default().to_owned())
}

#[cfg(test)]
mod tests {
    #[test]
    fn only_the_named_block_changes() {
        let page = "a\n<!-- bench: x -->\nold\n<!-- end -->\nb\n<!-- bench: y -->\n<!-- end -->\n";
        let expected = page.replace("\nold\n", "\n\nnew\n\n");
        assert_eq!(super::replace(page, "x", "new").unwrap(), expected);
        assert!(super::replace(page, "z", "new").is_err());
    }
}
