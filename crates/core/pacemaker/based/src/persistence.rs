//! The CIB on disk: the store is told of each change of the configuration, the
//! client whose change it was is answered when it is durable, and while the disk
//! is not well nobody here begins another one.
//!
//! What is on disk never decides what is in force: changes are performed and told
//! in the group's order, whatever the disk does.

use std::collections::{BTreeMap, VecDeque};
use std::path::Path;

use cib::{Call, Cib, Operation, Outcome};
use cib_store::{Change, Durability, Fault, Input, Output as Wanted, Started, Store};
use ha_xml::{Document, Form};
use sansio::edge::{self, Conn, FilesId, Level, Output};
use sansio::{Core, Mono, Now, mutant};
use schema::Version;

use crate::config::Config;
use crate::daemon::execute::{Done, is_about_status};
use crate::daemon::exit;
use crate::request::Request;
use crate::stamp::stamp;
use crate::{Based, level};

/// `cib_rc` of all operations on a CIB that the schema refuses.
const SCHEMA_VALIDATION: i32 = -203;
/// The exit status after which pacemakerd does not respawn the daemon.
const STAY_DOWN: u8 = 100;
const EIO: i32 = 5;

/// Where the CIB's files are, and what is done with them.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Files {
    /// The folder as messages name it.
    pub folder: String,
    /// Whether anything is written there.
    pub writes: bool,
    /// Whether a status that stands in the file is kept.
    pub keep_status: bool,
    /// From the operating system's generator, new for each life.
    pub random: [u8; 16],
}

impl Files {
    /// In a folder, written.
    pub fn written(folder: &Path, random: [u8; 16]) -> Self {
        Self { folder: folder.display().to_string(), writes: true, keep_status: false, random }
    }
}

/// An answer that waits for the disk.
#[derive(Clone, Debug)]
struct Held {
    /// The change that must be durable first.
    change: u64,
    conn: Conn,
    request: Request,
    done: Done,
}

/// A request that waits for a test write before any node executes it.
#[derive(Clone, Debug)]
struct Parked {
    conn: Conn,
    request: Request,
    operation: Operation,
}

/// The store with what waits for it.
#[derive(Clone, Debug)]
pub(crate) struct Disk {
    store: Store,
    /// The CIB is there.
    pub(crate) started: bool,
    /// Changes up to here are durable.
    durable: u64,
    /// What the store has said last.
    state: Durability,
    /// The CIB that is on disk, while later changes are not. None if that is not known.
    on_disk: Option<Document>,
    /// The number of the last change that was found on disk at the start.
    first: u64,
    /// Set if the store had to give up at the start, for example on a read-only file system.
    unwritable: Option<Fault>,
    writes: bool,
    /// In the order of their changes.
    held: VecDeque<Held>,
    /// By the ID of their test write. The store's rate limit and its deadline bound their number.
    parked: BTreeMap<FilesId, Parked>,
    /// The daemon ends with this status when all is written.
    ending: Option<u8>,
}

impl Disk {
    pub(crate) fn new(config: &Config) -> Self {
        let empty = level::of_new_cib(config.newest_schema, config.feature_limit);
        let newest = if empty.has_schema_4_0() { Version::V4_0 } else { Version::V3_10 };
        let empty = Cib::empty(empty, config.newest_schema.min(newest), 0);
        let Files { folder, writes, keep_status, random } = config.files.clone();
        let nothing = empty.document().to_text(Form::UNFORMATTED);
        let store = Store::new(cib_store::Config { folder, writes, keep_status, nothing, random });
        let state = store.durability();
        Self {
            store,
            started: false,
            durable: 0,
            state,
            on_disk: None,
            first: 0,
            unwritable: None,
            writes,
            held: VecDeque::new(),
            parked: BTreeMap::new(),
            ending: None,
        }
    }

    pub(crate) fn poll_timeout(&self) -> Option<Mono> {
        self.store.poll_timeout()
    }

