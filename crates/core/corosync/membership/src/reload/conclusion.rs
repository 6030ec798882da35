//! The last step of a reload, and the cmap keys by which tools follow it.

use corosync_conf::Config;
use corosync_proto::Status;
use sansio::edge::{Conn, Level};
use services::cmap::Value;

use super::prepare::{PreparedReload, ReadResult, Running};
use crate::cmap::ConfigMap;
use crate::outbox::Outbox;

/// These keys are 1 while a reload changes cmap.
const IN_PROGRESS_KEYS: [&str; 2] =
    ["config.totemconfig_reload_in_progress", "config.reload_in_progress"];
/// The status of the last reload. The key is missing before the first one.
const STATUS_KEY: &str = "config.reload_status";
/// Why the last vote on a reload has failed. The reply to the client has no room for it.
const ERROR_KEY: &str = "config.reload_error";
/// The changes that the last reload has not applied, one in each line.
const WARNING_KEY: &str = "config.reload_warning";

/// A reload that has been decided. The daemon calls [`Conclusion::begin`], applies the
/// configuration that this returns, and calls [`Conclusion::finish`].
pub(crate) struct Conclusion {
    /// The local clients that wait for the result.
    clients: Vec<Conn>,
    /// The files to apply. `None` if the vote has decided against that.
    files: Option<ReadResult>,
    vote_failure: Option<VoteFailure>,
    /// The result on this node, which a failure of the vote overrides.
    local_status: Status,
}

/// Why some or all members have not reloaded.
pub(super) struct VoteFailure {
    pub(super) status: Status,
    pub(super) text: String,
}

impl Conclusion {
    pub(super) fn local(clients: Vec<Conn>, files: ReadResult) -> Self {
        Self::of_vote(clients, Some(files), None)
    }

    pub(super) fn of_vote(
        clients: Vec<Conn>,
        files: Option<ReadResult>,
        vote_failure: Option<VoteFailure>,
    ) -> Self {
        Self { clients, files, vote_failure, local_status: Status::Ok }
    }

    /// Returns the configuration to apply, if there is one. The files are validated even after a
    /// vote, because cmap may have changed since this node's ballot.
    pub(crate) fn begin(
        &mut self,
        config: &Config,
        cmap: &mut ConfigMap,
        out: &mut Outbox,
    ) -> Option<PreparedReload> {
        IN_PROGRESS_KEYS.iter().for_each(|key| cmap.set(key, Value::U8(1)));
        cmap.delete(WARNING_KEY);
        match PreparedReload::new(self.files.take()?, Running { config, cmap }, out) {
            Ok(mut prepared) => {
                prepared.accept(config, out);
                let ignored = Vec::from_iter(prepared.ignored_changes()).join("\n");
                if !ignored.is_empty() {
                    cmap.set(WARNING_KEY, Value::text(&ignored));
                }
                Some(prepared)
            }
            Err(failure) => {
                out.log("CFG", Level::Error, failure.to_string());
                self.local_status = Status::InvalidParam;
                None
            }
        }
    }

    /// Publishes the result, and returns it with the clients that must be answered.
    pub(crate) fn finish(self, cmap: &mut ConfigMap, out: &mut Outbox) -> (Status, Vec<Conn>) {
        let status = match self.vote_failure {
            Some(VoteFailure { status, text }) => {
                cmap.set(ERROR_KEY, Value::text(&text));
                let level = if status == Status::TryAgain { Level::Warning } else { Level::Error };
                out.log("CFG", level, text);
                status
            }
            None => {
                cmap.delete(ERROR_KEY);
                self.local_status
            }
        };
        cmap.set(STATUS_KEY, Value::I32(status.code()));
        IN_PROGRESS_KEYS.iter().for_each(|key| cmap.set(key, Value::U8(0)));
        (status, self.clients)
    }
}
