//! The order in which beegate's own requests try the addresses of the cluster's REST API.

use std::sync::atomic::{AtomicUsize, Ordering::Relaxed};

use beegate_config::ApiAddress;

/// The addresses of one client, which stays with the one that has worked last.
#[derive(Debug)]
pub struct ApiFailover {
    addresses: Vec<ApiAddress>,
    /// The index of the address that is tried first.
    preferred: AtomicUsize,
}

impl ApiFailover {
    /// Begins with the first address.
    pub fn new(addresses: &[ApiAddress]) -> Self {
        Self { addresses: addresses.to_vec(), preferred: AtomicUsize::new(0) }
    }

    pub(super) fn addresses(&self) -> &[ApiAddress] {
        &self.addresses
    }

    pub(super) fn preferred(&self) -> &ApiAddress {
        &self.addresses[self.preferred.load(Relaxed)]
    }

    /// Tries each address in turn until one works.
    ///
    /// # Errors
    /// The error of each address, in the order in which they were tried.
    pub async fn run<'a, T, E, F>(&'a self, ask: impl Fn(&'a ApiAddress) -> F) -> Result<T, Vec<E>>
    where
        F: Future<Output = Result<T, E>>,
    {
        let first = self.preferred.load(Relaxed);
        let mut errors = Vec::new();
        for index in (first..self.addresses.len()).chain(0..first) {
            match ask(&self.addresses[index]).await {
                Ok(answer) => {
                    self.preferred.store(index, Relaxed);
                    return Ok(answer);
                }
                Err(error) => errors.push(error),
            }
        }
        Err(errors)
    }
}
