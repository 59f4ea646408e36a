//! `beegate health`: a readiness check of the local gateway, for containers without a shell or
//! curl.

use std::io::{self, Read as _, Write as _};
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr, TcpStream, ToSocketAddrs as _};
use std::process::ExitCode;
use std::time::Duration;

use clap::Args;

use super::output::warn;
use beegate_config::{Config, parse_duration};

/// How much of the response is read, in bytes. Only the status line matters.
const RESPONSE_MAX: u64 = 64 << 10;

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
    #[arg(long, value_name = "DURATION", default_value = "2s", value_parser = parse_duration)]
    timeout: Duration,
}

/// Requests the path and prints the status unless it is 200.
#[must_use]
pub fn run(arguments: &HealthArguments, config: &Config) -> ExitCode {
    match probe(arguments, config) {
        Ok(Some(200)) => ExitCode::SUCCESS,
        Ok(Some(status)) => {
            warn(format!("{} returned {status}", arguments.path));
            ExitCode::FAILURE
        }
        // Without the certificate's authority, only the open port can be checked.
        Ok(None) => ExitCode::SUCCESS,
        Err(error) => {
            warn(format!("monitoring port {}: {error}", config.monitoring.port));
            ExitCode::FAILURE
        }
    }
}

/// The response's status, or `None` with TLS.
fn probe(arguments: &HealthArguments, config: &Config) -> io::Result<Option<u16>> {
    let address = address(&config.monitoring.host, config.monitoring.port)?;
    let timeout = arguments.timeout.max(Duration::from_millis(1));
    let mut stream = TcpStream::connect_timeout(&address, timeout)?;
    if config.monitoring.tls.enabled {
        return Ok(None);
    }
    stream.set_read_timeout(Some(timeout))?;
    stream.set_write_timeout(Some(timeout))?;
    let head = "Host: localhost\r\nAccept: application/json\r\nConnection: close\r\n\r\n";
    let (base, path) = (config.monitoring.base_path.as_ref(), &arguments.path);
    stream.write_all(format!("GET {base}{path} HTTP/1.1\r\n{head}").as_bytes())?;
    let mut response = Vec::new();
    stream.take(RESPONSE_MAX).read_to_end(&mut response)?;
    let invalid = || io::Error::new(io::ErrorKind::InvalidData, "the response is not HTTP");
    status(&response).ok_or_else(invalid).map(Some)
}

/// The address at which a listener on `host` is reachable locally.
fn address(host: &str, port: u16) -> io::Result<SocketAddr> {
    let found = (host, port).to_socket_addrs()?.next();
    let mut address = found.ok_or_else(|| io::Error::other("the host has no address"))?;
    if address.ip().is_unspecified() {
        address.set_ip(match address.ip() {
            IpAddr::V4(_) => Ipv4Addr::LOCALHOST.into(),
            IpAddr::V6(_) => Ipv6Addr::LOCALHOST.into(),
        });
    }
    Ok(address)
}

fn status(response: &[u8]) -> Option<u16> {
    let rest = response.strip_prefix(b"HTTP/1.")?.get(2..5)?;
    std::str::from_utf8(rest).ok()?.parse().ok()
}

#[cfg(test)]
mod tests {
    use std::net::TcpListener;

    use super::*;

    fn probed(response: &'static str) -> io::Result<Option<u16>> {
        let listener = TcpListener::bind("127.0.0.1:0").expect("a port");
        let mut config = Config::defaults();
        config.monitoring.port = listener.local_addr().expect("bound").port();
        let serve = std::thread::spawn(move || {
            let (mut stream, _) = listener.accept().expect("a client");
            let mut request = [0; 1024];
            let read = stream.read(&mut request).expect("a request");
            stream.write_all(response.as_bytes()).expect("written");
            String::from_utf8_lossy(&request[..read]).into_owned()
        });
        let arguments =
            HealthArguments { path: "/ready".to_owned(), timeout: Duration::from_secs(10) };
        let result = probe(&arguments, &config);
        assert!(serve.join().expect("served").starts_with("GET /ready HTTP/1.1\r\nHost: "));
        result
    }

    #[test]
    fn the_status_is_read_from_the_response() {
        assert_eq!(probed("HTTP/1.1 200 OK\r\n\r\n{}").expect("a response"), Some(200));
        assert_eq!(probed("HTTP/1.1 503 Service Unavailable\r\n\r\n").expect("one"), Some(503));
        assert!(probed("SSH-2.0-x\r\n").is_err());
    }

    #[test]
    fn a_wildcard_is_reached_on_loopback() {
        assert_eq!(address("0.0.0.0", 1).expect("one").to_string(), "127.0.0.1:1");
        assert_eq!(address("::", 1).expect("one").to_string(), "[::1]:1");
        assert_eq!(address("127.0.0.2", 1).expect("one").to_string(), "127.0.0.2:1");
    }
}
