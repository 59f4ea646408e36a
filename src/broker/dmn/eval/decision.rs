//! Evaluation of a decision: first its requirements, then its logic.

use std::collections::HashMap;
use std::sync::Arc;

use beegate_feel::{Budget, Context, Evaluation, Expression, FeelError, Scope, Value, Watched};
use beegate_model::{Behaviour, Millis};

use super::knowledge;
use super::scopes::{CachedScope, LocalScope, bind};
use super::types;
use crate::model::{Decision, DecisionRequirements, Knowledge, Logic};
use crate::outcome::{Evaluated, Failure, Outcome, Trace};

/// Maximum number of decisions per evaluation. Before 8.10, a decision is evaluated once for each
/// that requires it, so the count can double with every level of a graph.
const MAX_EVALUATED: usize = 1_000;

/// Maximum number of warnings of one decision.
const MAX_WARNINGS: usize = 16;

/// An evaluation in progress.
pub(super) struct Run<'a> {
    pub now: Millis,
    pub budget: &'a mut Budget,
    pub evaluated: Vec<Evaluated>,
    /// The results of required decisions, by id.
    results: HashMap<String, Value>,
    /// The warnings of the decision that is being evaluated.
    warnings: Vec<String>,
    /// The budget of work that only serves traces, which must not make a decision fail.
    pub spare: Budget,
}

/// Converts an exceeded limit to the message of a failed decision.
pub(super) fn charged<T>(result: Result<T, FeelError>) -> Result<T, String> {
    result.map_err(|error| error.to_string())
}

impl DecisionRequirements {
    /// The decision with this id.
    pub fn decision(&self, id: &str) -> Option<&Decision> {
        self.decisions.iter().map(Arc::as_ref).find(|decision| decision.id == id)
    }

    /// Evaluates a decision of this graph with the variables of `scope`.
    pub fn evaluate(&self, decision: &Decision, scope: &dyn Scope, now: Millis) -> Outcome {
        self.evaluate_within(decision, scope, now, Budget::default())
    }

    /// Like [`Self::evaluate`], with another budget.
    pub fn evaluate_within(
        &self,
        decision: &Decision,
        scope: &dyn Scope,
        now: Millis,
        mut budget: Budget,
    ) -> Outcome {
        let mut run = Run::new(now, &mut budget);
        let result = run.decision(decision, &CachedScope::new(scope));
        let evaluated = run.evaluated;
        Outcome { result, evaluated, steps: budget.used() }
    }
}

impl<'a> Run<'a> {
    pub fn new(now: Millis, budget: &'a mut Budget) -> Self {
        let (evaluated, results, warnings, spare) = Default::default();
        Run { now, budget, evaluated, results, warnings, spare }
    }

    /// Keeps the warnings of an evaluation, and returns its value.
    pub fn noted(&mut self, Evaluation { value, warnings }: Evaluation) -> Value {
        for warning in warnings {
            if self.warnings.len() == MAX_WARNINGS || self.spare.step().is_err() {
                break;
            }
            let warning = warning.to_string();
            if self.spare.spend(warning.len()).is_ok() && !self.warnings.contains(&warning) {
                self.warnings.push(warning);
            }
        }
        value
    }

    /// Evaluates a decision and the decisions that it requires.
    pub fn decision(&mut self, decision: &Decision, scope: &dyn Scope) -> Result<Value, Failure> {
        let failed = |error: FeelError| failure(decision, error.to_string());
        self.budget.enter().map_err(failed)?;
        let result = self.with_requirements(decision, scope);
        self.budget.leave();
        result
    }

    fn with_requirements(
        &mut self,
        decision: &Decision,
        scope: &dyn Scope,
    ) -> Result<Value, Failure> {
        let failed = |error: FeelError| failure(decision, error.to_string());
        let mut locals = Context::new();
        for target in &decision.required {
            self.budget.step().map_err(failed)?;
            self.budget.read(target.id.len()).map_err(failed)?;
            let value = match self.results.get(&target.id) {
                Some(value) => value.clone(),
                None => self.decision(target, scope)?,
            };
            if Behaviour::SharedRequirements.applies(scope.release()) {
                self.results.insert(target.id.clone(), value.clone());
            }
            bind(&mut locals, &target.result_name, value, self.budget).map_err(failed)?;
        }
        knowledge::add_functions(&mut locals, &decision.knowledge, self.budget).map_err(failed)?;
        let names = LocalScope { locals: &locals, outer: scope };
        self.recorded(&decision.id, &decision.name, &decision.logic, &names)
            .and_then(|value| types::check(value, decision.result_type.as_deref(), scope))
            .map_err(|message| failure(decision, message))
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
        let mut evaluated = Evaluated {
            id: id.to_owned(),
            name: name.to_owned(),
            decision_type: logic.type_name(),
            ..Evaluated::default()
        };
        let scope = Watched::new(scope);
        let outer_warnings = std::mem::take(&mut self.warnings);
        let mut result = match logic {
            Logic::Table(table) => self.table(table, &scope, &mut evaluated),
            logic => self.logic(logic, &scope),
        };
        evaluated.output = result.clone().unwrap_or_default();
        evaluated.trace.warnings = std::mem::replace(&mut self.warnings, outer_warnings);
        evaluated.trace.reads = scope.into_reads();
        // They are serialized, and those of many decisions add up.
        evaluated.trace.reads.retain(|(_, value)| match value {
            Some(Value::Function(_)) => false,
            value => value.as_ref().is_none_or(|value| self.spare.hold(value).is_ok()),
        });
        if let Err(error) = hold_record(&evaluated, self.budget) {
            result = result.and(Err(error.to_string()));
            evaluated.output = Value::Null;
            evaluated.inputs.clear();
            evaluated.matched_rules.clear();
            evaluated.trace = Trace::default();
        }
        self.evaluated.push(evaluated);
        result
    }

