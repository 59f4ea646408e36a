//! What is read from files, and what `check` and the log say about them.

use std::cell::RefCell;
use std::sync::Once;
use std::time::UNIX_EPOCH;

use rustls::pki_types::UnixTime;
use x509_parser::asn1_rs::{Any, FromDer as _};

use super::makers::*;
use super::*;
use crate::certificates;
use crate::pem::Role;
use crate::server::Current;
use crate::trust::Trust;
use crate::watch::{Contents, Files, Reloading};
use beegate_config::AuthenticationMode;

#[test]
fn every_block_is_read_or_is_an_error() {
    let first = valid().chain;
    let second = valid().chain;
    let labelled = |label| second.replace("CERTIFICATE", label);
    let prefixed = |prefix| second.lines().map(|line| format!("\n{prefix}{line}")).collect();
    let encrypted_key = "-----BEGIN RSA PRIVATE KEY-----\nProc-Type: 4,ENCRYPTED\n\
                         DEK-Info: AES-256-CBC,00\n\nMAA=\n-----END RSA PRIVATE KEY-----\n";
    for (appended, expected) in [
        (second.clone(), Ok(2)),
        (format!("{encrypted_key}{second}"), Ok(2)),
        (prefixed("  "), Ok(2)),
        (prefixed("\u{200b}"), Ok(2)),
        (prefixed("# "), Ok(1)),
        (format!("\n; {second}"), Err("text before -----BEGIN")),
        (labelled("TRUSTED CERTIFICATE"), Ok(2)),
        (labelled("X509 CERTIFICATE"), Ok(2)),
        (from_openssl("for-servers"), Ok(2)),
        (labelled("DH PARAMETERS"), Ok(1)),
        (labelled("CERT"), Err("unknown kind (-----BEGIN CERT-----)")),
        (second.replace("BEGIN", ""), Err("do not match")),
        (second.replace("END", ""), Err("do not match")),
        (second.replace("END", "") + &second, Err("not base64")),
        (format!("\n# {second}"), Err("do not match")),
        (second.replace('\n', "\r\n\r\n"), Ok(2)),
        (second.replace('M', "?"), Err("not base64")),
        (from_openssl("bundle"), Err("openssl pkcs7")),
        (from_openssl("bundle").replace("PKCS7", "CERTIFICATE"), Err("openssl pkcs7")),
    ] {
        // As `cat` joins them if the first lacks its last newline.
        let found = certificates(format!("{}{appended}", first.trim_end()).as_bytes());
        assert_eq!(found.as_ref().map(Vec::len).ok(), expected.ok(), "{appended}");
        assert_outcome(&appended, found, expected.map(drop));
    }
}

#[test]
fn a_file_of_authorities_needs_one_usable_entry() {
    let excluded = Err("TRUSTED CERTIFICATE");
    for (names, role, expected) in [
        ("rsa-2048", Role::Server, Ok(())),
        ("ed25519", Role::Server, Ok(())),
        ("p-521", Role::Server, Ok(())),
        ("ed448 root", Role::Server, Ok(())),
        ("rsa-2047", Role::Server, Err("fewer than 2048 bits")),
        ("rsa-1024", Role::Server, Err("fewer than 2048 bits")),
        ("ed448", Role::Server, Err("Ed448")),
        // These have the settings of `openssl x509 -addtrust` and `-addreject`.
        ("for-servers", Role::Server, Ok(())),
        ("for-servers", Role::Client, excluded),
        ("not-for-servers", Role::Server, excluded),
        ("not-for-servers", Role::Client, Ok(())),
        ("for-nothing", Role::Client, excluded),
    ] {
        let text: String = names.split(' ').map(from_openssl).collect();
        assert_outcome(names, Trust::read(text.as_bytes(), role), expected);
    }
    let folder = Folder::guarded(&from_openssl("root"), &from_openssl("list-of-version-1"));
    insta::assert_snapshot!(folder.refusal(), @"`grpc.tls.client_crl_file` = `DIR/crl.pem`: the file holds a revocation list that cannot be used: it is of version 1; openssl ca makes version 2 with `crlnumber`");
}

#[test]
fn a_key_that_does_not_load_is_explained_by_the_size_in_its_certificate() {
    let key = EMPTY_KEY.to_owned();
    let refusal = Folder::new(&Issued { chain: from_openssl("rsa-2047"), key }).refusal();
    assert!(refusal.contains("key is RSA with fewer than 2048 bits"), "{refusal}");
}

