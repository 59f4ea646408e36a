//! When a repeating timer fires again. The rules are those of `TimerTriggerProcessor` and
//! `RepeatingInterval` in Camunda's public source.

use beegate_feel::{Value, parse_due_date};
use beegate_model::{Key, Millis};
use serde_json::json;

use super::harness::Cluster;
use super::models::{boundary, flows, on_timer, process, start, task};
use crate::Input;

fn at(text: &str) -> Millis {
    parse_due_date(&Value::string(text)).expect("a date and time")
}

/// An instance that gets a job `remind` whenever the cycle fires.
fn reminding(now: &str, cycle: &str) -> (Cluster, Key) {
    let body = [
        start("s"),
        task("a", "work"),
        boundary("b", "a", false, &on_timer("timeCycle", "=cycle")),
        task("r", "remind"),
        flows("s>a, b>r"),
    ];
    let mut cluster = Cluster::new(1);
    cluster.now = at(now);
    cluster.deploy(&process("p", &body.concat()));
    let instance = cluster.create(1, "p", json!({"cycle": cycle}));
    (cluster, instance)
}

fn due(cluster: &Cluster) -> Option<Millis> {
    cluster.engines[0].state.timers.iter().map(|timer| timer.due).next()
}

/// Sets the clock, and returns how many reminders that causes.
fn jump(cluster: &mut Cluster, to: Millis) -> usize {
    cluster.now = to;
    while due(cluster).is_some_and(|due| due <= to) {
        cluster.input(1, Input::Tick);
    }
    let jobs = cluster.activate(1, "remind", 100);
    jobs.iter().for_each(|(job, _)| drop(cluster.complete(*job, json!({}))));
    jobs.len()
}

#[test]
fn the_start_of_a_cycle_is_read_as_by_java() {
    for (start, expected) in [
        ("2031-07-02T10:00+02", Some("2031-07-02T08:00:00Z")),
        ("2031-07-02t10:00:00z[Europe/Berlin]", Some("2031-07-02T10:00:00Z")),
        ("2031-07-02T10:00:00Z[UTC+02:00]", Some("2031-07-02T10:00:00Z")),
        ("2031-07-02T10:00:00+18:30", None),
        ("2031-07-02T10:00:00-05:00[EST]", None),
    ] {
        let (cluster, _) = reminding("2031-01-01T00:00:00Z", &format!("R/{start}/P1D"));
        assert_eq!(due(&cluster), expected.map(at), "{start}");
    }
}

#[test]
fn missed_rounds_fire_once_and_the_cycle_continues_from_then() {
    for (cycle, next) in [
        ("R/P1D", "2031-01-12T06:30:00Z"),
        ("R5/P1D", "2031-01-12T06:30:00Z"),
        ("R/2031-01-01T09:00:00Z/PT1H", "2031-01-11T07:30:00Z"),
        ("0 0 9 * * *", "2031-01-11T09:00:00Z"),
    ] {
        let (mut cluster, _) = reminding("2031-01-01T00:00:00Z", cycle);
        assert_eq!(jump(&mut cluster, at("2031-01-11T06:30:00Z")), 1, "{cycle}");
        assert_eq!(due(&cluster), Some(at(next)), "{cycle}");
    }
}

#[test]
fn missed_rounds_do_not_use_up_repetitions() {
    let (mut cluster, _) = reminding("2031-01-01T00:00:00Z", "R2/P1D");
    assert_eq!(jump(&mut cluster, at("2031-02-01T00:00:00Z")), 1);
    assert_eq!(jump(&mut cluster, at("2031-03-01T00:00:00Z")), 1);
    assert_eq!(due(&cluster), None);
}

#[test]
fn a_late_firing_does_not_shift_the_cycle() {
    let (mut cluster, _) = reminding("2031-01-01T00:00:00Z", "R/PT1H");
    assert_eq!(jump(&mut cluster, at("2031-01-01T01:20:00Z")), 1);
    assert_eq!(due(&cluster), Some(at("2031-01-01T02:00:00Z")));
}

