//! The result of an expression, and its conversion to the type that an element needs. A result of
//! another type becomes an incident with Camunda's message.

use super::context::Failure;
use crate::state::IncidentKind;
use beegate_feel::{Expression, Number, Value, Warning, WarningKind, parse_due_date};
use beegate_model::{JavaTime, Millis};

/// An expression with its result.
pub struct Evaluated<'e> {
    /// The expression.
    pub expression: &'e Expression,
    /// The result.
    pub value: Value,
    /// What went wrong on the way, such as a missing variable.
    pub warnings: Vec<Warning>,
}

impl Evaluated<'_> {
    /// Whether `list contains` or `in` missed an equal object.
    pub fn has_missed(&self) -> bool {
        self.warnings.iter().any(|warning| warning.kind == WarningKind::ObjectNotFound)
    }

    /// An incident about this result. The warnings follow the message.
    pub fn failure(&self, mut message: String) -> Failure {
        if !self.warnings.is_empty() {
            message.push_str(" The evaluation reported the following warnings:");
            message.extend(self.warnings.iter().map(|warning| format!("\n{warning}")));
        }
        Failure::new(IncidentKind::ExtractValue, message)
    }

    /// The result is not what `expected` describes, but what `found` does.
    pub fn unexpected(&self, expected: &str, found: &str) -> Failure {
        let text = self.expression.text();
        self.failure(format!(
            "Expected result of the expression '{text}' to be {expected}, but was {found}."
        ))
    }

    /// The result has none of the `expected` types.
    pub fn wrong_type(&self, expected: &str) -> Failure {
        self.unexpected(expected, &format!("'{}'", self.type_name()))
    }

    /// The result has the right type, but is no valid duration, date or cycle.
    pub fn invalid(&self, format: &str) -> Failure {
        let value = self.value.as_str().map_or_else(|| self.value.to_string(), str::to_owned);
        let text = self.expression.text();
        self.failure(format!("Invalid {format} format '{value}' for expression '{text}'."))
    }

    /// Camunda's name for the type of the result.
    pub fn type_name(&self) -> &'static str {
        match self.value.type_name() {
            "null" => "NULL",
            "boolean" => "BOOLEAN",
            "number" => "NUMBER",
            "string" => "STRING",
            "list" => "ARRAY",
            "context" => "OBJECT",
            "date" => "DATE",
            "date and time" => "DATE_TIME",
            "days and time duration" => "DURATION",
            "years and months duration" => "PERIOD",
            _ => "UNKNOWN",
        }
    }

    /// A boolean.
    pub fn boolean(&self) -> Result<bool, Failure> {
        self.value.as_bool().ok_or_else(|| self.wrong_type("'BOOLEAN'"))
    }

    /// A string.
    pub fn string(&self) -> Result<&str, Failure> {
        self.value.as_str().ok_or_else(|| self.wrong_type("'STRING'"))
    }

    /// A list.
    pub fn list(&self) -> Result<&[Value], Failure> {
        match &self.value {
            Value::List(items) => Ok(items),
            _ => Err(self.wrong_type("'ARRAY'")),
        }
    }

    /// A list of strings.
    pub fn strings(&self) -> Result<Vec<String>, Failure> {
        let items = self.list()?.iter().map(|item| item.as_str().map(str::to_owned));
        items.collect::<Option<_>>().ok_or_else(|| {
            let found = "'ARRAY' containing at least one non-'STRING' item";
            self.unexpected("'ARRAY' containing 'STRING' items", found)
        })
    }

    /// Static text counts as a number if it spells one. The string result of an expression does not.
    fn number(&self) -> Result<f64, Failure> {
        let number = match self.expression.static_text() {
            Some(text) => text.trim().parse::<i32>().ok().map(f64::from),
            None => self.value.as_number().map(|number| number.as_f64()),
        };
        number.ok_or_else(|| self.wrong_type("'NUMBER'"))
    }

    /// A number without its fraction.
    pub fn truncated(&self) -> Result<i32, Failure> {
        Ok(self.number()? as i32)
    }

    /// A number that has no fraction.
    pub fn integer(&self) -> Result<i32, Failure> {
        if self.number()?.fract() != 0.0 {
            return Err(self.unexpected("an integer", "a decimal"));
        }
        self.truncated()
    }

    /// A correlation key: a string, or the integer part of a number.
    pub fn correlation_key(&self) -> Result<String, Failure> {
        let integer_part = |number: Number| match number.as_i64() {
            Some(integer) => integer.to_string(),
            None => (number.as_f64() as i128).to_string(),
        };
        let number = self.value.as_number().map(integer_part);
        number.or_else(|| self.value.as_str().map(str::to_owned)).ok_or_else(|| {
            self.failure(format!(
                "Failed to extract the correlation key for '{}': The value must be either a string \
                 or a number, but was '{}'.",
                self.expression.text(),
                self.type_name()
            ))
        })
    }

    /// A date and time, or ISO 8601 text with an offset. `types` is for the message.
    pub fn instant(&self, types: &str) -> Result<Millis, Failure> {
        match &self.value {
            // Static text was checked at deployment, and stored definitions may have other forms.
            Value::String(text)
                if !self.expression.is_static() && JavaTime::parse(text).is_none() =>
            {
                Err(self.invalid("date-time"))
            }
            Value::String(_) | Value::DateTime(..) => {
                parse_due_date(&self.value).map_err(|_| self.invalid("date-time"))
            }
            _ => Err(self.wrong_type(types)),
        }
    }
}
