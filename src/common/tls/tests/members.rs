//! Renewals between members. A broker here is a member that never reloads; `cargo xtask cluster-members` has
//! those of Camunda's library.

use std::net::IpAddr;
use std::sync::Arc;

use rustls::pki_types::UnixTime;

use super::files::{assert_line, logged};
use super::makers::*;
use super::*;
use crate::material::Material;
use crate::renewal::{Renewal, Version};
use crate::trust::Trust;
use crate::{ClusterTls, Peer};

struct Member {
    folder: Folder,
    tls: ClusterTls,
    host: IpAddr,
}

impl Member {
    fn start(host: u8, files: &[&Cert]) -> Self {
        let folder = Folder::new(&chain(files));
        Self { tls: folder.member(), folder, host: [127, 0, 0, host].into() }
    }

    fn renew(&self, files: &[&Cert]) {
        self.folder.put(&chain(files));
        self.tls.reload();
    }

    /// The certificate that `other` presents, if this member accepts it.
    fn calls(&self, other: &Self) -> Option<CertificateDer<'static>> {
        let server = other.tls.server_config(self.host).unwrap();
        let connection = shake(self.tls.client_config(), server, Peer::Member).ok()?;
        self.tls.connected(other.host.to_string(), other.host, &connection);
        Some(connection.peer_certificates()?[0].clone())
    }

    fn works_with(&self, other: &Self) -> bool {
        self.calls(other).is_some() && other.calls(self).is_some()
    }
}

#[test]
fn gateways_work_with_each_broker_throughout_a_rolling_restart() {
    let root = Cert::self_signed("root", ca);
    let next_root = Cert::self_signed("next", ca);
    let first = root.issue("member", plain);
    let second = root.issue("member", plain);
    let foreign = next_root.issue("member", plain);
    let cross = root.reissue(&next_root, plain);
    for (what, old, new, old_stays_trusted) in [
        ("no authority", vec![&first], vec![&second], false),
        ("self-signed", vec![&root], vec![&next_root], false),
        ("the same authority", vec![&first, &root], vec![&second, &root], true),
        ("an authority is added", vec![&first], vec![&second, &root], true),
        ("an authority is left out", vec![&first, &root], vec![&second], false),
        ("cross-signed", vec![&first, &root], vec![&foreign, &cross, &root], true),
        ("another authority", vec![&first, &root], vec![&foreign, &next_root], false),
    ] {
        let gateways = [1, 2].map(|host| Member::start(host, &old));
        let mut brokers = [3, 4].map(|host| Member::start(host, &old));
        let all_work = |brokers: &[Member]| {
            for gateway in &gateways {
                assert!(gateways[0].works_with(&gateways[1]), "{what}");
                assert!(brokers.iter().all(|broker| gateway.works_with(broker)), "{what}");
            }
        };
        all_work(&brokers);
        for gateway in &gateways {
            gateway.renew(&new);
            assert!(brokers[0].calls(gateway).is_some(), "{what}: before the next probe");
            all_work(&brokers);
        }
        assert!(Member::start(9, &old).calls(&gateways[0]).is_some(), "{what}: an unknown host");
        for (index, host) in [(0, 3), (1, 4)] {
            brokers[index] = Member::start(host, &new);
            all_work(&brokers);
        }
        assert_eq!(brokers[0].calls(&gateways[0]), Some(new[0].der()), "{what}");
        let presented = shake(
            brokers[0].tls.client_config(),
            gateways[0].tls.server_config(brokers[0].host).unwrap(),
            Peer::Member,
        )
        .unwrap();
        assert_eq!(
            presented.peer_certificates().unwrap().len(),
            new.len(),
            "{what}: the old files are dropped"
        );
        assert_eq!(
            gateways[0].calls(&Member::start(9, &old)).is_some(),
            old_stays_trusted,
            "{what}"
        );
    }
}

#[test]
fn a_new_gateway_joins_an_embedded_broker_that_has_reloaded() {
    let root = Cert::self_signed("root", ca);
    let old = root.issue("member", plain);
    let new = root.issue("member", plain);
    let mut broker = Member::start(1, &[&old]);
    let gateway = Member::start(2, &[&old]);
    broker.tls = broker.tls.presenting_newest();
    assert!(gateway.works_with(&broker));
    broker.renew(&[&new]);
    gateway.renew(&[&new]);
    assert!(Member::start(3, &[&new]).works_with(&broker));
    assert!(gateway.works_with(&broker));
}

#[test]
fn the_certificate_of_the_start_outlasts_many_renewals_and_gives_the_expiry() {
    let end = date_time_ymd(2100, 1, 1);
    let old = Cert::self_signed("member", |it| it.not_after = end);
    let gateway = Member::start(1, &[&old]);
    let broker = Member::start(2, &[&old]);
    let renewed = [(); 4].map(|()| Cert::self_signed("member", plain));
    for new in &renewed {
        assert_eq!(logged(|| gateway.renew(&[new])), "tls_renewal_pending tls_reloaded");
        assert_line("WARN event=tls_renewal_pending table=cluster.tls hint=\"the previous");
    }
    // Three earlier versions are kept: that of the start, and the latest two.
    let is_trusted =
        |cert| shake(gateway.tls.client_config(), server(&chain(&[cert])), Peer::Member).is_ok();
    assert_eq!(renewed.each_ref().map(is_trusted), [false, true, true, true]);
    assert!(gateway.works_with(&broker));
    assert_eq!(gateway.tls.validity().end, end.unix_timestamp());
}

