//! Variables: where they are visible, and which of them an expression reads.

pub mod decoded;
mod encoded;
pub mod references;
pub mod scope;

/// What spares a loop from converting the same long value for each of its items.
#[derive(Debug, Default)]
pub struct Caches {
    pub decoded: decoded::DecodedValues,
    pub encoded: encoded::EncodedValues,
}
