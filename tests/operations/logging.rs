//! The process log of the binary: `RUST_LOG`, runtime levels, JSON and the rate limit.

use std::io::{BufRead as _, BufReader};
use std::process::{Child, Stdio};

use harness::{soon, web};
use serde_json::{Value, json};
use tokio::sync::mpsc;

use crate::process::beegate;

struct Logged {
    child: Child,
    lines: mpsc::UnboundedReceiver<String>,
}

impl Drop for Logged {
    fn drop(&mut self) {
        self.child.kill().and_then(|()| self.child.wait()).expect("exits");
    }
}

impl Logged {
    fn start(environment: &[(&str, &str)]) -> Self {
        let mut command = beegate();
        for port in ["GRPC", "REST", "MONITORING", "ADMIN", "BROKER_COMMAND", "BROKER_INTERNAL"] {
            command.env(format!("BEEGATE_{port}_PORT"), "0");
        }
        for listener in ["GRPC", "REST", "MONITORING"] {
            command.env(format!("BEEGATE_{listener}_HOST"), "127.0.0.1");
        }
        command.envs(environment.iter().copied()).stderr(Stdio::piped());
        let mut child = command.spawn().expect("starts");
        let stderr = BufReader::new(child.stderr.take().expect("a pipe"));
        let (sender, lines) = mpsc::unbounded_channel();
        std::thread::spawn(move || {
            stderr.lines().map_while(Result::ok).try_for_each(|line| sender.send(line))
        });
        Self { child, lines }
    }

    async fn next(&mut self) -> String {
        soon(self.lines.recv()).await.expect("another line")
    }

    async fn find(&mut self, needle: &str) -> String {
        loop {
            let line = self.next().await;
            if line.contains(needle) {
                return line;
            }
        }
    }
}

fn admin_url(started: &str) -> String {
    let address = started.split([' ', '"']).find_map(|part| part.strip_prefix("admin="));
    format!("http://{}", address.expect("the admin address"))
}

#[tokio::test]
async fn rust_log_filters_by_module_and_regex_and_levels_change_at_runtime() {
    let filter = r"beegate::bootstrap=info/^event=(started|log_level_set logger=.beegate\.api)";
    let mut log = Logged::start(&[("RUST_LOG", filter), ("ZEEBE_LOG_LEVEL", "debug")]);
    let started = log.next().await;
    assert!(started.contains(" INFO  beegate::bootstrap") && started.contains("] event=started "));
    let build = env!("BEEGATE_VERSION_TEXT").replace(" (", "+").replace(')', "");
    assert!(started.contains(&format!(" version={build} cluster=")), "{started}");
    let loggers = format!("{}/actuator/loggers", admin_url(&started));
    // The first change is logged below its module's level, the third does not match the regex.
    for name in ["beegate.api.grpc", "beegate.api", "beegate::journal", "beegate.api.http"] {
        let request = web::client().post(format!("{loggers}/{name}"));
        let request = request.header("content-type", "application/json");
        let response =
            request.body(r#"{"configuredLevel":"INFO"}"#).send().await.expect("responds");
        assert_eq!(response.status(), 204);
    }
    assert!(log.next().await.contains("logger=\"beegate.api\""));
    assert!(log.next().await.contains("logger=\"beegate.api.http\""));
    let body = web::get(loggers).await.expect("responds").text().await.expect("a body");
    let listed = &serde_json::from_str::<Value>(&body).expect("JSON")["loggers"];
    let info = json!({ "configuredLevel": "INFO", "effectiveLevel": "INFO" });
    assert_eq!((&listed["beegate::journal"], &listed["beegate::request_log"]), (&info, &info));
    assert_eq!(listed["beegate::net"], json!({ "effectiveLevel": "ERROR" }));
}

#[tokio::test]
async fn json_lines_account_for_every_suppressed_warning() {
    const REQUESTS: u64 = 30;
    let mut log = Logged::start(&[
        ("RUST_LOG", "info/("),
        ("ZEEBE_LOG_APPENDER", "Stackdriver"),
        ("BEEGATE_LOG_ERRORS_PER_SECOND", "1"),
        ("BEEGATE_ADMIN_TOKEN", "0123456789abcdef"),
    ]);
    let parse = |line: String| serde_json::from_str::<Value>(&line).expect("a line of JSON");
    assert_eq!(parse(log.next().await)["event"], "rust_log_ignored");
    let started = parse(log.find("event=started ").await);
    assert!(started["took_ms"].is_u64(), "{started}");
    let url = format!("http://{}/gateway", started["admin"].as_str().expect("an address"));
    let client = web::client();
    for _ in 0..REQUESTS {
        let response = client.get(&url).bearer_auth("wrong").send().await.expect("responds");
        assert_eq!(response.status(), 401);
    }
    let (mut written, mut suppressed) = (0, 0);
    while written + suppressed < REQUESTS {
        let line = parse(log.next().await);
        let message = line["message"].as_str().expect("a message");
        if line["event"] == "admin_token_refused" {
            assert_eq!(line["severity"], "WARNING");
            written += 1;
            suppressed += line["suppressed"].as_u64().unwrap_or(0);
        } else if line["event"] == "log_lines_suppressed" && message.contains("access.rs") {
            let count = message.split(' ').find_map(|part| part.strip_prefix("count="));
            assert_eq!(count, Some(&*line["count"].to_string()));
            suppressed += line["count"].as_u64().expect("a number");
        }
    }
    assert!(written + suppressed == REQUESTS && suppressed > 0, "{written} + {suppressed}");
}

#[tokio::test]
async fn the_fields_of_a_changed_rule_are_json_members() {
    let mut log = Logged::start(&[("ZEEBE_LOG_APPENDER", "Stackdriver")]);
    let url = admin_url(&log.find("event=started ").await) + "/job-types/a%20b/pause";
    let response = web::client().post(url).json(&json!({})).send().await;
    assert_eq!(response.expect("responds").status(), 200);
    let line = log.find(r#"event=job_rule_started rule=pause job_type=\"a b\""#).await;
    let line: Value = serde_json::from_str(&line).expect("a line of JSON");
    assert_eq!([&line["rule"], &line["job_type"]], ["pause", "a b"]);
}
