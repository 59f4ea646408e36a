//! Outgoing requests through an HTTP proxy. Only the proxy knows the servers' names.

use std::io::{self, BufRead as _, BufReader, Write as _};
use std::net::{TcpListener, TcpStream};
use std::process::Command;
use std::sync::mpsc;

use harness::mock::{self, Response};
use harness::{TEST_TIMEOUT, ports};

use crate::process::{Process, Running, address, beegate, run};

/// `ann:p@ss`.
const CREDENTIALS: &str = "Basic YW5uOnBAc3M=";

fn behind(proxy: &str) -> Command {
    let mut command = beegate();
    command.env("BEEGATE_USE_PROXY", "true").env("ALL_PROXY", format!("http://ann:p%40ss@{proxy}"));
    command
}

/// A proxy whose tunnels all lead to `server`. Returns its address and the heads of its requests.
fn tunnel_to(server: String) -> (String, mpsc::Receiver<String>) {
    let proxy = ports::address();
    let listener = TcpListener::bind(proxy).expect("a port");
    let (sender, heads) = mpsc::channel();
    std::thread::spawn(move || -> io::Result<()> {
        loop {
            let (mut client, _) = listener.accept()?;
            let mut from_client = BufReader::new(client.try_clone()?);
            let mut head = String::new();
            while from_client.read_line(&mut head)? > "\r\n".len() {}
            sender.send(head).map_err(io::Error::other)?;
            client.write_all(b"HTTP/1.1 200 OK\r\n\r\n")?;
            let mut server = TcpStream::connect(&server)?;
            let mut from_server = server.try_clone()?;
            std::thread::spawn(move || io::copy(&mut from_client, &mut server));
            std::thread::spawn(move || io::copy(&mut from_server, &mut client));
        }
    });
    (proxy.to_string(), heads)
}

#[tokio::test]
async fn commands_tunnel_grpc_except_to_loopback() {
    let gateway = Process::embedded("").await;
    let (proxy, heads) = tunnel_to(address(&gateway.grpc).to_owned());
    let status = |address: &str| {
        let (code, _, errors) = run(behind(&proxy).args(["status", "--address", address]));
        assert_eq!(code, 0, "{errors}");
    };
    status(address(&gateway.grpc));
    assert_eq!(heads.try_recv().ok(), None);
    status("gateway.invalid:26500");
    let head = heads.try_recv().expect("a tunnel");
    assert!(
        head.starts_with("CONNECT gateway.invalid:26500 ") && head.contains(CREDENTIALS),
        "{head}"
    );
}

/// Runs a gateway that fetches its keys from `url`, until the proxy reports a request.
fn request_for_keys(proxy: &str, url: &str, requests: &mpsc::Receiver<String>) -> String {
    let mut command = behind(proxy);
    command.args(["dev", "--ephemeral"]);
    command.env("BEEGATE_AUTHENTICATION_MODE", "oidc");
    command.env("BEEGATE_AUTHENTICATION_ISSUER", url).env("BEEGATE_AUTHENTICATION_JWKS_URL", url);
    let _gateway = Running::start(&mut command);
    requests.recv_timeout(TEST_TIMEOUT).expect("a request")
}

#[test]
fn plain_requests_go_to_the_proxy_and_https_through_a_tunnel() {
    let (sender, requests) = mpsc::channel();
    let plain = mock::serve(move |request| {
        let credentials = request.headers["proxy-authorization"].to_str().expect("text");
        sender.send(format!("{} {credentials}", request.url)).expect("the test listens");
        Response::new(503)
    });
    let request = request_for_keys(address(&plain), "http://id.invalid/keys", &requests);
    assert_eq!(request, format!("http://id.invalid/keys {CREDENTIALS}"));

    let (proxy, heads) = tunnel_to(address(&plain).to_owned());
    let head = request_for_keys(&proxy, "https://id.invalid/keys", &heads);
    assert!(head.starts_with("CONNECT id.invalid:443 ") && head.contains(CREDENTIALS), "{head}");
}

#[test]
fn the_switch_is_true_or_false() {
    let check = |value| run(beegate().arg("check").env("BEEGATE_USE_PROXY", value));
    let (code, _, errors) = check("yes");
    assert!(code == 78 && errors.contains("expected true or false"), "{errors}");
    let (code, output, errors) = check("true");
    assert!(code == 0 && !(output + &errors).contains("BEEGATE_USE_PROXY"));
}

/// The system resolves `127.1` to loopback, but to the rules it is a name like any other.
#[tokio::test]
#[cfg_attr(not(target_os = "linux"), ignore = "other resolvers may reject 127.1")]
async fn a_proxy_is_opt_in_and_honours_no_proxy() {
    let gateway = Process::embedded("").await;
    let named = address(&gateway.grpc).replace("127.0.0.1", "127.1");
    let closed = ports::address().to_string();
    let status = |name, value: &str| {
        run(behind(&closed).env(name, value).args(["status", "--address", &named]))
    };
    assert_eq!(status("BEEGATE_USE_PROXY", "").0, 0);
    assert_eq!(status("NO_PROXY", "127.1").0, 0);
    let (code, _, errors) = status("NO_PROXY", "other");
    assert!(code != 0 && errors.contains(&format!("proxy http://{closed}")), "{errors}");
    let (_, _, errors) = status("ALL_PROXY", &format!("socks5://ann:secret@{closed}"));
    assert!(errors.contains("is not an http:// URL") && !errors.contains("secret"), "{errors}");
}

#[test]
#[cfg_attr(not(target_os = "linux"), ignore = "other resolvers may reject 127.1")]
fn a_command_does_not_connect_directly_if_its_proxy_is_refused_or_down() {
    let server = TcpListener::bind(ports::address()).expect("a port");
    server.set_nonblocking(true).expect("a socket");
    let named = format!("127.1:{}", server.local_addr().expect("bound").port());
    let closed = ports::address();
    for (user, cause) in [(r"CORP\ann", "is not a valid URL"), ("ann", "cannot connect")] {
        for command in ["doctor", "status"] {
            let mut beegate = behind(&closed.to_string());
            beegate.env("HTTP_PROXY", format!("http://{user}:secret@{closed}"));
            let (code, _, errors) = run(beegate.args([command, "--address", &named]));
            assert!(code == 2 && errors.contains(cause) && !errors.contains("secret"), "{errors}");
            let direct = server.accept().map_err(|error| error.kind());
            assert_eq!(direct.err(), Some(io::ErrorKind::WouldBlock), "{command} as {user}");
        }
    }
}
