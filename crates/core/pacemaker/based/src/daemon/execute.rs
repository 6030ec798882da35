//! Operations are performed, and everybody who wants to know is told.

use std::time::Duration;

use cib::{Call, CallOptions, Cib, Operation, Outcome};
use ha_xml::patchset::versions;
use ha_xml::{Document, Form, NodeRef};
use pcmk_types::FeatureSet;
use pcmk_types::codes::LegacyCode;
use sansio::edge::Level;
use sansio::{Now, mutant};
use schema::Version;

use crate::clients::session::Notice;
use crate::daemon::{QUIET, Timer};
use crate::reply::wrapped;
use crate::request::Request;
use crate::stamp::stamp;
use crate::{Based, rc};
use ha_xml::Element;

/// So many patches are ignored while a whole CIB is awaited; then it may have
/// been lost.
const IGNORED_MAX: u32 = 5;
/// How often our CIB goes to all again because a change has overtaken it.
const OVERTAKEN_MAX: u32 = 5;
/// Patches carry a digest so often at most; those of the status never do.
const DIGEST_EVERY: Duration = Duration::from_secs(60);

/// The CIB before a change.
struct Before {
    cib: Document,
    /// Who listens may have to be told a part of the change.
    is_for_listeners: bool,
}

/// How an operation went: what its asker is told.
#[derive(Clone, Debug, Default)]
pub(crate) struct Done {
    pub(crate) code: i32,
    /// What is in `cib_calldata`.
    answer: Option<String>,
    /// It is about what belongs on disk.
    pub(crate) stored: bool,
    /// The CIB was as requested already.
    pub(crate) unchanged: bool,
    /// The answer comes with another message.
    pub(crate) later: bool,
}

impl Done {
    pub(crate) fn code(code: i32) -> Self {
        Self { code, ..Self::default() }
    }

    pub(crate) fn with_text(answer: String) -> Self {
        Self { answer: Some(answer), ..Self::default() }
    }

    fn with(code: i32, answer: Option<&Document>) -> Self {
        let text = |doc: &Document| doc.to_text(Form::UNFORMATTED.with_text());
        Self { code, answer: answer.map(text), ..Self::default() }
    }
}

/// The message with the outcome of a request.
pub(crate) fn reply(request: &Request, done: &Done) -> String {
    let head = Element::new("cib-reply")
        .with("t", "cib")
        .with_opt("cib_op", request.attr("cib_op"))
        .with_opt("cib_callid", request.attr("cib_callid"))
        .with_opt("cib_clientid", request.attr("cib_clientid"))
        .with_number("cib_callopt", request.options().0)
        .with_number("cib_rc", done.code);
    match &done.answer {
        Some(answer) => {
            // The answer can be the whole CIB, so it is copied only once.
            let envelope = head.to_message_around("");
            let (start, end) = envelope.split_at(envelope.len() - "</cib-reply>".len());
            [start, "<cib_calldata>", answer, "</cib_calldata>", end].concat()
        }
        None => head.to_message(),
    }
}

impl Based {
    /// Performs a request that is for us.
    pub(crate) fn perform(&mut self, now: Now, request: &Request, operation: Operation) -> Done {
        if let Some(code) = self.unusable {
            let text = format!(
                "Operation ignored, cluster configuration is invalid. Please repair and restart: {}",
                rc::text(code)
            );
            self.log(Level::Error, text);
            let shown = self.view(request.attr("cib_user"));
            return Done::with(code, shown.as_ref());
        }
        let done = self.performed(now, request, operation);
        self.log_completed(request, operation, done.code);
        done
    }

    fn performed(&mut self, now: Now, request: &Request, operation: Operation) -> Done {
        use Operation as O;
        match operation {
            O::Query => self.query(now, request),
            O::Ping if self.is_restricted(request) => Done::code(rc::EACCES),
            O::Ping => self.digest_for(request),
            O::Noop => Done::code(0),
            O::IsPrimary => Done::code(if self.primary { 0 } else { rc::EPERM }),
            O::Primary => self.become_primary(now),
            O::Secondary | O::AllSecondary => self.become_secondary(),
            O::SyncAll => Done::code(self.send_all(now, request, None)),
            O::SyncOne => match request.attr("src") {
                Some(host) => Done::code(self.send_all(now, request, Some(host))),
                None => Done::code(rc::EINVAL),
            },
            O::Shutdown => self.farewell(now, request),
            O::Schemas => self.schemas(request),
            O::AbsoluteDelete => Done::code(rc::EINVAL),
            O::Upgrade => self.upgrade(now, request),
            O::ApplyPatch => self.apply_patch(now, request),
            O::Create | O::Modify | O::Delete | O::Erase | O::Bump => {
                self.change(now, request, operation)
            }
            O::Replace | O::CommitTransaction => self.change(now, request, operation),
        }
    }

