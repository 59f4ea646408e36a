//! Counts frames that cost the server work and carry no call, and says when it is too much.
//!
//! Each kind has a bucket of tokens: so many a second, ten times as many at once. Pings have either
//! such a bucket, or exactly the rule of the JVM gateway (gateway-behaviour §1): a ping sooner than
//! `grpc.min_keep_alive_interval` after the last one that was not, or without a call sooner than two
//! hours, is a strike; the third is the end. In both ways pings count anew after the server sent headers or
//! data, for that is what clients measure their bandwidth with.

use std::time::Duration;

use super::frames::{FrameHead, kind};
use beegate_config::{Abuse, Compatibility, Grpc, PingPolicy};
use beegate_metrics::connections::Reason;

/// Strikes that the JVM gateway forgives.
const STRIKES_FORGIVEN: u32 = 2;
/// How often it allows pings without a call.
const WITHOUT_CALLS: Duration = Duration::from_secs(2 * 60 * 60);
/// Seconds of a rate that may come at once.
const BURST: u64 = 10;
/// A call that was open for so long may be given up without being counted: clients that end close all
/// their polls at once.
const OLD: Duration = Duration::from_secs(1);

/// What a connection may send.
#[derive(Clone, Debug)]
pub struct Allowance {
    pings: Pings,
    settings: u32,
    resets: u32,
    continuations: u32,
    window_updates: u32,
    others: u32,
}

#[derive(Clone, Copy, Debug)]
enum Pings {
    /// So many a second; 0: any number.
    Rate(u32),
    /// As the JVM gateway counts, with this interval.
    Strict(Duration),
}

impl Allowance {
    /// What the configuration allows clients of gRPC.
    #[must_use]
    pub fn new(grpc: &Grpc, abuse: &Abuse, compatibility: Compatibility) -> Self {
        let pings = match grpc.ping_policy {
            PingPolicy::Off => Pings::Rate(0),
            PingPolicy::Tolerant if !compatibility.exact => Pings::Rate(abuse.pings),
            PingPolicy::Tolerant | PingPolicy::Strict => {
                Pings::Strict(grpc.min_keep_alive_interval)
            }
        };
        Self::with(pings, abuse)
    }

    /// What the configuration allows clients of REST: the JVM gateway has no rule for their pings.
    #[must_use]
    pub fn of_rest(abuse: &Abuse) -> Self {
        Self::with(Pings::Rate(abuse.pings), abuse)
    }

    fn with(pings: Pings, abuse: &Abuse) -> Self {
        Self {
            pings,
            settings: abuse.settings,
            resets: abuse.resets,
            continuations: abuse.continuations,
            window_updates: abuse.window_updates,
            others: abuse.other_frames,
        }
    }
}

/// Tokens: `rate` a second, at most ten seconds' worth. A rate of 0 has no end.
#[derive(Clone, Copy, Debug)]
struct Bucket {
    rate: u64,
    /// Thousandths of a token.
    left: u64,
    at: Duration,
}

impl Bucket {
    fn full(rate: u32) -> Self {
        let rate = u64::from(rate);
        Self { rate, left: rate * BURST * 1000, at: Duration::ZERO }
    }

    fn refill(&mut self) {
        self.left = self.rate * BURST * 1000;
    }

    fn take(&mut self, now: Duration) -> bool {
        if self.rate == 0 {
            return true;
        }
        let passed = now.saturating_sub(self.at).as_millis();
        let passed = u64::try_from(passed).unwrap_or(u64::MAX);
        // What is left of a millisecond counts the next time.
        self.at += Duration::from_millis(passed);
        let gained = passed.saturating_mul(self.rate);
        self.left = self.left.saturating_add(gained).min(self.rate * BURST * 1000);
        let enough = self.left >= 1000;
        if enough {
            self.left -= 1000;
        }
        enough
    }
}

/// Which calls are old, by their numbers, which grow.
#[derive(Clone, Copy, Debug, Default)]
struct Ages {
    highest: u32,
    opened: Duration,
    /// Calls up to the first number are old; those up to the second will be next.
    marks: (u32, u32),
    marked: Duration,
    /// Calls that were opened and not given up. One can be given up but once.
    open: u64,
}

impl Ages {
    fn open(&mut self, stream: u32, now: Duration) {
        if stream <= self.highest {
            return;
        }
        if now >= self.marked + OLD {
            self.marks = (self.marks.1, self.highest);
            self.marked = now;
        }
        (self.highest, self.opened) = (stream, now);
        self.open += 1;
    }

    /// The client gives a call up; whether it is an old one.
    fn give_up(&mut self, stream: u32, now: Duration) -> bool {
        let was_open = self.open > 0 && stream <= self.highest;
        self.open = self.open.saturating_sub(1);
        was_open && (stream <= self.marks.0 || now >= self.opened + OLD)
    }
}

/// What one connection did. Times are since it was accepted.
#[derive(Clone, Debug)]
pub struct FloodWatch {
    strict_pings: Option<Duration>,
    pings: Bucket,
    last_ping: Duration,
    strikes: u32,
    settings: Bucket,
    ages: Ages,
    resets: Bucket,
    continuations: Bucket,
    window_updates: Bucket,
    others: Bucket,
}

