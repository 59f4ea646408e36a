//! The gateway `giver` makes promises to the gateway `holder`.

use rand::rngs::StdRng;
use rand::{RngExt as _, SeedableRng as _};

use super::*;

const GIVER: &str = "giver";
const HOLDER: &str = "holder";

type Key = [u8; 32];

/// A random key for which `higher` outranks `lower`.
fn key_of(higher: &str, lower: &str, rng: &mut StdRng) -> Key {
    loop {
        let key = rng.random();
        if Rank::new(Some(higher), &key).is_above(lower) {
            return key;
        }
    }
}

#[derive(Default)]
struct Pair {
    held: HeldPromises<&'static str>,
    given: GivenPromises<&'static str>,
    /// The giver's keys.
    keys: Vec<Key>,
}

impl Pair {
    /// The serial in the request that two keys cause, if they cause one.
    fn request(&mut self, now: i64) -> Option<Option<i64>> {
        let mut requests = self.held.requests([GIVER].iter(), Millis(now));
        requests.extend(self.held.requests([GIVER].iter(), Millis(now)));
        requests.pop().map(|(_, serial)| serial)
    }

    fn respond(&mut self, known: Option<i64>, now: i64) -> Option<Promise> {
        let serial = self.given.give(HOLDER, HOLDER.to_owned(), Millis(now))?;
        let mut keys = KeyFilter::for_keys(self.keys.len());
        self.keys.iter().for_each(|key| keys.insert(key));
        let keys = (known != Some(serial)).then_some(keys);
        Some(Promise { giver: GIVER.to_owned(), serial, keys })
    }

    fn renew(&mut self, now: i64) -> Option<Promise> {
        let known = self.request(now).expect("a request is due");
        let response = self.respond(known, now);
        self.held.responded(&GIVER, Millis(now), response.clone());
        response
    }

    /// Until when the giver must wait, unless its withdrawal is confirmed.
    fn take(&mut self, key: Key, now: i64) -> Option<Millis> {
        self.keys.push(key);
        let holders = self.given.withdraw_for(&[Rank::new(Some(GIVER), &key)], Millis(now));
        holders.first().map(|(_, until)| *until)
    }

    fn skips(&self, key: &Key, now: i64) -> bool {
        self.held.excludes(&GIVER, &Rank::new(Some(HOLDER), key), Millis(now))
    }
}

#[test]
fn a_promise_covers_only_new_keys_of_its_holder_and_only_for_its_term() {
    let mut rng = StdRng::seed_from_u64(1);
    let [old, new] = [(); 2].map(|()| key_of(HOLDER, GIVER, &mut rng));
    let mut pair = Pair::default();
    assert_eq!(pair.take(old, 0), None);
    assert!(!pair.skips(&new, 0));
    pair.renew(0);
    assert!(pair.skips(&new, 719) && !pair.skips(&new, 720));
    assert!(!pair.skips(&old, 0));
    assert!(!pair.skips(&key_of(GIVER, HOLDER, &mut rng), 0));
    assert!(!pair.held.excludes(&GIVER, &Rank::new(None, &new), Millis(0)));
}

#[test]
fn the_givers_own_keys_need_no_withdrawal_and_no_new_filter() {
    let mut rng = StdRng::seed_from_u64(2);
    let mut pair = Pair::default();
    assert!(pair.renew(0).unwrap().keys.is_some());
    assert_eq!(pair.take(key_of(GIVER, HOLDER, &mut rng), 1), None);
    assert_eq!(pair.renew(5_000).unwrap().keys, None);
    assert!(pair.skips(&key_of(HOLDER, GIVER, &mut rng), 5_000));
}

#[test]
fn a_stand_in_waits_for_the_confirmation_or_the_term_and_later_sends_a_new_filter() {
    let mut rng = StdRng::seed_from_u64(3);
    let [first, second, third, new] = [(); 4].map(|()| key_of(HOLDER, GIVER, &mut rng));
    for is_confirmed in [false, true] {
        let mut pair = Pair::default();
        pair.renew(0);
        assert_eq!(pair.take(first, 100), Some(Millis(800)));
        assert_eq!(pair.renew(400), None, "the term is not extended");
        if is_confirmed {
            pair.given.released(&HOLDER, Millis(800));
        }
        assert_eq!(pair.take(second, 500).is_none(), is_confirmed);
        assert_eq!(pair.take(third, 800), None);
        assert!(pair.renew(2_800).unwrap().keys.is_some());
        assert!(pair.skips(&new, 2_800) && !pair.skips(&third, 2_800));
    }
}

