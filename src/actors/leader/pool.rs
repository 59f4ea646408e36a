//! The channels of one data thread, by broker.
//!
//! The first partitions each have their own channel, so that in a typical cluster no partition
//! affects another. The rest share one channel per broker, which batches their reads and writes
//! (ADR 0012).

use std::cell::RefCell;
use std::collections::HashMap;
use std::rc::{Rc, Weak};

use futures::future::{FutureExt as _, LocalBoxFuture, WeakShared, ready};

use super::channel::Channel;
use super::partition::Partition;
use beegate_model::{PartitionId, event};
use beegate_net::DialError;
use beegate_wire::Address;

/// Partitions up to this id have their own channel.
const LAST_DEDICATED: PartitionId = PartitionId(8);

/// The result of a connection attempt, shared by all partitions that waited for it.
pub(super) type Dialed = Result<Rc<Channel>, Rc<DialError>>;
type Dialing = LocalBoxFuture<'static, Dialed>;

/// The shared channels. It holds weak references: a channel closes with its last partition.
#[derive(Clone, Default)]
pub(crate) struct Pool(Rc<RefCell<HashMap<Address, Entry>>>);

enum Entry {
    Dialing(WeakShared<Dialing>),
    Open(Weak<Channel>),
}

impl Entry {
    fn join(&self) -> Option<Dialing> {
        match self {
            Self::Dialing(dialing) => Some(dialing.upgrade()?.boxed_local()),
            Self::Open(channel) => {
                let channel = channel.upgrade().filter(|channel| channel.is_joinable())?;
                Some(ready(Ok(channel)).boxed_local())
            }
        }
    }
}

impl Pool {
    /// Returns a channel to the broker at `address` for this partition.
    pub(super) fn connect(&self, partition: &Partition, address: &Address) -> Dialing {
        let dialing = dial(partition.clone(), address.clone());
        if partition.id <= LAST_DEDICATED {
            return dialing.boxed_local();
        }
        let mut entries = self.0.borrow_mut();
        if let Some(joined) = entries.get(address).and_then(Entry::join) {
            return joined;
        }
        entries.retain(|_, entry| entry.join().is_some());
        let pool = self.clone();
        let key = address.clone();
        let remember = move |dialed: &Dialed| {
            let channel = dialed.as_ref().map(Rc::downgrade).unwrap_or_default();
            pool.0.borrow_mut().insert(key, Entry::Open(channel));
        };
        let dialing = dialing.inspect(remember).boxed_local().shared();
        let weak = dialing.downgrade().expect("it was not polled yet");
        entries.insert(address.clone(), Entry::Dialing(weak));
        dialing.boxed_local()
    }
}

async fn dial(partition: Partition, address: Address) -> Dialed {
    let connection = partition.connector.endpoint.dial(&address).await?;
    event!(Info, "leader_connected", partition = partition.id, address);
    Ok(Rc::new(Channel::open(connection, partition.shared.clock(), &partition.cell)))
}
