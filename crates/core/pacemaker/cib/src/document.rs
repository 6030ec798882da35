//! The CIB and the way of a request through it.

use std::cell::Cell;

use ha_xml::patchset::{self, AttrOrder, Version};
use ha_xml::{Changes, Document, EditError, Escaping, ParseError};
use pcmk_types::FeatureSet;
use pcmk_types::codes::ReturnCode;
use sansio::mutant;

use crate::access;
use crate::call::{Call, CallOptions, Operation, Outcome, Refresh, Refusal, errno};
use crate::counting;
use crate::editor::{self, Editor};
use crate::operations;
use crate::validity::{Judged, Validity};
use crate::version;

/// The CIB with what is derived from it. A clone is a snapshot: it shares
/// everything until one of both changes.
#[derive(Debug, Clone)]
pub struct Cib {
    pub(crate) document: Document,
    /// What the schema says of the document as it is; not known until the
    /// first change that wants to know.
    pub(crate) validity: Validity,
}

impl Cib {
    /// Reads a CIB, and gives it a status section where it has none, as
    /// Pacemaker does. Whether the schema allows it is asked by
    /// [`Cib::validate`].
    ///
    /// # Errors
    /// When the text is no XML, with the place.
    pub fn parse(text: &[u8]) -> Result<Self, ParseError> {
        Ok(Self::new(Document::parse(text)?))
    }

    /// A CIB of a document.
    pub fn new(mut document: Document) -> Self {
        document.commit();
        let mut new = Self { document, validity: Validity::default() };
        new.ensure_status();
        new
    }

    /// Adds a status section where there is none, as at each start.
    pub fn ensure_status(&mut self) {
        let root = self.document.root();
        if root.is("cib") && root.child("status").is_none() {
            let root = root.id();
            self.document.add_element(root, "status").expect("a name that XML has");
        }
    }

    /// A CIB without anything in it, as `cibadmin --empty` prints it.
    pub fn empty(level: FeatureSet, newest_schema: schema::Version, epoch: u32) -> Self {
        Self::new(skeleton(level, newest_schema, epoch).expect("names and values that XML has"))
    }

    /// Keeps an index of ids from here on, which makes changes of elements
    /// with an id cost what they touch: for a CIB that lives. `seed` is a
    /// number that strangers do not know.
    pub fn index_ids(&mut self, seed: u64) {
        self.document.index_ids(seed);
    }

    /// The document.
    pub fn document(&self) -> &Document {
        &self.document
    }

    /// `admin_epoch`, `epoch`, `num_updates`; 0 for what is missing.
    pub fn version(&self) -> Version {
        Version::of(self.document.root())
    }

    /// The feature set that it names.
    pub fn level(&self) -> Option<FeatureSet> {
        self.document.root().attr("crm_feature_set").map(FeatureSet::parse)
    }

    /// The digest that answers to pings and replacements carry among nodes of
    /// this level.
    pub fn digest(&self, level: FeatureSet) -> String {
        let root = self.document.root();
        patchset::digest_for(root, Some(&level.to_string()), Escaping::of(level))
    }

    /// Whether its schema, of those up to `newest`, allows it. A CIB that names
    /// no schema is not checked, and says so from then on, as in the reference.
    ///
    /// # Errors
    /// With what the schema says; the CIB is as before.
    pub fn validate(&mut self, newest: schema::Version) -> Result<(), Box<Outcome>> {
        self.document.begin();
        match self.validity.judge(&mut self.document, newest) {
            Ok(judged) => {
                self.document.commit();
                self.validity.follow(judged);
                Ok(())
            }
            Err(refusal) => {
                self.document.rollback();
                Err(Box::new(refusal.into()))
            }
        }
    }

    /// Answers a query.
    pub fn query(&self, call: &Call<'_>) -> Outcome {
        match call.operation {
            Operation::Query => Outcome::of_query(self.answer(call)),
            Operation::Noop => Outcome::fine(),
            other => {
                let what = format!("operation {} is not supported as a CIB query", other.name());
                Refusal::new(errno::EPROTONOSUPPORT, what).into()
            }
        }
    }

