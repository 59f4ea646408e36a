//! Tests the exporter against a real OpenSearch, while both are stopped and killed.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::time::{Duration, Instant};

use anyhow::{Context, Result, bail, ensure};
use beegate_proto::gateway as pb;
use pb::gateway_client::GatewayClient;
use serde_json::Value;

use crate::gateway::{self, Backend, Gateway, http_request};
use crate::{cache, ports, root, run, skipped};

const TIMEOUT: Duration = Duration::from_secs(120);
/// A search returns at most 10,000 documents.
const INSTANCES: usize = 50;
const MODELS: [&str; 3] = [
    "src/cli/arguments/order.bpmn",
    "tests/interop/resources/one_task.bpmn",
    "tests/interop/process-test/resources/order.bpmn",
];
/// An unprivileged user, because OpenSearch refuses to run as root.
const UNREACHABLE: &str = "65534";

/// Runs the suite if OpenSearch is installed or micromamba can install it.
pub fn alone() -> Result<()> {
    let home = home();
    if skipped(home.as_ref().map_err(|error| anyhow::anyhow!("{error:#}")))? {
        return Ok(());
    }
    let binary = gateway::build()?;
    // Not in the cache: another user must be able to read it.
    let folder = std::env::temp_dir().join("beegate-opensearch-run");
    if folder.exists() {
        std::fs::remove_dir_all(&folder)?;
    }
    let mut server = Server::new(home?, &folder)?;
    server.start()?;
    let file = folder.join("events.jsonl");
    let set = [
        format!("broker.data={}", folder.join("data").display()),
        format!(
            "broker.export_to=[\"file:{}\", \"opensearch:http://127.0.0.1:{}\"]",
            file.display(),
            server.port
        ),
    ];
    let set: Vec<&str> = set.iter().map(String::as_str).collect();
    let log = cache()?.join("interop-opensearch.log");
    let start = || Gateway::start(&binary, Backend::Embedded, &set, log.clone());
    let runtime = tokio::runtime::Builder::new_multi_thread().enable_all().build()?;

    let mut gateway = start()?;
    runtime.block_on(work(&gateway))?;
    server.kill()?;
    runtime.block_on(work(&gateway))?;
    // Half of the records are pending, and are not exported before the next start.
    gateway.kill()?;
    let mut gateway = start()?;
    server.start()?;
    runtime.block_on(work(&gateway))?;
    gateway.kill()?;
    let gateway = start()?;
    runtime.block_on(work(&gateway))?;
    compare(&server, &file)?;
    gateway.stop()?;
    println!("opensearch passed");
    Ok(())
}

