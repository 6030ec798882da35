//! Executes a request on this node, and passes a change on to peers, subscribers and the disk.

use cib::{CallOptions, Operation, Outcome};
use cib_store::Change;
use ha_xml::{Document, NodeRef};
use pcmk_types::codes::LegacyCode;
use sansio::Now;
use sansio::edge::Level;

use super::Based;
use crate::notify::{self, DiffNotification};
use crate::reply::{Reply, Timing};
use crate::request::Request;
use crate::{audit, journal, rc, sync, upgrade};

impl Based {
    pub(super) fn execute(&mut self, now: Now, request: &Request, operation: Operation) -> Reply {
        if let Some(refusal) = self.cib.refuse_if_invalid(request, &mut self.out) {
            return refusal;
        }
        let reply = self.run_operation(now, request, operation);
        if operation.modifies() {
            self.log_result(request, operation, reply.code());
        }
        reply
    }

    fn run_operation(&mut self, now: Now, request: &Request, operation: Operation) -> Reply {
        let Self { cib, sync, peers, shutdown, timers, out, .. } = self;
        match operation {
            Operation::Query => {
                let Outcome { code, answer, .. } = cib.query(now, request);
                let answer = answer.map(|it| self.clients.shorten_answer(request, it));
                Reply::new(code).with_document(answer.as_ref())
            }
            Operation::Ping => sync::ping_reply(request, cib, out),
            Operation::Noop => Reply::ok(),
            Operation::IsPrimary => Reply::new(if sync.is_primary() { rc::OK } else { rc::EPERM }),
            Operation::Primary => {
                sync.become_primary(now, timers, out);
                Reply::ok()
            }
            Operation::Secondary | Operation::AllSecondary => {
                sync.become_secondary(out);
                Reply::ok()
            }
            Operation::SyncAll => Reply::new(sync::send_cib(now, request, None, cib, peers, out)),
            Operation::SyncOne => Reply::new(match request.origin() {
                Some(host) => sync::send_cib(now, request, Some(host), cib, peers, out),
                None => rc::EINVAL,
            }),
            Operation::Shutdown => shutdown.on_message(now, request, peers, timers, out),
            Operation::Schemas => upgrade::schemas_reply(request, cib.usable_schema(), out),
            Operation::AbsoluteDelete => Reply::new(rc::EINVAL),
            Operation::Upgrade
                if request.attr("cib_schema_max").is_none() && !peers.is_stand_alone() =>
            {
                upgrade::coordinate(now, request, cib, peers, out)
            }
            Operation::ApplyPatch => match sync.refuses_patch(out) {
                true => Reply::new(rc::DIFF_RESYNC),
                false => self.modify(now, request, operation, request.patchset()),
            },
            Operation::Create
            | Operation::Modify
            | Operation::Replace
            | Operation::Delete
            | Operation::Erase
            | Operation::Bump
            | Operation::Upgrade
            | Operation::CommitTransaction => self.modify(now, request, operation, request.data()),
        }
    }

    /// Executes an operation that modifies the document.
    fn modify(
        &mut self,
        now: Now,
        request: &Request,
        operation: Operation,
        input: Option<NodeRef<'_>>,
    ) -> Reply {
        let before = self.cib.document().snapshot();
        self.sync.on_change_attempt();
        let omits_patch = notify::skips_history(request, operation, &self.clients)
            && (operation == Operation::Delete || input.is_some_and(journal::has_only_new_entries));
        let mut outcome =
            self.cib.modify(now, request, operation, input, omits_patch, &mut self.out);
        outcome.code = self.repair_divergence(now, request, operation, outcome.code);

        let reply = Reply::new(outcome.code).with_document(outcome.answer.as_ref());
        if request.has(CallOptions::DRY_RUN) {
            return reply;
        }
        if outcome.is_ok() {
            sync::schedule_digest_check(now, outcome.changed, &mut self.timers);
            if operation == Operation::CommitTransaction {
                sync::sync_after_transaction(
                    now,
                    request,
                    &self.cib,
                    &mut self.peers,
                    &mut self.out,
                );
            }
        }
        if let Some(patch) = &outcome.patch {
            let code = outcome.code;
            let diff = DiffNotification { request, operation, input, code, patch, before: &before };
            self.notify_subscribers(&diff, &outcome);
        }
        if !outcome.is_ok() {
            return reply;
        }
        if outcome.changed && !request.is_for_status() {
            self.warnings.update(self.cib.document(), self.remote.ports(), &mut self.out);
        }
        // A replacement brings results that may be old.
        if outcome.changed && matches!(operation, Operation::Modify | Operation::CommitTransaction)
        {
            let written = match (&outcome.patch, input) {
                (Some(patch), _) => journal::written_by_patch(patch.root()),
                (None, Some(status)) if omits_patch => journal::written_by_update(status),
                (None, _) => Vec::new(),
            };
            let copies = journal::action_copies(written, self.peers.local_name());
            copies.take(journal::MAX_COPIES).for_each(|event| self.out.push(event.to_output()));
        }
        let timing = reply_timing(request, &outcome);
        if timing == Timing::AfterSave {
            self.log_and_save(now, request, before, outcome.patch);
        }
        reply.with_timing(timing)
    }

