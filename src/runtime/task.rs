//! Starts tasks.
//!
//! The runtime's code for a task is compiled anew for each type of future. Boxed, all have one type: much
//! less is compiled, for one allocation a task.

use std::future::Future;
use std::pin::Pin;

use tokio::task::JoinHandle;

/// Polls `task` on this runtime until it is ready.
pub fn spawn<T>(task: impl Future<Output = T> + Send + 'static) -> JoinHandle<T>
where
    T: Send + 'static,
{
    let task: Pin<Box<dyn Future<Output = T> + Send>> = Box::pin(task);
    tokio::spawn(task)
}

/// Polls `task` on this thread until it is ready.
pub fn spawn_here<T: 'static>(task: impl Future<Output = T> + 'static) -> JoinHandle<T> {
    let task: Pin<Box<dyn Future<Output = T>>> = Box::pin(task);
    actix_rt::spawn(task)
}
