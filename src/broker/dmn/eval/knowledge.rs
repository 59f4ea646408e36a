//! DMN functions that FEEL can call: business knowledge models, decision services and boxed
//! function definitions.

use std::sync::Arc;

use beegate_feel::{Budget, Callable, Context, FeelError, Function, Scope, Value};
use beegate_model::Millis;

use super::decision::{LocalScope, Run, add};
use super::types;
use crate::model::{Body, Knowledge, Logic, Parameter, Required};

/// A business knowledge model or decision service as a FEEL function.
#[derive(Debug)]
struct KnowledgeFunction(Arc<Knowledge>);

/// A boxed function definition as a FEEL function.
#[derive(Debug)]
struct DefinedFunction {
    parameters: Vec<Parameter>,
    names: Vec<String>,
    body: Logic,
}

/// Adds the required functions to the local variables.
pub(super) fn add_functions(locals: &mut Context, required: &[Required<Knowledge>]) {
    for Required { import, target } in required {
        let function = Value::Function(Function::native(KnowledgeFunction(target.clone())));
        add(locals, import.as_ref(), &target.name, function);
    }
}

/// Converts a function definition to a value.
pub(super) fn defined(parameters: &[Parameter], body: &Logic) -> Value {
    let names = parameters.iter().map(|parameter| parameter.name.clone()).collect();
    let (parameters, body) = (parameters.to_vec(), body.clone());
    Value::Function(Function::native(DefinedFunction { parameters, names, body }))
}

/// Binds arguments to parameter names, and checks their declared types.
fn bind(parameters: &[Parameter], arguments: Vec<Value>) -> Result<Context, FeelError> {
    let mut locals = Context::new();
    for (parameter, value) in parameters.iter().zip(arguments) {
        let value = types::check(value, parameter.type_name.as_deref());
        locals.insert(parameter.name.clone(), value.map_err(FeelError::Failed)?);
    }
    Ok(locals)
}

impl Callable for KnowledgeFunction {
    fn parameters(&self) -> &[String] {
        &self.0.parameter_names
    }

    fn call(
        &self,
        arguments: Vec<Value>,
        scope: &dyn Scope,
        now: Millis,
        budget: &mut Budget,
    ) -> Result<Value, FeelError> {
        let Knowledge { parameters, body, required, .. } = &*self.0;
        let mut locals = bind(parameters, arguments)?;
        add_functions(&mut locals, required);
        let names = LocalScope { locals: &locals, outer: scope };
        let mut run = Run { now, budget, evaluated: Vec::new(), given: &[] };
        match body {
            Body::Logic(logic) => run.logic(logic, &names),
            Body::Service { outputs, given } => run.service(outputs, given, &names),
        }
        .map_err(FeelError::Failed)
    }
}

impl Callable for DefinedFunction {
    fn parameters(&self) -> &[String] {
        &self.names
    }

    fn call(
        &self,
        arguments: Vec<Value>,
        scope: &dyn Scope,
        now: Millis,
        budget: &mut Budget,
    ) -> Result<Value, FeelError> {
        let locals = bind(&self.parameters, arguments)?;
        let mut run = Run { now, budget, evaluated: Vec::new(), given: &[] };
        run.logic(&self.body, &LocalScope { locals: &locals, outer: scope })
            .map_err(FeelError::Failed)
    }
}
