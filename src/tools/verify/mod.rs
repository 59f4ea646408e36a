//! `beegate verify`: checks a gateway and the cluster behind it, as a client would use them.
//!
//! It uses only the public gRPC and REST APIs, so it works against the JVM gateway too.

mod document;
mod gateway;
mod process;
mod read_only;
mod report;

use std::error::Error as _;
use std::process::ExitCode;

use super::cli::VerifyArguments;
use super::client::{block_on, channel, explain, within_timeout};
use super::credentials::authorization;
use super::error::{CALL_FAILED, CallError, root_cause};
use beegate_proto::gateway::{TopologyRequest, TopologyResponse};
use gateway::{Gateway, grpc_failure};
use process::Run;
use report::{Finding, Report, fail, pass};

const READ_ONLY: [&str; 6] = ["topology", "version", "rest", "authentication", "identity", "reads"];

/// Runs the checks and prints the results.
#[must_use]
pub fn run(arguments: &VerifyArguments) -> ExitCode {
    let mut report = Report::new(arguments.json);
    let reached = match block_on(async { Ok(verify(arguments, &mut report).await) }) {
        Ok(reached) => reached,
        Err(error) => return error.report(),
    };
    report.skip_remaining(&READ_ONLY);
    if arguments.run_process {
        report.skip_remaining(&process::CHECKS);
        report.skip_remaining(&["cleanup", "document"]);
    }
    report.finish();
    match (reached, report.ok) {
        (false, _) => ExitCode::from(CALL_FAILED),
        (true, false) => ExitCode::FAILURE,
        (true, true) => ExitCode::SUCCESS,
    }
}

/// Returns whether the gateway was reached.
async fn verify(arguments: &VerifyArguments, report: &mut Report) -> bool {
    let (gateway, topology) = match connect(arguments).await {
        Ok(connected) => connected,
        Err((name, failure)) => {
            report.record(name, Err(failure));
            return false;
        }
    };
    report.record("connection", Ok(pass(format!("gRPC at {}", arguments.gateway.address))));
    let topology = match topology {
        Ok(topology) => topology,
        Err(failure) => {
            report.record("topology", Err(failure));
            return true;
        }
    };
    let healthy = report.record("topology", read_only::topology(&topology));
    report.record("version", read_only::version(&topology));
    let rest = report.record("rest", read_only::rest(&gateway, &topology).await);
    if rest {
        report.record("authentication", read_only::authentication(&gateway, &topology).await);
        report.record("identity", read_only::identity(&gateway).await);
        report.record("reads", read_only::reads(&gateway, &topology).await);
    }
    if !arguments.run_process || !healthy {
        return true;
    }
    let id = format!("beegate-verify-{:08x}", uuid::Uuid::new_v4().as_fields().0);
    let mut run = Run::new(&gateway, &topology, arguments, &id);
    let interrupted = tokio::select! {
        () = run.check(report) => false,
        Ok(()) = tokio::signal::ctrl_c() => true,
    };
    if interrupted {
        report.record("run", Err(fail("interrupted", "run the command again")));
    }
    report.skip_remaining(&process::CHECKS);
    report.record("cleanup", run.clean_up().await);
    if rest && !interrupted {
        report.record("document", document::round_trip(&gateway, &topology, &id).await);
    }
    true
}

/// Obtains credentials, connects and requests the topology. The outer error is the failed check
/// if no gateway responded; the inner one is the gateway's rejection.
async fn connect(
    arguments: &VerifyArguments,
) -> Result<(Gateway, Result<TopologyResponse, Finding>), (&'static str, Finding)> {
    let options = &arguments.gateway;
    let authorization = authorization(&options.credentials, options.timeout).await.map_err(|error| {
        let cure = "check the secret's file or variable; for OAuth also --client-id, --token-url and \
                    --token-ca-file";
        ("credentials", fail(error.to_string(), cure))
    })?;
    let connected = within_timeout(options, async {
        let gateway = Gateway::new(arguments, channel(options).await?, authorization)?;
        let topology = gateway.grpc().topology(TopologyRequest {}).await;
        // Only a transport error has a source.
        if let Some(cause) = topology.as_ref().err().and_then(|status| status.source()) {
            let (address, cause) = (options.address.clone(), root_cause(cause));
            return Err(CallError::Unreachable { address, cause });
        }
        Ok((gateway, topology))
    });
    let error = match connected.await {
        Ok((gateway, Ok(topology))) => return Ok((gateway, Ok(topology.into_inner()))),
        Ok((gateway, Err(status))) => match explain(options, status.clone().into()) {
            error @ CallError::Http(_) => error,
            _ => return Ok((gateway, Err(grpc_failure("Topology", &status)))),
        },
        Err(error) => explain(options, error),
    };
    let cure = match options.tls {
        true => "check --address, that the port uses TLS, and that --ca-file holds its authority",
        false => "pass the gateway's gRPC port with --address, and --tls if it uses TLS",
    };
    Err(("connection", fail(error.to_string(), cure)))
}
