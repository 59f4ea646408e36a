//! Checks the generated code of `proto/`. It is committed, so that building beegate does not need a
//! protobuf compiler. To regenerate it after changing a `.proto` file or the generators:
//!
//! ```text
//! TEST_PROTOS=write cargo test --test protos
//! ```

use std::collections::BTreeMap;
use std::path::Path;
use std::{env, fs};

use prost::Message as _;
use protox::compile;

const XDS: [&str; 7] = [
    "proto/envoy/service/discovery/v3/ads.proto",
    "proto/envoy/config/listener/v3/listener.proto",
    "proto/envoy/config/route/v3/route.proto",
    "proto/envoy/config/cluster/v3/cluster.proto",
    "proto/envoy/config/endpoint/v3/endpoint.proto",
    "proto/envoy/extensions/filters/http/router/v3/router.proto",
    "proto/envoy/extensions/filters/network/http_connection_manager/v3/http_connection_manager.proto",
];

fn gateway(out: &Path) {
    let descriptors = compile(["proto/gateway.proto"], ["proto"]).expect("a valid definition");
    fs::write(out.join("gateway_descriptor.bin"), descriptors.encode_to_vec()).expect("writable");
    tonic_prost_build::configure()
        .build_server(false)
        .bytes(".gateway_protocol.Resource.content")
        .bytes(".gateway_protocol.ProcessRequestObject.definition")
        .out_dir(out)
        .compile_fds(descriptors)
        .expect("code");
}

fn fleet(out: &Path) {
    let descriptors = compile(["proto/fleet.proto"], ["proto"]).expect("a valid definition");
    fs::write(out.join("fleet_descriptor.bin"), descriptors.encode_to_vec()).expect("writable");
    tonic_prost_build::configure().out_dir(out).compile_fds(descriptors).expect("code");
}

/// The part of the Envoy API that gRPC's xDS clients use. Its packages become modules of one file.
fn xds(out: &Path) {
    let descriptors = compile(XDS, ["proto"]).expect("valid definitions");
    let config = tonic_prost_build::configure().include_file("xds.rs").out_dir(out);
    config.compile_fds(descriptors).expect("code");
}

/// Maps are sorted, so that equal configurations have equal bytes.
fn cluster(out: &Path) {
    let proto = "src/wire/proto";
    let descriptors = compile(["cluster.proto"], [proto]).expect("a valid definition");
    let mut config = prost_build::Config::new();
    config.btree_map(["."]).out_dir(out).compile_fds(descriptors).expect("code");
}

/// The files that `write` generates, by name.
fn written_by(write: impl Fn(&Path)) -> BTreeMap<String, Vec<u8>> {
    let folder = tempfile::tempdir().expect("a folder");
    write(folder.path());
    files(folder.path())
}

fn files(folder: &Path) -> BTreeMap<String, Vec<u8>> {
    let entries = fs::read_dir(folder).expect("a folder").map(|entry| entry.expect("an entry"));
    let read = |path: &Path| fs::read(path).expect("a file");
    entries
        .map(|entry| (entry.file_name().into_string().expect("a name"), read(&entry.path())))
        .collect()
}

fn check(folder: &str, write: impl Fn(&Path)) {
    let folder = Path::new(env!("CARGO_MANIFEST_DIR")).join(folder);
    let expected = written_by(write);
    if env::var_os("TEST_PROTOS").is_some_and(|mode| mode == "write") {
        fs::remove_dir_all(&folder).ok();
        fs::create_dir_all(&folder).expect("a folder");
        for (name, content) in &expected {
            fs::write(folder.join(name), content).expect("writable");
        }
    }
    let committed = files(&folder);
    assert!(
        committed.keys().eq(expected.keys()),
        "{:?} instead of {:?}",
        committed.keys(),
        expected.keys()
    );
    for (name, content) in expected {
        let is_current = committed.get(&name) == Some(&content);
        assert!(is_current, "{name} is out of date; tests/protos.rs regenerates it");
    }
}

#[test]
fn generated_api_code_is_current() {
    check("proto/generated", |out| {
        gateway(out);
        fleet(out);
        xds(out);
    });
}

#[test]
fn generated_cluster_code_is_current() {
    check("src/wire/proto/generated", cluster);
}
