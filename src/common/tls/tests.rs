//! Tests of validation at startup, principals and reloading.

mod files;
mod makers;
mod members;
mod outgoing;
mod table;
mod withdrawals;

use std::fs;
use std::path::PathBuf;
use std::time::Duration;

use harness::certificates::{Authority, Issued};
use rcgen::{CertificateParams, CustomExtension, DnType, SanType, date_time_ymd};
use rustls::pki_types::pem::PemObject as _;
use rustls::pki_types::{CertificateDer, PrivateKeyDer};
use rustls::server::ServerConnection;
use rustls::{ClientConfig, ClientConnection, RootCertStore};

use super::crypto::provider;
use super::{ServerTls, check, principal};
use beegate_config::{ClientCertificates, Config};
use beegate_model::PrincipalSource;

/// A folder with the files of one table.
struct Folder {
    files: tempfile::TempDir,
    config: Config,
}

impl Folder {
    fn new(issued: &Issued) -> Self {
        let files = tempfile::tempdir().expect("a folder");
        let mut config = Config::defaults();
        let name = |name: &str| files.path().join(name).display().to_string();
        config.grpc.tls.enabled = true;
        config.grpc.tls.certificate_chain_file = name("chain.pem");
        config.grpc.tls.private_key_file = name("key.pem");
        config.grpc.tls.client_ca_file = name("ca.pem");
        config.grpc.tls.reload_interval = Duration::ZERO;
        config.cluster.tls.certificate_chain_file = name("chain.pem");
        config.cluster.tls.private_key_file = name("key.pem");
        config.cluster.tls.reload_interval = Duration::ZERO;
        let folder = Self { files, config };
        folder.put(issued);
        folder
    }

    fn path(&self, name: &str) -> PathBuf {
        self.files.path().join(name)
    }

    fn write(&self, name: &str, text: impl AsRef<[u8]>) {
        fs::write(self.path(name), text).expect("written");
    }

    fn put(&self, issued: &Issued) {
        self.write("chain.pem", &issued.chain);
        self.write("key.pem", &issued.key);
    }

    fn load(&self) -> ServerTls {
        ServerTls::load("grpc.tls", &self.config.grpc.tls).expect("loads").expect("enabled")
    }

    /// The error message at startup.
    fn refusal(&self) -> String {
        let errors = check(&self.config).expect_err("must be refused");
        let errors: Vec<_> = errors.iter().map(ToString::to_string).collect();
        errors.join("\n").replace(&self.files.path().display().to_string(), "DIR")
    }
}

fn valid() -> Issued {
    Authority::new("authority").issue("gateway")
}

#[test]
fn a_matching_certificate_and_key_are_accepted() {
    let folder = Folder::new(&valid());
    assert!(check(&folder.config).is_ok());
    // As some tools write it: the chain with its issuer, comments and the key, all in one file.
    let authority = Authority::new("authority");
    let issued = authority.issue("gateway");
    let all = format!("subject=CN\n{}\n{}\n{}", issued.chain, authority.certificate, issued.key);
    folder.write("chain.pem", &all);
    folder.write("key.pem", &all);
    assert!(check(&folder.config).is_ok());
}

#[test]
fn byte_order_marks_are_accepted_and_hide_no_certificate() {
    let authority = Authority::new("authority");
    let issued = authority.issue("gateway");
    let encodings: [fn(&str) -> Vec<u8>; 3] = [
        |text| text.into(),
        |text| text.encode_utf16().flat_map(u16::to_le_bytes).collect(),
        |text| text.encode_utf16().flat_map(u16::to_be_bytes).collect(),
    ];
    for encode in encodings {
        let chain = encode(&format!("\u{feff}{}\u{feff}{}", issued.chain, authority.certificate));
        assert_eq!(super::certificates(&chain).expect("PEM").len(), 2);
        let folder = Folder::new(&issued);
        folder.write("chain.pem", chain);
        folder.write("key.pem", encode(&format!("\u{feff}{}", issued.key)));
        check(&folder.config).expect("accepted");
        // Windows PowerShell appends UTF-16 to a file of any encoding.
        for other in encodings {
            let first = encode(&format!("\u{feff}{}", issued.chain));
            let joined = [first, other(&authority.certificate)].concat();
            assert_eq!(super::certificates(&joined).expect("PEM").len(), 2);
        }
    }
    let commented = [b"friendlyName: M\xfcller\n", issued.chain.as_bytes()].concat();
    assert_eq!(super::certificates(&commented).expect("PEM").len(), 1);
}

