//! Certificates of any shape, and handshakes with them.

use std::sync::Arc;

use rcgen::{
    BasicConstraints, CertificateRevocationListParams, IsCa, Issuer, KeyIdMethod, KeyPair,
    RevokedCertParams,
};
use rustls::ServerConfig;
use rustls::sign::{CertifiedKey, SingleCertAndKey};

use super::*;
use crate::{Peer, certificates, explain, private_key};

/// The serial number of every certificate here, so a list revokes all of its issuer or none.
const SERIAL: u64 = 7;

/// PKCS#8 without an algorithm or a key.
pub const EMPTY_KEY: &str =
    "-----BEGIN PRIVATE KEY-----\nMAUCAQAwAA==\n-----END PRIVATE KEY-----\n";

/// A certificate for `localhost`, whose key signs others whether or not it may.
pub struct Cert {
    pub pem: String,
    key: String,
    params: CertificateParams,
}

pub fn plain(_: &mut CertificateParams) {}

pub fn ca(params: &mut CertificateParams) {
    params.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
}

pub fn expired(params: &mut CertificateParams) {
    params.not_after = date_time_ymd(2020, 1, 1);
}

impl Cert {
    pub fn self_signed(name: &str, change: impl FnOnce(&mut CertificateParams)) -> Self {
        let mut params = CertificateParams::new(["localhost".to_owned()]).unwrap();
        params.distinguished_name.push(DnType::CommonName, name);
        params.serial_number = Some(SERIAL.into());
        change(&mut params);
        let key = KeyPair::generate().unwrap();
        Self { pem: params.self_signed(&key).unwrap().pem(), key: key.serialize_pem(), params }
    }

    pub fn issue(&self, name: &str, change: impl FnOnce(&mut CertificateParams)) -> Self {
        self.reissue(&Self::self_signed(name, plain), change)
    }

    /// Another certificate with the subject and key of `old`.
    pub fn reissue(&self, old: &Self, change: impl FnOnce(&mut CertificateParams)) -> Self {
        let mut params = old.params.clone();
        change(&mut params);
        let pem = params.signed_by(old.issuer().key(), &self.issuer()).unwrap().pem();
        Self { pem, key: old.key.clone(), params }
    }

    /// A revocation list from this day of January 2024, which is due a month later.
    pub fn list(&self, day: u8, number: u64, revokes: bool) -> String {
        let entry = RevokedCertParams {
            serial_number: SERIAL.into(),
            revocation_time: date_time_ymd(2024, 1, 1),
            reason_code: None,
            invalidity_date: None,
        };
        let list = CertificateRevocationListParams {
            this_update: date_time_ymd(2024, 1, day),
            next_update: date_time_ymd(2024, 2, day),
            crl_number: number.into(),
            issuing_distribution_point: None,
            revoked_certs: if revokes { vec![entry] } else { vec![] },
            key_identifier_method: KeyIdMethod::Sha256,
        };
        list.signed_by(&self.issuer()).unwrap().pem().unwrap()
    }

    pub fn der(&self) -> CertificateDer<'static> {
        CertificateDer::from_pem_slice(self.pem.as_bytes()).unwrap()
    }

    fn issuer(&self) -> Issuer<'_, KeyPair> {
        Issuer::from_params(&self.params, KeyPair::from_pem(&self.key).unwrap())
    }
}

/// These certificates, with the key of the first.
pub fn chain(all: &[&Cert]) -> Issued {
    Issued { chain: all.iter().map(|cert| cert.pem.as_str()).collect(), key: all[0].key.clone() }
}

/// A block of `openssl.pem`.
pub fn from_openssl(name: &str) -> String {
    let mut blocks = include_str!("openssl.pem").split("# ");
    let block = blocks.find(|block| block.lines().next() == Some(name)).expect(name);
    block[name.len()..].to_owned()
}

/// Presents a chain without checking it.
pub fn presenting(issued: &Issued) -> Arc<SingleCertAndKey> {
    let key = provider().key_provider.load_private_key(private_key(issued.key.as_bytes()).unwrap());
    let chain = certificates(issued.chain.as_bytes()).unwrap();
    Arc::new(CertifiedKey::new(chain, key.unwrap()).into())
}

pub fn server(issued: &Issued) -> Arc<ServerConfig> {
    let builder = ServerConfig::builder_with_provider(provider());
    let builder = builder.with_safe_default_protocol_versions().unwrap();
    Arc::new(builder.with_no_client_auth().with_cert_resolver(presenting(issued)))
}

/// The client's end of a handshake, or the explanation of its failure.
pub fn shake(
    client: impl Into<Arc<ClientConfig>>,
    server: impl Into<Arc<ServerConfig>>,
    peer: Peer<'_>,
) -> Result<ClientConnection, String> {
    let mut client = ClientConnection::new(client.into(), "localhost".try_into().unwrap()).unwrap();
    let result = handshake(&mut client, &mut ServerConnection::new(server.into()).unwrap());
    result.map(|()| client).map_err(|error| explain(&error, peer).expect("an explanation"))
}

impl Folder {
    pub fn trusting(&self, file: &str) -> ClientConfig {
        crate::client("ca_file", self.path(file).to_str().unwrap()).expect("usable")
    }

    pub fn member(&self) -> crate::ClusterTls {
        let tls = beegate_config::ClusterTls { enabled: true, ..self.config.cluster.tls.clone() };
        crate::ClusterTls::load(&tls).expect("loads").expect("enabled")
    }

    /// The files of a port that requires client certificates.
    pub fn guarded(authorities: &str, lists: &str) -> Self {
        let mut folder = Self::new(&valid());
        folder.config.grpc.tls.client_certificates = ClientCertificates::Required;
        folder.write("ca.pem", authorities);
        if !lists.is_empty() {
            folder.config.grpc.tls.client_crl_file = folder.path("crl.pem").display().to_string();
            folder.write("crl.pem", lists);
        }
        folder
    }

    /// The settings of a client of this folder's port.
    pub fn caller(&self, client: &Issued) -> ClientConfig {
        let mut config = self.trusting("chain.pem");
        config.client_auth_cert_resolver = presenting(client);
        config
    }

    pub fn admits(&self, client: ClientConfig) -> Result<(), String> {
        shake(client, self.load().server_config(&[]).unwrap(), Peer::Client("grpc")).map(drop)
    }
}

/// Acceptance, or a part of the reason for a refusal.
pub type Expected = Result<(), &'static str>;

#[track_caller]
pub fn assert_outcome<T>(what: &str, found: Result<T, impl ToString>, expected: Expected) {
    match (found.map(drop).map_err(|error| error.to_string()), expected) {
        (Ok(()), Ok(())) => {}
        (Err(text), Err(part)) if text.contains(part) => {}
        (found, _) => panic!("{what}: expected {expected:?}, found {found:?}"),
    }
}
