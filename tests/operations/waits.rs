//! The reason for a job's wait, compared with what a worker gets, and a stopped clock.

use beegate_model::UtcTime;
use harness::models::{catch, on_timer};
use rand::rngs::StdRng;
use rand::{RngExt as _, SeedableRng as _};
use serde_json::{Value, json};

use crate::dev_process::{Dev, Folder, assert_has, one_step, service};
use crate::process::{address, beegate, run};
use crate::requests::success;

const STEPS: usize = 50;

/// One job of the type `a`, on a broker whose clock moves only when it is told to.
struct Scene {
    dev: Dev,
    instance: String,
    job: String,
    is_protected: bool,
    is_paused: bool,
    retries: i64,
    error: Option<String>,
    timeouts: u32,
}

impl Scene {
    async fn start(protection: Option<Value>) -> Self {
        let folder = Folder::new();
        folder.write("a.bpmn", &service("a"));
        let dev = Dev::start(&["--partitions=1", "--seed", folder.path()]);
        let is_protected = protection.is_some();
        if let Some(rule) = protection {
            success(dev.request("admin", "POST /job-types/a/protect", rule)).await;
        }
        let instance = dev.instance("a", "{}");
        let job = dev.first("jobs", "jobKey");
        let scene = Self {
            dev,
            instance,
            job,
            is_protected,
            is_paused: false,
            retries: 3,
            error: None,
            timeouts: 0,
        };
        scene.pin(beegate_runtime::clock::wall().0).await;
        scene
    }

    async fn pin(&self, at: i64) {
        let dev = &self.dev;
        let time = json!({"epochMilli": at});
        success(dev.request("monitoring", "POST /actuator/clock/pin", time)).await;
        success(dev.request("monitoring", "GET /actuator/idle", Value::Null)).await;
    }

    async fn wait(&self) -> Value {
        wait_in(&self.dev.get(&format!("process-instances/{}/tree", self.instance)).await)
    }

    /// The wait as it is explained in front of a cluster.
    async fn searched_wait(&self) -> Value {
        let line = format!("POST /page/instances/{}/nodes", self.instance);
        wait_in(&success(self.dev.request("rest", &line, json!({"selected": []}))).await)
    }

    /// Whether a worker gets the job.
    async fn activate(&self) -> bool {
        let poll = json!({"type": "a", "worker": "w", "timeout": 600_000, "maxJobsToActivate": 1, "requestTimeout": -1});
        self.dev.post("jobs/activation", poll).await["jobs"] != json!([])
    }

    async fn fail(&mut self, retries: i64, backoff: i64, error: String) {
        let failure = json!({"retries": retries, "retryBackOff": backoff, "errorMessage": error});
        self.dev.post(&format!("jobs/{}/failure", self.job), failure).await;
        (self.retries, self.error) = (retries.max(1), Some(error));
        if retries == 0 {
            let key = text(&self.wait().await["incidentKey"]);
            let line = format!("POST /page/incidents/{key}/resolution");
            success(self.dev.request("rest", &line, json!({}))).await;
        }
    }

    async fn update(&self, changes: Value) {
        let line = format!("PATCH /v2/jobs/{}", self.job);
        success(self.dev.request("rest", &line, json!({"changeset": changes}))).await;
    }

    async fn toggle_pause(&mut self) {
        self.is_paused = !self.is_paused;
        let line = format!("POST /job-types/a/{}", if self.is_paused { "pause" } else { "resume" });
        success(self.dev.request("admin", &line, json!({}))).await;
    }

    /// Moves the clock to the time that the wait names, which must be right to the millisecond.
    async fn reach_end_of(&mut self, wait: &Value) {
        let Some(end) = wait["lockedUntil"].as_str().or(wait["retryAt"].as_str()) else { return };
        let end = UtcTime::parse(end).expect("a time").millis().0;
        self.pin(end - 1).await;
        assert!(!self.activate().await, "{wait}");
        self.pin(end).await;
        assert_eq!(self.wait().await["needsWorker"], true, "{wait}");
        self.timeouts += u32::from(wait["lockedUntil"].is_string());
    }

    async fn step(&mut self, rng: &mut StdRng) {
        let wait = self.wait().await;
        match rng.random_range(0..10) {
            0..4 if wait["retryAt"].is_null() => {
                let backoff = [0, 0, 60_000][rng.random_range(0..3)];
                self.fail(rng.random_range(0..3), backoff, format!("e{}", rng.random::<u16>()))
                    .await;
                assert_eq!(self.wait().await["lockedUntil"], Value::Null);
            }
            4 => {
                self.retries = rng.random_range(1..4);
                self.update(json!({"retries": self.retries})).await;
            }
            5 if wait["lockedUntil"].is_string() => self.update(json!({"timeout": 900_000})).await,
            6 => self.toggle_pause().await,
            7 if self.is_paused => self.toggle_pause().await,
            _ => self.reach_end_of(&wait).await,
        }
    }

    /// Compares the explanation with an activation. Returns its texts before and after that.
    async fn check(&self) -> String {
        let wait = self.wait().await;
        let said = text(&wait["text"]);
        assert_eq!(said.contains("which has"), wait["lockedUntil"].is_string(), "{wait}");
        assert_eq!(said.starts_with("a worker for"), wait["needsWorker"], "{wait}");
        if let Some(error) = &self.error {
            assert_has(&said, &format!("; {} retr", self.retries));
            assert!(said.ends_with(&format!("last error: {error}")), "{wait}");
        }
        if self.timeouts > 0 {
            assert_has(&said, &format!("; {} attempt", self.timeouts));
        }
        let searched = self.searched_wait().await;
        if wait["lockedUntil"].is_null() {
            assert_eq!(searched["lockedUntil"], Value::Null, "{wait}");
        }
        let status = self.dev.post("job-types/status", json!({"jobTypes": ["a"]})).await;
        let is_available = wait["needsWorker"] == true && status["items"][0]["state"] != "paused";
        if self.activate().await {
            assert!(is_available, "{wait}");
            assert_has(&text(&self.wait().await["text"]), "the worker 'w', which has");
        } else if is_available {
            assert!(self.is_protected, "{wait}");
            // The gateway returns the job in the background.
            harness::soon(async { while self.wait().await["retryAt"].is_null() {} }).await;
        }
        format!("{said}\n{}\n", text(&self.wait().await["text"]))
    }
}

