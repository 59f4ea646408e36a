//! FEEL numbers: decimals with 34 significant digits, like Java's `MathContext.DECIMAL128`.
//!
//! A number preserves its scale, so `string(2.50)` is `2.50`. Results are rounded half to even.
//! `bigdecimal` does the arithmetic; this file adds the limits and Java's rules for the scale.

use std::cmp::Ordering;
use std::fmt;
use std::hash::{Hash, Hasher};
use std::str::FromStr;

pub(crate) use bigdecimal::RoundingMode as Rounding;
use bigdecimal::num_bigint::BigInt;
use bigdecimal::{BigDecimal, Signed as _, ToPrimitive as _, Zero as _};

/// Maximum number of significant digits.
const PRECISION: i64 = 34;
/// Digits to which a power is computed before it is rounded to [`PRECISION`].
const POWER_PRECISION: i64 = PRECISION + 12;
/// Maximum magnitude of the scale. Results beyond it are out of range.
const MAX_SCALE: i64 = 6_176;
/// Maximum length of a number literal. Longer ones are slow to parse.
const MAX_LITERAL: usize = 1_000;

/// A FEEL number. Always finite.
///
/// It is stored inline rather than as a `BigDecimal`, so that values stay small and `Copy`.
#[derive(Clone, Copy)]
pub struct Number {
    /// The unscaled `i128`, as bytes, because an `i128` would align every value to 16 bytes.
    unscaled: [u8; 16],
    /// Number of digits after the decimal point.
    scale: i32,
}

/// Rounds `value` half to even if it has more than `precision` digits.
fn round(mut value: BigDecimal, precision: i64) -> Option<BigDecimal> {
    // Runs twice if rounding carries into a new digit.
    while let excess @ 1.. = value.digits() as i64 - precision {
        let scale = value.fractional_digit_count().checked_sub(excess)?;
        value = value.with_scale_round(scale, Rounding::HalfEven);
    }
    Some(value)
}

/// The exact product. `BigDecimal`'s operator would drop the scale of a factor such as `1.0`.
fn product(a: &BigDecimal, b: &BigDecimal) -> BigDecimal {
    let (a, a_scale) = a.as_bigint_and_scale();
    let (b, b_scale) = b.as_bigint_and_scale();
    BigDecimal::new(&*a * &*b, a_scale + b_scale)
}

impl Number {
    /// Zero.
    pub const ZERO: Number = Number::new(0, 0);

    const fn new(unscaled: i128, scale: i32) -> Number {
        Number { unscaled: unscaled.to_ne_bytes(), scale }
    }

    fn unscaled(self) -> i128 {
        i128::from_ne_bytes(self.unscaled)
    }

    fn big(self) -> BigDecimal {
        BigDecimal::new(self.unscaled().into(), self.scale.into())
    }

    /// Rounds `value` to [`PRECISION`] digits. Returns `None` if it is out of range.
    fn rounded(value: BigDecimal) -> Option<Number> {
        let (unscaled, scale) = round(value, PRECISION)?.into_bigint_and_scale();
        let clamped = scale.clamp(-MAX_SCALE, MAX_SCALE);
        (scale == clamped || unscaled.is_zero())
            .then_some(Number::new(unscaled.to_i128()?, clamped as i32))
    }

    fn digit_count(self) -> i64 {
        self.unscaled().unsigned_abs().checked_ilog10().map_or(1, |log| i64::from(log) + 1)
    }

    /// Whether it is serialized as an integer without any conversion.
    pub(crate) fn is_small_integer(self) -> bool {
        self.scale == 0 && i64::try_from(self.unscaled()).is_ok()
    }

    /// Number of digits before the decimal point; negative for leading zeros after it.
    fn magnitude(self) -> i64 {
        self.digit_count() - i64::from(self.scale)
    }

    /// Converts a double to the shortest decimal that identifies it. Returns `None` if it is not
    /// finite.
    pub fn from_f64(value: f64) -> Option<Number> {
        let number: Number = format!("{value:e}").parse().ok()?;
        // Java prints at least one digit after the point, with or without an exponent.
        let min_scale =
            if (-2..=7).contains(&number.magnitude()) { 1 } else { 2 - number.magnitude() };
        number.set_scale(min_scale.max(number.scale.into()), Rounding::Down)
    }

