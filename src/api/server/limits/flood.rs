//! Rate limits for HTTP/2 frames that cost the server work but carry no call.
//!
//! Each frame type has a token bucket with a burst of ten times its rate. Pings use either a bucket
//! or the JVM gateway's exact rule (gateway-behaviour §1): a ping is a strike if it comes sooner
//! than `grpc.min_keep_alive_interval` after the last valid one, or sooner than two hours without
//! an open call, and the third strike closes the connection. Either way the count resets when the
//! server sends headers or data, because clients then ping to estimate bandwidth.

use std::time::Duration;

use super::frames::{FrameHead, kind};
use beegate_config::{Abuse, Compatibility, Grpc, PingPolicy};
use beegate_metrics::connections::Reason;
use beegate_model::token_bucket::{Rate, TokenBucket};

/// How many strikes the JVM gateway tolerates.
const STRIKES_MAX: u32 = 2;
/// Its minimum ping interval without an open call.
const WITHOUT_CALLS: Duration = Duration::from_secs(2 * 60 * 60);
/// The burst size, in seconds of the rate.
const BURST: u32 = 10;
/// Resetting a call of this age is not counted, because a client that shuts down cancels all its
/// polls at once.
const OLD: Duration = Duration::from_secs(1);
/// Below this length, a padded DATA frame may hold more padding than data.
const MOSTLY_PADDING: usize = 512;
/// Below this length, a buffered DATA frame takes several times the memory of its data.
pub const TINY: usize = 64;
/// How many tiny frames a connection may have that no call has read. They take about 4 MiB.
const UNREAD_TINY_MAX: u32 = 32_000;
/// How many further ones count as one frame.
const TINY_AS_ONE: u32 = 16;

/// The frame rates that a connection may send.
#[derive(Clone, Debug)]
pub struct Allowance {
    pings: Pings,
    settings: u32,
    resets: u32,
    continuations: u32,
    window_updates: u32,
    others: u32,
    /// Whether small DATA frames count. h2 0.3, which REST uses, buffers each frame apart, and
    /// charges the window neither for that nor for padding. gRPC's library has its own limit.
    counts_small: bool,
}

#[derive(Clone, Copy, Debug)]
enum Pings {
    /// Pings per second; 0 is unlimited.
    Rate(u32),
    /// The JVM gateway's rule, with this interval.
    Strict(Duration),
}

impl Allowance {
    /// The configured rates for gRPC.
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

    /// The configured rates for REST. The JVM gateway has no ping rule there.
    pub fn of_rest(abuse: &Abuse) -> Self {
        Self { counts_small: true, ..Self::with(Pings::Rate(abuse.pings), abuse) }
    }

    fn with(pings: Pings, abuse: &Abuse) -> Self {
        Self {
            pings,
            settings: abuse.settings,
            resets: abuse.resets,
            continuations: abuse.continuations,
            window_updates: abuse.window_updates,
            others: abuse.other_frames,
            counts_small: false,
        }
    }
}

/// The limit of one frame type, in frames per second. A rate of 0 is unlimited.
#[derive(Debug)]
struct FrameLimit {
    rate: u32,
    bucket: TokenBucket,
}

impl FrameLimit {
    fn new(rate: u32) -> Self {
        Self { rate, bucket: TokenBucket::default() }
    }

    fn take(&self, now: Duration) -> bool {
        let burst = self.rate.saturating_mul(BURST);
        self.rate == 0 || self.bucket.take(Rate::new(self.rate, burst), now).is_ok()
    }
}

/// Estimates which calls are old from their increasing stream ids.
#[derive(Clone, Copy, Debug, Default)]
struct Ages {
    highest: u32,
    opened: Duration,
    /// Streams up to the first id are old; those up to the second become old next.
    marks: (u32, u32),
    marked: Duration,
    /// Calls that were opened and not reset. Each may be reset only once.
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

    /// Records a reset, and returns whether the call is old.
    fn reset(&mut self, stream: u32, now: Duration) -> bool {
        let was_open = self.open > 0 && stream <= self.highest;
        self.open = self.open.saturating_sub(1);
        was_open && (stream <= self.marks.0 || now >= self.opened + OLD)
    }
}

/// The rate limiters of one connection. Times are ages of the connection.
#[derive(Debug)]
pub struct FloodWatch {
    strict_pings: Option<Duration>,
    pings: FrameLimit,
    last_ping: Duration,
    strikes: u32,
    settings: FrameLimit,
    ages: Ages,
    resets: FrameLimit,
    continuations: FrameLimit,
    window_updates: FrameLimit,
    others: FrameLimit,
    counts_small: bool,
    unread_tiny: u32,
}

