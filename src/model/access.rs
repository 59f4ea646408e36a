//! The vocabulary of access rules: operations, patterns of names, and an index of those patterns.

use serde::{Deserialize, Serialize};

use super::command::CommandKind;

/// The index distinguishes patterns by this many leading bytes.
const PREFIX_MAX: usize = 64;

/// What a call does, as access rules and the usage by caller name it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum AccessOperation {
    /// Deploys or deletes resources.
    Deploy,
    /// Starts process instances.
    Start,
    /// Takes jobs, or reports on them.
    Work,
    /// Sends a message or a signal.
    Message,
    /// Reads or evaluates.
    Read,
    /// Makes any other change.
    Operate,
}

impl AccessOperation {
    /// All operations.
    pub const ALL: [Self; 6] =
        [Self::Deploy, Self::Start, Self::Work, Self::Message, Self::Read, Self::Operate];

    /// Its name in rules and metrics.
    pub const fn name(self) -> &'static str {
        match self {
            Self::Deploy => "deploy",
            Self::Start => "start",
            Self::Work => "work",
            Self::Message => "message",
            Self::Read => "read",
            Self::Operate => "operate",
        }
    }

    /// Whether its calls name a process, a job type, a message or a signal.
    pub const fn has_names(self) -> bool {
        !matches!(self, Self::Read | Self::Operate)
    }

    /// The operation of a command.
    pub const fn of(kind: CommandKind) -> Self {
        use CommandKind::*;
        match kind {
            Deploy | DeleteResource => Self::Deploy,
            CreateProcessInstance | CreateProcessInstanceWithResult | EvaluateConditional => {
                Self::Start
            }
            ActivateJobs | CompleteJob | FailJob | ThrowError | UpdateJobTimeout => Self::Work,
            PublishMessage | CorrelateMessage | BroadcastSignal => Self::Message,
            EvaluateDecision | EvaluateExpression | FetchResource => Self::Read,
            _ => Self::Operate,
        }
    }
}

/// A name in which each `*` stands for any text.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(from = "String", into = "String")]
pub struct NamePattern {
    text: String,
    /// What is before, between and after the stars.
    parts: Vec<String>,
}

impl NamePattern {
    /// Whether the whole name fits it.
    pub fn matches(&self, name: &str) -> bool {
        let [first, middle @ .., last] = &self.parts[..] else { return self.text == name };
        let rest = name.strip_prefix(first.as_str());
        let Some(mut rest) = rest.and_then(|rest| rest.strip_suffix(last.as_str())) else {
            return false;
        };
        for part in middle {
            let Some((_, after)) = rest.split_once(part.as_str()) else { return false };
            rest = after;
        }
        true
    }

    /// What every name that fits begins with.
    fn prefix(&self) -> &[u8] {
        let first = self.parts[0].as_bytes();
        &first[..first.len().min(PREFIX_MAX)]
    }
}

impl From<String> for NamePattern {
    fn from(text: String) -> Self {
        Self { parts: text.split('*').map(str::to_owned).collect(), text }
    }
}

impl From<NamePattern> for String {
    fn from(pattern: NamePattern) -> Self {
        pattern.text
    }
}

impl AsRef<str> for NamePattern {
    fn as_ref(&self) -> &str {
        &self.text
    }
}

/// Finds the few rules that may match a call, so that its cost does not grow with their number.
/// Each rule is filed under the beginnings of the patterns in one of its `LISTS` lists.
#[derive(Debug)]
pub struct RuleIndex<const LISTS: usize> {
    lists: [Filed; LISTS],
    without_list: Vec<usize>,
}

/// The rules that are filed under one list.
#[derive(Debug, Default)]
struct Filed {
    all: Vec<usize>,
    by_prefix: Trie,
}

#[derive(Debug, Default)]
struct Trie {
    rules: Vec<usize>,
    children: Vec<(u8, Trie)>,
}

impl<const LISTS: usize> Default for RuleIndex<LISTS> {
    fn default() -> Self {
        Self { lists: std::array::from_fn(|_| Filed::default()), without_list: Vec::new() }
    }
}

