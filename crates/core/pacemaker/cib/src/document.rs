//! The CIB, and the steps that every request passes through.

mod transaction;

use std::cell::Cell;

use ha_xml::patchset::{self, AttrOrder, Version};
use ha_xml::{Changes, Document, Escaping, ParseError};
use pcmk_types::FeatureSet;
use pcmk_types::codes::ReturnCode;
use sansio::mutant;

use crate::access;
use crate::call::{Call, CallOptions, Operation};
use crate::changes;
use crate::editor::{self, Editor};
use crate::operations;
use crate::outcome::{ChangedSections, Outcome, Refusal, errno};
use crate::skeleton::skeleton;
use crate::validity::{Validity, ValidityUpdate};
use crate::version;

/// The CIB document and its cached validation state. A clone is a cheap snapshot, which shares its
/// memory with the original until one of them changes.
#[derive(Debug, Clone)]
pub struct Cib {
    document: Document,
    /// Empty until the document is first validated.
    validity: Validity,
}

impl Cib {
    /// Parses a CIB, and adds a status section if it has none, as Pacemaker does. The CIB is not
    /// validated; see [`Cib::validate`].
    ///
    /// # Errors
    /// The text is not well-formed XML.
    pub fn parse(text: &[u8]) -> Result<Self, ParseError> {
        Ok(Self::new(Document::parse(text)?))
    }

    /// Wraps a document, and adds a status section if it has none.
    pub fn new(mut document: Document) -> Self {
        document.commit();
        let mut new = Self { document, validity: Validity::default() };
        new.ensure_status();
        new
    }

    /// Adds a status section if there is none.
    pub fn ensure_status(&mut self) {
        let root = self.document.root();
        if root.is("cib") && root.child("status").is_none() {
            let root = root.id();
            self.document.add_element(root, "status").expect("a name that XML has");
        }
    }

    /// An empty CIB, as `cibadmin --empty` prints it.
    pub fn empty(feature_set: FeatureSet, newest_schema: schema::Version, epoch: u32) -> Self {
        Self::new(
            skeleton(feature_set, newest_schema, epoch).expect("names and values that XML has"),
        )
    }

    /// Maintains an index of IDs from now on, so that a change finds an element by its ID without a
    /// search. This pays off for a long-lived CIB. `seed` keys the index's hash function, and must
    /// not be known to clients.
    pub fn index_ids(&mut self, seed: u64) {
        self.document.index_ids(seed);
    }

    pub fn document(&self) -> &Document {
        &self.document
    }

    /// The values of `admin_epoch`, `epoch` and `num_updates`. A missing one is 0.
    pub fn version(&self) -> Version {
        Version::of(self.document.root())
    }

    /// The value of `crm_feature_set`.
    pub fn level(&self) -> Option<FeatureSet> {
        self.document.root().attr("crm_feature_set").map(FeatureSet::parse)
    }

    /// The digest that nodes with this feature set use in ping replies and full syncs.
    pub fn digest(&self, feature_set: FeatureSet) -> String {
        let root = self.document.root();
        patchset::digest_for(root, Some(&feature_set.to_string()), Escaping::of(feature_set))
    }

    /// Validates the CIB against its schema, which must not be newer than `newest`. As in
    /// Pacemaker, a CIB that names no schema is not checked, and gets `validate-with="none"`.
    ///
    /// # Errors
    /// The schema violations. The CIB is unchanged.
    pub fn validate(&mut self, newest: schema::Version) -> Result<(), Box<Outcome>> {
        self.document.begin();
        match self.validity.check(&mut self.document, newest) {
            Ok(validity_update) => {
                self.document.commit();
                self.validity.apply(validity_update);
                Ok(())
            }
            Err(refusal) => {
                self.document.rollback();
                Err(Box::new(refusal.into()))
            }
        }
    }

    /// Executes a request that does not modify the CIB.
    pub fn query(&self, call: &Call<'_>) -> Outcome {
        match call.operation {
            Operation::Query => Outcome::from_query(self.query_view(call)),
            Operation::Noop => Outcome::success(),
            other => {
                let reason = format!("operation {} is not supported as a CIB query", other.name());
                Refusal::new(errno::EPROTONOSUPPORT, reason).into()
            }
        }
    }

    fn query_view(&self, call: &Call<'_>) -> Result<Document, Refusal> {
        let view = access::user_view(&self.document, call)?;
        operations::query(view.as_ref().unwrap_or(&self.document), call)
    }

