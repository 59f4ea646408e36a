//! Random commands on random nested models. The invariants are checked after each command.

use rand::rngs::StdRng;
use rand::seq::{IndexedRandom as _, IteratorRandom as _};
use rand::{RngExt as _, SeedableRng as _};
use serde_json::json;

use super::elements::DECISIONS;
use super::generator;
use super::view::View;
use super::world::World;
use beegate_bpmn::Element;
use beegate_engine::{ElementRef, Incident};
use beegate_model::{CommandKind, Key};

/// Commands per model, before what is left is canceled.
const STEPS: usize = 40;

/// A number from the environment.
fn setting(name: &str) -> Option<u64> {
    std::env::var(name).ok().map(|text| text.parse().expect("a number"))
}

/// Does something that the model expects. Returns false if nothing can be done.
fn work(world: &mut World, view: &View, random: &mut StdRng) -> bool {
    if let Some(job) =
        view.jobs.iter().find(|job| job.for_ad_hoc).filter(|_| random.random_ratio(1, 3))
    {
        let tool = json!({"elementId": format!("{}-tool", job.element_id)});
        let result = json!({"activateElements": [tool, tool], "isCancelRemainingInstances": random.random::<bool>()});
        return world.call(CommandKind::CompleteJob, job.key, json!({"result": result})).is_ok();
    }
    let skipped = random.random_range(0..view.elements.len());
    let mut keys = view.elements.keys().cycle().skip(skipped).take(view.elements.len());
    keys.any(|key| world.advance(view, *key))
}

/// Triggers an event or makes a job fail. Rejections are expected: the choice is blind.
fn trigger(
    world: &mut World,
    view: &View,
    element: &ElementRef,
    random: &mut StdRng,
) -> Option<()> {
    let (kind, key, properties) = match random.random_range(0..7) {
        0 => return view.subscriptions.choose(random).map(|it| world.publish(&it.id.name)),
        1 if random.random() => {
            world.broadcast("alarm");
            return Some(());
        }
        1 | 2 => {
            let level = json!({"level": random.random_range(0..2)});
            return world.set_local(element.key, level).ok().map(drop);
        }
        3 => (CommandKind::TriggerTimer, view.timers.choose(random)?.0, json!({})),
        4 => {
            (CommandKind::ThrowError, view.jobs.choose(random)?.key, json!({"errorCode": "failed"}))
        }
        5 => (CommandKind::FailJob, view.jobs.choose(random)?.key, json!({"retries": 0})),
        _ if !view.suspended.is_empty() => return None,
        _ => return view.incidents.choose(random).map(|incident| resolve(world, incident)),
    };
    world.call(kind, key, properties).ok().map(drop)
}

/// Does what an operator might. Rejections are expected here too.
fn operate(
    world: &mut World,
    view: &View,
    element: &ElementRef,
    random: &mut StdRng,
) -> Option<()> {
    let instance = element.process_instance;
    let process = &element.definition.process;
    let is_join = |it: &&Element| it.incoming.len() > 1;
    let join = process.elements.iter().filter(is_join).choose(random).filter(|_| random.random());
    let target = &join.or_else(|| process.elements.iter().choose(random))?.id;
    let instructions = match random.random_range(0..8) {
        0 => json!({"terminateInstructions": [{"elementInstanceKey": element.key.0}]}),
        1 => json!({"activateInstructions": [{"elementId": target, "ancestorScopeKey": -1}]}),
        2 | 3 => json!({"moveInstructions": [{
            "sourceElementInstanceKey": element.key.0,
            "targetElementId": target,
            "inferAncestorScopeFromSourceHierarchy": true,
        }]}),
        4 | 5 => {
            let flows = process.flows.iter().map(|it| &it.id);
            let ids = process.elements.iter().map(|it| &it.id).chain(flows);
            let pairs: Vec<_> = ids.map(|id| (id.as_str(), id.as_str())).collect();
            let other = format!(
                "processDefinitionId = '{}' AND processDefinitionKey <> {}",
                process.id, element.definition.key
            );
            let other = world.index.items("process-definitions", &other);
            let other = other[0]["processDefinitionKey"].as_str().unwrap().parse().unwrap();
            return world.migrate(instance, other, &pairs).ok().map(drop);
        }
        6 if view.suspended.is_empty() => {
            return world
                .call(CommandKind::SuspendProcessInstance, instance, json!({}))
                .ok()
                .map(drop);
        }
        _ => {
            if random.random() {
                world.take_snapshot();
            }
            world.restart();
            return Some(());
        }
    };
    world.modify(instance, instructions).ok().map(drop)
}

fn run(seed: u64) {
    let random = &mut StdRng::seed_from_u64(seed);
    let model = generator::model(random, 3);
    let mut world = World::new();
    // Two versions, to migrate between.
    world.deploy(&[("first.bpmn", &model), DECISIONS]);
    world.deploy(&[("second.bpmn", &model)]);
    world.take_snapshot();
    let instance = world.start("main");
    let _shown_on_failure = Failure { seed, model: &model };
    for _ in 0..STEPS {
        let view = world.check();
        let Some(element) = view.elements.values().choose(random) else { return };
        match (random.random_range(0..10), view.suspended.first()) {
            (0..3, Some(suspended)) => resume(&mut world, *suspended),
            (0..5, _) if work(&mut world, &view, random) => {}
            (0..8, _) => drop(trigger(&mut world, &view, element, random)),
            _ => drop(operate(&mut world, &view, element, random)),
        }
    }
    // A token that is left at a join shows only when all other work is done.
    if random.random() {
        finish_work(&mut world, random);
    }
    // It may have ended with the last command, or be ending already.
    world.call(CommandKind::CancelProcessInstance, instance, json!({})).ok();
    loop {
        let view = world.check();
        if let Some(incident) = view.incidents.first() {
            resolve(&mut world, incident);
        } else if view.elements.is_empty() {
            return;
        } else {
            // Only canceling listeners are left.
            assert!(work(&mut world, &view, random), "the canceled instance does not end");
        }
    }
}

/// Does what the model expects, for as long as there is such a thing.
fn finish_work(world: &mut World, random: &mut StdRng) {
    for _ in 0..STEPS {
        let view = world.check();
        if view.elements.is_empty() || !work(world, &view, random) {
            return;
        }
    }
}

fn resolve(world: &mut World, incident: &Incident) {
    if let Some(job) = incident.job {
        world.call(CommandKind::UpdateJobRetries, job, json!({"retries": 1})).unwrap();
    }
    world.call(CommandKind::ResolveIncident, incident.key, json!({})).unwrap();
}

fn resume(world: &mut World, instance: Key) {
    world.call(CommandKind::ResumeProcessInstance, instance, json!({})).unwrap();
}

/// Prints what reproduces a failed run.
struct Failure<'a> {
    seed: u64,
    model: &'a str,
}

impl Drop for Failure<'_> {
    fn drop(&mut self) {
        if std::thread::panicking() {
            println!("SIM_SEED={}\n{}", self.seed, self.model);
        }
    }
}

#[test]
fn invariants_hold_on_random_models() {
    let first = setting("SIM_SEED");
    let count = setting("SIM_SEEDS").unwrap_or(if first.is_some() { 1 } else { 250 });
    let first = first.unwrap_or(0);
    let threads = std::thread::available_parallelism().map_or(1, usize::from);
    std::thread::scope(|scope| {
        for offset in 0..threads {
            scope.spawn(move || (first..first + count).skip(offset).step_by(threads).for_each(run));
        }
    });
}
