//! The order of functions in the binary: those that a gateway runs lie together (`link/order.ld`).

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Write as _;
use std::ops::Range;
use std::path::Path;
use std::process::Command;
use std::time::Duration;

use anyhow::{Context as _, Result, ensure};

use crate::load::valgrind::{tell, under_valgrind};
use crate::load::{Call, Rig};
use crate::{cache, gateway, root};

const SCRIPT: &str = "link/order.ld";
/// So much of a name is kept. It makes the script short, and takes new neighbours along.
const PREFIX: usize = 44;
/// The same for a name that is looked for in all objects.
const PREFIX_ANYWHERE: usize = 100;
/// Bytes of unused code that a pattern without a hash may match.
const ALONG_MAX: u64 = 2 << 10;
/// Linux maps a file in pieces of this size.
const PIECE: u64 = 64 << 10;
/// The script is outdated when the code that ran lies in more.
const TOUCHED_MAX: u64 = 8 << 20;
/// Every timer of an idle gateway fires in this time.
const REST: Duration = Duration::from_secs(11);
const SETTINGS: &[&str] =
    &["limits.max_queue_time=0s", "cluster.membership.probe_timeout=30s", "cluster.member_id=one"];

/// A function of the binary.
struct Function {
    /// The crate whose object has it; none if the symbol table does not say.
    object: Option<String>,
    name: String,
    addresses: Range<u64>,
}

/// Names of the functions that ran.
struct Ran {
    without_calls: BTreeSet<String>,
    /// Those of them that run again and again.
    at_rest: BTreeSet<String>,
    with_calls: BTreeSet<String>,
}

/// Writes the script anew. What ran in the `profiles` of callgrind counts, too.
pub fn write(profiles: &[&str]) -> Result<()> {
    let (mut ran, functions) = (watch(REST)?, functions()?);
    for profile in profiles {
        let more = &names_in(profile.as_ref())? - &ran.without_calls;
        ran.with_calls.extend(more);
    }
    let any = &ran.without_calls | &ran.with_calls;
    let (used, mut unused): (Vec<_>, Vec<_>) =
        functions.iter().partition(|one| any.contains(&one.name));
    unused.sort_by_key(|function| &function.name);
    let [mut rest, mut idle, mut busy, mut similar] = [const { BTreeSet::new() }; 4];
    for function in used {
        let mut pattern = (function.object.as_deref(), function.pattern());
        // Instances of generic code differ only in their hashes. Where another build has other hashes,
        // they are still near, among the similar ones.
        if let Some(hash) = function.hash()
            && function.takes_along(&unused) > ALONG_MAX
        {
            similar.insert(pattern.clone());
            write!(pattern.1, "{hash}*")?;
        }
        for (names, group) in [
            (&ran.at_rest, &mut rest),
            (&ran.without_calls, &mut idle),
            (&ran.with_calls, &mut busy),
        ] {
            if names.contains(&function.name) {
                group.insert(pattern.clone());
            }
        }
    }
    let mut script = String::from(
        "/* Written by `cargo xtask order`; see docs/development/building.md. */\n\
         OVERWRITE_SECTIONS { .text : {\n",
    );
    for (title, group) in [
        ("calls", &busy - &idle),
        // After a pause each page that is used costs a walk through the page tables.
        ("rest", rest.clone()),
        ("start and calls", &(&busy & &idle) - &rest),
        ("start", &(&idle - &busy) - &rest),
        ("similar", similar),
    ] {
        writeln!(script, "/* {title} */")?;
        let mut by_object = BTreeMap::<_, String>::new();
        for (object, pattern) in group {
            // The section of a function that is marked as cold begins with `.text.unlikely`.
            writeln!(by_object.entry(object).or_default(), "  .text*.{pattern}")?;
        }
        for (object, sections) in by_object {
            let file = object.map(|name| format!(".{name}.*")).unwrap_or_default();
            writeln!(script, "*{file}(\n{sections})")?;
        }
    }
    // Constructors run once, and what is cold may run after all.
    script
        .push_str("*(.text.startup.* .text.unlikely.*)\n/* all others */\n*(.text .text.*)\n} }\n");
    Ok(std::fs::write(root().join(SCRIPT), script)?)
}

/// Fails if the script is outdated or was not used.
pub fn check() -> Result<()> {
    if !cfg!(all(target_os = "linux", target_arch = "x86_64")) {
        println!("skipped: Rust links with lld only on x86-64 Linux");
        return Ok(());
    }
    let ran = watch(Duration::ZERO)?;
    let ran = &ran.without_calls | &ran.with_calls;
    let found = functions()?.into_iter().filter(|function| ran.contains(&function.name));
    let pieces = found.flat_map(|one| one.addresses.start / PIECE..=one.addresses.end / PIECE);
    let touched = pieces.collect::<BTreeSet<_>>().len() as u64 * PIECE;
    println!("the code that ran lies in {} KiB", touched >> 10);
    ensure!(touched > 0, "none of the functions that ran is in the binary");
    ensure!(touched <= TOUCHED_MAX, "more than {} KiB: run `cargo xtask order`", TOUCHED_MAX >> 10);
    Ok(())
}