    /// The value as an integer, if it has no fraction and at most 20 digits.
    fn integer(self) -> Option<i128> {
        if self.scale == 0 || self.is_zero() {
            return Some(self.unscaled());
        }
        let value = self.big();
        ((1..=20).contains(&self.magnitude()) && value.is_integer()).then(|| value.to_i128())?
    }

    /// The value as an `i64`, if it is an integer in that range.
    pub fn as_i64(&self) -> Option<i64> {
        self.integer()?.try_into().ok()
    }

    /// The value as a `u64`, if it is an integer in that range.
    pub fn as_u64(&self) -> Option<u64> {
        self.integer()?.try_into().ok()
    }

    /// The nearest double.
    pub fn as_f64(&self) -> f64 {
        format!("{}e{}", self.unscaled(), -self.scale).parse().unwrap_or(f64::NAN)
    }

    /// The value truncated to an integer, for use as an index or a count.
    pub(crate) fn to_int(self) -> Option<i64> {
        self.set_scale(0, Rounding::Down)?.as_i64()
    }

    /// The sum, or `None` if it is out of range.
    pub fn checked_add(self, other: Number) -> Option<Number> {
        // The common case, such as a loop counter, needs neither alignment nor rounding.
        let sum = Number::new(self.unscaled() + other.unscaled(), self.scale);
        if self.scale == other.scale && sum.digit_count() <= PRECISION {
            return Some(sum);
        }
        let (coarse, fine) = if self.scale < other.scale { (self, other) } else { (other, self) };
        // Aligning scales that are far apart would build thousands of digits and round them away.
        if coarse.magnitude() + i64::from(fine.scale) > 2 * PRECISION + 2 {
            return Some(if coarse.is_zero() { fine } else { coarse });
        }
        Number::rounded(self.big() + other.big())
    }

    pub(crate) fn subtract(self, other: Number) -> Option<Number> {
        self.checked_add(other.negate())
    }

    pub(crate) fn multiply(self, other: Number) -> Option<Number> {
        Number::rounded(product(&self.big(), &other.big()))
    }

    /// Returns `None` if `other` is zero. An exact quotient gets the scale that Java gives it.
    pub(crate) fn divide(self, other: Number) -> Option<Number> {
        if other.is_zero() {
            return None;
        }
        let preferred = i64::from(self.scale - other.scale);
        // `BigDecimal`'s operator takes no precision: it computes 100 digits, one at a time.
        let shift = PRECISION + 1 + other.digit_count() - self.digit_count();
        let dividend = BigInt::from(self.unscaled()) * BigInt::from(10).pow(shift as u32);
        let quotient = &dividend / other.unscaled();
        let remainder = dividend % other.unscaled();
        if remainder.is_zero() {
            let exact = BigDecimal::new(quotient, preferred + shift).normalized();
            let scale = if self.is_zero() { preferred } else { exact.fractional_digit_count() };
            return Number::rounded(exact.with_scale(scale.max(preferred)));
        }
        // An extra digit for the remainder keeps an inexact quotient from looking like a tie.
        let quotient = &quotient * 10 + quotient.signum();
        Number::rounded(BigDecimal::new(quotient, preferred + shift + 1))
    }

    /// The remainder of a truncating division. It has the sign of the dividend.
    pub(crate) fn remainder(self, other: Number) -> Option<Number> {
        if other.is_zero() {
            return None;
        }
        // Aligning scales that are far apart would build thousands of digits.
        match u32::try_from(other.scale - self.scale) {
            Ok(shift @ 1..) => {
                let divisor = BigInt::from(other.unscaled().abs());
                let factor = BigInt::from(10).modpow(&shift.into(), &divisor);
                let rest = factor * self.unscaled() % divisor;
                Some(Number::new(rest.to_i128()?, other.scale))
            }
            _ if self.abs() < other.abs() => Some(self),
            _ => Number::rounded(self.big() % other.big()),
        }
    }

    pub(crate) fn negate(self) -> Number {
        Number::new(-self.unscaled(), self.scale)
    }

    pub(crate) fn abs(self) -> Number {
        Number::new(self.unscaled().abs(), self.scale)
    }

    pub(crate) fn is_zero(self) -> bool {
        self.unscaled() == 0
    }

    pub(crate) fn is_negative(self) -> bool {
        self.unscaled() < 0
    }

