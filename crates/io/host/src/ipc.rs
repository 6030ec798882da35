//! Local IPC: the connections that the daemon's services accept, and those that its core opens.
//!
//! This module turns the events of [`qb_ipc`] into inputs. Each poll takes at most one event from
//! each service and each outgoing connection, so that none can starve the others. Once the core has
//! closed a connection, no further input names it, even while its last frames are being sent.

use std::collections::{BTreeMap, VecDeque};
use std::future::Future;
use std::io;
use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::task::{Context, Poll, Waker};
use std::time::Duration;

use qb_ipc::{
    AccessRule, AsyncClient, ClientEvent, ConnIdAllocator, ConnectOptions, Error, Event, Refusal,
    SendError, Server, ServerConfig,
};
use sansio::edge::{Channel, Conn, Credentials, Frame};

/// An IPC service that the daemon offers.
pub struct Service {
    /// The service's name, transport and limits.
    pub config: ServerConfig,
    /// Decides which clients may connect.
    pub rule: AccessRule,
    /// Whether clients are refused with "try again" until the core outputs `Ready`.
    pub waits_for_ready: bool,
}

/// Handles the part of a request that needs I/O, so that the core stays pure. The core and the
/// flight recorder see only the requests that are forwarded. The methods run on the loop and must
/// not block.
pub trait RequestFilter {
    /// A client has connected to `service`.
    fn accepted(&mut self, conn: Conn, service: &str, peer: Credentials);

    /// Forwards or answers a request.
    fn request(&mut self, conn: Conn, frame: Frame) -> Filtered;

    /// The connection has been closed.
    fn closed(&mut self, conn: Conn);
}

/// The decision of a [`RequestFilter`].
pub enum Filtered {
    /// The core receives this request.
    Forward(Frame),
    /// The client receives this response, and the core nothing.
    Answer(Frame),
}

/// Wraps the access rule of each service that waits for `Ready`, so that it refuses clients until
/// `is_ready` is set.
pub(crate) fn refuse_until_ready(
    mut services: Vec<Service>,
    is_ready: &Arc<AtomicBool>,
) -> Vec<Service> {
    for service in services.iter_mut().filter(|service| service.waits_for_ready) {
        let mut rule = std::mem::replace(&mut service.rule, qb_ipc::allow_all());
        let is_ready = is_ready.clone();
        service.rule = Box::new(move |peer| match is_ready.load(Ordering::Relaxed) {
            true => rule(peer),
            false => Err(Refusal::NOT_READY),
        });
    }
    services
}

/// The subset of [`sansio::edge::Input`] that local connections produce.
pub(crate) enum IpcEvent {
    Accepted { conn: Conn, service: String, peer: Credentials },
    Connected { conn: Conn, peer: Credentials },
    Frame { conn: Conn, frame: Frame },
    Closed { conn: Conn, why: String },
    Blocked(Conn),
    Writable(Conn),
}

type Connecting = Pin<Box<dyn Future<Output = Result<AsyncClient, Error>> + Send>>;

enum Client {
    Connecting(Connecting),
    Connected(Box<AsyncClient>),
}

/// The daemon's local connections.
pub(crate) struct Ipc {
    servers: Vec<Server>,
    /// The index in `servers` for each accepted connection.
    accepted: BTreeMap<Conn, usize>,
    clients: BTreeMap<Conn, Client>,
    /// The outgoing connection whose requests wait for [`Ipc::flush_requests`].
    deferred: Option<Conn>,
    options: ConnectOptions,
    filter: Option<Box<dyn RequestFilter>>,
    events: VecDeque<IpcEvent>,
}

impl Ipc {
    /// Opens the services.
    pub(crate) fn start(
        services: Vec<Service>,
        options: ConnectOptions,
        filter: Option<Box<dyn RequestFilter>>,
    ) -> io::Result<Self> {
        let conn_ids = ConnIdAllocator::default();
        let open = |service: Service| {
            let name = service.config.service.clone();
            let config = ServerConfig { conn_ids: conn_ids.clone(), ..service.config };
            let with_service_name =
                |error: io::Error| io::Error::new(error.kind(), format!("service {name}: {error}"));
            Server::listen(config, service.rule).map_err(with_service_name)
        };
        Ok(Self {
            servers: services.into_iter().map(open).collect::<io::Result<_>>()?,
            accepted: BTreeMap::new(),
            clients: BTreeMap::new(),
            deferred: None,
            options,
            filter,
            events: VecDeque::new(),
        })
    }

