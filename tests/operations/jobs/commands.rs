//! `beegate workers` and `beegate job-types`.

use harness::process::{Process, address, beegate, run, stream};

use super::support::{Worker, connected};

#[tokio::test(flavor = "multi_thread")]
async fn commands_list_workers_as_plain_text_and_change_rules() {
    let gateway = Process::embedded("").await;
    let command = |arguments: &str| {
        run(beegate().args(arguments.split(' ')).args(["--address", address(&gateway.admin)]))
    };
    let printed = |arguments: &str| {
        let (code, out, errors) = command(arguments);
        assert_eq!(code, 0, "{errors}");
        println!("{out}");
        out.split(' ').filter(|word| !word.is_empty()).collect::<Vec<_>>().join(" ")
    };
    assert!(printed("workers").starts_with("No worker"));
    let _worker = Worker::streaming(&gateway, stream("a/b", "red\u{1b}[31m\nline")).await;
    connected(&gateway, "a/b", 1).await;

    assert!(
        printed("job-types pause a/b --for 15m --reason outage")
            .contains("a/b paused in 15m, or when all gateways stop admin outage")
    );
    printed("job-types limit a/b 0.5 --tenant <default>");
    let listed = printed("workers a/b");
    assert!(
        listed.contains("a/b paused; limited to 0.5/s for tenant <default> 1 of 1 connected 0 0 -"),
        "{listed}"
    );
    assert!(
        listed.contains("a/b red?[31m line streaming now 0 0 0 0 127.0.0.1 - tonic/"),
        "{listed}"
    );
    assert!(printed("workers --json").contains("\"name\": \"red\\u001b[31m\\nline\""));

    let (code, _, errors) = command("job-types pause a/c --for 1s");
    assert!(code == 0 && errors.contains("did you mean 'a/b'?"), "{errors}");
    printed("job-types resume a/c");
    let (code, _, errors) = command("workers --disconnect nobody");
    assert!(code != 0 && errors.contains("no worker has the name 'nobody'"), "{errors}");

    let (code, _, errors) = command("job-types resume a/b --tenant <default>");
    assert!(code != 0 && errors.contains("still paused for all tenants"), "{errors}");
    printed("job-types resume a/b");
    printed("job-types unlimit a/b --tenant <default>");
    let both = printed("job-types limit a/b 2 --concurrent 4");
    assert!(both.contains("limited to 2/s") && both.contains("limited to 4 at once"), "{both}");
    let rest = printed("job-types unlimit a/b --rate");
    assert!(!rest.contains("2/s") && rest.contains("limited to 4 at once"), "{rest}");
    printed("job-types limit a/b 3");
    assert!(printed("job-types limit a/b --concurrent 5").contains("limited to 3/s"));
    assert_eq!(command("job-types limit a/b").0, 2);
    printed("job-types unlimit a/b");
    assert_eq!(printed("job-types"), "No job type is protected, paused or limited.\n");
}
