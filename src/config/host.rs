//! Classification of listener addresses.

/// Whether only this machine reaches a listener on this host.
pub(crate) fn is_loopback(host: &str) -> bool {
    let ip = host.parse::<std::net::IpAddr>();
    host.eq_ignore_ascii_case("localhost") || ip.is_ok_and(|ip| ip.is_loopback())
}
