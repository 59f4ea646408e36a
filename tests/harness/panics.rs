//! Fails a test on a panic that a supervisor or a runtime would hide.

use std::panic::PanicHookInfo;
use std::sync::{Mutex, MutexGuard, Once};
use std::thread;

/// A panic that a test causes on purpose has this word in its message.
pub(crate) const INJECTED: &str = "injected";

fn recorded() -> MutexGuard<'static, Vec<String>> {
    static PANICS: Mutex<Vec<String>> = Mutex::new(Vec::new());
    PANICS.lock().expect("nothing panics with the lock")
}

fn record(panic: &PanicHookInfo<'_>) {
    // A failed assertion must fail only its own test, whose thread is named `module::test`.
    let on_test_thread = thread::current().name().is_some_and(|name| name.contains("::"));
    let in_test_code = panic.location().is_some_and(|at| at.file().contains("tests"));
    let text = panic.to_string();
    if !on_test_thread && !in_test_code && !text.contains(INJECTED) {
        recorded().push(text);
    }
}

/// Fails when it is dropped if the product has panicked in this process meanwhile. A thread does
/// not know its test, so tests that run at the same time fail too.
pub struct PanicCheck {
    earlier: usize,
}

impl PanicCheck {
    /// Start the gateway first, because its own hook does not pass on the panic of an actor.
    pub fn start() -> Self {
        static HOOK: Once = Once::new();
        HOOK.call_once(|| {
            let previous = std::panic::take_hook();
            std::panic::set_hook(Box::new(move |panic| {
                record(panic);
                previous(panic);
            }));
        });
        Self { earlier: recorded().len() }
    }
}

impl Drop for PanicCheck {
    fn drop(&mut self) {
        let first = recorded().get(self.earlier).cloned();
        if let Some(text) = first {
            fail(&format!("in this test or a concurrent one, the product {text}"));
        }
    }
}

/// Fails from a destructor, where a second panic would abort all tests.
pub(crate) fn fail(message: &str) {
    assert!(thread::panicking(), "{message}");
    eprintln!("{message}");
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;

    #[test]
    #[should_panic(expected = "the product panicked at")]
    fn a_panic_that_ends_only_another_thread_fails_the_test() {
        let _check = PanicCheck::start();
        assert!(thread::spawn(|| Duration::from_secs_f64(-1.0)).join().is_err());
    }
}
