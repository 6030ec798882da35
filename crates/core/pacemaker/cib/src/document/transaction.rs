//! Transactions: several requests that all take effect, or none.
//!
//! Each request is executed on the result of the previous ones, and increments the version as if it
//! had been sent alone. The whole transaction then increments it once more. Pacemaker 2.1.9 does
//! the same, and the versions must agree because digests include them.

use std::cell::Cell;

use ha_xml::{NodeRef, OuterChange};
use pcmk_types::codes::ReturnCode;

use super::Cib;
use crate::access;
use crate::call::{Call, CallOptions};
use crate::changes;
use crate::outcome::{Outcome, Refusal, errno};
use crate::validity::ValidityUpdate;
use crate::version::FIELDS;

const MAX_REQUESTS: usize = 10_000;

impl Cib {
    /// Executes a `<cib_transaction>`, which has a `<cib_command>` for each request. The ACLs of
    /// the outer request's user apply to all of them.
    pub(super) fn commit_transaction(&mut self, call: &Call<'_>) -> Outcome {
        let mut undo = Vec::new();
        // All XPath expressions of a transaction share twice the step budget of a single
        // expression.
        let steps = 2 * crate::operations::budget(&self.document, call);
        let budget = Cell::new(call.budget.map_or(steps, Cell::get));
        let call = &Call { budget: Some(&budget), ..*call };
        self.document.begin();
        match self.execute_all(call, &mut undo) {
            Ok(outcome) if !call.has(CallOptions::DRY_RUN) => {
                let log = self.document.commit().expect("an open change");
                Outcome { changed: !log.is_empty(), ..outcome }
            }
            result => {
                self.document.rollback();
                undo.into_iter()
                    .rev()
                    .for_each(|validity_update| drop(self.validity.apply(validity_update)));
                match result {
                    Ok(outcome) => Outcome { configuration_changed: false, ..outcome },
                    Err(refusal) => refusal.into(),
                }
            }
        }
    }

    /// Executes all requests, and leaves their edits uncommitted. `undo` collects the updates that
    /// restore the validation state after a rollback.
    fn execute_all(
        &mut self,
        call: &Call<'_>,
        undo: &mut Vec<ValidityUpdate>,
    ) -> Result<Outcome, Refusal> {
        let Some(transaction) = call.input.filter(|input| input.is("cib_transaction")) else {
            return Err(Refusal::new(
                ReturnCode::ERROR,
                "the request has no <cib_transaction> element",
            ));
        };
        let requests: Vec<_> = transaction.elements().filter(|r| r.is("cib_command")).collect();
        if requests.len() > MAX_REQUESTS {
            let reason = format!(
                "the transaction has {} requests; the limit is {MAX_REQUESTS}",
                requests.len()
            );
            return Err(Refusal::new(errno::EMSGSIZE, reason));
        }
        for (number, request) in requests.into_iter().enumerate() {
            self.execute_one(call, request, undo).map_err(|refusal| {
                let reason =
                    format!("request {} of the transaction: {}", number + 1, refusal.reason);
                Refusal { reason, answer: None, patch: None, ..refusal }
            })?;
        }
        self.finish_transaction(call)
    }

    /// Executes one request of the transaction. Its edits are tracked in a nested change, so that
    /// they can be authorized and rolled back separately.
    fn execute_one(
        &mut self,
        call: &Call<'_>,
        request: NodeRef<'_>,
        undo: &mut Vec<ValidityUpdate>,
    ) -> Result<(), Refusal> {
        let inner = inner_call(call, request)?;
        let outer = self.begin_inner_change();
        match self.execute(&inner) {
            Ok(change) if inner.has(CallOptions::DRY_RUN) => {
                drop(change);
                self.document.rollback();
                self.document.begin();
                self.document.end_inner(outer);
                Ok(())
            }
            Ok(change) => {
                self.document.end_inner(outer);
                undo.push(self.validity.apply(change.validity_update));
                Ok(())
            }
            Err(refusal) => {
                self.document.rollback_outer(outer);
                Err(refusal)
            }
        }
    }

    fn begin_inner_change(&mut self) -> OuterChange {
        self.document.begin_inner().expect("the transaction's change is open")
    }

    /// [CIB-11] Authorizes the whole transaction with the permissions from before its first
    /// request, so that no request can grant permissions for a later one.
    fn authorize_all(&self, call: &Call<'_>) -> Result<(), Refusal> {
        if call.user.is_none() {
            return Ok(());
        }
        // The version and stamps that each request updated are not the user's changes.
        let mut unstamped = self.document.clone();
        let before = self.document.changes().expect("an open change").before().root();
        let root = unstamped.root().id();
        for name in FIELDS.into_iter().chain(changes::STAMPS) {
            match before.attr(name) {
                Some(value) => {
                    unstamped.set_attr(root, name, value)?;
                }
                None => {
                    unstamped.remove_attr(root, name);
                }
            }
        }
        let log = unstamped.changes().expect("an open change");
        access::authorize(log, &unstamped, call)
    }

    /// Authorizes the transaction as a whole, and increments the version for it.
    fn finish_transaction(&mut self, call: &Call<'_>) -> Result<Outcome, Refusal> {
        self.authorize_all(call)?;
        self.check_limits(call)?;
        let log = self.document.changes().expect("an open change");
        let effect = changes::net_effect(log, &self.document);
        let mut outcome = Outcome::success();
        if effect.any {
            if call.increments_version {
                changes::increment_version(&mut self.document, effect.configuration)?;
            }
            outcome.patch = self.patch(call, false);
        }
        let log = self.document.changes().expect("an open change");
        outcome.configuration_changed =
            effect.configuration || changes::belongs_on_disk(log, &self.document);
        if effect.configuration && !call.has(CallOptions::NO_MTIME) {
            changes::update_stamps(&mut self.document, call)?;
        }
        Ok(outcome)
    }
}

/// Decodes one request of a transaction. It inherits the outer request's user and limits.
fn inner_call<'a>(outer: &Call<'a>, request: NodeRef<'a>) -> Result<Call<'a>, Refusal> {
    let inner = Call::from_request(request, outer).ok_or_else(|| {
        let name: String = request.attr("cib_op").unwrap_or("").chars().take(40).collect();
        Refusal::new(errno::EINVAL, format!("unknown operation {name:?}"))
    })?;
    if !inner.operation.is_allowed_in_transaction() || request.attr("cib_host").is_some() {
        let name = inner.operation.name();
        let reason =
            format!("{name} is not allowed in a transaction, or is addressed to a single node");
        return Err(Refusal::new(errno::EOPNOTSUPP, reason));
    }
    let inherited =
        if outer.has(CallOptions::NO_MTIME) { CallOptions::NO_MTIME } else { CallOptions::NONE };
    Ok(Call { options: inner.options.union(inherited), wants_digest: false, ..inner })
}
