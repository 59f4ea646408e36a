//! Starts the servers that beegate is compared with: the bare hop, HAProxy and nginx.

use std::net::TcpStream;
use std::process::{Child, Command};
use std::time::Duration;

use anyhow::{Context as _, Result, ensure};
use tempfile::TempDir;
use xtask::load::{Clients, Credentials, Load, Security, Stub, Target, usage};
use xtask::program;

use crate::hop;

const START_TIMEOUT: Duration = Duration::from_secs(90);

/// A running server with one port. It stops when it is dropped.
pub struct Reference {
    pub port: u16,
    child: Child,
    credentials: Option<Credentials>,
    _folder: Option<TempDir>,
}

impl Reference {
    /// The bare hop in front of a broker. With `security` it uses TLS, but ignores the token.
    pub fn hop(broker: Option<&Stub>, security: Option<&Security>) -> Result<Self> {
        let port = xtask::ports::free(1)?[0];
        let files = security.map(|security| (security.certificate.clone(), security.key.clone()));
        let options: hop::Options = (port, broker.map(|stub| stub.address.port), files);
        let mut command = Command::new(std::env::current_exe()?);
        command.arg("--hop").arg(serde_json::to_string(&options)?);
        Self::start(&mut command, port, security, None)
    }

    /// HAProxy, which ends TLS and proxies gRPC to this port.
    pub fn haproxy_for_grpc(upstream: u16, security: &Security) -> Result<Self> {
        Self::haproxy(&format!("127.0.0.1:{upstream} proto h2"), security)
    }

    /// HAProxy, which ends TLS and proxies HTTP/1.1 to this port.
    pub fn haproxy_for_rest(upstream: u16, security: &Security) -> Result<Self> {
        Self::haproxy(&format!("127.0.0.1:{upstream}"), security)
    }

    /// By default, HAProxy uses every core and logs no requests.
    fn haproxy(server: &str, security: &Security) -> Result<Self> {
        let folder = TempDir::new()?;
        let port = xtask::ports::free(1)?[0];
        let identity = [std::fs::read(&security.certificate)?, std::fs::read(&security.key)?];
        std::fs::write(folder.path().join("identity.pem"), identity.concat())?;
        let config = format!(
            "global
               maxconn 1000
             listen proxy
               mode http
               timeout connect 5s
               timeout client 10m
               timeout server 10m
               http-reuse always
               bind 127.0.0.1:{port} ssl crt identity.pem alpn h2,http/1.1
               server origin {server}\n"
        );
        std::fs::write(folder.path().join("haproxy.cfg"), config)?;
        let mut command = Command::new(program("haproxy")?);
        command.args(["-db", "-q", "-f", "haproxy.cfg"]).current_dir(folder.path());
        Self::start(&mut command, port, Some(security), Some(folder))
    }

    /// nginx, which ends TLS and proxies gRPC to this port.
    pub fn nginx_for_grpc(upstream: u16, security: &Security) -> Result<Self> {
        let Security { certificate, key, .. } = security;
        let server = format!(
            "ssl_protocols TLSv1.3; ssl_certificate {certificate:?}; ssl_certificate_key {key:?};
             location / {{ grpc_pass grpc://origin; }}"
        );
        Self::nginx(upstream, "ssl http2", &server, Some(security))
    }

    /// nginx, which proxies HTTP/1.1 to this port.
    pub fn nginx_for_rest(upstream: u16) -> Result<Self> {
        let server = r#"location / {
            proxy_pass http://origin; proxy_http_version 1.1; proxy_set_header Connection "";
        }"#;
        Self::nginx(upstream, "", server, None)
    }

    /// Like beegate, nginx uses every core, keeps its connections open, and logs no requests.
    fn nginx(upstream: u16, listen: &str, server: &str, tls: Option<&Security>) -> Result<Self> {
        let folder = TempDir::new()?;
        let port = xtask::ports::free(1)?[0];
        let workers = std::thread::available_parallelism()?.get();
        let config = format!(
            "daemon off; pid nginx.pid; error_log stderr error; worker_processes {workers};
             events {{ worker_connections 1000; }}
             http {{
                 access_log off; keepalive_requests 1000000000;
                 client_body_temp_path body; proxy_temp_path proxy; fastcgi_temp_path fastcgi;
                 uwsgi_temp_path uwsgi; scgi_temp_path scgi;
                 upstream origin {{
                     server 127.0.0.1:{upstream}; keepalive 256; keepalive_requests 1000000000;
                 }}
                 server {{ listen 127.0.0.1:{port} {listen}; {server} }}
             }}"
        );
        std::fs::write(folder.path().join("nginx.conf"), config)?;
        let mut command = Command::new(program("nginx")?);
        command.args(["-e", "stderr", "-c", "nginx.conf", "-p"]).arg(folder.path());
        let nginx = Self::start(&mut command, port, tls, Some(folder))?;
        let started = || Ok(usage::children(nginx.child.id())?.len() == workers);
        xtask::until("nginx starts its workers", START_TIMEOUT, started)?;
        Ok(nginx)
    }

    fn start(
        command: &mut Command,
        port: u16,
        security: Option<&Security>,
        folder: Option<TempDir>,
    ) -> Result<Self> {
        let child = command.spawn().with_context(|| format!("cannot start {command:?}"))?;
        let credentials = security.map(|security| security.credentials.clone());
        let mut server = Self { port, child, credentials, _folder: folder };
        xtask::until("the server listens", START_TIMEOUT, || {
            ensure!(server.child.try_wait()?.is_none(), "{command:?} exited");
            Ok(TcpStream::connect(("127.0.0.1", port)).is_ok())
        })?;
        Ok(server)
    }

    /// Connects clients.
    pub fn clients(&self, load: Load) -> Result<Clients> {
        Clients::connect(&self.target()?, load)
    }

    /// The server, as its clients reach it. The CPU time of its child processes counts, too.
    pub fn target(&self) -> Result<Target> {
        let mut pids = usage::children(self.child.id())?;
        pids.push(self.child.id());
        Ok(Target {
            grpc: self.port,
            rest: self.port,
            pids,
            credentials: self.credentials.clone(),
            sends_java_headers: true,
            stub: None,
        })
    }
}

impl Drop for Reference {
    fn drop(&mut self) {
        // SIGKILL would leave nginx's workers behind. Errors mean that it has already exited.
        if let Ok(None) = self.child.try_wait() {
            Command::new("kill").args(["-TERM", &self.child.id().to_string()]).status().ok();
            self.child.wait().ok();
        }
    }
}
