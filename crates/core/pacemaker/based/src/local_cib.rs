//! This node's copy of the CIB, and the execution of requests on it.

use std::sync::Arc;
use std::time::Duration;

use cib::acl::{self, Acl};
use cib::{Call, CallOptions, Cib, Operation, Outcome};
use ha_xml::{Document, NodeRef};
use messaging::ipc::Users;
use pcmk_types::FeatureSet;
use pcmk_types::codes::LegacyCode;
use sansio::edge::Level;
use sansio::{Mono, Now};
use schema::Version;

use crate::config::Config;
use crate::outbox::Outbox;
use crate::reply::Reply;
use crate::request::Request;
use crate::stamp::stamp;
use crate::{level, rc};

/// At most one patchset in this interval carries a digest. Those of status updates never do.
const PATCH_DIGEST_INTERVAL: Duration = Duration::from_secs(60);

pub(crate) struct LocalCib {
    cib: Cib,
    users: Arc<dyn Users>,
    feature_limit: FeatureSet,
    newest_installed_schema: Version,
    /// The seed for the hash function of the CIB's ID index. Clients must not know it.
    index_seed: u64,
    /// The CIB on disk failed validation. Every request is refused until the daemon is restarted.
    is_invalid: bool,
    next_patch_digest: Mono,
}

/// The verdict on the CIB that was read from disk.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum LoadResult {
    Valid,
    /// The daemon runs, but refuses every request.
    Invalid,
    /// The CIB is from a release that is too new or too old, and was not loaded.
    Unsupported,
}

/// The owned values that a [`Call`] borrows.
struct CallContext {
    stamp: String,
    groups: Vec<String>,
}

impl LocalCib {
    /// The CIB is empty until [`LocalCib::load`] is called.
    pub(crate) fn new(config: &Config, users: Arc<dyn Users>) -> Self {
        Self {
            cib: Cib::empty(FeatureSet::PACEMAKER_2_1_5, config.newest_schema, 0),
            users,
            feature_limit: config.feature_limit,
            newest_installed_schema: config.newest_schema,
            index_seed: config.seed,
            is_invalid: false,
            next_patch_digest: Mono(0),
        }
    }

    /// Validates and adopts the CIB that was read from disk, and logs what is wrong with it.
    pub(crate) fn load(&mut self, document: Document, out: &mut Outbox) -> LoadResult {
        let mut cib = Cib::new(document);
        if let Some(reason) = cib::too_new(cib.document().root()) {
            let advice = "Its files are unchanged. Install a newer release on this node";
            out.log(Level::Critical, format!("{reason}. {advice}"));
            return LoadResult::Unsupported;
        }
        if let Some(feature_set) = cib.level().filter(|it| *it < FeatureSet::LOWEST) {
            out.log(Level::Critical, level::too_old_text(feature_set));
            return LoadResult::Unsupported;
        }
        let newest = cib::usable_schema(self.newest_installed_schema, cib.document().root());
        let validation = cib.validate(newest);
        cib.index_ids(self.index_seed);
        self.cib = cib;
        self.is_invalid = validation.is_err();
        let Err(refusal) = validation else { return LoadResult::Valid };
        if let Some(reason) = refusal.reason {
            out.log(Level::Error, format!("CIB does not validate: {reason}"));
        }
        let text = format!(
            "The CIB cannot be used: {}. All requests will be refused until you correct the \
             CIB and restart the cluster on this node",
            rc::SCHEMA_VALIDATION.text()
        );
        out.log(Level::Error, text);
        LoadResult::Invalid
    }

    pub(crate) fn get(&self) -> &Cib {
        &self.cib
    }

    pub(crate) fn document(&self) -> &Document {
        self.cib.document()
    }

    /// The feature set whose protocol and behaviour the daemon follows.
    pub(crate) fn feature_set(&self) -> FeatureSet {
        level::of_cib(self.cib.level(), self.feature_limit)
    }

    /// The newest schema that this node can use for the current CIB.
    pub(crate) fn usable_schema(&self) -> Version {
        cib::usable_schema(self.newest_installed_schema, self.document().root())
    }

    /// The operating system groups that list a user as a member.
    pub(crate) fn groups_of(&self, user: &str) -> Vec<String> {
        self.users.groups(user)
    }