    /// Nobody is there any more to be answered.
    pub(crate) fn forget(&mut self, conn: Conn) {
        self.held.retain(|held| held.conn != conn);
        self.parked.retain(|_, parked| parked.conn != conn);
    }

    fn fault(&self) -> Option<&Fault> {
        match &self.state {
            Durability::Waiting(fault) => Some(fault),
            Durability::Durable => None,
            Durability::Off(_) => self.unwritable.as_ref(),
        }
    }

    fn set_state(&mut self, state: Durability) {
        // After the start, writes are only switched off to protect a file that was edited by hand.
        // That disk is writable, and changes are accepted as upstream accepts them [STO-9].
        if let Durability::Off(why) = &state
            && self.writes
            && self.store.last_change() == self.first
        {
            self.unwritable = Some(Fault { why: why.clone(), errno: EIO });
        }
        self.state = state;
    }
}

impl Based {
    pub(crate) fn disk_input(&mut self, now: Now, input: Input) {
        self.disk.store.handle(now, input);
        self.drain_disk(now);
    }

    /// Whether a deadline of the store's was due.
    pub(crate) fn disk_timeout(&mut self, now: Now) -> bool {
        let is_due = self.disk.poll_timeout().is_some_and(|due| due <= now.mono);
        if is_due {
            self.disk.store.handle_timeout(now);
            self.drain_disk(now);
        }
        is_due
    }

    /// Does what the store wants.
    pub(crate) fn drain_disk(&mut self, now: Now) {
        while let Some(wanted) = self.disk.store.poll_output() {
            match wanted {
                Wanted::Files { id, lane, steps } => {
                    self.out.push(Output::Files { id, lane, steps });
                }
                Wanted::MakeBase { id, job } => self.out.push(Output::Job { id, job }),
                Wanted::Started(started) => self.take_up(now, *started),
                Wanted::Refused(why) => {
                    self.log(Level::Error, why);
                    self.log(Level::Critical, "Cannot start CIB... terminating".into());
                    self.out.push(Output::Exit { code: exit::NO_INPUT });
                }
                Wanted::Durable(change) => {
                    self.disk.durable = change;
                    self.disk.on_disk = None;
                    self.answer_durable();
                }
                Wanted::NotDurable(fault) => self.fail_held(&fault),
                Wanted::Checked { id, fault } => self.checked(now, id, fault.as_ref()),
                Wanted::State(state) => {
                    self.disk.set_state(state);
                    self.refuse_parked();
                }
                Wanted::Log { level, text } => self.log(level, text),
                Wanted::Stopped => {
                    let code = self.disk.ending.unwrap_or(0);
                    self.out.push(Output::Exit { code });
                }
            }
        }
    }

    /// The files are read: the CIB is judged, and the daemon begins.
    fn take_up(&mut self, now: Now, started: Started) {
        let mut cib = Cib::new(started.cib);
        if let Some(why) = cib::too_new(cib.document().root()) {
            // The store writes nothing before it has a verdict.
            let advice = "Its files are unchanged. Install a newer release on this node";
            self.log(Level::Critical, format!("{why}. {advice}"));
            return self.out.push(Output::Exit { code: STAY_DOWN });
        }
        let newest = cib::usable_schema(self.newest_schema, cib.document().root());
        let refusal = cib.validate(newest).err();
        let valid = refusal.is_none();
        if let Some(reason) = refusal.and_then(|outcome| outcome.reason) {
            self.log(Level::Error, format!("CIB does not validate: {reason}"));
        }
        cib.index_ids(self.seed);
        self.cib = cib;
        self.unusable = (!valid).then_some(SCHEMA_VALIDATION);
        self.disk.started = true;
        self.disk.durable = self.disk.store.last_change();
        self.disk.first = self.disk.durable;
        self.disk.store.handle(now, Input::Judged { valid });
        self.start();
    }

