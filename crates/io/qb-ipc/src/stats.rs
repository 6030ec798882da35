//! The counters of connections and services, which Corosync shows as `stats.ipcs.*`.

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct ConnectionStats {
    pub client_pid: u32,
    /// Requests passed to the application.
    pub requests: u64,
    /// Responses written to the channel.
    pub responses: u64,
    /// Events written to the channel.
    pub events: u64,
    /// Times that a message or notification had to be queued, or stay queued, for lack of room.
    pub send_retries: u64,
    /// Notifications that arrived when no request was waiting.
    pub recv_retries: u64,
    /// The current flow control level.
    pub flow_control_state: u8,
    /// Changes of the flow control level.
    pub flow_control_count: u64,
    /// Malformed requests. Each one closes the connection.
    pub invalid_requests: u64,
    /// Times that the send queue reached its `Blocked` threshold.
    pub overload: u64,
    /// Messages that are in the send queue.
    pub queued: u64,
    /// Messages that have ever been in the send queue.
    pub queued_total: u64,
    /// Unread events in the channel, according to memory that the client can overwrite.
    pub event_queue_length: u32,
    /// Bytes of requests, with headers.
    pub bytes_received: u64,
    /// Bytes of responses and events, with headers.
    pub bytes_sent: u64,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct ServiceStats {
    pub active_connections: u64,
    pub closed_connections: u64,
    /// Handshakes that the access rule refused.
    pub refused: u64,
    /// Handshakes refused because a limit was reached.
    pub over_limit: u64,
    /// Handshakes that were malformed, were aborted or timed out.
    pub failed_handshakes: u64,
}
