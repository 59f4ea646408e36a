//! `beegate health`: a readiness check of the local gateway, for containers without a shell or
//! curl.

use std::io;
use std::net::{SocketAddr, TcpStream, ToSocketAddrs as _};
use std::process::ExitCode;
use std::time::{Duration, Instant};

use clap::Args;
use http::Request;
use http::header::ACCEPT;

use super::dev::reachable;
use crate::client::HttpClient;
use crate::error::{CallError, execute};
use crate::output::hints::duration_option;
use crate::output::warn;
use beegate_config::Config;

const RETRY_INTERVAL: Duration = Duration::from_millis(100);

/// Arguments of `beegate health`.
#[derive(Args, Debug)]
#[command(
    after_help = "Exit codes: 0 if the status is 200 (with monitoring.tls: if the port is open), otherwise 1."
)]
pub struct HealthArguments {
    /// The path to request on the monitoring port.
    #[arg(long, default_value = "/actuator/health/readiness")]
    path: String,

    /// Timeout for connecting, and again for the response.
    #[arg(long, value_name = "DURATION", default_value = "2s", value_parser = duration_option)]
    timeout: Duration,

    /// How long to try again, for a gateway that is starting.
    #[arg(long, value_name = "DURATION", default_value = "0s", value_parser = duration_option)]
    wait: Duration,
}

/// Requests the path and prints the status unless it is 200.
pub fn run(arguments: &HealthArguments, config: &Config) -> ExitCode {
    execute(async {
        let began = Instant::now();
        loop {
            let problem = match probe(arguments, config).await {
                Ok(Some(200) | None) => return Ok(ExitCode::SUCCESS),
                Ok(Some(status)) => format!("{} returned {status}", arguments.path),
                Err(error) => format!("monitoring port {}: {error}", config.monitoring.port),
            };
            if began.elapsed() >= arguments.wait {
                warn(problem);
                return Ok(ExitCode::FAILURE);
            }
            tokio::time::sleep(RETRY_INTERVAL).await;
        }
    })
}

/// The response's status, or `None` with TLS.
async fn probe(arguments: &HealthArguments, config: &Config) -> Result<Option<u16>, CallError> {
    let address = address(&config.monitoring.host, config.monitoring.port)?;
    let timeout = arguments.timeout.max(Duration::from_millis(1));
    if config.monitoring.tls.enabled {
        // Without the certificate's authority, only the open port can be checked.
        TcpStream::connect_timeout(&address, timeout)?;
        return Ok(None);
    }
    let path = arguments.path.trim_prefix('/');
    let url = format!("http://{address}{}/{path}", config.monitoring.base_path.as_ref());
    let request = Request::get(url).header(ACCEPT, "application/json");
    Ok(Some(HttpClient::trusting(None, timeout)?.send(request, "").await?.status().as_u16()))
}

/// The address at which a listener on `host` is reachable locally.
fn address(host: &str, port: u16) -> io::Result<SocketAddr> {
    let found = (host, port).to_socket_addrs()?.next();
    found.map(reachable).ok_or_else(|| io::Error::other("the host has no address"))
}

#[cfg(test)]
mod tests {
    use std::io::{Read as _, Write as _};
    use std::net::TcpListener;

    use super::*;

    const READY: &str = "HTTP/1.1 200 OK\r\n\r\n{}";
    const NOT_READY: &str = "HTTP/1.1 503 Service Unavailable\r\n\r\n";

    fn exit_code(responses: &'static [&str], wait: Duration) -> ExitCode {
        exit_code_of("/ready", responses, wait)
    }

    /// Runs the command against a server that gives these responses in turn, and then closes its port.
    fn exit_code_of(path: &str, responses: &'static [&str], wait: Duration) -> ExitCode {
        let listener = TcpListener::bind("127.0.0.1:0").expect("a port");
        let mut config = Config::defaults();
        config.monitoring.port = listener.local_addr().expect("bound").port();
        std::thread::spawn(move || {
            for response in responses {
                let (mut stream, _) = listener.accept().expect("a client");
                let mut request = [0; 1024];
                let read = stream.read(&mut request).expect("a request");
                assert!(request[..read].starts_with(b"GET /ready HTTP/1.1\r\n"));
                stream.write_all(response.as_bytes()).expect("written");
            }
        });
        let timeout = Duration::from_secs(10);
        run(&HealthArguments { path: path.to_owned(), timeout, wait }, &config)
    }

    #[test]
    fn a_path_without_its_slash_stays_on_the_monitoring_port() {
        assert_eq!(exit_code_of("ready", &[READY], Duration::ZERO), ExitCode::SUCCESS);
    }

    #[test]
    fn only_the_first_response_counts_by_default() {
        assert_eq!(exit_code(&[READY], Duration::ZERO), ExitCode::SUCCESS);
        assert_eq!(exit_code(&[NOT_READY, READY], Duration::ZERO), ExitCode::FAILURE);
        assert_eq!(exit_code(&["SSH-2.0-x\r\n"], Duration::ZERO), ExitCode::FAILURE);
    }

    #[test]
    fn waiting_ends_when_the_gateway_is_ready_or_the_time_is_up() {
        let starting = &[NOT_READY, NOT_READY, READY];
        assert_eq!(exit_code(starting, Duration::from_secs(90)), ExitCode::SUCCESS);
        assert_eq!(exit_code(&[NOT_READY; 10], 2 * RETRY_INTERVAL), ExitCode::FAILURE);
    }

    #[test]
    fn a_wildcard_is_reached_on_loopback() {
        assert_eq!(address("0.0.0.0", 1).expect("one").to_string(), "127.0.0.1:1");
        assert_eq!(address("::", 1).expect("one").to_string(), "[::1]:1");
        assert_eq!(address("127.0.0.2", 1).expect("one").to_string(), "127.0.0.2:1");
    }
}
