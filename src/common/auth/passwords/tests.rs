//! Tests of password checks and their queue.

use base64::Engine as _;
use base64::prelude::BASE64_STANDARD;

use super::*;
use beegate_config::Config;

const FEW: NonZeroU32 = NonZeroU32::new(10_000).expect("more than 0");

fn user(name: &str, password: &str) -> Configured {
    let password_hash = hashed(password.as_bytes(), FEW).expect("random numbers");
    Configured { name: name.to_owned(), password_hash, tenants: vec!["t1".to_owned()] }
}

fn settings(users: Vec<Configured>) -> Authentication {
    let mut settings = Config::defaults().authentication;
    settings.users = users;
    settings.timeout = Duration::from_secs(60);
    settings
}

fn passwords(users: Vec<Configured>) -> Passwords {
    Passwords::start(&settings(users)).expect("starts")
}

fn header(user: &str, password: &str) -> Vec<u8> {
    format!("Basic {}", BASE64_STANDARD.encode(format!("{user}:{password}"))).into_bytes()
}

async fn name(passwords: &Passwords, user: &str, password: &str) -> Result<String, Refusal> {
    let value = header(user, password);
    passwords.identify(Some(&value), None).await.map(|user| user.name.to_string())
}

#[tokio::test]
async fn only_the_correct_password_is_accepted() {
    let passwords = passwords(vec![user("demo", "s3cret"), user("other", "")]);
    assert_eq!(name(&passwords, "demo", "s3cret").await.as_deref(), Ok("demo"));
    assert_eq!(name(&passwords, "other", "").await.as_deref(), Ok("other"));
    for (user, password) in [
        ("demo", "s3cre"),
        ("demos", "3cret"),
        ("demo", ""),
        ("other", "s3cret"),
        ("nobody", "s3cret"),
        ("", ""),
    ] {
        assert_eq!(name(&passwords, user, password).await, Err(Refusal::Password), "{user}");
    }
    assert_eq!(passwords.identify(None, None).await.err(), Some(Refusal::NoCredentials));
    let bearer = passwords.identify(Some(b"Bearer abc"), None).await;
    assert_eq!(bearer.err(), Some(Refusal::NoCredentials));
}

#[tokio::test]
async fn changed_users_apply_from_the_next_call() {
    let passwords = passwords(vec![user("demo", "old"), user("gone", "x")]);
    for (user, password) in [("demo", "old"), ("gone", "x")] {
        assert!(name(&passwords, user, password).await.is_ok());
    }
    assert_eq!(name(&passwords, "demo", "new").await, Err(Refusal::Password));
    passwords.reconfigure(&[user("demo", "new")]);
    for (user, password) in [("demo", "old"), ("gone", "x")] {
        assert_eq!(name(&passwords, user, password).await, Err(Refusal::Password), "{user}");
    }
    assert_eq!(name(&passwords, "demo", "new").await.as_deref(), Ok("demo"));
}

#[tokio::test]
async fn a_reload_keeps_the_results_for_unchanged_users() {
    let users = vec![user("demo", "s3cret"), user("gone", "x")];
    let passwords = passwords(users.clone());
    assert!(name(&passwords, "demo", "s3cret").await.is_ok());
    passwords.reconfigure(&users[..1]);
    let again = Credentials::parse(&header("demo", "s3cret")).expect("credentials");
    assert!(matches!(passwords.begin(again, None), Lookup::Cached(Some(_))));
}

#[tokio::test]
async fn a_call_after_a_reload_does_not_get_the_result_for_the_removed_user() {
    let passwords = passwords(vec![user("gone", "x")]);
    let credentials = Credentials::parse(&header("gone", "x")).expect("credentials");
    let _earlier_call = passwords.begin(credentials, None);
    // The check usually runs now. The expected result does not depend on that.
    tokio::time::sleep(Duration::from_millis(1)).await;
    passwords.reconfigure(&[]);
    assert_eq!(name(&passwords, "gone", "x").await, Err(Refusal::Password));
}

#[tokio::test]
async fn a_new_hash_ends_open_calls_only_if_the_password_is_new() {
    let with_password = |password| {
        let mut config = Config::defaults();
        config.authentication = settings(vec![user("demo", password)]);
        config.authentication.mode = beegate_config::AuthenticationMode::Basic;
        config
    };
    let authenticator =
        crate::Authenticator::start(&with_password("old"), &beegate_config::ReadsApi::Absent)
            .expect("starts");
    let authenticator = authenticator.expect("a mode");
    let grant = authenticator.grant(Some(&header("demo", "old")), None).expect("a grant");
    let mut revoked = Box::pin(grant.revoked());

    authenticator.reconfigure(&with_password("old"));
    let ended = tokio::time::timeout(Duration::from_millis(500), &mut revoked).await;
    assert!(ended.is_err(), "{ended:?}");
    // Lets its check finish, however busy the machine is.
    let value = header("demo", "old");
    authenticator.authenticate(None, Some(&value), None, None, None).await.expect("accepted");
    assert!(futures::poll!(&mut revoked).is_pending());

    authenticator.reconfigure(&with_password("new"));
    assert_eq!(revoked.await, Refusal::Password);
}

