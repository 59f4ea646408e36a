//! Quotas over simulated time.

use std::time::Duration;

use proptest::prelude::*;

use super::*;

const NOW: Duration = Duration::from_secs(5);

fn limits(rate: u32, burst: u32, concurrency: u32, streams: u32) -> QuotaLimits {
    QuotaLimits { rate, burst, concurrency, streams }
}

fn accounts(limits: QuotaLimits) -> Accounts {
    let mut accounts = Accounts::new(ACCOUNTS_MAX);
    accounts.set_limits(limits, Vec::new());
    accounts
}

/// The measure that caused the rejection.
fn refused(entered: Result<Entered, Exceeded>) -> Measure {
    entered.expect_err("over the quota").measure
}

proptest! {
    #[test]
    fn no_period_exceeds_the_burst_plus_the_rate(
        rate in 1u32..5_000,
        burst in 0u32..50,
        pauses in prop::collection::vec(0u64..40_000, 1..400),
    ) {
        let account = accounts(limits(rate, burst, 0, 0)).of(Source::Token, "a", NOW);
        let max = f64::from(if burst == 0 { rate } else { burst });
        let mut now = NOW;
        let mut passed = Vec::new();
        for pause in pauses {
            now += Duration::from_micros(pause);
            match account.enter(Use::Call, now) {
                Ok(_) => passed.push(now),
                Err(over) => {
                    let wait = over.wait.expect("a rate limit reports a wait");
                    prop_assert!(wait > Duration::ZERO);
                    let spare = accounts(limits(rate, burst, 0, 0)).of(Source::Token, "b", now);
                    prop_assert!(spare.enter(Use::Call, now).is_ok(), "other accounts are unaffected");
                }
            }
        }
        for (first, from) in passed.iter().enumerate() {
            for (last, until) in passed.iter().enumerate().skip(first) {
                let allowed = max + (*until - *from).as_secs_f64() * f64::from(rate);
                let count = (last - first + 1) as f64;
                prop_assert!(count <= allowed + 1e-6, "{count} of {allowed}");
            }
        }
    }

    #[test]
    fn a_client_that_respects_the_rate_or_the_wait_is_admitted(
        rate in 1u32..5_000,
        burst in 1u32..50,
        extra in prop::collection::vec(0u64..3, 1..200),
    ) {
        let account = accounts(limits(rate, burst, 0, 0)).of(Source::Token, "a", NOW);
        let mut now = NOW;
        for extra in extra {
            prop_assert!(account.enter(Use::Call, now).is_ok());
            let between = Duration::from_nanos(1_000_000_000_u64.div_ceil(rate.into()));
            now += between + Duration::from_micros(extra);
        }
        // Empty it, then wait.
        let over = loop {
            if let Err(over) = account.enter(Use::Call, now) {
                break over;
            }
        };
        let wait = over.wait.expect("a rate limit reports a wait");
        prop_assert!(account.enter(Use::Call, now + wait - Duration::from_nanos(1)).is_err());
        prop_assert!(account.enter(Use::Call, now + wait).is_ok());
    }

    #[test]
    fn accounts_are_bounded_and_get_their_limits(
        names in prop::collection::vec((0u8..3, "[a-z]{1,2}", any::<bool>(), 0u64..900), 1..300),
    ) {
        const FEW: usize = 20;
        let mut accounts = Accounts::new(FEW);
        let special = limits(0, 0, 9, 0);
        accounts.set_limits(limits(1, 1, 0, 0), vec![("zz".to_owned(), special)]);
        let mut now = NOW;
        let mut held = Vec::new();
        for (source, name, keep, pause) in names {
            now += Duration::from_millis(pause);
            let source = [Source::Token, Source::Certificate, Source::Address][usize::from(source)];
            let account = accounts.of(source, &name, now);
            let shared = account.source() == Source::Shared;
            prop_assert!(shared || account.belongs_to(source, &name));
            prop_assert_eq!(account.stats().limits == special, name == "zz");
            prop_assert!(accounts.count() <= FEW + 3, "the configured name, from three sources");
            prop_assert_eq!(accounts.iter().count(), accounts.count() + 1);
            if keep {
                held.push((account.clone(), account.enter_anyway(Use::Call)));
            }
        }
        for (account, _entered) in &held {
            let now = now + Duration::from_secs(60);
            let again = accounts.of(account.source(), account.name(), now);
            let same = std::sync::Arc::ptr_eq(&again, account);
            prop_assert!(same || account.source() == Source::Shared, "in use, so not evicted");
        }
    }
}

