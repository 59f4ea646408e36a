//! Counts the cost of complete calls in the shipped binary, from socket to socket, with valgrind.

use std::path::Path;

use anyhow::{Context as _, Result, ensure};

use super::valgrind::{monitor_command, under_valgrind};
use crate::cache;
use crate::load::{Call, JsonServer, Load, Mode, Rig, Security, Setup, Variables, search_result};

/// Number of sequential calls in a window. The lowest count of several windows is used, because
/// some include timers and gossip.
const CALLS: usize = 15;
const WINDOWS: usize = 12;
/// Settings that prevent valgrind's slowdown from changing behavior.
const SETTINGS: &[&str] = &[
    "threads.data=1",
    "limits.max_queue_time=0s",
    "cluster.membership.probe_timeout=30s",
    "authentication.timeout=60s",
];
/// The counted events, in the order of [`read_profile`].
const COUNTED: [&str; 5] =
    ["instructions", "atomic operations", "system calls", "allocations", "wake-ups by threads"];

/// Returns the name and value of each count for each kind of call.
pub fn count(binary: &Path) -> Result<Vec<(String, f64)>> {
    let plain = [&Call::TYPICAL[..], &[Call::RestActivate]].concat();
    let usual = Setup::default();
    let mut counts = count_calls(binary, &plain, usual, "")?;
    for (mode, suffix) in [(Mode::Cluster, ", TLS, cluster"), (Mode::Oidc, ", TLS, oidc")] {
        let security = Security::new(mode)?;
        let secured = Setup { security: Some(&security), ..usual };
        counts.extend(count_calls(binary, &Call::SECURED, secured, suffix)?);
    }
    let rules = access_rules();
    let with_rules = Setup { settings: &[&rules], ..usual };
    let creations = [Call::Create, Call::RestCreate];
    counts.extend(count_calls(binary, &creations, with_rules, ", 100 access rules")?);
    // Neither rule concerns a creation. But under the second, the gateway learns its process from
    // each reply, because a deletion has only a key. So the two rows differ by that cost.
    for (operation, suffix) in [("message", ", 1 rule"), ("deploy", ", 1 rule, learning")] {
        let rules = format!(
            "access.rules=[{{effect='deny', operations=['{operation}'], names=['other']}}]"
        );
        let with_rule = Setup { settings: &[&rules], ..usual };
        counts.extend(count_calls(binary, &creations, with_rule, suffix)?);
    }
    let upstream = JsonServer::start(search_result())?;
    let forwarding = Setup { settings: &[&upstream.reads_from()], ..usual };
    counts.extend(count_calls(binary, &[Call::Search], forwarding, "")?);
    for (variables, name) in Variables::OTHERS {
        let setup = Setup { variables, ..usual };
        let all = count_calls(binary, &Call::CONVERTING, setup, &format!(", {name}"))?;
        counts.extend(all.into_iter().filter(|(name, _)| is_steady(name)));
    }
    Ok(counts)
}

/// Rules for other processes, and a last one that lets the load's creations pass.
fn access_rules() -> String {
    let rule = |effect: &str, name: &str| {
        format!("{{effect = '{effect}', operations = ['deploy', 'start'], names = ['{name}']}}")
    };
    let mut rules: Vec<_> = (1..100).map(|team| rule("deny", &format!("order-{team}-*"))).collect();
    rules.push(rule("allow", "order*"));
    format!("access.rules=[{}]", rules.join(", "))
}

fn count_calls(
    binary: &Path,
    calls: &[Call],
    setup: Setup,
    suffix: &str,
) -> Result<Vec<(String, f64)>> {
    let folder = cache()?.join("counts");
    let options = "--tool=callgrind --collect-bus=yes --collect-systime=yes --compress-strings=no --callgrind-out-file";
    let settings = [SETTINGS, setup.settings].concat();
    let setup = Setup { settings: &settings, ..setup };
    let rig = Rig::start(&under_valgrind(binary, &folder, options)?, setup)?;
    let mut counts = Vec::new();
    let mut dumps = 0;
    for &call in calls {
        let mut client =
            rig.clients(Load { variables: setup.variables, ..Load::sequential(call) })?;
        let mut lowest = [f64::MAX; COUNTED.len()];
        for _ in 0..WINDOWS {
            monitor_command(&rig, "zero")?;
            client.run(CALLS)?;
            monitor_command(&rig, "dump")?;
            dumps += 1;
            let profile = std::fs::read_to_string(folder.join(format!("out.{dumps}")))?;
            for (lowest, all) in lowest.iter_mut().zip(read_profile(&profile)?) {
                *lowest = lowest.min((all / CALLS as f64).round());
            }
        }
        let names = COUNTED.map(|what| format!("{}{suffix}: {what}", call.name()));
        counts.extend(names.into_iter().zip(lowest));
    }
    Ok(counts)
}

