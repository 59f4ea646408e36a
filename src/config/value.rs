//! Durations and sizes as text.

/// The warning for a bare number that is implausibly small in `unit`, which it is read in.
pub fn lacks_unit(text: &str, unit: &str) -> Option<String> {
    let number = text.trim().parse().ok().filter(|number: &u16| (1..1000).contains(number))?;
    Some(format!("{number} means {number}{unit}; write the unit that you mean"))
}

pub(super) mod duration {
    //! `250ms`, `15s`, `5m`, `1h`, `1d`, or ISO 8601 (`PT15S`, `P7D`).

    use std::time::Duration;

    use serde::{Deserialize, Deserializer, Serializer, de};

    /// Parses a duration such as `250ms` or `PT15S`.
    ///
    /// # Errors
    /// A message that says why it is not a duration.
    pub fn parse(text: &str) -> Result<Duration, String> {
        let text = text.trim();
        if text.starts_with(['P', 'p', '+', '-']) {
            let invalid = |error| format!("`{text}` is not a duration: {error}");
            let span: jiff::Span = text.parse().map_err(invalid)?;
            if span.get_years() != 0 || span.get_months() != 0 {
                return Err(format!("`{text}` has no fixed length; use days, as in `P30D`"));
            }
            let span =
                span.to_duration(jiff::SpanRelativeTo::days_are_24_hours()).map_err(invalid)?;
            return Duration::try_from(span)
                .map_err(|_| format!("`{text}` is negative; a duration must not be"));
        }
        let digits = text.find(|c: char| !c.is_ascii_digit()).unwrap_or(text.len());
        let (number, unit) = text.split_at(digits);
        let number: u64 =
            number.parse().map_err(|_| format!("`{text}` is not a duration like `15s`"))?;
        match unit.trim() {
            "ns" => Ok(Duration::from_nanos(number)),
            "us" => Ok(Duration::from_micros(number)),
            "" | "ms" => Ok(Duration::from_millis(number)),
            "s" => Ok(Duration::from_secs(number)),
            "m" => Ok(Duration::from_secs(number.saturating_mul(60))),
            "h" => Ok(Duration::from_secs(number.saturating_mul(3600))),
            "d" => Ok(Duration::from_secs(number.saturating_mul(86400))),
            other => Err(format!("unknown unit `{other}`; known: ns, us, ms, s, m, h, d")),
        }
    }

    pub(crate) fn serialize<S: Serializer>(value: &Duration, to: S) -> Result<S::Ok, S::Error> {
        let millis = value.as_millis();
        if !value.subsec_nanos().is_multiple_of(1_000_000) {
            to.serialize_str(&format!("{}ns", value.as_nanos()))
        } else if millis.is_multiple_of(1000) {
            to.serialize_str(&format!("{}s", millis / 1000))
        } else {
            to.serialize_str(&format!("{millis}ms"))
        }
    }

    pub(crate) fn deserialize<'de, D: Deserializer<'de>>(from: D) -> Result<Duration, D::Error> {
        /// People write huge numbers for "never", which would overflow when added to a time.
        const CENTURY: Duration = Duration::from_secs(100 * 365 * 86_400);
        let text = String::deserialize(from)?;
        Ok(parse(&text).map_err(de::Error::custom)?.min(CENTURY))
    }
}

pub(super) mod size {
    //! `4MB`, `64KB`, in powers of 1024; a bare number is bytes.

    use parse_size::{ByteSuffix, Config};
    use serde::{Deserialize, Deserializer, Serializer, de};

    /// Without the `B`, the duration `5m` and the release `8.10` would be sizes.
    const WITH_UNIT: Config = Config::new().with_binary().with_byte_suffix(ByteSuffix::Require);

    pub(crate) fn parse(text: &str) -> Result<usize, String> {
        let text = text.trim();
        let bytes = text.parse().or_else(|_| WITH_UNIT.parse_size(text));
        let bytes = bytes.ok().and_then(|bytes| usize::try_from(bytes).ok());
        bytes.ok_or_else(|| format!("`{text}` is not a size like `64KB`, `4MB` or `1GB`"))
    }

    pub(crate) fn serialize<S: Serializer>(value: &usize, to: S) -> Result<S::Ok, S::Error> {
        for (shift, unit) in [(30, "GB"), (20, "MB"), (10, "KB")] {
            if *value > 0 && value.is_multiple_of(1 << shift) {
                return to.serialize_str(&format!("{}{unit}", value >> shift));
            }
        }
        to.serialize_str(&format!("{value}B"))
    }

    pub(crate) fn deserialize<'de, D: Deserializer<'de>>(from: D) -> Result<usize, D::Error> {
        let text = String::deserialize(from)?;
        parse(&text).map_err(de::Error::custom)
    }
}

#[cfg(test)]
mod tests {
    use super::size;

    #[test]
    fn sizes_are_in_powers_of_1024() {
        for (text, bytes) in [
            ("0", 0),
            ("4194304", 4_194_304),
            ("512B", 512),
            ("64KB", 65_536),
            (" 64 kb ", 65_536),
            ("4MB", 4_194_304),
            ("4MiB", 4_194_304),
            ("1.5MB", 1_572_864),
            ("1GB", 1_073_741_824),
            ("1TB", 1_099_511_627_776),
            ("18446744073709551615B", usize::MAX),
        ] {
            assert_eq!(size::parse(text), Ok(bytes), "{text}");
        }
        for text in ["", "MB", "-1", "-1MB", "5m", "8.10", "1,5MB", "4XB", "16777216TB"] {
            let refusal = format!("`{text}` is not a size like `64KB`, `4MB` or `1GB`");
            assert_eq!(size::parse(text), Err(refusal));
        }
    }
}
