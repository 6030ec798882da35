//! Access control for requests of users other than root and the cluster user [ATTR-18].
//!
//! Values change in memory on all nodes before the writer sends them to the CIB, so the CIB's ACLs
//! would come too late. The node that receives a request therefore asks the CIB manager first, with
//! a dry run in the user's name, whether the user may write every value that the request affects.
//! A permitted request is then broadcast in the cluster user's name. Upstream's writer uses the
//! name of an attribute's creator for all later values, which would let one user block another.

use std::collections::BTreeMap;

use cib::{CallOptions, Operation};
use pcmk_proto::cib::session::Call;
use pcmk_types::codes::{ExitCode, LegacyCode};
use pcmk_types::secret::is_secret;
use sansio::Now;
use sansio::edge::Level;

use crate::batch::Batch;
use crate::cib_link::{CibLink, EACCES};
use crate::failures::failure_attributes;
use crate::message::{Message, Task};
use crate::outputs::Outputs;
use crate::request::Resolver;
use crate::sync_points::ReplyTo;
use crate::table::{Attribute, AttributeTable};
use crate::update::{CLUSTER_USER, Update};

/// The most requests that may wait for the CIB manager's decision.
const MAX_PENDING: usize = 1000;

/// Why a restricted user's request is refused.
#[derive(Clone, Copy, Debug, thiserror::Error)]
pub(crate) enum AccessError {
    #[error("the limit of {MAX_PENDING} pending access checks is reached")]
    TooManyPending,
    #[error("the CIB manager is not available to check access")]
    CibUnavailable,
    #[error("{}", LegacyCode(*.rc).text())]
    DryRunFailed { rc: i32 },
}

impl AccessError {
    /// The status with which the request is acknowledged.
    pub(crate) fn status(self) -> ExitCode {
        match self {
            Self::DryRunFailed { rc: EACCES } => ExitCode::INSUFFICIENT_PRIV,
            Self::DryRunFailed { .. } | Self::TooManyPending => ExitCode::TEMPFAIL,
            Self::CibUnavailable => ExitCode::DISCONNECT,
        }
    }
}

/// A request that must not be executed.
#[derive(Clone, Debug)]
pub(crate) struct Denial {
    pub(crate) reply_to: ReplyTo,
    pub(crate) user: String,
    pub(crate) error: AccessError,
}

/// The requests that wait for the CIB manager's decision.
#[derive(Clone, Debug)]
pub(crate) struct AccessChecks {
    /// The waiting requests, by the call ID of their dry run.
    pending: BTreeMap<i32, (ReplyTo, Message)>,
    /// A random number that makes the values of the dry runs unique.
    seed: u64,
}

impl AccessChecks {
    pub(crate) fn new(seed: u64) -> Self {
        Self { pending: BTreeMap::new(), seed }
    }

    /// Starts a dry run that writes all `targets` in the name of the request's user.
    pub(crate) fn start(
        &mut self,
        now: Now,
        cib: &mut CibLink,
        resolver: Resolver<'_>,
        targets: &[Update],
        reply_to: ReplyTo,
        request: Message,
    ) -> Result<(), Denial> {
        let user = user_of(&request);
        let deny = |error| Denial { reply_to, user: user.to_owned(), error };
        if self.pending.len() >= MAX_PENDING {
            return Err(deny(AccessError::TooManyPending));
        }
        // Writing the present value changes nothing and needs no permission, so the dry run uses a
        // value that the CIB cannot have.
        let value = format!("access-check-{:x}-{:x}", self.seed, now.mono.0);
        let modification = dry_run_modification(resolver, targets, &value);
        let call = Call {
            section: Some("status"),
            options: CallOptions::CAN_CREATE.union(CallOptions::DRY_RUN),
            user: Some(user),
            data: Some(&modification),
            ..Call::new(Operation::Modify)
        };
        let call_id = cib.call(now, call).ok_or_else(|| deny(AccessError::CibUnavailable))?;
        self.pending.insert(call_id, (reply_to, request));
        Ok(())
    }

