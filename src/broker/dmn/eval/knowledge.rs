//! DMN functions that FEEL can call: business knowledge models and boxed function definitions.

use std::sync::Arc;

use beegate_feel::{Budget, Callable, Context, FeelError, Function, Scope, Value};
use beegate_model::Millis;

use super::decision::Run;
use super::scopes::{LocalScope, bind};
use super::types;
use crate::model::{Definition, Knowledge, Parameter};

/// A business knowledge model as a FEEL function.
#[derive(Debug)]
struct KnowledgeFunction(Arc<Knowledge>);

/// A boxed function definition as a FEEL function.
#[derive(Debug)]
struct DefinedFunction(Arc<Definition>);

/// Adds the required functions to the local variables.
pub(super) fn add_functions(
    locals: &mut Context,
    required: &[Arc<Knowledge>],
    budget: &mut Budget,
) -> Result<(), FeelError> {
    for target in required {
        let function = Value::Function(Function::native(KnowledgeFunction(target.clone())));
        bind(locals, &target.name, function, budget)?;
    }
    Ok(())
}

/// Converts a function definition to a value.
pub(super) fn defined(definition: &Arc<Definition>) -> Value {
    Value::Function(Function::native(DefinedFunction(definition.clone())))
}

/// Binds arguments to parameter names, and checks their declared types.
fn bind_arguments(
    parameters: &[Parameter],
    arguments: Vec<Value>,
    scope: &dyn Scope,
    budget: &mut Budget,
) -> Result<Context, FeelError> {
    let mut locals = Context::new();
    for (parameter, value) in parameters.iter().zip(arguments) {
        let value = types::check(value, parameter.type_name.as_deref(), scope);
        bind(&mut locals, &parameter.name, value.map_err(FeelError::Failed)?, budget)?;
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
        let mut locals = bind_arguments(parameters, arguments, scope, budget)?;
        add_functions(&mut locals, required, budget)?;
        let names = LocalScope { locals: &locals, outer: scope };
        Run::new(now, budget).logic(body, &names).map_err(FeelError::Failed)
    }
}

impl Callable for DefinedFunction {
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
        let locals = bind_arguments(&self.0.parameters, arguments, scope, budget)?;
        let mut run = Run::new(now, budget);
        run.logic(&self.0.body, &LocalScope { locals: &locals, outer: scope })
            .map_err(FeelError::Failed)
    }
}
