//! Two teams with one job type: what each learns without the admin port, and whom an alert names.

use harness::process::{Process, address, beegate, run};
use harness::{Retry, models};
use serde_json::{Value, json};

use super::support::change;
use crate::requests::{request, response, success};
use crate::verify::RIGHT_HASH;

struct Teams(Process);

impl Teams {
    /// `ann` and `abe` are in tenant `a`, and `bob` is in `b`.
    async fn start(lines: &str) -> Self {
        let user = |(name, tenant)| {
            format!("{{ name = '{name}', password_hash = '{RIGHT_HASH}', tenants = ['{tenant}'] }}")
        };
        let users = [("ann", "a"), ("abe", "a"), ("bob", "b")].map(user).join(", ");
        let config = format!(
            "[authentication]\nmode = 'basic'\nusers = [{users}]\n[multi_tenancy]\nenabled = true\n\
             [workers.backlog]\ninterval = '1s'\n{lines}"
        );
        Self(Process::embedded_with(&config, &[]).await)
    }

    async fn post(&self, user: &str, path: &str, body: Value) -> (u16, Value) {
        let request = request(&self.0.rest, &format!("POST /v2/{path}"), body);
        response(request.basic_auth(user, Some("right"))).await
    }

    /// Creates jobs of the type `pay`.
    async fn create(&self, user: &str, tenant: &str, mut count: usize) {
        let form = format!(
            "--b\r\nContent-Disposition: form-data; name=\"tenantId\"\r\n\r\n{tenant}\r\n--b\r\n\
             Content-Disposition: form-data; name=\"resources\"; filename=\"pay.bpmn\"\r\n\r\n{}\r\n--b--\r\n",
            models::one_task("pay", "pay")
        );
        let deployment = request(&self.0.rest, "POST /v2/deployments", Value::Null).body(form);
        let deployment = deployment.header("content-type", "multipart/form-data; boundary=b");
        success(deployment.basic_auth(user, Some("right"))).await;
        let creation = json!({"processDefinitionId": "pay", "tenantId": tenant});
        let mut retry = Retry::default();
        while count > 0 {
            match self.post(user, "process-instances", creation.clone()).await {
                (200, _) => count -= 1,
                (_, error) => retry.pause(&error.to_string()).await,
            }
        }
    }

    /// The worker of `ann` turns three jobs into incidents.
    async fn fail_three(&self) {
        let poll = json!({"type": "pay", "worker": "anns-pod", "timeout": 600_000,
            "maxJobsToActivate": 1, "tenantIds": ["a"]});
        for _ in 0..3 {
            let (_, body) = self.post("ann", "jobs/activation", poll.clone()).await;
            let key = body["jobs"][0]["jobKey"].as_str().expect("a job");
            let failure = json!({"retries": 0, "errorMessage": "card declined"});
            assert_eq!(self.post("ann", &format!("jobs/{key}/failure"), failure).await.0, 204);
        }
    }

    /// Waits until the status of `pay` has a state and a number of open jobs.
    async fn status(&self, user: &str, tenant: &str, state: &str, open: u64) -> Value {
        let asked = json!({"jobTypes": ["pay"], "tenantId": tenant});
        let mut retry = Retry::default();
        loop {
            let status =
                self.post(user, "job-types/status", asked.clone()).await.1["items"][0].take();
            if status["state"] == state && status["openJobs"] == open {
                return status;
            }
            retry.pause(&status.to_string()).await;
        }
    }