    /// Evaluates a boxed expression.
    pub fn logic(&mut self, logic: &Logic, scope: &dyn Scope) -> Result<Value, String> {
        charged(self.budget.step())?;
        charged(self.budget.enter())?;
        let result = self.boxed(logic, scope);
        self.budget.leave();
        result
    }

    /// Charges for a list or context that was just built. Its parts may be shared, so it can be far
    /// larger and deeper than the work of building it suggests.
    pub fn built(&mut self, value: Value) -> Result<Value, String> {
        charged(self.budget.hold(&value))?;
        Ok(value)
    }

    fn boxed(&mut self, logic: &Logic, scope: &dyn Scope) -> Result<Value, String> {
        match logic {
            Logic::Table(table) => self.table(table, scope, &mut Evaluated::default()),
            Logic::Literal(expression) => self.expression(expression, scope),
            Logic::Context { entries, result } => self.context(entries, result.as_deref(), scope),
            Logic::List(items) => {
                let items = self.list(items, scope)?;
                self.built(Value::list(items))
            }
            Logic::Relation { columns, rows } => self.relation(columns, rows, scope),
            Logic::Invocation { knowledge, bindings } => {
                let mut locals = self.bound(bindings, scope)?;
                charged(knowledge::add_functions(&mut locals, &knowledge.required, self.budget))?;
                self.invocation(knowledge, &LocalScope { locals: &locals, outer: scope })
            }
            Logic::Function(definition) => Ok(knowledge::defined(definition)),
            Logic::Unsupported(what) => Err(format!(
                "Camunda does not support {what}. Deploy a corrected version of the decision."
            )),
            Logic::Nothing => Ok(Value::Null),
        }
    }

    /// Evaluates a FEEL expression.
    pub fn expression(
        &mut self,
        expression: &Expression,
        scope: &dyn Scope,
    ) -> Result<Value, String> {
        let evaluation = expression.evaluate_within(scope, self.now, self.budget);
        evaluation.map(|found| self.noted(found)).map_err(|error| expression.failure(&error))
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
            charged(bind(&mut locals, name, value, self.budget))?;
        }
        match result {
            Some(logic) => self.logic(logic, &LocalScope { locals: &locals, outer: scope }),
            None => self.built(Value::context(locals)),
        }
    }

    fn list(&mut self, items: &[Logic], scope: &dyn Scope) -> Result<Vec<Value>, String> {
        // A loop needs less stack than `collect`.
        let mut values = Vec::with_capacity(items.len());
        for item in items {
            values.push(self.logic(item, scope)?);
        }
        Ok(values)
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
            out.push(self.built(Value::context(columns.iter().cloned().zip(values).collect()))?);
        }
        self.built(Value::list(out))
    }

    fn bound(
        &mut self,
        bindings: &[(String, Expression)],
        scope: &dyn Scope,
    ) -> Result<Context, String> {
        let mut locals = Context::new();
        for (name, expression) in bindings {
            let value = self.expression(expression, scope)?;
            charged(bind(&mut locals, name, value, self.budget))?;
        }
        Ok(locals)
    }

    fn invocation(
        &mut self,
        knowledge: &Knowledge,
        names: &LocalScope<'_>,
    ) -> Result<Value, String> {
        for parameter in &knowledge.parameters {
            charged(self.budget.step().and_then(|()| self.budget.read(parameter.name.len())))?;
            let Some(value) = names.variable(&parameter.name).map_err(|error| error.to_string())?
            else {
                return Err(format!("no parameter found with name '{}'", parameter.name));
            };
            types::check(value, parameter.type_name.as_deref(), names)?;
        }
        self.recorded(&knowledge.id, &knowledge.name, &knowledge.body, names)
    }
}

fn failure(decision: &Decision, message: String) -> Failure {
    Failure { decision_id: decision.id.clone(), message }
}

/// Charges for the record of a decision, which is serialized with all its values.
fn hold_record(evaluated: &Evaluated, budget: &mut Budget) -> Result<(), FeelError> {
    let mut hold = |id: &str, label: &str, value: &Value| {
        budget.spend(id.len() + label.len())?;
        budget.hold(value)
    };
    hold(&evaluated.id, &evaluated.name, &evaluated.output)?;
    for input in &evaluated.inputs {
        hold(&input.id, &input.label, &input.value)?;
    }
    for rule in &evaluated.matched_rules {
        hold(&rule.id, "", &Value::Null)?;
        for output in &rule.outputs {
            hold(&output.id, &output.label, &output.value)?;
        }
    }
    Ok(())
}
