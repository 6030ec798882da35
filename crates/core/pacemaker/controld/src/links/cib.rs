//! The client of the CIB manager: requests, each with what its answer is for, and
//! news of changes.

use std::collections::BTreeMap;
use std::fmt;
use std::time::Duration;

use cib::{CallOptions, Operation};
use crm_ipc::Codec;
use ha_types::codes::ReturnCode;
use ha_xml::{Document, Form, NodeRef};
use sansio::edge::{Channel, Frame, Level, Output};
use sansio::{Mono, Now, mutant};

use crate::Controller;
use crate::daemon::Timer;
use crate::line::{Line, QUICK_ATTEMPTS, Stage};
use crate::news::is_accepted;
use crate::note::{add, element};

const SERVICE: &str = "cib_shm";
/// Tries to connect before the start is given up.
const ATTEMPTS: u32 = QUICK_ATTEMPTS + 30;
/// How long an answer may take at least, and for each node more.
const PATIENCE: Duration = Duration::from_secs(30);
const PATIENCE_FOR_EACH: Duration = Duration::from_secs(10);
const ETIME: i32 = -62;

/// What an answer of the CIB manager is for.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Purpose {
    /// The cluster's feature set.
    Level,
    /// Options and alerts.
    Options,
    /// The nodes that would have to speak a higher feature set.
    Followers,
    /// The higher feature set.
    Raised,
    /// The version of our CIB, for the round of joining with this number.
    Generation(String),
    /// The nodes, for the state in which this one is to join.
    Standby,
    /// The CIB for the scheduler.
    Input,
    /// The CIB with which the scheduler was lost.
    Wreck,
    /// What the last DC expected of each node.
    Expectations,
    /// The best CIB goes from this node to all.
    Sync(String),
    /// The history of a node that has joined.
    History(String),
    /// One of the local resources' requests.
    Resource(u64),
    /// Nodes with a name that is another's now.
    Conflicts,
    /// Something without which we cannot go on: what.
    Essential(&'static str),
    /// Something that is only logged when it fails: what.
    Change(String),
}

impl fmt::Display for Purpose {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Level => f.write_str("Query of the feature set"),
            Self::Options => f.write_str("Query of the cluster options"),
            Self::Followers => f.write_str("Query of the nodes before raising the feature set"),
            Self::Raised => f.write_str("Update of the feature set"),
            Self::Generation(join) => write!(f, "Query of the CIB version for join-{join}"),
            Self::Standby => f.write_str("Query of the local node's standby attribute"),
            Self::Input => f.write_str("Query of the scheduler input"),
            Self::Wreck => f.write_str("Query of the CIB after the scheduler disconnected"),
            Self::Expectations => f.write_str("Query of the expected node states"),
            Self::Sync(from) => write!(f, "Sync of the CIB from {from}"),
            Self::History(node) => write!(f, "Update of the resource history of {node}"),
            Self::Resource(id) => write!(f, "Resource history request {id}"),
            Self::Conflicts => f.write_str("Query for conflicting node names"),
            Self::Essential(what) => f.write_str(what),
            Self::Change(what) => f.write_str(what),
        }
    }
}

/// A request.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Ask<'a> {
    pub(crate) operation: Operation,
    pub(crate) host: Option<&'a str>,
    pub(crate) section: Option<&'a str>,
    pub(crate) data: Option<NodeRef<'a>>,
    pub(crate) options: CallOptions,
    pub(crate) user: Option<&'a str>,
}

impl<'a> Ask<'a> {
    pub(crate) fn new(operation: Operation) -> Self {
        let options = CallOptions::NONE;
        Self { operation, host: None, section: None, data: None, options, user: None }
    }

    /// A change of a section by what is in `data`, which may be new.
    pub(crate) fn modify(section: &'a str, data: &'a Document) -> Self {
        let options = CallOptions::SCOPE_LOCAL.with(CallOptions::CAN_CREATE);
        let data = Some(data.root());
        Self { section: Some(section), data, options, ..Self::new(Operation::Modify) }
    }

