//! Where Camunda fails, as tables that the tests execute.
//!
//! `incidents.txt` and `rejections.txt` list the conditions, with the models in `models.txt`.
//! `validation.txt` lists the rules for models that only Camunda's engine checks.
//! `behaviours.txt` lists the effects of commands that succeed.
//! `expressions.txt` lists the places where an expression is evaluated.

mod conditions;
mod expressions;
mod notation;
mod scenarios;
