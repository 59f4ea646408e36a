//! `beegate dev --brokers N --gateways N` and `beegate fault`.

use std::collections::BTreeSet;
use std::io::{Read as _, Write as _};
use std::net::TcpStream;

use harness::{Retry, eventually, ports};
use serde_json::{Value, json};

use crate::dev_process::{Dev, Folder, assert_has, failing, model, script, service};
use crate::process::{Running, beegate, on_free_ports, run};
use crate::requests::{request, response, success};

fn try_fault(dev: &Dev, words: &str) -> (i32, String, String) {
    let options = ["fault", "--json", "--address", dev.address("control")];
    run(beegate().args(options).args(words.split(' ')))
}

#[track_caller]
fn fault(dev: &Dev, words: &str) -> Value {
    let (code, out, err) = try_fault(dev, words);
    assert_eq!(code, 0, "{words}: {err}");
    serde_json::from_str(&out).expect("JSON")
}

/// The partitions of each broker.
fn leaders(status: &Value) -> Value {
    let brokers = status["brokers"].as_array().expect("a list");
    brokers.iter().map(|broker| broker["partitions"].clone()).collect()
}

fn pids(status: &Value) -> BTreeSet<u64> {
    let lists = ["brokers", "gateways"].map(|role| status[role].as_array().expect("a list"));
    lists.into_iter().flatten().filter_map(|member| member["pid"].as_u64()).collect()
}

/// The state that `ps` shows, such as `T` for frozen; `None` if the process has ended.
pub fn state(pid: u64) -> Option<char> {
    let ps =
        std::process::Command::new("ps").args(["-o", "stat=", "-p", &pid.to_string()]).output();
    let stat = String::from_utf8(ps.expect("ps is installed").stdout).expect("text");
    stat.trim().chars().next().filter(|state| *state != 'Z')
}

/// Options that give the brokers 40 consecutive ports. Another test could take a random one during
/// a restart.
fn fixed_ports() -> [String; 2] {
    loop {
        let ports = ports::free(40).expect("free ports");
        if ports.windows(2).all(|pair| pair[0] + 1 == pair[1]) {
            return [("command", ports[0]), ("internal", ports[1])]
                .map(|(name, port)| format!("--set=broker.{name}_port={port}"));
        }
    }
}

