//! Quotas over simulated time.

use std::time::Duration;

use proptest::prelude::*;

use super::*;

const NOW: Duration = Duration::from_secs(5);

fn terms(rate: u32, burst: u32, concurrency: u32, streams: u32) -> QuotaLimits {
    QuotaLimits { rate, burst, concurrency, streams }
}

fn accounts(terms: QuotaLimits) -> Accounts {
    let mut accounts = Accounts::new(ACCOUNTS_MAX);
    accounts.set_limits(terms, Vec::new());
    accounts
}

/// The measure that refuses it.
fn refused(entered: Result<Entered, Exceeded>) -> Measure {
    entered.expect_err("over the quota").measure
}

proptest! {
    #[test]
    fn no_stretch_of_time_has_more_than_the_burst_and_what_the_rate_gives(
        rate in 1u32..5_000,
        burst in 0u32..50,
        pauses in prop::collection::vec(0u64..40_000, 1..400),
    ) {
        let account = accounts(terms(rate, burst, 0, 0)).of(Source::Token, "a", NOW);
        let most = f64::from(if burst == 0 { rate } else { burst });
        let (mut now, mut passed) = (NOW, Vec::new());
        for pause in pauses {
            now += Duration::from_micros(pause);
            match account.enter(Use::Call, now) {
                Ok(_) => passed.push(now),
                Err(over) => {
                    let wait = over.wait.expect("a rate tells when");
                    prop_assert!(wait > Duration::ZERO);
                    let spare = accounts(terms(rate, burst, 0, 0)).of(Source::Token, "b", now);
                    prop_assert!(spare.enter(Use::Call, now).is_ok(), "others are not concerned");
                }
            }
        }
        for (first, from) in passed.iter().enumerate() {
            for (last, until) in passed.iter().enumerate().skip(first) {
                let allowed = most + (*until - *from).as_secs_f64() * f64::from(rate);
                let count = (last - first + 1) as f64;
                prop_assert!(count <= allowed + 1e-6, "{count} of {allowed}");
            }
        }
    }

    #[test]
    fn who_keeps_to_the_rate_or_waits_as_told_is_never_refused(
        rate in 1u32..5_000,
        burst in 1u32..50,
        extra in prop::collection::vec(0u64..3, 1..200),
    ) {
        let account = accounts(terms(rate, burst, 0, 0)).of(Source::Token, "a", NOW);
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
        let wait = over.wait.expect("a rate tells when");
        prop_assert!(account.enter(Use::Call, now + wait - Duration::from_nanos(1)).is_err());
        prop_assert!(account.enter(Use::Call, now + wait).is_ok());
    }

    #[test]
    fn whatever_names_come_their_number_is_bounded_and_each_has_its_terms(
        names in prop::collection::vec((0u8..3, "[a-z]{1,2}", any::<bool>(), 0u64..900), 1..300),
    ) {
        const FEW: usize = 20;
        let mut accounts = Accounts::new(FEW);
        let special = terms(0, 0, 9, 0);
        accounts.set_limits(terms(1, 1, 0, 0), vec![("zz".to_owned(), special)]);
        let (mut now, mut held) = (NOW, Vec::new());
        for (source, name, keep, pause) in names {
            now += Duration::from_millis(pause);
            let source = [Source::Token, Source::Certificate, Source::Address][usize::from(source)];
            let account = accounts.of(source, &name, now);
            let shared = account.source() == Source::Shared;
            prop_assert!(shared || account.belongs_to(source, &name));
            prop_assert_eq!(account.stats().terms == special, name == "zz");
            prop_assert!(accounts.count() <= FEW + 3, "three kinds of the one that is named");
            prop_assert_eq!(accounts.iter().count(), accounts.count() + 1);
            if keep {
                held.push((account.clone(), account.enter_anyway(Use::Call)));
            }
        }
        for (account, _entered) in &held {
            let now = now + Duration::from_secs(60);
            let again = accounts.of(account.source(), account.name(), now);
            let same = std::sync::Arc::ptr_eq(&again, account);
            prop_assert!(same || account.source() == Source::Shared, "in use, so not forgotten");
        }
    }
}

