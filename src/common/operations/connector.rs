//! What Camunda's connector runtime makes of a response or an error: it applies the job's result
//! variable, result expression and error expression. The broker evaluates them.

use serde::Deserialize;

use crate::{Failure, Rest};
use beegate_model::DEFAULT_TENANT;
use beegate_rest_model::explanation::{ExpressionResult, Warning};
use beegate_rest_model::items::Job;
use beegate_rest_model::{Json, Object, object};

/// The functions of error expressions, with their parameters and how many of them are required.
const FUNCTIONS: [(&str, &[&str], usize); 3] = [
    ("bpmnError", &["errorCode", "errorMessage", "variables"], 1),
    ("jobError", &["errorMessage", "variables", "retries", "retryBackoff"], 1),
    ("ignoreError", &["variables"], 0),
];

/// The runtime's other functions. The broker lacks them, and would give null for a call.
const UNSUPPORTED: [&str; 2] = ["backoff", "createDocument"];

/// How a job ends, in the form that error expressions return.
#[derive(Default, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(crate) struct Verdict {
    pub error_type: Ending,
    #[serde(alias = "code")]
    pub error_code: Option<String>,
    #[serde(alias = "message")]
    pub error_message: Option<String>,
    #[serde(default)]
    pub variables: Object,
    #[serde(default)]
    pub retries: i32,
    pub retry_backoff: Option<String>,
}

#[derive(Default, Deserialize)]
pub(crate) enum Ending {
    #[default]
    #[serde(rename = "ignoreError")]
    Complete,
    #[serde(rename = "bpmnError")]
    Throw,
    #[serde(rename = "jobError")]
    Fail,
}

/// The evaluations for one job. They change nothing, so the job stays open if one fails.
pub(crate) struct Connector<'a, R> {
    pub rest: &'a R,
    pub job: &'a Job,
    pub warnings: Vec<String>,
}

