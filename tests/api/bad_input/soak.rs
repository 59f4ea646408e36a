//! Checks that a large amount of ordinary work leaks no state.

use crate::fixture::{Fixture, complete, creation, take, task_process};

/// Number of concurrent calls.
const CONCURRENCY: usize = 32;

/// Creates and completes `instances` instances.
async fn work(fixture: &Fixture, instances: usize) {
    let client = fixture.client().await;
    let mut left = instances;
    while left > 0 {
        let batch = left.min(CONCURRENCY);
        let created = (0..batch).map(|_| {
            let mut client = client.clone();
            async move { client.create_process_instance(creation("p", r#"{"a":[1,"x"]}"#)).await }
        });
        for created in futures::future::join_all(created).await {
            created.expect("creates");
        }
        let mut worker = client.clone();
        let mut completed = 0;
        while completed < batch {
            let jobs = take(&mut worker, "t", i32::try_from(CONCURRENCY).expect("small")).await;
            completed += jobs.len();
            let completions = jobs.iter().map(|job| {
                let mut client = client.clone();
                async move { complete(&mut client, job.key).await }
            });
            for completion in futures::future::join_all(completions).await {
                completion.expect("completes");
            }
        }
        left -= batch;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn engines_are_empty_after_the_work() {
    let fixture = Fixture::start(|_| ()).await;
    fixture.deploy(&task_process("p", "t")).await.expect("deploys");
    work(&fixture, 500).await;
    fixture.engines_empty().await;
    fixture.end().await;
}