impl<const LISTS: usize> RuleIndex<LISTS> {
    /// Files a rule under the list by which it differs most from the rules so far.
    pub fn add(&mut self, rule: usize, lists: [Option<&[NamePattern]>; LISTS]) {
        let choices = self.lists.iter_mut().zip(lists);
        let choices = choices.filter_map(|(filed, patterns)| Some((filed, patterns?)));
        let best = choices.min_by_key(|(filed, patterns)| filed.by_prefix.neighbours(patterns));
        let Some((filed, patterns)) = best else { return self.without_list.push(rule) };
        filed.all.push(rule);
        for pattern in patterns {
            filed.by_prefix.insert(pattern.prefix(), rule);
        }
    }

    /// The rules that these values may match, in order. `None` stands for any values.
    pub fn candidates<S: AsRef<str>>(&self, values: [Option<&[S]>; LISTS]) -> Vec<usize> {
        let mut found = self.without_list.clone();
        for (filed, values) in self.lists.iter().zip(values) {
            let Some(values) = values else {
                found.extend(&filed.all);
                continue;
            };
            let before = found.len();
            for value in values {
                filed.by_prefix.visit(value.as_ref().as_bytes(), |rules| found.extend(rules));
                // A call may have thousands of values, which must not each add the same rules.
                if found.len() - before > filed.all.len() {
                    found.extend(&filed.all);
                    break;
                }
            }
        }
        found.sort_unstable();
        found.dedup();
        found
    }
}

impl Trie {
    fn insert(&mut self, prefix: &[u8], rule: usize) {
        let Some((first, rest)) = prefix.split_first() else { return self.rules.push(rule) };
        let known = self.children.iter().position(|(byte, _)| byte == first);
        let index = known.unwrap_or_else(|| {
            self.children.push((*first, Self::default()));
            self.children.len() - 1
        });
        self.children[index].1.insert(rest, rule);
    }

    /// Visits the rules under each beginning of `value`.
    fn visit(&self, value: &[u8], mut visit: impl FnMut(&[usize])) {
        let mut node = self;
        let mut bytes = value.iter();
        loop {
            if !node.rules.is_empty() {
                visit(&node.rules);
            }
            let Some(next) = bytes.next() else { return };
            let Some((_, child)) = node.children.iter().find(|(byte, _)| byte == next) else {
                return;
            };
            node = child;
        }
    }

    /// How many rules would be found together with one that has these patterns.
    fn neighbours(&self, patterns: &[NamePattern]) -> usize {
        let mut count = 0;
        for pattern in patterns {
            self.visit(pattern.prefix(), |rules| count += rules.len());
        }
        count
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn pattern(text: &str) -> NamePattern {
        text.to_owned().into()
    }

    #[test]
    fn a_star_stands_for_any_text_and_all_else_for_itself() {
        for (text, name, expected) in [
            ("a-*", "a-", true),
            ("a-*", "a-x/y", true),
            ("a-*", "ba-x", false),
            ("a-*", "A-x", false),
            ("*-job", "a-job", true),
            ("*-job", "a-jobs", false),
            ("a*a", "a", false),
            ("a*b*b*c", "abbc", true),
            ("a*b*b*c", "abc", false),
            ("a.?", "a.?", true),
            ("a.?", "abc", false),
            ("order", "orders", false),
            ("*", "", true),
        ] {
            assert_eq!(pattern(text).matches(name), expected, "{text} and {name}");
        }
    }

    #[test]
    fn the_index_files_rules_by_the_list_that_tells_them_apart() {
        let mut index = RuleIndex::default();
        for rule in 0..100 {
            let names = [pattern(&format!("p{rule}-*"))];
            index.add(rule, [Some(&[pattern("*")]), Some(&names)]);
        }
        index.add(100, [None, None]);
        assert_eq!(index.candidates([Some(&["anyone"]), Some(&["p42-x"])]), [0, 42, 100]);
        assert_eq!(index.candidates([Some(&["anyone"]), None]).len(), 101);
    }
}
