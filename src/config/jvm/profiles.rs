//! Spring's profiles: which are active, and the expressions that select documents by them.

use std::iter::Peekable;

use super::document::{Document, Setting};
use super::placeholders;
use super::spelling::{canonical, same};
use crate::error::ConfigError;

const ACTIVE: &str = "spring.profiles.active";
const INCLUDE: &str = "spring.profiles.include";
/// Profiles that are always active in a JVM gateway.
const IMPLIED: [&str; 2] = ["gateway", "standalone"];
/// Bounds the recursion over an expression.
const TOKENS_MAX: usize = 256;

/// The active profiles.
pub(super) struct Profiles {
    /// Later ones have precedence.
    pub(super) names: Vec<String>,
    /// Those that the operator has stated, as if one setting had activated them all.
    pub(super) stated: Option<Setting>,
}

impl Profiles {
    /// `documents` are in order of falling precedence.
    pub(super) fn of(documents: &[&Document]) -> Result<Self, ConfigError> {
        let all = |name: &str| documents.iter().filter_map(|one| one.get(name)).collect::<Vec<_>>();
        let resolve = |setting: &Setting| placeholders::resolve(setting, documents);
        let active = all(ACTIVE);
        // Templates produce empty variables, and the cancelled profile may hold the authentication.
        if let [first, rest @ ..] = active.as_slice()
            && first.items().next().is_none()
            && let Some(Setting { at, .. }) = rest.iter().find(|one| one.items().next().is_some())
        {
            return Err(first.refuse(&format!("it cancels {at}; remove one of them")));
        }
        let settings = all(INCLUDE).into_iter().chain(active.first().copied());
        let settings = settings.map(resolve).collect::<Result<Vec<_>, _>>()?;
        let listed = || settings.iter().flat_map(Setting::items);
        let mut pending: Vec<_> =
            IMPLIED.into_iter().chain(listed()).rev().map(str::to_owned).collect();
        let mut names = Vec::new();
        while let Some(name) = pending.pop() {
            if names.contains(&name) {
                continue;
            }
            if let Some(group) = all(&format!("spring.profiles.group.{name}")).first() {
                pending.extend(resolve(group)?.items().rev().map(str::to_owned));
            }
            names.push(name);
        }
        let is_stated = |name: &&str| !IMPLIED.contains(name) || listed().any(|one| one == *name);
        let text = names.iter().map(String::as_str).filter(is_stated).collect::<Vec<_>>().join(",");
        let mut every = documents.iter().flat_map(|document| &document.settings);
        let source = settings.last().or_else(|| every.find(|one| is_choice(one)));
        let stated = source.map(|Setting { at, name, .. }| {
            let name = if same(name, ACTIVE) { name } else { ACTIVE };
            Setting { at: at.clone(), name: name.to_owned(), text }
        });
        Ok(Self { names, stated })
    }

    /// Whether one of the comma-separated expressions holds, such as `prod & !(eu | us)`.
    pub(super) fn select(&self, condition: &Setting) -> Result<bool, ConfigError> {
        let mut holds = condition.items().next().is_none();
        for expression in condition.items() {
            let spaced = ["(", ")", "&", "|", "!"]
                .iter()
                .fold(expression.to_owned(), |text, sign| text.replace(sign, &format!(",{sign},")));
            let tokens = spaced.split(',').map(str::trim).filter(|token| !token.is_empty());
            let is_short = tokens.clone().count() <= TOKENS_MAX;
            let value = is_short.then(|| self.expression(&mut tokens.peekable(), None)).flatten();
            holds |= value.ok_or_else(|| condition.refuse("it is not a profile expression"))?;
        }
        Ok(holds)
    }

    /// Evaluates operands up to the token `end`. Mixing `&` and `|` needs parentheses.
    fn expression<'t>(
        &self,
        tokens: &mut Peekable<impl Iterator<Item = &'t str>>,
        end: Option<&str>,
    ) -> Option<bool> {
        let mut value = self.operand(tokens)?;
        let operator = tokens.peek().copied().filter(|token| ["&", "|"].contains(token));
        while tokens.next_if(|token| Some(*token) == operator).is_some() {
            let next = self.operand(tokens)?;
            value = if operator == Some("&") { value && next } else { value || next };
        }
        (tokens.next() == end).then_some(value)
    }

    fn operand<'t>(&self, tokens: &mut Peekable<impl Iterator<Item = &'t str>>) -> Option<bool> {
        match tokens.next()? {
            "!" => self.operand(tokens).map(|value| !value),
            "(" => self.expression(tokens, Some(")")),
            ")" | "&" | "|" => None,
            name => Some(self.names.iter().any(|active| active == name)),
        }
    }
}

/// Whether a setting helps to choose the profiles, and so must not depend on them.
pub(super) fn is_choice(setting: &Setting) -> bool {
    canonical(&setting.name).starts_with("springprofiles")
}