/// Starts a gateway, lets it rest, and makes each kind of call.
fn watch(rest: Duration) -> Result<Ran> {
    let folder = cache()?.join("order");
    let options = "--tool=callgrind --demangle=no --compress-strings=no --callgrind-out-file";
    let rig = Rig::start(&under_valgrind(&folder, options)?, 3, 1024, SETTINGS)?;
    let dump = |number: usize| -> Result<BTreeSet<String>> {
        tell(&rig, "dump")?;
        names_in(&folder.join(format!("out.{number}")))
    };
    std::thread::sleep(rest);
    let at_start = dump(1)?;
    std::thread::sleep(rest);
    let at_rest = dump(2)?;
    for call in Call::ALL {
        for (clients, connections) in [(1, 1), (16, 4)] {
            rig.run(&mut rig.clients(call, clients, connections)?, 10)?;
        }
    }
    rig.run(&mut rig.clients(Call::Create, 1, 1)?[0].for_other_commands()?, 1)?;
    gateway::ask("GET", rig.gateway.rest, "/v2/topology", Duration::from_secs(30))?;
    for path in ["/metrics", "/live"] {
        gateway::ask("GET", rig.gateway.monitoring, path, Duration::from_secs(30))?;
    }
    std::thread::sleep(rest);
    Ok(Ran { without_calls: &at_start | &at_rest, at_rest, with_calls: dump(3)? })
}

/// The functions in a profile of callgrind.
fn names_in(profile: &Path) -> Result<BTreeSet<String>> {
    let text =
        std::fs::read_to_string(profile).with_context(|| format!("cannot read {profile:?}"))?;
    let names = text.lines().filter_map(|line| line.strip_prefix("fn=")?.split('\'').next());
    Ok(names.map(str::to_owned).collect())
}

fn functions() -> Result<Vec<Function>> {
    let table =
        Command::new("readelf").arg("-sW").arg(gateway::build()?).output().context("no readelf")?;
    ensure!(table.status.success(), "readelf: {}", String::from_utf8_lossy(&table.stderr));
    let (mut functions, mut object) = (Vec::new(), None);
    for line in String::from_utf8(table.stdout)?.lines() {
        match line.split_whitespace().collect::<Vec<_>>()[..] {
            // Local symbols follow the name of their file.
            [_, _, _, "FILE", .., file] => {
                object =
                    file.split('.').next().filter(|_| file.contains("-cgu.")).map(str::to_owned);
            }
            [_, address, size, "FUNC", binding, .., name] => {
                let start = u64::from_str_radix(address, 16)?;
                let size = match size.strip_prefix("0x") {
                    Some(digits) => u64::from_str_radix(digits, 16)?,
                    None => size.parse()?,
                };
                let object = object.clone().filter(|_| binding == "LOCAL");
                functions.push(Function {
                    object,
                    name: name.to_owned(),
                    addresses: start..start + size,
                });
            }
            _ => {}
        }
    }
    Ok(functions)
}

impl Function {
    fn hash(&self) -> Option<&str> {
        self.name.rsplit_once("17h")?.1.get(..16)
    }

    /// Bytes of the `others`, sorted by name, that its pattern matches.
    fn takes_along(&self, others: &[&Self]) -> u64 {
        let pattern = self.pattern();
        let prefix = pattern.trim_end_matches('*');
        let first = others.partition_point(|other| *other.name < *prefix);
        let alike = others[first..].iter().take_while(|other| other.name.starts_with(prefix));
        let near = alike.filter(|other| self.object.is_none() || other.object == self.object);
        near.map(|other| other.addresses.end - other.addresses.start).sum()
    }

    /// What of its name stays the same from build to build.
    fn pattern(&self) -> String {
        let name = self.name.split_once(".llvm.").map_or(&*self.name, |(name, _)| name);
        let path = name.rsplit_once("17h").map_or(name, |(path, _hash)| path);
        let kept = if self.object.is_some() { PREFIX } else { PREFIX_ANYWHERE };
        format!("{path:.kept$}*")
    }
}

#[cfg(test)]
mod tests {
    use super::Function;

    #[test]
    fn a_pattern_has_no_hash() {
        let pattern = |name: &str| {
            Function { object: None, name: name.to_owned(), addresses: 0..0 }.pattern()
        };
        assert_eq!(pattern("_ZN2h24poll17h0123456789abcdefE.llvm.42"), "_ZN2h24poll*");
        assert_eq!(pattern("mi_free"), "mi_free*");
    }
}
