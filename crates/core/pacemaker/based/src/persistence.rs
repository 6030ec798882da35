//! Saves configuration changes, and makes clients wait for the disk.
//!
//! A client's reply is held until its change is durable. While the disk is failing, local clients
//! cannot start new configuration changes, except to promotion scores.
//!
//! The disk never decides what is in effect. Once a change has been broadcast, it is executed and
//! subscribers are notified in delivery order, whatever the disk does.

use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;

use cib::{Cib, Operation, Outcome};
use cib_store::{BaseText, Change, Durability, Fault, Store};
use ha_xml::{Document, Form};
use pcmk_types::codes::{ExitCode, LegacyCode};
use sansio::edge::{Conn, FilesId, Input, Level};
use sansio::{Core, Mono, Now, mutant};

use crate::clients::{ClientRequest, Clients};
use crate::config::{Config, StorageConfig};
use crate::local_cib::LocalCib;
use crate::outbox::{Outbox, Output};
use crate::reply::{Reply, Timing};
use crate::request::Request;
use crate::{level, promotion_score, rc};

const EIO: i32 = 5;
/// [BASED-32] How long the reply to a score update waits for the disk. PAF may set a score for each
/// node within one monitor, whose usual timeout is 10 s.
const SCORE_TIMEOUT: Duration = Duration::from_secs(1);

/// The store, and the requests and replies that wait for it.
pub(crate) struct Persistence {
    store: Store,
    /// Whether the daemon was started with disk writes enabled.
    writes: bool,
    /// Whether the daemon has adopted the CIB from disk.
    is_loaded: bool,
    /// The number of the last change that was on disk at startup.
    loaded_change: u64,
    /// The number of the last change that is durable.
    durable_change: u64,
    /// The CIB as of `durable_change`, while there are later changes. `None` if it is unknown.
    durable_cib: Option<Document>,
    /// The state that the store last reported.
    durability: Durability,
    /// Set if the store had to disable writes at startup, for example on a read-only file system.
    startup_fault: Option<Fault>,
    /// The replies that wait for the disk, in the order of their changes.
    held: VecDeque<HeldReply>,
    /// The last change for which a score update timed out. No other one waits until it is durable.
    overdue_change: u64,
    /// The parked requests: those that wait for a test write, by the ID of that write. The store's
    /// rate limit and its timeout bound their number.
    parked: BTreeMap<FilesId, ClientRequest>,
    /// The daemon exits with this status once the store has written everything.
    exit_code: Option<ExitCode>,
}

/// A reply that waits for the disk.
struct HeldReply {
    /// The change that must be durable first.
    change: u64,
    /// Only score updates have a deadline.
    deadline: Option<Mono>,
    conn: Conn,
    request: Request,
    reply: Reply,
}

/// An output of the store that the daemon must act on.
pub(crate) enum StoreEvent {
    /// The CIB has been read from disk. The daemon validates it and calls
    /// [`Persistence::on_validated`].
    Loaded(Document),
    /// The test write for a parked request has succeeded, so the request can proceed.
    Released(ClientRequest),
}

impl Persistence {
    /// Creates the store, which requests its files immediately; see [`Persistence::poll_event`].
    pub(crate) fn new(config: &Config) -> Self {
        let feature_set = level::of_new_cib(config.newest_schema, config.feature_limit);
        let schema = level::schema_of_new_cib(config.newest_schema, feature_set);
        let empty_cib = Cib::empty(feature_set, schema, 0);
        let StorageConfig { directory, writes, keep_status, random } = config.files.clone();
        let store = Store::new(cib_store::Config {
            directory,
            writes,
            keep_status,
            empty_cib: empty_cib.document().to_text(Form::UNFORMATTED),
            random,
        });
        Self {
            durability: store.durability(),
            store,
            writes,
            is_loaded: false,
            loaded_change: 0,
            durable_change: 0,
            durable_cib: None,
            startup_fault: None,
            held: VecDeque::new(),
            overdue_change: 0,
            parked: BTreeMap::new(),
            exit_code: None,
        }
    }

    pub(crate) fn is_loaded(&self) -> bool {
        self.is_loaded
    }