    /// The deletion of all that an expression finds.
    pub(crate) fn delete(xpath: &'a str) -> Self {
        let options = CallOptions::XPATH.with(CallOptions::MULTIPLE).with(CallOptions::SCOPE_LOCAL);
        Self { section: Some(xpath), options, ..Self::new(Operation::Delete) }
    }

    fn text(self, token: &str, call: i32) -> String {
        let (call, options) = (call.to_string(), self.options.0.to_string());
        let mut message = element("cib_command", &[("t", "cib")]);
        let root = message.root().id();
        for (name, value) in [
            ("cib_async_id", Some(token)),
            ("cib_op", Some(self.operation.name())),
            ("cib_host", self.host),
            ("cib_section", self.section),
            ("cib_callid", Some(call.as_str())),
            ("cib_user", self.user),
            ("cib_callopt", Some(options.as_str())),
        ] {
            if let Some(value) = value {
                crate::note::set(&mut message, root, name, value);
            }
        }
        let mut text = message.to_text(Form::UNFORMATTED);
        if let Some(data) = self.data {
            // Written once, never copied as a tree.
            text.truncate(text.len() - "/>".len());
            text.push_str("><cib_calldata>");
            data.write(Form::UNFORMATTED, &mut text);
            text.push_str("</cib_calldata></cib_command>");
        }
        text
    }
}