    fn log_completed(&mut self, request: &Request, operation: Operation, code: i32) {
        if !operation.modifies() {
            return;
        }
        let level = match code {
            0 => Level::Info,
            rc::OLD_DATA | rc::DIFF_RESYNC | rc::DIFF_FAILED if request.is_update() => Level::Trace,
            _ if request.is_update() => Level::Error,
            _ => Level::Warning,
        };
        let text = format!(
            "Completed {} operation for section {}: {} (rc={code}, origin={}/{}/{}, version={})",
            operation.name(),
            request.attr("cib_section").unwrap_or("'all'"),
            rc::text(code),
            request.attr("src").unwrap_or("local"),
            request.attr("cib_clientname").unwrap_or("client"),
            request.attr("cib_callid").unwrap_or(""),
            self.cib.version(),
        );
        self.log(level, text);
    }

    fn become_primary(&mut self, now: Now) -> Done {
        if !self.primary {
            self.log(Level::Info, "We are now in R/W mode".into());
        }
        self.primary = true;
        self.timers.arm(Timer::Digest, now.mono + QUIET);
        Done::code(0)
    }

    fn become_secondary(&mut self) -> Done {
        if self.primary {
            self.log(Level::Info, "We are now in R/O mode".into());
        }
        self.primary = false;
        Done::code(0)
    }

    fn query(&mut self, now: Now, request: &Request) -> Done {
        let stamp = stamp(now);
        let groups = self.groups(request.attr("cib_user"));
        let call = self.call(request, Operation::Query, request.data(), &stamp);
        let outcome = self.cib.query(&Call { groups: &groups, ..call });
        Done::with(outcome.code.0, outcome.answer.as_ref())
    }

