//! Encoding of membership payloads.

use super::member::Member;
use super::original::{
    Fields, MEMBER_FIELDS, MEMBER_ID_FIELDS, Original, PAIR_FIELDS, VERSION_FIELDS,
};
use super::version::Version;
use crate::address::Address;
use crate::kryo::{Writer, class};
use beegate_model::MemberState;

/// Marks a value of a known type as present.
const PRESENT: u8 = 1;
const ABSENT: u8 = 0;

/// Encodes a probe. The target may have another layout than the prober, so only the modelled fields
/// are written. The receiver reads its own incarnation and state from them and stores nothing.
pub(super) fn pair(left: &Member, right: &Member) -> Vec<u8> {
    let mut writer = Writer::new();
    writer.class(class::PAIR);
    writer.begin_object(class::PAIR, &PAIR_FIELDS);
    for member in [left, right] {
        writer.field(|writer| {
            writer.class(class::MEMBER);
            write_modelled(writer, member);
        });
    }
    writer.end_object();
    writer.into_bytes()
}

pub(super) fn member(member: &Member) -> Vec<u8> {
    let mut writer = Writer::new();
    writer.class(class::MEMBER);
    write_member(&mut writer, member);
    writer.into_bytes()
}

pub(super) fn members(members: &[Member]) -> Vec<u8> {
    debug_assert!(members.windows(2).all(|pair| pair[0].has_layout_of(&pair[1])));
    let mut writer = Writer::new();
    writer.class(class::ARRAY_LIST);
    writer.collection(members.len(), class::MEMBER);
    for member in members {
        write_member(&mut writer, member);
    }
    writer.into_bytes()
}

pub(super) fn boolean(value: bool) -> Vec<u8> {
    let mut writer = Writer::new();
    writer.class(class::BOOLEAN);
    writer.bool(value);
    writer.into_bytes()
}

fn write_member(writer: &mut Writer, member: &Member) {
    match member.original.as_deref().filter(|original| original.is_portable()) {
        Some(original) => write_original(writer, member, original),
        None => write_modelled(writer, member),
    }
}

/// Writes the fields that arrived, with the current value of those that the protocol changes.
fn write_original(writer: &mut Writer, member: &Member, original: &Original) {
    write_fields(writer, class::MEMBER, &original.member, |writer, name, value| match name {
        "incarnationNumber" => writer.zigzag64(member.incarnation),
        "properties" => write_properties(writer, member),
        "state" => writer.varint(state_number(member.state)),
        "id" if value != [ABSENT] => {
            writer.class(class::MEMBER_ID);
            write_fields(writer, class::MEMBER_ID, &original.id, |out, _, value| out.raw(value));
        }
        "version" if value != [ABSENT] => {
            writer.u8(PRESENT);
            write_fields(writer, class::VERSION, &original.version, |out, _, value| out.raw(value));
        }
        _ => writer.raw(value),
    });
}

fn write_fields(
    writer: &mut Writer,
    class: u32,
    fields: &Fields,
    write: impl Fn(&mut Writer, &str, &[u8]),
) {
    let names: Vec<&str> = fields.iter().map(|(name, _)| name.as_str()).collect();
    writer.begin_object(class, &names);
    for (name, value) in fields {
        writer.field(|writer| write(writer, name, value));
    }
    writer.end_object();
}

fn write_modelled(writer: &mut Writer, member: &Member) {
    writer.begin_object(class::MEMBER, &MEMBER_FIELDS);
    writer.field(|writer| write_address(writer, &member.address));
    writer.field(Writer::null_string);
    for _ in 0..2 {
        writer.field(|writer| write_member_id(writer, member.id.as_str()));
    }
    writer.field(|writer| writer.zigzag64(member.incarnation));
    writer.field(|writer| write_properties(writer, member));
    writer.field(Writer::null_string);
    writer.field(|writer| writer.varint(state_number(member.state)));
    writer.field(|writer| writer.zigzag64(member.timestamp.0));
    writer.field(|writer| write_version(writer, member.version.as_ref()));
    writer.field(Writer::null_string);
    writer.end_object();
}

pub(super) fn write_address(writer: &mut Writer, address: &Address) {
    writer.u8(PRESENT);
    writer.string(&address.host);
    writer.i32_le(address.port.into());
}

fn write_member_id(writer: &mut Writer, id: &str) {
    writer.class(class::MEMBER_ID);
    writer.begin_object(class::MEMBER_ID, &MEMBER_ID_FIELDS);
    writer.field(|writer| writer.string_object(id));
    writer.end_object();
}

fn write_properties(writer: &mut Writer, member: &Member) {
    writer.class(class::PROPERTIES);
    writer.varint(member.properties.len() as u32 + 1);
    for (name, value) in &member.properties {
        writer.string_object(name);
        writer.string_object(value);
    }
}

const fn state_number(state: Option<MemberState>) -> u32 {
    match state {
        None => 0,
        Some(MemberState::Alive) => 1,
        Some(MemberState::Suspect) => 2,
        Some(MemberState::Dead) => 3,
    }
}

fn write_version(writer: &mut Writer, version: Option<&Version>) {
    let Some(version) = version else {
        writer.u8(ABSENT);
        return;
    };
    writer.u8(PRESENT);
    writer.begin_object(class::VERSION, &VERSION_FIELDS);
    writer.field(|writer| writer.optional_string(version.pre_release.as_deref()));
    writer.field(|writer| writer.zigzag32(version.major));
    writer.field(Writer::null_string);
    writer.field(|writer| writer.zigzag32(version.minor));
    writer.field(|writer| writer.zigzag32(version.patch));
    writer.end_object();
}