/// Starts instances of each process, and completes the available jobs.
async fn work(gateway: &Gateway) -> Result<()> {
    let address = format!("http://127.0.0.1:{}", gateway.grpc);
    let mut client = GatewayClient::connect(address).await?;
    let resources = MODELS.iter().map(|model| {
        let name = model.replace('/', "-");
        anyhow::Ok(pb::Resource { name, content: std::fs::read(root().join(model))?.into() })
    });
    for resource in resources {
        let deploy = pb::DeployResourceRequest { resources: vec![resource?], ..Default::default() };
        let deployed = client.deploy_resource(deploy).await?.into_inner();
        let process = deployed.deployments.iter().find_map(|it| match &it.metadata {
            Some(pb::deployment::Metadata::Process(process)) => {
                Some(process.process_definition_key)
            }
            _ => None,
        });
        let process_definition_key = process.context("no process")?;
        for number in 0..INSTANCES {
            let variables = format!(r#"{{"orderId": "o-{number}", "amount": {number}}}"#);
            let request = pb::CreateProcessInstanceRequest {
                process_definition_key,
                variables,
                ..Default::default()
            };
            // Other partitions may receive the process a moment later.
            let began = Instant::now();
            while let Err(error) = client.create_process_instance(request.clone()).await {
                ensure!(began.elapsed() < TIMEOUT, "{error}");
                tokio::time::sleep(Duration::from_millis(10)).await;
            }
        }
    }
    for job_type in ["charge-card", "charge", "insure-parcel"] {
        let request = pb::ActivateJobsRequest {
            r#type: job_type.to_owned(),
            worker: "xtask".to_owned(),
            timeout: 60_000,
            max_jobs_to_activate: 50,
            request_timeout: -1,
            ..Default::default()
        };
        let mut answers = client.activate_jobs(request).await?.into_inner();
        while let Some(answer) = answers.message().await? {
            for job in answer.jobs {
                let request = pb::CompleteJobRequest { job_key: job.key, ..Default::default() };
                client.complete_job(request).await?;
            }
        }
    }
    Ok(())
}

/// Waits until the server has exactly the records in the file.
fn compare(server: &Server, file: &Path) -> Result<()> {
    let began = Instant::now();
    loop {
        let expected = records(file)?;
        let found = server.documents(&expected)?;
        if found == expected {
            let types: Vec<_> = expected.keys().cloned().collect();
            let count: usize = expected.values().map(BTreeMap::len).sum();
            println!("{count} documents, as in the file: {}", types.join(", "));
            return Ok(());
        }
        if began.elapsed() > TIMEOUT {
            for (kind, expected) in &expected {
                let found = found.get(kind).map_or(0, BTreeMap::len);
                eprintln!("{kind}: {found} documents of {}", expected.len());
            }
            bail!("the server's documents differ from the file");
        }
        std::thread::sleep(Duration::from_millis(500));
    }
}

/// Documents by value type and id.
type Documents = BTreeMap<String, BTreeMap<String, Value>>;

fn records(file: &Path) -> Result<Documents> {
    let mut all = Documents::new();
    for line in std::fs::read_to_string(file)?.lines() {
        let mut record: Value = serde_json::from_str(line).with_context(|| line.to_owned())?;
        let id = format!("{}-{}", record["partitionId"], record["position"]);
        let kind = record["valueType"].as_str().context("no type")?.to_lowercase();
        record.as_object_mut().context("no object")?.remove("authorizations");
        all.entry(kind.replace('_', "-")).or_default().insert(id, record);
    }
    Ok(all)
}

/// An OpenSearch on loopback.
struct Server {
    home: PathBuf,
    folder: PathBuf,
    port: u16,
    child: Option<Child>,
}

impl Server {
    fn new(home: PathBuf, within: &Path) -> Result<Self> {
        let folder = within.join("opensearch");
        let ports = ports::free(2)?;
        let config = folder.join("config");
        run(Command::new("mkdir").arg("-p").arg(folder.join("tmp")))?;
        run(Command::new("cp").arg("-r").arg(home.join("config")).arg(&config))?;
        let text = format!(
            "network.host: 127.0.0.1\nhttp.port: {}\ntransport.port: {}\ndiscovery.type: single-node\n\
             path.data: {2}/data\npath.logs: {2}/logs\n",
            ports[0],
            ports[1],
            folder.display()
        );
        std::fs::write(config.join("opensearch.yml"), text)?;
        let options = std::fs::read_to_string(config.join("jvm.options"))?;
        // These options write to the installation directory.
        let is_ours = |line: &&str| !["logs/", "HeapDumpPath"].iter().any(|it| line.contains(it));
        let options: Vec<&str> = options.lines().filter(is_ours).collect();
        std::fs::write(config.join("jvm.options"), options.join("\n"))?;
        run(Command::new("chmod").arg("755").arg(within))?;
        run(Command::new("chown").args(["-R", UNREACHABLE]).arg(&folder))?;
        Ok(Self { home, folder, port: ports[0], child: None })
    }

    fn start(&mut self) -> Result<()> {
        let java = self.home.join("../../lib/jvm");
        let mut command = Command::new("setpriv");
        command
            .args(["--reuid", UNREACHABLE, "--regid", UNREACHABLE, "--clear-groups"])
            .arg(self.home.join("bin/opensearch"))
            .env("OPENSEARCH_PATH_CONF", self.folder.join("config"))
            .env("OPENSEARCH_TMPDIR", self.folder.join("tmp"))
            .env("OPENSEARCH_JAVA_OPTS", "-Xms384m -Xmx384m")
            .env("HOME", &self.folder)
            .env("JAVA_HOME", java)
            .current_dir(&self.folder)
            .stdin(Stdio::null())
            .stdout(std::fs::File::create(cache()?.join("opensearch.log"))?);
        self.child = Some(command.spawn().context("cannot start OpenSearch")?);
        let began = Instant::now();
        while http_request("GET", self.port, "/", TIMEOUT).is_err() {
            ensure!(began.elapsed() < TIMEOUT, "no OpenSearch; see opensearch.log in the cache");
            std::thread::sleep(Duration::from_millis(200));
        }
        println!("OpenSearch responds after {:.0} s", began.elapsed().as_secs_f64());
        Ok(())
    }

    fn kill(&mut self) -> Result<()> {
        if let Some(mut child) = self.child.take() {
            child.kill()?;
            child.wait()?;
        }
        Ok(())
    }

    /// The documents found through the aliases that dashboards use.
    fn documents(&self, expected: &Documents) -> Result<Documents> {
        http_request("POST", self.port, "/_refresh", TIMEOUT)?;
        let mut all = Documents::new();
        for kind in expected.keys() {
            let path = format!("/zeebe-record-{kind}/_search?size=10000&ignore_unavailable=true");
            let (status, body) = http_request("GET", self.port, &path, TIMEOUT)?;
            ensure!(status == 200, "{path}: {status} {body}");
            let answer: Value = serde_json::from_str(&body)?;
            let hits = answer["hits"]["hits"].as_array().context("no hits")?;
            let documents = all.entry(kind.clone()).or_default();
            for hit in hits {
                let id = hit["_id"].as_str().context("no id")?;
                let mut document = hit["_source"].clone();
                let sequence = document.as_object_mut().and_then(|it| it.remove("sequence"));
                ensure!(sequence.is_some(), "{id} has no sequence");
                documents.insert(id.to_owned(), document);
            }
        }
        Ok(all)
    }
}

impl Drop for Server {
    fn drop(&mut self) {
        // An error only means that it has already exited.
        self.kill().ok();
    }
}

/// The folder that `TEST_OPENSEARCH` names, or one from conda-forge.
fn home() -> Result<PathBuf> {
    if let Some(home) = std::env::var_os("TEST_OPENSEARCH") {
        return Ok(home.into());
    }
    // Not in the cache: another user must be able to read it.
    let prefix = std::env::temp_dir().join("beegate-opensearch");
    let home = prefix.join("libexec/opensearch");
    if !home.join("bin/opensearch").exists() {
        let mut install = Command::new("micromamba");
        install.args(["create", "-y", "-q", "-c", "conda-forge", "-p"]).arg(&prefix);
        run(install.arg("opensearch")).context("OpenSearch is installed by micromamba")?;
    }
    // OpenSearch needs this directory, which the package lacks.
    std::fs::create_dir_all(home.join("plugins"))?;
    Ok(home)
}