    pub(crate) fn call<'a>(
        &self,
        request: &'a Request,
        operation: Operation,
        input: Option<NodeRef<'a>>,
        stamp: &'a str,
    ) -> Call<'a> {
        let options = request.options();
        let level = self.level();
        let digest = request.attr("digest").filter(|_| operation == Operation::Replace);
        Call {
            section: request.attr("cib_section").filter(|_| operation != Operation::ApplyPatch),
            input,
            options,
            user: request.attr("cib_user"),
            origin: request.attr("src"),
            client: request.attr("cib_clientname"),
            stamp,
            level,
            limit: Some(self.feature_limit),
            newest_schema: self.schema_for(request, operation, input),
            schema_max: request.attr("cib_schema_max").and_then(Version::named),
            digest: digest.zip(request.attr("crm_feature_set").or(Some(FeatureSet::DEFAULT_TEXT))),
            counts: !request.is_update() && !options.has(CallOptions::INHIBIT_BROADCAST),
            admitted: true,
            ..Call::new(operation)
        }
    }

    /// The newest schema that what is asked for may lead to. Where nodes may be
    /// of a release that lacks the newest one, no client makes the CIB one of
    /// it; what a peer decided is followed.
    fn schema_for(
        &self,
        request: &Request,
        operation: Operation,
        input: Option<NodeRef<'_>>,
    ) -> Version {
        let whole = input.filter(|input| operation == Operation::Replace && input.is("cib"));
        let set = whole.and_then(|cib| cib.attr("crm_feature_set")).map(FeatureSet::parse);
        let of_level = cib::newest_schema(self.level().max(set.unwrap_or(FeatureSet::LOWEST)));
        let named = self.cib.document().root().attr("validate-with").and_then(Version::named);
        let is_decided = request.is_update() || request.attr("cib_schema_max").is_some();
        if is_decided || named.is_some_and(|named| named > of_level) {
            let of_input = whole.map(|cib| cib::usable_schema(self.newest_schema, cib));
            return self.usable_schema().max(of_input.unwrap_or(Version::new(1, 0)));
        }
        if of_level == Version::V4_0 { of_level } else { of_level.min(self.newest_schema) }
    }

    fn usable_schema(&self) -> Version {
        cib::usable_schema(self.newest_schema, self.cib.document().root())
    }

    /// Performs a change and tells those who want to know.
    fn change(&mut self, now: Now, request: &Request, operation: Operation) -> Done {
        let input = request.data();
        let before = self.before();
        let outcome = self.run(now, request, operation, input);
        if outcome.is_ok() && operation == Operation::Replace {
            // What was awaited has come.
            if input.is_some_and(|input| input.is("cib")) {
                (self.resync, self.overtaken) = (0, 0);
            }
        }
        if operation == Operation::Replace && outcome.code.0 == rc::OLD_DATA {
            self.was_overtaken(now, request);
        }
        self.told(now, (request, operation, input), outcome, before)
    }

    /// [BASED-20] Our own CIB comes back to us, and is older than what we have: a change was on
    /// its way before it. Who had less than that has taken our CIB and lacks the change. While
    /// changes come without a pause, it is no use to go on: digests find it out when they end.
    fn was_overtaken(&mut self, now: Now, request: &Request) {
        let is_ours = request.attr("src").is_some_and(|src| src.eq_ignore_ascii_case(&self.own));
        if is_ours && request.is_update() && self.overtaken < OVERTAKEN_MAX {
            self.overtaken += 1;
            self.log(
                Level::Info,
                "Resending the local CIB: it changed while the sync was in flight".into(),
            );
            self.send_all(now, &request.without_client(), None);
        }
    }

    fn before(&self) -> Before {
        let cib = self.cib.document().snapshot();
        Before { cib, is_for_listeners: self.has_restricted_listeners() }
    }

    fn run(
        &mut self,
        now: Now,
        request: &Request,
        operation: Operation,
        input: Option<NodeRef<'_>>,
    ) -> Outcome {
        self.ping.performed();
        let stamp = stamp(now);
        let groups = self.groups(request.attr("cib_user"));
        let mut call = self.call(request, operation, input, &stamp);
        call.groups = &groups;
        call.digests = !is_about_status(request) && now.mono >= self.next_digest;
        let outcome = self.cib.perform(&call);
        if call.digests && outcome.patch.is_some() {
            self.next_digest = now.mono + DIGEST_EVERY;
        }
        if let Some(reason) = &outcome.reason {
            let text = format!("{} request was refused: {reason}", operation.name());
            self.log(Level::Info, text);
        }
        outcome
    }

    fn told(
        &mut self,
        now: Now,
        (request, operation, input): (&Request, Operation, Option<NodeRef<'_>>),
        outcome: Outcome,
        before: Before,
    ) -> Done {
        let options = request.options();
        let code = outcome.code.0;
        let dry = options.has(CallOptions::DRY_RUN);
        if code == 0 && !dry {
            // Who sets the same again and again must not keep copies from being compared.
            if outcome.changed {
                self.timers.disarm(Timer::Digest);
            }
            self.timers.arm_if_idle(Timer::Digest, now.mono + QUIET);
            if operation == Operation::CommitTransaction {
                self.share_with_older(now, request);
            }
        }
        if let Some(patch) = outcome.patch.as_ref().filter(|_| !dry) {
            if !options.has(CallOptions::INHIBIT_NOTIFY) {
                let before = before.is_for_listeners.then_some(&before.cib);
                self.notify_diff((request, operation, input), code, patch, before);
            }
            if code == 0 && outcome.refresh.0 != 0 {
                self.notify_refresh(outcome.refresh.0);
            }
        }
        let mut done = Done::with(code, outcome.answer.as_ref());
        if code == 0 && !dry {
            // What was so already may be so by a change that is not safe yet.
            let was_so = !outcome.changed && !is_about_status(request);
            done.stored = outcome.configuration_changed || was_so;
            done.unchanged = !outcome.changed;
            if outcome.changed && !is_about_status(request) {
                self.warn_about_unserved_settings();
            }
            if outcome.configuration_changed && outcome.changed {
                let (patch, is_private) = (outcome.patch.iter(), self.is_private_parameter);
                for line in patch.flat_map(|it| crate::audit::diff_lines(it.root(), is_private)) {
                    self.log(Level::Info, line);
                }
                self.configuration_changed(now, before.cib, outcome.patch);
            }
        }
        done
    }

    /// [BASED-4] Peers that know no transactions get what came of one; from the
    /// node where it was asked for alone.
    pub(crate) fn share_with_older(&mut self, now: Now, request: &Request) {
        let all_know = self.level().has_transactions() || mutant::active("BASED-4/remove");
        let is_ours = request.attr("src").is_some_and(|src| src.eq_ignore_ascii_case(&self.own));
        if (is_ours || mutant::active("BASED-4/weaken")) && !all_know {
            // Its client is answered once: a second answer would be taken for that
            // to the client's next request.
            self.send_all(now, &request.without_client(), None);
        }
    }

    fn apply_patch(&mut self, now: Now, request: &Request) -> Done {
        let wrapper = if request.is_update() { "cib_update_diff" } else { "cib_calldata" };
        let input = request.root().child(wrapper).and_then(|wrapper| wrapper.elements().next());
        if self.resync > IGNORED_MAX {
            self.resync = 0;
        }
        if self.resync > 0 && !self.primary {
            self.resync += 1;
            let text = "Not applying a CIB diff: a full re-sync is pending";
            self.log(Level::Notice, text.into());
            return Done::code(rc::DIFF_RESYNC);
        }
        let before = self.before();
        let mut outcome = self.run(now, request, Operation::ApplyPatch, input);
        if outcome.code.0 == rc::DIFF_RESYNC {
            if self.primary || self.level().lacks_sync_one() {
                outcome.code = LegacyCode(rc::DIFF_FAILED);
            } else {
                self.ask_for_all(now);
            }
        }
        let what = (request, Operation::ApplyPatch, input);
        self.told(now, what, outcome, before)
    }

    /// Without a limit the primary alone looks how far it can go, and asks all to
    /// go just there.
    fn upgrade(&mut self, now: Now, request: &Request) -> Done {
        if request.attr("cib_schema_max").is_some() || self.cluster.is_none() {
            return self.change(now, request, Operation::Upgrade);
        }
        let host = request.attr("src").unwrap_or_default().to_string();
        match self.upgradable(now, request) {
            Ok(schema) => {
                self.log(Level::Notice, format!("Upgrade request from {host} verified"));
                let words = [("cib_schema_max", schema.as_str())];
                let text = upgrade_message(request, &host, &words);
                // Its client is answered when it is done, like anybody else's.
                match self.send(now, messaging::cluster::Destination::All, text.as_bytes()) {
                    Ok(()) => Done { later: true, ..Done::default() },
                    Err(_) => Done::code(rc::ENOTCONN),
                }
            }
            Err(code) => {
                let reason = rc::text(code);
                self.log(Level::Info, format!("Rejecting upgrade request from {host}: {reason}"));
                let number = code.to_string();
                let words = [("cib_isreplyto", host.as_str()), ("cib_upgrade_rc", &number)];
                let text = upgrade_message(request, &host, &words);
                if !host.eq_ignore_ascii_case(&self.own) {
                    self.send_to(now, &host, text.as_bytes());
                }
                Done::code(code)
            }
        }
    }

    /// The schema that an upgrade leads to, found out on a copy; or the code of
    /// its refusal.
    fn upgradable(&self, now: Now, request: &Request) -> Result<String, i32> {
        let mut copy: Cib = self.cib.clone();
        let stamp = stamp(now);
        let groups = self.groups(request.attr("cib_user"));
        let call = self.call(request, Operation::Upgrade, None, &stamp);
        let outcome = copy.perform(&Call { groups: &groups, ..call });
        let schema = |cib: &Cib| cib.document().root().attr("validate-with").map(str::to_string);
        let (before, after) = (schema(&self.cib), schema(&copy));
        match after.filter(|after| outcome.is_ok() && before.as_ref() != Some(after)) {
            Some(after) => Ok(after),
            None if outcome.is_ok() => Err(rc::SCHEMA_UNCHANGED),
            None => Err(outcome.code.0),
        }
    }

    /// The schemas that are newer than the asker's, as the files that they are.
    fn schemas(&mut self, request: &Request) -> Done {
        let Some(version) = request.data().and_then(|data| data.attr("version")) else {
            self.log(Level::Warning, "Rejecting schema request without a version".into());
            return Done::code(rc::EPROTO);
        };
        let Some(after) = Version::named(version.trim_end_matches(".rng")) else {
            return Done::code(rc::EPROTO);
        };
        match newer_schemas(after, self.usable_schema()) {
            Some(answer) => Done::with_text(answer),
            None => Done::code(rc::EPROTO),
        }
    }

    fn notify_diff(
        &mut self,
        (request, operation, update): (&Request, Operation, Option<NodeRef<'_>>),
        code: i32,
        patch: &Document,
        before: Option<&Document>,
    ) {
        self.log_generation(request, code, patch);
        let audience = match is_history_update(request, operation, patch) {
            true => Notice::HistoryDiff,
            false => Notice::Diff,
        };
        if !self.is_wanted(audience) {
            return;
        }
        let object = update.unwrap_or(patch.root()).name();
        let notice = Element::new("notify")
            .with("t", "cib_notify")
            .with("subt", Notice::Diff.name())
            .with("cib_op", operation.name())
            .with_opt("cib_clientid", request.attr("cib_clientid"))
            .with_opt("cib_clientname", request.attr("cib_clientname"))
            .with_opt("cib_callid", request.attr("cib_callid"))
            .with_opt("src", request.attr("src"))
            .with_number("cib_rc", code)
            .with_opt("cib_object", patch.root().attr("id"))
            .with("cib_object_type", object);
        let mut inner = format!("<cib_generation>{}</cib_generation>", self.generation());
        // The patch says all. With a large input beside it the news might not fit a connection,
        // and the controller would not hear of the change.
        let input = update.map(|update| wrapped("cib_update", update));
        inner.extend(input.filter(|text| text.len() < messaging::ipc::BUFFER_DEFAULT / 2));
        inner.push_str(&wrapped("cib_update_result", patch.root()));
        let text = notice.to_message_around(&inner);
        let Some(before) = before else { return self.notify(audience, &text) };
        self.notify_each(audience, &text, before, |part| {
            let part = wrapped("cib_update_result", part.root());
            let generation = "<cib_generation><generation_tuple/></cib_generation>";
            notice.to_message_around(&format!("{generation}{part}"))
        });
    }

    fn log_generation(&mut self, request: &Request, code: i32, patch: &Document) {
        let Ok(versions) = versions(patch.root()) else { return };
        let level = if code == 0 { Level::Trace } else { Level::Warning };
        let done = if code == 0 { "Updated" } else { "Refused to update" };
        let text = format!(
            "{done} CIB generation {} to {} from client {} call {} ({}) ({})",
            versions.source,
            versions.target,
            request.attr("cib_clientname").unwrap_or("?"),
            request.attr("cib_callid").unwrap_or(""),
            request.attr("src").unwrap_or("unspecified peer"),
            rc::text(code),
        );
        self.log(level, text);
    }

    /// What 2.1.5's daemons wait for after a replacement.
    fn notify_refresh(&mut self, sections: u32) {
        if !self.is_wanted(Notice::Refresh) {
            return;
        }
        let notice = Element::new("notify-replace")
            .with("t", "cib_notify")
            .with("subt", Notice::Refresh.name())
            .with("cib_op", "cib_replace")
            .with_number("cib_rc", 0)
            .with_number("cib_change_section", sections);
        let generation = self.generation();
        let inner = format!("<cib-replace-generation>{generation}</cib-replace-generation>");
        self.notify(Notice::Refresh, &notice.to_message_around(&inner));
    }

    /// The attributes of the CIB's element.
    fn generation(&self) -> String {
        Element::new("generation_tuple").with_attrs_of(self.cib.document().root()).to_message()
    }
}

/// [BASED-30] Whether a controller has changed nothing but resource history and the version.
fn is_history_update(request: &Request, operation: Operation, patch: &Document) -> bool {
    let paths = patch.root().elements().filter_map(|change| change.attr("path"));
    let mut paths = paths.filter(|path| *path != "/cib").peekable();
    matches!(request.attr("cib_clientname"), Some("crmd" | "pacemaker-controld"))
        && (operation == Operation::Delete
            || operation == Operation::Modify && is_about_status(request))
        && paths.peek().is_some()
        && paths.all(|path| path.starts_with("/cib/status/") && path.contains("]/lrm["))
}

pub(crate) fn is_about_status(request: &Request) -> bool {
    request.attr("cib_section").is_some_and(|section| section.eq_ignore_ascii_case("status"))
}

/// What the primary says of an upgrade that `host` asked for.
fn upgrade_message(request: &Request, host: &str, words: &[(&str, &str)]) -> String {
    let mut message = Element::new("cib_process_upgrade_server")
        .with("t", "cib")
        .with("cib_op", "cib_upgrade")
        .with("cib_delegated_from", host)
        .with_opt("cib_clientid", request.attr("cib_clientid"))
        .with_opt("cib_callopt", request.attr("cib_callopt"))
        .with_opt("cib_callid", request.attr("cib_callid"));
    for (name, value) in words {
        message = message.with((*name).to_owned(), *value);
    }
    message.to_message()
}

/// `<schemas>` with the files of each version after one; nothing where the
/// language cannot be written.
fn newer_schemas(after: Version, newest: Version) -> Option<String> {
    let mut doc = Document::new("schemas").ok()?;
    let root = doc.root().id();
    let newer = schema::VERSIONS.into_iter().filter(|v| *v > after && *v <= newest);
    for version in newer {
        let element = doc.add_element(root, "schema").ok()?;
        doc.set_attr(element, "version", &version.name()).ok()?;
        let file = doc.add_element(element, "file").ok()?;
        doc.set_attr(file, "path", &format!("{}.rng", version.name())).ok()?;
        let text = schema::rng(version);
        doc.insert_content(file, None, ha_xml::Kind::CData, &text).ok()?;
    }
    Some(doc.to_text(Form::UNFORMATTED.with_text()))
}
