//! Switches each client of a job stream between pushes and polling, as the job rules require.

use super::actor::{Client, JobStreamActor};
use super::feed::{Feed, is_restricted};
use super::ids::fresh_id;
use beegate_routing::job_streams::{ClientId, Effect, Window};

impl JobStreamActor {
    /// Adds a client that is not part of a registered stream.
    pub(super) fn add_client(&mut self, mut client: Client, out: &mut Vec<Effect>) {
        let (shared, now) = (&self.parts.shared, self.now());
        client.pushed = !is_restricted(&self.gate, &client.stream);
        let id = if client.pushed {
            let (jobs, bytes) = (client.caller.capacity(), shared.config().limits.pushed_bytes);
            let fresh = fresh_id(shared.group(), self.parts.shard);
            self.streams.open(client.stream.clone(), fresh, Window { jobs, bytes }, now, out)
        } else {
            self.streams.unregistered_client()
        };
        self.clients.insert(id, Box::new(client));
        self.feed(id);
    }

    /// Applies a new gate to all clients.
    pub(super) fn apply_gate(&mut self, out: &mut Vec<Effect>) {
        let ids: Vec<ClientId> = self.clients.keys().copied().collect();
        for id in ids {
            let must_switch = |it: &Client| it.pushed == is_restricted(&self.gate, &it.stream);
            if !self.clients.get(&id).is_some_and(|client| must_switch(client)) {
                self.feed(id);
            } else if let Some(client) = self.clients.remove(&id) {
                self.streams.close(id, out);
                self.add_client(*client, out);
            }
        }
    }

    /// Starts polling for a client if it needs that. A feed ends by itself.
    fn feed(&mut self, id: ClientId) {
        let now = self.now();
        let Some(client) = self.clients.get_mut(&id) else { return };
        let is_needed = !client.pushed || self.gate.may_have_backlog(&client.stream.job_type, now);
        if is_needed && !client.feed.as_ref().is_some_and(Feed::is_running) {
            let (shared, polls) = (&self.parts.shared, &self.parts.polls);
            client.feed = Some(Feed::start(shared, polls, &client.stream, &client.caller));
        }
    }
}
