//! `beegate verify`: checks a gateway and the cluster behind it, as a client would use them.
//!
//! Apart from `protection`, it uses only the public APIs, so it works against the JVM gateway too.
//!
//! `read_only` and `leaders` change nothing. `process` runs an instance on every partition.
//! `scenarios` runs the `table` of calls, row by row in `rows`, and `cleanup` removes what both leave.

mod arguments;
mod call;
mod cleanup;
mod compare;
mod document;
mod gateway;
mod leaders;
mod process;
mod protection;
mod read_only;
mod report;
mod rows;
mod scenarios;
mod search;
mod table;
mod transcode;

use std::cell::Cell;
use std::process::ExitCode;

use http::HeaderValue;

use crate::client::{AdminClient, Client, caller_in};
use crate::commands::interruption::Interruption;
use crate::error::{CALL_FAILED, CallError};
use crate::output::warn;
pub use arguments::VerifyArguments;
use beegate_config::Loader;
use beegate_model::Release;
use beegate_proto::gateway::{TopologyRequest, TopologyResponse};
use beegate_rest_model::workers::VERIFY;
use cleanup::Cleanup;
use gateway::{Gateway, grpc_failure, grpc_rejection};
use process::Run;
use read_only::predates;
use report::{Finding, Report, fail, pass, unless_denied};
use scenarios::Scenarios;

const READ_ONLY: [&str; 7] =
    ["topology", "version", "rest", "authentication", "identity", "reads", "leaders"];

/// Runs the checks and prints the results.
pub(crate) async fn run(
    arguments: &VerifyArguments,
    client: &Client,
    loader: &Loader,
) -> Result<ExitCode, CallError> {
    let admin = match &arguments.admin_address {
        Some(address) => Some(arguments.gateway().admin_client(address, loader)?),
        None => None,
    };
    let mut report = Report::new(client.json);
    let reached = verify(arguments, client, admin.as_ref(), &mut report).await;
    report.skip_remaining(&READ_ONLY);
    if arguments.runs_processes() {
        let whole = arguments.only.is_none();
        report.skip_remaining(if whole { &process::CHECKS } else { &[] });
        report.skip_remaining(&Vec::from_iter(arguments.scenarios().map(|it| it.name.as_str())));
        report.skip_remaining(if whole {
            &["search", "cleanup", "document"]
        } else {
            &["cleanup"]
        });
        let wanted = arguments.only.as_deref().unwrap_or("completion");
        if report.ok && report.has_skipped(wanted) {
            let cause = format!("the run was meant to check `{wanted}`, which was skipped");
            report.record("run", Err(fail(cause, "the skipped checks say what it needs")));
        }
    }
    report.finish();
    Ok(match (reached, report.ok) {
        (false, _) => ExitCode::from(CALL_FAILED),
        (true, false) => ExitCode::FAILURE,
        (true, true) => ExitCode::SUCCESS,
    })
}

/// Returns whether the gateway was reached.
async fn verify(
    arguments: &VerifyArguments,
    client: &Client,
    admin: Option<&AdminClient>,
    report: &mut Report,
) -> bool {
    let (gateway, topology) = match connect(arguments, client).await {
        Ok(connected) => connected,
        Err((name, failure)) => {
            report.record(name, Err(failure));
            return false;
        }
    };
    report.record("connection", Ok(pass(format!("gRPC at {}", gateway.address))));
    let topology = match topology {
        Ok(topology) => topology,
        Err(failure) => {
            report.record("topology", Err(gateway.with_token(failure)));
            return true;
        }
    };
    let healthy = report.record("topology", read_only::topology(&topology));
    report.record("version", read_only::version(&topology));
    let rest = report.record("rest", read_only::rest(&gateway, &topology).await);
    if rest {
        report.record("authentication", read_only::authentication(&gateway, &topology).await);
        report.record("identity", read_only::identity(&gateway).await);
        report.record("reads", unless_denied(read_only::reads(&gateway, &topology).await));
    }
    let apis = leaders::apis(&topology, rest);
    if !healthy {
        return true;
    }
    let leaders = unless_denied(leaders::check(&gateway, &topology, apis).await);
    if (report.record("leaders", leaders) || report.has_skipped("leaders"))
        && arguments.runs_processes()
    {
        let renewing = async {
            if let Err(error) = gateway.renew_tokens(client).await {
                warn(format!("the token was not renewed: {error}"));
            }
            std::future::pending().await
        };
        let outcome = tokio::select! {
            outcome = run_processes(arguments, client, admin, &gateway, &topology, report) => outcome,
            never = renewing => never,
        };
        if let Err(failure) = outcome {
            report.record("run", Err(failure));
        }
    }
    true
}

