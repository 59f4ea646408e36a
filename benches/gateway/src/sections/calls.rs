//! The gateway's CPU time per call: with and without TLS and a token, and beside the references.

use anyhow::Result;
use xtask::load::{Call, JsonServer, Load, Mode, Rig, Security, Setup, Variables, search_result};

use super::cost::row;
use crate::references::Reference;
use crate::run::Run;

const OIDC_TO_HAPROXY: &str = "the same in mode `oidc`, to HAProxy";

/// Calls with TLS and a token, beside the same calls without them and beside proxies that only
/// end TLS. The mode is `cluster`, unless a row names another.
pub fn tls(run: &Run) -> Result<Vec<String>> {
    let security = Security::new(Mode::Cluster)?;
    let keys = Security::new(Mode::Oidc)?;
    let plain = Rig::start(&run.binary, Setup::default())?;
    let secured = Rig::start(&run.binary, Setup { security: Some(&security), ..Setup::default() })?;
    let oidc = Rig::start(&run.binary, Setup { security: Some(&keys), ..Setup::default() })?;
    let upstream = Reference::hop(None, None)?;
    let nginx = Reference::nginx_for_grpc(upstream.port, &security)?;
    let haproxy = Reference::haproxy_for_grpc(upstream.port, &security)?;

    let load = Load::full(Call::Create);
    let indexing = Load { indexes_token: true, ..load };
    let sides = [
        plain.clients(load)?,
        secured.clients(load)?,
        oidc.clients(load)?,
        haproxy.clients(load)?,
        nginx.clients(load)?,
        secured.clients(indexing)?,
        haproxy.clients(indexing)?,
    ];
    let [without, with, with_oidc, haproxy, nginx, indexed, indexed_haproxy] =
        run.costs(sides, None)?;
    let mut rows = vec![
        row("gRPC creation with TLS and token, to plain", &with, &without),
        row("the same, to HAProxy", &with, &haproxy),
        row("the same, to nginx", &with, &nginx),
        row(OIDC_TO_HAPROXY, &with_oidc, &haproxy),
        row("gRPC creation with an indexed token, to HAProxy", &indexed, &indexed_haproxy),
    ];
    for (call, name) in
        [(Call::RestCreate, "REST creation"), (Call::RestActivate, "REST activation of 32 jobs")]
    {
        let load = Load::full(call);
        let mut clients = plain.clients(load)?;
        let upstream = JsonServer::start(" ".repeat(clients.response_bytes()?))?;
        let haproxy = Reference::haproxy_for_rest(upstream.port, &security)?;
        let sides = [clients, secured.clients(load)?, oidc.clients(load)?, haproxy.clients(load)?];
        let [without, with, with_oidc, haproxy] = run.costs(sides, None)?;
        rows.push(row(&format!("{name} with TLS and token, to plain"), &with, &without));
        rows.push(row("the same, to HAProxy", &with, &haproxy));
        rows.push(row(OIDC_TO_HAPROXY, &with_oidc, &haproxy));
    }
    plain.stop()?;
    secured.stop()?;
    oidc.stop()?;
    Ok(rows)
}

/// Plain gRPC calls beside the bare hop, in front of the same broker.
pub fn hop(run: &Run) -> Result<Vec<String>> {
    let rig = Rig::start(&run.binary, Setup::default())?;
    let hop = Reference::hop(Some(&rig.stub), None)?;
    let creation = Load::full(Call::Create);
    let completion = Load { variables: Variables::Order(256), ..Load::full(Call::Complete) };
    let mut rows = Vec::new();
    for (name, load, rate) in [
        ("creation under full load", creation, None),
        ("completion under full load", completion, None),
        ("creation at 500 calls a second", creation, Some(500)),
        ("completion at 500 calls a second", completion, Some(500)),
    ] {
        let [gateway, bare] = run.costs([rig.clients(load)?, hop.clients(load)?], rate)?;
        rows.push(row(&format!("{name}, to the bare hop"), &gateway, &bare));
    }
    rig.stop()?;
    Ok(rows)
}

/// A forwarded search beside nginx, in front of the same REST API.
pub fn search(run: &Run) -> Result<Vec<String>> {
    let upstream = JsonServer::start(search_result())?;
    let reads_from = upstream.reads_from();
    let rig = Rig::start(&run.binary, Setup { settings: &[&reads_from], ..Setup::default() })?;
    let nginx = Reference::nginx_for_rest(upstream.port)?;
    let load = Load::full(Call::Search);
    let [gateway, proxy] = run.costs([rig.clients(load)?, nginx.clients(load)?], None)?;
    rig.stop()?;
    Ok(vec![row("forwarded search, to nginx `proxy_pass`", &gateway, &proxy)])
}