    /// Consumes an input that belongs to the store, and returns any other.
    pub(crate) fn take_input(
        &mut self,
        now: Now,
        input: Input<BaseText>,
    ) -> Option<Input<BaseText>> {
        let input = match input {
            Input::FilesDone { id, outcome } => cib_store::Input::FilesDone { id, outcome },
            Input::JobDone { id, outcome } => cib_store::Input::BaseMade { id, base: outcome },
            Input::JobFailed { id, why } => cib_store::Input::BaseFailed { id, why },
            other => return Some(other),
        };
        self.store.handle(now, input);
        None
    }

    pub(crate) fn poll_timeout(&self) -> Option<Mono> {
        let deadline = self.held.iter().find_map(|held| held.deadline);
        deadline.into_iter().chain(self.store.poll_timeout()).min()
    }

    pub(crate) fn handle_timeout(&mut self, now: Now, clients: &mut Clients, out: &mut Outbox) {
        let is_due = |held: &HeldReply| held.deadline.is_some_and(|at| at <= now.mono);
        let index = self.held.iter().position(is_due);
        if let Some(held) = index.and_then(|index| self.held.remove(index)) {
            self.overdue_change = held.change;
            time_out_score(&held, clients, out);
        } else {
            self.store.handle_timeout(now);
        }
    }

    /// Handles the store's outputs, up to the next one that the daemon must act on. The daemon
    /// calls this until it returns `None` after each call that passes something to the store.
    pub(crate) fn poll_event(
        &mut self,
        clients: &mut Clients,
        out: &mut Outbox,
    ) -> Option<StoreEvent> {
        use cib_store::Output as StoreOutput;
        loop {
            match self.store.poll_output()? {
                StoreOutput::Files { id, lane, steps } => {
                    out.push(Output::Files { id, lane, steps });
                }
                StoreOutput::MakeBase { id, job } => out.push(Output::Job { id, job }),
                StoreOutput::Log { level, text } => out.log(level, text),
                StoreOutput::Loaded(loaded) => return Some(StoreEvent::Loaded(loaded.cib)),
                StoreOutput::LoadFailed(reason) => {
                    out.log(Level::Error, reason);
                    out.log(Level::Critical, "Cannot start CIB... terminating");
                    out.push(Output::Exit { code: ExitCode::NOINPUT.status() });
                }
                // A store that has disabled its writes reports every change as durable.
                StoreOutput::Durable(_) if self.startup_fault.is_some() => {}
                StoreOutput::Durable(change) => self.on_durable(change, clients, out),
                StoreOutput::NotDurable(fault) => self.fail_held(&fault, clients, out),
                StoreOutput::TestWriteDone { id, fault } => {
                    match (self.parked.remove(&id), fault) {
                        (Some(parked), None) => return Some(StoreEvent::Released(parked)),
                        (Some(parked), Some(fault)) => refuse_parked(&parked, &fault, clients, out),
                        (None, _) => {}
                    }
                }
                StoreOutput::State(durability) => self.set_durability(durability, clients, out),
                StoreOutput::Stopped => {
                    out.push(Output::Exit { code: self.exit_code.map_or(0, ExitCode::status) });
                }
            }
        }
    }

    /// Passes on whether the loaded CIB is valid. The store writes nothing before this.
    pub(crate) fn on_validated(&mut self, now: Now, valid: bool) {
        self.is_loaded = true;
        self.loaded_change = self.store.last_change();
        self.durable_change = self.loaded_change;
        self.store.handle(now, cib_store::Input::Validated { valid });
    }

    /// Passes a configuration change to the store.
    pub(crate) fn save(&mut self, now: Now, change: Change) {
        if self.durable_change == self.store.last_change() {
            self.durable_cib = Some(change.before.snapshot());
        }
        self.store.change(now, change);
    }

    /// Makes the daemon exit once everything is on disk. The first exit status wins.
    pub(crate) fn exit_when_saved(&mut self, now: Now, code: ExitCode) {
        if self.exit_code.is_none() {
            self.exit_code = Some(code);
            self.store.handle(now, cib_store::Input::Stop);
        }
    }

    /// Drops the replies and requests of a client that has disconnected.
    pub(crate) fn remove_client(&mut self, conn: Conn) {
        self.held.retain(|held| held.conn != conn);
        self.parked.retain(|_, parked| parked.conn != conn);
    }

