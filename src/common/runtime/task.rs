//! Task spawning.
//!
//! Tokio's task code is monomorphised for each future type. Boxing gives all futures one type,
//! which saves much compile time for one allocation per task.

use std::future::Future;
use std::pin::Pin;

use tokio::task::JoinHandle;

/// Spawns `task` on the current runtime.
pub fn spawn<T>(task: impl Future<Output = T> + Send + 'static) -> JoinHandle<T>
where
    T: Send + 'static,
{
    let task: Pin<Box<dyn Future<Output = T> + Send>> = Box::pin(task);
    tokio::spawn(task)
}

/// Spawns `task` on the current thread.
pub fn spawn_local<T: 'static>(task: impl Future<Output = T> + 'static) -> JoinHandle<T> {
    let task: Pin<Box<dyn Future<Output = T>>> = Box::pin(task);
    actix_rt::spawn(task)
}
