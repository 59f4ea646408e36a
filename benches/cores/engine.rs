//! Single-core throughput of a partition's engine, by number of waiting process instances.

use std::hint::black_box;
use std::time::{Duration, Instant};

use beegate_engine::{
    Access, CommandInput, Engine, EngineConfig, Input, Output, RequestId, Response,
};
use beegate_model::{CommandKind, Key, Millis, PartitionId};
use beegate_wire::msgpack::Writer;
use beegate_wire::record::{
    Binary, DeploymentRecord, DeploymentResource, Document, JobBatchRecord, JobRecord,
    MessageRecord, ProcessInstanceCreationRecord, Record,
};
use criterion::{BenchmarkId, Criterion, Throughput, criterion_group, criterion_main};
use harness::models::{catch, end, flows, message, on_message, one_task, process_with, start};

/// Numbers of instances that wait in the background.
const WAITING: [usize; 4] = [0, 10_000, 100_000, 1_000_000];
/// Number of instances that are prepared, measured and cleaned up together.
const CHUNK: u64 = 500;
const NOW: Millis = Millis(1_800_000_000_000);

/// Two processes that wait for a job, and one that waits for a message.
fn deployment() -> DeploymentRecord {
    let called =
        [start("start"), catch("catch", &on_message("call")), end("end"), flows("start>catch>end")];
    let models = [
        ("waiting", one_task("waiting", "later")),
        ("working", one_task("working", "work")),
        ("called", process_with("called", &called.concat(), &message("call", "=id"))),
    ];
    let resources = models.map(|(name, model)| DeploymentResource {
        resource_name: format!("{name}.bpmn"),
        resource: Binary(model.into()),
    });
    DeploymentRecord { resources: resources.into(), ..DeploymentRecord::default() }
}

/// The engine under test.
struct Partition {
    engine: Engine,
    out: Vec<Output>,
    next_id: i64,
}

impl Partition {
    fn with_waiting(count: usize) -> Partition {
        let mut config = EngineConfig::new(PartitionId::DEPLOYMENT, 1);
        config.max_elements = usize::MAX;
        let mut partition = Partition { engine: Engine::new(config), out: Vec::new(), next_id: 0 };
        partition.call(CommandKind::Deploy, Key::NONE, &deployment());
        for _ in 0..count {
            partition.create("waiting");
        }
        partition
    }

    /// Sends a command and returns its response.
    fn call(&mut self, kind: CommandKind, key: Key, record: &impl Record) -> (Key, bytes::Bytes) {
        let command = CommandInput {
            request: RequestId(0),
            value_type: kind.value_type(),
            intent: kind.intent(),
            key,
            operation_reference: None,
            access: Access::UNRESTRICTED,
            value: record.to_bytes(),
        };
        self.out.clear();
        self.engine.handle(NOW, Input::Command(command), &mut self.out);
        let reply = self.out.iter().find_map(|output| match output {
            Output::Reply { response: Response::Event { key, value, .. }, .. } => {
                Some((*key, value.clone()))
            }
            _ => None,
        });
        reply.unwrap_or_else(|| panic!("{kind:?}: {:?}", self.out))
    }

    /// Starts an instance with a unique id and returns that id.
    fn create(&mut self, process_id: &str) -> i64 {
        self.next_id += 1;
        let mut variables = Writer::default();
        variables.map(1);
        variables.str("id");
        variables.int(self.next_id);
        let record = ProcessInstanceCreationRecord {
            bpmn_process_id: process_id.to_owned(),
            variables: Document::from_msgpack(variables.finish()).expect("an object"),
            ..ProcessInstanceCreationRecord::default()
        };
        self.call(CommandKind::CreateProcessInstance, Key::NONE, &record);
        self.next_id
    }

    /// Completes all jobs of the running instances.
    fn work(&mut self) -> u64 {
        let activation = JobBatchRecord {
            job_type: "work".to_owned(),
            worker: "bench".to_owned(),
            timeout: 60_000,
            max_jobs_to_activate: 100,
            ..JobBatchRecord::default()
        };
        let mut done = 0;
        loop {
            let (_, batch) = self.call(CommandKind::ActivateJobs, Key::NONE, &activation);
            let batch = JobBatchRecord::from_bytes(&batch).expect("a batch");
            if batch.job_keys.is_empty() {
                return done;
            }
            for key in batch.job_keys {
                self.call(CommandKind::CompleteJob, Key(key), &JobRecord::default());
                done += 1;
            }
        }
    }

    fn publish(&mut self, id: i64) {
        let record = MessageRecord {
            name: "call".to_owned(),
            correlation_key: id.to_string(),
            ..MessageRecord::default()
        };
        self.call(CommandKind::PublishMessage, Key::NONE, &record);
    }
}

fn timed(run: impl FnOnce()) -> Duration {
    let start = Instant::now();
    run();
    start.elapsed()
}

/// Sums the time of complete chunks until `rounds` is reached.
fn chunks(rounds: u64, mut chunk: impl FnMut() -> Duration) -> Duration {
    let count = rounds.div_ceil(CHUNK);
    let total: Duration = (0..count).map(|_| chunk()).sum();
    total.mul_f64(rounds as f64 / (count * CHUNK) as f64)
}

fn engine(criterion: &mut Criterion) {
    let mut group = criterion.benchmark_group("engine");
    group.throughput(Throughput::Elements(1)).sample_size(10);
    for waiting in WAITING {
        let mut partition = Partition::with_waiting(waiting);
        group.bench_function(BenchmarkId::new("creations", waiting), |bencher| {
            bencher.iter_custom(|rounds| {
                chunks(rounds, || {
                    let time = timed(|| (0..CHUNK).for_each(|_| _ = partition.create("working")));
                    partition.work();
                    time
                })
            });
        });
        group.bench_function(BenchmarkId::new("jobs", waiting), |bencher| {
            bencher.iter_custom(|rounds| {
                chunks(rounds, || {
                    (0..CHUNK).for_each(|_| _ = partition.create("working"));
                    timed(|| assert_eq!(black_box(partition.work()), CHUNK))
                })
            });
        });
        group.bench_function(BenchmarkId::new("messages", waiting), |bencher| {
            bencher.iter_custom(|rounds| {
                chunks(rounds, || {
                    let ids: Vec<i64> = (0..CHUNK).map(|_| partition.create("called")).collect();
                    timed(|| ids.into_iter().for_each(|id| partition.publish(id)))
                })
            });
        });
        assert_eq!(partition.engine.observe().process_instances, waiting);
    }
    group.finish();
}

criterion_group!(benches, engine);
criterion_main!(benches);
