//! What model files refer to in other files.

use std::collections::{BTreeMap, BTreeSet};

use super::models::Model;
use crate::features::did_you_mean;
use beegate_operations::outline::{Outline, Reference};

/// A sentence for each process, decision and form that the models use but do not define. It ignores
/// files that cannot be parsed, and ids that expressions compute.
pub(crate) fn missing(models: &[Model]) -> Vec<String> {
    let outlines: Vec<Outline> = models.iter().map(Model::outline).collect();
    let mut defined = BTreeMap::<&str, BTreeSet<&String>>::new();
    for (kind, id) in outlines.iter().flat_map(|outline| &outline.ids) {
        defined.entry(kind).or_default().insert(id);
    }
    let mut sentences = Vec::new();
    for (model, outline) in models.iter().zip(&outlines) {
        for Reference { kind, id, offset, .. } in &outline.references {
            let known = defined.entry(kind).or_default();
            if *kind != "resource" && !id.starts_with('=') && !known.contains(id) {
                let known = Vec::from_iter(known.iter().copied().cloned());
                let line = outline.text[..*offset].matches('\n').count() + 1;
                let problem = format!("is not in these files{}", did_you_mean(id, &known));
                sentences.push(format!("{}:{line}: the {kind} {id} {problem}", model.file()));
            }
        }
    }
    sentences
}

/// The `chosen` models with those that their `deployment` bindings need in the same deployment. All
/// are given by their index.
pub(crate) fn with_bound(
    mut chosen: Vec<usize>,
    all: &[Model],
    outlines: &[Outline],
) -> Vec<usize> {
    let mut pending = chosen.clone();
    while let Some(next) = pending.pop() {
        for to in outlines[next].references.iter().filter(|to| to.is_bound) {
            let id = (to.kind, to.id.clone());
            let is_target = |at: &usize| all[*at].name == to.id || outlines[*at].ids.contains(&id);
            if !chosen.iter().any(is_target)
                && let Some(target) = (0..all.len()).find(is_target)
            {
                chosen.push(target);
                pending.push(target);
            }
        }
    }
    chosen
}

/// Whether a `deployment` binding starts or ends in one of the `changed` files.
pub(crate) fn are_bound(changed: &[Model], all: &[Model]) -> bool {
    let bindings = |model: &Model| model.outline().references.into_iter().filter(|to| to.is_bound);
    let defined: Vec<_> = changed.iter().flat_map(|model| model.outline().ids).collect();
    let is_changed = |to: Reference| {
        let is_target = |id: &String| *id == to.id || to.id.starts_with('=');
        defined.iter().any(|(kind, id)| *kind == to.kind && is_target(id))
            || changed.iter().any(|model| model.name == to.id)
    };
    changed.iter().flat_map(bindings).next().is_some()
        || all.iter().flat_map(bindings).any(is_changed)
}
