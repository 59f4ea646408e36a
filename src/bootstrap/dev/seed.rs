//! `broker.seed`: deploys processes and starts instances before the gateway accepts requests.

use std::fs;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use serde::Deserialize;

use beegate_actors::gateway::{Gateway, SessionHandle, SessionInfo};
use beegate_cli::models::{self, Deployed, Model, ModelError};
use beegate_config::Config;
use beegate_error::GatewayError;
use beegate_model::{
    Command, CommandKind, DEFAULT_TENANT, Frontend, Key, PartitionId, RejectionType, Reply, Route,
    event,
};
use beegate_wire::msgpack::json::{JsonDialect, document_from_json};
use beegate_wire::record::{
    AuthInfo, Binary, DeploymentRecord, DeploymentResource, ProcessInstanceCreationRecord,
    Record as _,
};

/// The name of the manifest in a seed directory.
const MANIFEST: &str = "seed.json";
/// How long to wait for the broker's partitions.
const TIMEOUT: Duration = Duration::from_secs(10);

/// A seed that cannot be read or applied.
#[derive(Debug, thiserror::Error)]
#[error("`broker.seed`: {what}: {cause}")]
pub struct SeedError {
    what: String,
    cause: String,
}

fn seed_error(what: impl ToString, cause: impl ToString) -> SeedError {
    SeedError { what: what.to_string(), cause: cause.to_string() }
}

/// The content of `seed.json`.
#[derive(Debug, Default, Deserialize)]
#[serde(deny_unknown_fields)]
struct Manifest {
    /// Files and directories, relative to the manifest. By default, its own directory.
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

/// A validated seed.
#[derive(Debug)]
pub struct Seed {
    files: Vec<Model>,
    start: Vec<Start>,
}

impl Seed {
    /// Reads the seed. Returns `None` if none is configured, or if the broker has stored data.
    ///
    /// # Errors
    /// A file cannot be used.
    pub fn read(config: &Config) -> Result<Option<Self>, SeedError> {
        let has_broker = config.brokers().is_embedded();
        let config = &config.broker;
        if config.seed.is_empty() {
            return Ok(None);
        }
        if !has_broker {
            return Err(seed_error(
                &config.seed,
                "only the embedded broker can be seeded, and it is disabled",
            ));
        }
        if !config.data.is_empty() && beegate_broker::has_data(Path::new(&config.data)) {
            event!(Warn, "not_seeded", cause = quoted(format!("{} already has data", config.data)));
            return Ok(None);
        }
        let given = Path::new(&config.seed);
        let is_folder = fs::metadata(given).map_err(|e| seed_error(given.display(), e))?.is_dir();
        let file = if is_folder { given.join(MANIFEST) } else { given.to_owned() };
        let manifest = match fs::read(&file) {
            Ok(_) if models::has_model_ending(&file) => Manifest {
                deploy: Some(file.file_name().into_iter().map(PathBuf::from).collect()),
                start: Vec::new(),
            },
            Err(error) if is_folder && error.kind() == std::io::ErrorKind::NotFound => {
                Manifest::default()
            }
            read => {
                let bytes = read.map_err(|error| seed_error(file.display(), error))?;
                let text = beegate_config::decode(&bytes)
                    .map_err(|error| seed_error(file.display(), error))?;
                serde_json::from_str(&text).map_err(|error| seed_error(file.display(), error))?
            }
        };
        let directory = file.parent().filter(|parent| *parent != Path::new(""));
        let directory = directory.unwrap_or(Path::new("."));
        let paths = manifest.deploy.unwrap_or_else(|| vec![PathBuf::new()]);
        let paths: Vec<PathBuf> = paths.iter().map(|path| directory.join(path)).collect();
        let files = match models::load(&paths) {
            Ok(files) => files,
            Err(ModelError::Empty) => Vec::new(),
            Err(ModelError::Unreadable { path, cause }) => {
                return Err(seed_error(path.display(), cause));
            }
        };
        Ok(Some(Self { files, start: manifest.start }))
    }

