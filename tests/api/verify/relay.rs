//! A relay between a gateway and its broker, which drops or alters one field of one command, or loses
//! or delays a response.

use std::collections::BTreeSet;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use beegate_model::{CommandKind, ValueType};
use beegate_wire::Address;
use beegate_wire::frame::{Frame, FrameDecoder, FrameEncoder, Handshake, ProtocolVersion};
use beegate_wire::msgpack::{Kind, Reader, Writer};
use beegate_wire::record::from_properties;
use beegate_wire::sbe::{ExecuteCommandRequest, Message as _};
use bytes::{Bytes, BytesMut};
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::{TcpListener, TcpStream};

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Change {
    Drop,
    Alter,
}

/// A field's path, such as `FailJob.retries`, and what happens to it. `@key` is in the header.
pub type Fault = (String, Change);

#[derive(Default)]
pub struct State {
    pub fault: Option<Fault>,
    /// The paths of the fields that had a value.
    pub seen: BTreeSet<String>,
    /// The number of commands so far.
    pub commands: usize,
    /// The number of the command in place of whose response the connection is closed.
    pub lost: Option<usize>,
    /// How long the response to a poll takes.
    pub poll_delay: Duration,
    next_delay: Duration,
}

/// What records have in place of an absent value, apart from -1, 0, false and empty ones.
const DEFAULTS: [&str; 7] = [
    "<default>",
    "UNSPECIFIED",
    "UNKNOWN",
    "BPMN_ELEMENT",
    "USER_TASK",
    "PROPAGATE",
    "TERMINATE_PROCESS_INSTANCE",
];
const DEFAULT_PRIORITY: i64 = 50;
const SHIFT: i64 = 1_000_000;

/// Returns the relay's address.
pub async fn start(broker: String, state: Arc<Mutex<State>>) -> String {
    let listener = TcpListener::bind(("127.0.0.1", harness::ports::next())).await.unwrap();
    let address = listener.local_addr().unwrap().to_string();
    tokio::spawn(async move {
        loop {
            let (gateway, _) = listener.accept().await.unwrap();
            tokio::spawn(relay(gateway, broker.clone(), Arc::clone(&state)));
        }
    });
    address
}

async fn relay(
    gateway: TcpStream,
    broker: String,
    state: Arc<Mutex<State>>,
) -> std::io::Result<()> {
    let broker = TcpStream::connect(broker).await?;
    gateway.set_nodelay(true)?;
    broker.set_nodelay(true)?;
    let (mut requests, mut to_gateway) = gateway.into_split();
    let (mut replies, mut to_broker) = broker.into_split();
    let shared = Arc::clone(&state);
    tokio::spawn(async move {
        let mut reply = BytesMut::new();
        while replies.read_buf(&mut reply).await? > 0 {
            let Some(delay) = shared.lock().unwrap().delay_of_response() else { break };
            if !delay.is_zero() {
                tokio::time::sleep(delay).await;
            }
            to_gateway.write_all_buf(&mut reply).await?;
        }
        std::io::Result::Ok(())
    });
    let mut handshake = [0; Handshake::LEN];
    requests.read_exact(&mut handshake).await?;
    to_broker.write_all(&handshake).await?;
    let mut decoder = FrameDecoder::new(ProtocolVersion::LATEST, 1 << 20);
    let mut encoder =
        FrameEncoder::new(ProtocolVersion::LATEST, &Address::new("127.0.0.1", 1)).unwrap();
    let mut input = BytesMut::new();
    let mut output = BytesMut::new();
    while requests.read_buf(&mut input).await? > 0 {
        while let Some(Frame::Request { id, subject, mut payload }) =
            decoder.decode(&mut input).unwrap()
        {
            if subject.as_str().contains("command-api") {
                payload = state.lock().unwrap().command(&payload);
            }
            encoder.request(&mut output, id, subject.as_str(), &payload).unwrap();
        }
        to_broker.write_all_buf(&mut output).await?;
    }
    Ok(())
}

