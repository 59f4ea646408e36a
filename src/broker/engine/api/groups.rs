//! The stored groups, by which a user task's candidate groups are resolved.

use std::collections::{BTreeMap, BTreeSet};

/// The ids and names of all groups. Names need not be unique.
#[derive(Clone, Debug, Default)]
pub struct Groups {
    names_by_id: BTreeMap<String, String>,
    ids_by_name: BTreeMap<String, BTreeSet<String>>,
}

impl Groups {
    /// Adds or renames a group. Without a name, deletes it.
    pub fn set(&mut self, id: &str, name: Option<&str>) {
        if let Some(old) = self.names_by_id.remove(id)
            && let Some(ids) = self.ids_by_name.get_mut(&old)
        {
            ids.remove(id);
            if ids.is_empty() {
                self.ids_by_name.remove(&old);
            }
        }
        if let Some(name) = name {
            self.names_by_id.insert(id.to_owned(), name.to_owned());
            self.ids_by_name.entry(name.to_owned()).or_default().insert(id.to_owned());
        }
    }

    /// The id of the group with this name. `None` if the name is itself an id, or if several groups
    /// have it, because a guess could open a task to the wrong group.
    pub(crate) fn id_of(&self, name: &str) -> Option<&String> {
        let ids = self.ids_by_name.get(name)?;
        if ids.len() > 1 || self.names_by_id.contains_key(name) { None } else { ids.first() }
    }
}