    /// Sends the commands to the broker.
    ///
    /// # Errors
    /// The broker rejects one.
    pub async fn apply(self, gateway: &Gateway) -> Result<(), SeedError> {
        let session = open_session(gateway).map_err(|error| seed_error("the gateway", error))?;
        let files = self.files.len();
        let instances = self.start.iter().map(|it| it.times).sum::<u32>();
        let mut deployed = Vec::new();
        if !self.files.is_empty() {
            deployed = deploy(&session, &self.files).await.map_err(|error| {
                seed_error("a deployment", models::locate(&error.to_string(), &self.files))
            })?;
        }
        for Start { process, variables, times } in self.start {
            if deployed.iter().all(|known| known.kind != "process" || known.id != process) {
                return Err(seed_error(&process, "none of the files has this process"));
            }
            let text = serde_json::Value::Object(variables).to_string();
            let variables = document_from_json(&text, JsonDialect::Strict);
            let record = ProcessInstanceCreationRecord {
                variables: variables.map_err(|error| seed_error(&process, error))?,
                bpmn_process_id: process.clone(),
                version: -1,
                tenant_id: DEFAULT_TENANT.to_owned(),
                ..ProcessInstanceCreationRecord::default()
            };
            let start =
                command(CommandKind::CreateProcessInstance, Route::Creation, record.to_bytes());
            for _ in 0..times {
                execute(&session, start.clone())
                    .await
                    .map_err(|error| seed_error(&process, error))?;
            }
        }
        event!(Info, "seeded", files, instances);
        Ok(())
    }
}

/// Opens a session for the process's own commands.
pub(super) fn open_session(gateway: &Gateway) -> Result<SessionHandle, GatewayError> {
    let info = SessionInfo { frontend: Frontend::Grpc, peer: None, principal: None };
    gateway.open_session(info).map(SessionHandle::without_quotas)
}

/// Deploys models for the default tenant.
pub(super) async fn deploy(
    session: &SessionHandle,
    models: &[Model],
) -> Result<Vec<Deployed>, GatewayError> {
    let resource = |model: &Model| DeploymentResource {
        resource_name: model.name.clone(),
        resource: Binary(model.content.clone()),
    };
    let record = DeploymentRecord {
        resources: models.iter().map(resource).collect(),
        tenant_id: DEFAULT_TENANT.to_owned(),
        ..DeploymentRecord::default()
    };
    let route = Route::Partition(PartitionId::DEPLOYMENT);
    let reply = execute(session, command(CommandKind::Deploy, route, record.to_bytes())).await?;
    let record = DeploymentRecord::from_bytes(&reply.value);
    let record = record.map_err(|error| GatewayError::Internal(error.to_string()))?;
    let processes = record.processes_metadata.iter().map(|it| {
        Deployed::new("process", &it.bpmn_process_id, it.version, it.process_definition_key)
    });
    let decisions = record.decisions_metadata.iter();
    let decisions =
        decisions.map(|it| Deployed::new("decision", &it.decision_id, it.version, it.decision_key));
    let forms = record.form_metadata.iter();
    let forms = forms.map(|it| Deployed::new("form", &it.form_id, it.version, it.form_key));
    Ok(processes.chain(decisions).chain(forms).collect())
}

fn command(kind: CommandKind, route: Route, value: bytes::Bytes) -> Command {
    Command {
        kind,
        key: Key::NONE,
        route,
        operation_reference: None,
        value,
        authorization: AuthInfo::anonymous(),
        requirement: None,
        transport_retry: true,
        timeout: None,
    }
}

/// Retries while the gateway has not found the broker, or a new process has not reached every
/// partition.
async fn execute(session: &SessionHandle, command: Command) -> Result<Reply, GatewayError> {
    let started = Instant::now();
    loop {
        match session.execute(command.clone()).await {
            Ok(reply) => return Ok(reply),
            Err(
                GatewayError::NoTopology
                | GatewayError::PartitionNotFound(_)
                | GatewayError::Rejected { rejection: RejectionType::NotFound, .. },
            ) if started.elapsed() < TIMEOUT => {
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
    fn a_seed_is_a_directory_a_model_or_a_manifest() {
        let folder = tempfile::tempdir().expect("a folder");
        let at = |name: &str| folder.path().join(name);
        for name in ["b.bpmn", "a.dmn", "notes.txt"] {
            fs::write(at(name), name).expect("written");
        }
        let names = |seed: Seed| seed.files.into_iter().map(|file| file.name).collect::<Vec<_>>();
        let found = read(folder.path(), |_| ()).expect("usable").expect("there");
        assert_eq!((found.start.len(), names(found)), (0, vec!["a.dmn".into(), "b.bpmn".into()]));
        assert_eq!(names(read(&at("b.bpmn"), |_| ()).expect("usable").expect("there")), ["b.bpmn"]);

        let manifest = r#"{"deploy": ["notes.txt"], "start": [{"process": "p", "times": 2}]}"#;
        fs::write(at(MANIFEST), format!("\u{feff}{manifest}")).expect("written");
        for given in [folder.path().to_owned(), at(MANIFEST)] {
            let found = read(&given, |_| ()).expect("usable").expect("there");
            assert_eq!((found.start[0].times, names(found)), (2, vec!["notes.txt".into()]));
        }
    }

    #[test]
    fn errors_name_the_file() {
        let folder = tempfile::tempdir().expect("a folder");
        let manifest = folder.path().join(MANIFEST);
        fs::write(&manifest, r#"{"strat": []}"#).expect("written");
        let error = read(folder.path(), |_| ()).expect_err("an unknown field");
        assert!(error.contains("seed.json: unknown field `strat`"), "{error}");
        fs::write(&manifest, r#"{"deploy": ["none.bpmn"]}"#).expect("written");
        let error = read(folder.path(), |_| ()).expect_err("a missing file");
        assert!(error.contains("none.bpmn: No such file"), "{error}");
        let error = read(&manifest, |config| config.broker.enabled = false).expect_err("no broker");
        assert!(error.contains("only the embedded broker"), "{error}");
    }

    #[test]
    fn a_broker_with_stored_data_is_not_seeded() {
        let folder = tempfile::tempdir().expect("a folder");
        fs::write(folder.path().join("partition-1.db"), "").expect("written");
        let stored = folder.path().display().to_string();
        let found = read(folder.path(), |config| config.broker.data = stored).expect("usable");
        assert!(found.is_none());
    }
}
