//! The project's chores: `cargo xtask <name>`.

mod advisories;
mod checks;
mod counts;
mod figures;
mod interop;
mod load;
mod page;
mod peers;
mod pgo;
mod shipping;

use std::process::ExitCode;

use xtask::{cache, cargo, cluster, gateway, java, ports, root, run, skipped};

const USAGE: &str = "\
cargo xtask <command>

  checks                    formatting, clippy, documentation, dependencies
  advisories DIRECTORY      writes the list of advisories anew from a checkout of RustSec's advisory-db
  interop --embedded        real clients (pyzeebe, zeebe-rs, curl) against the release binary and its
                            embedded broker; installs pyzeebe into a virtual environment of its own
  page                      the admin port's page of the release binary in headless Chromium; leaves
                            screenshots in BEEGATE_ARTIFACTS; skips without chromium and chromedriver
  shipping                  what deploy/ ships: the systemd unit under a systemd of its own, the Kubernetes
                            manifest's pod as a node would run it; needs root, Go and Linux
  interop --newest          of that, the clients that want keys as strings
  interop --opensearch      what exporters give a real OpenSearch, which is killed meanwhile; micromamba
                            installs it, unless BEEGATE_OPENSEARCH names its folder
  interop --xds             of that, the clients that balance by themselves over a fleet
  interop --recorded        what was recorded of 8.6.0, replayed against the release binary and its embedded
                            broker
  interop --proxies         only the part of it with HAProxy and nginx
  interop --rolling HOST:PORT[,...]
                            only the rolling restart, in front of brokers that run
  interop --cluster [--brokers 3] [--partitions 3] [--ports 28500]
                            the same clients in front of three brokers, each a process of its own, while
                            gateways come and go
  interop --fleet [HOST:PORT,...]
                            only a fleet of three gateways behind HAProxy, of which one is killed and all
                            are replaced, in front of the embedded broker or of brokers that run
  peers [--short] [--version 8.8]
                            gateways in front of members of newer clusters (8.7 to 8.10); needs Java 21 and
                            Maven
  cluster up [--brokers 3] [--partitions 3] [--ports 27000]
                            embedded brokers on loopback, each a process of its own, together one cluster
  cluster lead PARTITION BROKER [--ports 27000]
                            has another broker lead a partition
  cluster down [--ports 27000]
                            stops exactly what `up` started
  faults [--short] [--only NAME] [--ports 30000]
                            kills, stops and moves brokers under load, and checks what becomes of requests
                            and jobs
  soak [--minutes 10] [--ports 30000]
                            mixed load through beegate in front of three brokers: memory and errors
  figures --kept            what it costs that the embedded broker keeps everything, and its start with
                            100,000 waiting instances
  figures [--idle]          (as `cargo run --release --package xtask -- figures`) start-up time, memory, throughput and CPU of the release binary; or only what waiting workers cost
  figures --calls           the gateway's processor time for each kind of call
  figures --scaling         how it grows with calls in flight, connections, partitions and payload
  pgo                       builds the fastest binary, with profile-guided optimisation; needs llvm-profdata
  counts [--guard | --keep] instructions of codecs and of whole calls beside those in benches/counts.txt;
                            fails if one has grown by more than 5 %, or keeps them there; needs valgrind";

fn main() -> ExitCode {
    let arguments: Vec<String> = std::env::args().skip(1).collect();
    let words: Vec<&str> = arguments.iter().map(String::as_str).collect();
    let done = match words.as_slice() {
        ["checks"] => checks::run(),
        ["advisories", database] => advisories::refresh(database.as_ref()),
        ["interop", words @ ..] => interop::run(words),
        ["page"] => page::run_tour(),
        ["peers", options @ ..] => peers::run(options),
        ["shipping"] => shipping::run_tour(),
        ["cluster", "up", options @ ..] => {
            cluster::Shape::from_words(options).and_then(cluster::up)
        }
        ["cluster", "lead", words @ ..] => cluster::lead(words),
        ["cluster", "down", options @ ..] => cluster::down(options),
        ["faults" | "soak", ..] => run(cargo()
            .args(["run", "--quiet", "--package", "beegate-faults", "--"])
            .args(&arguments)),
        ["figures"] => figures::run(None),
        ["figures", part @ ("--idle" | "--kept" | "--calls" | "--scaling")] => {
            figures::run(Some(part))
        }
        ["pgo"] => pgo::build(),
        ["counts", options @ ..] => counts::run(options),
        _ => {
            eprintln!("{USAGE}");
            return ExitCode::from(2);
        }
    };
    match done {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => {
            eprintln!("xtask: {error:#}");
            ExitCode::FAILURE
        }
    }
}
