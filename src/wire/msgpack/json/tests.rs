//! Compares the transcoder with serde, with values at every distance from the ends of both buffers.

use bytes::Bytes;
use proptest::prelude::*;
use serde_json::Value;

use super::number::push_double;
use super::{JsonDialect, json_to_msgpack, msgpack_to_json, write_json};
use crate::msgpack::Reader;

/// Values that Java and serde print identically.
fn value() -> impl Strategy<Value = Value> {
    let text = || {
        prop_oneof![
            4 => "[a-c]{0,18}",
            2 => r#"[a-z !#"\\/\n,:ü€]{0,40}"#,
            1 => r#"[a-z]{200,260}["\t\nü]{0,3}"#,
        ]
    };
    let unsigned = || (any::<u64>(), 0..64).prop_map(|(value, cut)| Value::from(value >> cut));
    let decimal = || {
        (1..10_000_000_i32, 0..7_u32, 0..4, any::<bool>()).prop_map(
            |(digits, cut, places, negative)| {
                let digits = (digits / 10_i32.pow(cut)).max(1);
                let sign = if negative { "-" } else { "" };
                Value::from(format!("{sign}{digits}e-{places}").parse::<f64>().unwrap())
            },
        )
    };
    let scalar = prop_oneof![
        any::<Option<bool>>().prop_map(Value::from),
        (any::<i64>(), 0..64).prop_map(|(value, cut)| Value::from(value >> cut)),
        unsigned(),
        decimal(),
        text().prop_map(Value::from),
        prop::collection::vec(prop_oneof![unsigned(), decimal()], 14..40).prop_map(Value::from),
    ];
    scalar.prop_recursive(3, 80, 20, move |inner| {
        prop_oneof![
            prop::collection::vec(inner.clone(), 0..20).prop_map(Value::from),
            prop::collection::vec((text(), inner.clone()), 0..20).prop_map(Value::from_iter),
            (inner, 12..20).prop_map(|(value, depth)| {
                (0..depth).fold(value, |value, _| Value::from(vec![value, Value::Null]))
            }),
        ]
    })
}

/// Checks that the printer's loop formats an amount, the doubles next to it and their negations as
/// the general path does, which has no special case for two decimals.
fn check_amount(hundredths: u32) {
    let amount = f64::from(hundredths) / 100.0;
    let values = [amount.next_down(), amount, amount.next_up()].map(|value| [value, -value]);
    let general = values.as_flattened().iter().map(|value| {
        let mut out = Vec::new();
        push_double(&mut out, *value);
        String::from_utf8(out).unwrap()
    });
    let expected = format!("[{}]", general.collect::<Vec<_>>().join(","));
    let msgpack = Bytes::from(rmp_serde::to_vec(values.as_flattened()).unwrap());
    assert_eq!(msgpack_to_json(&msgpack).unwrap(), expected);
}

#[test]
fn amounts_are_printed_like_other_doubles_where_they_gain_a_digit() {
    let powers = (2..=9).map(|exponent| 10_u32.pow(exponent));
    powers.flat_map(|power| power - 100..=power + 100).chain([u32::MAX]).for_each(check_amount);
}

#[test]
fn amounts_of_every_small_integer_are_printed_like_other_doubles() {
    for whole in 0..=1000 {
        check_amount(whole * 100 + whole % 100);
    }
}

#[test]
fn small_integers_match_serde() {
    let value = Value::from_iter(-32..=1000);
    let msgpack = Bytes::from(rmp_serde::to_vec(&value).unwrap());
    assert_eq!(msgpack_to_json(&msgpack).unwrap(), value.to_string());
}

#[test]
fn long_containers_match_serde_and_fail_wherever_they_are_cut() {
    let map = Value::from_iter((0..300).map(|n| (n.to_string(), n)));
    let value = Value::from(vec![map, Value::from_iter(0..300), Value::from("x".repeat(36))]);
    let msgpack = Bytes::from(rmp_serde::to_vec(&value).unwrap());
    assert_eq!(msgpack_to_json(&msgpack).unwrap(), value.to_string());
    for end in 0..msgpack.len() {
        let short = msgpack.slice(..end);
        assert_eq!(write_json(&short, &mut Vec::new()), Reader::new(&short).skip());
    }
}

#[test]
fn the_last_of_equal_keys_wins_in_maps_of_any_width() {
    for keys in [1, 20, 341, 342, 30_000] {
        let entries = Vec::from_iter((0..3 * keys).map(|n| format!(r#""k{:05}k":{n}"#, n % keys)));
        let object = |entries: &[String]| format!("{{{}}}", entries.join(","));
        let msgpack = json_to_msgpack(&object(&entries), JsonDialect::Strict).unwrap();
        assert_eq!(msgpack_to_json(&msgpack).unwrap(), object(&entries[2 * keys..]));
    }
}

#[test]
fn nested_empty_containers_may_have_long_headers() {
    let msgpack = Bytes::from_static(b"\x92\xde\0\0\xdc\0\0");
    assert_eq!(msgpack_to_json(&msgpack).unwrap(), "[{},[]]");
}

#[test]
fn an_empty_map_is_appended_in_any_encoding() {
    for msgpack in [&b"\x80"[..], b"\x80\x01", b"\xde\0\0"] {
        let mut out = b",".to_vec();
        write_json(&Bytes::from_static(msgpack), &mut out).unwrap();
        assert_eq!(out, b",{}");
    }
}

proptest! {
    #[test]
    fn amounts_are_printed_like_other_doubles(hundredths: u32, cut in 0..32) {
        check_amount(hundredths >> cut);
    }

    #[test]
    fn both_directions_match_serde(value in value(), capacity in 0..600_usize) {
        let text = value.to_string();
        let msgpack = Bytes::from(rmp_serde::to_vec(&value).unwrap());
        for text in [&text, &format!("{value:#}")] {
            for dialect in [JsonDialect::Lenient, JsonDialect::Strict] {
                prop_assert_eq!(&json_to_msgpack(text, dialect).unwrap(), &msgpack);
            }
        }
        let mut out = Vec::with_capacity(capacity);
        out.push(b',');
        write_json(&msgpack, &mut out).unwrap();
        prop_assert_eq!(String::from_utf8(out).unwrap(), format!(",{text}"));
    }

    #[test]
    fn truncated_input_fails_after_printing_a_correct_prefix(value in value(), cut in 1..50_usize) {
        let msgpack = Bytes::from(rmp_serde::to_vec(&value).unwrap());
        let short = msgpack.slice(..msgpack.len().saturating_sub(cut));
        let mut out = Vec::new();
        prop_assert_eq!(write_json(&short, &mut out), Reader::new(&short).skip());
        prop_assert!(msgpack_to_json(&msgpack).unwrap().as_bytes().starts_with(&out));
    }
}