#[test]
fn open_calls_and_streams_are_counted_until_they_end() {
    let account = accounts(terms(0, 0, 2, 1)).of(Source::Token, "a", NOW);
    let first = account.enter(Use::Call, NOW).expect("room");
    let _second = account.enter(Use::Call, NOW).expect("room");
    let over = account.enter(Use::Call, NOW).expect_err("over");
    assert_eq!(over, Exceeded { measure: Measure::Concurrency, limit: 2, wait: None });
    let stream = account.enter(Use::Stream, NOW).expect("streams are no calls");
    assert_eq!(refused(account.enter(Use::Stream, NOW)), Measure::Streams);
    drop((first, stream));
    let _third = account.enter(Use::Call, NOW).expect("room again");
    let _stream = account.enter(Use::Stream, NOW).expect("room again");
    let figures = account.stats();
    assert_eq!((figures.open_calls, figures.open_streams), (2, 1));
    assert_eq!((figures.admitted, figures.over), (5, [0, 1, 1]));
}

#[test]
fn what_is_refused_or_undone_uses_nothing_up() {
    let account = accounts(terms(1, 1, 1, 0)).of(Source::Token, "a", NOW);
    account.enter(Use::Call, NOW).expect("room").undo();
    let held = account.enter(Use::Call, NOW).expect("the call was put back");
    assert_eq!(refused(account.enter(Use::Call, NOW)), Measure::Concurrency);
    drop(held);
    assert_eq!(refused(account.enter(Use::Call, NOW)), Measure::Rate);
    assert_eq!(account.stats().open_calls, 0, "what the rate refuses is not open");
    let second = Duration::from_secs(1);
    assert!(account.enter(Use::Call, NOW + second).is_ok());
    assert_eq!(account.stats().admitted, 2);
}

#[test]
fn terms_change_for_accounts_that_exist() {
    let mut accounts = accounts(terms(1, 10, 0, 0));
    let account = accounts.of(Source::Token, "a", NOW);
    (0..10).for_each(|_| drop(account.enter(Use::Call, NOW).expect("within the burst")));
    accounts.set_limits(terms(1, 10, 7, 7), Vec::new());
    assert!(account.enter(Use::Call, NOW).is_err(), "nothing that concerns the rate changed");
    // Ten seconds' worth were taken, but other terms begin with a full bucket.
    accounts.set_limits(terms(100, 1, 0, 0), Vec::new());
    assert!(account.enter(Use::Call, NOW).is_ok());
    assert!(account.enter(Use::Call, NOW).is_err());
    assert!(account.enter(Use::Call, NOW + Duration::from_millis(11)).is_ok());
    accounts.set_limits(QuotaLimits::default(), vec![("a".to_owned(), terms(0, 0, 1, 0))]);
    assert!(accounts.limits_anything());
    let _held = account.enter(Use::Call, NOW).expect("room");
    assert_eq!(refused(account.enter(Use::Call, NOW)), Measure::Concurrency);
    accounts.set_limits(QuotaLimits::default(), Vec::new());
    assert!(!accounts.limits_anything());
    assert!(account.enter(Use::Call, NOW).is_ok());
}

#[test]
fn who_comes_too_late_shares_an_account_until_there_is_room() {
    let mut accounts = Accounts::new(2);
    accounts.set_limits(terms(1, 1, 0, 0), vec![("vip".to_owned(), terms(9, 9, 0, 0))]);
    let kept = accounts.of(Source::Address, "1", NOW);
    drop(accounts.of(Source::Address, "2", NOW).enter(Use::Call, NOW));
    let third = accounts.of(Source::Address, "3", NOW);
    assert_eq!((third.source(), third.name()), (Source::Shared, OTHER), "2 is not full again");
    assert_eq!(accounts.of(Source::Token, "vip", NOW).name(), "vip", "the named always have one");
    let later = NOW + Duration::from_secs(2);
    assert_eq!(accounts.of(Source::Address, "3", later).name(), "3");
    assert!(std::sync::Arc::ptr_eq(&accounts.of(Source::Address, "1", later), &kept));
}
