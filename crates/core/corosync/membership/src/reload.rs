//! Reading the configuration again: asked for by a node or by SIGHUP, read by
//! the driver off the loop, judged and applied here.

mod vote;

use std::time::Duration;

use corosync_conf::Config;
use corosync_conf::reload::{Change, Plan, RefusedReload, keep_sockets, plan};
use corosync_proto::Status;
use sansio::cluster::Node;
use sansio::edge::{Conn, Level, Output};
use sansio::{Core, Mono, Now};
use services::cfg::ballot::Round;
use services::cmap::Value;

use crate::{Membership, Reading, log_lines};

/// What a tool waits for: 1 while a reload is under way.
const IN_PROGRESS: [&str; 2] =
    ["config.totemconfig_reload_in_progress", "config.reload_in_progress"];
/// How the last reload ended, as clients are told; none has been before it is there.
const STATUS: &str = "config.reload_status";
/// Why the last vote on a reload has failed. The reply to the client has no room for it.
const ERROR: &str = "config.reload_error";
/// How often the files are read for a node that is not listed.
const LOOKUP_INTERVAL: Duration = Duration::from_secs(2);
const UNLISTED_LOG_INTERVAL: Duration = Duration::from_secs(60);

#[derive(Clone, Debug, Default)]
pub(crate) struct Reloads {
    is_voter: bool,
    /// What the driver is reading the files for.
    current: Option<Request>,
    /// What has been requested since, and may need newer files.
    next: Option<Request>,
    electorate: vote::Electorate,
    vote: Option<vote::Vote>,
    next_lookup: Mono,
    next_unlisted_log: Mono,
}

impl Reloads {
    pub(crate) fn new(is_voter: bool) -> Self {
        Self { is_voter, ..Self::default() }
    }
}

/// The reasons for one reading of the files.
#[derive(Clone, Debug, Default)]
struct Request {
    /// This node applies the files without a vote.
    is_local: bool,
    askers: Vec<Conn>,
    /// This node votes with the files.
    round: Option<Round>,
    /// This node applies the files if they list this node.
    unlisted: Option<Node>,
}

/// A configuration that this node can apply.
struct Prepared {
    config: Config,
    plan: Plan,
    /// The log line about an ignored transport.
    transport: Option<String>,
    key_fingerprint: u64,
}

impl Membership {
    /// Reloads this node alone.
    pub(crate) fn reload(&mut self, asker: Option<Conn>) {
        let askers = asker.into_iter().collect();
        self.request_files(Request { is_local: true, askers, ..Request::default() });
    }

    /// [CONF-23] The file may have reached this node only after the reload that added a node.
    pub(crate) fn on_unlisted(&mut self, now: Now, node: Node, named_by: Node) {
        if self.reloads.next_unlisted_log <= now.mono {
            self.reloads.next_unlisted_log = now.mono + UNLISTED_LOG_INTERVAL;
            let text = format!(
                "Node {} wants a ring with node {}, which is not in this node's nodelist. Copy \
                 the current corosync.conf to this node",
                named_by.0, node.0
            );
            self.log("TOTEM", Level::Warning, text);
        }
        if self.reloads.next_lookup <= now.mono {
            self.reloads.next_lookup = now.mono + LOOKUP_INTERVAL;
            self.request_files(Request { unlisted: Some(node), ..Request::default() });
        }
    }

    fn request_files(&mut self, request: Request) {
        self.expect_key_change();
        let next = self.reloads.next.get_or_insert_default();
        next.is_local |= request.is_local;
        next.askers.extend(request.askers);
        next.round = request.round.or(next.round);
        next.unlisted = request.unlisted.or(next.unlisted);
        self.begin_reading();
    }

    /// The driver keeps only the key that it has read last, so no reading may follow a ballot.
    fn begin_reading(&mut self) {
        let Reloads { current, next, vote, .. } = &mut self.reloads;
        if current.is_none() && next.is_some() && !vote.as_ref().is_some_and(vote::Vote::is_cast) {
            *current = next.take();
            self.out.push_back(Output::ReadConfig);
        }
    }

    fn read_next(&mut self, now: Now) {
        self.begin_reading();
        if self.reloads.current.is_none() && self.reloads.vote.is_none() {
            self.resume_key_change(now);
        }
    }

    pub(crate) fn config_read(&mut self, now: Now, read: Result<Vec<u8>, String>) {
        let Some(request) = self.reloads.current.take() else { return };
        if self.is_voting_in(request.round) {
            self.cast(now, request.askers, read);
        } else if request.is_local {
            self.conclude_reload(now, request.askers, Some(read), None);
        } else if let Some(node) = request.unlisted.filter(|node| self.only_adds(&read, *node)) {
            let text = format!("Reloading, because corosync.conf now lists node {}", node.0);
            self.log("CFG", Level::Notice, text);
            self.conclude_reload(now, Vec::new(), Some(read), None);
        }
        self.read_next(now);
    }

