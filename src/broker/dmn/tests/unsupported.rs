//! What Camunda does not support is rejected in a new file, and fails in a stored one.

use beegate_model::Release;

use super::{decision, definitions, feel, literal, parse, result};
use crate::DecisionRequirements;

fn load(inner: &str) -> DecisionRequirements {
    DecisionRequirements::load(definitions(inner).as_bytes(), &[]).expect(inner)
}

fn failure(what: &str) -> String {
    format!("Camunda does not support {what}. Deploy a corrected version of the decision.")
}

fn boxed(name: &str) -> String {
    format!("<{name}><in>{}</in></{name}>", literal("[1]"))
}

fn function(body: &str) -> String {
    format!("<functionDefinition>{body}</functionDefinition>")
}

fn invocation(name: &str) -> String {
    format!("<invocation>{}</invocation>", literal(name))
}

fn model(id: &str, logic: &str, requires: Option<&str>) -> String {
    let requirement = requires.map(|id| {
        format!("<knowledgeRequirement><requiredKnowledge href=\"#{id}\"/></knowledgeRequirement>")
    });
    format!(
        "<businessKnowledgeModel id=\"{id}\" name=\"{id}\"><encapsulatedLogic>{logic}\
         </encapsulatedLogic>{}</businessKnowledgeModel>",
        requirement.unwrap_or_default()
    )
}

fn inputs(names: &[&str]) -> String {
    names.iter().map(|name| format!("<inputData name=\"{name}\"/>")).collect()
}

#[test]
fn each_construct_is_named() {
    let alone = |logic: &str| decision("d", &[], logic);
    let calling = decision("d", &["bkm1"], &literal("bkm1()"));
    let imported = alone(&literal("base.rate")).replace(
        "<literalExpression>",
        "<informationRequirement><requiredDecision href=\"urn:base#rate\"/>\
         </informationRequirement><literalExpression>",
    );
    let inner = model("bkm2", &literal("1"), None);
    for (inner, what) in [
        (alone(&boxed("conditional")), "the boxed expression 'conditional'"),
        (alone(&boxed("filter")), "the boxed expression 'filter'"),
        (alone(&boxed("for")), "the boxed expression 'for'"),
        (alone(&boxed("some")), "the boxed expression 'some'"),
        (alone(&format!("<list>{}</list>", boxed("every"))), "the boxed expression 'every'"),
        (alone(&function(&literal("1"))), "'functionDefinition' as the logic of a decision"),
        (
            alone(&format!("<list>{}</list>", function("<list/>"))),
            "a function definition whose body is no literal expression",
        ),
        (
            model("bkm1", &invocation("bkm2"), Some("bkm2")) + &inner + &calling,
            "'invocation' as the logic of a business knowledge model",
        ),
        (
            alone(&invocation("bkm2")) + &inner,
            "invoking 'bkm2', which is no required business knowledge model",
        ),
        (format!("<decisionService id=\"bkm1\" name=\"bkm1\"/>{calling}"), "a decision service"),
        (imported, "imports"),
    ] {
        let error = DecisionRequirements::parse(definitions(&inner).as_bytes(), Release::V8_10);
        let error = error.expect_err(what).to_string();
        assert!(error.contains(&format!("Camunda 8.10 does not support {what} (")), "{error}");
        assert_eq!(result(&load(&inner), "{}"), Err(failure(what)));
    }
}

#[test]
fn a_function_fails_its_callers_instead_of_giving_null() {
    let graph = load(
        &[
            decision("d", &["bkm1"], &literal("bkm1()")),
            model("bkm1", &literal("bkm2()"), Some("bkm2")),
            model("bkm2", &boxed("for"), None),
        ]
        .concat(),
    );
    assert_eq!(result(&graph, "{}"), Err(failure("the boxed expression 'for'")));
}

#[test]
fn only_the_decisions_that_need_it_fail() {
    let others = [
        decision("e", &[], &boxed("for")),
        decision("f", &[], &literal("a b")),
        model("bkm1", &boxed("for"), None),
        inputs(&["a b"]),
        "<decisionService id=\"s\" name=\"s\"><outputDecision href=\"#d\"/></decisionService>"
            .into(),
    ]
    .concat();
    let independent = load(&(others.clone() + &decision("d", &[], &literal("1"))));
    assert_eq!(result(&independent, "{}"), Ok(feel("1")));
    let dependent = load(&(others + &decision("d", &["e"], &literal("1"))));
    assert_eq!(result(&dependent, "{}"), Err(failure("the boxed expression 'for'")));
}

#[test]
fn a_name_with_a_space_or_a_dash_needs_backticks() {
    let names = inputs(&["a b", "a b c", "a bc", "pre-tax", "pre", "net pre-tax"]);
    for (text, name) in
        [("a b + 1", "a b"), ("a b c", "a b c"), ("[a bc]", "a bc"), ("`a b` + pre-tax", "pre-tax")]
    {
        let inner = names.clone() + &decision("d", &[], &literal(text));
        let file = definitions(&inner);
        DecisionRequirements::parse(file.as_bytes(), Release::SUPPORTED).expect_err(text);
        let what = format!("the name '{name}' outside of backticks");
        assert_eq!(result(&load(&inner), "{}"), Err(failure(&what)));
    }
    let text = "[`a b`, `pre-tax`, `net pre-tax`, pre-1, \"pre-tax\", {a b: 5}.`a b`]";
    let inner = names + &decision("d", &[], &literal(text));
    for graph in [parse(&inner), load(&inner)] {
        let found = result(&graph, r#"{"a b": 1, "pre-tax": 2, "net pre-tax": 3, pre: 5}"#);
        assert_eq!(found, Ok(feel("[1, 2, 3, 4, \"pre-tax\", 5]")));
    }
}

#[test]
fn a_name_of_an_imported_type_is_found() {
    let types = definitions(
        "<itemDefinition name=\"t\"><itemComponent name=\"first name\"/></itemDefinition>",
    );
    let file = definitions(&decision("d", &[], &literal("x.first name")));
    let graph = DecisionRequirements::load(file.as_bytes(), &[types.as_bytes()]).expect("stored");
    assert_eq!(result(&graph, "{}"), Err(failure("the name 'first name' outside of backticks")));
}
