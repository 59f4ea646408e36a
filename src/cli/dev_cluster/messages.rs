//! What `beegate fault`, the supervisor and its members say to each other, as lines of JSON.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::net::{Ipv4Addr, SocketAddr};
use std::path::PathBuf;

use clap::{Args, Subcommand, ValueEnum};
use serde::{Deserialize, Serialize};

use crate::commands::dev::Urls;
use crate::output::{listed, table};
use beegate_config::Config;
use beegate_rest_model::object;

/// Where the supervisor listens for faults: on 26509, or wherever the brokers' ports were moved.
pub(crate) fn control_address(config: &Config) -> SocketAddr {
    let first = config.broker.command_port;
    (Ipv4Addr::LOCALHOST, if first == 0 { 0 } else { first.saturating_add(8) }).into()
}

/// A request of `beegate fault`.
#[derive(Clone, Debug, Deserialize, Serialize, Subcommand)]
pub(crate) enum Fault {
    /// Ends a process at once, like a crash.
    Kill(Name),
    /// Shuts a process down gracefully.
    Stop(Name),
    /// Suspends a process. Its connections stay open, and a broker keeps its partitions.
    Freeze(Name),
    /// Starts a process again, or resumes a frozen one.
    Start {
        #[command(flatten)]
        name: Name,
        /// Uses other ports this time, as if its machine had been replaced.
        #[arg(long)]
        new_ports: bool,
    },
    /// Makes a broker the leader of a partition.
    Move {
        /// The partition, from 1.
        partition: u16,
        /// The broker, from 0.
        broker: u16,
    },
    /// Crashes all actors of one kind in a gateway, so that their supervisors take over.
    Panic {
        /// A kind in `/actors`, such as session, dispatcher, topology or leader-connection.
        kind: String,
        /// The gateway, from 0.
        #[arg(long, value_name = "N", default_value_t = 0)]
        gateway: u16,
    },
    /// Lists the processes, and changes nothing.
    Status,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize, Serialize, ValueEnum)]
pub(crate) enum Role {
    Broker,
    Gateway,
}

/// Identifies a member.
#[derive(Args, Clone, Copy, Debug, PartialEq, Eq, Deserialize, Serialize)]
pub(crate) struct Name {
    /// The kind of process.
    pub(crate) role: Role,
    /// Its number, from 0.
    pub(crate) id: u16,
}

impl fmt::Display for Name {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.role {
            Role::Broker => write!(f, "broker {}", self.id),
            Role::Gateway => write!(f, "gateway {}", self.id),
        }
    }
}

/// The response to a fault: all members afterwards.
#[derive(Debug, Deserialize, Serialize)]
pub(crate) struct Status {
    pub(crate) brokers: Vec<MemberStatus>,
    pub(crate) gateways: Vec<MemberStatus>,
}

#[derive(Debug, Deserialize, Serialize)]
pub(crate) struct MemberStatus {
    pub(crate) id: u16,
    pub(crate) state: State,
    pub(crate) pid: Option<u32>,
    /// The partitions that a broker leads.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) partitions: Option<Vec<i32>>,
    #[serde(flatten)]
    pub(crate) urls: Urls,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize, Serialize)]
#[serde(rename_all = "lowercase")]
pub(crate) enum State {
    Running,
    Frozen,
    Down,
}

impl Status {
    pub(crate) fn tables(&self) -> String {
        let gateways = self.gateways.iter().map(|MemberStatus { id, state, pid, urls, .. }| {
            let Urls { grpc, rest, admin, .. } = urls;
            object! {"gateway": id, "state": state, "pid": pid, "grpc": grpc, "rest": rest, "admin": admin}
        });
        let brokers =
            self.brokers.iter().map(|MemberStatus { id, state, pid, partitions, .. }| {
                let partitions = partitions.as_deref().map(listed);
                object! {"broker": id, "state": state, "pid": pid, "leads partitions": partitions}
            });
        table(gateways) + &table(brokers)
    }
}

/// What the supervisor writes to a member.
#[derive(Debug, Deserialize, Serialize)]
pub enum Order {
    /// A temporary folder, which the member removes if the supervisor dies.
    CleanUp(PathBuf),
    /// Makes the actors of this kind panic.
    Panic(String),
    /// Gives a gateway the brokers' [`Report::stopped_clock`], for its list of problems.
    StoppedClock(Option<String>),
    /// Hands a partition over to another broker.
    HandOver {
        /// The partition.
        partition: u16,
        /// Its next leader.
        broker: u16,
    },
}

/// What a member writes once it serves, and after every change.
#[derive(Clone, Debug, Default, PartialEq, Eq, Deserialize, Serialize)]
pub struct Report {
    /// Its addresses.
    pub urls: Urls,
    /// The ports behind those, by configuration key.
    pub ports: BTreeMap<String, u16>,
    /// The leader of each partition, as far as it knows.
    pub leaders: BTreeMap<u16, i32>,
    /// The member ids of the others that it knows. For a gateway, those are its fleet and the brokers.
    pub peers: BTreeSet<String>,
    /// The Camunda version of the brokers.
    pub version: String,
    /// A broker's notice that its clock is stopped.
    pub stopped_clock: Option<String>,
    /// How many [`Order::Panic`] it has handled.
    pub panic_orders: u64,
    /// The kinds of actors that it had, if the last such order named none of them.
    pub known_kinds: Option<Vec<String>>,
}
