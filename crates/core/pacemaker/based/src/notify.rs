//! Builds the notifications for a change [BASED-8], and filters them by each subscriber's ACLs.
//! Upstream does not filter notifications.

use cib::acl::{self, Acl, ReadablePatch, readable_patch};
use cib::{ChangedSections, Operation};
use ha_xml::{Document, Element, NodeRef};
use pcmk_types::codes::LegacyCode;
use sansio::edge::{Conn, Level};
use sansio::mutant;

use crate::clients::{Clients, DIFF_NOTIFY, Notifications, REFRESH_NOTIFY};
use crate::local_cib::LocalCib;
use crate::outbox::Outbox;
use crate::rc;
use crate::reply::wrapped;
use crate::request::Request;

/// A notification omits the request's input if that has at least this many bytes. The patchset
/// describes the change anyway, and the controller would miss a notification that is too large for
/// its connection.
const MAX_INPUT_BYTES: usize = messaging::ipc::BUFFER_DEFAULT / 2;

/// A change for `cib_diff_notify`. A refused change is reported too if it has a patchset.
pub(crate) struct DiffNotification<'a> {
    pub(crate) request: &'a Request,
    pub(crate) operation: Operation,
    pub(crate) input: Option<NodeRef<'a>>,
    pub(crate) code: LegacyCode,
    pub(crate) patch: &'a Document,
    /// The CIB before the change.
    pub(crate) before: &'a Document,
}

impl DiffNotification<'_> {
    /// Notifies the subscribers, and returns the connections of those that had to be evicted.
    #[must_use]
    pub(crate) fn send(
        &self,
        cib: &LocalCib,
        clients: &mut Clients,
        out: &mut Outbox,
    ) -> Vec<Conn> {
        self.log_versions(out);
        let kind = match self.is_history_update() {
            true => Notifications::HISTORY_DIFF,
            false => Notifications::DIFF,
        };
        if !clients.has_subscriber(kind) {
            return Vec::new();
        }
        let header = self.header();
        let mut body = format!("<cib_generation>{}</cib_generation>", generation(cib.document()));
        let input = self.input.map(|input| wrapped("cib_update", input));
        body.extend(input.filter(|text| text.len() < MAX_INPUT_BYTES));
        body.push_str(&wrapped("cib_update_result", self.patch.root()));
        let unfiltered = header.to_message_around(&body);
        if !has_restricted_subscriber(clients, Notifications::DIFF, self.before, cib.document()) {
            return clients.notify_all(kind, &unfiltered, out);
        }
        clients.notify_by_user(kind, out, |user| {
            match patch_for_user(user, &cib.groups_of(user), self.before, cib.document()) {
                ReadablePatch::Whole => Some(unfiltered.clone()),
                // The request's input and the attributes of the `cib` element may be hidden too.
                ReadablePatch::Part(patch) => Some(header.to_message_around(&format!(
                    "<cib_generation><generation_tuple/></cib_generation>{}",
                    wrapped("cib_update_result", patch.root())
                ))),
                ReadablePatch::Nothing => None,
            }
        })
    }

    fn header(&self) -> Element {
        let Self { request, operation, input, code, patch, .. } = *self;
        Element::new("notify")
            .with("t", "cib_notify")
            .with("subt", DIFF_NOTIFY)
            .with("cib_op", operation.name())
            .with_opt("cib_clientid", request.attr("cib_clientid"))
            .with_opt("cib_clientname", request.attr("cib_clientname"))
            .with_opt("cib_callid", request.attr("cib_callid"))
            .with_opt("src", request.origin())
            .with_number("cib_rc", code.0)
            .with_opt("cib_object", patch.root().attr("id"))
            .with("cib_object_type", input.unwrap_or(patch.root()).name())
    }

    /// [BASED-30] Whether a controller has changed nothing but resource history and the version.
    fn is_history_update(&self) -> bool {
        let Self { request, operation, patch, .. } = *self;
        let paths = patch.root().elements().filter_map(|change| change.attr("path"));
        let mut paths = paths.filter(|path| *path != "/cib").peekable();
        may_be_history_update(request, operation)
            && paths.peek().is_some()
            && paths.all(|path| path.starts_with("/cib/status/") && path.contains("]/lrm["))
    }

    fn log_versions(&self, out: &mut Outbox) {
        let Ok(versions) = ha_xml::patchset::versions(self.patch.root()) else { return };
        let (level, action) = match self.code {
            rc::OK => (Level::Trace, "Updated"),
            _ => (Level::Warning, "Refused to update"),
        };
        let text = format!(
            "{action} CIB generation {} to {} from client {} call {} ({}) ({})",
            versions.source,
            versions.target,
            self.request.attr("cib_clientname").unwrap_or("?"),
            self.request.attr("cib_callid").unwrap_or(""),
            self.request.origin().unwrap_or("unspecified peer"),
            self.code.text(),
        );
        out.log(level, text);
    }
}