/// Whether a count is reproducible within one or two percent. Small counts are not. Neither are the
/// instructions of Topology, where timers are too large a share, or of a push, which involves two
/// threads.
pub fn is_steady(name: &str) -> bool {
    let varies = [Call::Topology, Call::Push].iter().any(|call| name.starts_with(call.name()));
    name.ends_with(COUNTED[0]) && !varies
}

/// How often `memcpy` copies each byte of variables, derived from the increase in copied bytes with
/// larger variables.
pub fn copies(binary: &Path) -> Result<Vec<(String, f64)>> {
    const SIZES: [usize; 2] = [1_000, 5_000];
    const TIMES: usize = 500;
    let folder = cache()?.join("counts");
    let binary =
        under_valgrind(binary, &folder, "--tool=dhat --mode=copy --num-callers=2 --dhat-out-file")?;
    let copied = |call, bytes| -> Result<f64> {
        let variables = Variables::Order(bytes);
        let rig = Rig::start(&binary, Setup { variables, settings: SETTINGS, ..Setup::default() })?;
        rig.clients(Load { variables, ..Load::sequential(call) })?.run(TIMES)?;
        rig.stop()?;
        let report: serde_json::Value =
            serde_json::from_slice(&std::fs::read(folder.join("out"))?)?;
        let call_sites = report["pps"].as_array().context("no call sites")?;
        Ok(call_sites.iter().filter_map(|site| site["tb"].as_f64()).sum())
    };
    let with_variables = Call::TYPICAL.into_iter().filter(|call| call.documents() > 0);
    with_variables
        .map(|call| {
            let more = copied(call, SIZES[1])? - copied(call, SIZES[0])?;
            ensure!(more > 0.0, "valgrind saw no copies: is the binary linked statically?");
            let copies = more / ((SIZES[1] - SIZES[0]) * TIMES * call.documents()) as f64;
            Ok((format!("{}: copies of variables", call.name()), (copies * 10.0).round() / 10.0))
        })
        .collect()
}

/// Reads the totals from a callgrind profile.
fn read_profile(profile: &str) -> Result<[f64; COUNTED.len()]> {
    let words = |head: &str| {
        let line = profile.lines().find_map(|line| line.strip_prefix(head));
        line.unwrap_or_default().split_whitespace()
    };
    let total = |event: &str| -> Result<f64> {
        let found = words("events:").zip(words("totals:")).find(|(name, _)| *name == event);
        Ok(found.with_context(|| format!("no total of {event}"))?.1.parse()?)
    };
    let calls_of = |functions: &[&str]| -> f64 {
        let calls = profile.split("\ncfn=").filter_map(|call| call.split_once("\ncalls="));
        let calls = calls.filter(|(function, _)| {
            functions.iter().any(|one| function.split('@').next() == Some(one))
        });
        calls
            .filter_map(|(_, count)| count.split(' ').next()?.parse::<f64>().ok())
            .fold(0.0, |a, b| a + b)
    };
    let allocations = calls_of(&["mi_wmalloc_small", "mi_malloc", "mi_malloc_aligned"])
        + calls_of(&["mi_wzalloc_small", "mi_zalloc", "mi_zalloc_aligned"])
        + calls_of(&["mi_realloc", "mi_realloc_aligned"]);
    // Reading the clock is a system call only under valgrind.
    let system_calls = total("sysCount")? - calls_of(&["clock_gettime"]);
    // Sockets use `send`; a thread is woken by a `write` to its eventfd.
    Ok([total("Ir")?, total("Ge")?, system_calls, allocations, calls_of(&["write"])])
}

#[cfg(test)]
mod tests {
    #[test]
    fn a_profile_yields_totals_and_calls_from_all_call_sites() {
        let profile = "events: Ir Ge sysCount sysTime\nfn=a\ncfn=mi_malloc_aligned\ncalls=3 0\n0 9\n\
                       cfn=clock_gettime@@GLIBC_2.17\ncalls=1 0\nfn=b\ncfn=mi_realloc_aligned\ncalls=4 0\n\
                       cfn=write\ncalls=2 25\ntotals: 900 50 6 1\n";
        assert_eq!(super::read_profile(profile).unwrap(), [900.0, 50.0, 5.0, 7.0, 2.0]);
    }
}
