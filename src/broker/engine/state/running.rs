//! The number of a scope's children per element.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use beegate_bpmn::ElementIndex;

/// How a [`Running`] is stored.
type Stored = BTreeMap<ElementIndex, usize>;

/// Positive counts, sorted by element. Most scopes have one, for which the node of a map would take
/// ten times the memory.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(from = "Stored", into = "Stored")]
pub struct Running(Vec<(ElementIndex, usize)>);

impl Running {
    /// The elements that have children, and how many.
    pub fn iter(&self) -> impl Iterator<Item = (ElementIndex, usize)> {
        self.0.iter().copied()
    }

    /// Counts more children of an element.
    pub fn add(&mut self, element: ElementIndex, count: usize) {
        match self.position(element) {
            Ok(index) => self.0[index].1 += count,
            Err(index) => {
                self.0.reserve_exact(1);
                self.0.insert(index, (element, count));
            }
        }
    }

    /// Counts one child less.
    pub fn remove(&mut self, element: ElementIndex) {
        let Ok(index) = self.position(element) else { return };
        self.0[index].1 -= 1;
        if self.0[index].1 == 0 {
            self.0.remove(index);
        }
    }

    fn position(&self, element: ElementIndex) -> Result<usize, usize> {
        self.0.binary_search_by_key(&element, |(known, _)| *known)
    }
}

impl From<Stored> for Running {
    fn from(counts: Stored) -> Self {
        Self(counts.into_iter().collect())
    }
}

impl From<Running> for Stored {
    fn from(running: Running) -> Self {
        running.0.into_iter().collect()
    }
}