    fn answer(&self, call: &Call<'_>) -> Result<Document, Refusal> {
        let view = access::view(&self.document, call)?;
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
                input.elements().filter_map(|request| Call::of_request(request, call)).collect()
            }
            _ => vec![*call],
        };
        let mut removals = calls.iter().filter(|call| operations::removes(call)).peekable();
        if removals.peek().is_none() {
            return Ok(());
        }
        // A user who may read nothing matches nothing, and is refused on execution.
        let Ok(view) = access::view(&self.document, call) else { return Ok(()) };
        let document = view.as_ref().unwrap_or(&self.document);
        let checked = removals.try_for_each(|call| operations::check_removal(document, call));
        checked.map_err(|refusal| Box::new(refusal.into()))
    }

    /// [CIB-1] Carries a request out, or refuses it and leaves everything as it
    /// was.
    pub fn perform(&mut self, call: &Call<'_>) -> Outcome {
        if !call.operation.modifies() {
            return self.query(call);
        }
        if call.operation == Operation::CommitTransaction {
            return self.commit_transaction(call);
        }
        self.document.begin();
        match self.attempt(call) {
            Ok(step) if call.has(CallOptions::DRY_RUN) => {
                self.document.rollback();
                Outcome { answer: step.answer, patch: step.patch, ..Outcome::fine() }
            }
            Ok(step) => self.keep(step),
            Err(refusal) => {
                let is_schemas = refusal.code == ReturnCode::SCHEMA_VALIDATION;
                if mutant::active("CIB-1/remove") || mutant::active("CIB-1/weaken") && is_schemas {
                    self.document.commit();
                }
                self.document.rollback();
                refusal.into()
            }
        }
    }

    /// One operation in the open change.
    pub(crate) fn attempt(&mut self, call: &Call<'_>) -> Result<Step, Refusal> {
        let view = access::search(&self.document, call)?;
        let restricted = access::is_restricted(&self.document, call);
        let mut editor = Editor::new(&mut self.document, call.level, view);
        editor.said = restricted.then(Vec::new);
        let done = operations::carry_out(&mut editor, call)?;
        let Editor { counts_as_configuration, mut dirty, said, .. } = editor;
        editor::strip_text(&mut self.document)?;
        let log = self.document.changes().expect("an open change");
        access::guess(log, &self.document, said, call)?;
        access::permit(log, &self.document, call)?;
        self.check_level(call)?;
        // Before it is counted: what is counted on top must not hide it.
        let went_back = self.check_version().err();
        let mut raises_epoch = counts_as_configuration;
        if call.level.edits_leniently() {
            let expanded = counting::expand_new_values(&mut self.document)?;
            dirty |= expanded.any;
            raises_epoch |= expanded.configuration;
        }
        let log = self.document.changes().expect("an open change");
        if done.compares {
            let net = counting::net(log, &self.document);
            (dirty, raises_epoch) = (net.any, net.configuration);
        }
        let refresh = refresh(call.operation, log, &self.document);
        let mut step = Step { answer: done.answer, refresh, ..Step::default() };
        if dirty {
            if call.counts {
                counting::count(&mut self.document, raises_epoch)?;
            }
            step.patch = self.patch(call, done.whole);
        }
        let refused_with = |step: &mut Step, refusal: Refusal| {
            Err(Refusal { patch: step.patch.take().map(Box::new), ..refusal })
        };
        if let Some(refusal) = went_back {
            return refused_with(&mut step, refusal);
        }
        let log = self.document.changes().expect("an open change");
        step.configuration_changed = raises_epoch
            || call.operation.writes_through()
            || counting::belongs_on_disk(log, &self.document);
        if dirty && raises_epoch && !call.has(CallOptions::NO_MTIME) {
            counting::stamp(&mut self.document, call)?;
        }
        match self.judge(call) {
            Ok(judged) => Ok(Step { judged, ..step }),
            Err(refusal) => refused_with(&mut step, refusal),
        }
    }

    /// [CIB-5] Nothing of a newer feature set, and no version that goes back.
    pub(crate) fn check_limits(&self, call: &Call<'_>) -> Result<(), Refusal> {
        self.check_level(call)?;
        self.check_version()
    }

    fn check_level(&self, call: &Call<'_>) -> Result<(), Refusal> {
        let root = self.document.root();
        let level = root.attr("crm_feature_set").map(FeatureSet::parse);
        if let (Some(level), Some(limit)) = (level, call.limit)
            && level > limit
        {
            let what = format!("feature set {level} is newer than the highest supported ({limit})");
            return Err(Refusal::new(errno::EPROTONOSUPPORT, what));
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
            let what = format!("the CIB version would decrease from {old} to {new}");
            return Err(Refusal::new(ReturnCode::OLD_DATA, what));
        }
        Ok(())
    }

    /// The patchset of the open change. Where a whole document came, the
    /// reference compares both, and then another order of attributes is a
    /// difference.
    pub(crate) fn patch(&self, call: &Call<'_>, whole: bool) -> Option<Document> {
        let log = self.document.changes()?;
        let mut patch = match whole {
            true => patchset::diff(log.before(), &self.document, AttrOrder::Significant)?,
            false => patchset::from_changes(log, &self.document)?,
        };
        if call.digests {
            // Of the set that the outcome has: who applies it looks there.
            let root = self.document.root();
            let set = root.attr("crm_feature_set");
            let digest = patchset::digest_for(root, set, Escaping::of(call.level));
            patchset::set_digest(&mut patch, &digest);
        }
        Some(patch)
    }

    /// What the schema says. Changes of the status alone are not asked about:
    /// it says nothing of them.
    fn judge(&mut self, call: &Call<'_>) -> Result<Judged, Refusal> {
        let is_status = call.section.is_some_and(|name| name.eq_ignore_ascii_case("status"));
        let log = self.document.changes().expect("an open change");
        if is_status && counting::is_status_only(log, &self.document) {
            return Ok(Judged::Unasked);
        }
        let judged = self.validity.judge(&mut self.document, call.newest_schema);
        judged.map_err(|refusal| {
            let log = self.document.changes().expect("an open change");
            let answer = access::shown(log, &self.document, call).map(Box::new);
            Refusal { answer, ..refusal }
        })
    }

    fn keep(&mut self, step: Step) -> Outcome {
        let Step { answer, patch, configuration_changed, refresh, judged } = step;
        let log = self.document.commit().expect("an open change");
        self.validity.follow(judged);
        let changed = !log.is_empty();
        Outcome { answer, patch, changed, configuration_changed, refresh, ..Outcome::fine() }
    }
}

