//! Evaluation of a decision: first its requirements, then its logic.

use std::sync::Arc;

use beegate_feel::{Budget, Context, Expression, FeelError, Function, Scope, Value};
use beegate_model::{Millis, Release};

use super::knowledge;
use super::types;
use crate::model::{Body, Decision, DecisionRequirements, Knowledge, Logic};
use crate::outcome::{Evaluated, Failure, Outcome};

/// Maximum number of decisions per evaluation. A decision is evaluated once for each decision that
/// requires it, so the count can double with every level of a graph.
const MAX_EVALUATED: usize = 1_000;

/// Local variables on top of an outer scope.
pub(super) struct LocalScope<'a> {
    pub locals: &'a Context,
    pub outer: &'a dyn Scope,
}

impl Scope for LocalScope<'_> {
    fn variable(&self, name: &str) -> Result<Option<Value>, FeelError> {
        match self.locals.get(name) {
            Some(value) => Ok(Some(value.clone())),
            None => self.outer.variable(name),
        }
    }

    fn function(&self, name: &str) -> Option<Function> {
        match self.locals.get(name) {
            Some(Value::Function(function)) => Some(function.clone()),
            _ => self.outer.function(name),
        }
    }

    fn random(&self) -> u64 {
        self.outer.random()
    }

    fn release(&self) -> Option<Release> {
        self.outer.release()
    }
}

/// An evaluation in progress.
pub(super) struct Run<'a> {
    pub now: Millis,
    pub budget: &'a mut Budget,
    pub evaluated: Vec<Evaluated>,
    /// The input decisions of a decision service. The caller supplies their results.
    pub given: &'a [Arc<Decision>],
}

/// Adds a local variable. An imported value goes into a context named after its import.
pub(super) fn add(locals: &mut Context, import: Option<&String>, name: &str, value: Value) {
    let Some(import) = import else {
        locals.insert(name.to_owned(), value);
        return;
    };
    let mut entries = match locals.get(import) {
        Some(Value::Context(entries)) => entries.as_ref().clone(),
        _ => Context::new(),
    };
    entries.insert(name.to_owned(), value);
    locals.insert(import.clone(), Value::context(entries));
}

impl DecisionRequirements {
    /// The decision with this id.
    #[must_use]
    pub fn decision(&self, id: &str) -> Option<&Decision> {
        self.decisions.iter().map(Arc::as_ref).find(|decision| decision.id == id)
    }

    /// Evaluates a decision of this graph with the variables of `scope`.
    #[must_use]
    pub fn evaluate(&self, decision: &Decision, scope: &dyn Scope, now: Millis) -> Outcome {
        let mut budget = Budget::default();
        let mut run = Run { now, budget: &mut budget, evaluated: Vec::new(), given: &[] };
        let result = run.decision(decision, scope);
        let evaluated = run.evaluated;
        Outcome { result, evaluated, steps: budget.used() }
    }
}

