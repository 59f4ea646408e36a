//! What a reload means for the clients that are already connected.

use std::time::Instant;

use harness::{Retry, soon};
use rustls::pki_types::UnixTime;
use tokio::task::JoinHandle;

use super::*;
use crate::Withdrawal;
use crate::callers::Callers;

fn chain(issued: &Issued) -> Vec<CertificateDer<'static>> {
    crate::certificates(issued.chain.as_bytes()).expect("PEM")
}

/// A folder whose port admits the clients of two authorities, each of which has a list.
fn admitting(authorities: [&Authority; 2]) -> Folder {
    let mut folder = Folder::new(&valid());
    folder.config.grpc.tls.client_certificates = ClientCertificates::Required;
    folder.config.grpc.tls.client_crl_file = folder.path("crl.pem").display().to_string();
    folder.write("ca.pem", authorities.map(|it| it.certificate.clone()).concat());
    folder.write("crl.pem", authorities.map(|it| it.revoked(&[])).concat());
    folder
}

fn connected(tls: &ServerTls, issuer: &Authority, serial: u64) -> JoinHandle<Withdrawal> {
    let issued = issuer.issue_with("worker", |params| params.serial_number = Some(serial.into()));
    tokio::spawn(tls.withdrawal(chain(&issued)))
}

async fn reload(tls: &ServerTls) {
    tls.reload();
    tokio::task::yield_now().await;
}

#[tokio::test]
async fn a_revocation_counts_at_once_and_also_for_a_handshake_that_it_has_overtaken() {
    let first = Authority::new("first");
    let second = Authority::new("second");
    let folder = admitting([&first, &second]);
    let tls = folder.load();
    let revoked = connected(&tls, &first, 7);
    let others = [connected(&tls, &first, 8), connected(&tls, &second, 7)];
    folder.write("crl.pem", first.revoked(&[7]) + &second.revoked(&[]));
    reload(&tls).await;
    for client in [revoked, connected(&tls, &first, 7)] {
        assert_eq!(soon(client).await.unwrap(), Withdrawal::Revoked);
    }
    assert!(!others.iter().any(JoinHandle::is_finished));
}

#[tokio::test]
async fn a_missing_authority_counts_once_the_files_have_settled_and_a_missing_list_never() {
    let old = Authority::new("old");
    let new = Authority::new("new");
    let folder = admitting([&old, &new]);
    let tls = folder.load();
    let of_old = connected(&tls, &old, 1);
    let of_new = connected(&tls, &new, 1);
    folder.write("ca.pem", &old.certificate);
    reload(&tls).await;
    folder.write("ca.pem", &new.certificate);
    folder.write("crl.pem", old.revoked(&[]));
    let written = Instant::now();
    let mut retry = Retry::default();
    while !of_old.is_finished() {
        reload(&tls).await;
        retry.pause("the client of the old authority stays").await;
    }
    assert!(written.elapsed() >= Duration::from_secs(5));
    assert_eq!(of_old.await.unwrap(), Withdrawal::Untrusted);
    assert!(!of_new.is_finished());
}

#[test]
fn a_certificate_that_has_expired_on_its_connection_is_withdrawn_like_any_other() {
    let issuer = Authority::new("clients");
    let expired = chain(&issuer.issue_with("worker", |params| {
        params.serial_number = Some(7.into());
        params.not_after = date_time_ymd(2020, 1, 1);
    }));
    let in_2017 = UnixTime::since_unix_epoch(Duration::from_secs(1_500_000_000));
    let namesake = Authority::new("clients");
    for (authority, serials, expected) in [
        (&issuer, [8], None),
        (&issuer, [7], Some(Withdrawal::Revoked)),
        (&namesake, [8], Some(Withdrawal::Untrusted)),
    ] {
        let list = authority.revoked(&serials);
        let callers =
            Callers::read(authority.certificate.as_bytes(), Some(list.as_bytes()), UnixTime::now());
        assert_eq!(callers.unwrap().withdrawal(&expired, in_2017), expected);
    }
}