#[tokio::test]
async fn acknowledged_instances_survive_every_fault_and_a_smaller_cluster() {
    let models = Folder::new();
    let data = Folder::new();
    models.write("pay.bpmn", &service("pay"));
    models.write("seed.json", r#"{"start": [{"process": "pay", "times": 6}]}"#);
    let [command, internal] = fixed_ports();
    let seed = format!("--seed={}", models.path());
    let data = format!("--data={}", data.path());
    let mut dev = Dev::start(&["--brokers=3", &seed, &data, &command, &internal]);
    assert_eq!(leaders(&fault(&dev, "status")), json!([[1], [2], [3]]));
    dev.instance("pay", "{}");

    // The only running broker takes the dead one's partition, but not the frozen one's.
    fault(&dev, "freeze broker 2");
    assert_eq!(leaders(&fault(&dev, "kill broker 0")), json!([[], [1, 2], [3]]));
    for (words, error) in [
        ("move 3 1", "broker 2 is not running"),
        ("move 1 0", "broker 0 is not running"),
        ("move 4 1", "there is no partition 4, only 1 to 3"),
        ("kill gateway 1", "there is no gateway 1, only 0 to 0"),
    ] {
        let (code, _, err) = try_fault(&dev, words);
        assert_eq!(code, 2, "{words}");
        assert_has(&err, error);
    }
    fault(&dev, "start broker 2");
    assert_eq!(leaders(&fault(&dev, "stop broker 1")), json!([[], [], [1, 2, 3]]));
    fault(&dev, "start broker 0");
    let status = fault(&dev, "move 2 0");
    assert_eq!(leaders(&status), json!([[2], [], [1, 3]]));
    dev.instance("pay", "{}");

    dev.stop().await;
    assert!(pids(&status).into_iter().all(|pid| state(pid).is_none()));
    let dev = Dev::start(&["--brokers=2", &data]);
    assert_eq!(leaders(&fault(&dev, "status")), json!([[1, 3], [2]]));
    let mut jobs = 0;
    eventually("all jobs are activated", || {
        jobs += dev.ok("jobs pay --hold 1h --json").matches("\"processInstanceKey\"").count();
        jobs >= 8
    })
    .await;
    assert_eq!(jobs, 8);
}

#[tokio::test]
async fn a_killed_broker_is_missing_when_the_fault_returns() {
    for failover in ["--set=broker.failover=true", "--set=broker.failover=false"] {
        let [command, internal] = fixed_ports();
        let dev = Dev::start(&["--brokers=3", failover, &command, &internal]);
        fault(&dev, "kill broker 1");
        assert_has(&run(&mut dev.command("status")).1, "2 of 3 brokers");
        let doctor = format!("doctor --address {}", dev.address("admin"));
        assert_has(&run(&mut dev.command(&doctor)).1, "2 of 3 brokers are up. Missing: broker 1.");
        if failover.ends_with("false") {
            let is_critical = || run(&mut dev.command(&doctor)).1.contains("[no_leader]");
            eventually("its partition has no leader", is_critical).await;
        }
        fault(&dev, "start broker 1");
        assert_has(&dev.ok("status"), "3 of 3 brokers");
    }
}

#[tokio::test]
async fn a_killed_gateway_is_a_notice_and_a_stopped_one_is_not() {
    let dev = Dev::start(&["--gateways=3"]);
    fault(&dev, "stop gateway 2");
    fault(&dev, "kill gateway 1");
    let command = format!("doctor --address {}", dev.address("admin"));
    let doctor = || run(&mut dev.command(&command)).1;
    eventually("the notice", || doctor().contains("NOTICE Gateway gateway-1 has vanished")).await;
    assert!(!doctor().contains("gateway-2 has vanished"));
}

#[test]
fn a_restarted_broker_is_listed_when_the_fault_returns_even_if_it_leads_nothing() {
    let [command, internal] = fixed_ports();
    let dev = Dev::start(&["--brokers=2", "--partitions=1", &command, &internal]);
    // In about half of the restarts, the gateway hears of it later than the other broker does.
    for _ in 0..4 {
        fault(&dev, "kill broker 1");
        assert_eq!(leaders(&fault(&dev, "start broker 1")), json!([[1], []]));
        assert_has(&dev.ok("status"), "2 of 2 brokers");
    }
}

#[tokio::test]
async fn faults_return_while_a_frozen_broker_leads_every_partition() {
    let dev = Dev::start(&["--brokers=3", "--gateways=2", "--partitions=1"]);
    fault(&dev, "kill gateway 1");
    fault(&dev, "freeze broker 0");
    let status = fault(&dev, "start gateway 1 --new-ports");
    assert_eq!(leaders(&fault(&dev, "stop broker 2")), json!([[1], [], []]));
    let monitoring = status["gateways"][1]["monitoring"].as_str().expect("a URL");
    let ready = harness::web::get(format!("{monitoring}/ready")).await;
    assert_eq!(ready.expect("responds").status(), 503, "it runs, but reaches no leader");

    fault(&dev, "start broker 0");
    let serving = || run(&mut dev.command("status --fleet")).1.matches("serves").count();
    eventually("both gateways serve", || serving() == 2).await;
}

#[tokio::test]
async fn nothing_outlives_a_killed_supervisor() {
    let temporary = Folder::new();
    let arguments = ["dev", "--ephemeral", "--brokers=2", "--gateways=2"];
    let mut dev = Dev::of(beegate().args(arguments).env("TMPDIR", temporary.path()));
    let ready = harness::web::get(format!("{}/ready", dev.address("monitoring"))).await;
    assert_eq!(ready.expect("responds").status(), 200, "it is announced only when it is ready");
    let status = fault(&dev, "freeze broker 1");
    assert_eq!(status["gateways"][0]["grpc"], dev.address("grpc"));
    let pids = pids(&status);
    let files = || std::fs::read_dir(temporary.path()).expect("a folder").count();
    assert_eq!((pids.len(), files()), (4, 1));
    eventually("one is frozen", || pids.iter().any(|pid| state(*pid) == Some('T'))).await;
    dev.process.child.kill().expect("killed");
    eventually("all have ended", || pids.iter().all(|pid| state(*pid).is_none())).await;
    assert_eq!(files(), 0);
}

#[tokio::test]
async fn gateways_in_front_of_one_broker_have_its_searches_and_its_release() {
    let models = Folder::new();
    models.write("pay.bpmn", &service("pay"));
    let dev = Dev::start(&["--gateways=2", "--camunda=8.8", "--watch", models.path()]);
    let key = dev.instance("pay", "{}");
    assert_has(&dev.ok("instances list"), &key);
    assert_has(&dev.ok("status"), " 8.8.");
    assert_eq!(dev.ok("evaluate 1+1"), "2\n", "commands are not limited to that release");
    let count = || response(dev.request("monitoring", "GET /job-types/pay", Value::Null));
    let mut retry = Retry::default();
    while count().await.1["open"] != 1 {
        retry.pause("the job is counted").await;
    }
    dev.ok("clock advance 1h");
    let doctor = ["doctor", "--admin-address", dev.address("admin")];
    eventually("the clock is named", || run(beegate().args(doctor)).1.contains("clock reset"))
        .await;
    let second = &fault(&dev, "status")["gateways"][1]["rest"];
    let _clients = [(); 3].map(|()| connected_client(second));
    eventually("their load is shown", || dev.ok("status --fleet").contains("0 gRPC, 3 REST")).await;
    let url = format!("http://{}/", dev.address("control"));
    let from_page =
        harness::web::client().post(url).body("\n{\"Kill\":{\"role\":\"Broker\",\"id\":0}}\n");
    assert!(from_page.send().await.is_err());
    assert_eq!(pids(&fault(&dev, "status")).len(), 3, "a web page causes no fault");
}

#[tokio::test]
async fn doctor_follows_the_clock_of_several_brokers_through_faults() {
    let dev = Dev::start(&["--brokers=2"]);
    let names_clock = |status: &Value| {
        let admin = status["gateways"][0]["admin"].as_str().expect("an address");
        let (_, out, err) = run(beegate().args(["doctor", "--admin-address", admin]));
        assert!(!out.is_empty(), "{err}");
        out.contains("The clock is stopped at 2100-01-01T00:00:00.000Z")
    };
    let status = fault(&dev, "status");
    dev.ok("clock pin 2100-01-01T00:00:00Z");
    eventually("the clock is named", || names_clock(&status)).await;

    // The last report of the dead broker still has the stopped clock.
    fault(&dev, "kill broker 0");
    dev.ok("clock reset");
    eventually("it runs again", || !names_clock(&status)).await;

    dev.ok("clock pin 2100-01-01T00:00:00Z");
    eventually("the other broker reports it", || names_clock(&status)).await;
    fault(&dev, "kill gateway 0");
    let status = fault(&dev, "start gateway 0 --new-ports");
    eventually("a new gateway learns of it", || names_clock(&status)).await;
}

#[tokio::test]
async fn a_member_that_cannot_start_ends_the_cluster_with_its_cause() {
    let taken = std::net::TcpListener::bind(ports::address()).expect("free");
    let port = format!("rest.port={}", taken.local_addr().expect("bound").port());
    let export = format!("broker.export_to=http://{}", ports::address());
    for (setting, code, cause) in [
        (port, 1, "gateway 0: cannot listen on"),
        (export, 78, "broker 0: `broker.export_to` needs a single broker"),
    ] {
        let arguments = ["dev", "--ephemeral", "--brokers=2", "--set", &setting];
        let mut dev = Running::start(beegate().args(arguments));
        assert_eq!(dev.ended().await, Some(code));
        assert_has(&dev.err.rest(), cause);
    }
}

#[test]
fn a_fault_without_a_cluster_says_how_to_start_one() {
    let address = ports::address().to_string();
    let (code, _, err) = run(beegate().args(["fault", "status", "--address", &address]));
    assert_eq!(code, 2);
    assert_has(&err, "beegate dev --brokers 3");
}

/// A REST client that has had a response, and keeps its connection open.
fn connected_client(rest: &Value) -> TcpStream {
    let address = rest.as_str().expect("a URL").trim_start_matches("http://");
    let mut client = TcpStream::connect(address).expect("connects");
    client.write_all(b"GET /v2/topology HTTP/1.1\r\nHost: localhost\r\n\r\n").expect("sent");
    client.read_exact(&mut [0; 12]).expect("a response");
    client
}

/// The kinds of a gateway's actors that have panicked this often.
async fn kinds(gateway: &Value, panics: u64) -> BTreeSet<String> {
    let admin = gateway["admin"].as_str().expect("a URL");
    let actors = success(request(admin, "GET /actors", Value::Null)).await;
    let actors = actors.as_array().expect("a list");
    let actors = actors.iter().filter(|actor| actor["restarts"]["panic"] == panics);
    actors.map(|actor| actor["kind"].as_str().expect("a kind").to_owned()).collect()
}

#[tokio::test]
async fn each_kind_of_actor_can_be_crashed_in_one_gateway() {
    let models = Folder::new();
    models.write("pay.bpmn", &service("pay"));
    let dev = Dev::start(&["--gateways=2", "--watch", models.path()]);
    let gateways = &fault(&dev, "status")["gateways"];
    let all = kinds(&gateways[0], 0).await;
    assert!(all.contains("leader-connection") && all.contains("topology"), "{all:?}");
    for kind in &all {
        fault(&dev, &format!("panic {kind}"));
        assert!(kinds(&gateways[0], 1).await.contains(kind), "{kind}");
    }
    dev.instance("pay", "{}");
    dev.ok("jobs pay --complete {}");

    let (code, _, err) = try_fault(&dev, "panic session --gateway 1");
    assert_eq!(code, 2);
    assert_has(&err, "gateway 1 has no `session` actor at the moment, only: dispatcher, ");
    let mut client = connected_client(&gateways[1]["rest"]);
    fault(&dev, "panic session --gateway 1");
    client.read_to_end(&mut Vec::new()).expect("the gateway closes the connection");
    let mut crashed = kinds(&gateways[1], 1).await;
    crashed.remove("session");
    assert_eq!(Vec::from_iter(crashed), ["crashed-sessions"]);

    let words =
        ["fault", "panic", "dispatcher", "--gateway=1", "--address", dev.address("control")];
    for _ in 0..4 {
        assert_has(&run(beegate().args(words)).1, "its supervisor restarted it");
    }
    assert_has(&run(beegate().args(words)).1, "the gateway exited");
    dev.process.err.until("failed 5 times within 60 s");
}

#[tokio::test]
async fn a_folder_that_several_brokers_cannot_share_is_refused_unchanged() {
    let folder = Folder::new();
    let data = format!("--data={}", folder.path());
    let files = || {
        let paths = std::fs::read_dir(folder.path()).expect("a folder");
        let paths = paths.map(|entry| entry.expect("an entry").path());
        BTreeSet::from_iter(paths.map(|path| (std::fs::read(&path).expect("a file"), path)))
    };
    let refuses = async |step: &str| {
        let before = files();
        let mut dev = Running::start(beegate().args(["dev", "--ephemeral", "--brokers=2", &data]));
        assert_eq!(dev.ended().await, Some(1));
        assert_has(&dev.err.rest(), step);
        assert!(files() == before, "the folder has changed");
    };
    let mut dev = Dev::start(&[&data]);
    dev.post("cluster-variables/global", json!({"name": "n", "value": 5})).await;
    let listener = json!({"id": "audit", "type": "audit", "eventTypes": ["creating"]});
    dev.post("global-task-listeners", listener).await;
    dev.process.child.kill().expect("killed");
    dev.process.ended().await;
    refuses("delete its cluster variables, and delete its global task listeners").await;

    let mut dev = Dev::start(&[&data]);
    for path in ["cluster-variables/global/n", "global-task-listeners/audit"] {
        success(dev.request("rest", &format!("DELETE /v2/{path}"), Value::Null)).await;
    }
    success(dev.request("monitoring", "POST /actuator/clock/add", json!({"offsetMilli": 5000})))
        .await;
    dev.stop().await;
    refuses("single broker and reset its clock").await;

    let mut dev = Dev::start(&[&data]);
    success(dev.request("monitoring", "DELETE /actuator/clock", Value::Null)).await;
    dev.stop().await;
    Dev::start(&["--brokers=2", &data]).stop().await;
}

#[tokio::test]
async fn history_documents_and_tenants_are_the_same_with_one_broker_and_with_several() {
    let models = Folder::new();
    let folder = Folder::new();
    let data = format!("--data={}", folder.path());
    let single = [&data, "--partitions=1", "--set=multi_tenancy.enabled=true"];
    let run = format!("run --tenant sales {}", models.write("sum.bpmn", &script("sum", "1")));
    let mut dev = Dev::start(&single);
    dev.ok(&run);
    let form = "--x\r\nContent-Disposition: form-data; name=\"file\"; filename=\"f\"\r\n\r\ntext\r\n--x--\r\n";
    let upload = dev.request("rest", "POST /v2/documents?documentId=d", Value::Null).body(form);
    let reference = success(upload.header("content-type", "multipart/form-data; boundary=x")).await;
    let has_document = async |dev: &Dev| {
        let hash = reference["contentHash"].as_str().expect("a hash");
        for store in [reference["storeId"].as_str().expect("an id"), "file"] {
            let line = format!("GET /v2/documents/d?storeId={store}&contentHash={hash}");
            let download = dev.request("rest", &line, Value::Null).send().await.expect("responds");
            assert_eq!(download.error_for_status().unwrap().text().await.unwrap(), "text");
        }
    };
    dev.stop().await;

    let mut dev = Dev::start(&[&single[..], &["--brokers=2"]].concat());
    has_document(&dev).await;
    dev.ok(&run);
    dev.ok(&format!("deploy --tenant sales {}", models.write("pay.bpmn", &service("pay"))));
    let line =
        format!("PUT /v2/element-instances/{}/variables", dev.instance("pay --tenant sales", "{}"));
    // More than the 32 MiB at which a snapshot is due.
    for number in 0..36 {
        let text = format!("{number}{}", "x".repeat(1 << 20));
        success(dev.request("rest", &line, json!({"variables": {"text": text}}))).await;
    }
    dev.stop().await;

    let dev = Dev::start(&single);
    has_document(&dev).await;
    assert_eq!(dev.json("instances list --process sum").as_array().expect("a list").len(), 2);
}

#[tokio::test]
async fn incidents_instances_and_variables_are_visible_without_searches() {
    let models = Folder::new();
    // `--ephemeral` would print no incidents.
    let arguments = ["dev", "--json", "--brokers=2", "--partitions=1"];
    let dev = Dev::of(on_free_ports().current_dir(models.path()).args(arguments));
    let advice = dev.fails("instances list", 2);
    assert!(advice.contains("without --brokers") && !advice.contains("reads_from"), "{advice}");
    let sum = format!("run {}", models.write("sum.bpmn", &script("sum", "1 + 2")));
    assert_eq!(dev.json(&sum)["variables"], json!({"result": 3}));

    let call = model("caller", "callActivity", r#"<zeebe:calledElement processId="first"/>"#);
    let files = [models.write("caller.bpmn", &call), models.write("first.bpmn", &failing("first"))];
    assert_has(&dev.fails(&format!("run {}", files.join(" ")), 1), "has an incident");
    assert_has(&dev.process.err.until(": incident "), " first: ");

    let admin = format!("events --address {}", dev.address("admin"));
    let events = Running::start(&mut dev.command(&admin));
    eventually("`events` has subscribed", || {
        dev.instance("sum", "{}");
        events.out.try_next().is_some()
    })
    .await;
    let pay = models.write("pay.bpmn", &service("pay"));
    let mut run =
        Running::start(&mut dev.command(&format!(r#"run {pay} --variables {{"to":"Ann"}}"#)));
    run.out.until("waits for a worker");
    fault(&dev, "kill broker 0");
    assert_has(&dev.ok(r#"jobs pay --complete {"paid":true}"#), r#"{"to":"Ann"}"#);
    assert_eq!(run.ended().await, Some(0));
    assert_has(&run.out.rest(), r#"{"paid":true,"to":"Ann"}"#);
    events.out.until("pay: the instance is completed");

    // The new leader has replayed the first incident, and does not print it again.
    dev.fails(&format!("run {}", models.write("second.bpmn", &failing("second"))), 1);
    assert_has(&dev.process.err.until(": incident "), " second: ");
}

#[test]
fn text_stays_masked_if_several_brokers_have_a_secret() {
    let models = Folder::new();
    models.write("pay.bpmn", &service("pay"));
    let dev =
        Dev::start(&["--brokers=2", "--set=broker.secrets=A=sample", "--watch", models.path()]);
    dev.instance("pay", r#"{"to":"Ann"}"#);
    assert_has(&dev.ok("jobs pay"), r#"{"to":"******"}"#);
}

#[test]
fn run_deploys_nothing_if_it_cannot_follow_the_instance() {
    let dev = Dev::start(&["--set=broker.finished_instances=0"]);
    let models = Folder::new();
    let run = format!("run {}", models.write("pay.bpmn", &service("pay")));
    assert_has(&dev.fails(&run, 2), "use `deploy` and `start --wait`");
    dev.fails("start pay", 2);
}

#[tokio::test]
async fn a_gateway_lists_the_faults_that_nobody_has_watched() {
    let [command, internal] = fixed_ports();
    let dev = Dev::start(&["--brokers=2", "--gateways=2", &command, &internal]);
    for words in ["kill broker 1", "stop gateway 1", "panic dispatcher"] {
        fault(&dev, words);
    }
    let events = success(dev.request("admin", "GET /events", Value::Null)).await;
    let summaries = |kind: &str| {
        let all = events["events"].as_array().expect("a list").iter();
        let of_kind = all.filter(|event| event["kind"] == kind);
        Vec::from_iter(of_kind.map(|event| event["summary"].as_str().expect("text"))).join("; ")
    };
    assert_has(&summaries("leader_changed"), "Partition 2 moved from broker 1 to broker 0");
    assert_has(&summaries("member_joined"), "Gateway gateway-1 joined the fleet");
    assert_has(&summaries("member_left"), "Broker 1 at ");
    assert_has(&summaries("actor_restarted"), "dispatcher restarted after a panic");
    let mut retry = harness::Retry::default();
    let events = || success(dev.request("admin", "GET /events", Value::Null));
    while !events().await.to_string().contains("Gateway gateway-1 left the fleet") {
        retry.pause("the stopped gateway has left").await;
    }
}

#[tokio::test]
async fn a_members_settings_name_dev_as_their_source() {
    let dev = Dev::start(&["--gateways=1", "--set=limits.in_flight=77"]);
    let config = success(dev.request("admin", "GET /config", Value::Null)).await;
    let keys = &config["keys"];
    for key in ["cluster.initial_contact_points", "fleet.secret", "broker.enabled"] {
        assert_eq!(keys[key]["source"], "beegate dev", "{key}");
    }
    assert_eq!(keys["broker.enabled"]["value"], false);
    assert_eq!(keys["limits.in_flight"]["source"], "--set");
}