impl State {
    /// `None` if the response is lost.
    fn delay_of_response(&mut self) -> Option<Duration> {
        let is_lost = self.lost.take_if(|lost| *lost <= self.commands).is_some();
        (!is_lost).then(|| std::mem::take(&mut self.next_delay))
    }

    fn command(&mut self, payload: &Bytes) -> Bytes {
        let mut request = ExecuteCommandRequest::decode(payload).unwrap();
        let kind = CommandKind::ALL.iter().find(|kind| {
            kind.value_type() == ValueType::from_wire(request.value_type)
                && kind.intent() == request.intent
        });
        self.commands += 1;
        if kind == Some(&CommandKind::ActivateJobs) {
            self.next_delay = self.poll_delay;
        }
        let kind = format!("{:?}", kind.expect("a declared command"));
        // Where header and record have the same key, brokers read only one: both change together.
        let key = request.key;
        request.value = self.value(&kind, &request.value, key).expect("a record");
        for (name, field) in
            [("key", &mut request.key), ("operationReference", &mut request.operation_reference)]
        {
            match self.change(&format!("{kind}.@{name}"), *field > 0) {
                Some(Change::Drop) => *field = -1,
                Some(Change::Alter) => *field += SHIFT,
                None => {}
            }
        }
        let mut out = BytesMut::new();
        request.encode(&mut out);
        out.freeze()
    }

    fn change(&mut self, path: &str, has_value: bool) -> Option<Change> {
        if has_value {
            self.seen.insert(path.to_owned());
        }
        let (faulty, change) = self.fault.as_ref()?;
        (faulty == path && (has_value || *change == Change::Alter)).then_some(*change)
    }

    /// A MsgPack value after the fault, or `None` if it is dropped.
    fn value(&mut self, path: &str, value: &Bytes, key: i64) -> Option<Bytes> {
        let mut reader = Reader::new(value);
        let mut out = Writer::with_capacity(value.len());
        let mut path = path.to_owned();
        let has_value = match reader.kind().unwrap() {
            Kind::Map => {
                let fields = (0..reader.map().unwrap()).filter_map(|_| {
                    let name = reader.str().unwrap();
                    let value = reader.raw().unwrap();
                    Some((name, self.value(&format!("{path}.{name}"), &value, key)?))
                });
                return Some(from_properties(&Vec::from_iter(fields)));
            }
            Kind::Array => {
                let items = 0..reader.array().unwrap();
                let items = Vec::from_iter(
                    items.filter_map(|_| self.value(&path, &reader.raw().unwrap(), key)),
                );
                out.array(items.len());
                out.raw(&items.concat());
                return Some(out.finish());
            }
            Kind::Int => {
                let number = reader.int().unwrap();
                if let Some((kind, field)) = path.split_once('.')
                    && number == key
                    && key > 0
                    && !field.contains('.')
                {
                    path = format!("{kind}.@key");
                }
                let is_absent = number < 0 || (number == 0 && path.ends_with("Key"));
                out.int(if is_absent { number } else { number + SHIFT });
                number > 0 && number != DEFAULT_PRIORITY
            }
            Kind::Bool => {
                out.bool(false);
                reader.bool().unwrap()
            }
            Kind::Str => {
                let text = reader.str().unwrap();
                let has_value = !text.is_empty() && !DEFAULTS.contains(&text);
                out.str(if has_value { "altered" } else { text });
                has_value
            }
            Kind::Bin => {
                // In a document, this changes the last value.
                let mut bytes = reader.bin().unwrap().to_vec();
                if let [_, .., last] = bytes.as_mut_slice() {
                    *last ^= if *last == 0x80 { 0x10 } else { 1 };
                }
                out.bin(&bytes);
                bytes.len() > 1
            }
            other => panic!("{path} is {other:?}"),
        };
        match self.change(&path, has_value) {
            Some(Change::Drop) => None,
            Some(Change::Alter) => Some(out.finish()),
            None => Some(value.clone()),
        }
    }
}
