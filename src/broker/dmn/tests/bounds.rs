//! No model overflows the stack, or works without being charged.

use std::cell::Cell;

use beegate_feel::{FeelError, Scope, Value};
use beegate_model::{Millis, Release};

use super::{ONE, decision, definitions, feel, literal, parse, result, run, table};
use crate::DecisionRequirements;

fn on_small_stack(test: impl FnOnce() + Send + 'static) {
    let thread = std::thread::Builder::new().stack_size(1024 * 1024).spawn(test);
    thread.expect("a thread starts").join().expect("no overflow");
}

/// A boxed context whose entry `a1` is built from `a0`, and so on.
fn chain(length: usize, logic: impl Fn(&str) -> String) -> DecisionRequirements {
    let entry = |at: usize| {
        let logic = logic(&literal(&format!("a{at}")));
        format!("<contextEntry><variable name=\"a{}\"/>{logic}</contextEntry>", at + 1)
    };
    let entries: String = (0..length).map(entry).collect();
    let last = format!("<contextEntry>{}</contextEntry>", literal("1"));
    parse(&decision("d", &[], &format!("<context>{entries}{last}</context>")))
}

fn model(number: usize, requirement: &str, logic: &str) -> String {
    format!(
        "<businessKnowledgeModel id=\"bkm{number}\" name=\"f{number}\">\
         <encapsulatedLogic>{logic}</encapsulatedLogic>{requirement}</businessKnowledgeModel>"
    )
}

#[test]
fn exactly_32_levels_of_boxed_expressions_are_accepted() {
    let nested = |levels: usize| {
        let logic = "<list>".repeat(levels) + &literal("1") + &"</list>".repeat(levels);
        DecisionRequirements::parse(
            definitions(&decision("d", &[], &logic)).as_bytes(),
            Release::SUPPORTED,
        )
        .map(drop)
    };
    nested(32).expect("accepted");
    let refusal = nested(33).expect_err("too deep").to_string();
    assert!(refusal.contains("nested more than 32 levels deep"), "{refusal}");
}

#[test]
fn boxed_expressions_cannot_build_a_value_beyond_the_limits() {
    let wrappers = [
        "<list>$</list>",
        "<context><contextEntry><variable name=\"x\"/>$</contextEntry></context>",
        "<relation><column name=\"x\"/><row>$</row></relation>",
    ];
    for wrapper in wrappers {
        let message = result(&chain(300, |inner| wrapper.replace('$', inner)), "{a0: 1}");
        assert_eq!(message, Err("the evaluation was stopped after 200 levels of nesting".into()));
    }
    let doubling = chain(60, |inner| format!("<list>{inner}{inner}</list>"));
    let message = result(&doubling, "{a0: string join(for i in 1..999 return \"abc\")}");
    assert_eq!(message, Err("the evaluation was stopped after 16777216 items and bytes".into()));
}

#[test]
fn a_record_cannot_repeat_a_large_value_without_bound() {
    let large = "{x: string join(for i in 1..10000 return \"0123456789\")}";
    let collecting = parse(&table("hitPolicy=\"COLLECT\"", ONE, &[&["-", "x"][..]; 500]));
    let ids = Vec::from_iter((0..500).map(|number| format!("n{number}")));
    let mut repeating = Vec::from_iter(ids.iter().map(|id| decision(id, &[], &literal("x"))));
    repeating.push(decision("d", &Vec::from_iter(ids.iter().map(String::as_str)), &literal("1")));
    for graph in [collecting, parse(&repeating.concat())] {
        let outcome = run(&graph, large);
        assert!(outcome.result.is_err_and(|failure| failure.message.ends_with("items and bytes")));
        assert!(outcome.evaluated.len() < 200);
        assert!(outcome.evaluated.iter().all(|evaluated| evaluated.matched_rules.is_empty()));
    }
}

#[test]
fn a_limit_inside_a_function_fails_the_decision() {
    on_small_stack(|| {
        let endless = [model(0, "", &literal("f0()")), decision("d", &["bkm0"], &literal("f0()"))];
        let message = result(&parse(&endless.concat()), "{}").expect_err("endless");
        assert!(message.ends_with("400 levels of nesting"), "{message}");
    });
}

#[test]
fn a_long_chain_of_requirements_is_freed_on_a_small_stack() {
    on_small_stack(|| {
        let link = |number: usize| {
            let call = format!("<invocation>{}</invocation>", literal(&format!("f{}", number + 1)));
            let requirement = format!(
                "<knowledgeRequirement><requiredKnowledge href=\"#bkm{}\"/></knowledgeRequirement>",
                number + 1
            );
            model(
                number,
                &requirement,
                &format!("{}{call}{}", "<list>".repeat(8), "</list>".repeat(8)),
            )
        };
        let models: String = (0..1_990).map(link).collect();
        let start = decision("d", &["bkm0"], &literal("f0()"));
        let graph = parse(&[models, model(1_990, "", &literal("1")), start].concat());
        assert!(result(&graph, "{}").is_err());
    });
}

#[test]
fn a_variable_is_decoded_once_for_all_rules() {
    struct Counting(Cell<usize>);
    impl Scope for Counting {
        fn variable(&self, _: &str) -> Result<Option<Value>, FeelError> {
            self.0.set(self.0.get() + 1);
            Ok(Some(feel("1")))
        }
    }
    let graph = parse(&table("hitPolicy=\"COLLECT\"", ONE, &[&["y", "y"][..]; 50]));
    let scope = Counting(Cell::new(0));
    let outcome = graph.evaluate(graph.decision("d").expect("a decision"), &scope, Millis(0));
    assert_eq!(outcome.evaluated[0].matched_rules.len(), 50);
    assert_eq!(scope.0.get(), 2, "x and y");
}

#[test]
fn a_stored_file_may_exceed_the_limits_on_namespaces() {
    let namespaces: String = (0..70).map(|n| format!(" xmlns:n{n}=\"u\"")).collect();
    let file =
        definitions(&decision("d", &[], &literal("1")).replacen(" id", &(namespaces + " id"), 1));
    let error =
        DecisionRequirements::parse(file.as_bytes(), Release::SUPPORTED).expect_err("too many");
    assert!(error.to_string().contains("64 namespace declarations"), "{error}");
    assert!(DecisionRequirements::load(file.as_bytes(), &[]).is_ok());
}