    /// The request's user, if ACLs apply to that user.
    pub(crate) fn restricted_user<'a>(&self, request: &'a Request) -> Option<&'a str> {
        request.user().filter(|user| acl::is_required(self.document(), user))
    }

    /// The reply to any request while the CIB is invalid. It contains as much of the CIB as the
    /// user may read.
    pub(crate) fn refuse_if_invalid(&self, request: &Request, out: &mut Outbox) -> Option<Reply> {
        if !self.is_invalid {
            return None;
        }
        let text = format!(
            "Operation ignored, cluster configuration is invalid. Please repair and restart: {}",
            rc::SCHEMA_VALIDATION.text()
        );
        out.log(Level::Error, text);
        let document = self.document();
        let view = match self.restricted_user(request) {
            Some(user) => {
                Acl::for_user(document, user, &self.groups_of(user)).readable_view(document)
            }
            None => Some(document.snapshot()),
        };
        Some(Reply::new(rc::SCHEMA_VALIDATION).with_document(view.as_ref()))
    }

    /// [CIB-14] Refuses a client's request that upstream nodes would misinterpret, before they
    /// receive it.
    pub(crate) fn admit(
        &self,
        request: &Request,
        operation: Operation,
        out: &mut Outbox,
    ) -> Result<(), LegacyCode> {
        let uses_xpath = operation.modifies() && request.has(CallOptions::XPATH);
        if !uses_xpath && operation != Operation::CommitTransaction {
            return Ok(());
        }
        let context = CallContext { stamp: String::new(), groups: self.acl_groups(request) };
        self.cib.admit(&self.call(request, operation, request.data(), &context)).map_err(
            |refusal| {
                let reason = refusal.reason.as_deref().unwrap_or_default();
                out.log(
                    Level::Notice,
                    format!("{} request was refused: {reason}", operation.name()),
                );
                refusal.code
            },
        )
    }

    pub(crate) fn query(&self, now: Now, request: &Request) -> Outcome {
        let context = self.context(now, request);
        let call = self.call(request, Operation::Query, request.data(), &context);
        self.cib.query(&call)
    }

    /// Executes a request that modifies the CIB.
    pub(crate) fn modify(
        &mut self,
        now: Now,
        request: &Request,
        operation: Operation,
        input: Option<NodeRef<'_>>,
        omits_history_patch: bool,
        out: &mut Outbox,
    ) -> Outcome {
        let context = self.context(now, request);
        let wants_digest = !request.is_for_status() && now.mono >= self.next_patch_digest;
        let call = Call {
            wants_digest,
            omits_history_patch,
            ..self.call(request, operation, input, &context)
        };
        let outcome = self.cib.perform(&call);
        if wants_digest && outcome.patch.is_some() {
            self.next_patch_digest = now.mono + PATCH_DIGEST_INTERVAL;
        }
        if let Some(reason) = &outcome.reason {
            out.log(Level::Info, format!("{} request was refused: {reason}", operation.name()));
        }
        outcome
    }

    /// Executes a request on `copy`, exactly as it would be executed on this node's CIB.
    pub(crate) fn simulate(
        &self,
        copy: &mut Cib,
        now: Now,
        request: &Request,
        operation: Operation,
        input: Option<NodeRef<'_>>,
    ) -> Outcome {
        let context = self.context(now, request);
        copy.perform(&self.call(request, operation, input, &context))
    }

    fn context(&self, now: Now, request: &Request) -> CallContext {
        CallContext { stamp: stamp(now), groups: self.acl_groups(request) }
    }

    /// The groups of the request's user. They are looked up only if ACLs apply.
    fn acl_groups(&self, request: &Request) -> Vec<String> {
        self.restricted_user(request).map(|user| self.groups_of(user)).unwrap_or_default()
    }

    fn call<'a>(
        &self,
        request: &'a Request,
        operation: Operation,
        input: Option<NodeRef<'a>>,
        context: &'a CallContext,
    ) -> Call<'a> {
        let digest = request.attr("digest").filter(|_| operation == Operation::Replace);
        let digest_feature_set =
            request.attr("crm_feature_set").unwrap_or(FeatureSet::DEFAULT_TEXT);
        Call {
            section: request.attr("cib_section").filter(|_| operation != Operation::ApplyPatch),
            input,
            options: request.options(),
            user: request.user(),
            groups: &context.groups,
            origin: request.origin(),
            client: request.attr("cib_clientname"),
            stamp: &context.stamp,
            level: self.feature_set(),
            max_feature_set: Some(self.feature_limit),
            newest_schema: self.schema_limit(request, operation, input),
            schema_max: request.attr("cib_schema_max").and_then(Version::from_name),
            digest: digest.map(|digest| (digest, digest_feature_set)),
            increments_version: !request.is_global_update()
                && !request.has(CallOptions::INHIBIT_BROADCAST),
            admitted: true,
            ..Call::new(operation)
        }
    }

    /// The newest schema that a request may give the CIB.
    ///
    /// A client cannot choose a schema that some node with the cluster's feature set might lack.
    /// That limit does not apply if a peer has chosen the schema, or if the CIB already exceeds it.
    fn schema_limit(
        &self,
        request: &Request,
        operation: Operation,
        input: Option<NodeRef<'_>>,
    ) -> Version {
        let replacement = input.filter(|input| operation == Operation::Replace && input.is("cib"));
        let new_feature_set = replacement.and_then(|cib| cib.attr("crm_feature_set"));
        let new_feature_set = new_feature_set.map_or(FeatureSet::LOWEST, FeatureSet::parse);
        let shared = cib::newest_schema(self.feature_set().max(new_feature_set));
        let current = self.document().root().attr("validate-with").and_then(Version::from_name);
        let is_chosen_by_peer =
            request.is_global_update() || request.attr("cib_schema_max").is_some();
        if is_chosen_by_peer || current.is_some_and(|current| current > shared) {
            let for_replacement =
                replacement.map(|cib| cib::usable_schema(self.newest_installed_schema, cib));
            return self.usable_schema().max(for_replacement.unwrap_or(Version::new(1, 0)));
        }
        // Schema 4.0 does not depend on the installed files; see `cib::usable_schema`.
        if shared == Version::V4_0 { shared } else { shared.min(self.newest_installed_schema) }
    }
}