    /// Rounds to `scale` digits after the point, or pads with zeros if they fit the precision.
    /// Returns `None` if the scale is out of range.
    pub(crate) fn set_scale(self, scale: i64, rounding: Rounding) -> Option<Number> {
        if scale > MAX_SCALE {
            return None;
        }
        let scale = scale.max(-MAX_SCALE - 1);
        if !self.is_zero() && self.magnitude() + scale > PRECISION {
            return Some(self);
        }
        Number::rounded(self.big().with_scale_round(scale, rounding))
    }

    /// Integer powers are exact to the last digit. Other powers are computed with doubles.
    pub(crate) fn power(self, exponent: Number) -> Option<Number> {
        let Some(exponent) = exponent.as_i64() else {
            return Number::from_f64(self.as_f64().powf(exponent.as_f64()));
        };
        // `BigDecimal::powi` drops trailing zeros, and takes milliseconds for large exponents.
        let times = u32::try_from(exponent.unsigned_abs()).ok()?;
        let mut power = BigDecimal::from(1);
        for bit in (0..u32::BITS - times.leading_zeros()).rev() {
            power = round(product(&power, &power), POWER_PRECISION)?;
            if times >> bit & 1 == 1 {
                power = product(&power, &self.big());
            }
        }
        let power = Number::rounded(power)?;
        if exponent < 0 { Number::from(1_i64).divide(power) } else { Some(power) }
    }

    /// The steps that raising a number to this power takes.
    pub(crate) fn steps_as_exponent(self) -> usize {
        const STEPS_PER_BIT: usize = 4;
        let bits = self.as_i64().and_then(|exponent| exponent.unsigned_abs().checked_ilog2());
        bits.unwrap_or(0) as usize * STEPS_PER_BIT
    }

    /// Applies a function on doubles.
    pub(crate) fn map_f64(self, function: fn(f64) -> f64) -> Option<Number> {
        Number::from_f64(function(self.as_f64()))
    }
}

impl From<i64> for Number {
    fn from(value: i64) -> Number {
        Number::new(value.into(), 0)
    }
}

impl From<u64> for Number {
    fn from(value: u64) -> Number {
        Number::new(value.into(), 0)
    }
}

impl From<usize> for Number {
    fn from(value: usize) -> Number {
        Number::from(value as u64)
    }
}

impl FromStr for Number {
    type Err = ();

    /// Parses digits with an optional sign, decimal point and exponent.
    fn from_str(literal: &str) -> Result<Number, ()> {
        // `BigDecimal` also accepts underscores, and a sign after the point.
        let is_malformed = ["_", ".-", ".+"].iter().any(|part| literal.contains(part));
        if is_malformed || literal.len() > MAX_LITERAL {
            return Err(());
        }
        Number::rounded(literal.parse().map_err(drop)?).ok_or(())
    }
}

impl PartialEq for Number {
    fn eq(&self, other: &Number) -> bool {
        self.cmp(other) == Ordering::Equal
    }
}

impl Eq for Number {}

impl Hash for Number {
    /// Equal numbers hash alike, whatever their scale.
    fn hash<H: Hasher>(&self, state: &mut H) {
        let mut unscaled = self.unscaled();
        let mut scale = self.scale;
        while unscaled != 0 && unscaled % 10 == 0 {
            unscaled /= 10;
            scale -= 1;
        }
        (unscaled, if unscaled == 0 { 0 } else { scale }).hash(state);
    }
}

impl PartialOrd for Number {
    fn partial_cmp(&self, other: &Number) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

impl Ord for Number {
    fn cmp(&self, other: &Number) -> Ordering {
        if self.scale == other.scale {
            return self.unscaled().cmp(&other.unscaled());
        }
        // A number that overflows when it is aligned is further from zero than any other.
        let aligned = |number: &Number| {
            let shift = self.scale.max(other.scale).abs_diff(number.scale);
            number.unscaled().saturating_mul(10_i128.saturating_pow(shift.min(39)))
        };
        aligned(self).cmp(&aligned(other))
    }
}

impl fmt::Display for Number {
    /// Formats like Java's `BigDecimal.toString`.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.scale == 0 {
            return write!(f, "{}", self.unscaled());
        }
        let exponent = self.magnitude() - 1;
        if self.scale >= 0 && exponent >= -6 {
            return self.big().write_plain_string(f);
        }
        BigDecimal::new(self.unscaled().into(), self.digit_count() - 1).write_plain_string(f)?;
        write!(f, "E{exponent:+}")
    }
}

impl fmt::Debug for Number {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self, f)
    }
}