/// Requests that are carried out together, or none of them.
pub(crate) fn transaction(asks: &[Ask<'_>]) -> Document {
    let mut all = element("cib_transaction", &[]);
    let root = all.root().id();
    for ask in asks {
        let options = ask.options.with(CallOptions::TRANSACTION).0.to_string();
        let head = [("cib_op", ask.operation.name()), ("cib_callopt", &options)];
        let request = add(&mut all, root, "cib_command", &head);
        if let Some(section) = ask.section {
            crate::note::set(&mut all, request, "cib_section", section);
        }
        if let Some(data) = ask.data {
            let wrapper = add(&mut all, request, "cib_calldata", &[]);
            // What comes from a message can stand in one.
            let _ = all.insert_copy(wrapper, None, data);
        }
    }
    all
}

/// See the module's header.
#[derive(Clone, Debug)]
pub(crate) struct Manager {
    pub(crate) line: Line,
    token: String,
    /// Requests for news that are not acknowledged yet.
    subscribing: u32,
    /// It says when the whole CIB was replaced.
    pub(crate) tells_refreshes: bool,
    /// What waits for an answer, and until when.
    asked: BTreeMap<i32, (Purpose, Mono)>,
    last_call: i32,
}

impl Manager {
    pub(crate) fn new(codec: Codec) -> Self {
        Self {
            line: Line::new(codec),
            token: String::new(),
            subscribing: 0,
            tells_refreshes: false,
            asked: BTreeMap::new(),
            last_call: 0,
        }
    }

    /// When the first answer is given up.
    pub(crate) fn deadline(&self) -> Option<Mono> {
        self.asked.values().map(|(_, until)| *until).min()
    }

    /// Whether changes of ours are not answered yet. What the scheduler would read
    /// now might not have them.
    pub(crate) fn has_changes_under_way(&self) -> bool {
        let changes = |purpose: &Purpose| match purpose {
            Purpose::Level
            | Purpose::Options
            | Purpose::Generation(_)
            | Purpose::Standby
            | Purpose::Input
            | Purpose::Wreck
            | Purpose::Followers
            | Purpose::Conflicts => false,
            // It says who must be fenced: as good as a change.
            Purpose::Expectations
            | Purpose::Sync(_)
            | Purpose::Raised
            | Purpose::History(_)
            | Purpose::Resource(_)
            | Purpose::Essential(_)
            | Purpose::Change(_) => true,
        };
        self.asked.values().any(|(purpose, _)| changes(purpose))
    }
}

impl Controller {
    pub(crate) fn connect_manager(&mut self) {
        let conn = self.new_conn();
        self.manager.line.connecting(conn);
        self.out.push(Output::Connect { conn, service: SERVICE.into() });
    }

    pub(crate) fn manager_connected(&mut self) {
        self.manager.line.stage = Stage::SigningOn;
        // What the last manager has not acknowledged, this one does not owe.
        self.manager.subscribing = 0;
        let options = CallOptions::SYNC_CALL.0.to_string();
        let hello = element(
            "cib_command",
            &[
                ("t", "cib"),
                ("cib_op", "register"),
                ("cib_clientname", "crmd"),
                ("cib_callopt", &options),
            ],
        );
        self.tell_manager(true, &hello.to_text(Form::UNFORMATTED));
    }

    fn tell_manager(&mut self, answered: bool, text: &str) -> bool {
        let conn = self.manager.line.conn();
        match self.manager.line.request(answered, text.as_bytes()) {
            Ok((_, frame)) => {
                self.out.push(Output::Frame { conn, frame });
                true
            }
            Err(why) => {
                self.log(
                    Level::Error,
                    format!("Could not send a request to the CIB manager: {why}"),
                );
                false
            }
        }
    }

    /// [CTRL-32] The connection is gone, or could not be made.
    pub(crate) fn manager_closed(&mut self, now: Now, why: &str) {
        let was_ready = self.manager.line.is_ready();
        self.manager.line.stage = Stage::Off;
        self.manager.asked.clear();
        if self.is_over() {
            return;
        }
        if was_ready && !mutant::active("CTRL-32/weaken") {
            let text = format!("Lost connection to the CIB manager, shutting down: {why}");
            return self.fail(now, Level::Critical, text);
        }
        let attempts = self.manager.line.attempts;
        if attempts >= ATTEMPTS {
            let text = format!("Could not complete CIB registration {attempts} times: {why}");
            return self.fail(now, Level::Error, text);
        }
        let text = format!("Couldn't complete CIB registration {attempts} times, retrying");
        self.log(if attempts > QUICK_ATTEMPTS + 3 { Level::Warning } else { Level::Info }, text);
        self.timers.arm(Timer::Manager, now.mono + self.manager.line.retry_delay());
    }

    /// Asks the CIB manager; the answer comes back with its purpose.
    pub(crate) fn ask(&mut self, now: Now, ask: Ask<'_>, purpose: Purpose) -> i32 {
        let manager = &mut self.manager;
        manager.last_call = manager.last_call.checked_add(1).unwrap_or(1);
        let call = manager.last_call;
        let text = ask.text(&manager.token, call);
        if !manager.line.is_ready() {
            let operation = ask.operation.name();
            let text = format!(
                "Not connected to the CIB manager, skipping {operation} request: {purpose}"
            );
            self.log(Level::Info, text);
            return call;
        }
        let nodes = u32::try_from(self.cluster.peers().active()).unwrap_or(u32::MAX);
        let patience = PATIENCE.max(PATIENCE_FOR_EACH * nodes.saturating_add(1).min(1000));
        // What cannot be sent fails at once: nobody must go on as if it were written.
        let until = if self.tell_manager(false, &text) { now.mono + patience } else { now.mono };
        self.manager.asked.insert(call, (purpose, until));
        call
    }

    /// Changes something and logs it if that fails.
    pub(crate) fn change(&mut self, now: Now, ask: Ask<'_>, what: impl Into<String>) {
        self.ask(now, ask, Purpose::Change(what.into()));
    }

    /// A message of the CIB manager.
    pub(crate) fn manager_said(&mut self, now: Now, frame: &Frame) {
        let (_, message) = match self.manager.line.read(frame) {
            Ok(read) => read,
            Err(why) => {
                let text = format!("Dropping invalid message from the CIB manager: {why}");
                return self.log(Level::Error, text);
            }
        };
        let root = message.root();
        if frame.channel == Channel::Response {
            return self.manager_responded(now, root);
        }
        if root.attr("t") == Some("cib_notify") {
            return self.cib_changed(now, root);
        }
        let number = |name: &str| root.attr(name).and_then(|text| text.trim().parse::<i32>().ok());
        let Some(call) = number("cib_callid") else { return };
        let Some((purpose, _)) = self.manager.asked.remove(&call) else { return };
        // "The patch did not fit, the whole was fetched" is no failure.
        let resync = ReturnCode::DIFF_RESYNC.legacy().0;
        let rc = number("cib_rc").filter(|rc| *rc != resync).unwrap_or(0);
        let output = root.child("cib_calldata").and_then(|data| data.elements().next());
        self.answered(now, call, purpose, rc, output);
    }

    fn manager_responded(&mut self, now: Now, root: NodeRef<'_>) {
        match self.manager.line.stage {
            Stage::SigningOn if self.manager.subscribing > 0 => {
                self.manager.subscribing -= 1;
                // The last one asked for is that of refreshes.
                self.manager.tells_refreshes = is_accepted(root);
                if self.manager.subscribing == 0 {
                    self.manager.line.ready();
                    self.manager_ready(now);
                }
            }
            Stage::SigningOn => match root.attr("cib_clientid") {
                Some(token) => {
                    self.manager.token = token.to_owned();
                    self.subscribe();
                }
                None => {
                    let (conn, why) =
                        (self.manager.line.conn(), "the CIB manager rejected the registration");
                    self.out.push(Output::Close { conn, why: why.into() });
                    self.manager_closed(now, why);
                }
            },
            Stage::Off | Stage::Connecting | Stage::Ready => {}
        }
    }

    /// `cib_refresh_notify` is known up to 2.1.8 alone: from then on the news of a
    /// change says whose it is.
    fn subscribe(&mut self) {
        for kind in ["cib_diff_notify", "cib_refresh_notify"] {
            let wanted = element(
                "cib-callback",
                &[
                    ("cib_op", "cib_notify"),
                    ("cib_notify_type", kind),
                    ("cib_notify_activate", "1"),
                ],
            );
            self.manager.subscribing += 1;
            self.tell_manager(true, &wanted.to_text(Form::UNFORMATTED));
        }
    }

    /// Answers that did not come in time are failures.
    pub(crate) fn manager_is_late(&mut self, now: Now) {
        let late = |(_, (_, until)): &(&i32, &(Purpose, Mono))| *until <= now.mono;
        let call = self.manager.asked.iter().find(late).map(|(call, _)| *call);
        if let Some(call) = call
            && let Some((purpose, _)) = self.manager.asked.remove(&call)
        {
            self.log(Level::Error, format!("Request to the CIB manager timed out: {purpose}"));
            self.answered(now, call, purpose, ETIME, None);
        }
    }

    fn answered(
        &mut self,
        now: Now,
        call: i32,
        purpose: Purpose,
        rc: i32,
        output: Option<NodeRef<'_>>,
    ) {
        let why = || ha_types::codes::LegacyCode(rc).text();
        match purpose {
            Purpose::Level => self.level_read(now, output),
            Purpose::Options => self.options_read(now, rc, output),
            Purpose::Followers => self.followers_read(now, rc, output),
            Purpose::Raised => self.raised(now, rc),
            Purpose::Generation(join) => self.generation_read(now, call, &join, rc, output),
            Purpose::Standby => self.round.standby = output.and_then(|all| self.standby_in(all)),
            Purpose::Input => self.input_read(now, call, rc, output),
            Purpose::Expectations => self.expectations_found(output),
            Purpose::Wreck => self.wreck_read(output),
            Purpose::Sync(from) => self.synced(now, &from, rc),
            Purpose::History(node) => self.history_written(now, &node, rc),
            Purpose::Resource(id) => {
                if let Some(resources) = &mut self.resources {
                    resources.cib_answered(now, id, rc);
                }
            }
            Purpose::Conflicts => self.conflicts_found(now, output),
            Purpose::Essential(what) if rc < 0 => {
                let text = format!("{what} failed: {}", why());
                self.fail(now, Level::Error, text);
            }
            Purpose::Change(what) if rc < 0 => {
                self.log(Level::Warning, format!("{what} failed: {}", why()));
            }
            Purpose::Essential(_) | Purpose::Change(_) => {}
        }
        self.cib_is_quiet(now);
    }
}