    /// [BASED-18] While the disk is failing, refuses a client's request that would change the
    /// configuration, before any other node receives it.
    pub(crate) fn refuse_if_unwritable(
        &self,
        now: Now,
        call: &ClientRequest,
        local_name: &str,
        cib: &LocalCib,
        clients: &Clients,
        out: &mut Outbox,
    ) -> Result<(), LegacyCode> {
        let ClientRequest { conn, request, operation } = call;
        let Some(fault) = self.fault() else { return Ok(()) };
        if !operation.modifies()
            || request.is_for_other_node(local_name)
            || is_exempt_daemon(*conn, clients) && !mutant::active("BASED-19/weaken")
            || mutant::active("BASED-18/remove")
        {
            return Ok(());
        }
        // Executing the request on a copy makes the result independent of the request's form.
        let trusts_form =
            mutant::active("BASED-18/weaken") && request.attr("cib_section").is_none();
        if trusts_form || refusable_change(now, request, *operation, cib).is_none() {
            return Ok(());
        }
        out.log(Level::Notice, refusal_text(request, fault));
        Err(rc::from_errno(fault.errno))
    }

    /// [BASED-23] Delays a client's configuration change until a test write has shown that the
    /// disk can take it. Returns whether the request was delayed.
    pub(crate) fn park_for_test_write(
        &mut self,
        now: Now,
        call: &ClientRequest,
        local_name: &str,
        cib: &LocalCib,
        clients: &Clients,
    ) -> bool {
        let ClientRequest { conn, request, operation } = call;
        debug_assert!(
            self.parked.values().all(|parked| parked.conn != *conn),
            "a client's request would overtake its previous one"
        );
        let is_exempt = !operation.modifies()
            || request.is_for_status()
            || request.is_for_other_node(local_name)
            || is_exempt_daemon(*conn, clients);
        if is_exempt || !self.store.wants_test_write(now) {
            return false;
        }
        let Some(outcome) = refusable_change(now, request, *operation, cib) else {
            return false;
        };
        let len = outcome.patch.map_or(0, |patch| patch.to_text(Form::UNFORMATTED).len());
        let Some(id) = self.store.test_write(now, len) else { return false };
        self.parked.insert(id, call.clone());
        true
    }

    /// Takes a connection's parked request without waiting for its test write any longer.
    pub(crate) fn take_parked(&mut self, conn: Conn) -> Option<ClientRequest> {
        let (&id, _) = self.parked.iter().find(|(_, parked)| parked.conn == conn)?;
        self.parked.remove(&id)
    }

    /// [BASED-16] Holds a reply that depends on a change that is not durable yet. Otherwise returns
    /// the reply to send immediately.
    #[must_use]
    pub(crate) fn hold_until_durable(
        &mut self,
        now: Now,
        conn: Conn,
        request: &Request,
        reply: Reply,
        cib: &LocalCib,
        clients: &Clients,
    ) -> Option<Reply> {
        let change = self.store.last_change();
        let must_wait = matches!(reply.timing(), Timing::AfterSave | Timing::AfterEarlierSaves)
            && change > self.durable_change
            && !is_exempt_daemon(conn, clients);
        let skips_wait = mutant::active("BASED-16/remove")
            // This mutant wrongly assumes that the sync in flight also covers the changes that
            // followed it.
            || mutant::active("BASED-16/weaken") && !self.held.is_empty();
        if !must_wait || skips_wait {
            return Some(reply);
        }
        let is_unchanged = reply.timing() == Timing::AfterEarlierSaves;
        if is_unchanged && self.is_satisfied_on_disk(now, request, cib) {
            return Some(reply);
        }
        let mut deadline = None;
        if promotion_score::is_update(request) {
            if self.fault().is_some() || self.overdue_change > self.durable_change {
                return Some(Reply::new(rc::ETIME));
            }
            deadline = Some(now.mono + SCORE_TIMEOUT);
        } else if let Some(fault) = self.fault()
            && (is_unchanged || self.startup_fault.is_some())
        {
            return Some(Reply::new(rc::from_errno(fault.errno)));
        }
        debug_assert!(self.held.back().is_none_or(|last| last.change <= change));
        self.held.push_back(HeldReply { change, deadline, conn, request: request.clone(), reply });
        None
    }

    /// Whether a request that changed nothing would not change the configuration on disk either.
    /// Its reply then does not depend on the changes that are waiting for the disk.
    fn is_satisfied_on_disk(&self, now: Now, request: &Request, cib: &LocalCib) -> bool {
        let (Some(durable_cib), Some(operation)) = (&self.durable_cib, request.operation()) else {
            return false;
        };
        let mut copy = Cib::new(durable_cib.snapshot());
        let outcome = cib.simulate(&mut copy, now, request, operation, request.data());
        outcome.is_ok() && !(outcome.changed && outcome.configuration_changed)
    }