    /// Runs a command as `user`, whose environment names the REST port.
    fn command(&self, user: &str, arguments: &str) -> (i32, String) {
        let mut command = beegate();
        command.env("CAMUNDA_REST_ADDRESS", &self.0.rest).env("CAMUNDA_BASIC_AUTH_USERNAME", user);
        command.env("CAMUNDA_BASIC_AUTH_PASSWORD", "right");
        let (code, out, errors) =
            run(command.args(arguments.split(' ')).args(["--timeout", "60s"]));
        (code, Vec::from_iter((out + &errors).split_whitespace()).join(" "))
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_failing_worker_concerns_only_its_own_team() {
    let teams = Teams::start("").await;
    teams.create("ann", "a", 5).await;
    teams.create("bob", "b", 1).await;
    teams.fail_three().await;

    let own = teams.status("ann", "a", "failing", 2).await;
    let cause = &own["likelyCause"];
    assert_eq!([&cause["kind"], &cause["jobError"]], ["jobs_failing", "card declined"]);
    assert!(cause["evidence"].to_string().contains("'anns-pod' at 127.0.0.1"), "{own}");
    let colleague = teams.status("abe", "a", "failing", 2).await;
    assert_eq!(colleague["likelyCause"]["kind"], "jobs_failing");
    let neighbour = teams.status("bob", "b", "no_worker", 1).await;
    assert_eq!(neighbour["likelyCause"]["kind"], "no_worker");
    for status in [colleague, neighbour] {
        let text = status.to_string();
        assert!(
            ["anns", "'ann", "127.0.0.1", "declined"].iter().all(|it| !text.contains(it)),
            "{text}"
        );
    }
    let asked = json!({"jobTypes": ["pay"], "tenantId": "a"});
    assert_eq!(teams.post("bob", "job-types/status", asked).await.0, 403);

    let series =
        r#"beegate_problems{kind="jobs_failing",severity="critical",type="pay",tenant="a"}"#;
    teams.0.metrics().show(&format!("{series} 1")).await;
    let firing = |line: &&str| line.contains("severity=\"critical\"") && !line.ends_with(" 0");

    // The name of a worker says nothing about its team.
    let poll = json!({"type": "pay", "worker": "anns-pod", "timeout": 600_000,
        "maxJobsToActivate": 1, "tenantIds": ["b"]});
    assert_eq!(teams.post("bob", "jobs/activation", poll).await.0, 200);
    let neighbour = teams.status("bob", "b", "running", 1).await;
    assert!(neighbour["jobsInProgress"] == 1 && neighbour["likelyCause"].is_null(), "{neighbour}");
    teams.0.admin_json("/problems").await;
    let metrics = teams.0.get(&teams.0.monitoring, "/metrics").await;
    assert_eq!(Vec::from_iter(metrics.lines().filter(firing)), [format!("{series} 1")]);

    // Nothing listens at the port of the harness, so the admin port is out of reach.
    let closed = format!("--address 127.0.0.1:{}", harness::ports::next());
    let (code, output) = teams.command("ann", &format!("doctor pay --tenant a {closed}"));
    assert!(code == 1 && output.contains("CRITICAL Jobs fail: pay [jobs_failing]"), "{output}");
    assert!(output.contains("the admin port is out of reach"), "{output}");
    let rest = format!("--rest-address {}", teams.0.rest);
    let (code, output) = teams.command("bob", &format!("workers pay --tenant b {rest}"));
    assert!(code == 0 && output.contains("pay running 0 connected 1 1"), "{output}");
    let (code, output) = teams.command("bob", &format!("doctor {rest}"));
    assert!(code == 2 && output.contains("name a TYPE"), "{output}");

    let callers = format!("callers --address {}", address(&teams.0.admin));
    let (code, output) = teams.command("ann", &callers);
    assert!(code == 0 && output.contains(" ann a work 3 0 0 0 0 "), "{output}");
    assert!(teams.command("ann", &(callers + " --json")).1.contains(r#""caller": "bob""#));
}

#[tokio::test(flavor = "multi_thread")]
async fn another_tenants_jobs_neither_show_nor_reach_a_tenants_limit() {
    let teams = Teams::start("").await;
    change(&teams.0, "POST", "pay/limit", json!({"tenant": "a", "concurrent": 1})).await;
    let before = teams.status("ann", "a", "ok", 0).await;
    teams.create("bob", "b", 2).await;
    let asked = json!({"jobTypes": ["pay"], "tenantId": "a"});
    let now =
        async || teams.post("ann", "job-types/status", asked.clone()).await.1["items"][0].take();
    assert_eq!(now().await, before);
    let poll = json!({"type": "pay", "worker": "default", "timeout": 600_000,
        "maxJobsToActivate": 1, "tenantIds": ["b"]});
    assert_eq!(teams.post("bob", "jobs/activation", poll).await.0, 200);
    assert_eq!(now().await, before);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_team_sees_its_own_pause_without_its_operator_and_only_types_that_it_may_work_on() {
    let rule = "[[access.rules]]\neffect = 'deny'\ncallers = ['bob']\noperations = ['work']\nnames = ['a-*']";
    let teams = Teams::start(rule).await;
    change(&teams.0, "POST", "pay/pause", json!({"tenant": "a", "reason": "asked by carol"})).await;
    let paused = teams.status("ann", "a", "paused", 0).await.to_string();
    assert!(!paused.contains("carol") && !paused.contains("127.0.0.1"), "{paused}");
    teams.status("bob", "b", "ok", 0).await;

    let asked = json!({"jobTypes": ["a-mail", "pay", "pay"], "tenantId": "b"});
    let (_, body) = teams.post("bob", "job-types/status", asked).await;
    let listed = body["items"].as_array().expect("items").iter().map(|item| &item["jobType"]);
    assert_eq!(Vec::from_iter(listed), ["pay"]);
    let line = format!("doctor a-mail --tenant b --rest-address {}", teams.0.rest);
    let (code, output) = teams.command("bob", &line);
    assert!(code == 2 && output.contains("do not let this caller work on a-mail"), "{output}");
}

#[tokio::test(flavor = "multi_thread")]
async fn only_the_own_tenant_can_show_that_a_job_is_gone() {
    let teams = Teams::start("").await;
    teams.create("ann", "a", 1).await;
    let poll = json!({"type": "pay", "worker": "anns-pod", "timeout": 600_000,
        "maxJobsToActivate": 1, "tenantIds": ["a"]});
    let job = teams.post("ann", "jobs/activation", poll).await.1["jobs"][0].take();
    let [key, instance] = ["jobKey", "processInstanceKey"].map(|it| job[it].as_str().expect(it));
    let outcome_after = async |user| {
        assert_eq!(teams.post(user, &format!("jobs/{key}/completion"), json!({})).await.0, 404);
        teams.0.admin_json(&format!("/attempts/{instance}")).await["items"][0]["outcome"].take()
    };
    assert_eq!(outcome_after("bob").await, "running");
    teams.post("ann", &format!("process-instances/{instance}/cancellation"), json!({})).await;
    assert_eq!(outcome_after("abe").await, "failed");
}
