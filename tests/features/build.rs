//! Does nothing. Without a build script, newer versions of cargo warn of the build dependencies,
//! which only turn on features for macros.

fn main() {}