#[test]
fn a_withdrawn_authority_is_distrusted_at_once() {
    let own = Cert::self_signed("own", plain);
    let root = Cert::self_signed("root", ca);
    let gateway = Member::start(1, &[&own, &root]);
    let broker = Member::start(2, &[&root.issue("broker", plain), &own]);
    assert!(gateway.works_with(&broker));
    assert_eq!(logged(|| gateway.renew(&[&own])), "tls_reloaded");
    assert_eq!(gateway.calls(&broker), None);
}

#[test]
fn a_member_that_has_left_keeps_the_old_certificate_trusted_for_ten_minutes() {
    let at =
        |seconds: u64| UnixTime::since_unix_epoch(Duration::from_secs(2_000_000_000 + seconds));
    let [old, new] = ["old", "new"].map(|name| Cert::self_signed(name, plain));
    let mut renewal = Renewal::default();
    let host = IpAddr::from([127, 0, 0, 1]);
    for cert in [&old, &new] {
        load(&mut renewal, &[cert], at(0));
    }
    // No broker has shown yet that it has restarted.
    renewal.met("gateway".into(), host, &[new.der(), old.der()], at(0));
    renewal.met("gone".into(), host, &[old.der()], at(0));
    for (seconds, is_trusted) in [(599, true), (600, false)] {
        renewal.met("restarted".into(), host, &[new.der()], at(seconds));
        assert_eq!(renewal.verify(&old.der(), &[], at(seconds)).is_ok(), is_trusted);
    }
}

const HOST: IpAddr = IpAddr::V4(std::net::Ipv4Addr::LOCALHOST);

fn start_of(year: i32) -> UnixTime {
    let seconds = date_time_ymd(year, 1, 1).unix_timestamp();
    UnixTime::since_unix_epoch(Duration::from_secs(seconds.try_into().unwrap()))
}

fn until(year: i32) -> impl FnOnce(&mut CertificateParams) {
    move |params| params.not_after = date_time_ymd(year, 1, 1)
}

fn load(renewal: &mut Renewal, files: &[&Cert], now: UnixTime) {
    let Issued { chain, key } = chain(files);
    let material = Material::new(chain.as_bytes(), key.as_bytes(), now).unwrap();
    let trust = Trust::new(files.iter().map(|cert| cert.der()).collect());
    renewal.add(Arc::new(Version { material, trust }), now);
}

#[test]
fn an_earlier_certificate_outlives_its_end_only_while_a_member_presents_it() {
    let before = start_of(2099);
    let after = start_of(2101);
    let root = Cert::self_signed("root", ca);
    let [old, unknown] = [(); 2].map(|()| root.issue("member", until(2100)));
    let new = root.issue("member", plain);
    let mut renewal = Renewal::default();
    load(&mut renewal, &[&old, &root], before);
    load(&mut renewal, &[&new, &root], before);
    for now in [before, after] {
        renewal.met("running".into(), HOST, &[old.der(), root.der()], now);
        renewal.met("restarted".into(), HOST, &[new.der(), root.der()], now);
        assert_eq!(renewal.verify(&old.der(), &[root.der()], now), Ok(()));
        assert_eq!(renewal.certificate_for(HOST, now).unwrap().cert[0], new.der());
    }
    for other in [unknown, old.issue("member", plain)] {
        assert!(renewal.verify(&other.der(), &[old.der(), root.der()], after).is_err());
    }
    renewal.met("running".into(), HOST, &[new.der(), root.der()], after);
    assert!(renewal.verify(&old.der(), &[root.der()], after).is_err());
}

#[test]
fn brokers_from_many_renewals_all_stay_trusted() {
    let root = Cert::self_signed("root", ca);
    let mut renewal = Renewal::default();
    let all = [(); 6].map(|()| root.issue("member", until(2100)));
    for (broker, cert) in all.iter().enumerate() {
        load(&mut renewal, &[cert, &root], start_of(2099));
        renewal.met(broker.to_string(), HOST, &[cert.der(), root.der()], start_of(2099));
    }
    for cert in all {
        assert_eq!(renewal.verify(&cert.der(), &[], start_of(2101)), Ok(()));
    }
}

#[test]
fn an_earlier_certificate_keeps_no_withdrawn_authority_trusted() {
    let [root, withdrawn] = ["root", "withdrawn"].map(|name| Cert::self_signed(name, ca));
    let old = [&root.issue("member", plain), &root, &withdrawn];
    let gateway = Member::start(1, &old);
    let broker = Member::start(2, &old);
    assert_eq!(logged(|| gateway.renew(&[&root.issue("member", plain), &root])), "tls_reloaded");
    assert!(gateway.works_with(&broker));
    assert_eq!(gateway.calls(&Member::start(3, &[&withdrawn.issue("member", plain)])), None);
}

#[test]
fn an_older_certificate_is_reported_from_the_renewal_until_the_restart() {
    let root = Cert::self_signed("root", ca);
    let old = root.issue("member", until(2100));
    let new = root.issue("member", plain);
    for (old, new) in [(vec![&old], vec![&new]), (vec![&old, &root], vec![&new, &root])] {
        let gateway = Member::start(1, &old);
        let older_end = || gateway.tls.older_validity().map(|validity| validity.end);
        assert!(gateway.works_with(&Member::start(2, &old)));
        assert_eq!(older_end(), None);
        gateway.renew(&new);
        assert_eq!(older_end(), Some(date_time_ymd(2100, 1, 1).unix_timestamp()));
        assert!(gateway.works_with(&Member::start(2, &new)));
        assert_eq!(older_end(), None);
    }
}
