//! Where everything that is not pure gets its random numbers.
//!
//! Cores take a seed or a generator as input; actors and IO shells get them here, so that a
//! simulation of the whole can be repeated.

#[cfg(not(feature = "simulation"))]
pub use rand::rng;
/// Waits for several things; which of those that are ready is taken is random.
#[cfg(not(feature = "simulation"))]
pub use tokio::select;

/// Waits for several things; the first of those that are ready is taken, because tokio cannot be told
/// a seed.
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
    #[must_use]
    pub fn rng() -> Simulated {
        Simulated
    }

    /// Makes what comes next from the generator of this thread repeatable.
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
