//! The Rust code of `proto/` is kept beside it, so that nobody who builds beegate has to compile a
//! protobuf compiler first. After a change of a `.proto` file, or of the libraries that write the code:
//!
//! ```text
//! BEEGATE_PROTOS=write cargo test --test protos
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
    fs::write(out.join("gateway_descriptor.bin"), descriptors.encode_to_vec()).expect("room");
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
    fs::write(out.join("fleet_descriptor.bin"), descriptors.encode_to_vec()).expect("room");
    tonic_prost_build::configure().out_dir(out).compile_fds(descriptors).expect("code");
}

/// Of the Envoy API, what gRPC's xDS clients speak; its packages become modules of one file.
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

/// What `write` writes, by name.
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
    let (folder, wanted) = (Path::new(env!("CARGO_MANIFEST_DIR")).join(folder), written_by(write));
    if env::var_os("BEEGATE_PROTOS").is_some_and(|wish| wish == "write") {
        fs::remove_dir_all(&folder).ok();
        fs::create_dir_all(&folder).expect("a folder");
        for (name, content) in &wanted {
            fs::write(folder.join(name), content).expect("room");
        }
    }
    let kept = files(&folder);
    assert!(kept.keys().eq(wanted.keys()), "{:?} instead of {:?}", kept.keys(), wanted.keys());
    for (name, content) in wanted {
        let is_current = kept.get(&name) == Some(&content);
        assert!(is_current, "{name} is not what the definitions say; tests/protos.rs writes it");
    }
}

#[test]
fn code_is_what_the_definitions_of_the_api_say() {
    check("proto/generated", |out| {
        gateway(out);
        fleet(out);
        xds(out);
    });
}

#[test]
fn code_is_what_the_definition_of_the_cluster_says() {
    check("src/wire/proto/generated", cluster);
}
