//! A relay between a gateway and a broker, which a test can freeze or cut.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering::Relaxed};

use futures::FutureExt as _;
use futures::future::select;
use tokio::io::copy_bidirectional;
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::{Notify, watch};

use beegate_wire::Address;

#[derive(Clone, Copy, PartialEq, Eq)]
pub(in crate::tests) enum Mode {
    Open,
    /// Connections stay open, but nothing is read from them.
    Frozen,
    /// Only the newest connection is frozen, as if a firewall had dropped it.
    NewestFrozen,
    /// Connections are closed, and so are new ones.
    Cut,
}

pub(in crate::tests) struct Link {
    pub address: Address,
    mode: watch::Sender<Mode>,
    resets: Arc<Notify>,
}

impl Link {
    pub async fn to(broker: &Address) -> Self {
        let listener = TcpListener::bind(harness::ports::address()).await.unwrap();
        let address = Address::new("127.0.0.1", listener.local_addr().unwrap().port());
        let (mode, modes) = watch::channel(Mode::Open);
        let broker = broker.to_string();
        let resets = Arc::new(Notify::new());
        let signal = Arc::clone(&resets);
        let count = Arc::new(AtomicUsize::new(0));
        tokio::spawn(async move {
            loop {
                let (near, _) = listener.accept().await.unwrap();
                let far = TcpStream::connect(&broker).await.unwrap();
                let number = count.fetch_add(1, Relaxed) + 1;
                let count = Arc::clone(&count);
                let is_newest = move || count.load(Relaxed) == number;
                let relayed = Box::pin(relay(near, far, modes.clone(), is_newest));
                tokio::spawn(
                    select(relayed, Box::pin(Arc::clone(&signal).notified_owned())).map(drop),
                );
            }
        });
        Self { address, mode, resets }
    }

    /// Closes the open connections, but not later ones.
    pub fn reset(&self) {
        self.resets.notify_waiters();
    }

    pub fn set(&self, mode: Mode) {
        self.mode.send_replace(mode);
    }
}

async fn relay(
    mut near: TcpStream,
    mut far: TcpStream,
    mut mode: watch::Receiver<Mode>,
    is_newest: impl Fn() -> bool,
) {
    near.set_nodelay(true).and(far.set_nodelay(true)).unwrap();
    let mut copy = std::pin::pin!(copy_bidirectional(&mut near, &mut far));
    while *mode.borrow() != Mode::Cut {
        let current = *mode.borrow();
        let is_open = current == Mode::Open || (current == Mode::NewestFrozen && !is_newest());
        tokio::select! {
            biased;
            Ok(()) = mode.changed() => {}
            _ = &mut copy, if is_open => return,
            else => return,
        }
    }
}
