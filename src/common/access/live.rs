//! The rules that are in effect, which a reload replaces.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering::SeqCst};

use arc_swap::{ArcSwap, Guard};
use tokio::sync::watch;

use crate::answers::{Answers, Scope, SessionUser};
use crate::definitions::DefinitionCache;
use crate::rules::RuleSet;
use beegate_config::AccessRule;

/// The access rules of a gateway.
#[derive(Debug)]
pub struct LiveRules {
    current: ArcSwap<RuleSet>,
    /// Spares calls the load of `current` while there is no rule.
    has_rules: AtomicBool,
    changes: watch::Sender<()>,
    /// The process definitions that callers know, by their keys.
    pub definitions: DefinitionCache,
    /// The users of browsers' sessions.
    pub sessions: Answers<Scope, SessionUser>,
}

impl LiveRules {
    /// Puts these rules into effect.
    pub fn new(rules: &[AccessRule]) -> Self {
        Self {
            current: ArcSwap::from_pointee(RuleSet::default().replaced_by(rules)),
            has_rules: AtomicBool::new(!rules.is_empty()),
            changes: watch::Sender::new(()),
            definitions: DefinitionCache::default(),
            sessions: Answers::default(),
        }
    }

    /// Replaces the rules, and then notifies the subscribers.
    pub fn reconfigure(&self, rules: &[AccessRule]) {
        let old = self.current.load_full();
        if old.rules() != rules {
            self.current.store(Arc::new(old.replaced_by(rules)));
            self.has_rules.store(!rules.is_empty(), SeqCst);
            self.changes.send_replace(());
        }
    }

    /// Whether there is any rule.
    #[inline]
    pub fn has_rules(&self) -> bool {
        self.has_rules.load(SeqCst)
    }

    /// The current rules. Hold the guard only briefly.
    pub fn rules(&self) -> Guard<Arc<RuleSet>> {
        self.current.load()
    }

    /// Subscribes to changes. Do so before reading the rules, so that none is missed.
    pub fn changes(&self) -> watch::Receiver<()> {
        self.changes.subscribe()
    }
}
