//! Benchmarks of the codecs on the hot path.
//!
//! `simd-json` parses and serializes the same documents in the same run, so results can be compared
//! across machines as ratios. It does only half the work: parsing to its tape, or serializing from
//! its tree.

mod fixtures;

use std::hint::black_box;

use beegate_model::{CommandKind, Key};
use beegate_wire::msgpack::json::{JsonDialect, document_from_json, write_json};
use beegate_wire::record::{JobBatchRecord, Record};
use beegate_wire::sbe::{CommandReply, Message};
use bytes::BytesMut;
use criterion::{Criterion, Throughput, criterion_group, criterion_main};
use fixtures::{activation_reply, creation, request, variables};
use serde_json::json;
use simd_json::prelude::Writable as _;

fn commands(criterion: &mut Criterion) {
    let create = creation("order");
    let kind = CommandKind::CreateProcessInstance;
    let mut out = BytesMut::with_capacity(64 * 1024);
    criterion.bench_function("encode create-instance command", |bencher| {
        bencher.iter(|| {
            out.clear();
            request(kind, Key::NONE, black_box(&create).to_bytes()).encode(&mut out);
            black_box(out.len())
        });
    });

    let reply = activation_reply();
    let mut group = criterion.benchmark_group("decode activate-jobs reply of 32 jobs");
    group.throughput(Throughput::Bytes(reply.len() as u64));
    group.bench_function("beegate", |bencher| {
        bencher.iter(|| match CommandReply::decode(black_box(&reply)) {
            Ok(CommandReply::Response(reply)) => JobBatchRecord::from_bytes(&reply.value),
            other => panic!("{other:?}"),
        });
    });
    group.finish();
}

/// One document of each kind. All but the order are about 16 KB.
fn documents() -> [(&'static str, String); 6] {
    let scattered = |n: u64| n.wrapping_mul(0x9e37_79b9_7f4a_7c15) >> 11;
    let list = |count, each: &dyn Fn(u64) -> serde_json::Value| {
        json!({"all": (1..=count).map(scattered).map(each).collect::<Vec<_>>()}).to_string()
    };
    let sentence = "The parcel was left with a neighbour, because nobody was at home on that day. ";
    [
        ("order", variables()),
        ("text", list(160, &|n| sentence.repeat(3)[..(n % 200) as usize].into())),
        ("integers", list(2_300, &|n| (n % 1_000_000).into())),
        ("signed", list(2_300, &|n| ((n % 2_000_000).cast_signed() - 1_000_000).into())),
        ("prices", list(2_300, &|n| ((n % 100_000) as f64 / 100.0).into())),
        ("doubles", list(850, &|n| (n as f64 / 1e13).into())),
    ]
}

/// Throughput is in bytes of JSON for both directions.
fn transcoding(criterion: &mut Criterion) {
    for (name, text) in documents() {
        let mut group = criterion.benchmark_group(name);
        group.throughput(Throughput::BytesDecimal(text.len() as u64));
        let convert = || document_from_json(black_box(&text), JsonDialect::Lenient).expect("JSON");
        group.bench_function("from JSON", |bencher| bencher.iter(convert));
        let mut scratch = text.clone().into_bytes();
        let mut buffers = simd_json::Buffers::default();
        group.bench_function("simd-json reads", |bencher| {
            bencher.iter(|| {
                scratch.copy_from_slice(text.as_bytes());
                black_box(
                    simd_json::to_tape_with_buffers(&mut scratch, &mut buffers).expect("JSON"),
                );
            });
        });
        let document = convert();
        group.bench_function("to JSON", |bencher| {
            bencher.iter(|| {
                scratch.clear();
                write_json(black_box(document.as_msgpack()), &mut scratch).expect("MsgPack");
            });
        });
        let tree = simd_json::to_owned_value(&mut text.into_bytes()).expect("JSON");
        group.bench_function("simd-json writes", |bencher| {
            bencher.iter(|| {
                scratch.clear();
                black_box(&tree).write(&mut scratch).expect("writing to a Vec cannot fail");
            });
        });
        group.finish();
    }
}

criterion_group!(benches, commands, transcoding);
criterion_main!(benches);