#[test]
fn missing_and_malformed_files_are_refused() {
    let folder = Folder::new(&valid());
    fs::remove_file(folder.path("key.pem")).expect("removed");
    insta::assert_snapshot!(folder.refusal(), @"`grpc.tls.private_key_file` = `DIR/key.pem`: the file cannot be read: No such file or directory (os error 2)");
    let folder = Folder::new(&valid());
    let refused = |name: &str, text: &[u8]| {
        folder.put(&valid());
        folder.write(name, text);
        folder.refusal()
    };
    insta::assert_snapshot!(refused("key.pem", b" \n"), @"`grpc.tls.private_key_file` = `DIR/key.pem`: the file is empty");
    insta::assert_snapshot!(refused("key.pem", b"hello"), @"`grpc.tls.private_key_file` = `DIR/key.pem`: the file is not PEM: no line begins with -----BEGIN; convert DER with `openssl x509 -inform DER` (`pkey` for a key, `crl` for a list), PKCS#7 with `openssl pkcs7 -print_certs`, and a key store with `openssl pkcs12 -nodes` (JKS first with `keytool -importkeystore`)");
    let der = CertificateDer::from_pem_slice(valid().chain.as_bytes()).expect("a certificate");
    assert_eq!(refused("chain.pem", &der), refused("chain.pem", b"hello"));
    let damaged = valid().chain.replace("-----END", "--END");
    insta::assert_snapshot!(refused("chain.pem", damaged.as_bytes()), @"`grpc.tls.certificate_chain_file` = `DIR/chain.pem`: the file is damaged PEM: its lines with -----BEGIN and -----END do not match");
    let nonsense = "-----BEGIN CERTIFICATE-----\nMAA=\n-----END CERTIFICATE-----\n";
    insta::assert_snapshot!(refused("chain.pem", nonsense.as_bytes()), @"`grpc.tls.certificate_chain_file` = `DIR/chain.pem`: the file is damaged PEM: certificate 1 is not X.509; convert DER with `openssl x509 -inform DER` (`pkey` for a key, `crl` for a list), PKCS#7 with `openssl pkcs7 -print_certs`, and a key store with `openssl pkcs12 -nodes` (JKS first with `keytool -importkeystore`)");
    insta::assert_snapshot!(refused("chain.pem", valid().key.as_bytes()), @"`grpc.tls.certificate_chain_file` = `DIR/chain.pem`: the file holds no certificate (-----BEGIN CERTIFICATE-----)");
    insta::assert_snapshot!(refused("key.pem", valid().chain.as_bytes()), @"`grpc.tls.private_key_file` = `DIR/key.pem`: the file holds no private key (-----BEGIN PRIVATE KEY-----); supported are RSA with 2048 to 8192 bits, ECDSA with the named curve P-256, P-384 or P-521, and Ed25519, as PKCS#8, PKCS#1 or SEC1");
    let large = vec![b'a'; (1 << 20) + 1];
    insta::assert_snapshot!(refused("key.pem", &large), @"`grpc.tls.private_key_file` = `DIR/key.pem`: the file is longer than 1048576 bytes");
}

#[test]
fn keys_that_cannot_be_used_are_refused() {
    let issued = valid();
    let folder = Folder::new(&issued);
    let refused = |text: &str| {
        folder.write("key.pem", text);
        folder.refusal()
    };
    let encrypted = issued.key.replace("PRIVATE KEY", "ENCRYPTED PRIVATE KEY");
    insta::assert_snapshot!(refused(&encrypted), @"`grpc.tls.private_key_file` = `DIR/key.pem`: the file holds an encrypted private key, for which there is no password option; decrypt it: openssl pkey -in FILE -out key.pem, and guard the file instead");
    let old = "-----BEGIN RSA PRIVATE KEY-----\nProc-Type: 4,ENCRYPTED\nDEK-Info: AES-256-CBC,00\n\n\
               MAA=\n-----END RSA PRIVATE KEY-----\n";
    assert_eq!(refused(old), refused(&encrypted));
    let nonsense = "-----BEGIN PRIVATE KEY-----\nMAA=\n-----END PRIVATE KEY-----\n";
    assert!(refused(nonsense).contains("holds a private key of an unknown format; supported are"));
    insta::assert_snapshot!(refused(makers::EMPTY_KEY), @"`grpc.tls.private_key_file` = `DIR/key.pem`: the file holds a private key that cannot be used: failed to parse private key as RSA, ECDSA, or EdDSA; supported are RSA with 2048 to 8192 bits, ECDSA with the named curve P-256, P-384 or P-521, and Ed25519, as PKCS#8, PKCS#1 or SEC1");
    insta::assert_snapshot!(refused(&valid().key), @"`grpc.tls.certificate_chain_file` = `DIR/chain.pem`: the file holds a certificate for another private key than the one configured");
}