impl FloodWatch {
    /// Nothing yet.
    #[must_use]
    pub fn new(allowance: &Allowance) -> Self {
        let (strict_pings, rate) = match allowance.pings {
            Pings::Rate(rate) => (None, rate),
            Pings::Strict(interval) => (Some(interval), 0),
        };
        Self {
            strict_pings,
            pings: Bucket::full(rate),
            last_ping: Duration::ZERO,
            strikes: 0,
            settings: Bucket::full(allowance.settings),
            ages: Ages::default(),
            resets: Bucket::full(allowance.resets),
            continuations: Bucket::full(allowance.continuations),
            window_updates: Bucket::full(allowance.window_updates),
            others: Bucket::full(allowance.others),
        }
    }

    /// The client sent a frame while `calls` were open. Gives back why it was one too many.
    pub fn received(&mut self, frame: FrameHead, calls: usize, now: Duration) -> Option<Reason> {
        let (bucket, reason) = match frame.kind {
            // It carries nothing, costs no window, and h2 0.3, below REST, keeps each one.
            kind::DATA if frame.length == 0 && !frame.ends_stream() => {
                (&mut self.others, Reason::TooManyFrames)
            }
            kind::DATA => return None,
            kind::HEADERS => {
                self.ages.open(frame.stream, now);
                return None;
            }
            kind::RST_STREAM if self.ages.give_up(frame.stream, now) => return None,
            kind::PING if !frame.is_ack() => {
                return (!self.ping(calls, now)).then_some(Reason::TooManyPings);
            }
            // Answers are counted, too: nobody has to have asked.
            kind::PING | kind::SETTINGS => (&mut self.settings, Reason::TooManySettings),
            kind::RST_STREAM => (&mut self.resets, Reason::TooManyResets),
            kind::CONTINUATION => (&mut self.continuations, Reason::TooManyContinuations),
            kind::WINDOW_UPDATE => (&mut self.window_updates, Reason::TooManyWindowUpdates),
            _ => (&mut self.others, Reason::TooManyFrames),
        };
        (!bucket.take(now)).then_some(reason)
    }

    fn ping(&mut self, calls: usize, now: Duration) -> bool {
        let Some(interval) = self.strict_pings else { return self.pings.take(now) };
        let pause = if calls > 0 { interval } else { WITHOUT_CALLS };
        if now >= self.last_ping + pause {
            self.last_ping = now;
            return true;
        }
        self.strikes += 1;
        self.strikes <= STRIKES_FORGIVEN
    }

