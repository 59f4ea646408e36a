//! Data written by earlier releases is still readable.

use super::harness::{Cluster, done};
use crate::Restoration;
use crate::state::{Entity, Event, PartitionMessage, RemoteCommand, Step};
use beegate_model::{CommandKind, Key};
use beegate_wire::record::{ProcessInstanceRecord, UserTaskRecord};
use serde_json::json;

/// The log of a partition from before job priorities, one database row per line. It has two
/// instances with a job each. One job is activated and has updated retries; the other's instance is
/// suspended.
const FIRST: &str = include_str!("log_jobs.hex");
/// A log from before global task listeners. It has a user task with a listener job of type `look`.
const TASK: &str = include_str!("log_user_task.hex");

fn restored(history: &str) -> Cluster {
    let mut cluster = Cluster::new(1);
    let mut restoration = Restoration::new(crate::Engine::new(cluster.engines[0].config.clone()));
    history
        .lines()
        .for_each(|line| restoration.history(&harness::unhex(line)).expect("a readable log"));
    cluster.engines = vec![restoration.finish()];
    cluster
}

#[test]
fn a_stored_user_task_continues() {
    let mut cluster = restored(TASK);
    let (job, _) = cluster.take(1, "look");
    cluster.complete(job, json!({}));
    let key = cluster.engines[0].observe().open_user_tasks[0].key;
    let record = UserTaskRecord::default();
    done::<UserTaskRecord>(&cluster.call(1, CommandKind::CompleteUserTask, key, &record));
    cluster.check_empty();
    std::mem::forget(cluster);
}

#[test]
fn the_oldest_log_format_continues() {
    let mut cluster = restored(FIRST);
    let [first, second] = cluster.engines[0].state.elements.process_instance_keys()[..] else {
        panic!("two instances")
    };
    assert!(cluster.activate(1, "work", 9).is_empty());
    let jobs: Vec<(Key, i32)> =
        cluster.engines[0].state.jobs.iter().map(|job| (job.key, job.retries)).collect();
    assert_eq!((jobs[0].1, jobs[1].1), (7, 3));
    cluster.complete(jobs[0].0, json!({}));
    assert!(cluster.engines[0].state.elements.get(first).is_none());
    done::<ProcessInstanceRecord>(&cluster.resume(second));
    let (job, _) = cluster.take(1, "work");
    cluster.complete(job, json!({}));
    cluster.check_empty();
    // Dropping the cluster would replay its history, which is incomplete here.
    std::mem::forget(cluster);
}

/// Asserts that `T` has a variant with each of these serialized names.
#[track_caller]
fn assert_variants<T: serde::de::DeserializeOwned + std::fmt::Debug>(names: &str) {
    // The error for an unknown variant lists the known ones.
    let known = serde_json::from_str::<T>(r#""?""#).expect_err("an unknown variant").to_string();
    for name in names.split(' ') {
        assert!(known.contains(&format!("`{name}`")), "{name} is missing: {known}");
    }
}

#[test]
fn released_variants_keep_their_serialized_names() {
    assert_variants::<Event>(
        "KeyUsed ClockSet DefinitionAdded ResourceAdded ResourceDeleted DefinitionDeleted \
         DeletionBegun UnusedTold DeletionEnded ResultAwaited ResultSent ElementActivating \
         ElementActivated ElementCompleting ElementCompleted ElementTerminating \
         ElementTerminated ScopeInterrupted ElementHeld ElementsReleased InstanceMigrated \
         BusinessIdAssigned InstanceSuspended StepHeld TimerHeld InstanceResumed ListenerDone \
         LoopBegun AdHocBegun LoopCollected LoopCut FlowTaken TokensDropped VariablesSet \
         JobCreated JobsActivated JobActivatable JobFailed JobBlocked JobErrorThrown JobUpdated \
         JobRemoved UserTaskCreated UserTaskChanged UserTaskRemoved TimerCreated TimerRemoved \
         SignalAwaited SignalWaitEnded ConditionAwaited ConditionWaitEnded CompensationAdded \
         CompensationsMoved CompensationsTaken MessageAwaited MessageWaitEnded MessagePublished \
         MessageExpired MessageTaken StartSubscriptionOpened StartSubscriptionsClosed \
         StartLocked StartUnlocked SubscriptionOpened SubscriptionClosed CorrelationBegun \
         CorrelationEnded CorrelationUndone SubscriptionPaused SubscriptionResumed \
         CorrelationAnswered IncidentCreated IncidentRemoved CommandSent CommandsAcknowledged \
         CommandsResent CommandExecuted StepsPostponed StepsResumed",
    );
    assert_variants::<Entity>(
        "Position NextKey Clock Definition DeletedDefinition VersionNumber Deletion Resource \
         Element Loop Variables Job UserTask Timer MessageWait Suspension Message Subscription \
         SignalWait ConditionWait Compensation StartSubscription StartLock Incident Awaiting \
         Link Step",
    );
    assert_variants::<Step>(
        "Activate Join CheckCondition Prepare Complete HandOver Iterate Return CheckScope \
         Terminate Execute Offer ListenAgain",
    );
    assert_variants::<RemoteCommand>(
        "AddDefinitions AddResources DeleteResource DeleteDefinition Broadcast AskIfRunning \
         TellIfRunning Subscribe Unsubscribe Correlate Correlated NotCorrelated NotNow \
         ListenAgain",
    );
    assert_variants::<PartitionMessage>("Command Acknowledge");
}