#[test]
fn chains_begin_with_the_certificate_of_the_key() {
    let authority = Authority::new("authority");
    let issued = authority.issue("gateway");
    let chain = format!("{}{}", authority.certificate, issued.chain);
    let folder = Folder::new(&Issued { chain, ..issued });
    insta::assert_snapshot!(folder.refusal(), @"`grpc.tls.certificate_chain_file` = `DIR/chain.pem`: the file has the certificate of the private key at position 2; it must be the first");
}

#[test]
fn certificates_of_version_1_are_refused() {
    let Issued { key, .. } = valid();
    let folder = Folder::new(&Issued { chain: makers::from_openssl("version-1"), key });
    insta::assert_snapshot!(folder.refusal(), @"`grpc.tls.certificate_chain_file` = `DIR/chain.pem`: the file holds an X.509 certificate of version 1; issue it with extensions, as version 3 (openssl x509 -req needs -extfile or -copy_extensions for that)");
}

#[test]
fn certificates_must_be_valid_now() {
    let authority = Authority::new("authority");
    let of = |change: fn(&mut CertificateParams)| {
        Folder::new(&authority.issue_with("gateway", change)).refusal()
    };
    let expired = of(|params| params.not_after = date_time_ymd(2020, 2, 3));
    insta::assert_snapshot!(expired, @"`grpc.tls.certificate_chain_file` = `DIR/chain.pem`: the file holds a certificate that expired at 2020-02-03T00:00:00Z");
    let early = of(|params| params.not_before = date_time_ymd(3020, 2, 3));
    insta::assert_snapshot!(early, @"`grpc.tls.certificate_chain_file` = `DIR/chain.pem`: the file holds a certificate that is not valid before 3020-02-03T00:00:00Z; is the clock right?");
}

#[test]
fn authorities_of_clients_are_checked() {
    let mut folder = Folder::new(&valid());
    folder.config.grpc.tls.client_certificates = ClientCertificates::Required;
    insta::assert_snapshot!(folder.refusal(), @"`grpc.tls.client_ca_file` = `DIR/ca.pem`: the file cannot be read: No such file or directory (os error 2)");
    folder.write("ca.pem", &valid().key);
    insta::assert_snapshot!(folder.refusal(), @"`grpc.tls.client_ca_file` = `DIR/ca.pem`: the file holds no certificate (-----BEGIN CERTIFICATE-----)");
    folder.write("ca.pem", &Authority::new("clients").certificate);
    assert!(check(&folder.config).is_ok());
}

/// Runs a handshake with this client certificate.
fn connect(tls: &ServerTls, server: &Authority, certificate: &Issued) -> Result<(), rustls::Error> {
    let mut roots = RootCertStore::empty();
    let root = CertificateDer::from_pem_slice(server.certificate.as_bytes()).expect("PEM");
    roots.add(root).expect("an authority");
    let chain = vec![CertificateDer::from_pem_slice(certificate.chain.as_bytes()).expect("PEM")];
    let key = PrivateKeyDer::from_pem_slice(certificate.key.as_bytes()).expect("PEM");
    let client = ClientConfig::builder_with_provider(provider())
        .with_safe_default_protocol_versions()
        .expect("versions")
        .with_root_certificates(roots)
        .with_client_auth_cert(chain, key)
        .expect("a pair");
    let name = "localhost".try_into().expect("a name");
    let mut client = ClientConnection::new(client.into(), name).expect("a client");
    let server = tls.server_config(&[]).expect("a server").into();
    handshake(&mut client, &mut ServerConnection::new(server).expect("a server"))
}

