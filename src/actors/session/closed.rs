//! The clients whose connections have closed in the last minute. A command or a script has left
//! long before anybody lists the sessions.

use std::net::IpAddr;

use serde::Serialize;

use beegate_model::last_minute::LastMinute;
use beegate_model::{Frontend, Millis};
use beegate_request_log::Client;

/// How many user agents are kept. The one that was seen longest ago gives way.
const AGENTS_MAX: usize = 32;

/// The closed connections by frontend and user agent.
#[derive(Debug, Default)]
pub(super) struct Closed(Vec<Agent>);

#[derive(Debug)]
struct Agent {
    frontend: Frontend,
    name: Option<String>,
    connections: LastMinute<u64>,
    calls: u64,
    last_address: Option<IpAddr>,
    last_closed: Millis,
}

/// The connections of one user agent that have closed in the last minute.
#[derive(Debug, Serialize)]
pub struct ClosedConnections {
    frontend: &'static str,
    user_agent: Option<String>,
    connections: u64,
    /// The commands and polls of its closed connections. A minute without any resets the count.
    calls: u64,
    last_address: Option<IpAddr>,
    last_closed_ms_ago: i64,
}

impl Closed {
    /// Counts a connection and its calls. Only the first of a user agent copies its name.
    pub(super) fn add(&mut self, frontend: Frontend, client: &Client, calls: u64, now: Millis) {
        let name = client.user_agent();
        let is_same = |agent: &Agent| agent.frontend == frontend && agent.name.as_deref() == name;
        let mut agent = match self.0.iter().rposition(is_same) {
            Some(index) => self.0.remove(index),
            None => Agent {
                frontend,
                name: name.map(str::to_owned),
                connections: LastMinute::default(),
                calls: 0,
                last_address: None,
                last_closed: now,
            },
        };
        if agent.connections.values(now).sum::<u64>() == 0 {
            agent.calls = 0;
        }
        agent.calls += calls;
        *agent.connections.current(now) += 1;
        agent.last_address = client.forwarded_for().or(client.peer.map(|peer| peer.ip()));
        agent.last_closed = now;
        if self.0.len() == AGENTS_MAX {
            self.0.remove(0);
        }
        self.0.push(agent);
    }

    /// The most recent first.
    pub(super) fn list(&self, now: Millis) -> Vec<ClosedConnections> {
        let summary = |agent: &Agent| ClosedConnections {
            frontend: super::state::frontend_name(agent.frontend),
            user_agent: agent.name.clone(),
            connections: agent.connections.values(now).sum(),
            calls: agent.calls,
            last_address: agent.last_address,
            last_closed_ms_ago: (now - agent.last_closed).0.max(0),
        };
        self.0.iter().rev().map(summary).filter(|it| it.connections > 0).collect()
    }
}

#[cfg(test)]
mod tests {
    use beegate_config::Config;
    use beegate_request_log::{Headers, Operation, RequestLog};
    use beegate_runtime::clock::Clock;

    use super::*;

    #[test]
    fn the_latest_user_agents_are_counted_for_a_minute() {
        let log = RequestLog::new(&Config::defaults(), Clock::system());
        let mut closed = Closed::default();
        for number in (0..=AGENTS_MAX).chain([1]) {
            let client = Client::new(1, None, None);
            let agent = format!("tool/{number}");
            let headers = Headers { user_agent: Some(agent.as_bytes()), ..Headers::default() };
            drop(log.begin(&client, Frontend::Rest, Operation::default(), headers));
            closed.add(Frontend::Rest, &client, 3, Millis(0));
        }
        let listed = closed.list(Millis(59_999));
        assert_eq!(listed.len(), AGENTS_MAX);
        assert_eq!(listed[0].user_agent.as_deref(), Some("tool/1"));
        assert_eq!((listed[0].connections, listed[0].calls), (2, 6));
        assert_eq!(listed[AGENTS_MAX - 1].user_agent.as_deref(), Some("tool/2"));
        assert!(closed.list(Millis(60_000)).is_empty());
    }
}
