//! One table of certificates, each presented as a server, a client and a member. Unless a comment
//! says otherwise, the outcomes are those of RFC 5280, section 6.

use std::io;
use std::sync::Arc;

use rcgen::{ExtendedKeyUsagePurpose as Purpose, IsCa, KeyUsagePurpose};
use rustls::client::Resumption;
use rustls::pki_types::UnixTime;
use rustls::version::{TLS12, TLS13};
use rustls::{AlertDescription as Alert, Error, HandshakeKind, InvalidMessage, ServerConfig};

use super::makers::*;
use super::*;
use crate::callers::Callers;
use crate::trust::Trust;
use crate::{Peer, certificates, explain, fix_in};

struct Row {
    what: &'static str,
    file: String,
    presented: Issued,
    server: Expected,
    client: Expected,
    member: Expected,
}

fn row(what: &'static str, file: &[&Cert], presented: &[&Cert], all: Expected) -> Row {
    let file = chain(file).chain;
    let presented = chain(presented);
    Row { what, file, presented, server: all, client: all, member: all }
}

fn unknown_extension(params: &mut CertificateParams) {
    let mut extension = CustomExtension::from_oid_content(&[1, 2, 3, 4], vec![5, 0]);
    extension.set_criticality(true);
    params.custom_extensions.push(extension);
}

fn issued_rows() -> Vec<Row> {
    let root = Cert::self_signed("root", ca);
    let middle = root.issue("middle", ca);
    let leaf = middle.issue("leaf", plain);
    let old_middle = root.reissue(&middle, expired);
    let by_root = |what, change: fn(&mut CertificateParams), all| {
        row(what, &[&root], &[&root.issue("leaf", change)], all)
    };
    let by_entry = |what, change: fn(&mut CertificateParams)| {
        let entry = Cert::self_signed("entry", change);
        row(what, &[&root, &entry], &[&entry.issue("leaf", plain), &entry], Err("no authority"))
    };
    let unknown = Err("unknown authority");
    let other = leaf.issue("other", plain);
    vec![
        row("a whole chain", &[&root], &[&leaf, &middle], Ok(())),
        row("an intermediate as the entry", &[&middle], &[&leaf], Ok(())),
        row("a missing intermediate", &[&root], &[&leaf], unknown),
        row("an expired intermediate", &[&root], &[&leaf, &old_middle], Err("expired at 2020")),
        row(
            "the issuer's name only",
            &[&Cert::self_signed("middle", ca)],
            &[&leaf],
            Err("unknown key"),
        ),
        row("an entry later in the chain", &[&other], &[&leaf, &other], unknown),
        row("issued by the only entry", &[&leaf], &[&other], Err("no authority")),
        by_root("expired", expired, Err("expired at 2020")),
        by_root("a critical extension", unknown_extension, Err("critical extension")),
        // Java accepts this one, but webpki cannot.
        by_root("issued with CA:TRUE", ca, Err("basicConstraints=CA:FALSE")),
        by_entry("an issuer without constraints", plain),
        by_entry("an issuer with CA:FALSE", |it| it.is_ca = IsCa::ExplicitNoCa),
        by_entry("an issuer without keyCertSign", |it| {
            ca(it);
            it.key_usages = vec![KeyUsagePurpose::DigitalSignature];
        }),
        Row {
            server: Err("not for localhost"),
            ..by_root("no name", |it| it.subject_alt_names.clear(), Ok(()))
        },
    ]
}