/// What an operation came to, to be kept or not.
#[derive(Debug, Default)]
pub(crate) struct Step {
    pub(crate) answer: Option<Document>,
    pub(crate) patch: Option<Document>,
    pub(crate) configuration_changed: bool,
    pub(crate) refresh: Refresh,
    pub(crate) judged: Judged,
}

/// What peers of 2.1.5 are told of a replacement or an erasure.
fn refresh(operation: Operation, log: &Changes, after: &Document) -> Refresh {
    match operation {
        Operation::Erase => Refresh::ALL,
        Operation::Replace => counting::parts(log, after),
        _ => Refresh::default(),
    }
}

/// An empty CIB, by `createEmptyCib` in Pacemaker's lib/cib/cib_utils.c.
pub(crate) fn skeleton(
    level: FeatureSet,
    newest_schema: schema::Version,
    epoch: u32,
) -> Result<Document, EditError> {
    let mut new = Document::new("cib")?;
    let root = new.root().id();
    new.set_attr(root, "crm_feature_set", &level.to_string())?;
    new.set_attr(root, "validate-with", &newest_schema.name())?;
    new.set_attr(root, "epoch", &epoch.to_string())?;
    new.set_attr(root, "num_updates", "0")?;
    new.set_attr(root, "admin_epoch", "0")?;
    let configuration = new.add_element(root, "configuration")?;
    new.add_element(root, "status")?;
    for section in ["crm_config", "nodes", "resources", "constraints"] {
        new.add_element(configuration, section)?;
    }
    Ok(new)
}
