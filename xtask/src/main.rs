//! Development tasks: `cargo xtask <name>`.

mod bench;
mod checks;
mod counts;
mod crates;
mod differential;
mod files;
mod forms;
mod fuzz;
mod guides;
mod interop;
mod manual;
mod metadata;
mod neighbours;
mod package;
mod page;
mod peers;
mod pgo;
mod shipping;
mod spring;
mod storage;
mod systems;

use std::process::ExitCode;

use crates::Depth;
use xtask::{cache, cargo, cluster, gateway, java, load, ports, root, run, skipped};

const USAGE: &str = "\
cargo xtask <command>

  checks                    check formatting, lints, types, documentation and dependencies
  fuzz [TARGET...]          build the fuzz targets and run each on its seeds; needs a C++ compiler
  interop --embedded        test the shipped binary and its embedded broker with real clients
                            (pyzeebe, zeebe-rs, curl); installs pyzeebe into a virtual environment
  interop --examples        run the projects in examples/, each with several brokers at once, and
                            the following suite
  interop --starters        run Camunda's Spring starters under `beegate test`
  interop --json-cases      run the JSON cases of `beegate test` through the Java library
  interop --newest          run only the newest SDKs with the API contract, and MCP
  interop --upstream        list what Camunda's newest libraries have and beegate lacks; needs a
                            JDK, Maven and Python
  interop --xds             run only the clients that balance load over a fleet with xDS
  interop --proxies         run only the tests with HAProxy and nginx
  interop --opensearch      test exporters against a real OpenSearch that is killed mid-run;
                            installs it with micromamba unless BEEGATE_OPENSEARCH names its folder
  interop --recorded        replay the 8.6.0 recordings against the shipped binary and its
                            embedded broker
  interop --restarts        restart brokers and gateways under the Java and TypeScript clients
  interop --rolling HOST:PORT[,...]
                            run only the rolling restart, in front of running brokers
  interop --cluster [--brokers 3] [--partitions 3] [--ports 28500]
                            run the clients against three broker processes while gateways start
                            and stop
  interop --fleet [HOST:PORT,...]
                            run three gateways behind HAProxy, kill one and replace all, in front
                            of the embedded broker or of running brokers
  guides [PAGE...]          run the commands of the README, the getting-started pages and the
                            guides, and check their output; needs the default ports
  screenshots               make the images in docs/images; needs chromium and chromedriver
  page                      test the web pages in headless Chromium and save screenshots to
                            BEEGATE_ARTIFACTS; skipped without chromium and chromedriver
  forms [FOLDER]            test the page's forms and diagrams, and compare them with form-js and
                            bpmn-js; with a folder, compare the models and forms in it
  package --out FOLDER [--test] [--no-pgo] [--windows]
                            build the archive, the .deb and their checksums; --test installs both
                            outside the checkout and runs the README's first process; --no-pgo
                            packages the suites' binary, which saves two builds; --windows
                            cross-compiles the archive for Windows instead, and needs MinGW
  manual FOLDER             build the manual as a site with a search, and check its links
  systems                   type-check for macOS and Windows, and test under Wine; needs MinGW,
                            Wine with its preloader, grpcurl and the default ports
  crates [--install]        package the crates and type-check them; --install installs beegate from
                            them, and from a git URL
  dist                      build the binary that the suites test, and print its path
  shipping                  test deploy/: the systemd unit under a private systemd, and the
                            Kubernetes pod as a node would run it; needs root, Go and Linux
  kubernetes                install, scale, upgrade and roll back the charts on an API server, and
                            call through Traefik; needs micromamba, Go and openssl
  keycloak                  test the modes oidc and identity with Keycloak; needs Java 21 and Maven
  peers [--short] [--version 8.8]
                            test gateways against members of 8.7 to 8.10 clusters; needs Java 21,
                            Maven, Python and Node
  differential [--all]      compare models, expressions and decisions with the libraries of Camunda
                            8.6 to 8.10; needs Java 21, Maven and Python
  spring [FIRST-LAST]       compare how generated layouts of Spring's files are read with Spring Boot;
                            needs Java, Maven and Python
  faults [--short] [--only NAME] [--seeds 1-6] [--parallel 3] [--set KEY=VALUE] [--ports 30000]
                            kill, suspend and move brokers under load, and check requests and jobs;
                            the case `histories` draws overlapping faults from each seed, and passes
                            --set to its clusters
  links [--at-once 6] [SEED | FIRST-LAST]...
                            check that no limit harms healthy clients on slow links, while a broker
                            or another client is slow, stalled or dead
  neighbours [ROW...]       let DNS, servers, logs, files and the clock fail under load; needs Linux
  storage [SEED...]         mix kills, full disks, locks and slow exporters under load, and compare
                            the acknowledged responses with engine, searches and export; needs Linux
  soak [--minutes 10] [--ports 30000]
                            run mixed load against three brokers, and check memory and errors
  bench [SECTION...] [--write] [--turns N] [--smoke]
                            measure the release binary and print the tables of
                            docs/development/benchmarks.md, which lists the sections; --write also
                            updates that page; needs Linux, Go, HAProxy and nginx
  bench --compare BINARY    compare the CPU time per call of another binary with this one
  bench --test              time `beegate test` beside the Java library; needs Java and Maven
  pgo                       build the Linux packages' profile-guided binary, and print its path
  counts [--guard | --keep] compare instruction counts of codecs and calls with benches/counts.txt;
                            --guard fails on growth above 5%, --keep saves them; needs valgrind";

fn main() -> ExitCode {
    let arguments: Vec<String> = std::env::args().skip(1).collect();
    let words: Vec<&str> = arguments.iter().map(String::as_str).collect();
    let done = match words.as_slice() {
        ["checks"] => checks::run(),
        ["fuzz", targets @ ..] => fuzz::run_seeds(targets),
        ["interop", words @ ..] => interop::run(words),
        ["forms"] => forms::run_suite(None),
        ["forms", folder] => forms::run_suite(Some(folder)),
        ["guides", pages @ ..] => guides::run_pages(pages),
        ["screenshots"] => page::screenshots(&root().join("docs/images")),
        ["page"] => page::run_tour(),
        ["peers", options @ ..] => peers::run(options),
        ["differential", options @ ..] => differential::run(options),
        ["spring", seeds @ ..] => spring::run(seeds),
        ["package", options @ ..] => package::run_task(options),
        ["manual", folder] => manual::build(folder.as_ref()),
        ["systems"] => systems::check(),
        ["crates"] => crates::check(Depth::Check),
        ["crates", "--install"] => crates::check(Depth::Install),
        ["dist"] => gateway::build().map(|binary| println!("{}", binary.display())),
        ["shipping"] => shipping::run_tour(),
        ["kubernetes"] => shipping::run_kubernetes(),
        ["keycloak"] => shipping::run_keycloak(),
        ["faults" | "soak", ..] => run(cargo()
            .args(["run", "--quiet", "--package", "beegate-faults", "--"])
            .args(&arguments)),
        ["links", arguments @ ..] => load::links::run(arguments),
        ["neighbours", rows @ ..] => neighbours::run_matrix(rows),
        ["storage", seeds @ ..] => storage::run_faults(seeds),
        ["bench", "--test"] => {
            bench::release_binary().and_then(|binary| interop::benchmark_test(&binary))
        }
        ["bench", arguments @ ..] => bench::run(arguments),
        ["pgo"] => pgo::build().map(|binary| println!("{}", binary.display())),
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