#[tokio::test]
async fn a_reload_that_keeps_a_hash_checks_only_the_tenants_of_its_user() {
    let mut config = Config::defaults();
    config.authentication = settings(vec![user("demo", "s3cret")]);
    config.authentication.mode = beegate_config::AuthenticationMode::Basic;
    let authenticator = crate::Authenticator::start(&config, &beegate_config::ReadsApi::Absent)
        .expect("starts")
        .expect("a mode");
    let grant = authenticator.grant(Some(&header("demo", "never checked")), None).expect("a grant");
    let mut revoked = Box::pin(grant.revoked());
    for (tenants, end) in [(["t1", "t2"], None), (["t1", "t3"], Some(Refusal::Changed))] {
        config.authentication.users[0].tenants = tenants.map(String::from).into();
        authenticator.reconfigure(&config);
        assert_eq!(futures::FutureExt::now_or_never(&mut revoked), end);
    }
}

#[tokio::test]
async fn calls_with_the_same_credentials_share_one_check() {
    // Far more concurrent calls than the queue holds.
    let passwords = passwords(vec![user("demo", "s3cret")]);
    let calls = (0..WAITING_MAX * 4).map(|_| name(&passwords, "demo", "s3cret"));
    for result in futures::future::join_all(calls).await {
        assert_eq!(result.as_deref(), Ok("demo"));
    }
    assert!(passwords.shared.cache().running.is_empty());
    let again = Credentials::parse(&header("demo", "s3cret")).expect("credentials");
    assert!(matches!(passwords.begin(again, None), Lookup::Cached(Some(_))));
    let shared = Arc::downgrade(&passwords.shared);
    drop(passwords);
    harness::eventually("the threads exit", || shared.strong_count() == 0).await;
}

#[tokio::test]
async fn a_flood_is_refused_without_delaying_others() {
    let passwords = Passwords::new(&settings(vec![user("demo", "s3cret")])).expect("starts");
    let flood = Some(IpAddr::from([10, 0, 0, 1]));
    let other = Some(IpAddr::from([10, 0, 0, 2]));
    let attempt = |from, user: &str, number: usize| {
        let user = user.to_owned();
        let password = number.to_be_bytes().to_vec();
        let Lookup::Pending(receiver) = passwords.begin(Credentials { user, password }, from)
        else {
            panic!("must not be cached");
        };
        receiver
    };
    let evicted = |receiver: &watch::Receiver<Option<Verdict>>| receiver.has_changed().is_err();
    let waiting: Vec<_> = (0..1_000).map(|number| attempt(flood, "x", number)).collect();
    assert_eq!(waiting.iter().filter(|receiver| !evicted(receiver)).count(), WAITING_MAX);
    // Another address, and another name from the same address, each wait for one check of the
    // flood.
    let right = [(other, "demo"), (flood, "demo2")].map(|(from, name)| attempt(from, name, 7));
    for _ in 0..4 {
        passwords.shared.check(passwords.shared.next().expect("a check"));
    }
    for receiver in &right {
        assert!(receiver.borrow().is_some(), "was checked");
    }
    // No call waits for the remaining checks any more, so they are skipped.
    drop(waiting);
    let left = || passwords.shared.waiting().jobs.pop();
    while let Some(job) = left() {
        passwords.shared.check(job);
    }
    assert!(passwords.shared.cache().running.is_empty());
    assert!(attempt(flood, "x", 9).borrow().is_none(), "a skipped check leaves no verdict");
}

#[test]
fn a_new_hash_has_a_fresh_salt_and_matches_its_password() {
    let hash = |password: &[u8]| hashed(password, FEW).expect("random numbers");
    let one = hash(b"s3cret");
    let other = hash(b"s3cret");
    assert_ne!(one.to_string(), other.to_string());
    assert_eq!(PasswordHash::try_from(one.to_string()), Ok(one.clone()));
    assert!(matches(&one, b"s3cret") && !matches(&one, b"s3cres"));
}

#[test]
fn an_unknown_user_costs_as_much_as_the_slowest_hash() {
    let password_hash = hashed(b"", NonZeroU32::MIN).expect("random numbers");
    let quick = Configured { password_hash, ..user("quick", "") };
    assert_eq!(Users::new(&[quick.clone(), user("slow", ""), quick]).decoy.rounds, FEW);
}
