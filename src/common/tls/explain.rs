//! Explains a refused handshake for the log, `doctor` and the commands: whose certificate it is,
//! what is wrong, and what fixes it. The texts are short, because problems quote 256 bytes.

use std::error::Error as StdError;
use std::io;

use rustls::pki_types::UnixTime;
use rustls::{AlertDescription as Alert, CertificateError, Error, PeerMisbehaved};

use super::material::{date, seconds};

const FIX: &str = " (fix: ";
const ALGORITHMS: &str = "reissue it and its issuers with RSA 2048 or P-256, and SHA-256";

/// The other end of a handshake.
#[derive(Clone, Copy, Debug)]
pub enum Peer<'a> {
    /// A client of the port with this name, such as `grpc`.
    Client(&'a str),
    /// A server, whose authorities this setting names.
    Server(&'a str),
    /// The gateway that a command calls.
    Gateway,
    /// A member of the cluster.
    Member,
}

/// The explanation, if TLS has caused `error`.
pub fn explain(error: &(dyn StdError + 'static), peer: Peer<'_>) -> Option<String> {
    let name = peer.name();
    Some(match tls_cause(error)? {
        Error::InvalidCertificate(error) => {
            format!("the {name}'s certificate {}", certificate(&error, peer))
        }
        Error::InvalidCertRevocationList(_) => advise(
            "the revocation list for the client's certificate is not validly signed",
            "put the list of its own issuer into client_crl_file",
        ),
        Error::NoCertificatesPresented => advise(
            &format!("the {name} sent no certificate"),
            &format!("give the {name} a certificate that {} trusts", peer.authorities()),
        ),
        Error::AlertReceived(
            Alert::HandshakeFailure | Alert::ProtocolVersion | Alert::InsufficientSecurity,
        )
        | Error::PeerIncompatible(_) => advise(
            &format!("the {name} shares no TLS version, cipher or kind of key with beegate"),
            "enable TLS 1.3 there, and use no certificate with an RSA-PSS key",
        ),
        // A peer that only stops waiting has refused nothing.
        Error::AlertReceived(Alert::CloseNotify | Alert::UserCanceled) => return None,
        Error::AlertReceived(alert) => format!("the {name} {}", refusal(alert, peer)),
        Error::InvalidMessage(_) => advise(
            &format!("the {name} does not speak TLS"),
            match peer {
                Peer::Gateway => "leave out --tls and `https`",
                _ => "use TLS on both sides or on neither",
            },
        ),
        Error::PeerMisbehaved(PeerMisbehaved::ServerNameMustContainOneHostName) => advise(
            &format!("the {name}'s server name (SNI) is not a host name"),
            "send it without a port",
        ),
        Error::NoApplicationProtocol => advise(
            &format!("the {name} offers no protocol of this port"),
            match peer {
                Peer::Client("grpc") => "send REST calls to the REST port, and gRPC over HTTP/2",
                _ => "make it use HTTP/2",
            },
        ),
        _ => format!("the {name} does not follow the TLS protocol"),
    })
}

/// The fix of the first explanation that `text` quotes, as a sentence.
pub fn fix_in(text: &str) -> Option<String> {
    let (fix, _) = text.split_once(FIX)?.1.split_once(')')?;
    Some(format!("To fix the TLS handshake, {fix}."))
}

fn advise(fault: &str, fix: &str) -> String {
    format!("{fault}{FIX}{fix})")
}

impl Peer<'_> {
    fn name(self) -> &'static str {
        match self {
            Self::Client(_) => "client",
            Self::Server(_) => "server",
            Self::Gateway => "gateway",
            Self::Member => "member",
        }
    }

    /// The setting that decides whether we trust it.
    fn authorities(self) -> String {
        match self {
            Self::Client(port) => format!("{port}.tls.client_ca_file"),
            Self::Server(key) => key.to_owned(),
            Self::Gateway => "--ca-file".to_owned(),
            Self::Member => "cluster.tls.certificate_chain_file".to_owned(),
        }
    }
}