    /// The server sent a frame.
    pub fn sent(&mut self, frame: FrameHead) {
        if matches!(frame.kind, kind::HEADERS | kind::DATA) {
            (self.strikes, self.last_ping) = (0, Duration::ZERO);
            self.pings.refill();
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use beegate_config::Config;

    fn head(kind: u8) -> FrameHead {
        FrameHead { length: 0, kind, flags: 0, stream: 0 }
    }

    fn watch(change: impl FnOnce(&mut Config)) -> FloodWatch {
        let mut config = Config::defaults();
        change(&mut config);
        FloodWatch::new(&Allowance::new(&config.grpc, &config.abuse, config.compatibility))
    }

    fn strict() -> FloodWatch {
        watch(|config| config.grpc.ping_policy = PingPolicy::Strict)
    }

    /// Sends frames of a kind at this pace; how many pass before the end.
    fn until_closed(watch: &mut FloodWatch, kind: u8, every_ms: u64, most: u64) -> Option<u64> {
        (0..most)
            .find(|n| watch.received(head(kind), 1, Duration::from_millis(n * every_ms)).is_some())
    }

    #[test]
    fn tolerant_pings_may_come_every_second_for_good() {
        assert_eq!(until_closed(&mut watch(|_| ()), kind::PING, 1000, 100_000), None);
        // A tenth of a second apart: ten at once, and one more for each second.
        assert_eq!(until_closed(&mut watch(|_| ()), kind::PING, 100, 100), Some(11));
        let off = |config: &mut Config| config.grpc.ping_policy = PingPolicy::Off;
        assert_eq!(until_closed(&mut watch(off), kind::PING, 0, 100_000), None);
        let exact = |config: &mut Config| config.compatibility.exact = true;
        assert_eq!(until_closed(&mut watch(exact), kind::PING, 1000, 100), Some(2));
    }

    #[test]
    fn strict_pings_are_counted_as_by_the_jvm_gateway() {
        // gateway-behaviour §1: pings every second are cut off with the third.
        assert_eq!(until_closed(&mut strict(), kind::PING, 1000, 100), Some(2));
        let mut calm = strict();
        let ping = |watch: &mut FloodWatch, calls, secs| {
            watch.received(head(kind::PING), calls, Duration::from_secs(secs)).is_none()
        };
        assert!((1..100).all(|n| ping(&mut calm, 1, n * 30)), "every 30 s with a call");
        // Without a call once in two hours.
        let mut idle = strict();
        assert!([45, 90].iter().all(|at| ping(&mut idle, 0, *at)));
        assert!(!ping(&mut idle, 0, 135));
        let mut rare = strict();
        assert!((1..10).all(|n| ping(&mut rare, 0, n * 7200)));
    }

    #[test]
    fn answers_wipe_out_strikes() {
        let mut strict = strict();
        for second in 40..400 {
            let at = Duration::from_secs(second);
            assert_eq!(strict.received(head(kind::PING), 1, at), None, "{second}");
            strict.sent(head(kind::DATA));
        }
        let mut tolerant = watch(|_| ());
        for _ in 0..1000 {
            assert_eq!(tolerant.received(head(kind::PING), 1, Duration::ZERO), None);
            tolerant.sent(head(kind::HEADERS));
        }
        tolerant.sent(head(kind::SETTINGS));
        assert_eq!(until_closed(&mut tolerant, kind::PING, 0, 100), Some(10));
    }

    #[test]
    fn every_kind_has_its_limit_and_its_off_switch() {
        let closed = |kind, most| until_closed(&mut watch(|_| ()), kind, 0, most);
        assert_eq!(closed(kind::SETTINGS, 1000), Some(100));
        assert_eq!(closed(kind::RST_STREAM, 20_000), Some(10_000));
        assert_eq!(closed(kind::CONTINUATION, 10_000), Some(1000));
        assert_eq!(closed(kind::WINDOW_UPDATE, 200_000), Some(100_000));
        for other in [2, 7, 10, 255] {
            assert_eq!(closed(other, 10_000), Some(1000), "{other}");
        }
        assert_eq!(closed(kind::DATA, 10_000), Some(1000), "empty ones that end nothing");
        assert_eq!(closed(kind::HEADERS, 200_000), None);
        let mut free = watch(|_| ());
        for (length, flags) in [(1, 0), (0, 1)].into_iter().cycle().take(200_000) {
            let data = FrameHead { length, kind: kind::DATA, flags, stream: 1 };
            assert_eq!(free.received(data, 1, Duration::ZERO), None);
        }
        let all = |config: &mut Config| {
            let abuse = &mut config.abuse;
            (abuse.settings, abuse.resets, abuse.continuations) = (0, 0, 0);
            (abuse.window_updates, abuse.other_frames) = (0, 0);
        };
        for off in 2..=10 {
            let closed = until_closed(&mut watch(all), off, 0, 200_000);
            assert_eq!(closed.is_some(), off == kind::PING, "{off}");
        }
    }

    /// Opens calls and gives them up after a while; how many pass before the end.
    fn given_up(calls: u32, after: Duration, rounds: u32) -> Result<(), u32> {
        let mut watch = watch(|_| ());
        for round in 0..rounds {
            let now = after * round;
            let streams = (0..calls).map(|n| 2 * (round * calls + n) + 1);
            for stream in streams.clone() {
                let open = FrameHead { stream, ..head(kind::HEADERS) };
                assert_eq!(watch.received(open, 1, now), None);
            }
            for stream in streams {
                let reset = FrameHead { stream, ..head(kind::RST_STREAM) };
                if watch.received(reset, 1, now + after).is_some() {
                    return Err(round);
                }
            }
        }
        Ok(())
    }

    #[test]
    fn clients_may_close_all_their_polls_and_miss_deadlines_but_not_rush() {
        assert_eq!(
            given_up(20_000, Duration::from_secs(1), 100),
            Ok(()),
            "polls of a client that ends"
        );
        assert_eq!(given_up(500, Duration::from_millis(500), 1_000), Ok(()), "short deadlines");
        assert_eq!(given_up(100, Duration::from_millis(1), 1_000), Err(101), "a rapid reset");
        // Each call can be given up once.
        let mut watch = watch(|_| ());
        watch.received(FrameHead { stream: 1, ..head(kind::HEADERS) }, 1, Duration::ZERO);
        let reset = FrameHead { stream: 1, ..head(kind::RST_STREAM) };
        let late = Duration::from_secs(60);
        let passed = (0..20_000).find(|_| watch.received(reset, 0, late).is_some());
        assert_eq!(passed, Some(10_001));
    }

    #[test]
    fn answers_to_questions_nobody_asked_are_counted() {
        let mut watch = watch(|_| ());
        let ack = FrameHead { length: 8, kind: kind::PING, flags: 1, stream: 0 };
        let one_too_many = (0..1000).find(|_| watch.received(ack, 0, Duration::ZERO).is_some());
        assert_eq!(one_too_many, Some(100));
    }

    #[test]
    fn tokens_are_not_lost_to_rounding() {
        // Half a millisecond apart: a token every 2 ms pays for a quarter of them.
        let mut bucket = Bucket::full(500);
        let taken = (0..100_000u64).filter(|n| bucket.take(Duration::from_micros(n * 500))).count();
        assert!((29_990..=30_010).contains(&taken), "{taken}: 5,000 and 50 s of 500");
    }
}
