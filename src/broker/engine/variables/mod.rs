//! Variables: where they are visible, and which of them an expression reads.

pub mod decoded;
pub mod references;
pub mod scope;