impl<R: Rest> Connector<'_, R> {
    pub(crate) async fn responded(&mut self, response: &Json) -> Result<Verdict, R::Error> {
        if let Some(error) = http_error(self.job, response) {
            return self.failed(&error).await;
        }
        let variables = match self.job.is_agent() {
            true => object! {"agent": response},
            false => self.results(response).await?,
        };
        let verdict = match variables.0.is_empty() || self.job.is_agent() {
            true => self.examine(response, false).await?,
            false => self.examine(&Json::of(&variables), true).await?,
        };
        Ok(verdict.unwrap_or(Verdict { variables, ..Verdict::default() }))
    }

    pub(crate) async fn failed(&mut self, error: &Object) -> Result<Verdict, R::Error> {
        let variables = object! {"error": error};
        let verdict = self.examine(&Json::of(&variables), false).await?;
        Ok(verdict.unwrap_or_else(|| Verdict {
            error_type: Ending::Fail,
            error_code: None,
            error_message: error.member("message"),
            variables,
            retries: (self.job.retries - 1).max(0),
            retry_backoff: self.job.header("retryBackoff").map(str::to_owned),
        }))
    }

    async fn results(&mut self, response: &Json) -> Result<Object, R::Error> {
        let name = self.job.header("resultVariable");
        let mut variables = name.map(|name| object! {name: response}).unwrap_or_default();
        if let Some(expression) = self.expression("resultExpression") {
            let (mapped, warnings) = self.evaluate("result", &expression, &scope(response)).await?;
            variables.0.extend(mapped.0);
            self.warnings.extend(warnings);
        }
        Ok(variables)
    }

    /// The verdict of the error expression, if it has one. A job's results replace its response.
    async fn examine(
        &mut self,
        response: &Json,
        is_mapped: bool,
    ) -> Result<Option<Verdict>, R::Error> {
        let Some(expression) = self.expression("errorExpression") else { return Ok(None) };
        let scope = scope(response).with("job", &object! {"retries": self.job.retries});
        let evaluated = self.evaluate("error", &with_functions(expression.clone()), &scope).await;
        if evaluated.is_err() {
            // Without the functions, a syntax error quotes only the model's text.
            self.evaluate("error", &expression, &scope).await?;
        }
        let (error, warnings) = evaluated?;
        // Other warnings are normal, because either `error` or the response is missing.
        for text in warnings {
            let is_missing = text.contains("No variable") || text.contains("Available keys");
            if text.contains("No function") {
                self.warnings.push(text);
            } else if is_mapped && is_missing && !text.ends_with("name 'error'") {
                self.warnings.push(format!("{text}; it gets the results in place of the response"));
            }
        }
        if error.0.is_empty() {
            return Ok(None);
        }
        let error = Json::of(&error.without_nulls());
        let invalid = |why| R::Error::refused(format!("the error expression gave {error}: {why}"));
        let mut verdict: Verdict = error.read().map_err(invalid)?;
        match verdict.error_type {
            Ending::Throw if verdict.error_code.is_none() => return Ok(None),
            Ending::Fail => {
                verdict.variables = verdict.variables.with("error", &verdict.error_message);
            }
            Ending::Throw | Ending::Complete => {}
        }
        Ok(Some(verdict))
    }

    /// The runtime takes these headers as FEEL, with or without `=`.
    fn expression(&self, header: &str) -> Option<String> {
        self.job.header(header).map(|text| text.trim_prefix('=').to_owned())
    }

    /// Returns the resulting context, which is empty for null, and the warnings.
    async fn evaluate(
        &self,
        kind: &str,
        expression: &str,
        variables: &Object,
    ) -> Result<(Object, Vec<String>), R::Error> {
        let request = object! {
            "expression": format!("={expression}"),
            "variables": variables,
            "tenantId": Some(&self.job.tenant_id).filter(|tenant| *tenant != DEFAULT_TENANT),
        };
        let ExpressionResult { result, warnings } =
            self.rest.post("expression/evaluation", request.without_nulls()).await?;
        let text = |(Warning::Object { message } | Warning::Text(message))| {
            format!("{kind} expression: {message}")
        };
        let warnings = Vec::from_iter(warnings.into_iter().map(text));
        for name in UNSUPPORTED {
            let missing = format!("No function found with name '{name}'");
            if warnings.iter().any(|warning| warning.contains(&missing)) {
                return Err(Failure::refused(format!(
                    "the {kind} expression calls {name}(), which only the connector runtime has; \
                     complete or fail the job directly"
                )));
            }
        }
        let context: Option<Object> = result.read().map_err(|_| {
            R::Error::refused(format!("the {kind} expression must give a context, not {result}"))
        })?;
        Ok((context.unwrap_or_default(), warnings))
    }
}

/// Expressions see the response and its fields, but no variables of the process.
fn scope(response: &Json) -> Object {
    response.read::<Object>().unwrap_or_default().with("response", response)
}

/// The error that the REST connector raises for a status from 400 on.
fn http_error(job: &Job, response: &Json) -> Option<Object> {
    let fields: Object = response.read().ok()?;
    let status: u16 = fields.member("status")?;
    (job.r#type.starts_with("io.camunda:http-json:") && status >= 400).then(|| {
        let reason = fields.member("reason").unwrap_or_else(|| format!("HTTP status {status}"));
        let variables = object! {"response": response};
        object! {"code": status.to_string(), "message": reason, "variables": variables}
    })
}

/// Defines [`FUNCTIONS`] around an expression. Overloads need a context each.
fn with_functions(mut expression: String) -> String {
    for (name, parameters, required) in FUNCTIONS {
        for given in (required..=parameters.len()).map(|count| &parameters[..count]) {
            let fields = String::from_iter(given.iter().map(|name| format!(", {name}: {name}")));
            let function = format!("function({}) {{errorType: {name:?}{fields}}}", given.join(","));
            // The line break ends a comment.
            expression = format!("{{{name}: {function}, result: {expression}\n}}.result");
        }
    }
    expression
}