    /// Updates or starts a full sync if the result of a replacement or a patchset calls for that.
    /// Returns the result code for the reply, which may differ from `code`.
    fn repair_divergence(
        &mut self,
        now: Now,
        request: &Request,
        operation: Operation,
        code: LegacyCode,
    ) -> LegacyCode {
        let Self { sync, cib, peers, out, .. } = self;
        match (operation, code) {
            (Operation::Replace, _) if request.has(CallOptions::DRY_RUN) => {}
            (Operation::Replace, rc::OK) if request.data().is_some_and(|data| data.is("cib")) => {
                sync.on_cib_replaced();
            }
            (Operation::Replace, rc::OLD_DATA) => {
                sync.resend_if_overtaken(now, request, cib, peers, out);
            }
            (Operation::ApplyPatch, rc::DIFF_RESYNC) => {
                return sync.on_patch_too_new(now, cib, peers, out);
            }
            _ => {}
        }
        code
    }

    fn notify_subscribers(&mut self, diff: &DiffNotification<'_>, outcome: &Outcome) {
        let Self { cib, clients, persistence, out, .. } = self;
        let mut evicted = Vec::new();
        if !diff.request.has(CallOptions::INHIBIT_NOTIFY) {
            evicted.extend(diff.send(cib, clients, out));
        }
        if outcome.is_ok() && !outcome.refresh.is_empty() {
            evicted.extend(notify::send_refresh(outcome.refresh, diff.before, cib, clients, out));
        }
        for conn in evicted {
            persistence.remove_client(conn);
        }
    }

    /// Logs a configuration change as a diff [BASED-21], and passes it to the store.
    fn log_and_save(
        &mut self,
        now: Now,
        request: &Request,
        before: Document,
        patch: Option<Document>,
    ) {
        if let Some(patch) = &patch {
            let after = self.cib.document().root();
            let removed = crate::removals::services_removed(patch.root(), before.root(), after);
            for event in journal::config_changed(request, patch.root()).into_iter().chain(removed) {
                self.out.push(event.to_output());
            }
            for line in audit::diff_lines(patch.root(), self.is_private_parameter) {
                self.out.log(Level::Info, line);
            }
        }
        let after = self.cib.document().snapshot();
        self.persistence.save(now, Change { before, after, patch });
        self.drain_store(now);
    }

    fn log_result(&mut self, request: &Request, operation: Operation, code: LegacyCode) {
        let level = match code {
            rc::OK => Level::Info,
            _ if !request.is_global_update() => Level::Warning,
            // A peer's CIB or patchset is often outdated by the time that it arrives.
            rc::OLD_DATA | rc::DIFF_RESYNC | rc::DIFF_FAILED => Level::Trace,
            _ => Level::Error,
        };
        let text = format!(
            "Completed {} operation for section {}: {} (rc={}, origin={}/{}/{}, version={})",
            operation.name(),
            request.attr("cib_section").unwrap_or("'all'"),
            code.text(),
            code.0,
            request.origin().unwrap_or("local"),
            request.attr("cib_clientname").unwrap_or("client"),
            request.attr("cib_callid").unwrap_or(""),
            self.cib.get().version(),
        );
        self.out.log(level, text);
    }
}

/// [BASED-16] How the reply to a successful modification depends on the disk.
fn reply_timing(request: &Request, outcome: &Outcome) -> Timing {
    match (outcome.changed, outcome.configuration_changed) {
        (true, true) => Timing::AfterSave,
        (true, false) => Timing::Immediate,
        (false, false) if request.is_for_status() => Timing::Immediate,
        (false, _) => Timing::AfterEarlierSaves,
    }
}