#[test]
fn open_calls_and_streams_are_counted_until_they_end() {
    let account = accounts(limits(0, 0, 2, 1)).of(Source::Token, "a", NOW);
    let first = account.enter(Use::Call, NOW).expect("within the quota");
    let _second = account.enter(Use::Call, NOW).expect("within the quota");
    let over = account.enter(Use::Call, NOW).expect_err("over");
    assert_eq!(over, Exceeded { measure: Measure::Concurrency, limit: 2, wait: None });
    let stream = account.enter(Use::Stream, NOW).expect("streams are counted separately");
    assert_eq!(refused(account.enter(Use::Stream, NOW)), Measure::Streams);
    drop((first, stream));
    let _third = account.enter(Use::Call, NOW).expect("capacity was released");
    let _stream = account.enter(Use::Stream, NOW).expect("capacity was released");
    let stats = account.stats();
    assert_eq!((stats.open_calls, stats.open_streams), (2, 1));
    assert_eq!((stats.admitted, stats.exceeded), (5, [0, 1, 1]));
}

#[test]
fn rejected_and_undone_calls_use_no_quota() {
    let account = accounts(limits(1, 1, 1, 0)).of(Source::Token, "a", NOW);
    account.enter(Use::Call, NOW).expect("within the quota").undo();
    let held = account.enter(Use::Call, NOW).expect("the call was put back");
    assert_eq!(refused(account.enter(Use::Call, NOW)), Measure::Concurrency);
    drop(held);
    assert_eq!(refused(account.enter(Use::Call, NOW)), Measure::Rate);
    assert_eq!(account.stats().open_calls, 0, "a rate-limited call is not open");
    let second = Duration::from_secs(1);
    assert!(account.enter(Use::Call, NOW + second).is_ok());
    assert_eq!(account.stats().admitted, 2);
}

#[test]
fn new_limits_apply_to_existing_accounts() {
    let mut accounts = accounts(limits(1, 10, 0, 0));
    let account = accounts.of(Source::Token, "a", NOW);
    (0..10).for_each(|_| drop(account.enter(Use::Call, NOW).expect("within the burst")));
    accounts.set_limits(limits(1, 10, 7, 7), Vec::new());
    assert!(account.enter(Use::Call, NOW).is_err(), "nothing that concerns the rate changed");
    // The bucket is empty for ten seconds, but changing the rate refills it.
    accounts.set_limits(limits(100, 1, 0, 0), Vec::new());
    assert!(account.enter(Use::Call, NOW).is_ok());
    assert!(account.enter(Use::Call, NOW).is_err());
    assert!(account.enter(Use::Call, NOW + Duration::from_millis(11)).is_ok());
    accounts.set_limits(QuotaLimits::default(), vec![("a".to_owned(), limits(0, 0, 1, 0))]);
    assert!(accounts.limits_anything());
    let _held = account.enter(Use::Call, NOW).expect("within the quota");
    assert_eq!(refused(account.enter(Use::Call, NOW)), Measure::Concurrency);
    accounts.set_limits(QuotaLimits::default(), Vec::new());
    assert!(!accounts.limits_anything());
    assert!(account.enter(Use::Call, NOW).is_ok());
}

#[test]
fn new_names_share_an_account_while_the_table_is_full() {
    let mut accounts = Accounts::new(2);
    accounts.set_limits(limits(1, 1, 0, 0), vec![("vip".to_owned(), limits(9, 9, 0, 0))]);
    let first = accounts.of(Source::Address, "1", NOW);
    drop(accounts.of(Source::Address, "2", NOW).enter(Use::Call, NOW));
    let third = accounts.of(Source::Address, "3", NOW);
    assert_eq!((third.source(), third.name()), (Source::Shared, OTHER), "2 is not full again");
    assert_eq!([(); 2].map(|()| third.enter(Use::Call, NOW).is_ok()), [true, false]);
    assert_eq!(
        accounts.of(Source::Token, "vip", NOW).name(),
        "vip",
        "configured names always get an account"
    );
    let later = NOW + Duration::from_secs(2);
    assert_eq!(accounts.of(Source::Address, "3", later).name(), "3");
    assert!(std::sync::Arc::ptr_eq(&accounts.of(Source::Address, "1", later), &first));
}

#[test]
fn idle_accounts_are_evicted_at_most_once_a_second() {
    let mut accounts = Accounts::new(1);
    for (name, millis, account) in
        [("a", 0, "a"), ("b", 0, "b"), ("c", 999, OTHER), ("c", 1_000, "c")]
    {
        assert_eq!(accounts.of(Source::Token, name, Duration::from_millis(millis)).name(), account);
    }
}

#[test]
fn each_name_has_its_own_quota_by_its_entry_or_else_the_first_pattern() {
    let mut accounts = Accounts::new(5);
    let named = [("a-*", 2), ("*-batch", 3), ("a-vip", 4)];
    let named = named.map(|(name, burst)| (name.to_owned(), limits(1, burst, 0, 0)));
    accounts.set_limits(limits(1, 1, 0, 0), named.into());
    let mut admitted = |name| {
        let account = accounts.of(Source::Token, name, NOW);
        (0..9).filter(|_| account.enter(Use::Call, NOW).is_ok()).count()
    };
    assert_eq!(["a-app", "a-batch", "b-batch", "a-vip", "b"].map(&mut admitted), [2, 2, 3, 4, 1]);
    // The table is full now.
    assert_eq!(["a-late", "a-later", "late"].map(admitted), [2, 0, 1]);
}
