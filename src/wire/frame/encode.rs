//! Frame encoding.

use std::net::IpAddr;

use bytes::{BufMut, BytesMut};

use super::handshake::ProtocolVersion;
use super::message::{
    FrameError, HOST_BYTES_MAX, SUBJECT_BYTES_MAX, Status, TYPE_REPLY, TYPE_REQUEST,
};
use crate::address::Address;
use crate::varint;

/// Writes the frames of one direction of a connection. The protocol requires our advertised address
/// before the first one (cluster-protocol §1.2).
#[derive(Clone, Debug)]
pub struct FrameEncoder {
    /// Sender address in wire form; empty once written.
    preamble: Vec<u8>,
}

impl FrameEncoder {
    /// An encoder for a fresh connection; `sender` is our advertised address.
    pub fn new(version: ProtocolVersion, sender: &Address) -> Result<Self, FrameError> {
        let mut preamble = Vec::with_capacity(sender.host.len() + 6);
        match version {
            ProtocolVersion::V1 => {
                let not_ip = |_| FrameError::SenderNotIp(sender.host.to_string());
                match sender.host.parse::<IpAddr>().map_err(not_ip)? {
                    IpAddr::V4(ip) => {
                        preamble.put_u8(4);
                        preamble.put_slice(&ip.octets());
                    }
                    IpAddr::V6(ip) => {
                        preamble.put_u8(16);
                        preamble.put_slice(&ip.octets());
                    }
                }
            }
            ProtocolVersion::V2 => {
                if sender.host.len() > HOST_BYTES_MAX {
                    return Err(FrameError::InvalidSender("host is too long"));
                }
                preamble.put_u16(sender.host.len() as u16);
                preamble.put_slice(sender.host.as_bytes());
            }
        }
        preamble.put_i32(sender.port.into());
        Ok(Self { preamble })
    }

    /// Appends a request frame to `out`. Fails, leaving `out` unchanged, if the subject or the
    /// payload is too long for the format.
    pub fn request(
        &mut self,
        out: &mut BytesMut,
        id: i64,
        subject: &str,
        payload: &[u8],
    ) -> Result<(), FrameError> {
        self.request_with(out, id, subject, payload.len(), |out| out.put_slice(payload))
    }

    /// Appends a request frame whose payload of `len` bytes is written by `write`.
    pub fn request_with(
        &mut self,
        out: &mut BytesMut,
        id: i64,
        subject: &str,
        len: usize,
        write: impl FnOnce(&mut BytesMut),
    ) -> Result<(), FrameError> {
        if subject.len() > SUBJECT_BYTES_MAX {
            return Err(FrameError::SubjectTooLong(subject.len()));
        }
        self.head(out, TYPE_REQUEST, id, len, subject.len() + 2)?;
        let end = out.len() + len;
        write(out);
        assert_eq!(out.len(), end, "the payload has another length than its frame says");
        out.put_u16(subject.len() as u16);
        out.put_slice(subject.as_bytes());
        Ok(())
    }

    /// Appends a reply frame to `out`. Fails, leaving `out` unchanged, if the payload is too long
    /// for the format.
    pub fn reply(
        &mut self,
        out: &mut BytesMut,
        id: i64,
        status: Status,
        payload: &[u8],
    ) -> Result<(), FrameError> {
        self.head(out, TYPE_REPLY, id, payload.len(), 1)?;
        out.put_slice(payload);
        out.put_u8(status.to_wire());
        Ok(())
    }

    fn head(
        &mut self,
        out: &mut BytesMut,
        kind: u8,
        id: i64,
        len: usize,
        tail_len: usize,
    ) -> Result<(), FrameError> {
        const LIMIT: usize = i32::MAX as usize;
        if len > LIMIT {
            return Err(FrameError::TooLarge { announced: len as u64, limit: LIMIT });
        }
        out.reserve(self.preamble.len() + 15 + len + tail_len);
        out.put_slice(&std::mem::take(&mut self.preamble));
        out.put_u8(kind);
        varint::write_u64(out, id as u64);
        varint::write_u32(out, len as u32);
        Ok(())
    }
}
