//! Capacity limits of the broker.

/// Limits of a broker. The defaults suit development on one machine.
#[derive(Clone, Copy, Debug)]
pub struct Limits {
    /// Queued commands per partition. Further ones get RESOURCE_EXHAUSTED, except those that finish
    /// work (command-api §5.2).
    pub queued_commands: usize,
    /// Total size of the queued commands' values per partition, without exceptions.
    pub queued_bytes: usize,
    /// Requests per partition whose response waits for an event, such as the end of a process
    /// instance.
    pub held_requests: usize,
    /// Queued messages from other partitions. Further ones are dropped, and their sender resends
    /// them.
    pub queued_messages: usize,
    /// Largest command payload in bytes, like the `maxMessageSize` of a JVM broker.
    pub command_bytes: usize,
    /// Maximum frame size in bytes. A request between `command_bytes` and this gets an error
    /// response; a larger one closes the connection.
    pub frame_bytes: usize,
    /// Connections per port.
    pub connections: usize,
    /// Registered job streams.
    pub job_streams: usize,
    /// Concurrent job pushes, of which a large job counts as several. Further jobs become
    /// activatable again immediately.
    pub pushes: usize,
    /// Members of the cluster.
    pub members: usize,
    /// Records that wait for the search database, or for one exporter.
    pub backlog: usize,
    /// Total size of the variables, messages and resources in those records.
    pub backlog_bytes: usize,
    /// Records that wait for a working search database before the partitions pause. A search
    /// waits until all of them are indexed.
    pub unindexed: usize,
    /// Records that `broker.search_lag` or a pause of exporting holds back from the searches.
    pub held_records: usize,
    /// Total size of the variables, messages and resources in those records.
    pub held_bytes: usize,
    /// Size of a partition's events above which a snapshot replaces them.
    pub log_bytes: usize,
}

impl Default for Limits {
    fn default() -> Self {
        Self {
            queued_commands: 4096,
            queued_bytes: 64 << 20,
            held_requests: 16 << 10,
            queued_messages: 16 << 10,
            command_bytes: 4 << 20,
            frame_bytes: 32 << 20,
            connections: 1024,
            job_streams: 10_000,
            pushes: 8192,
            members: 1000,
            backlog: 100_000,
            backlog_bytes: 256 << 20,
            unindexed: 20_000,
            held_records: 3_000_000,
            held_bytes: 512 << 20,
            log_bytes: 32 << 20,
        }
    }
}
