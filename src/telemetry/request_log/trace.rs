//! W3C Trace Context.
//!
//! As the recommendation requires, a malformed `traceparent` is ignored entirely, and for later
//! versions only the known fields are read.

use std::fmt;

/// The trace of a call.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Trace {
    /// The trace id; never 0.
    pub id: TraceId,
    /// The caller's span, if it sent one.
    pub parent: Option<SpanId>,
    /// Whether the trace is sampled, by the caller or by this gateway.
    pub sampled: bool,
}

/// A trace id.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct TraceId(pub u128);

/// A span id.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct SpanId(pub u64);

impl fmt::Display for TraceId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:032x}", self.0)
    }
}

impl fmt::Display for SpanId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:016x}", self.0)
    }
}

impl fmt::Debug for TraceId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self, f)
    }
}

impl fmt::Debug for SpanId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self, f)
    }
}

/// The headers that continue a trace elsewhere.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TraceContext {
    /// `traceparent`.
    pub traceparent: String,
    /// `tracestate`.
    pub tracestate: Option<String>,
}

impl Trace {
    /// The length of a `traceparent` header of version 0.
    pub const LENGTH: usize = 55;

    /// Parses a `traceparent` header; `None` if it is malformed.
    pub fn parse(header: &[u8]) -> Option<Self> {
        let (first, rest) = header.split_at_checked(Self::LENGTH)?;
        let [version, id, parent, flags] = fields(first)?;
        let version = hex(version)?;
        let more_allowed = version != 0 && rest.first() == Some(&b'-');
        if version == 0xff || !(rest.is_empty() || more_allowed) {
            return None;
        }
        let id = hex(id)?;
        let parent = hex(parent)?;
        let flags = hex(flags)?;
        let parent = u64::try_from(parent).ok()?;
        (id != 0 && parent != 0).then_some(Self {
            id: TraceId(id),
            parent: Some(SpanId(parent)),
            sampled: flags & 1 == 1,
        })
    }

    /// Whether a trace falls into the sampled fraction. This depends only on the id, so all
    /// gateways agree.
    pub fn is_sampled(id: TraceId, share: f64) -> bool {
        // The id's lower half is random, and a float has 53 bits of precision.
        let fraction = ((id.0 as u64) >> 11) as f64 / (1u64 << 53) as f64;
        fraction < share
    }
}

/// Splits the header into its four fixed-length fields.
fn fields(header: &[u8]) -> Option<[&[u8]; 4]> {
    let dash = |at: usize| header.get(at) == Some(&b'-');
    (dash(2) && dash(35) && dash(52)).then_some([
        header.get(..2)?,
        header.get(3..35)?,
        header.get(36..52)?,
        header.get(53..55)?,
    ])
}

/// Parses lower-case hexadecimal digits.
fn hex(digits: &[u8]) -> Option<u128> {
    digits.iter().try_fold(0, |number: u128, digit| {
        let value = match digit {
            b'0'..=b'9' => digit - b'0',
            b'a'..=b'f' => digit - b'a' + 10,
            _ => return None,
        };
        Some((number << 4) | u128::from(value))
    })
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    const GOOD: &str = "00-4bf92f3577b34da6a3ce929d0e0e4736-00f067aa0ba902b7-01";

    #[test]
    fn a_well_formed_header_is_read() {
        let trace = Trace::parse(GOOD.as_bytes()).unwrap();
        assert_eq!(trace.id.to_string(), "4bf92f3577b34da6a3ce929d0e0e4736");
        assert_eq!(trace.parent.unwrap().to_string(), "00f067aa0ba902b7");
        assert!(trace.sampled);
        let not_sampled = GOOD.replace("-01", "-02");
        assert!(!Trace::parse(not_sampled.as_bytes()).unwrap().sampled);
        let later = format!("cc{}-what-the-future-will-be-like", &GOOD[2..]);
        assert_eq!(Trace::parse(later.as_bytes()), Some(trace));
    }

    #[test]
    fn malformed_headers_are_ignored() {
        for bad in [
            "",
            &GOOD[1..],
            &GOOD[..54],
            &format!("{GOOD}-x"),
            &format!("cc{}x", &GOOD[2..]),
            &format!("ff{}", &GOOD[2..]),
            &GOOD.to_uppercase(),
            &GOOD.replace('-', "_"),
            &GOOD.replace("4bf92f3577b34da6a3ce929d0e0e4736", &"0".repeat(32)),
            &GOOD.replace("00f067aa0ba902b7", &"0".repeat(16)),
        ] {
            assert_eq!(Trace::parse(bad.as_bytes()), None, "{bad}");
        }
    }

    #[test]
    fn sampling_depends_only_on_the_id() {
        let of = |low: u64, share| Trace::is_sampled(TraceId(u128::from(low)), share);
        assert!(!of(0, 0.0) && !of(u64::MAX, 0.0) && of(0, 1.0) && of(u64::MAX, 1.0));
        assert!(of(u64::MAX / 4, 0.5) && !of(u64::MAX / 4 * 3, 0.5));
    }

    proptest! {
        #[test]
        fn ids_round_trip(id in 1u128.., parent in 1u64.., flags: u8) {
            let header = format!("00-{id:032x}-{parent:016x}-{flags:02x}");
            let trace = Trace::parse(header.as_bytes()).expect("well-formed");
            prop_assert_eq!((trace.id.0, trace.parent), (id, Some(SpanId(parent))));
            prop_assert_eq!(trace.sampled, flags & 1 == 1);
        }

        #[test]
        fn any_bytes_are_read_or_ignored(header: Vec<u8>) {
            let _whatever = Trace::parse(&header);
        }
    }
}