    /// Ready if [`Ipc::take`] has an event. Otherwise the task is woken when it has one.
    pub(crate) fn poll_ready(&mut self, cx: &mut Context<'_>) -> Poll<()> {
        self.poll_sources(cx);
        if self.events.is_empty() { Poll::Pending } else { Poll::Ready(()) }
    }

    /// Takes the next event without waiting. This registers no useful waker, so the caller must use
    /// [`Ipc::poll_ready`] before it sleeps.
    pub(crate) fn take(&mut self) -> Option<IpcEvent> {
        if self.events.is_empty() {
            self.poll_sources(&mut Context::from_waker(Waker::noop()));
        }
        self.events.pop_front()
    }

    /// Queues at most one event from each server and each outgoing connection.
    fn poll_sources(&mut self, cx: &mut Context<'_>) {
        for index in 0..self.servers.len() {
            let Poll::Ready(event) = self.servers[index].poll_event(cx) else { continue };
            match self.apply_filter(index, event) {
                Some(event) => self.queue_server_event(index, event),
                // The server may have more events and has not registered the waker, so poll again.
                None => cx.waker().wake_by_ref(),
            }
        }
        let conns: Vec<Conn> = self.clients.keys().copied().collect();
        for conn in conns {
            self.poll_client(conn, cx);
        }
    }

    /// Passes an event through the filter; `None` if the filter has answered it.
    fn apply_filter(&mut self, index: usize, event: Event) -> Option<Event> {
        let Some(filter) = &mut self.filter else { return Some(event) };
        let server = &mut self.servers[index];
        match event {
            Event::Request { conn, frame } => match filter.request(conn, frame) {
                Filtered::Forward(frame) => return Some(Event::Request { conn, frame }),
                Filtered::Answer(frame) => {
                    // A connection that fails here is reported by a later event.
                    let _ = server.send_frame(conn, &frame);
                    return None;
                }
            },
            Event::Accepted { conn, ref peer } => {
                filter.accepted(conn, server.service(), peer.credentials);
            }
            Event::Closed { conn, .. } => filter.closed(conn),
            Event::Blocked(_) | Event::Writable(_) => {}
        }
        Some(event)
    }

    fn queue_server_event(&mut self, index: usize, event: Event) {
        let event = match event {
            Event::Accepted { conn, peer } => {
                self.accepted.insert(conn, index);
                let service = self.servers[index].service().to_string();
                IpcEvent::Accepted { conn, service, peer: peer.credentials }
            }
            Event::Request { conn, frame } => IpcEvent::Frame { conn, frame },
            Event::Closed { conn, why } => IpcEvent::Closed { conn, why },
            Event::Blocked(conn) => IpcEvent::Blocked(conn),
            Event::Writable(conn) => IpcEvent::Writable(conn),
        };
        // Drop the events of a connection that the core has closed.
        let is_open = self.accepted.contains_key(&event.conn());
        if let IpcEvent::Closed { conn, .. } = event {
            self.accepted.remove(&conn);
        }
        if is_open {
            self.events.push_back(event);
        }
    }

    fn poll_client(&mut self, conn: Conn, cx: &mut Context<'_>) {
        let Some(client) = self.clients.get_mut(&conn) else { return };
        let event = match client {
            Client::Connecting(connecting) => match connecting.as_mut().poll(cx) {
                Poll::Pending => return,
                Poll::Ready(Ok(connected)) => {
                    let peer = connected.server();
                    *client = Client::Connected(Box::new(connected));
                    IpcEvent::Connected { conn, peer }
                }
                Poll::Ready(Err(error)) => IpcEvent::Closed { conn, why: error.to_string() },
            },
            Client::Connected(client) => match client.poll_event(cx) {
                Poll::Pending => return,
                Poll::Ready(ClientEvent::Frame(frame)) => IpcEvent::Frame { conn, frame },
                Poll::Ready(ClientEvent::Blocked) => IpcEvent::Blocked(conn),
                Poll::Ready(ClientEvent::Writable) => IpcEvent::Writable(conn),
                Poll::Ready(ClientEvent::Closed { why }) => IpcEvent::Closed { conn, why },
            },
        };
        if let IpcEvent::Closed { .. } = event {
            self.clients.remove(&conn);
        }
        self.events.push_back(event);
    }

