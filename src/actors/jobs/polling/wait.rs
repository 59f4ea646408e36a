//! The wait time of a poll.

use beegate_config::LongPolling;
use beegate_jobs::long_poll::Wait;
use beegate_model::Millis;
use beegate_runtime::clock::whole_millis;

/// Interprets a request timeout: 0 is the configured time, and a negative value disables waiting
/// (command-api §4.4).
pub(super) fn wait(config: &LongPolling, request_timeout_ms: i64) -> Wait {
    match request_timeout_ms {
        _ if !config.enabled => Wait::Never,
        0 => Wait::For(Millis(whole_millis(config.timeout))),
        millis if millis < 0 => Wait::Never,
        millis => Wait::For(Millis(millis)),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use beegate_config::Config;

    #[test]
    fn timeouts_are_interpreted_like_in_the_jvm_gateway() {
        let mut config = Config::defaults().long_polling;
        assert_eq!(wait(&config, 0), Wait::For(Millis(10_000)));
        assert_eq!(wait(&config, 700), Wait::For(Millis(700)));
        assert_eq!(wait(&config, i64::MAX), Wait::For(Millis(i64::MAX)));
        assert_eq!((wait(&config, -1), wait(&config, i64::MIN)), (Wait::Never, Wait::Never));
        config.enabled = false;
        assert_eq!((wait(&config, 0), wait(&config, 700)), (Wait::Never, Wait::Never));
    }
}
