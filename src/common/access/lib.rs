//! Access rules: who may do what (`docs/reference/access-rules.md`).
//!
//! [`RuleSet::decide`] is the one function that decides, for every frontend. It is sans-IO: the
//! facts of a call and the time go in. `deployment` finds the names in a deployment, `live` holds the
//! rules that are in effect, and `answers` and `definitions` what the cluster has said about
//! sessions and keys.
//!
//! Invariant: a fact that is not known lets `deny` match, and `allow` not.

mod answers;
mod definitions;
mod deployment;
mod live;
mod rules;

pub use answers::{Answers, Definition, Scope, SessionUser, UnknownFact};
pub use definitions::DefinitionCache;
pub use deployment::deployed_ids;
pub use live::LiveRules;
pub use rules::{Decision, Names, Refusal, Request, RuleSet};
