//! Access control for requests of users other than root and the cluster user.
//!
//! Values change in memory on all nodes before the writer sends them to the CIB, so the CIB's ACLs
//! would come too late. The node that receives a request therefore asks the CIB manager first, with
//! a dry run in the user's name, whether the user may write every value that the request affects.
//! A permitted request is then broadcast in the cluster user's name. Upstream's writer uses the
//! name of an attribute's creator for all later values, which would let one user block another.

use std::collections::BTreeMap;

use cib::{CallOptions, Operation};
use messaging::ipc::Text;
use pcmk_proto::cib::session::Call;
use pcmk_types::codes::{ExitCode, LegacyCode};
use pcmk_types::secret::is_secret;
use sansio::Now;
use sansio::edge::{Conn, Level};

use crate::Attrs;
use crate::message::Message;
use crate::update::Update;
use crate::writes::EACCES;

const CLUSTER_USER: &str = "hacluster";
/// Requests that may wait for the CIB manager's decision.
const MAX_PENDING: usize = 1000;

/// A client's request that waits for the CIB manager's decision.
#[derive(Clone, Debug)]
struct PendingRequest {
    conn: Conn,
    text: Text,
    message: Message,
}

/// The pending requests, by the number of their CIB call.
#[derive(Clone, Debug, Default)]
pub(crate) struct AccessChecks {
    pending: BTreeMap<i32, PendingRequest>,
}

/// Whether ACLs can apply to this user.
pub(crate) fn is_restricted(user: &str) -> bool {
    !["", "root", CLUSTER_USER].contains(&user)
}

impl Attrs {
    /// Executes a client's request, after an access check if it needs one.
    pub(crate) fn authorize(&mut self, now: Now, conn: Conn, text: &Text, mut message: Message) {
        let user = message.attr("attr_user").unwrap_or_default().to_owned();
        if self.config.stand_alone || !is_restricted(&user) {
            return self.request(now, conn, text, message);
        }
        let targets = match message.task() {
            Some("update" | "update-both" | "update-delay") => self.update_targets(&mut message),
            Some("clear-failure") => self.failure_targets(&message),
            Some("peer-remove") => self.removal_targets(&message),
            // Only a user who may change a secret may read it here.
            Some("query") if self.has_secret(message.attr("attr_name").unwrap_or_default()) => {
                let name = message.attr("attr_name").map(str::to_owned);
                self.existing_values(name.iter(), None)
            }
            _ => return self.request(now, conn, text, message),
        };
        if targets.is_empty() {
            // Broadcasting it could still affect an update that is in flight.
            return self.acknowledge(conn, text, ExitCode::INDETERMINATE);
        }
        if self.access.pending.len() >= MAX_PENDING {
            let why = format!("the limit of {MAX_PENDING} pending access checks is reached");
            return self.deny(conn, text, &user, &why, ExitCode::TEMPFAIL);
        }
        // Writing the present value changes nothing and needs no permission, so the dry run uses a
        // value that the CIB cannot have.
        let value = format!("access-check-{:x}-{:x}", self.config.seed, now.mono.0);
        let modification = self.trial_write(&targets, &value);
        let call = Call {
            section: Some("status"),
            options: CallOptions::CAN_CREATE.with(CallOptions::DRY_RUN),
            user: Some(&user),
            data: Some(&modification),
            ..Call::new(Operation::Modify)
        };
        match self.cib.call(now, call) {
            Some(call) => {
                let request = PendingRequest { conn, text: text.clone(), message };
                self.access.pending.insert(call, request);
            }
            None => {
                let why = "the CIB manager is not available to check access";
                self.deny(conn, text, &user, why, ExitCode::DISCONNECT);
            }
        }
    }

    /// Handles the result of a CIB call if it was an access check, and returns whether it was.
    pub(crate) fn access_checked(&mut self, now: Now, call: i32, rc: i32) -> bool {
        let Some(PendingRequest { conn, text, mut message }) = self.access.pending.remove(&call)
        else {
            return false;
        };
        if rc == 0 {
            message.set("acl_target", CLUSTER_USER);
            message.set("attr_user", CLUSTER_USER);
            for part in message.parts() {
                message.set_of(part, "attr_user", CLUSTER_USER);
            }
            self.request(now, conn, &text, message);
        } else {
            let status =
                if rc == EACCES { ExitCode::INSUFFICIENT_PRIV } else { ExitCode::TEMPFAIL };
            let user = message.attr("attr_user").unwrap_or_default();
            self.deny(conn, &text, user, &LegacyCode(rc).text(), status);
        }
        true
    }

    fn deny(&mut self, conn: Conn, request: &Text, user: &str, why: &str, status: ExitCode) {
        let text = format!("Refused a request from user {user} to access node attributes: {why}");
        self.log(Level::Warning, text);
        self.acknowledge(conn, request, status);
    }

    /// The values that an update sets. A pattern is replaced by its matches, so that the request
    /// cannot reach an attribute that appears while the check is pending.
    fn update_targets(&mut self, message: &mut Message) -> Vec<Update> {
        let is_single = message.root().elements().next().is_none();
        if is_single
            && message.attr("attr_name").is_none()
            && let Some(pattern) = message.attr("attr_regex").map(str::to_owned)
            && let Err(why) = self.expand(&pattern, message)
        {
            self.log(Level::Warning, format!("Ignoring attribute update: {why}"));
        }
        message.updates().into_iter().flatten().collect()
    }

    fn has_secret(&self, name: &str) -> bool {
        let values = self.table.get(name).into_iter().flat_map(|it| it.values.values());
        values.filter_map(|it| it.current.as_deref()).any(|it| is_secret(Some(name), it))
    }

    /// The values that `clear-failure` deletes.
    fn failure_targets(&self, message: &Message) -> Vec<Update> {
        let names = self.failure_attributes(message);
        self.existing_values(names.iter(), message.attr("attr_host"))
    }

    /// The values that `peer-remove` deletes. The request also drops the node from the peer cache,
    /// so a node without values still needs the permission to shut it down.
    fn removal_targets(&self, message: &Message) -> Vec<Update> {
        let Some(host) = self.node_to_remove(message) else { return Vec::new() };
        let mut targets = self.existing_values(self.table.attributes.keys(), Some(&host));
        targets.push(Update::deletion("shutdown", &host));
        targets
    }

    fn existing_values<'a>(
        &self,
        names: impl Iterator<Item = &'a String>,
        host: Option<&str>,
    ) -> Vec<Update> {
        let mut targets = Vec::new();
        for name in names {
            let values = self.table.get(name).into_iter().flat_map(|a| a.values.values());
            for value in values.filter(|value| value.current.is_some()) {
                if host.is_none_or(|host| host.eq_ignore_ascii_case(&value.host)) {
                    targets.push(Update::deletion(name, &value.host));
                }
            }
        }
        targets
    }
}