    /// Starts to connect. `Connected` or `Closed` follows.
    pub(crate) fn connect(&mut self, conn: Conn, service: String) {
        if self.clients.contains_key(&conn) {
            tracing::error!(
                "Not opening connection {} to {service}: this ID is already in use",
                conn.0
            );
            return;
        }
        let options = self.options.clone();
        let connecting = async move { AsyncClient::connect(&service, &options).await };
        self.clients.insert(conn, Client::Connecting(Box::pin(connecting)));
    }

    /// Queues a frame. It is dropped if the connection no longer exists.
    pub(crate) fn send(&mut self, conn: Conn, frame: &Frame) {
        if self.deferred != Some(conn) {
            self.flush_requests();
        }
        if let Some(index) = self.accepted.get(&conn) {
            let len = frame.body.len();
            // Any other error closes the connection, and a later event reports that.
            if let Err(SendError::TooLong) = self.servers[*index].send_frame(conn, frame) {
                tracing::error!("A message of {len} bytes is too long for connection {}", conn.0);
            }
            return;
        }
        let Some(Client::Connected(client)) = self.clients.get_mut(&conn) else { return };
        if frame.channel != Channel::Request {
            tracing::error!("Cannot send a response or event on client connection {}", conn.0);
            return;
        }
        self.deferred = Some(conn);
        match client.defer_request(frame.id, &frame.body) {
            Err(Error::Again) => {
                self.clients.remove(&conn);
                let why = "its queue was full".to_string();
                self.events.push_back(IpcEvent::Closed { conn, why });
            }
            Err(error @ Error::TooLong { .. }) => tracing::error!("Connection {}: {error}", conn.0),
            // A later event reports that the connection is closed.
            Ok(()) | Err(_) => {}
        }
    }

    /// Sends the consecutive requests for one server together. Corosync would otherwise preempt
    /// the daemon after each of them, and rotate the token for it.
    pub(crate) fn flush_requests(&mut self) {
        let client = self.deferred.take().and_then(|conn| self.clients.get_mut(&conn));
        if let Some(Client::Connected(client)) = client {
            client.flush();
        }
    }

    /// Notifies the clients of the frames that were sent to them in this turn.
    pub(crate) fn notify_clients(&mut self) {
        self.servers.iter_mut().for_each(Server::flush_notifications);
    }

    /// The longest time until [`Ipc::take`] must be called again, even without a wakeup.
    pub(crate) fn next_poll_in(&self) -> Option<Duration> {
        self.servers.iter().filter_map(Server::next_poll_in).min()
    }

    /// Sets libqb's flow control state for a client.
    pub(crate) fn flow_control(&mut self, conn: Conn, level: u8) {
        if let Some(index) = self.accepted.get(&conn) {
            self.servers[*index].set_flow_control(conn, level);
        }
    }

    /// Closes a connection after its queued frames have been sent.
    pub(crate) fn close(&mut self, conn: Conn, why: &str) {
        if let Some(index) = self.accepted.remove(&conn) {
            tracing::debug!("Closing connection {}: {why}", conn.0);
            self.servers[index].close(conn, why);
        }
        self.clients.remove(&conn);
        self.events.retain(|event| event.conn() != conn);
    }

    /// Closes all accepted connections, and waits up to `timeout` for the clients to read what is
    /// queued.
    pub(crate) async fn finish(&mut self, timeout: Duration) {
        for server in &mut self.servers {
            for conn in server.connections().collect::<Vec<_>>() {
                server.close(conn, "the daemon is exiting");
            }
        }
        let closing = async {
            for server in &mut self.servers {
                while server.connections().next().is_some() {
                    server.next_event().await;
                }
            }
        };
        let _ = tokio::time::timeout(timeout, closing).await;
    }
}

impl IpcEvent {
    fn conn(&self) -> Conn {
        match self {
            Self::Accepted { conn, .. }
            | Self::Connected { conn, .. }
            | Self::Frame { conn, .. }
            | Self::Closed { conn, .. }
            | Self::Blocked(conn)
            | Self::Writable(conn) => *conn,
        }
    }
}