#[test]
fn revoked_certificates_of_clients_are_refused() {
    let server = Authority::new("authority");
    let clients = Authority::new("clients");
    let client = |serial: u64| {
        clients.issue_with("worker", move |params| params.serial_number = Some(serial.into()))
    };
    let valid = client(7);
    let revoked_client = client(8);
    let mut folder = Folder::new(&server.issue("gateway"));
    folder.config.grpc.tls.client_certificates = ClientCertificates::Required;
    folder.config.grpc.tls.client_crl_file = folder.path("crl.pem").display().to_string();
    folder.write("ca.pem", &clients.certificate);
    insta::assert_snapshot!(folder.refusal(), @"`grpc.tls.client_crl_file` = `DIR/crl.pem`: the file cannot be read: No such file or directory (os error 2)");
    folder.write("crl.pem", &clients.certificate);
    insta::assert_snapshot!(folder.refusal(), @"`grpc.tls.client_crl_file` = `DIR/crl.pem`: the file holds no revocation list (-----BEGIN X509 CRL-----)");
    folder.write("crl.pem", clients.revoked(&[]));
    let tls = folder.load();
    assert_eq!(connect(&tls, &server, &valid), Ok(()));
    assert_eq!(connect(&tls, &server, &revoked_client), Ok(()));
    // The list is reloaded; an unusable one leaves the previous one in effect.
    folder.write("crl.pem", clients.revoked(&[8]));
    tls.reload();
    let revoked = rustls::Error::InvalidCertificate(rustls::CertificateError::Revoked);
    assert_eq!(connect(&tls, &server, &revoked_client), Err(revoked.clone()));
    assert_eq!(connect(&tls, &server, &valid), Ok(()));
    folder.write("crl.pem", "-----BEGIN");
    tls.reload();
    assert_eq!(connect(&tls, &server, &revoked_client), Err(revoked));
    // Without a list from the issuer, the revocation status is unknown.
    folder.write("crl.pem", Authority::new("other").revoked(&[]));
    tls.reload();
    assert!(connect(&tls, &server, &valid).is_err());
}

#[test]
fn all_tables_are_checked() {
    let mut folder = Folder::new(&valid());
    folder.config.cluster.tls.enabled = true;
    folder.write("key.pem", &valid().key);
    insta::assert_snapshot!(folder.refusal(), @r#"
    `grpc.tls.certificate_chain_file` = `DIR/chain.pem`: the file holds a certificate for another private key than the one configured
    `cluster.tls.certificate_chain_file` = `DIR/chain.pem`: the file holds a certificate for another private key than the one configured
    "#);
}

fn named(change: impl FnOnce(&mut CertificateParams)) -> (String, PrincipalSource) {
    let issued = Authority::new("authority").issue_with("common name", change);
    let der = CertificateDer::from_pem_slice(issued.chain.as_bytes()).expect("a certificate");
    let principal = principal(&der);
    (principal.name.to_string(), principal.source)
}

#[test]
fn principals_come_from_alternative_names_before_the_subject() {
    let uri = |text: &str| SanType::URI(text.try_into().expect("ASCII"));
    let dns = |text: &str| SanType::DnsName(text.try_into().expect("ASCII"));
    let of = |names: Vec<SanType>| named(move |params| params.subject_alt_names = names);
    let is = |name: &str, source| (name.to_owned(), source);
    let spiffe = "spiffe://prod/worker";
    assert_eq!(of(vec![dns("worker.example"), uri(spiffe)]), is(spiffe, PrincipalSource::Uri));
    let beside = vec![dns("worker.example"), uri(spiffe), uri("urn:worker")];
    assert_eq!(
        of(beside),
        is("urn:worker", PrincipalSource::Uri),
        "a SPIFFE id must be the only URI"
    );
    let ids = vec![uri(spiffe), uri("SPIFFE://other/worker"), dns("worker.example")];
    assert_eq!(of(ids), is("worker.example", PrincipalSource::Dns));
    let two = vec![dns("worker.example"), uri("urn:worker")];
    assert_eq!(of(two), is("urn:worker", PrincipalSource::Uri));
    let control = vec![uri("urn:wor\nker"), dns("worker.example"), dns("other.example")];
    assert_eq!(of(control), is("worker.example", PrincipalSource::Dns));
    let long = vec![uri(&format!("urn:{}", "a".repeat(2048)))];
    assert_eq!(of(long), is("common name", PrincipalSource::CommonName));
    assert_eq!(of(vec![]), is("common name", PrincipalSource::CommonName));
}

#[test]
fn certificates_without_a_name_are_identified_by_their_hash() {
    let nameless = |params: &mut CertificateParams| {
        params.distinguished_name.remove(DnType::CommonName);
    };
    let (name, source) = named(nameless);
    assert_eq!(source, PrincipalSource::Fingerprint);
    assert_eq!(name.len(), "sha256:".len() + 64);
    let (other, _) = named(nameless);
    assert_ne!(name, other);
    // Malformed alternative names must not cause a fallback to another name.
    let damaged = CustomExtension::from_oid_content(&[2, 5, 29, 17], vec![0x30, 0x05, 0x01]);
    let (_, source) = named(|params| params.custom_extensions = vec![damaged]);
    assert_eq!(source, PrincipalSource::Fingerprint);
}

/// Moves bytes between both ends until neither has more to send.
fn handshake(
    client: &mut ClientConnection,
    server: &mut ServerConnection,
) -> Result<(), rustls::Error> {
    let mut wire = Vec::new();
    while client.wants_write() || server.wants_write() {
        wire.clear();
        client.write_tls(&mut wire).expect("memory");
        let mut read = wire.as_slice();
        while !read.is_empty() {
            server.read_tls(&mut read).expect("memory");
            server.process_new_packets()?;
        }
        wire.clear();
        server.write_tls(&mut wire).expect("memory");
        let mut read = wire.as_slice();
        while !read.is_empty() {
            client.read_tls(&mut read).expect("memory");
            client.process_new_packets()?;
        }
    }
    Ok(())
}

/// The certificate presented to a client that trusts `authority`.
fn presented(
    tls: &ServerTls,
    authority: &Authority,
) -> Result<CertificateDer<'static>, rustls::Error> {
    let mut roots = RootCertStore::empty();
    let root = CertificateDer::from_pem_slice(authority.certificate.as_bytes()).expect("PEM");
    roots.add(root).expect("an authority");
    let client = ClientConfig::builder_with_provider(provider())
        .with_safe_default_protocol_versions()
        .expect("versions")
        .with_root_certificates(roots)
        .with_no_client_auth();
    let name = "localhost".try_into().expect("a name");
    let mut client = ClientConnection::new(client.into(), name).expect("a client");
    let server = tls.server_config(&[]).expect("a server").into();
    let mut server = ServerConnection::new(server).expect("a server");
    handshake(&mut client, &mut server)?;
    Ok(client.peer_certificates().expect("a certificate")[0].clone().into_owned())
}