impl Run<'_> {
    /// Evaluates a decision and the decisions that it requires.
    pub fn decision(&mut self, decision: &Decision, scope: &dyn Scope) -> Result<Value, Failure> {
        let failed = |message: String| Failure { decision_id: decision.id.clone(), message };
        self.budget.enter().map_err(|error| failed(error.to_string()))?;
        let mut locals = Context::new();
        for required in &decision.required {
            if !self.given.iter().any(|given| Arc::ptr_eq(given, &required.target)) {
                let value = self.decision(&required.target, scope)?;
                add(&mut locals, required.import.as_ref(), &required.target.result_name, value);
            }
        }
        knowledge::add_functions(&mut locals, &decision.knowledge);
        let names = LocalScope { locals: &locals, outer: scope };
        let result = self.recorded(&decision.id, &decision.name, &decision.logic, &names);
        self.budget.leave();
        result
            .and_then(|value| types::check(value, decision.result_type.as_deref()))
            .map_err(failed)
    }

    /// Evaluates the logic of a decision or business knowledge model, and records the result.
    fn recorded(
        &mut self,
        id: &str,
        name: &str,
        logic: &Logic,
        scope: &dyn Scope,
    ) -> Result<Value, String> {
        if self.evaluated.len() == MAX_EVALUATED {
            return Err(format!("more than {MAX_EVALUATED} decisions were evaluated"));
        }
        let (mut inputs, mut matched_rules) = (Vec::new(), Vec::new());
        let result = match logic {
            Logic::Table(table) => self.table(table, scope, &mut inputs, &mut matched_rules),
            logic => self.logic(logic, scope),
        };
        self.evaluated.push(Evaluated {
            id: id.to_owned(),
            name: name.to_owned(),
            decision_type: logic.type_name(),
            output: result.clone().unwrap_or_default(),
            inputs,
            matched_rules,
        });
        result
    }

    /// Evaluates a boxed expression.
    pub fn logic(&mut self, logic: &Logic, scope: &dyn Scope) -> Result<Value, String> {
        self.budget.enter().map_err(|error| error.to_string())?;
        let result = match logic {
            Logic::Table(table) => self.table(table, scope, &mut Vec::new(), &mut Vec::new()),
            Logic::Literal(expression) => self.expression(expression, scope),
            Logic::Context { entries, result } => self.context(entries, result.as_deref(), scope),
            Logic::List(items) => self.list(items, scope).map(Value::list),
            Logic::Relation { columns, rows } => self.relation(columns, rows, scope),
            Logic::Invocation { knowledge, bindings } => {
                let mut locals = self.bound(bindings, scope)?;
                knowledge::add_functions(&mut locals, &knowledge.required);
                self.invocation(knowledge, &LocalScope { locals: &locals, outer: scope })
            }
            Logic::Call { function, bindings } => self.call(function, bindings, scope),
            Logic::If { condition, then, otherwise } => {
                let holds = self.condition(condition, scope)?;
                self.logic(if holds == Some(true) { then } else { otherwise }, scope)
            }
            Logic::Filter { list, condition } => self.filter(list, condition, scope),
            Logic::For { name, list, result } => self.iterate(name, list, result, scope),
            Logic::Quantified { every, name, list, condition } => {
                self.quantified(*every, name, list, condition, scope)
            }
            Logic::Function { parameters, body } => Ok(knowledge::defined(parameters, body)),
            Logic::Nothing => Ok(Value::Null),
        };
        self.budget.leave();
        result
    }

    /// Evaluates a FEEL expression.
    pub fn expression(
        &mut self,
        expression: &Expression,
        scope: &dyn Scope,
    ) -> Result<Value, String> {
        let evaluation = expression.evaluate_within(scope, self.now, self.budget);
        evaluation.map(|found| found.value).map_err(|error| expression.failure(&error))
    }

    /// Each entry can refer to the entries before it.
    fn context(
        &mut self,
        entries: &[(String, Logic)],
        result: Option<&Logic>,
        scope: &dyn Scope,
    ) -> Result<Value, String> {
        let mut locals = Context::new();
        for (name, logic) in entries {
            let value = self.logic(logic, &LocalScope { locals: &locals, outer: scope })?;
            locals.insert(name.clone(), value);
        }
        match result {
            Some(logic) => self.logic(logic, &LocalScope { locals: &locals, outer: scope }),
            None => Ok(Value::context(locals)),
        }
    }

    fn list(&mut self, items: &[Logic], scope: &dyn Scope) -> Result<Vec<Value>, String> {
        items.iter().map(|item| self.logic(item, scope)).collect()
    }

    fn relation(
        &mut self,
        columns: &[String],
        rows: &[Vec<Logic>],
        scope: &dyn Scope,
    ) -> Result<Value, String> {
        let mut out = Vec::with_capacity(rows.len());
        for row in rows {
            let values = self.list(row, scope)?;
            out.push(Value::context(columns.iter().cloned().zip(values).collect()));
        }
        Ok(Value::list(out))
    }

    fn bound(
        &mut self,
        bindings: &[(String, Expression)],
        scope: &dyn Scope,
    ) -> Result<Context, String> {
        let mut locals = Context::new();
        for (name, expression) in bindings {
            locals.insert(name.clone(), self.expression(expression, scope)?);
        }
        Ok(locals)
    }

    /// Calls the function that an expression evaluates to.
    fn call(
        &mut self,
        function: &Expression,
        bindings: &[(String, Expression)],
        scope: &dyn Scope,
    ) -> Result<Value, String> {
        let Value::Function(called) = self.expression(function, scope)? else {
            return Err(format!("'{}' is not a function", function.text()));
        };
        let locals = self.bound(bindings, scope)?;
        let argument = |name: &String| locals.get(name).cloned().unwrap_or_default();
        let arguments = called.parameters().iter().map(argument).collect();
        let result = called.call(arguments, scope, self.now, self.budget);
        result.map_err(|error| function.failure(&error))
    }

    fn invocation(
        &mut self,
        knowledge: &Knowledge,
        names: &LocalScope<'_>,
    ) -> Result<Value, String> {
        for parameter in &knowledge.parameters {
            let Some(value) = names.variable(&parameter.name).map_err(|error| error.to_string())?
            else {
                return Err(format!("no parameter found with name '{}'", parameter.name));
            };
            types::check(value, parameter.type_name.as_deref())?;
        }
        match &knowledge.body {
            Body::Logic(logic) => self.recorded(&knowledge.id, &knowledge.name, logic, names),
            Body::Service { outputs, given } => self.service(outputs, given, names),
        }
    }

    /// Evaluates a decision service. Several output decisions yield a context of their results.
    pub fn service(
        &mut self,
        outputs: &[Arc<Decision>],
        given: &[Arc<Decision>],
        scope: &dyn Scope,
    ) -> Result<Value, String> {
        let mut results = Context::new();
        let mut inner =
            Run { now: self.now, budget: &mut *self.budget, evaluated: Vec::new(), given };
        for decision in outputs {
            let value = inner.decision(decision, scope).map_err(|failure| failure.message)?;
            results.insert(decision.result_name.clone(), value);
        }
        Ok(match (outputs, results.swap_remove_index(0)) {
            ([_], Some((_, value))) => value,
            (_, first) => {
                results.extend(first);
                Value::context(results)
            }
        })
    }
}