fn tls_cause(error: &(dyn StdError + 'static)) -> Option<Error> {
    if let Some(found) = error.downcast_ref::<Error>() {
        return Some(found.clone());
    }
    // The source of an I/O error skips the error that it wraps.
    if let Some(wrapped) = error.downcast_ref().and_then(io::Error::get_ref) {
        return tls_cause(wrapped);
    }
    if let Some(source) = error.source() {
        return tls_cause(source);
    }
    // A server refuses our certificate after the handshake, and HTTP/2 keeps only the text of that.
    let text = error.to_string();
    let mut alerts = (0..=u8::MAX).map(|code| Error::AlertReceived(code.into()));
    alerts.find(|alert| alert.to_string() == text)
}

/// Why we refuse a peer's certificate.
fn certificate(error: &CertificateError, peer: Peer<'_>) -> String {
    use CertificateError as E;
    let key = peer.authorities();
    let date = |time: &UnixTime| date(seconds(*time));
    match error {
        E::UnknownIssuer => advise(
            "is from an unknown authority, or lacks an intermediate",
            &format!("trust the certificate or its issuer with {key}"),
        ),
        E::BadSignature => advise(
            "has a signature by an unknown key, or by RSA below 2048 bits",
            &format!("trust its real issuer with {key}, or reissue it"),
        ),
        E::ExpiredContext { not_after, .. } => advise(
            &format!("or an intermediate expired at {}", date(not_after)),
            "renew the certificate",
        ),
        E::NotValidYetContext { not_before, .. } => {
            advise(&format!("is not valid before {}", date(not_before)), "check both clocks")
        }
        E::NotValidForNameContext { expected, .. } => advise(
            &format!("is not for {}; a common name does not count", expected.to_str()),
            "call a name in the certificate's subjectAltName, or reissue it with this one",
        ),
        E::InvalidPurpose | E::InvalidPurposeContext { .. } => {
            let usage = if matches!(peer, Peer::Client(_)) { "clientAuth" } else { "serverAuth" };
            advise(
                "is for another purpose",
                &format!("reissue the certificate with extendedKeyUsage={usage}"),
            )
        }
        E::Revoked => advise("or an intermediate is revoked", "issue a new certificate"),
        E::UnknownRevocationStatus => {
            advise("has an issuer without a revocation list", "add that list to client_crl_file")
        }
        E::UnsupportedSignatureAlgorithmContext { .. }
        | E::UnsupportedSignatureAlgorithmForPublicKeyContext { .. } => {
            advise("has an unsupported signature, like SHA-1 or RSA-PSS", ALGORITHMS)
        }
        E::Other(other) => extensions(other.0.downcast_ref(), peer),
        _ => extensions(None, peer),
    }
}

/// The faults for which rustls passes on webpki's error.
fn extensions(error: Option<&webpki::Error>, peer: Peer<'_>) -> String {
    use webpki::Error as E;
    let key = peer.authorities();
    match error {
        Some(E::UnsupportedCertVersion) => advise(
            "is of X.509 version 1",
            "reissue the certificate with extensions: openssl x509 -req -extfile",
        ),
        // Listing it would let this client issue the certificates of others.
        Some(E::CaUsedAsEndEntity) if matches!(peer, Peer::Client(_)) => advise(
            "has CA:TRUE",
            &format!("use a certificate with basicConstraints=CA:FALSE that {key} trusts"),
        ),
        Some(E::CaUsedAsEndEntity) => advise(
            "has CA:TRUE, and is not listed",
            &format!(
                "trust the certificate with {key}, or reissue it with basicConstraints=CA:FALSE"
            ),
        ),
        Some(E::EndEntityUsedAsCa) => advise(
            "has an issuer that is no authority",
            &format!("trust it with {key}, or use an issuer with CA:TRUE and keyCertSign"),
        ),
        Some(E::UnsupportedCriticalExtension) => advise(
            "has an unsupported critical extension, such as policies",
            "reissue it with that extension not marked critical",
        ),
        Some(E::NameConstraintViolation | E::PathLenConstraintViolated) => advise(
            "fails the name constraints or path length of an issuer",
            &format!("trust the certificate itself with {key}"),
        ),
        _ => advise("is malformed", "inspect it with openssl x509 -text, and reissue it"),
    }
}

/// Why a peer refuses us.
fn refusal(alert: Alert, peer: Peer<'_>) -> String {
    let fault = match alert {
        Alert::CertificateRequired => "requires a client certificate",
        Alert::CertificateExpired => "refuses beegate's certificate as expired",
        Alert::CertificateRevoked => "refuses beegate's certificate as revoked",
        Alert::UnknownCA
        | Alert::BadCertificate
        | Alert::CertificateUnknown
        | Alert::UnsupportedCertificate
        | Alert::DecryptError => "refuses beegate's certificate",
        _ => return format!("has sent TLS alert {}; its log has the reason", u8::from(alert)),
    };
    let fix = match peer {
        Peer::Client(port) => &format!(
            "make the client trust {port}.tls.certificate_chain_file, and call a name in it"
        ),
        Peer::Server(_) => "let the server accept calls without a client certificate",
        Peer::Gateway => "pass a client certificate that it trusts with --cert-file and --key-file",
        Peer::Member => {
            "use a certificate from the member's authority, or cross-sign yours with it"
        }
    };
    advise(fault, fix)
}