#[test]
fn only_usable_files_are_reloaded() {
    let authority = Authority::new("authority");
    let der = |issued: &Issued| CertificateDer::from_pem_slice(issued.chain.as_bytes()).unwrap();
    let first = authority.issue("first");
    let second = authority.issue("second");
    let folder = Folder::new(&first);
    let tls = folder.load();
    let seen = || presented(&tls, &authority).expect("a handshake");
    assert_eq!(seen(), der(&first));
    // Half replaced, unreadable, expired or missing: the previous certificate stays.
    let expired =
        authority.issue_with("expired", |params| params.not_after = date_time_ymd(2020, 1, 1));
    let damage: [&dyn Fn(); 4] = [
        &|| folder.write("chain.pem", &second.chain),
        &|| folder.write("chain.pem", "-----BEGIN"),
        &|| folder.put(&expired),
        &|| fs::remove_file(folder.path("key.pem")).expect("removed"),
    ];
    for damage in damage {
        damage();
        tls.reload();
        tls.reload();
        assert_eq!(seen(), der(&first));
    }
    folder.put(&second);
    assert_eq!(seen(), der(&first));
    tls.reload();
    assert_eq!(seen(), der(&second));
    // A return to the files of the start is a change too.
    folder.put(&first);
    tls.reload();
    assert_eq!(seen(), der(&first));
}

#[test]
fn files_are_watched() {
    let authority = Authority::new("authority");
    let mut folder = Folder::new(&authority.issue("first"));
    folder.config.grpc.tls.reload_interval = Duration::from_millis(5);
    let tls = folder.load();
    let before = tls.validity().end;
    let later = authority.issue_with("later", |p| p.not_after = date_time_ymd(2999, 1, 1));
    folder.put(&later);
    let deadline = std::time::Instant::now() + Duration::from_secs(20);
    while tls.validity().end == before {
        assert!(std::time::Instant::now() < deadline, "the files are not watched");
        std::thread::sleep(Duration::from_millis(2));
    }
}
