//! Notices when no member has reached this one, because it was frozen or its network had stalled.
//!
//! Left alone, members may not call a healthy gateway for 10 s. So a silence is evidence only because
//! the membership's driver asks brokers for a probe during it. This module does no I/O.

use std::time::{Duration, Instant};

/// Brokers are asked to call after this much silence, one at each check.
const QUIET: Duration = Duration::from_millis(1_500);
pub(crate) const CHECK_INTERVAL: Duration = Duration::from_millis(500);
/// This much silence is a stall. A broker waits 5 s for the response to a push.
const SILENCE_MIN: Duration = Duration::from_secs(4);
/// TCP doubles its pauses, so old requests still arrive this long after a stall.
const RECOVERY: Duration = Duration::from_secs(15);

/// The gaps between the requests of members.
#[derive(Debug, Default)]
pub(crate) struct Silence {
    last_request: Option<Instant>,
    stall: Option<Stall>,
}

#[derive(Clone, Copy, Debug)]
struct Stall {
    began: Instant,
    ended: Instant,
}

impl Silence {
    /// Records a request from any member.
    pub(crate) fn heard(&mut self, now: Instant) {
        if let Some(last) = self.last_request.replace(now)
            && now - last >= SILENCE_MIN
        {
            // Connections recover one by one, so one stall can cause several silences.
            let began = self.recent_stall(last).unwrap_or(last);
            self.stall = Some(Stall { began, ended: now });
        }
    }

    /// Whether a member must call soon, or else this silence counts as a stall.
    pub(crate) fn needs_call(&self, now: Instant) -> bool {
        self.last_request.is_some_and(|last| (QUIET..SILENCE_MIN).contains(&(now - last)))
    }

    /// When a stall began, if requests that it has delayed may still arrive.
    pub(crate) fn recent_stall(&self, now: Instant) -> Option<Instant> {
        let stall = self.stall?;
        (now < stall.ended + RECOVERY).then_some(stall.began)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The second in which a stall began, after requests in these seconds.
    fn stall(requests: impl IntoIterator<Item = u64>) -> Option<u64> {
        let start = Instant::now();
        let mut silence = Silence::default();
        let mut now = start;
        for second in requests {
            now = start + Duration::from_secs(second);
            silence.heard(now);
        }
        Some((silence.recent_stall(now)? - start).as_secs())
    }

    #[test]
    fn a_cold_start_and_short_gaps_are_no_stall() {
        assert_eq!(stall([60, 63, 66, 67]), None);
    }

    #[test]
    fn a_stall_counts_for_fifteen_seconds_after_its_end() {
        assert_eq!(stall([1, 5]), Some(1));
        assert_eq!(stall([1].into_iter().chain(8..=22)), Some(1));
        assert_eq!(stall([1].into_iter().chain(8..=23)), None);
    }

    #[test]
    fn silences_in_close_succession_are_one_stall() {
        assert_eq!(stall([1, 8, 9, 14]), Some(1));
        assert_eq!(stall([1].into_iter().chain(8..=30).chain([40])), Some(30));
    }

    #[test]
    fn brokers_are_asked_to_call_only_until_the_silence_is_a_stall() {
        let start = Instant::now();
        let mut silence = Silence::default();
        silence.heard(start);
        let after = |seconds| silence.needs_call(start + Duration::from_secs(seconds));
        assert_eq!([1, 2, 3, 4].map(after), [false, true, true, false]);
    }
}