impl FloodWatch {
    /// Starts with full buckets.
    pub fn new(allowance: &Allowance) -> Self {
        let (strict_pings, rate) = match allowance.pings {
            Pings::Rate(rate) => (None, rate),
            Pings::Strict(interval) => (Some(interval), 0),
        };
        Self {
            strict_pings,
            pings: FrameLimit::new(rate),
            last_ping: Duration::ZERO,
            strikes: 0,
            settings: FrameLimit::new(allowance.settings),
            ages: Ages::default(),
            resets: FrameLimit::new(allowance.resets),
            continuations: FrameLimit::new(allowance.continuations),
            window_updates: FrameLimit::new(allowance.window_updates),
            others: FrameLimit::new(allowance.others),
            counts_small: allowance.counts_small,
            unread_tiny: 0,
        }
    }

    /// Records a frame from the client, with `calls` open. Returns the limit that it exceeds, if
    /// any.
    pub fn received(&mut self, frame: FrameHead, calls: usize, now: Duration) -> Option<Reason> {
        let (bucket, reason) = match frame.kind {
            // It uses no flow-control window, and h2 0.3, which REST uses, buffers each one.
            kind::DATA if !frame.ends_stream() && self.counts_as_empty(frame) => {
                (&self.others, Reason::TooManyFrames)
            }
            kind::DATA => return None,
            kind::HEADERS => {
                self.ages.open(frame.stream, now);
                return None;
            }
            kind::RST_STREAM if self.ages.reset(frame.stream, now) => return None,
            kind::PING if !frame.is_ack() => {
                return (!self.ping(calls, now)).then_some(Reason::TooManyPings);
            }
            // Acks count too, because they may be unsolicited.
            kind::PING | kind::SETTINGS => (&self.settings, Reason::TooManySettings),
            kind::RST_STREAM => (&self.resets, Reason::TooManyResets),
            kind::CONTINUATION => (&self.continuations, Reason::TooManyContinuations),
            kind::WINDOW_UPDATE => (&self.window_updates, Reason::TooManyWindowUpdates),
            _ => (&self.others, Reason::TooManyFrames),
        };
        (!bucket.take(now)).then_some(reason)
    }

    fn counts_as_empty(&mut self, data: FrameHead) -> bool {
        if data.length == 0 || !self.counts_small {
            return data.length == 0;
        }
        if data.is_padded() {
            return data.length < MOSTLY_PADDING;
        }
        data.length < TINY && self.count_tiny()
    }

    /// Records a tiny frame, and returns whether it counts.
    fn count_tiny(&mut self) -> bool {
        self.unread_tiny += 1;
        let counts = self.unread_tiny == UNREAD_TINY_MAX + TINY_AS_ONE;
        if counts {
            self.unread_tiny = UNREAD_TINY_MAX;
        }
        counts
    }

    /// How many tiny frames are buffered, as far as they have not been counted.
    pub fn unread_tiny(&self) -> u32 {
        self.unread_tiny
    }

    /// Records that calls have read this many tiny frames, which therefore take no memory.
    pub fn read_tiny(&mut self, frames: u32) {
        self.unread_tiny = self.unread_tiny.saturating_sub(frames);
    }

    fn ping(&mut self, calls: usize, now: Duration) -> bool {
        let Some(interval) = self.strict_pings else { return self.pings.take(now) };
        let pause = if calls > 0 { interval } else { WITHOUT_CALLS };
        if now >= self.last_ping + pause {
            self.last_ping = now;
            return true;
        }
        self.strikes += 1;
        self.strikes <= STRIKES_MAX
    }

