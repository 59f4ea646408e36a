//! `broker.seed`: processes and instances that are there before anybody can ask for anything.

use std::fs;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use serde::Deserialize;

use beegate_actors::gateway::{Gateway, SessionHandle, SessionInfo};
use beegate_config::Config;
use beegate_error::GatewayError;
use beegate_model::{
    Command, CommandKind, DEFAULT_TENANT, Frontend, Key, PartitionId, RejectionType, Reply, Route,
};
use beegate_wire::msgpack::json::{JsonDialect, document_from_json};
use beegate_wire::record::{
    AuthInfo, Binary, DeploymentRecord, DeploymentResource, ProcessInstanceCreationRecord,
    Record as _,
};

/// What a folder's list is called.
const LIST: &str = "seed.json";
/// What is deployed of a folder, by the end of its name.
const KINDS: [&str; 3] = ["bpmn", "dmn", "form"];
/// How long the broker's partitions may take to be found.
const PATIENCE: Duration = Duration::from_secs(10);

/// Why there is no such state.
#[derive(Debug, thiserror::Error)]
#[error("`broker.seed`: {what}: {cause}")]
pub struct SeedError {
    what: String,
    cause: String,
}

fn wrong(what: impl ToString, cause: impl ToString) -> SeedError {
    SeedError { what: what.to_string(), cause: cause.to_string() }
}

/// The list.
#[derive(Debug, Default, Deserialize)]
#[serde(deny_unknown_fields)]
struct List {
    /// Files and folders beside it; without it, all beside it.
    deploy: Option<Vec<PathBuf>>,
    #[serde(default)]
    start: Vec<Start>,
}

#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
struct Start {
    process: String,
    #[serde(default)]
    variables: serde_json::Map<String, serde_json::Value>,
    #[serde(default = "once")]
    times: u32,
}

const fn once() -> u32 {
    1
}

/// What is to be there, read and checked.
#[derive(Debug)]
pub struct Seed {
    files: Vec<DeploymentResource>,
    start: Vec<Start>,
}

impl Seed {
    /// Reads it; `None` if none is configured, or if the broker goes on with what it has kept.
    ///
    /// # Errors
    /// A file cannot be used.
    pub fn read(config: &Config) -> Result<Option<Self>, SeedError> {
        let has_broker = config.embedded_broker();
        let config = &config.broker;
        if config.seed.is_empty() {
            return Ok(None);
        }
        if !has_broker {
            return Err(wrong(&config.seed, "only the embedded broker takes it, and that is off"));
        }
        let kept = Path::new(&config.data).join("partition-1.db");
        if !config.data.is_empty() && kept.exists() {
            log::info!("event=not_seeded cause=\"{} is there already\"", kept.display());
            return Ok(None);
        }
        let given = Path::new(&config.seed);
        let is_folder = fs::metadata(given).map_err(|e| wrong(given.display(), e))?.is_dir();
        let file = if is_folder { given.join(LIST) } else { given.to_owned() };
        let list = match fs::read(&file) {
            Err(error) if is_folder && error.kind() == std::io::ErrorKind::NotFound => {
                List::default()
            }
            read => {
                let text = read.map_err(|error| wrong(file.display(), error))?;
                serde_json::from_slice(&text).map_err(|error| wrong(file.display(), error))?
            }
        };
        let beside = file.parent().unwrap_or(Path::new(""));
        let mut files = Vec::new();
        for path in list.deploy.unwrap_or_else(|| vec![PathBuf::new()]) {
            collect(&beside.join(path), &mut files)?;
        }
        Ok(Some(Self { files, start: list.start }))
    }

    /// Has the broker do it.
    ///
    /// # Errors
    /// It refuses something.
    pub async fn plant(self, gateway: &Gateway) -> Result<(), SeedError> {
        let info = SessionInfo { frontend: Frontend::Grpc, peer: None, principal: None };
        let session = gateway.open_session(info).map_err(|error| wrong("the gateway", error))?;
        let (files, instances) =
            (self.files.len(), self.start.iter().map(|it| it.times).sum::<u32>());
        let mut processes = Vec::new();
        if !self.files.is_empty() {
            let record = DeploymentRecord {
                resources: self.files,
                tenant_id: DEFAULT_TENANT.to_owned(),
                ..DeploymentRecord::default()
            };
            let route = Route::Partition(PartitionId::DEPLOYMENT);
            let deploy = command(CommandKind::Deploy, route, record.to_bytes());
            let deployed = execute(&session, deploy).await;
            let deployed = deployed.map_err(|error| wrong("a deployment", error))?;
            let deployed = DeploymentRecord::from_bytes(&deployed.value);
            processes = deployed.map_err(|e| wrong("a deployment", e))?.processes_metadata;
        }
        for Start { process, variables, times } in self.start {
            if processes.iter().all(|known| known.bpmn_process_id != process) {
                return Err(wrong(&process, "none of the files has this process"));
            }
            let text = serde_json::Value::Object(variables).to_string();
            let variables = document_from_json(&text, JsonDialect::Strict);
            let record = ProcessInstanceCreationRecord {
                variables: variables.map_err(|error| wrong(&process, error))?,
                bpmn_process_id: process.clone(),
                version: -1,
                tenant_id: DEFAULT_TENANT.to_owned(),
                ..ProcessInstanceCreationRecord::default()
            };
            let start =
                command(CommandKind::CreateProcessInstance, Route::Creation, record.to_bytes());
            for _ in 0..times {
                execute(&session, start.clone()).await.map_err(|error| wrong(&process, error))?;
            }
        }
        log::info!("event=seeded files={files} instances={instances}");
        Ok(())
    }
}