/// Java and curl trust a listed certificate too. Between members, only its subject and key count.
fn listed_rows() -> Vec<Row> {
    let listed = |what, change: fn(&mut CertificateParams), all| {
        let cert = Cert::self_signed("listed", change);
        Row { member: Ok(()), ..row(what, &[&cert], &[&cert], all) }
    };
    let own = Cert::self_signed("own", plain);
    let issued = Cert::self_signed("root", ca).issue("leaf", plain);
    let renamed = own.reissue(&own, |it| it.subject_alt_names.clear());
    let for_servers: fn(&mut CertificateParams) =
        |it| it.extended_key_usages = vec![Purpose::ServerAuth];
    let for_clients: fn(&mut CertificateParams) =
        |it| it.extended_key_usages = vec![Purpose::ClientAuth];
    let copied = Issued { chain: own.pem.clone(), key: valid().key };
    vec![
        listed("as `openssl req -x509` makes it", ca, Ok(())),
        listed("without constraints", plain, Ok(())),
        row("without its issuer", &[&issued], &[&issued], Ok(())),
        listed("listed, but expired", expired, Err("expired at 2020")),
        listed("too early", |it| it.not_before = date_time_ymd(3020, 1, 1), Err("before 3020")),
        Row {
            client: Ok(()),
            ..listed("listed, no name", |it| it.subject_alt_names.clear(), Err("subjectAltName"))
        },
        Row { server: Ok(()), ..listed("for servers", for_servers, Err("=clientAuth")) },
        Row { client: Ok(()), ..listed("for clients", for_clients, Err("=serverAuth")) },
        Row {
            member: Err("critical"),
            ..listed("listed, critical", unknown_extension, Err("critical"))
        },
        Row { member: Ok(()), ..row("other names", &[&own], &[&renamed], Err("no authority")) },
        Row { presented: copied, ..row("without its key", &[&own], &[&own], Err("unknown key")) },
    ]
}

#[test]
fn a_file_of_authorities_means_the_same_in_every_place() {
    for row in issued_rows().into_iter().chain(listed_rows()) {
        let Row { what, file, presented, .. } = &row;
        let folder = Folder::guarded(file, "");
        let found = shake(folder.trusting("ca.pem"), server(presented), Peer::Gateway);
        assert_outcome(&format!("server, {what}"), found, row.server);
        let found = folder.admits(folder.caller(presented));
        assert_outcome(&format!("client, {what}"), found, row.client);
        let own = valid();
        folder.put(&Issued { chain: own.chain + file, key: own.key });
        let found = shake(folder.member().client_config(), server(presented), Peer::Member);
        assert_outcome(&format!("member, {what}"), found, row.member);
    }
}

#[test]
fn old_versions_and_unsupported_algorithms_are_named() {
    let read = |name| certificates(from_openssl(name).as_bytes()).unwrap();
    let in_2033 = UnixTime::since_unix_epoch(Duration::from_secs(2_000_000_000));
    for (entry, presented, expected) in [
        ("root", "by-root", Ok(())),
        ("version-1", "by-version-1", Err("no authority")),
        ("root", "version-1", Err("version 1 (fix: reissue the certificate with extensions")),
        ("root", "sha-1", Err("SHA-1")),
        ("p-521", "by-p-521", Ok(())),
    ] {
        let found = Trust::new(read(entry)).verify_issued(&read(presented)[0], &[], in_2033);
        assert_outcome(presented, found.map_err(|e| explain(&e, Peer::Member).unwrap()), expected);
    }
}

#[test]
fn the_newest_revocation_list_of_an_issuer_counts_in_any_order() {
    let root = Cert::self_signed("root", ca);
    let other = Cert::self_signed("other", ca);
    let worker = root.issue("worker", plain);
    let revoking = root.list(5, 5, true);
    for (what, first, second, expected) in [
        ("an older list", &revoking, root.list(4, 4, false), Err("revoked")),
        ("one of the same second", &revoking, root.list(5, 4, false), Err("revoked")),
        ("numbers that began again", &revoking, root.list(4, 9, false), Err("revoked")),
        ("a lifted hold", &revoking, root.list(6, 6, false), Ok(())),
        ("another issuer's", &root.list(5, 5, false), other.list(6, 6, true), Ok(())),
        (
            "none of its issuer",
            &String::new(),
            other.list(6, 6, false),
            Err("without a revocation"),
        ),
    ] {
        for lists in [format!("{first}{second}"), format!("{second}{first}")] {
            // Listing a certificate does not exempt it.
            for entry in [&root, &worker] {
                let folder = Folder::guarded(&entry.pem, &lists);
                assert_outcome(what, folder.admits(folder.caller(&chain(&[&worker]))), expected);
            }
        }
    }
}