/// The checks that create something. The error says why they could not begin.
async fn run_processes(
    arguments: &VerifyArguments,
    client: &Client,
    admin: Option<&AdminClient>,
    gateway: &Gateway,
    topology: &TopologyResponse,
    report: &mut Report,
) -> Result<(), Finding> {
    let compared = compared(arguments, client, gateway, topology).await?;
    let denied = denied(arguments, [gateway].into_iter().chain(&compared)).await?;
    let mut interruption = Interruption::watch().map_err(|error| {
        let cause = format!("cannot handle signals, so cleanup is not assured: {error}");
        fail(cause, "run the command again")
    })?;
    let id = &format!("{VERIFY}-{:08x}", uuid::Uuid::new_v4().as_fields().0);
    let cleanup = &Cleanup::default();
    let rest = report.has_passed("rest");
    let reads = report.has_passed("reads");
    let whole = arguments.only.is_none();
    // A gateway may serve an older API than its brokers.
    let served = Release::of(&topology.gateway_version);
    let releases = Release::ALL.iter().filter(|it| **it <= served && !predates(topology, **it));
    let searches = reads.then(|| "searches".to_owned());
    let is_unrestricted = read_only::is_unrestricted(gateway, topology).await;
    let mut scenarios = Scenarios {
        arguments,
        gateway,
        admin,
        compared,
        denied,
        apis: leaders::apis(topology, rest),
        conditions: releases.map(Release::to_string).chain(searches).collect(),
        may_delete: arguments.may_delete || is_unrestricted,
        may_cancel: is_unrestricted,
        id,
        cleanup,
        interrupted: Cell::new(false),
    };
    scenarios.try_cancellation(report).await;
    if whole && scenarios.may_cancel {
        let mut run = Run { gateway, topology, arguments, id, cleanup, instances: Vec::new() };
        run.check(report, &mut interruption).await;
        report.skip_remaining(&process::CHECKS);
        if reads
            && report.has_passed("deployment")
            && let Some(outcome) = interruption.or(search::finds(gateway, id, arguments.wait)).await
        {
            report.record("search", outcome);
        }
        report.skip_remaining(&["search"]);
    }
    if rest && (!whole || report.has_passed("completion")) && cleanup.run(gateway, id).await.is_ok()
    {
        scenarios.check(report, &mut interruption).await;
    }
    let interrupted = interruption.has_occurred().await;
    if interrupted {
        report.record("run", Err(fail("interrupted", "run the command again")));
    }
    report.record("cleanup", cleanup.run(gateway, id).await);
    if whole && rest && !interrupted {
        let tenant = arguments.tenant.named();
        report.record("document", document::round_trip(gateway, topology, id, tenant).await);
    }
    Ok(())
}

/// The gateway of `--compare`. It must be another one of the same cluster.
async fn compared(
    arguments: &VerifyArguments,
    client: &Client,
    own: &Gateway,
    topology: &TopologyResponse,
) -> Result<Option<Gateway>, Finding> {
    let Some(address) = &arguments.compare else { return Ok(None) };
    let unusable = |cause: String| {
        let cure = "pass the cluster's own gateway with --compare and --compare-rest; a URL says \
                    whether it uses TLS";
        fail(format!("cannot compare: {cause}"), cure)
    };
    let other = client.at(address, arguments.compare_rest.as_deref());
    let other = other.map_err(|error| unusable(error.to_string()))?;
    let (mut gateway, shown) =
        connect(arguments, &other).await.map_err(|(_, it)| unusable(it.detail))?;
    for (api, ours, theirs) in
        [("REST", &own.rest_base, &gateway.rest_base), ("gRPC", &own.address, &gateway.address)]
    {
        if is_same_address(ours, theirs) {
            return Err(unusable(format!("both gateways have the same {api} address, {theirs}")));
        }
    }
    for topology in [&shown.map_err(|it| unusable(it.detail))?, topology] {
        read_only::rest(&gateway, topology).await.map_err(|it| unusable(it.detail))?;
    }
    gateway.authorization = own.authorization.clone();
    Ok(Some(gateway))
}

/// Other names are not resolved, because one ingress may serve both gateways.
fn is_same_address(ours: &str, theirs: &str) -> bool {
    let [ours, theirs] = [ours, theirs]
        .map(|address| address.replace("localhost", "127.0.0.1").replace("[::1]", "127.0.0.1"));
    ours == theirs
}

/// The credentials of `--denied-caller`. They must be valid, or a denial would prove nothing.
async fn denied(
    arguments: &VerifyArguments,
    gateways: impl Iterator<Item = &Gateway>,
) -> Result<Option<HeaderValue>, Finding> {
    let Some(file) = &arguments.denied_caller else { return Ok(None) };
    let cure = "pass --denied-caller a file with a valid USER:PASSWORD or token";
    let header = caller_in(file).map_err(|error| fail(error.to_string(), cure))?;
    for gateway in gateways {
        let mut grpc = gateway.with_caller(Some(header.clone())).grpc();
        if let Err(status) = gateway.call(grpc.topology(TopologyRequest {})).await {
            return Err(fail(grpc_failure("Topology of the second caller", &status).detail, cure));
        }
    }
    Ok(Some(header))
}

async fn topology(client: &Client, gateway: &Gateway) -> Result<TopologyResponse, CallError> {
    client.call(gateway.grpc().topology(TopologyRequest {})).await
}

/// Obtains credentials, connects and requests the topology. The outer error is the failed check
/// if no gateway responded; the inner one is the gateway's rejection.
async fn connect(
    arguments: &VerifyArguments,
    client: &Client,
) -> Result<(Gateway, Result<TopologyResponse, Finding>), (&'static str, Finding)> {
    let authorization = client.authorization().await.map_err(|error| {
        let cure = "check the secret's file or variable; for OAuth also --client-id, --token-url and \
                    --token-ca-file";
        ("credentials", fail(error.to_string(), cure))
    })?;
    let error = match Gateway::connect(arguments, client, authorization).await {
        Ok(gateway) => match topology(client, &gateway).await {
            Ok(topology) => return Ok((gateway, Ok(topology))),
            Err(CallError::Rejected { code, message, cause }) => {
                return Ok((gateway, Err(grpc_rejection("Topology", code, &message, cause))));
            }
            Err(error) => error,
        },
        Err(error) => error,
    };
    let cure = match client.grpc_address().await {
        Ok((_, true)) => {
            "check --address, that the port uses TLS, and that --ca-file holds its authority"
        }
        _ => "pass the gateway's gRPC port with --address, and --tls if it uses TLS",
    };
    Err(("connection", fail(error.to_string(), cure)))
}
