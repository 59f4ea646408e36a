//! Generates certificates for tests.

use rcgen::{
    BasicConstraints, CertificateParams, CertificateRevocationListParams, DnType, IsCa, Issuer,
    KeyIdMethod, KeyPair, KeyUsagePurpose, PKCS_ECDSA_P256_SHA256, PKCS_RSA_SHA256,
    RevokedCertParams, SignatureAlgorithm, date_time_ymd,
};

/// A certificate authority.
pub struct Authority {
    issuer: Issuer<'static, KeyPair>,
    name: String,
    /// The CA certificate in PEM.
    pub certificate: String,
}

/// A certificate with its key, both in PEM.
pub struct Issued {
    /// The certificate chain.
    pub chain: String,
    /// The private key.
    pub key: String,
}

impl Authority {
    /// Creates a self-signed CA with this common name.
    pub fn new(name: &str) -> Self {
        let key = KeyPair::generate().expect("a key");
        let params = authority_params(name);
        let certificate = params.self_signed(&key).expect("a certificate").pem();
        Self { issuer: Issuer::new(params, key), name: name.to_owned(), certificate }
    }

    /// The certificate of another authority as signed by this one, in PEM.
    pub fn cross_sign(&self, other: &Self) -> String {
        let signed = authority_params(&other.name).signed_by(other.issuer.key(), &self.issuer);
        signed.expect("a certificate").pem()
    }

    /// Issues a certificate for `localhost` with this common name.
    pub fn issue(&self, name: &str) -> Issued {
        self.issue_with(name, name_localhost)
    }

    /// Like [`Self::issue`], with a key on the curve P-256 instead of P-384.
    pub fn issue_p256(&self, name: &str) -> Issued {
        self.issue_for(name, &PKCS_ECDSA_P256_SHA256)
    }

    /// Like [`Self::issue`], with an RSA key of 2048 bits.
    pub fn issue_rsa(&self, name: &str) -> Issued {
        self.issue_for(name, &PKCS_RSA_SHA256)
    }

    fn issue_for(&self, name: &str, algorithm: &'static SignatureAlgorithm) -> Issued {
        let mut params = params(name);
        name_localhost(&mut params);
        self.sign(&params, &KeyPair::generate_for(algorithm).expect("a key"))
    }

    /// Returns a CRL that revokes these serial numbers.
    pub fn revoked(&self, serials: &[u64]) -> String {
        let of = |serial: &u64| RevokedCertParams {
            serial_number: (*serial).into(),
            revocation_time: date_time_ymd(2024, 1, 1),
            reason_code: None,
            invalidity_date: None,
        };
        let list = CertificateRevocationListParams {
            this_update: date_time_ymd(2024, 1, 1),
            // Already expired: a late CRL update must not lock out all clients.
            next_update: date_time_ymd(2024, 2, 1),
            crl_number: 1.into(),
            issuing_distribution_point: None,
            revoked_certs: serials.iter().map(of).collect(),
            key_identifier_method: KeyIdMethod::Sha256,
        };
        list.signed_by(&self.issuer).and_then(|list| list.pem()).expect("a list")
    }

    /// Issues a certificate with this common name and no alternative names, modified by `change`.
    pub fn issue_with(&self, name: &str, change: impl FnOnce(&mut CertificateParams)) -> Issued {
        let mut params = params(name);
        change(&mut params);
        self.sign(&params, &KeyPair::generate().expect("a key"))
    }

    fn sign(&self, params: &CertificateParams, key: &KeyPair) -> Issued {
        let certificate = params.signed_by(key, &self.issuer).expect("a certificate");
        Issued { chain: certificate.pem(), key: key.serialize_pem() }
    }
}

fn name_localhost(params: &mut CertificateParams) {
    let names = ["localhost", "127.0.0.1"].map(str::to_owned).to_vec();
    params.subject_alt_names = CertificateParams::new(names).expect("names").subject_alt_names;
}

fn authority_params(name: &str) -> CertificateParams {
    let mut params = params(name);
    params.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
    params.key_usages = vec![
        KeyUsagePurpose::KeyCertSign,
        KeyUsagePurpose::DigitalSignature,
        KeyUsagePurpose::CrlSign,
    ];
    params
}

fn params(name: &str) -> CertificateParams {
    let mut params = CertificateParams::default();
    params.distinguished_name.remove(DnType::CommonName);
    params.distinguished_name.push(DnType::CommonName, name);
    params
}