#[test]
fn intermediates_are_revoked_too_even_by_a_list_among_the_authorities() {
    let root = Cert::self_signed("root", ca);
    let middle = root.issue("middle", ca);
    let worker = chain(&[&middle.issue("worker", plain), &middle]);
    let good = root.list(1, 1, false);
    let revoked = root.list(1, 1, true);
    let own = middle.list(1, 1, false);
    for (what, appended, lists, expected) in [
        ("both lists", "", format!("{own}{good}"), Ok(())),
        ("revoked", "", format!("{own}{revoked}"), Err("revoked")),
        ("no list of the root", "", own, Err("without a revocation list")),
        ("appended", &good, String::new(), Ok(())),
        ("appended and revoked", &revoked, String::new(), Err("revoked")),
    ] {
        let folder = Folder::guarded(&format!("{}{appended}", root.pem), &lists);
        assert_outcome(what, folder.admits(folder.caller(&worker)), expected);
    }
}

#[test]
fn a_listed_certificate_is_subject_to_the_lists_of_its_path() {
    let root = Cert::self_signed("root", ca);
    let middle = root.issue("middle", ca);
    let worker = middle.issue("worker", plain);
    let namesake = Cert::self_signed("middle", ca);
    for (what, is_middle_revoked, signer, expected) in [
        ("nothing revoked", false, &middle, Ok(())),
        ("a revoked intermediate", true, &middle, Err("revoked")),
        ("a list by another key", false, &namesake, Err("not validly signed")),
    ] {
        let lists = [root.list(1, 1, is_middle_revoked), signer.list(1, 1, false)].concat();
        let folder = Folder::guarded(&chain(&[&root, &worker]).chain, &lists);
        assert_outcome(what, folder.admits(folder.caller(&chain(&[&worker, &middle]))), expected);
    }
}

#[test]
fn a_list_that_is_dated_ahead_hides_no_revocation() {
    let root = Cert::self_signed("root", ca);
    let worker = root.issue("worker", plain).der();
    let january_10 = UnixTime::since_unix_epoch(Duration::from_secs(1_704_844_800));
    for (current, ahead, is_admitted) in
        [(false, false, true), (true, false, false), (false, true, false)]
    {
        let lists = [root.list(5, 2, current), root.list(20, 1, ahead)].concat();
        let callers =
            Callers::read(root.pem.as_bytes(), Some(lists.as_bytes()), january_10).unwrap();
        assert_eq!(callers.verify(&worker, &[], january_10).is_ok(), is_admitted);
    }
}

#[test]
fn lists_are_due_with_the_earliest_that_counts() {
    let root = Cert::self_signed("root", ca);
    let other = Cert::self_signed("other", ca);
    let lists = [root.list(1, 1, false), root.list(3, 2, false), other.list(2, 1, false)].concat();
    let callers =
        Callers::read(root.pem.as_bytes(), Some(lists.as_bytes()), UnixTime::now()).unwrap();
    // The first is replaced by the second, which leaves the third as the earliest.
    assert_eq!(callers.lists_until(), Some(date_time_ymd(2024, 2, 2).unix_timestamp()));
}

/// A client of rustls with its default verifier and session cache.
fn stock_client(
    version: &'static rustls::SupportedProtocolVersion,
    root: &Cert,
    own: &Issued,
) -> ClientConfig {
    let mut roots = RootCertStore::empty();
    roots.add(root.der()).unwrap();
    let builder =
        ClientConfig::builder_with_provider(provider()).with_protocol_versions(&[version]);
    builder.unwrap().with_root_certificates(roots).with_client_cert_resolver(presenting(own))
}

#[test]
fn a_listed_certificate_needs_its_key_in_tls_1_2_too() {
    let own = Cert::self_signed("own", plain);
    let folder = Folder::guarded(&own.pem, "");
    folder.put(&chain(&[&own]));
    let copied = Issued { chain: own.pem.clone(), key: valid().key };
    for (presented, expected) in [(chain(&[&own]), Ok(())), (copied, Err("unknown key"))] {
        assert_outcome("client", folder.admits(stock_client(&TLS12, &own, &presented)), expected);
        let builder =
            ServerConfig::builder_with_provider(provider()).with_protocol_versions(&[&TLS12]);
        let server =
            builder.unwrap().with_no_client_auth().with_cert_resolver(presenting(&presented));
        assert_outcome("server", shake(folder.trusting("ca.pem"), server, Peer::Gateway), expected);
    }
}