fn text(value: &Value) -> String {
    value.as_str().expect("a string").to_owned()
}

/// The process and its start event come before the task.
fn wait_in(tree: &Value) -> Value {
    tree["items"][2]["waits"][0].clone()
}

#[tokio::test]
async fn the_reason_for_a_wait_predicts_what_a_worker_gets() {
    // Each rule, and a reason that its run must reach.
    let runs = [
        (None, "the end of the backoff"),
        (Some(json!({"after": 1})), "the circuit breaker, which holds"),
        (Some(json!({"after": 100, "grace": "1h"})), "in its grace period"),
    ];
    let seed = std::env::var("SIM_SEED").map_or(1, |seed| seed.parse().expect("a number"));
    for (protection, expected) in runs {
        println!("seed {seed}, rule {protection:?}");
        let mut scene = Scene::start(protection).await;
        let mut rng = StdRng::seed_from_u64(seed);
        let mut reasons = scene.check().await;
        for _ in 0..STEPS {
            scene.step(&mut rng).await;
            reasons += &scene.check().await;
        }
        assert_has(&reasons, expected);
    }
}

#[tokio::test]
async fn a_delayed_job_is_described_with_its_error_retries_and_next_attempt() {
    let mut scene = Scene::start(None).await;
    let describe = format!("instances describe {}", scene.instance);
    scene.dev.ok("clock pin 2100-01-01T00:00:00Z");
    assert!(scene.activate().await);
    assert_has(&scene.dev.ok(&describe), "locked until 2100-01-01T00:10:00.000Z)");
    let message = "Waiting in beegate's grace period. Last error: down";
    scene.fail(1, 5_000, message.to_owned()).await;
    scene.toggle_pause().await;
    let described = scene.dev.ok(&describe);
    assert_has(&described, "grace period; 1 retry left; last error: down (job ");
    assert_has(&described, "next attempt not before 2100-01-01T00:00:05.000Z)");
    assert_has(&described, "'a' is paused");
    assert_has(&described, "`beegate clock reset`");
    assert_has(&text(&scene.searched_wait().await["text"]), "may be in a backoff or running");
}

#[tokio::test]
async fn a_stopped_clock_is_named_with_the_way_to_start_it() {
    let models = Folder::new();
    let data = Folder::new();
    models.write("t.bpmn", &one_step("t", &catch("step", &on_timer("timeDuration", "PT1H"))));
    let mut dev = Dev::start(&["--data", data.path(), "--seed", models.path()]);
    dev.ok("clock pin 2100-01-01T00:00:00Z");
    dev.ok("clock advance P7D");
    assert_has(&dev.fails("clock advance P1M", 2), "has no fixed length");
    let describe = format!("instances describe {}", dev.instance("t", "{}"));
    dev.stop().await;

    let dev = Dev::start(&["--data", data.path()]);
    let notice = "The clock is stopped at 2100-01-08T00:00:00.000Z, so timers, job timeouts and \
                  backoffs wait. `beegate clock reset` starts it again.";
    assert_has(&dev.ok(&describe), notice);
    assert_has(&dev.fails("timers", 0), notice);
    let doctor = ["doctor", "--admin-address", address(dev.address("admin"))];
    harness::eventually("it is a problem", || run(beegate().args(doctor)).1.contains(notice)).await;

    dev.ok("clock reset");
    assert!(!dev.ok(&describe).contains("clock"));
    assert_eq!(dev.fails("timers", 0), "");
    success(dev.request("monitoring", "POST /actuator/clock/pin", json!({"epochMilli": 1}))).await;
    assert_has(&dev.ok(&describe), "`DELETE /actuator/clock` on the broker's monitoring port");
    success(dev.request("monitoring", "DELETE /actuator/clock", Value::Null)).await;
    assert_eq!(dev.get("clock/status").await, json!({"stoppedClock": null, "pinnedAt": null}));
}

#[tokio::test]
async fn a_command_leaves_an_updated_job_to_its_worker() {
    let scene = Scene::start(None).await;
    assert!(scene.activate().await);
    scene.update(json!({"retries": 5})).await;
    assert_has(&scene.dev.fails("jobs a --response {}", 1), "a worker has job");
}

#[tokio::test]
async fn the_elements_of_a_suspended_instance_wait_for_its_resumption() {
    let scene = Scene::start(None).await;
    let Scene { dev, instance, .. } = &scene;
    dev.ok(&format!("instances suspend {instance}"));
    assert!(!scene.activate().await);
    for wait in [scene.wait().await, scene.searched_wait().await] {
        assert_has(&text(&wait["text"]), "the resumption of its instance");
        assert_eq!(wait["needsWorker"], false);
    }
    let described = dev.ok(&format!("instances describe {instance}"));
    assert!(!described.contains("worker") && !described.contains("clock"), "{described}");

    dev.ok(&format!("instances resume {instance}"));
    assert_eq!(scene.wait().await["needsWorker"], true);
    dev.ok("jobs a --fail down");
    dev.ok(&format!("instances suspend {instance}"));
    assert_has(&text(&scene.wait().await["text"]), "resolved, once its instance is resumed");
}
