//! `beegate health`: asks the gateway of the same configuration on this machine how it is, for
//! containers, which have neither shell nor curl.

use std::io::{self, Read as _, Write as _};
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr, TcpStream, ToSocketAddrs as _};
use std::process::ExitCode;
use std::time::Duration;

use beegate_config::{Config, HealthArguments};

/// Longest answer that is looked at, in bytes; its first line is what counts.
const ANSWER_MAX: u64 = 64 << 10;

/// Asks, and says what the answer was if it was not the one hoped for.
#[must_use]
pub fn run(arguments: &HealthArguments, config: &Config) -> ExitCode {
    match ask(arguments, config) {
        Ok(Some(200)) => ExitCode::SUCCESS,
        Ok(Some(status)) => {
            eprintln!("beegate: {} answers {status}", arguments.path);
            ExitCode::FAILURE
        }
        // Over TLS only that it listens can be seen without knowing its authority.
        Ok(None) => ExitCode::SUCCESS,
        Err(error) => {
            eprintln!("beegate: monitoring port {}: {error}", config.monitoring.port);
            ExitCode::FAILURE
        }
    }
}

/// The status of the answer.
fn ask(arguments: &HealthArguments, config: &Config) -> io::Result<Option<u16>> {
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
    let mut answer = Vec::new();
    stream.take(ANSWER_MAX).read_to_end(&mut answer)?;
    let unclear = || io::Error::new(io::ErrorKind::InvalidData, "the answer is not HTTP");
    status(&answer).ok_or_else(unclear).map(Some)
}

/// Where a listener with this host is reached from the same machine.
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

fn status(answer: &[u8]) -> Option<u16> {
    let rest = answer.strip_prefix(b"HTTP/1.")?.get(2..5)?;
    std::str::from_utf8(rest).ok()?.parse().ok()
}

#[cfg(test)]
mod tests {
    use std::net::TcpListener;

    use super::*;

    fn asked(answer: &'static str) -> io::Result<Option<u16>> {
        let listener = TcpListener::bind("127.0.0.1:0").expect("a port");
        let mut config = Config::defaults();
        config.monitoring.port = listener.local_addr().expect("bound").port();
        let serve = std::thread::spawn(move || {
            let (mut stream, _) = listener.accept().expect("a client");
            let mut request = [0; 1024];
            let read = stream.read(&mut request).expect("a request");
            stream.write_all(answer.as_bytes()).expect("taken");
            String::from_utf8_lossy(&request[..read]).into_owned()
        });
        let arguments =
            HealthArguments { path: "/ready".to_owned(), timeout: Duration::from_secs(10) };
        let result = ask(&arguments, &config);
        assert!(serve.join().expect("served").starts_with("GET /ready HTTP/1.1\r\nHost: "));
        result
    }

    #[test]
    fn the_status_is_what_counts() {
        assert_eq!(asked("HTTP/1.1 200 OK\r\n\r\n{}").expect("an answer"), Some(200));
        assert_eq!(asked("HTTP/1.1 503 Service Unavailable\r\n\r\n").expect("one"), Some(503));
        assert!(asked("SSH-2.0-x\r\n").is_err());
    }

    #[test]
    fn a_wildcard_is_reached_on_loopback() {
        assert_eq!(address("0.0.0.0", 1).expect("one").to_string(), "127.0.0.1:1");
        assert_eq!(address("::", 1).expect("one").to_string(), "[::1]:1");
        assert_eq!(address("127.0.0.2", 1).expect("one").to_string(), "127.0.0.2:1");
    }
}
