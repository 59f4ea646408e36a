//! The counts of a fleet's problems.

use super::*;
use crate::problems::merging::{add_up, merge};

/// What a gateway sends to the others after five seconds of a scenario.
fn report(name: &str, scenario: Scenario) -> MemberOutcome {
    let mut gateway = Gateway::new();
    let mut problems = gateway.after(5, scenario);
    problems.iter_mut().for_each(|problem| problem.gateways = vec![name.to_owned()]);
    let problem_counts = Some(gateway.tracker.counts);
    MemberOutcome { problems: Some(problems), problem_counts, ..MemberOutcome::default() }
}

fn evidence(gateways: &[MemberOutcome]) -> Vec<String> {
    let mut problems = Vec::new();
    for problem in gateways.iter().flat_map(|gateway| gateway.problems.clone()).flatten() {
        merge(&mut problems, problem);
    }
    problems.iter_mut().for_each(|problem| add_up(problem, gateways));
    problems.into_iter().map(|problem| problem.evidence).collect()
}

fn large_requests<const COUNT: usize>(stage: &mut Stage<'_>) {
    (0..COUNT).for_each(|_| stage.refuse(Cause::TooLarge, "CompleteJob"));
}

#[test]
fn a_count_includes_the_gateways_that_have_too_few_for_a_problem() {
    let gateways = [
        report("a", large_requests::<2>),
        report("b", large_requests::<3>),
        report("c", large_requests::<11>),
        report("d", |stage| stage.refuse(Cause::TooLarge, "another method")),
    ];
    assert_eq!(evidence(&gateways), ["16 in the last minute. Example: the reason"]);
    assert!(evidence(&gateways[..1]).is_empty());
}

#[test]
fn without_the_counts_of_a_gateway_the_sum_is_a_lower_bound() {
    let mut older = report("a", large_requests::<9>);
    older.problem_counts = None;
    older.problems.iter_mut().flatten().for_each(|problem| problem.count = None);
    for other in [older, MemberOutcome::default()] {
        let gateways = [other, report("b", large_requests::<3>)];
        assert_eq!(evidence(&gateways), ["At least 3 in the last minute. Example: the reason"]);
    }
}

#[test]
fn panics_add_up() {
    let crash: Scenario = |stage| {
        stage.actor(false, Some("overflow".into()));
        stage.facts.actors[0].restarts.panic = 2;
    };
    let gateways = [report("a", crash), report("b", crash)];
    assert_eq!(evidence(&gateways), ["4 in total. Last panic: overflow"]);
}

#[test]
fn evidence_that_differs_names_its_gateway() {
    let third_line: Scenario = |stage| stage.facts.reload_error = Some("line 3".into());
    let fifth_line: Scenario = |stage| stage.facts.reload_error = Some("line 5".into());
    let gateways = [report("a", third_line), report("b", third_line), report("c", fifth_line)];
    assert_eq!(evidence(&gateways[..2]), ["line 3"]);
    assert_eq!(evidence(&gateways), ["At a: line 3"]);
}

#[test]
fn an_access_rule_adds_up_whatever_its_number_at_each_gateway() {
    let gateways = [
        report("a", |stage| stage.apply_rule(Cause::AccessRefused, 1)),
        report("b", |stage| stage.apply_rule(Cause::AccessRefused, 2)),
        report("c", |stage| {
            stage.refuse(Cause::AccessRefused, "another");
            stage.facts.rule_numbers.insert("another".into(), 1);
        }),
    ];
    let counts =
        ["2 in the last minute. Example: the reason", "1 in the last minute. Example: the reason"];
    assert_eq!(evidence(&gateways), counts);
}

#[test]
fn the_problem_of_an_access_rule_follows_its_number_and_ends_with_it() {
    let mut gateway = Gateway::new();
    let before = gateway.after(5, |stage| stage.apply_rule(Cause::AccessRefused, 1)).remove(0);
    let after = gateway.after(5, |stage| stage.apply_rule(Cause::AccessRefused, 2));
    let [after] = &after[..] else { panic!("{after:?}") };
    assert_eq!((&*after.summary, after.count), ("Access rule 2 refuses calls", Some(2)));
    assert_eq!(after.since, before.since);
    assert!(gateway.after(5, |_| {}).is_empty());
}
