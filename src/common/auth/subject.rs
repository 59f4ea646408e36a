//! A caller's claims, together with their encoding for brokers.

use std::ops::Deref;
use std::sync::Arc;

use arc_swap::ArcSwapOption;

use super::core::principal::caller_name;
use beegate_model::{Authorization, Subject};
use beegate_wire::record::AuthInfo;

/// A [`Subject`] whose clones share its latest encoding. Every command carries the claims of its
/// caller's token, and encoding them costs more than verifying a cached token.
#[derive(Clone, Debug)]
pub struct SharedSubject(Arc<Shared>);

#[derive(Debug)]
struct Shared {
    subject: Subject,
    name: Option<Arc<str>>,
    encoded: ArcSwapOption<Encoded>,
}

#[derive(Debug)]
struct Encoded {
    tenants: Vec<String>,
    authorization: Authorization,
}

impl SharedSubject {
    /// Its [`caller_name`].
    pub fn name(&self) -> Option<&Arc<str>> {
        self.0.name.as_ref()
    }

    /// The authorization of its commands, with access to `tenants`.
    pub fn authorization<T: AsRef<str>>(&self, tenants: &[T]) -> Authorization {
        let names = || tenants.iter().map(AsRef::as_ref);
        if let Some(encoded) = &*self.0.encoded.load()
            && encoded.tenants.iter().eq(names())
        {
            return encoded.authorization.clone();
        }
        let authorization = AuthInfo::of(self, tenants);
        let tenants = names().map(str::to_owned).collect();
        let encoded = Encoded { tenants, authorization: authorization.clone() };
        self.0.encoded.store(Some(Arc::new(encoded)));
        authorization
    }
}

impl From<Subject> for SharedSubject {
    fn from(subject: Subject) -> Self {
        let name = caller_name(&subject).map(Arc::from);
        Self(Arc::new(Shared { subject, name, encoded: ArcSwapOption::empty() }))
    }
}

impl Deref for SharedSubject {
    type Target = Subject;

    fn deref(&self) -> &Subject {
        &self.0.subject
    }
}

impl PartialEq for SharedSubject {
    fn eq(&self, other: &Self) -> bool {
        **self == **other
    }
}

impl Eq for SharedSubject {}

#[cfg(test)]
mod tests {
    use beegate_model::Release;

    use super::*;

    #[test]
    fn clones_share_one_encoding() {
        let subject = SharedSubject::from(Subject::user("demo"));
        let first = subject.clone().authorization(&["a"]);
        let second = subject.authorization(&["a"]);
        for release in [Release::V8_7, Release::NEWEST] {
            assert_eq!(first.for_release(release).as_ptr(), second.for_release(release).as_ptr());
        }
    }

    #[test]
    fn other_tenants_are_encoded_again() {
        let subject = SharedSubject::from(Subject::user("demo"));
        for tenants in [&["a", "b"][..], &["a"], &["b"], &[], &["a", "b"]] {
            assert_eq!(subject.authorization(tenants), AuthInfo::of(&subject, tenants));
        }
    }
}
