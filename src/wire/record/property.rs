//! Encoding and decoding of property values.

use std::borrow::Cow;

use bytes::Bytes;
use smol_str::SmolStr;

use crate::error::DecodeError;
use crate::msgpack::{Reader, Writer, int_len, list_header_len, str_len};

/// The name of an enum constant. Enums inside records are encoded as strings.
pub type Symbol = Cow<'static, str>;

/// A name that each job of a batch repeats. Up to 23 bytes are stored in the record itself, which
/// saves an allocation, and a cache miss when the job is written.
pub type Name = SmolStr;

/// The constants that nearly every record carries, so that reading them allocates nothing.
fn known_symbol(name: &[u8]) -> Option<&'static str> {
    const KNOWN: [&str; 7] = [
        "BPMN_ELEMENT",
        "UNSPECIFIED",
        "EXECUTION_LISTENER",
        "UNKNOWN",
        "JWT",
        "PROPAGATE",
        "LOCAL",
    ];
    KNOWN.into_iter().find(|known| known.as_bytes() == name)
}

/// A type a property can have.
pub trait Property: Sized {
    /// Appends the value.
    fn write(&self, out: &mut Writer);

    /// How many bytes [`Property::write`] appends.
    fn encoded_len(&self) -> usize;

    /// Reads a value.
    fn read(input: &mut Reader<'_>) -> Result<Self, DecodeError>;

    /// Reads a value in a list, whose `previous` element often has the same one.
    #[inline]
    fn read_after(input: &mut Reader<'_>, _previous: Option<&Self>) -> Result<Self, DecodeError> {
        Self::read(input)
    }
}

/// A map with a fixed set of properties.
pub trait Record: Property {
    /// The record as MsgPack.
    fn to_bytes(&self) -> Bytes {
        let mut out = Writer::with_capacity(self.encoded_len());
        self.write(&mut out);
        out.finish()
    }

    /// Reads a record. Bytes after it are ignored, as the brokers do.
    fn from_bytes(bytes: &Bytes) -> Result<Self, DecodeError> {
        Self::read(&mut Reader::new(bytes))
    }
}

impl Property for i64 {
    fn write(&self, out: &mut Writer) {
        out.int(*self);
    }

    fn encoded_len(&self) -> usize {
        int_len(*self)
    }

    fn read(input: &mut Reader<'_>) -> Result<Self, DecodeError> {
        input.int()
    }
}

impl Property for i32 {
    fn write(&self, out: &mut Writer) {
        out.int(i64::from(*self));
    }

    fn encoded_len(&self) -> usize {
        int_len(i64::from(*self))
    }

    fn read(input: &mut Reader<'_>) -> Result<Self, DecodeError> {
        let offset = input.position();
        i32::try_from(input.int()?)
            .map_err(|_| DecodeError::OutOfRange { offset, what: "32 signed bits" })
    }
}

impl Property for bool {
    fn write(&self, out: &mut Writer) {
        out.bool(*self);
    }

    fn encoded_len(&self) -> usize {
        1
    }

    fn read(input: &mut Reader<'_>) -> Result<Self, DecodeError> {
        input.bool()
    }
}

impl Property for String {
    fn write(&self, out: &mut Writer) {
        out.str(self);
    }

    fn encoded_len(&self) -> usize {
        str_len(self.len())
    }

    fn read(input: &mut Reader<'_>) -> Result<Self, DecodeError> {
        input.str().map(str::to_owned)
    }
}

impl Property for Name {
    fn write(&self, out: &mut Writer) {
        out.str(self);
    }

    fn encoded_len(&self) -> usize {
        str_len(self.len())
    }

    fn read(input: &mut Reader<'_>) -> Result<Self, DecodeError> {
        input.str().map(Self::new)
    }

    /// A comparison costs less than checking for UTF-8, and a clone shares a long name.
    fn read_after(input: &mut Reader<'_>, previous: Option<&Self>) -> Result<Self, DecodeError> {
        let name = input.str_bytes()?;
        match previous {
            Some(previous) if previous.as_bytes() == name => Ok(previous.clone()),
            _ => input.checked(name).map(Self::new),
        }
    }
}

impl Property for Symbol {
    fn write(&self, out: &mut Writer) {
        out.str(self);
    }

    fn encoded_len(&self) -> usize {
        str_len(self.len())
    }

    fn read(input: &mut Reader<'_>) -> Result<Self, DecodeError> {
        let name = input.str_bytes()?;
        Ok(match known_symbol(name) {
            Some(known) => Cow::Borrowed(known),
            None => Cow::Owned(input.checked(name)?.to_owned()),
        })
    }
}

impl<T: Property> Property for Vec<T> {
    fn write(&self, out: &mut Writer) {
        out.array(self.len());
        for element in self {
            element.write(out);
        }
    }