/// A resumed session skips verification, so it would outlast a revocation.
#[test]
fn sessions_resume_only_without_client_certificates_and_until_a_renewal() {
    let root = Cert::self_signed("root", ca);
    let issue = || chain(&[&root.issue("leaf", plain)]);
    for version in [&TLS12, &TLS13] {
        for (policy, second) in [
            (ClientCertificates::None, HandshakeKind::Resumed),
            (ClientCertificates::Required, HandshakeKind::Full),
        ] {
            let mut folder = Folder::guarded(&root.pem, "");
            folder.config.grpc.tls.client_certificates = policy;
            folder.put(&issue());
            let tls = folder.load();
            let mut client = stock_client(version, &root, &issue());
            client.alpn_protocols.push(b"h2".into());
            let server = Arc::new(tls.server_config(&[b"h2"]).unwrap());
            let connect = || shake(client.clone(), server.clone(), Peer::Gateway).unwrap();
            assert_eq!(connect().alpn_protocol(), Some(&b"h2"[..]));
            assert_eq!(connect().handshake_kind(), Some(second));
            folder.put(&issue());
            tls.reload();
            assert_eq!(connect().handshake_kind(), Some(HandshakeKind::Full));
        }
    }
}

#[test]
fn only_the_last_512_handshakes_can_be_resumed() {
    let root = Cert::self_signed("root", ca);
    let issued = chain(&[&root.issue("leaf", plain)]);
    let tls = Folder::new(&issued).load();
    let server = Arc::new(tls.server_config(&[]).unwrap());
    let connect = |client: &ClientConfig| {
        shake(client.clone(), server.clone(), Peer::Gateway).unwrap().handshake_kind()
    };
    let template = stock_client(&TLS13, &root, &issued);
    let mut clients = Vec::new();
    for _ in 0..513 {
        let mut client = template.clone();
        // Clones would otherwise share their sessions.
        client.resumption = Resumption::default();
        assert_eq!(connect(&client), Some(HandshakeKind::Full));
        clients.push(client);
    }
    assert_eq!(connect(&clients[1]), Some(HandshakeKind::Resumed));
    assert_eq!(connect(&clients[0]), Some(HandshakeKind::Full));
}

#[test]
fn only_an_optional_port_admits_a_client_without_a_certificate() {
    let mut folder = Folder::guarded(&valid().chain, "");
    let refusal = folder.admits(folder.trusting("chain.pem")).unwrap_err();
    insta::assert_snapshot!(refusal, @"the client sent no certificate (fix: give the client a certificate that grpc.tls.client_ca_file trusts)");
    folder.config.grpc.tls.client_certificates = ClientCertificates::Optional;
    assert_eq!(folder.admits(folder.trusting("chain.pem")), Ok(()));
    assert!(folder.admits(folder.caller(&valid())).is_err());
}

#[test]
fn the_fix_names_the_setting_of_its_place() {
    let unknown = || Error::from(rustls::CertificateError::UnknownIssuer);
    for (error, peer, fix) in [
        (unknown(), Peer::Client("rest"), "rest.tls.client_ca_file"),
        (unknown(), Peer::Server("rest.reads_ca_file"), "rest.reads_ca_file"),
        (unknown(), Peer::Gateway, "--ca-file"),
        (unknown(), Peer::Member, "cluster.tls.certificate_chain_file"),
        (
            Error::AlertReceived(Alert::UnknownCA),
            Peer::Client("rest"),
            "rest.tls.certificate_chain",
        ),
        (Error::AlertReceived(Alert::HandshakeFailure), Peer::Member, "RSA-PSS"),
        (InvalidMessage::InvalidContentType.into(), Peer::Gateway, "leave out --tls"),
        (Error::NoApplicationProtocol, Peer::Client("grpc"), "REST calls to the REST port"),
        (
            rustls::PeerMisbehaved::ServerNameMustContainOneHostName.into(),
            Peer::Client("grpc"),
            "without a port",
        ),
    ] {
        // hyper-rustls wraps the error twice.
        let text = explain(&io::Error::other(io::Error::other(error)), peer).unwrap();
        assert!(fix_in(&text).unwrap().contains(fix), "{text}");
    }
    let of_http2 = io::Error::other(Error::AlertReceived(Alert::CertificateRequired).to_string());
    assert!(explain(&of_http2, Peer::Gateway).unwrap().contains("--cert-file"));
    assert_eq!(explain(&io::Error::other("refused"), Peer::Gateway), None);
    assert_eq!(explain(&Error::AlertReceived(Alert::CloseNotify), Peer::Member), None);
}