#[test]
fn a_key_is_recognised_by_its_content() {
    let issued = valid();
    // PKCS#8 wraps the same key in the format SEC1.
    let pkcs8 = pem::parse(&issued.key).unwrap().into_contents();
    let (_, info) = Any::from_der(&pkcs8).unwrap();
    let (rest, _version) = Any::from_der(info.data).unwrap();
    let (rest, _algorithm) = Any::from_der(rest).unwrap();
    let (_, sec1) = Any::from_der(rest).unwrap();
    for der in [&pkcs8[..], sec1.data] {
        for kind in ["", "RSA ", "EC ", "ECDSA ", "ED25519 ", "ANY "] {
            let key = pem::Pem::new(format!("{kind}PRIVATE KEY"), der).to_string();
            Folder::new(&Issued { chain: issued.chain.clone(), key }).load();
        }
    }
}

#[test]
fn check_reads_the_authorities_of_exactly_the_servers_that_are_called() {
    const API: &str = "rest.reads_ca_file";
    const PROVIDER: &str = "authentication.ca_file";
    let assert_reads = |expected: &[&str], change: fn(&mut Config)| {
        let mut config = Config::defaults();
        config.cluster.initial_contact_points = vec!["127.0.0.1:26502".into()];
        config.rest.reads_ca_file = "missing.pem".into();
        config.authentication.ca_file = "missing.pem".into();
        config.tracing.otlp_ca_file = "missing.pem".into();
        change(&mut config);
        let errors = check(&config).err().unwrap_or_default();
        let key = |error: &crate::TlsError| error.to_string().split('`').nth(1).unwrap().to_owned();
        assert_eq!(Vec::from_iter(errors.iter().map(key)), expected);
    };
    assert_reads(&[], |it| it.tracing.otlp_endpoint = "http://localhost".into());
    assert_reads(&["tracing.otlp_ca_file"], |it| {
        it.tracing.otlp_endpoint = "https://localhost".into()
    });
    assert_reads(&[PROVIDER], |it| it.authentication.mode = AuthenticationMode::Oidc);
    assert_reads(&[PROVIDER], |it| it.authentication.mode = AuthenticationMode::Identity);
    assert_reads(&[API], |it| it.cluster.initial_contact_points.clear());
    assert_reads(&[API], |it| it.rest.reads_from.push("https://localhost".into()));
    assert_reads(&[API, PROVIDER], |it| {
        it.rest.reads_from.push("https://localhost".into());
        it.workers.backlog.client_id = "counter".into();
    });
}

#[cfg(unix)]
#[test]
fn check_leaves_a_pipe_for_the_start() {
    use std::io::Write as _;
    use std::os::fd::AsRawFd as _;

    let (reader, mut writer) = std::io::pipe().unwrap();
    writer.write_all(valid().chain.as_bytes()).unwrap();
    drop(writer);
    let mut config = Config::defaults();
    config.authentication.mode = AuthenticationMode::Oidc;
    config.authentication.ca_file = format!("/dev/fd/{}", reader.as_raw_fd());
    check(&config).unwrap();
    crate::client("authentication.ca_file", &config.authentication.ca_file).unwrap();
}

#[test]
fn a_port_expires_with_its_intermediate() {
    let until = |year| move |it: &mut CertificateParams| it.not_after = date_time_ymd(year, 1, 1);
    let root = Cert::self_signed("root", ca);
    let middle = root.issue("middle", ca);
    let leaf = middle.issue("leaf", until(2200));
    let direct = root.issue("leaf", until(2200));
    let earlier = root.reissue(&middle, until(2100));
    let ended = root.reissue(&middle, expired);
    // Clients take the root from their own store, so they need neither of these.
    let cross = Cert::self_signed("old root", ca).reissue(&root, expired);
    let old_root = root.reissue(&root, expired);
    for (files, year) in [
        (chain(&[&leaf, &root, &earlier]), 2100),
        (chain(&[&leaf, &ended, &middle, &earlier]), 2200),
        (chain(&[&leaf, &middle, &cross]), 2200),
        (chain(&[&direct, &old_root]), 2200),
        (chain(&[&direct, &cross]), 2200),
    ] {
        let end = Folder::new(&files).load().validity().end;
        assert_eq!(end, date_time_ymd(year, 1, 1).unix_timestamp());
    }
}