    /// The configuration has changed from `before`.
    pub(crate) fn configuration_changed(
        &mut self,
        now: Now,
        before: Document,
        patch: Option<Document>,
    ) {
        let after = self.cib.document().snapshot();
        if self.disk.durable == self.disk.store.last_change() {
            self.disk.on_disk = Some(before.snapshot());
        }
        self.disk.store.change(now, Change { before, after, patch });
        self.drain_disk(now);
    }

    /// [BASED-16] The answer to a client whose change is not durable yet waits
    /// for that; any other goes at once, as do those to the cluster's daemons
    /// [BASED-19].
    pub(crate) fn answer_when_safe(&mut self, now: Now, conn: Conn, request: &Request, done: Done) {
        let change = self.disk.store.last_change();
        let waits = done.stored && change > self.disk.durable && !self.is_daemon(conn);
        let impatient = mutant::active("BASED-16/remove")
            // As if the first answer of the disk were about all that waits.
            || mutant::active("BASED-16/weaken") && !self.disk.held.is_empty();
        if !waits || impatient {
            return self.answer(conn, request, &done);
        }
        if done.unchanged {
            if self.is_satisfied_on_disk(now, request) {
                return self.answer(conn, request, &done);
            }
            if let Some(errno) = self.disk.fault().map(|fault| fault.errno) {
                return self.refuse(conn, request, -errno);
            }
        }
        self.disk.held.push_back(Held { change, conn, request: request.clone(), done });
    }

    /// Whether a request that changed nothing would not change the configuration on disk either.
    /// Its answer then does not depend on the changes that are waiting for the disk.
    fn is_satisfied_on_disk(&self, now: Now, request: &Request) -> bool {
        let (Some(on_disk), Some(operation)) = (&self.disk.on_disk, request.operation()) else {
            return false;
        };
        let outcome = self.try_on(Cib::new(on_disk.snapshot()), now, request, operation);
        outcome.is_ok() && !(outcome.changed && outcome.configuration_changed)
    }

    fn answer_durable(&mut self) {
        let durable = self.disk.durable;
        while let Some(held) = self.disk.held.pop_front_if(|held| held.change <= durable) {
            self.answer(held.conn, &held.request, &held.done);
        }
    }

    /// Answers the clients whose changes took effect before the disk failed.
    fn fail_held(&mut self, fault: &Fault) {
        let held = std::mem::take(&mut self.disk.held);
        if !held.is_empty() {
            let text = format!(
                "Returning an error for {} configuration change(s) that took effect but could not \
                 be saved on this node. They will be saved when the disk is writable again",
                held.len()
            );
            self.log(Level::Warning, text);
        }
        for held in held {
            self.refuse(held.conn, &held.request, -fault.errno);
        }
    }

    /// [BASED-23] Delays a client's configuration change until a test write has shown that the
    /// disk can take it. Returns whether the request was delayed.
    pub(crate) fn park_for_check(
        &mut self,
        now: Now,
        conn: Conn,
        request: &Request,
        operation: Operation,
    ) -> bool {
        let is_exempt = !operation.modifies()
            || is_about_status(request)
            || self.is_for_another_node(request)
            || self.is_daemon(conn);
        if is_exempt || !self.disk.store.wants_check(now) {
            return false;
        }
        let Some(outcome) = self.configuration_change(now, request, operation) else {
            return false;
        };
        let len = outcome.patch.map_or(0, |patch| patch.to_text(Form::UNFORMATTED).len());
        let Some(id) = self.disk.store.check(now, len) else { return false };
        self.disk.parked.insert(id, Parked { conn, request: request.clone(), operation });
        self.drain_disk(now);
        true
    }

    /// Lets a connection's delayed request proceed, so that the client's next request cannot
    /// overtake it.
    pub(crate) fn release_parked(&mut self, now: Now, conn: Conn) {
        let found = self.disk.parked.iter().find(|(_, parked)| parked.conn == conn);
        if let Some(id) = found.map(|(id, _)| *id) {
            self.checked(now, id, None);
        }
    }

