//! The life of the supervisor: it starts the cluster, announces it, serves `beegate fault`, and stops.

use std::io;
use std::net::SocketAddr;
use std::process::ExitCode;
use std::time::Duration;

use tokio::io::{AsyncBufReadExt as _, AsyncReadExt as _, AsyncWriteExt as _, BufReader};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::oneshot;

use super::cluster::{Cluster, ClusterError};
use super::messages::{Fault, Status, control_address};
use crate::commands::dev::{DevArguments, Urls, search_lag};
use crate::error::{BAD_CONFIGURATION, execute};
use crate::output::{json_line, print, printable, warn};
use beegate_config::{Config, Loaded};
use beegate_runtime::os::{Signal, Signals, require_free_port};

/// Faults are applied one at a time, so a silent connection must not hold up the next for long.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(2);
const REQUEST_BYTES: u64 = 1024;
/// How soon the gateways learn that the clock has stopped or started.
const CLOCK_INTERVAL: Duration = Duration::from_millis(100);

/// Runs the cluster until it is interrupted.
pub fn run(arguments: &DevArguments, loaded: &Loaded) -> ExitCode {
    execute(async {
        let Err(error) = supervise(arguments, loaded).await else { return Ok(ExitCode::SUCCESS) };
        warn(&error);
        let is_invalid = matches!(error, ClusterError::NotStarted(_, exit)
            if exit.code() == Some(BAD_CONFIGURATION.into()));
        Ok(if is_invalid { BAD_CONFIGURATION.into() } else { ExitCode::FAILURE })
    })
}

async fn supervise(arguments: &DevArguments, loaded: &Loaded) -> Result<(), ClusterError> {
    let mut signals = Signals::watch(Signal::ENDING)?;
    let address = control_address(&loaded.config);
    let cannot_listen = |error: io::Error| {
        let advice = "if another cluster runs, --port-offset 10 moves all ports by 100";
        ClusterError::Refused(format!("cannot listen on {address}: {error}; {advice}"))
    };
    require_free_port(address).map_err(cannot_listen)?;
    let listener = TcpListener::bind(address).await.map_err(cannot_listen)?;
    let brokers = arguments.brokers.unwrap_or(1);
    let gateways = arguments.gateways.unwrap_or(1);
    let mut cluster = Cluster::new(loaded, brokers, gateways, listener.local_addr()?)?;
    let serve = async {
        cluster.start().await?;
        print(match arguments.prints_json() {
            true => json(&cluster.status(), listener.local_addr()?),
            false => banner(&cluster, &loaded.config) + &arguments.advice(),
        });
        tokio::select! {
            result = serve_faults(&listener, &mut cluster) => result,
            () = end_of_input(), if arguments.ephemeral => Ok(()),
        }
    };
    let served = tokio::select! {
        result = serve => result,
        _ = signals.next() => Ok(()),
    };
    let stopped = tokio::select! {
        result = cluster.stop(Signal::Terminate) => result,
        _ = signals.next() => Ok(()),
    };
    cluster.stop(Signal::Kill).await?;
    served.and(stopped)
}

async fn serve_faults(
    listener: &TcpListener,
    cluster: &mut Cluster<'_>,
) -> Result<(), ClusterError> {
    loop {
        cluster.relay_clock()?;
        let (mut connection, _) = tokio::select! {
            accepted = listener.accept() => accepted?,
            () = tokio::time::sleep(CLOCK_INTERVAL) => continue,
        };
        let applied = match read_fault(&mut connection).await {
            Ok(fault) => cluster.apply(fault).await.map_err(|error| error.to_string()),
            Err(error) => Err(format!("this port is for `beegate fault`: {error}")),
        };
        let response = json_line(&applied.map(|()| cluster.status())) + "\n";
        // The command may have been interrupted.
        let _gone = connection.write_all(response.as_bytes()).await;
    }
}

/// Only the first line counts, so no HTTP request from a web page can cause a fault.
async fn read_fault(connection: &mut TcpStream) -> io::Result<Fault> {
    let mut reader = BufReader::new(connection.take(REQUEST_BYTES));
    let mut line = String::new();
    tokio::time::timeout(REQUEST_TIMEOUT, reader.read_line(&mut line)).await??;
    Ok(serde_json::from_str(&line)?)
}

async fn end_of_input() {
    let (sender, ended) = oneshot::channel();
    std::thread::spawn(move || sender.send(io::copy(&mut io::stdin(), &mut io::sink())));
    // An error, such as a closed descriptor, also means that the parent is gone.
    let _ended = ended.await;
}

fn json(status: &Status, control: SocketAddr) -> String {
    #[derive(serde::Serialize)]
    struct Announcement<'a> {
        #[serde(flatten)]
        first_gateway: &'a Urls,
        control: SocketAddr,
        #[serde(flatten)]
        status: &'a Status,
    }
    json_line(&Announcement { first_gateway: &status.gateways[0].urls, control, status })
}

fn banner(cluster: &Cluster<'_>, config: &Config) -> String {
    let status = cluster.status();
    let version = cluster.version();
    let map = status.gateways[0].urls.admin.as_deref().unwrap_or("off");
    let data = match config.broker.data.as_str() {
        "" => "in a temporary folder (--data FOLDER keeps it)".to_owned(),
        folder => printable(folder),
    };
    let clock = match cluster.stopped_clock() {
        Some(notice) => format!("Clock     {notice}\n"),
        None => String::new(),
    };
    let searches = search_lag(config).map_or_default(|lag| format!("Searches  {lag}\n"));
    // Broker 0 also deploys the watched files.
    let victim = usize::from(status.brokers.len() > 1);
    let limit = match status.brokers.len() {
        1 => "",
        _ => "Searches and the processes page need a single broker. ",
    };
    format!(
        "beegate dev is ready, with the API of Camunda {version}\n{}\n\
         Live map  {map}\n\
         Faults    beegate fault kill broker {victim}\n\
         Data      {data}\n\
         {searches}{clock}\n\
         {limit}",
        status.tables()
    )
}