#[test]
fn an_expired_issuer_in_the_chain_of_a_port_is_only_a_warning() {
    let root = Cert::self_signed("root", ca);
    let cross = Cert::self_signed("old root", ca).reissue(&root, expired);
    let folder = Folder::new(&chain(&[&root.issue("leaf", plain), &cross]));
    assert_eq!(logged(|| folder.load()), "tls_intermediate_invalid tls_expires");
    assert_line("WARN event=tls_intermediate_invalid cause=\"the chain of `CN=leaf` ");
    assert_line("WARN event=tls_expires table=grpc.tls subject=\"CN=root\" until=2020-01-01");
    folder.write("root.pem", &root.pem);
    assert_eq!(folder.admits(folder.trusting("root.pem")), Ok(()));
}

thread_local!(static EVENTS: RefCell<Vec<String>> = RefCell::default());

struct Capture;

impl log::Log for Capture {
    fn enabled(&self, _: &log::Metadata<'_>) -> bool {
        true
    }

    fn log(&self, record: &log::Record<'_>) {
        let line = format!("{} {}", record.level(), record.args());
        EVENTS.with_borrow_mut(|events| events.push(line));
    }

    fn flush(&self) {}
}

/// The names of the events that `action` logs.
pub fn logged<T>(action: impl FnOnce() -> T) -> String {
    static INSTALLED: Once = Once::new();
    INSTALLED.call_once(|| log::set_logger(&Capture).expect("the only logger"));
    log::set_max_level(log::LevelFilter::Info);
    EVENTS.take();
    action();
    let name = |line: &String| line.split(['=', ' ']).nth(2).map(str::to_owned);
    EVENTS.with_borrow(|events| events.iter().filter_map(name).collect::<Vec<_>>().join(" "))
}

/// Checks that the action of the last [`logged`] has logged a line that begins like this.
#[track_caller]
pub fn assert_line(start: &str) {
    EVENTS.with_borrow(|events| {
        assert!(events.iter().any(|line| line.starts_with(start)), "{events:#?}");
    });
}

#[test]
fn a_certificate_that_has_expired_since_it_was_loaded_is_an_error() {
    let folder = Folder::new(&chain(&[&Cert::self_signed("leaf", expired)]));
    let tls = &folder.config.grpc.tls;
    let files = Files::pair("grpc.tls", &tls.certificate_chain_file, &tls.private_key_file);
    let in_2001 = UnixTime::since_unix_epoch(Duration::from_secs(1_000_000_000));
    let load = move |contents: &Contents, _| Current::new(contents, in_2001);
    assert_eq!(logged(|| Reloading::start(files, Duration::ZERO, load)), "tls_expired");
    assert_line("ERROR event=tls_expired table=grpc.tls subject=\"CN=leaf\" until=2020-01-01");
}

#[test]
fn each_warning_is_logged_once_for_each_version_of_the_files() {
    let root = Cert::self_signed("root", ca);
    let in_three_days = UNIX_EPOCH.elapsed().unwrap() + Duration::from_secs(3 * 24 * 3600);
    let middle =
        root.issue("middle", |it| it.not_after = date_time_ymd(1970, 1, 1) + in_three_days);
    let folder = Folder::guarded(&root.pem, &root.list(1, 1, false));
    assert_eq!(logged(|| folder.load()), "tls_revocations_old");
    assert_line("WARN event=tls_revocations_old table=grpc.tls next_update=20");
    let tls = folder.load();
    // The expired root is only a warning, because it does not end the port's validity.
    folder.put(&chain(&[&middle.issue("leaf", plain), &middle, &root.reissue(&root, expired)]));
    assert_eq!(logged(|| tls.reload()), "tls_reloaded tls_expires tls_expires tls_revocations_old");
    assert_line("INFO event=tls_reloaded table=grpc.tls subject=\"CN=leaf\" until=");
    assert_eq!(logged(|| tls.reload()), "");
    // The first look may fall between the replacement of two files.
    folder.write("key.pem", valid().key);
    assert_eq!(logged(|| tls.reload()), "");
    assert_eq!(logged(|| tls.reload()), "tls_not_reloaded");
    let fields = "table=grpc.tls kept=\"the previous certificate\" cause=\"";
    assert_line(&format!("ERROR event=tls_not_reloaded {fields}"));
}