/// [BASED-30] Whether no subscriber is notified if this request changes only resource history.
pub(crate) fn skips_history(request: &Request, operation: Operation, clients: &Clients) -> bool {
    may_be_history_update(request, operation)
        && !clients.has_subscriber(Notifications::HISTORY_DIFF)
}

fn may_be_history_update(request: &Request, operation: Operation) -> bool {
    matches!(request.attr("cib_clientname"), Some("crmd" | "pacemaker-controld"))
        && (operation == Operation::Delete
            || operation == Operation::Modify && request.is_for_status())
}

/// Whether ACLs apply to the user of any subscriber, either before or after a change.
fn has_restricted_subscriber(
    clients: &Clients,
    kind: Notifications,
    before: &Document,
    after: &Document,
) -> bool {
    clients
        .subscribers(kind)
        .any(|(_, user)| acl::is_required(before, user) || acl::is_required(after, user))
}

/// [BASED-17] The part of a change that a user may see. Each document is filtered by its own ACLs,
/// so that the patchset reveals nothing that was hidden before the change or is hidden after it.
fn patch_for_user(
    user: &str,
    groups: &[String],
    before: &Document,
    after: &Document,
) -> ReadablePatch {
    if mutant::active("BASED-17/remove") {
        return ReadablePatch::Whole;
    }
    let acl_in = |cib| acl::is_required(cib, user).then(|| Acl::for_user(cib, user, groups));
    let old_acl = acl_in(before).filter(|_| !mutant::active("BASED-17/weaken"));
    let new_acl = acl_in(after);
    readable_patch((before, old_acl.as_ref()), (after, new_acl.as_ref()))
}

/// Sends the `cib_refresh_notify` that Pacemaker 2.1.5's daemons expect after a replacement.
/// Returns the connections of the subscribers that had to be evicted.
#[must_use]
pub(crate) fn send_refresh(
    sections: ChangedSections,
    before: &Document,
    cib: &LocalCib,
    clients: &mut Clients,
    out: &mut Outbox,
) -> Vec<Conn> {
    let (kind, after) = (Notifications::REFRESH, cib.document());
    if !clients.has_subscriber(kind) {
        return Vec::new();
    }
    let unfiltered = refresh_message(sections, &generation(after));
    if !has_restricted_subscriber(clients, kind, before, after) {
        return clients.notify_all(kind, &unfiltered, out);
    }
    clients.notify_by_user(kind, out, |user| {
        match patch_for_user(user, &cib.groups_of(user), before, after) {
            ReadablePatch::Whole => Some(unfiltered.clone()),
            // Name all sections, so that the user cannot tell which hidden one has changed.
            ReadablePatch::Part(_) => {
                Some(refresh_message(ChangedSections::all(), "<generation_tuple/>"))
            }
            ReadablePatch::Nothing => None,
        }
    })
}

fn refresh_message(sections: ChangedSections, generation: &str) -> String {
    let header = Element::new("notify-replace")
        .with("t", "cib_notify")
        .with("subt", REFRESH_NOTIFY)
        .with("cib_op", "cib_replace")
        .with_number("cib_rc", 0)
        .with_number("cib_change_section", sections.bits());
    let body = format!("<cib-replace-generation>{generation}</cib-replace-generation>");
    header.to_message_around(&body)
}

/// A `<generation_tuple>` with the attributes of the `cib` element.
fn generation(cib: &Document) -> String {
    Element::new("generation_tuple").with_attrs_of(cib.root()).to_message()
}
