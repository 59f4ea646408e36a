//! The source of random numbers for actors and IO code.
//!
//! Sans-IO cores take a seed or a generator as input. All other code uses this module, so that
//! simulations are reproducible.

#[cfg(not(feature = "simulation"))]
pub use rand::rng;
/// Waits on several branches and picks a ready one at random.
#[cfg(not(feature = "simulation"))]
pub use tokio::select;

/// Waits on several branches and picks the first ready one, because tokio's choice cannot be
/// seeded.
#[cfg(feature = "simulation")]
#[macro_export]
macro_rules! select {
    ($($branches:tt)*) => { tokio::select! { biased; $($branches)* } };
}
#[cfg(feature = "simulation")]
pub use crate::select;

#[cfg(feature = "simulation")]
pub use simulated::{Simulated, rng, seed};

#[cfg(feature = "simulation")]
mod simulated {
    use std::cell::RefCell;
    use std::convert::Infallible;

    use rand::rngs::StdRng;
    use rand::{SeedableRng as _, TryRng};

    thread_local! {
        static GENERATOR: RefCell<StdRng> = RefCell::new(rand::make_rng());
    }

    /// The generator that all simulated hosts of this thread share.
    #[derive(Clone, Copy, Debug)]
    pub struct Simulated;

    /// The generator of this thread.
    pub fn rng() -> Simulated {
        Simulated
    }

    /// Seeds this thread's generator.
    pub fn seed(seed: u64) {
        GENERATOR.set(StdRng::seed_from_u64(seed));
    }

    impl TryRng for Simulated {
        type Error = Infallible;

        fn try_next_u32(&mut self) -> Result<u32, Infallible> {
            GENERATOR.with_borrow_mut(StdRng::try_next_u32)
        }

        fn try_next_u64(&mut self) -> Result<u64, Infallible> {
            GENERATOR.with_borrow_mut(StdRng::try_next_u64)
        }

        fn try_fill_bytes(&mut self, bytes: &mut [u8]) -> Result<(), Infallible> {
            GENERATOR.with_borrow_mut(|generator| generator.try_fill_bytes(bytes))
        }
    }
}