    fn on_durable(&mut self, change: u64, clients: &mut Clients, out: &mut Outbox) {
        debug_assert!(self.durable_change < change && change <= self.store.last_change());
        self.durable_change = change;
        self.durable_cib = None;
        while let Some(held) = self.held.pop_front_if(|held| held.change <= change) {
            clients.reply(held.conn, &held.request, &held.reply, out);
        }
    }

    /// Returns the disk's error to the clients whose changes took effect before it failed.
    fn fail_held(&mut self, fault: &Fault, clients: &mut Clients, out: &mut Outbox) {
        if !self.held.is_empty() {
            let text = format!(
                "Returning an error for {} configuration change(s) that took effect but could not \
                 be saved on this node. They will be saved when the disk is writable again",
                self.held.len()
            );
            out.log(Level::Warning, text);
        }
        for held in self.held.drain(..) {
            let code =
                if held.deadline.is_some() { rc::ETIME } else { rc::from_errno(fault.errno) };
            clients.refuse(held.conn, &held.request, code, out);
        }
    }

    /// Records the store's state. If the disk has failed, all parked requests are refused.
    fn set_durability(&mut self, durability: Durability, clients: &mut Clients, out: &mut Outbox) {
        // After startup, writes are only disabled to protect a file that was edited by hand. That
        // disk is writable, and changes are accepted as upstream accepts them [STO-9].
        if let Durability::Disabled(reason) = &durability
            && self.writes
            && self.store.last_change() == self.loaded_change
        {
            self.startup_fault = Some(Fault { reason: reason.clone(), errno: EIO });
        }
        self.durability = durability;
        let Some(fault) = self.fault().cloned() else { return };
        for parked in std::mem::take(&mut self.parked).into_values() {
            refuse_parked(&parked, &fault, clients, out);
        }
    }

    /// The reason why clients cannot change the configuration, if there is one.
    fn fault(&self) -> Option<&Fault> {
        match &self.durability {
            Durability::Failing(fault) => Some(fault),
            Durability::Durable => None,
            Durability::Disabled(_) => self.startup_fault.as_ref(),
        }
    }
}

/// [BASED-19] Whether a client is a cluster daemon, which never waits for the disk and is never
/// refused because of it. A controller would take its node out of the cluster if its updates failed
/// or got no reply.
fn is_exempt_daemon(conn: Conn, clients: &Clients) -> bool {
    clients.is_daemon(conn) && !mutant::active("BASED-19/remove")
}

/// Simulates a request, and returns its outcome if it would change what is stored on disk.
/// [BASED-32] An update of promotion scores alone does not count.
fn refusable_change(
    now: Now,
    request: &Request,
    operation: Operation,
    cib: &LocalCib,
) -> Option<Outcome> {
    let mut copy = cib.get().clone();
    let outcome = cib.simulate(&mut copy, now, request, operation, request.data());
    let is_stored = outcome.is_ok() && outcome.changed && outcome.configuration_changed;
    let is_exempt = promotion_score::is_update(request)
        && promotion_score::is_only_difference(cib.document(), copy.document());
    (is_stored && !is_exempt).then_some(outcome)
}

fn time_out_score(held: &HeldReply, clients: &mut Clients, out: &mut Outbox) {
    let text = format!(
        "A promotion score is in effect, but this node's disk has not saved it within {} s. \
         Score updates return a timeout until it is saved",
        SCORE_TIMEOUT.as_secs()
    );
    out.log(Level::Warning, text);
    clients.refuse(held.conn, &held.request, rc::ETIME, out);
}

fn refuse_parked(parked: &ClientRequest, fault: &Fault, clients: &mut Clients, out: &mut Outbox) {
    out.log(Level::Error, refusal_text(&parked.request, fault));
    clients.refuse(parked.conn, &parked.request, rc::from_errno(fault.errno), out);
}

fn refusal_text(request: &Request, fault: &Fault) -> String {
    let client = request.attr("cib_clientname").unwrap_or("a client");
    format!("{} request from {client} was refused: {}", request.operation_name(), fault.reason)
}