    /// [CIB-14] Checks a client's request before it is sent to the other nodes.
    /// Pacemaker 2.1 deletes an element when an XPath selects its attribute, so a
    /// later refusal would leave the nodes of a mixed cluster with different CIBs.
    ///
    /// # Errors
    /// The code and reason of the refusal.
    pub fn admit(&self, call: &Call<'_>) -> Result<(), Box<Outcome>> {
        let budget = Cell::new(operations::budget(&self.document, call));
        let call = &Call { budget: Some(&budget), ..*call };
        let calls: Vec<Call<'_>> = match (call.operation, call.input) {
            (Operation::CommitTransaction, Some(input)) => {
                input.elements().filter_map(|request| Call::from_request(request, call)).collect()
            }
            _ => vec![*call],
        };
        let mut removals = calls.iter().filter(|call| operations::removes(call)).peekable();
        if removals.peek().is_none() {
            return Ok(());
        }
        // A user who may read nothing matches nothing, and is refused on execution.
        let Ok(view) = access::user_view(&self.document, call) else { return Ok(()) };
        let document = view.as_ref().unwrap_or(&self.document);
        let checked = removals.try_for_each(|call| operations::check_removal(document, call));
        checked.map_err(|refusal| Box::new(refusal.into()))
    }

    /// [CIB-1] Executes a request. If it is refused, the CIB is unchanged.
    pub fn perform(&mut self, call: &Call<'_>) -> Outcome {
        if !call.operation.modifies() {
            return self.query(call);
        }
        if call.operation == Operation::CommitTransaction {
            return self.commit_transaction(call);
        }
        debug_assert!(self.document.changes().is_none(), "a previous request left a change open");
        self.document.begin();
        match self.execute(call) {
            Ok(change) if call.has(CallOptions::DRY_RUN) => {
                self.document.rollback();
                Outcome { answer: change.answer, patch: change.patch, ..Outcome::success() }
            }
            Ok(change) => self.commit_change(change),
            Err(refusal) => {
                let is_invalid = refusal.code == ReturnCode::SCHEMA_VALIDATION;
                if mutant::active("CIB-1/remove") || mutant::active("CIB-1/weaken") && is_invalid {
                    self.document.commit();
                }
                self.document.rollback();
                refusal.into()
            }
        }
    }

    /// Executes one operation, then authorizes it, increments the version and validates the result.
    /// The caller must have called `Document::begin`, and commits or rolls back the edits
    /// afterwards.
    fn execute(&mut self, call: &Call<'_>) -> Result<PendingChange, Refusal> {
        let view = access::search_view(&self.document, call)?;
        let restricted = access::is_restricted(&self.document, call);
        let mut editor = Editor::new(&mut self.document, call.level, view);
        editor.stated = restricted.then(Vec::new);
        let applied = operations::apply(&mut editor, call)?;
        let Editor { mut raises_epoch, mut dirty, stated, .. } = editor;
        editor::strip_text(&mut self.document)?;
        let log = self.document.changes().expect("an open change");
        access::refuse_guesses(log, &self.document, stated, call)?;
        access::authorize(log, &self.document, call)?;
        self.check_feature_set(call)?;
        // Check this before the version is incremented, which could hide a decrease. The refusal is
        // returned further down, with the patchset.
        let version_error = self.check_version().err();
        if call.level.edits_leniently() {
            let expanded = changes::expand_new_values(&mut self.document)?;
            dirty |= expanded.any;
            raises_epoch |= expanded.configuration;
        }
        let log = self.document.changes().expect("an open change");
        if applied.compares_documents {
            let effect = changes::net_effect(log, &self.document);
            (dirty, raises_epoch) = (effect.any, effect.configuration);
        }
        let refresh = sections_to_refresh(call.operation, log, &self.document);
        let mut change =
            PendingChange { answer: applied.answer, refresh, ..PendingChange::default() };
        if dirty {
            let omits_patch = call.omits_history_patch
                && changes::is_history_only(log, &self.document)
                && !version::is_at_limit(self.document.root(), "num_updates");
            if call.increments_version {
                changes::increment_version(&mut self.document, raises_epoch)?;
            }
            if !omits_patch {
                change.patch = self.patch(call, applied.is_whole_document);
            }
        }
        let refuse_with_patch = |change: &mut PendingChange, refusal: Refusal| {
            Err(Refusal { patch: change.patch.take().map(Box::new), ..refusal })
        };
        if let Some(refusal) = version_error {
            return refuse_with_patch(&mut change, refusal);
        }
        let log = self.document.changes().expect("an open change");
        change.configuration_changed = raises_epoch
            || call.operation.writes_through()
            || changes::belongs_on_disk(log, &self.document);
        // [CTRL-82] A peer's full sync has the stamps of the real change, which a join compares.
        let is_full_sync = call.digest.is_some() && !call.increments_version;
        if dirty && raises_epoch && !is_full_sync && !call.has(CallOptions::NO_MTIME) {
            changes::update_stamps(&mut self.document, call)?;
        }
        match self.validate_change(call) {
            Ok(validity_update) => Ok(PendingChange { validity_update, ..change }),
            Err(refusal) => refuse_with_patch(&mut change, refusal),
        }
    }

    /// [CIB-5] Refuses a feature set above the limit, and a version that has decreased.
    fn check_limits(&self, call: &Call<'_>) -> Result<(), Refusal> {
        self.check_feature_set(call)?;
        self.check_version()
    }

    fn check_feature_set(&self, call: &Call<'_>) -> Result<(), Refusal> {
        let root = self.document.root();
        let feature_set = root.attr("crm_feature_set").map(FeatureSet::parse);
        if let (Some(feature_set), Some(limit)) = (feature_set, call.max_feature_set)
            && feature_set > limit
        {
            let reason =
                format!("feature set {feature_set} is newer than the highest supported ({limit})");
            return Err(Refusal::new(errno::EPROTONOSUPPORT, reason));
        }
        Ok(())
    }

    fn check_version(&self) -> Result<(), Refusal> {
        let root = self.document.root();
        let log = self.document.changes().expect("an open change");
        let backwards = if mutant::active("CIB-5/weaken") {
            version::number(log.before().root(), "epoch") > version::number(root, "epoch")
        } else {
            version::went_backwards(log.before().root(), root)
        };
        if backwards && !mutant::active("CIB-5/remove") {
            let (old, new) = (Version::of(log.before().root()), Version::of(root));
            let reason = format!("the CIB version would decrease from {old} to {new}");
            return Err(Refusal::new(ReturnCode::OLD_DATA, reason));
        }
        Ok(())
    }

    /// The patchset of the uncommitted edits. If the request supplied a whole document, Pacemaker
    /// compares the old and new documents, so a different order of attributes counts as a change.
    fn patch(&self, call: &Call<'_>, is_whole_document: bool) -> Option<Document> {
        let log = self.document.changes()?;
        let mut patch = match is_whole_document {
            true => patchset::diff(log.before(), &self.document, AttrOrder::Significant)?,
            false => patchset::from_changes(log, &self.document)?,
        };
        if call.wants_digest {
            // Use the resulting CIB's feature set, because the receiver reads it from there.
            let root = self.document.root();
            let cib_feature_set = root.attr("crm_feature_set");
            let digest = patchset::digest_for(root, cib_feature_set, Escaping::of(call.level));
            patchset::set_digest(&mut patch, &digest);
        }
        Some(patch)
    }

    /// [CIB-7] Validates the uncommitted edits. A change of only the status section is skipped,
    /// because the schema does not constrain that section.
    fn validate_change(&mut self, call: &Call<'_>) -> Result<ValidityUpdate, Refusal> {
        let is_status = call.section.is_some_and(|name| name.eq_ignore_ascii_case("status"));
        let log = self.document.changes().expect("an open change");
        if is_status && changes::is_status_only(log, &self.document) {
            return Ok(ValidityUpdate::Unchanged);
        }
        let validity_update = self.validity.check(&mut self.document, call.newest_schema);
        validity_update.map_err(|refusal| {
            let log = self.document.changes().expect("an open change");
            let answer = access::readable_part(log, &self.document, call).map(Box::new);
            Refusal { answer, ..refusal }
        })
    }

    fn commit_change(&mut self, change: PendingChange) -> Outcome {
        let PendingChange { answer, patch, configuration_changed, refresh, validity_update } =
            change;
        let log = self.document.commit().expect("an open change");
        self.validity.apply(validity_update);
        let changed = !log.is_empty();
        Outcome { answer, patch, changed, configuration_changed, refresh, ..Outcome::success() }
    }
}

/// The result of an operation that has not been committed yet.
#[derive(Debug, Default)]
struct PendingChange {
    answer: Option<Document>,
    patch: Option<Document>,
    configuration_changed: bool,
    refresh: ChangedSections,
    validity_update: ValidityUpdate,
}

/// The sections for the `cib_refresh_notify` that Pacemaker 2.1.5's daemons expect after a
/// replacement or an erase.
fn sections_to_refresh(operation: Operation, log: &Changes, after: &Document) -> ChangedSections {
    match operation {
        Operation::Erase => ChangedSections::all(),
        Operation::Replace => changes::changed_sections(log, after),
        _ => ChangedSections::empty(),
    }
}
