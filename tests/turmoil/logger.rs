//! Prints the log as `RUST_LOG` says, and passes the steps of idempotency keys to their simulation.

use log::{Level, LevelFilter, Log, Metadata, Record};

use crate::keys::history;

struct Logger(env_logger::Logger);

/// Whether it is a trace of the idempotency actors.
fn is_step(metadata: &Metadata<'_>) -> bool {
    metadata.level() == Level::Trace && metadata.target().starts_with("beegate_actors::idempotency")
}

impl Log for Logger {
    fn enabled(&self, metadata: &Metadata<'_>) -> bool {
        is_step(metadata) || self.0.enabled(metadata)
    }

    fn log(&self, record: &Record<'_>) {
        if is_step(record.metadata()) {
            let field = |name: &str| {
                record.key_values().get(name.into()).expect("a field of each step").to_string()
            };
            history::record(&field("gateway"), field("key"), &field("step"));
        }
        self.0.log(record);
    }

    fn flush(&self) {
        self.0.flush();
    }
}

/// Installs the logger, unless another test has done so.
pub fn install() {
    static INSTALLED: std::sync::Once = std::sync::Once::new();
    INSTALLED.call_once(|| {
        let logger = Logger(env_logger::builder().is_test(true).build());
        log::set_boxed_logger(Box::new(logger)).expect("the only logger");
        log::set_max_level(LevelFilter::Trace);
    });
}
