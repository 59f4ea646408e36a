//! Turns the problems of several gateways into those of the fleet.

use beegate_actors::gateway::MemberOutcome;
use beegate_rest_model::problems::Problem;

pub(super) fn is_same(a: &Problem, b: &Problem) -> bool {
    let rules = a.rule.as_ref().zip(b.rule.as_ref());
    a.kind == b.kind && rules.map_or(a.subject == b.subject, |(a, b)| a == b)
}

/// Adds a problem of another gateway.
pub(super) fn merge(problems: &mut Vec<Problem>, mut other: Problem) {
    match problems.iter_mut().find(|known| is_same(known, &other)) {
        Some(known) => {
            if (other.severity, other.count.is_none()) < (known.severity, known.count.is_none()) {
                std::mem::swap(known, &mut other);
            }
            if known.evidence != other.evidence {
                name_origin(known);
            }
            known.gateways.extend(other.gateways);
            if other.age_ms > known.age_ms {
                (known.since, known.age_ms) = (other.since, other.age_ms);
            }
        }
        // This gateway has just judged the whole fleet's jobs, from newer facts.
        None if other.job_type.is_some() => {}
        None => problems.push(other),
    }
}

/// Says whose evidence a problem has, unless that is about the whole fleet.
fn name_origin(problem: &mut Problem) {
    let Some(gateway) = problem.gateways.first() else { return };
    let origin = format!("At {gateway}: ");
    let is_of_fleet = problem.count.is_some() || problem.job_type.is_some();
    if !is_of_fleet && !problem.evidence.starts_with(&origin) {
        problem.evidence.insert_str(0, &origin);
    }
}

/// Replaces a problem's count with the sum of all gateways, or of those that have sent their counts.
pub(super) fn add_up(problem: &mut Problem, gateways: &[MemberOutcome]) {
    let Some(count) = problem.count else { return };
    let Some(rest) = problem.evidence.strip_prefix(&count.to_string()) else { return };
    let id = problem.rule.as_ref().unwrap_or(&problem.subject);
    let parts = gateways.iter().flat_map(|gateway| gateway.problem_counts.iter().flatten());
    let parts = parts.filter(|part| part.kind == problem.kind && part.id == *id);
    // A problem may outlast its finding.
    let sum = parts.map(|part| part.count).fold(0, u64::saturating_add).max(count);
    let is_complete = gateways.iter().all(|gateway| gateway.problem_counts.is_some());
    problem.evidence = format!("{}{sum}{rest}", if is_complete { "" } else { "At least " });
    problem.count = Some(sum);
}
