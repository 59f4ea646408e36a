//! What applies to a caller, according to the directory. It does no I/O.

use std::collections::BTreeSet;

use serde_json::Value as Json;

use crate::metadata::{Directory, Entity, EntityType};
use beegate_engine::Grants;
use beegate_model::Subject;

/// A caller, the mapping rules that match it, and everything that these are members of.
#[derive(Debug)]
pub struct Memberships(BTreeSet<Entity>);

impl Memberships {
    /// The memberships of a caller. Groups from its token replace the stored ones.
    pub fn of(directory: &Directory, subject: &Subject) -> Self {
        let client = subject.client_id.as_ref().map(|id| EntityType::Client.with_id(id));
        let user = subject.username.as_ref().map(|name| EntityType::User.with_id(name));
        let token = Json::Object(subject.token.clone());
        let rules = directory.mapping_rules().filter(|rule| rule.matches(&token));
        let mut pending: Vec<Entity> = client
            .or(user)
            .into_iter()
            .chain(rules.map(|rule| EntityType::MappingRule.with_id(&rule.id)))
            .chain(subject.groups.iter().flatten().map(|group| EntityType::Group.with_id(group)))
            .collect();
        let counts = |owner: &&Entity| owner.kind != EntityType::Group || subject.groups.is_none();
        let mut all = BTreeSet::new();
        while let Some(member) = pending.pop() {
            let owners = directory.owners_of(&member);
            if all.insert(member) {
                pending.extend(owners.filter(counts).cloned());
            }
        }
        Self(all)
    }

    /// The ids of one type, sorted.
    pub fn ids(&self, kind: EntityType) -> Vec<String> {
        self.0.iter().filter(|entity| entity.kind == kind).map(|entity| entity.id.clone()).collect()
    }

    /// The authorizations of the caller that has these memberships.
    pub fn grants(&self, directory: &Directory, subject: &Subject) -> Grants {
        Grants {
            subject: subject.clone(),
            groups: self.ids(EntityType::Group).into_iter().collect(),
            entries: self.0.iter().flat_map(|owner| directory.grants_of(owner)).cloned().collect(),
        }
    }
}
