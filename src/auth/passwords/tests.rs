//! What is let in, what is refused, and what a flood costs.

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

fn shown(user: &str, password: &str) -> Vec<u8> {
    format!("Basic {}", BASE64_STANDARD.encode(format!("{user}:{password}"))).into_bytes()
}

async fn name(of: &Passwords, user: &str, password: &str) -> Result<String, Refusal> {
    let value = shown(user, password);
    of.identify(Some(&value), None).await.map(|user| user.name.to_string())
}

#[tokio::test]
async fn who_knows_the_password_is_let_in() {
    let passwords = passwords(vec![user("demo", "s3cret"), user("other", "")]);
    assert_eq!(name(&passwords, "demo", "s3cret").await.as_deref(), Ok("demo"));
    assert_eq!(name(&passwords, "other", "").await.as_deref(), Ok("other"));
    for (user, password) in
        [("demo", "s3cre"), ("demo", ""), ("other", "s3cret"), ("nobody", "s3cret"), ("", "")]
    {
        assert_eq!(name(&passwords, user, password).await, Err(Refusal::Password), "{user}");
    }
    assert_eq!(passwords.identify(None, None).await.err(), Some(Refusal::NoCredentials));
    let bearer = passwords.identify(Some(b"Bearer abc"), None).await;
    assert_eq!(bearer.err(), Some(Refusal::NoCredentials));
}

#[tokio::test]
async fn other_users_count_from_the_next_call_on() {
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
async fn calls_that_show_the_same_wait_for_one_check() {
    // Far more calls at once than checks may wait.
    let passwords = passwords(vec![user("demo", "s3cret")]);
    let calls = (0..WAITING_MAX * 4).map(|_| name(&passwords, "demo", "s3cret"));
    for answer in futures::future::join_all(calls).await {
        assert_eq!(answer.as_deref(), Ok("demo"));
    }
    assert!(passwords.shared.memory().running.is_empty());
}

#[tokio::test]
async fn a_flood_is_told_to_come_back_and_does_not_hurt_others() {
    let passwords = Passwords::new(&settings(vec![user("demo", "s3cret")])).expect("made");
    let (flood, other) = (Some(IpAddr::from([10, 0, 0, 1])), Some(IpAddr::from([10, 0, 0, 2])));
    let attempt = |from, user: &str, number: usize| {
        let (user, password) = (user.to_owned(), number.to_be_bytes().to_vec());
        let Begun::Waits(told) = passwords.begin(Credentials { user, password }, from) else {
            panic!("is not known yet");
        };
        told
    };
    let turned_away = |told: &watch::Receiver<Option<Verdict>>| told.has_changed().is_err();
    let waiting: Vec<_> = (0..1_000).map(|number| attempt(flood, "x", number)).collect();
    assert_eq!(waiting.iter().filter(|told| !turned_away(told)).count(), WAITING_MAX);
    // Somebody else, and another name from there, have their turn after one of the flood each.
    let right = [(other, "demo"), (flood, "demo2")].map(|(from, name)| attempt(from, name, 7));
    for _ in 0..4 {
        passwords.shared.check(passwords.shared.next().expect("a check"));
    }
    for told in &right {
        assert!(told.borrow().is_some(), "was checked");
    }
    // Nobody waits for the others any more: they are passed over, and nothing is known of them.
    drop(waiting);
    let left = || passwords.shared.waiting().jobs.pop();
    while let Some(job) = left() {
        passwords.shared.check(job);
    }
    assert!(passwords.shared.memory().running.is_empty());
}

#[test]
fn a_new_hash_has_a_salt_of_its_own_and_is_its_passwords() {
    let hash = |password: &[u8]| hashed(password, FEW).expect("random numbers");
    let (one, other) = (hash(b"s3cret"), hash(b"s3cret"));
    assert_ne!(one.to_string(), other.to_string());
    assert_eq!(PasswordHash::try_from(one.to_string()), Ok(one.clone()));
    assert!(is_of(&one, b"s3cret") && !is_of(&one, b"s3cres"));
}