#[test]
fn a_start_in_the_past_fires_once_at_once() {
    let (mut cluster, _) = reminding("2031-01-01T00:20:00Z", "R/2030-01-01T00:00:00Z/PT1H");
    assert_eq!(jump(&mut cluster, at("2031-01-01T00:20:00Z")), 1);
    assert_eq!(due(&cluster), Some(at("2031-01-01T01:20:00Z")));
}

#[test]
fn days_and_months_count_in_the_zone_of_the_start() {
    for (cycle, second) in [
        ("R/2031-03-29T09:00:00+01:00[Europe/Berlin]/P1D", "2031-03-30T07:00:00Z"),
        ("R/2031-03-29T09:00:00+01:00[Europe/Berlin]/P1W", "2031-04-05T07:00:00Z"),
        ("R/2031-03-29T09:00:00+01:00[Europe/Berlin]/P1DT1H", "2031-03-30T08:00:00Z"),
        ("R/2031-03-29T09:00:00+01:00[Europe/Berlin]/PT24H", "2031-03-30T08:00:00Z"),
        ("R/2031-03-29T09:00:00+01:00/P1D", "2031-03-30T08:00:00Z"),
        ("R/2031-10-25T09:00:00+02:00[Europe/Berlin]/P1D", "2031-10-26T08:00:00Z"),
        ("R/2031-03-01T00:30:00+01:00/P1M", "2031-03-31T23:30:00Z"),
    ] {
        let (mut cluster, _) = reminding("2031-01-01T00:00:00Z", cycle);
        let first = due(&cluster).expect("a timer");
        assert_eq!(jump(&mut cluster, first), 1);
        assert_eq!(due(&cluster), Some(at(second)), "{cycle}");
    }
}

#[test]
fn a_changed_variable_changes_the_next_interval_but_not_the_repetitions() {
    let (mut cluster, instance) = reminding("2031-01-01T00:00:00Z", "R2/PT1H");
    cluster.set_variables(instance, json!({"cycle": "R9/PT5M"}), false);
    assert_eq!(due(&cluster), Some(at("2031-01-01T01:00:00Z")));
    assert_eq!(jump(&mut cluster, at("2031-01-01T01:00:00Z")), 1);
    assert_eq!(jump(&mut cluster, at("2031-01-01T01:05:00Z")), 1);
    assert_eq!(due(&cluster), None);
}

#[test]
fn a_computed_cron_expression_has_the_ranges_of_a_written_one() {
    for cycle in ["0 0 0 7-2 * *", "0 */60 * * * *"] {
        let (mut cluster, instance) = reminding("2031-01-01T00:00:00Z", cycle);
        let [(incident, ..)] = cluster.incidents(1)[..] else { panic!("not one incident") };
        cluster.set_variables(instance, json!({"cycle": "0 0 0 7-31,1-2 * *"}), false);
        cluster.resolve(incident);
        assert_eq!(due(&cluster), Some(at("2031-01-02T00:00:00Z")));
    }
}

#[test]
fn a_cycle_that_became_invalid_keeps_its_interval_and_raises_one_incident() {
    let (mut cluster, instance) = reminding("2031-01-01T00:00:00Z", "R/PT1H");
    cluster.set_variables(instance, json!({"cycle": 5}), false);
    assert_eq!(jump(&mut cluster, at("2031-01-01T01:00:00Z")), 1);
    assert_eq!(jump(&mut cluster, at("2031-01-01T02:00:00Z")), 1);
    let [(incident, ..)] = cluster.incidents(1)[..] else { panic!("not one incident") };
    cluster.set_variables(instance, json!({"cycle": "R/PT5M"}), false);
    cluster.resolve(incident);
    assert_eq!(jump(&mut cluster, at("2031-01-01T03:00:00Z")), 1);
    assert_eq!(due(&cluster), Some(at("2031-01-01T03:05:00Z")));
    assert_eq!(cluster.incidents(1), []);
}
