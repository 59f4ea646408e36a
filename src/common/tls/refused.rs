//! Classifies failed handshakes.

use std::io;

/// The cause of a failed handshake.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Refused {
    /// The client's certificate is missing, unknown, expired or revoked.
    ClientCertificate,
    /// The client sent an alert, usually because it does not trust our certificate.
    Alert,
    /// The client does not speak TLS, or shares no version and cipher with us.
    Protocol,
    /// The connection broke.
    Connection,
}

/// Classifies a handshake error. Returns `None` if the client simply closed the connection, as load
/// balancers do in health checks.
pub fn refused(error: &io::Error) -> Option<Refused> {
    let Some(cause) = error.get_ref().and_then(|cause| cause.downcast_ref::<rustls::Error>())
    else {
        let closed = error.kind() == io::ErrorKind::UnexpectedEof;
        return (!closed).then_some(Refused::Connection);
    };
    Some(match cause {
        rustls::Error::InvalidCertificate(_) | rustls::Error::NoCertificatesPresented => {
            Refused::ClientCertificate
        }
        rustls::Error::AlertReceived(_) => Refused::Alert,
        _ => Refused::Protocol,
    })
}

#[cfg(test)]
mod tests {
    use rustls::{AlertDescription, CertificateError, Error};

    use super::*;

    #[test]
    fn causes_are_classified() {
        let classify = |error: Error| refused(&io::Error::new(io::ErrorKind::InvalidData, error));
        let revoked = Error::InvalidCertificate(CertificateError::Revoked);
        assert_eq!(classify(revoked), Some(Refused::ClientCertificate));
        assert_eq!(classify(Error::NoCertificatesPresented), Some(Refused::ClientCertificate));
        assert_eq!(
            classify(Error::AlertReceived(AlertDescription::UnknownCA)),
            Some(Refused::Alert)
        );
        assert_eq!(classify(Error::NoApplicationProtocol), Some(Refused::Protocol));
        assert_eq!(refused(&io::ErrorKind::ConnectionReset.into()), Some(Refused::Connection));
        assert_eq!(refused(&io::ErrorKind::UnexpectedEof.into()), None);
    }
}