/// A file, or the models of a folder.
fn collect(path: &Path, files: &mut Vec<DeploymentResource>) -> Result<(), SeedError> {
    let failed = |error| wrong(path.display(), error);
    if !fs::metadata(path).map_err(failed)?.is_dir() {
        let content = fs::read(path).map_err(failed)?;
        let resource_name = path.file_name().unwrap_or_default().to_string_lossy().into_owned();
        files.push(DeploymentResource { resource_name, resource: Binary(content.into()) });
        return Ok(());
    }
    let entries = fs::read_dir(path).map_err(failed)?.collect::<Result<Vec<_>, _>>();
    let mut found: Vec<PathBuf> = entries.map_err(failed)?.iter().map(|it| it.path()).collect();
    found.retain(|file| {
        let kind = file.extension().and_then(|kind| kind.to_str());
        kind.is_some_and(|kind| KINDS.contains(&kind)) && file.is_file()
    });
    found.sort();
    found.iter().try_for_each(|file| collect(file, files))
}

fn command(kind: CommandKind, route: Route, value: bytes::Bytes) -> Command {
    Command {
        kind,
        key: Key::NONE,
        route,
        operation_reference: None,
        value,
        authorization: AuthInfo::anonymous(),
        transport_retry: true,
        timeout: None,
    }
}

/// The gateway may not have found the broker yet, and a new process may not have come to each partition.
async fn execute(session: &SessionHandle, command: Command) -> Result<Reply, GatewayError> {
    let began = Instant::now();
    loop {
        match session.execute(command.clone()).await {
            Ok(reply) => return Ok(reply),
            Err(
                GatewayError::NoTopology
                | GatewayError::PartitionNotFound(_)
                | GatewayError::Rejected { rejection: RejectionType::NotFound, .. },
            ) if began.elapsed() < PATIENCE => {
                tokio::time::sleep(Duration::from_millis(5)).await;
            }
            Err(error) => return Err(error),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn read(seed: &Path, change: impl FnOnce(&mut Config)) -> Result<Option<Seed>, String> {
        let mut config = Config::defaults();
        config.broker.seed = seed.display().to_string();
        change(&mut config);
        Seed::read(&config).map_err(|error| error.to_string())
    }

    #[test]
    fn a_folder_is_read_with_its_list_and_a_list_alone_too() {
        let folder = tempfile::tempdir().expect("a folder");
        let at = |name: &str| folder.path().join(name);
        for name in ["b.bpmn", "a.dmn", "notes.txt"] {
            fs::write(at(name), name).expect("written");
        }
        let names =
            |seed: Seed| seed.files.into_iter().map(|file| file.resource_name).collect::<Vec<_>>();
        let found = read(folder.path(), |_| ()).expect("usable").expect("there");
        assert_eq!((found.start.len(), names(found)), (0, vec!["a.dmn".into(), "b.bpmn".into()]));

        let list = r#"{"deploy": ["notes.txt"], "start": [{"process": "p", "times": 2}]}"#;
        fs::write(at(LIST), list).expect("written");
        for given in [folder.path().to_owned(), at(LIST)] {
            let found = read(&given, |_| ()).expect("usable").expect("there");
            assert_eq!((found.start[0].times, names(found)), (2, vec!["notes.txt".into()]));
        }
    }

    #[test]
    fn what_cannot_be_used_is_named() {
        let folder = tempfile::tempdir().expect("a folder");
        let list = folder.path().join(LIST);
        fs::write(&list, r#"{"strat": []}"#).expect("written");
        let error = read(folder.path(), |_| ()).expect_err("an unknown member");
        assert!(error.contains("seed.json: unknown field `strat`"), "{error}");
        fs::write(&list, r#"{"deploy": ["none.bpmn"]}"#).expect("written");
        let error = read(folder.path(), |_| ()).expect_err("a file that is not there");
        assert!(error.contains("none.bpmn: No such file"), "{error}");
        let error = read(&list, |config| config.broker.enabled = false).expect_err("no broker");
        assert!(error.contains("only the embedded broker"), "{error}");
    }

    #[test]
    fn a_broker_that_has_something_gets_nothing() {
        let folder = tempfile::tempdir().expect("a folder");
        fs::write(folder.path().join("partition-1.db"), "").expect("written");
        let kept = folder.path().display().to_string();
        let found = read(folder.path(), |config| config.broker.data = kept).expect("usable");
        assert!(found.is_none());
    }
}
