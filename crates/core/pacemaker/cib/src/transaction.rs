//! Transactions: several requests as one, all or nothing.
//!
//! Each request is carried out and counted as if it came alone, on what those
//! before it left; then the whole is counted once more. That is how 2.1.9
//! comes to its version, and the version is in the digests.

use std::cell::Cell;

use ha_xml::{NodeRef, Outer};
use pcmk_types::codes::ReturnCode;

use crate::access;
use crate::call::{Call, CallOptions, Outcome, Refusal, errno};
use crate::counting;
use crate::document::Cib;
use crate::validity::Judged;
use crate::version::FIELDS;

/// How many requests a transaction may have.
const MOST: usize = 10_000;

impl Cib {
    /// Carries a transaction out: `<cib_transaction>` with a `<cib_command>`
    /// for each request. The outer request says whose rights count.
    pub(crate) fn commit_transaction(&mut self, call: &Call<'_>) -> Outcome {
        let mut undo = Vec::new();
        // The expressions of a transaction share twice the budget of a single one.
        let steps = 2 * crate::operations::budget(&self.document, call);
        let budget = Cell::new(call.budget.map_or(steps, Cell::get));
        let call = &Call { budget: Some(&budget), ..*call };
        self.document.begin();
        match self.all(call, &mut undo) {
            Ok(outcome) if !call.has(CallOptions::DRY_RUN) => {
                let log = self.document.commit().expect("an open change");
                Outcome { changed: !log.is_empty(), ..outcome }
            }
            result => {
                self.document.rollback();
                undo.into_iter().rev().for_each(|judged| drop(self.validity.follow(judged)));
                match result {
                    Ok(outcome) => Outcome { configuration_changed: false, ..outcome },
                    Err(refusal) => refusal.into(),
                }
            }
        }
    }

    fn all(&mut self, call: &Call<'_>, undo: &mut Vec<Judged>) -> Result<Outcome, Refusal> {
        let Some(transaction) = call.input.filter(|input| input.is("cib_transaction")) else {
            return Err(Refusal::new(
                ReturnCode::ERROR,
                "the request has no <cib_transaction> element",
            ));
        };
        let requests: Vec<_> = transaction.elements().filter(|r| r.is("cib_command")).collect();
        if requests.len() > MOST {
            let what =
                format!("the transaction has {} requests; the limit is {MOST}", requests.len());
            return Err(Refusal::new(errno::EMSGSIZE, what));
        }
        for (number, request) in requests.into_iter().enumerate() {
            self.one(call, request, undo).map_err(|refusal| {
                let reason =
                    format!("request {} of the transaction: {}", number + 1, refusal.reason);
                Refusal { reason, answer: None, patch: None, ..refusal }
            })?;
        }
        self.finish(call)
    }

    /// One request, in a change inside of the open one.
    fn one(
        &mut self,
        call: &Call<'_>,
        request: NodeRef<'_>,
        undo: &mut Vec<Judged>,
    ) -> Result<(), Refusal> {
        let inner = inner_call(call, request)?;
        let outer = self.open_inner();
        match self.attempt(&inner) {
            Ok(step) if inner.has(CallOptions::DRY_RUN) => {
                drop(step);
                self.document.rollback();
                self.document.begin();
                self.document.end_inner(outer);
                Ok(())
            }
            Ok(step) => {
                self.document.end_inner(outer);
                undo.push(self.validity.follow(step.judged));
                Ok(())
            }
            Err(refusal) => {
                self.document.rollback_outer(outer);
                Err(refusal)
            }
        }
    }

    fn open_inner(&mut self) -> Outer {
        self.document.begin_inner().expect("the transaction's change is open")
    }

    /// Whether the whole may be the user's by the permissions before the first
    /// request, so that no request gives him rights for the next. What was
    /// counted and stamped for each is not his doing.
    fn permit_all(&self, call: &Call<'_>) -> Result<(), Refusal> {
        if call.user.is_none() {
            return Ok(());
        }
        let mut asked = self.document.clone();
        let before = self.document.changes().expect("an open change").before().root();
        let root = asked.root().id();
        for name in FIELDS.into_iter().chain(counting::STAMPS) {
            match before.attr(name) {
                Some(value) => {
                    asked.set_attr(root, name, value)?;
                }
                None => {
                    asked.remove_attr(root, name);
                }
            }
        }
        let log = asked.changes().expect("an open change");
        access::permit(log, &asked, call)
    }

    /// Judges and counts the whole.
    fn finish(&mut self, call: &Call<'_>) -> Result<Outcome, Refusal> {
        self.permit_all(call)?;
        self.check_limits(call)?;
        let log = self.document.changes().expect("an open change");
        let net = counting::net(log, &self.document);
        let mut outcome = Outcome::fine();
        if net.any {
            if call.counts {
                counting::count(&mut self.document, net.configuration)?;
            }
            outcome.patch = self.patch(call, false);
        }
        let log = self.document.changes().expect("an open change");
        outcome.configuration_changed =
            net.configuration || counting::belongs_on_disk(log, &self.document);
        if net.configuration && !call.has(CallOptions::NO_MTIME) {
            counting::stamp(&mut self.document, call)?;
        }
        Ok(outcome)
    }
}

/// A request of a transaction as one of its own, with the outer one's rights
/// and limits.
fn inner_call<'a>(outer: &Call<'a>, request: NodeRef<'a>) -> Result<Call<'a>, Refusal> {
    let inner = Call::of_request(request, outer).ok_or_else(|| {
        let name: String = request.attr("cib_op").unwrap_or("").chars().take(40).collect();
        Refusal::new(errno::EINVAL, format!("unknown operation {name:?}"))
    })?;
    if !inner.operation.fits_transaction() || request.attr("cib_host").is_some() {
        let name = inner.operation.name();
        let what =
            format!("{name} is not allowed in a transaction, or is addressed to a single node");
        return Err(Refusal::new(errno::EOPNOTSUPP, what));
    }
    let kept =
        if outer.has(CallOptions::NO_MTIME) { CallOptions::NO_MTIME } else { CallOptions::NONE };
    Ok(Call { options: inner.options.with(kept), digests: false, ..inner })
}