    fn encoded_len(&self) -> usize {
        list_header_len(self.len()) + self.iter().map(Property::encoded_len).sum::<usize>()
    }

    fn read(input: &mut Reader<'_>) -> Result<Self, DecodeError> {
        let len = input.list::<T>()?;
        let mut elements = Vec::with_capacity(len);
        for _ in 0..len {
            elements.push(T::read_after(input, elements.last())?);
        }
        Ok(elements)
    }
}

#[cfg(test)]
mod tests {
    use crate::record::{DecisionEvaluationRecord, Document, JobBatchRecord, JobRecord};

    use super::*;

    fn check(record: &impl Record) {
        assert_eq!(record.to_bytes().len(), record.encoded_len());
    }

    #[test]
    fn encoded_len_is_exact() {
        check(&DecisionEvaluationRecord::default());
        for len in [0, 1, 15, 16, 31, 32, 255, 256, 0xffff, 0x1_0000] {
            let document = vec![0x80; len.max(1)];
            let job = JobRecord {
                variables: Document::from_msgpack(document.into()).unwrap(),
                error_message: "x".repeat(len),
                changed_attributes: vec![String::new(); len],
                ..Default::default()
            };
            check(&job);
            check(&JobBatchRecord { jobs: vec![job; 2], ..Default::default() });
        }
        for shift in 0..64 {
            let power = 1i64 << shift;
            let around = [power.wrapping_sub(1), power, power.wrapping_add(1)];
            let negative = around.map(i64::wrapping_neg);
            check(&JobBatchRecord { job_keys: [around, negative].concat(), ..Default::default() });
        }
    }

    #[test]
    fn added_properties_are_written_only_if_they_are_not_the_default() {
        let plain = JobRecord::default();
        let leased = JobRecord { job_lease_token: "t".to_owned(), priority: 5, ..plain.clone() };
        let added = str_len("jobLeaseToken".len()) + 2 + str_len("priority".len()) + 1;
        assert_eq!(leased.to_bytes().len(), plain.to_bytes().len() + added);
        check(&leased);
        assert_eq!(JobRecord::from_bytes(&leased.to_bytes()), Ok(leased));
    }

    #[test]
    fn usual_names_of_a_job_need_no_allocation_and_long_ones_stay_whole() {
        for (name, is_allocated) in [("Activity_0k3x9fz".to_owned(), false), ("ü".repeat(12), true)]
        {
            let sent = JobRecord { element_id: Name::new(&name), ..Default::default() };
            let read = JobRecord::from_bytes(&sent.to_bytes()).unwrap().element_id;
            assert_eq!((read.as_str(), read.is_heap_allocated()), (name.as_str(), is_allocated));
        }
    }

    #[test]
    fn the_jobs_of_a_batch_share_a_long_name_and_keep_different_ones() {
        let names = ["a".repeat(30), "a".repeat(30), "a".repeat(29) + "b", "c".to_owned()];
        let jobs = names.map(|name| JobRecord { element_id: name.into(), ..Default::default() });
        let sent = JobBatchRecord { jobs: jobs.into(), ..Default::default() };
        let read = JobBatchRecord::from_bytes(&sent.to_bytes()).unwrap();
        assert_eq!(read, sent);
        assert_eq!(read.jobs[0].element_id.as_ptr(), read.jobs[1].element_id.as_ptr());
    }

    #[test]
    fn empty_headers_are_no_view_of_the_buffer() {
        let plain = JobRecord::default().to_bytes();
        let read = JobRecord::from_bytes(&plain).unwrap();
        assert_eq!(read, JobRecord::default());
        assert!(!plain.as_ptr_range().contains(&read.custom_headers.0.as_ptr()));
    }

    #[test]
    fn names_are_found_in_any_order() {
        let orders: [&[u8]; 3] = [
            b"\x83\xa7retries\x07\xa4type\xa1t\xa6worker\xa1w",
            b"\x83\xa6worker\xa1w\xa4type\xa1t\xa7retries\x07",
            b"\x85\xa1?\xc0\xa6worker\xa1x\xa7retries\x07\xa4type\xa1t\xd9\x06worker\xa1w",
        ];
        for bytes in orders {
            let job = JobRecord::from_bytes(&Bytes::from_static(bytes)).unwrap();
            assert_eq!((job.job_type.as_str(), job.worker.as_str(), job.retries), ("t", "w", 7));
        }
        let short = Bytes::from_static(b"\x81\xa6work");
        assert!(JobRecord::from_bytes(&short).is_err());
    }
}