    fn checked(&mut self, now: Now, id: FilesId, fault: Option<&Fault>) {
        let Some(Parked { conn, request, operation }) = self.disk.parked.remove(&id) else {
            return;
        };
        match fault {
            Some(fault) => self.refuse_unwritable(conn, &request, fault),
            None => self.dispatch(now, conn, &request, operation),
        }
    }

    /// Refuses all delayed requests if the disk has failed or stopped responding.
    fn refuse_parked(&mut self) {
        let Some(fault) = self.disk.fault().cloned() else { return };
        for parked in std::mem::take(&mut self.disk.parked).into_values() {
            self.refuse_unwritable(parked.conn, &parked.request, &fault);
        }
    }

    fn refuse_unwritable(&mut self, conn: Conn, request: &Request, fault: &Fault) {
        self.log(Level::Error, refusal(request, fault));
        self.refuse(conn, request, -fault.errno);
    }

    fn is_for_another_node(&self, request: &Request) -> bool {
        request.host().is_some_and(|host| !host.eq_ignore_ascii_case(&self.own))
    }

    /// [BASED-19] Who keeps the cluster going does not depend on this node's disk.
    fn is_daemon(&self, conn: Conn) -> bool {
        let is_daemon = self.sessions.get(&conn).is_some_and(|session| session.daemon);
        is_daemon && !mutant::active("BASED-19/remove")
    }

    /// [BASED-18] While the disk is not well, whatever a client of ours asks for
    /// that would change the configuration is refused before anybody else hears
    /// of it. What it would do is found out on a copy, so that it does not depend
    /// on how it is phrased.
    pub(crate) fn refused_for_the_disk(
        &mut self,
        now: Now,
        conn: Conn,
        request: &Request,
        operation: Operation,
    ) -> Option<i32> {
        let fault = self.disk.fault()?;
        if !operation.modifies()
            || self.is_for_another_node(request)
            || self.is_daemon(conn) && !mutant::active("BASED-19/weaken")
            || mutant::active("BASED-18/remove")
        {
            return None;
        }
        let (errno, text) = (fault.errno, refusal(request, fault));
        let by_phrase = mutant::active("BASED-18/weaken") && request.attr("cib_section").is_none();
        if by_phrase || self.configuration_change(now, request, operation).is_none() {
            return None;
        }
        self.log(Level::Notice, text);
        Some(-errno)
    }

    /// What a request would do, if it would change what belongs on disk.
    fn configuration_change(
        &self,
        now: Now,
        request: &Request,
        operation: Operation,
    ) -> Option<Outcome> {
        let outcome = self.try_on(self.cib.clone(), now, request, operation);
        (outcome.is_ok() && outcome.changed && outcome.configuration_changed).then_some(outcome)
    }

    fn try_on(&self, mut copy: Cib, now: Now, request: &Request, operation: Operation) -> Outcome {
        let stamp = stamp(now);
        let groups = self.groups(request.attr("cib_user"));
        let call = self.call(request, operation, request.data(), &stamp);
        copy.perform(&Call { groups: &groups, ..call })
    }

    /// Ends the process when everything is on disk.
    pub(crate) fn exit_when_written(&mut self, now: Now, code: u8) {
        if self.disk.ending.is_some() {
            return;
        }
        self.disk.ending = Some(code);
        self.disk_input(now, Input::Stop);
    }
}

fn refusal(request: &Request, fault: &Fault) -> String {
    let client = request.attr("cib_clientname").unwrap_or("a client");
    format!("{} request from {client} was refused: {}", request.name(), fault.why)
}

/// What the driver brings back from the disk, if it is that.
pub(crate) fn of_disk(
    input: edge::Input<cib_store::BaseText>,
) -> Result<Input, edge::Input<cib_store::BaseText>> {
    Ok(match input {
        edge::Input::FilesDone { id, outcome } => Input::Files { id, outcome },
        edge::Input::JobDone { id, outcome } => Input::BaseMade { id, base: outcome },
        edge::Input::JobFailed { id, why } => Input::BaseFailed { id, why },
        other => return Err(other),
    })
}
