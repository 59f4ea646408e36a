//! The fields of a member as they arrived, for members with more fields than [`Member`] models.
//!
//! Brokers from 8.9 on have fields that 8.6 lacks, such as the zone and node index in their id. A
//! broker keeps the first id it receives for a member, so relaying a member without these fields
//! would corrupt the receiver's view of it.
//!
//! [`Member`]: super::member::Member

/// Fields of a member in 8.6, in the order they are written. The id is a field of both the class
/// and its parent, so it occurs twice.
pub(super) const MEMBER_FIELDS: [&str; 11] = [
    "address",
    "host",
    "id",
    "id",
    "incarnationNumber",
    "properties",
    "rack",
    "state",
    "timestamp",
    "version",
    "zone",
];
pub(super) const MEMBER_ID_FIELDS: [&str; 1] = ["identifier"];
pub(super) const VERSION_FIELDS: [&str; 5] = ["build", "major", "metadata", "minor", "patch"];
pub(super) const PAIR_FIELDS: [&str; 2] = ["left", "right"];

/// String fields of 8.6 that are not modelled, because brokers leave them null by default.
const UNMODELLED: [&str; 4] = ["host", "rack", "zone", "metadata"];
const NULL_STRING: [u8; 1] = [0x80];

/// The name and the encoded value of each field of an object, in wire order.
pub(super) type Fields = Vec<(String, Vec<u8>)>;

/// A member as it was received.
///
/// Kryo lists the field names of a class only before its first object in a payload. The bytes of
/// the nested id and version therefore depend on their position, and their fields are stored
/// separately.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Original {
    pub(super) member: Fields,
    pub(super) id: Fields,
    /// Empty if the member has no version.
    pub(super) version: Fields,
}

impl Original {
    fn objects(&self) -> [(&Fields, &[&str]); 3] {
        [
            (&self.member, &MEMBER_FIELDS),
            (&self.id, &MEMBER_ID_FIELDS),
            (&self.version, &VERSION_FIELDS),
        ]
    }

    /// The values that would be lost by encoding only the modelled fields.
    fn extra_values(&self) -> impl Iterator<Item = &[u8]> {
        self.objects().into_iter().flat_map(|(fields, known)| {
            let is_extra = move |(name, value): &&(String, Vec<u8>)| {
                !known.contains(&name.as_str())
                    || (UNMODELLED.contains(&name.as_str()) && *value != NULL_STRING)
            };
            fields.iter().filter(is_extra).map(|(_, value)| value.as_slice())
        })
    }

    /// Whether the member has fields or values beyond the modelled ones.
    pub(super) fn has_extra_values(&self) -> bool {
        self.extra_values().next().is_some()
    }

    /// The size of the values beyond the modelled ones, in bytes.
    pub fn extra_bytes(&self) -> usize {
        self.extra_values().map(<[u8]>::len).sum()
    }

    /// Whether the extra values can be copied into another payload.
    ///
    /// That holds for numbers and strings. It does not for an object of a class that we do not
    /// know, whose field names may have come earlier in the payload. Such an object ends with the
    /// zero that terminates its last field, and is longer than a class tag and a number.
    pub(super) fn is_portable(&self) -> bool {
        self.extra_values().all(|value| value.len() <= 2 || value.last() != Some(&0))
    }

    /// Whether both have the same field names.
    pub(super) fn has_layout_of(&self, other: &Self) -> bool {
        let same = |((ours, _), (theirs, _)): ((&Fields, _), (&Fields, _))| {
            ours.iter().map(|(name, _)| name).eq(theirs.iter().map(|(name, _)| name))
        };
        self.objects().into_iter().zip(other.objects()).all(same)
    }
}
