//! The header in which a gateway names the caller of a request to its embedded broker.

use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;

use beegate_model::BrokerCaller;

/// The header's name. Gateways never forward a client's header of this name.
pub const NAME: &str = "beegate-caller";

/// The header's value: JSON in base64, so that any name fits.
pub fn encode(caller: &BrokerCaller) -> String {
    URL_SAFE_NO_PAD.encode(serde_json::to_vec(caller).expect("strings and JSON always serialize"))
}

/// Reads the header's value; `None` if it is malformed.
pub fn decode(value: &[u8]) -> Option<BrokerCaller> {
    serde_json::from_slice(&URL_SAFE_NO_PAD.decode(value).ok()?).ok()
}

#[cfg(test)]
mod tests {
    use beegate_model::{Subject, Tenants};

    use super::*;

    #[test]
    fn any_name_survives_and_anything_else_is_no_caller() {
        let names = ["zürich", "x,a", "*", "", "\u{7f}\n\"'"].map(str::to_owned).to_vec();
        let caller = BrokerCaller { subject: Subject::user("é"), tenants: Tenants::Listed(names) };
        assert_eq!(decode(encode(&caller).as_bytes()), Some(caller));
        for malformed in ["", "a,b", "e30", "bnVsbA"] {
            assert_eq!(decode(malformed.as_bytes()), None, "{malformed}");
        }
    }
}