#[test]
fn requests_are_paced_and_rare_keys_cause_none() {
    let mut pair = Pair::default();
    for now in (0..3_000).step_by(500) {
        assert_eq!(pair.held.requests([GIVER].iter(), Millis(now)), []);
    }
    pair.renew(3_000);
    assert_eq!(pair.request(3_399), None);
    assert_eq!(pair.request(3_400), Some(Some(3_000)));
    assert_eq!(pair.request(4_000), None, "a frozen peer gets one at a time");
}

#[test]
fn a_suspended_holder_relies_on_no_promise_until_it_has_renewed_it() {
    let key = key_of(HOLDER, GIVER, &mut StdRng::seed_from_u64(4));
    let mut pair = Pair::default();
    pair.held.set_wall_clock(Millis(50_000), Millis(0));
    pair.renew(0);
    pair.held.set_wall_clock(Millis(50_402), Millis(400));
    assert!(pair.skips(&key, 400), "the clocks are not read at the same moment");

    let known = pair.request(400).expect("a request is due");
    let response = pair.respond(known, 400);
    pair.held.set_wall_clock(Millis(55_000), Millis(410));
    pair.held.responded(&GIVER, Millis(400), response);
    assert!(!pair.skips(&key, 410));
    pair.renew(800);
    assert!(pair.skips(&key, 800));
}

enum Message {
    Request { asked_at: Millis, known: Option<i64> },
    Response { asked_at: Millis, promise: Option<Promise> },
    Withdrawal { key: Key, until: Millis },
    Confirmation { key: Key, until: Millis },
}

#[test]
fn the_holder_never_skips_a_key_that_runs_however_late_messages_arrive() {
    let mut skipped = 0;
    for seed in 0..40 {
        let mut rng = StdRng::seed_from_u64(seed);
        let unused = key_of(HOLDER, GIVER, &mut rng);
        let mut pair = Pair::default();
        let mut under_way = Vec::new();
        // The giver's keys, each with the time from which it runs.
        let mut runs_from = BTreeMap::new();
        let mut now = 0;
        for _ in 0..1_000 {
            match rng.random_range(0..40) {
                0 => now += rng.random_range(0..3_000),
                1 => {
                    let key = key_of(HOLDER, GIVER, &mut rng);
                    let until = pair.take(key, now);
                    under_way.extend(until.map(|until| Message::Withdrawal { key, until }));
                    runs_from.insert(key, until.map_or(now, |until| until.0));
                }
                2..12 => now += rng.random_range(0..100),
                12..24 => {
                    let asked_at = Millis(now);
                    under_way.extend(
                        pair.request(now).map(|known| Message::Request { asked_at, known }),
                    );
                }
                _ if under_way.is_empty() => {}
                _ => match under_way.remove(rng.random_range(0..under_way.len())) {
                    Message::Request { asked_at, known } => {
                        let promise = pair.respond(known, now);
                        under_way.push(Message::Response { asked_at, promise });
                    }
                    Message::Response { asked_at, promise } => {
                        pair.held.responded(&GIVER, asked_at, promise);
                    }
                    Message::Withdrawal { key, until } => {
                        pair.held.withdrawn(&GIVER);
                        under_way.push(Message::Confirmation { key, until });
                    }
                    Message::Confirmation { key, until } => {
                        pair.given.released(&HOLDER, until);
                        runs_from.insert(key, now.min(until.0));
                    }
                },
            }
            for (key, from) in &runs_from {
                assert!(now < *from || !pair.skips(key, now), "seed {seed}, at {now}");
            }
            skipped += usize::from(pair.skips(&unused, now));
        }
    }
    assert!(skipped > 4_000, "{skipped}");
}