    /// Whether the files list a node, and keep the key, the nodes and the links that are in use.
    fn only_adds(&mut self, read: &Result<Vec<u8>, String>, node: Node) -> bool {
        self.prepare(read.clone()).is_ok_and(|Prepared { plan, .. }| {
            plan.joined.iter().any(|(_, member)| member.node == node)
                && plan.left.is_empty()
                && !plan.changes_protection
        })
    }

    /// Applies the files, if there are any, and answers the clients. `failure` is that of the vote.
    fn conclude_reload(
        &mut self,
        now: Now,
        askers: Vec<Conn>,
        read: Option<Result<Vec<u8>, String>>,
        failure: Option<(Status, String)>,
    ) {
        IN_PROGRESS.iter().for_each(|key| self.map.set(key, Value::U8(1)));
        let mut status = Status::Ok;
        match read.map(|read| self.prepare(read)) {
            Some(Ok(prepared)) => self.apply(now, prepared),
            Some(Err(why)) => {
                self.log("CFG", Level::Error, why);
                status = Status::InvalidParam;
            }
            None => {}
        }
        if let Some((of_vote, why)) = failure {
            status = of_vote;
            self.map.set(ERROR, Value::text(&why));
            self.log(
                "CFG",
                if status == Status::TryAgain { Level::Warning } else { Level::Error },
                why,
            );
        } else {
            // The key exists only after a failure.
            let _ = self.map.store.delete(ERROR);
        }
        self.map.set(STATUS, Value::I32(status.code()));
        IN_PROGRESS.iter().for_each(|key| self.map.set(key, Value::U8(0)));
        for asker in askers {
            self.services.handle(now, services::Input::Reloaded { asker, status });
        }
    }

    /// Makes every check, so that applying the result cannot fail.
    fn prepare(&mut self, read: Result<Vec<u8>, String>) -> Result<Prepared, String> {
        let unread = |why: String| format!("Unable to reload config file: {why}");
        let reading = Reading::decode(&read.map_err(unread)?);
        let reading = reading.map_err(|why| unread(why.to_string()))?;
        let read = reading.config_beside(&self.config.totem);
        let (config, transport) = read.map_err(|refused| refused.at_reload())?;
        let plan = plan(&self.config, &self.map.running(), &config, reading.keys_differ);
        let plan = plan.map_err(|refused| self.explain(refused))?;
        Ok(Prepared { config, plan, transport, key_fingerprint: reading.key_fingerprint })
    }

    fn apply(&mut self, now: Now, Prepared { mut config, plan, transport, .. }: Prepared) {
        keep_sockets(&self.config, &mut config);
        for line in plan.ignored.into_iter().chain(transport) {
            self.log("CFG", Level::Notice, line);
        }
        for warning in &config.warnings {
            if !self.config.warnings.contains(warning) {
                self.log("CFG", Level::Warning, warning);
            }
        }
        let (joined, left) = (log_lines::of_first_link(&config, &plan.joined), plan.left);
        let left = log_lines::of_first_link(&self.config, &left);
        if plan.changes_protection {
            self.begin_key_change(now);
        }
        self.change_map(now, plan.changes);
        self.adopt(now, config);
        self.say_members("removing", &left);
        self.say_members("adding new", &joined);
        self.recount(now);
        self.set_logs();
    }

    /// What the daemon itself makes of the new values comes when all are there.
    fn change_map(&mut self, now: Now, changes: Vec<Change>) {
        self.is_applying = true;
        for change in changes {
            match change {
                Change::Delete(key) => {
                    // It may be gone by now: tools change the map, too.
                    let _ = self.map.store.delete(&key);
                }
                Change::Set(key, value) => self.map.set(&key, value),
            }
        }
        let notices = self.map.service.notices(&mut self.map.store);
        self.map_wants(now, notices);
        self.is_applying = false;
    }

    fn explain(&mut self, refused: RefusedReload) -> String {
        match refused {
            RefusedReload::RestartNeeded { reason }
            | RefusedReload::LocalNodeChanged { reason } => {
                format!("Unable to reload config file: {reason}")
            }
            RefusedReload::LinkChanged { details, reason } => {
                for line in details {
                    self.log("CFG", Level::Error, line);
                }
                format!("Cannot configure new interface definitions: {reason}")
            }
        }
    }
}