    /// Handles the result of a CIB call, or returns `None` if it was not a dry run. A permitted
    /// request is returned with the cluster user as its user.
    pub(crate) fn on_result(
        &mut self,
        call_id: i32,
        rc: i32,
    ) -> Option<Result<(ReplyTo, Message), Denial>> {
        let (reply_to, mut request) = self.pending.remove(&call_id)?;
        if rc != 0 {
            let user = user_of(&request).to_owned();
            return Some(Err(Denial { reply_to, user, error: AccessError::DryRunFailed { rc } }));
        }
        request.set("acl_target", CLUSTER_USER);
        request.set("attr_user", CLUSTER_USER);
        for part in request.parts() {
            request.set_on(part, "attr_user", CLUSTER_USER);
        }
        Some(Ok((reply_to, request)))
    }
}

/// The user in whose name a request is executed.
pub(crate) fn user_of(request: &Message) -> &str {
    request.attr("attr_user").unwrap_or_default()
}

/// The values that a user must be allowed to write to make this request, or `None` if it needs no
/// permission.
pub(crate) fn targets(
    out: &mut Outputs,
    resolver: Resolver<'_>,
    request: &mut Message,
) -> Option<Vec<Update>> {
    let table = resolver.table;
    match request.task()? {
        Task::Update | Task::UpdateBoth | Task::UpdateDelay => {
            Some(update_targets(out, resolver, request))
        }
        Task::ClearFailure => {
            let names = failure_attributes(table, request);
            Some(existing_values(table, names, request.attr("attr_host")))
        }
        Task::PeerRemove => Some(removal_targets(resolver, request)),
        // A query needs a check only if the attribute holds a secret. A user may read that only
        // with the permission to change it.
        Task::Query if has_secret(table, request.attr("attr_name").unwrap_or_default()) => {
            Some(existing_values(table, request.attr("attr_name"), None))
        }
        _ => None,
    }
}

/// The values that an update sets. A pattern is replaced by its matches, so that the request
/// cannot reach an attribute that appears while the check is pending.
fn update_targets(out: &mut Outputs, resolver: Resolver<'_>, request: &mut Message) -> Vec<Update> {
    if !request.has_children()
        && request.attr("attr_name").is_none()
        && request.attr("attr_regex").is_some()
        && let Err(error) = resolver.expand_pattern(request)
    {
        out.log(Level::Warning, format!("Ignoring attribute update: {error}"));
    }
    Update::parse_all(request).into_iter().flatten().collect()
}

/// The values that `peer-remove` deletes. The request also drops the node from the peer cache,
/// so a node without values still needs the permission to shut it down.
fn removal_targets(resolver: Resolver<'_>, request: &Message) -> Vec<Update> {
    let Some(host) = resolver.node_to_remove(request) else { return Vec::new() };
    let mut targets = existing_values(resolver.table, resolver.table.names(), Some(&host));
    targets.push(Update::deletion("shutdown", &host));
    targets
}

fn has_secret(table: &AttributeTable, name: &str) -> bool {
    let mut values = table.values_of(name).filter_map(|value| value.current.as_deref());
    values.any(|value| is_secret(Some(name), value))
}

/// The values that are set for these attributes on `host`, or on any node.
fn existing_values<'a>(
    table: &AttributeTable,
    names: impl IntoIterator<Item = &'a str>,
    host: Option<&str>,
) -> Vec<Update> {
    let mut targets = Vec::new();
    for name in names {
        for value in table.values_of(name).filter(|value| value.current.is_some()) {
            if host.is_none_or(|host| host.eq_ignore_ascii_case(&value.host)) {
                targets.push(Update::deletion(name, &value.host));
            }
        }
    }
    targets
}

/// The modification of the status section that would set all `targets` to `text`.
fn dry_run_modification(resolver: Resolver<'_>, targets: &[Update], text: &str) -> String {
    let mut batch = Batch::default();
    for target in targets {
        let existing = resolver.table.get(&target.name).cloned();
        let attribute = existing.or_else(|| Attribute::from_update(target)).unwrap_or_default();
        let host = target.host.as_deref().unwrap_or(resolver.cluster.local_name());
        let mut value = attribute.value_or_unset(host);
        value.current = Some(text.to_owned());
        value.remote |= target.remote;
        // The update would store the ID that it claims for a node whose ID is not known yet.
        if value.node_id == 0 && target.host.is_some() {
            value.node_id = target.node_id;
        }
        let uuid = resolver.cluster.uuid_of(&value).unwrap_or_else(|| host.to_owned());
        batch.add(&target.name, &attribute, &uuid, &value);
    }
    batch.modification()
}