    /// Records a frame from the server.
    pub fn sent(&mut self, frame: FrameHead) {
        if matches!(frame.kind, kind::HEADERS | kind::DATA) {
            (self.strikes, self.last_ping) = (0, Duration::ZERO);
            self.pings.bucket.fill();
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

    /// Sends frames of one type at this interval, and returns how many pass before the close.
    fn until_closed(watch: &mut FloodWatch, kind: u8, every_ms: u64, max: u64) -> Option<u64> {
        (0..max)
            .find(|n| watch.received(head(kind), 1, Duration::from_millis(n * every_ms)).is_some())
    }

    #[test]
    fn the_tolerant_policy_allows_one_ping_per_second() {
        assert_eq!(until_closed(&mut watch(|_| ()), kind::PING, 1000, 100_000), None);
        // Every 100 ms: a burst of ten, plus one per second.
        assert_eq!(until_closed(&mut watch(|_| ()), kind::PING, 100, 100), Some(11));
        let off = |config: &mut Config| config.grpc.ping_policy = PingPolicy::Off;
        assert_eq!(until_closed(&mut watch(off), kind::PING, 0, 100_000), None);
        let exact = |config: &mut Config| config.compatibility.exact = true;
        assert_eq!(until_closed(&mut watch(exact), kind::PING, 1000, 100), Some(2));
    }

    #[test]
    fn strict_pings_are_counted_as_by_the_jvm_gateway() {
        // gateway-behaviour §1: with a ping every second, the third closes the connection.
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
    fn responses_reset_the_strikes() {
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
        let closed = |kind, max| until_closed(&mut watch(|_| ()), kind, 0, max);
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

    #[test]
    fn small_padded_frames_count_only_over_rest() {
        let abuse = Config::defaults().abuse;
        let passed = |mut watch: FloodWatch, length, flags| {
            let data = FrameHead { length, kind: kind::DATA, flags, stream: 1 };
            (0..2000).find(|_| watch.received(data, 1, Duration::ZERO).is_some())
        };
        // The flag 8 is for padding, and 1 ends the stream.
        for (length, flags, over_rest) in [
            (1, 8, Some(1000)),
            (257, 8, Some(1000)),
            (511, 8, Some(1000)),
            (512, 8, None),
            (1, 9, None),
            (1, 0, None),
        ] {
            let rest = FloodWatch::new(&Allowance::of_rest(&abuse));
            assert_eq!(passed(rest, length, flags), over_rest, "{length} {flags}");
            assert_eq!(passed(watch(|_| ()), length, flags), None, "{length} {flags}");
        }
    }

    /// Sends DATA frames of one length at this interval in microseconds, which a call reads in
    /// batches, or never. Returns how many pass before the close.
    fn uploaded(length: usize, every: u64, batch: Option<u32>) -> Option<u32> {
        let mut watch = FloodWatch::new(&Allowance::of_rest(&Config::defaults().abuse));
        let data = FrameHead { length, kind: kind::DATA, flags: 0, stream: 1 };
        (1..200_000).find(|n: &u32| {
            if let Some(batch) = batch.filter(|batch| n.is_multiple_of(*batch)) {
                watch.read_tiny(batch);
            }
            watch.received(data, 1, Duration::from_micros(u64::from(*n) * every)).is_some()
        })
    }

    #[test]
    fn a_flood_of_unread_tiny_frames_is_ended_over_rest() {
        assert_eq!(uploaded(1, 0, None), Some(48_016));
        assert_eq!(uploaded(63, 0, None), Some(48_016));
        assert_eq!(uploaded(64, 0, None), None);
    }

    #[test]
    fn an_upload_that_is_slow_or_being_read_is_no_flood() {
        assert_eq!(uploaded(1, 1000, None), None);
        assert_eq!(uploaded(1, 0, Some(10_000)), None);
    }

    /// Opens calls and resets them after a delay. Fails with the round in which the limit is hit.
    fn reset_calls(calls: u32, after: Duration, rounds: u32) -> Result<(), u32> {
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
    fn normal_cancellations_pass_and_a_rapid_reset_does_not() {
        assert_eq!(
            reset_calls(20_000, Duration::from_secs(1), 100),
            Ok(()),
            "polls of a client that ends"
        );
        assert_eq!(reset_calls(500, Duration::from_millis(500), 1_000), Ok(()), "short deadlines");
        assert_eq!(reset_calls(100, Duration::from_millis(1), 1_000), Err(101), "a rapid reset");
        // Each call may be reset only once.
        let mut watch = watch(|_| ());
        watch.received(FrameHead { stream: 1, ..head(kind::HEADERS) }, 1, Duration::ZERO);
        let reset = FrameHead { stream: 1, ..head(kind::RST_STREAM) };
        let late = Duration::from_secs(60);
        let passed = (0..20_000).find(|_| watch.received(reset, 0, late).is_some());
        assert_eq!(passed, Some(10_001));
    }

    #[test]
    fn unsolicited_acks_are_counted() {
        let mut watch = watch(|_| ());
        let ack = FrameHead { length: 8, kind: kind::PING, flags: 1, stream: 0 };
        let one_too_many = (0..1000).find(|_| watch.received(ack, 0, Duration::ZERO).is_some());
        assert_eq!(one_too_many, Some(100));
    }

    #[test]
    fn tokens_are_not_lost_to_rounding() {
        // Half a millisecond apart: a token every 2 ms pays for a quarter of them.
        let bucket = FrameLimit::new(500);
        let taken = (0..100_000u64).filter(|n| bucket.take(Duration::from_micros(n * 500))).count();
        assert!((29_990..=30_010).contains(&taken), "{taken}: 5,000 and 50 s of 500");
    }

    #[test]
    fn a_call_becomes_old_although_newer_ones_keep_arriving() {
        let mut ages = Ages::default();
        for (stream, ms) in [(1, 0), (3, 1000), (5, 2000), (7, 2100), (1, 2100)] {
            ages.open(stream, Duration::from_millis(ms));
        }
        let is_old = [1, 3, 5, 7, 1].map(|stream| ages.reset(stream, Duration::from_millis(2100)));
        assert_eq!(is_old, [true, false, false, false, false]);
    }
}
