//! Records whose properties are chosen at run time, for example by the brokers' version.

use bytes::Bytes;

use super::property::Property;
use crate::error::DecodeError;
use crate::msgpack::{Reader, Writer, list_header_len, str_len};

/// The lists of records in which a modification or an ad-hoc activation has its variables.
pub const INSTRUCTION_LISTS: [&str; 4] =
    ["activateElements", "activateInstructions", "moveInstructions", "variableInstructions"];

/// Encodes the value of a property.
pub fn property_bytes(value: &impl Property) -> Bytes {
    let mut out = Writer::with_capacity(value.encoded_len());
    value.write(&mut out);
    out.finish()
}

/// Builds a record from property names and encoded values.
pub fn from_properties(properties: &[(&str, Bytes)]) -> Bytes {
    let size = |(name, value): &(&str, Bytes)| str_len(name.len()) + value.len();
    let size: usize = properties.iter().map(size).sum();
    let mut out = Writer::with_capacity(list_header_len(properties.len()) + size);
    out.map(properties.len());
    for (name, value) in properties {
        out.str(name);
        out.raw(value);
    }
    out.finish()
}

/// Adds properties to a record, replacing those of the same name. Empty input is an empty record.
///
/// # Errors
/// A [`DecodeError`] when `record` is not a map.
pub fn with_properties(record: &Bytes, added: &[(&str, Bytes)]) -> Result<Bytes, DecodeError> {
    if added.is_empty() {
        return Ok(record.clone());
    }
    let mut reader = Reader::new(record);
    let mut properties = Vec::new();
    let count = if record.is_empty() { 0 } else { reader.map()? };
    for _ in 0..count {
        let name = reader.str()?;
        let value = reader.raw()?;
        if added.iter().all(|(added, _)| *added != name) {
            properties.push((name, value));
        }
    }
    properties.extend_from_slice(added);
    Ok(from_properties(&properties))
}

#[cfg(test)]
mod tests {
    use super::super::define::record;
    use super::super::{ProcessInstanceCreationRecord, Record as _};
    use super::*;

    record! {
        /// A record with an added property.
        pub struct Tagged {
            bpmn_process_id: String = "bpmnProcessId";
            tags: Vec<String> = "tags" or Vec::new();
        }
    }

    #[test]
    fn added_properties_extend_or_replace_the_existing_ones() {
        let record = ProcessInstanceCreationRecord {
            bpmn_process_id: "p".to_owned(),
            ..ProcessInstanceCreationRecord::default()
        };
        let plain = record.to_bytes();
        let tags = vec!["a".to_owned(), "b".to_owned()];
        assert_eq!(with_properties(&plain, &[]).unwrap(), plain);
        let tagged = with_properties(&plain, &[("tags", property_bytes(&tags))]).unwrap();
        let read = Tagged::from_bytes(&tagged).unwrap();
        assert_eq!((read.bpmn_process_id.as_str(), read.tags), ("p", tags));
        assert_eq!(ProcessInstanceCreationRecord::from_bytes(&tagged).unwrap(), record);
        let id = [("bpmnProcessId", property_bytes(&"r".to_owned()))];
        assert_eq!(
            with_properties(&tagged, &id).unwrap().len(),
            tagged.len(),
            "the id is replaced"
        );
        let alone =
            with_properties(&Bytes::new(), &[("bpmnProcessId", property_bytes(&"q".to_owned()))]);
        assert_eq!(Tagged::from_bytes(&alone.unwrap()).unwrap().bpmn_process_id, "q");
        assert!(with_properties(&Bytes::from_static(b"\x01"), &[("x", Bytes::new())]).is_err());
    }
}
