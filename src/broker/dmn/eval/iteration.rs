//! Evaluation of boxed conditionals, filters and iterators.

use beegate_feel::{Context, Scope, Value};

use super::decision::{Run, charged};
use super::scopes::LocalScope;
use crate::model::Logic;

impl Run<'_> {
    /// Evaluates a condition. Returns `None` if it is null.
    pub fn condition(&mut self, logic: &Logic, scope: &dyn Scope) -> Result<Option<bool>, String> {
        match self.logic(logic, scope)? {
            Value::Bool(holds) => Ok(Some(holds)),
            Value::Null => Ok(None),
            other => Err(format!("expected boolean but found '{}'", other.quoted())),
        }
    }

    /// Calls `visit` for each item of a list or range, until it returns `false`. `names` builds the
    /// local variables for an item.
    fn each(
        &mut self,
        list: &Logic,
        scope: &dyn Scope,
        names: impl Fn(&Value) -> Context,
        mut visit: impl FnMut(&mut Self, Value, &LocalScope<'_>) -> Result<bool, String>,
    ) -> Result<(), String> {
        let list = self.logic(list, scope)?;
        let Some(items) = list.items() else {
            return Err(format!("expected list but found '{}'", list.quoted()));
        };
        for item in items {
            let locals = names(&item);
            for name in locals.keys() {
                charged(self.budget.step().and_then(|()| self.budget.read(name.len())))?;
            }
            if !visit(self, item, &LocalScope { locals: &locals, outer: scope })? {
                break;
            }
        }
        Ok(())
    }

    /// Returns the items that match a condition. The entries of a context item are in scope too.
    pub fn filter(
        &mut self,
        list: &Logic,
        condition: &Logic,
        scope: &dyn Scope,
    ) -> Result<Value, String> {
        let names = |item: &Value| {
            let mut locals = Context::from_iter([("item".to_owned(), item.clone())]);
            if let Value::Context(entries) = item {
                locals.extend(entries.iter().map(|(name, value)| (name.clone(), value.clone())));
            }
            locals
        };
        let mut found = Vec::new();
        self.each(list, scope, names, |this, item, names| {
            if this.condition(condition, names)? == Some(true) {
                found.push(item);
            }
            Ok(true)
        })?;
        Ok(Value::list(found))
    }

    /// Evaluates `result` for each item.
    pub fn iterate(
        &mut self,
        name: &str,
        list: &Logic,
        result: &Logic,
        scope: &dyn Scope,
    ) -> Result<Value, String> {
        let mut results = Vec::new();
        self.each(list, scope, bind_to(name), |this, _, names| {
            let value = this.logic(result, names)?;
            results.push(this.built(value)?);
            Ok(true)
        })?;
        Ok(Value::list(results))
    }

    /// Evaluates `every` or `some`.
    pub fn quantified(
        &mut self,
        every: bool,
        name: &str,
        list: &Logic,
        condition: &Logic,
        scope: &dyn Scope,
    ) -> Result<Value, String> {
        let mut result = Some(every);
        self.each(list, scope, bind_to(name), |this, _, names| {
            match this.condition(condition, names)? {
                Some(holds) if holds != every => {
                    result = Some(holds);
                    return Ok(false);
                }
                Some(_) => {}
                None => result = None,
            }
            Ok(true)
        })?;
        Ok(result.into())
    }
}

/// Binds each item to `name`.
fn bind_to(name: &str) -> impl Fn(&Value) -> Context {
    move |item| Context::from_iter([(name.to_owned(), item.clone())])
}
