//! Requests: their operations, options and parameters.

use std::cell::Cell;

use bitflags::bitflags;
use ha_xml::NodeRef;
use pcmk_types::FeatureSet;
use schema::Version;

/// The operation of a request. Each variant is documented with its name in `cib_op`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Operation {
    /// `cib_query`
    Query,
    /// `cib_create`
    Create,
    /// `cib_modify`
    Modify,
    /// `cib_apply_diff`
    ApplyPatch,
    /// `cib_replace`
    Replace,
    /// `cib_delete`
    Delete,
    /// `cib_delete_alt`, which no Pacemaker release executes any more
    AbsoluteDelete,
    /// `cib_erase`
    Erase,
    /// `cib_upgrade`
    Upgrade,
    /// `cib_bump`
    Bump,
    /// `cib_commit_transact`
    CommitTransaction,
    /// `cib_schemas`
    Schemas,
    /// `noop`
    Noop,
    /// `ping`
    Ping,
    /// `cib_ismaster`
    IsPrimary,
    /// `cib_master`
    Primary,
    /// `cib_slave`
    Secondary,
    /// `cib_slave_all`, from Pacemaker 2.1.5
    AllSecondary,
    /// `cib_sync`
    SyncAll,
    /// `cib_sync_one`
    SyncOne,
    /// `cib_shutdown_req`
    Shutdown,
}

/// The properties of an operation, from the table in Pacemaker 2.1.9's `lib/cib/cib_ops.c`.
struct OperationInfo {
    operation: Operation,
    name: &'static str,
    modifies: bool,
    privileged: bool,
    transaction: bool,
}

const OPERATIONS: &[OperationInfo] = &{
    use Operation::{
        AbsoluteDelete, AllSecondary, ApplyPatch, Bump, CommitTransaction, Create, Delete, Erase,
        IsPrimary, Modify, Noop, Ping, Primary, Query, Replace, Schemas, Secondary, Shutdown,
        SyncAll, SyncOne, Upgrade,
    };
    const fn info(operation: Operation, name: &'static str, flags: [bool; 3]) -> OperationInfo {
        let [modifies, privileged, transaction] = flags;
        OperationInfo { operation, name, modifies, privileged, transaction }
    }
    [
        info(Query, "cib_query", [false, false, false]),
        info(Create, "cib_create", [true, true, true]),
        info(Modify, "cib_modify", [true, true, true]),
        info(ApplyPatch, "cib_apply_diff", [true, true, true]),
        info(Replace, "cib_replace", [true, true, true]),
        info(Delete, "cib_delete", [true, true, true]),
        info(AbsoluteDelete, "cib_delete_alt", [true, true, false]),
        info(Erase, "cib_erase", [true, true, true]),
        info(Upgrade, "cib_upgrade", [true, true, true]),
        info(Bump, "cib_bump", [true, true, true]),
        info(CommitTransaction, "cib_commit_transact", [true, true, false]),
        info(Schemas, "cib_schemas", [false, false, false]),
        info(Noop, "noop", [false, false, false]),
        info(Ping, "ping", [false, false, false]),
        info(IsPrimary, "cib_ismaster", [false, true, false]),
        info(Primary, "cib_master", [true, true, false]),
        info(Secondary, "cib_slave", [false, true, false]),
        info(AllSecondary, "cib_slave_all", [false, true, false]),
        info(SyncAll, "cib_sync", [false, true, false]),
        info(SyncOne, "cib_sync_one", [false, true, false]),
        info(Shutdown, "cib_shutdown_req", [false, true, false]),
    ]
};

impl Operation {
    /// Looks an operation up by its name in `cib_op`.
    pub fn from_wire(name: &str) -> Option<Self> {
        OPERATIONS.iter().find(|info| info.name == name).map(|info| info.operation)
    }

    fn info(self) -> &'static OperationInfo {
        OPERATIONS.iter().find(|info| info.operation == self).expect("every operation has a row")
    }

    /// The name in `cib_op`.
    pub fn name(self) -> &'static str {
        self.info().name
    }

    /// Whether the operation can change the CIB or the primary role.
    pub fn modifies(self) -> bool {
        self.info().modifies
    }

    /// Whether the operation needs a writable connection, so that clients of the read-only service
    /// (`cib_ro`) are refused.
    pub fn needs_privilege(self) -> bool {
        self.info().privileged
    }

    pub fn is_allowed_in_transaction(self) -> bool {
        self.info().transaction
    }

    /// Whether the result is always written to disk, whatever changed. These operations can set the
    /// version to any value.
    pub fn writes_through(self) -> bool {
        matches!(self, Self::Replace | Self::Upgrade)
    }
}

/// The bits of `cib_callopt`, as in Pacemaker's `crm/cib/cib_types.h`. Unknown bits are kept,
/// because replies and forwarded requests must carry them unchanged.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct CallOptions(u32);

bitflags! {
    impl CallOptions: u32 {
        /// The client prints errors to stderr.
        const VERBOSE = 1;
        /// The section is an XPath.
        const XPATH = 1 << 1;
        /// The operation applies to every match of the XPath, instead of only the first.
        const MULTIPLE = 1 << 2;
        /// A modification creates its target if that is missing.
        const CAN_CREATE = 1 << 3;
        /// The client wants no reply.
        const DISCARD_REPLY = 1 << 4;
        /// A query returns elements without their children.
        const NO_CHILDREN = 1 << 5;
        /// A query returns the paths of its matches.
        const XPATH_ADDRESS = 1 << 6;
        /// After a modification, the elements that have a `__delete__` attribute are deleted.
        const MIXED_UPDATE = 1 << 7;
        /// The request is meant only for the local CIB manager.
        const SCOPE_LOCAL = 1 << 8;
        /// The change is executed and then rolled back.
        const DRY_RUN = 1 << 9;
        /// The request is part of a transaction.
        const TRANSACTION = 1 << 10;
        /// Increments (`x++`, `x+=5`) are evaluated.
        const SCORE_UPDATE = 1 << 11;
        /// The client waits for the reply.
        const SYNC_CALL = 1 << 12;
        /// The attributes that record when and by whom the CIB was last changed, such as
        /// `cib-last-written`, are not updated.
        const NO_MTIME = 1 << 13;
        /// Subscribers get no diff notification.
        const INHIBIT_NOTIFY = 1 << 16;
        /// The change is allowed without quorum.
        const QUORUM_OVERRIDE = 1 << 20;
        /// The version is not incremented. In the legacy protocol, peers do not get the change.
        const INHIBIT_BROADCAST = 1 << 24;
        /// Used only by the legacy protocol.
        const FORCE_DIFF = 1 << 28;

        const _ = !0;
    }
}

impl CallOptions {
    pub const NONE: Self = Self::empty();
}

/// A request. Start from [`Call::new`] and set the fields that matter.
#[derive(Debug, Clone, Copy)]
pub struct Call<'a> {
    pub operation: Operation,
    /// The name of a section, or an XPath if [`CallOptions::XPATH`] is set.
    pub section: Option<&'a str>,
    /// The XML in `cib_calldata`.
    pub input: Option<NodeRef<'a>>,
    pub options: CallOptions,
    /// The user whose ACLs apply. `None` is unrestricted.
    pub user: Option<&'a str>,
    /// The operating system groups that list this user as a member.
    pub groups: &'a [String],
    /// The originating node, for `update-origin`.
    pub origin: Option<&'a str>,
    /// The client's name, for `update-client`.
    pub client: Option<&'a str>,
    /// The time for `cib-last-written`, such as `Sat Nov 28 18:43:12 2026`.
    pub stamp: &'a str,
    /// The cluster's feature set, which selects the Pacemaker release whose behaviour is followed.
    pub level: FeatureSet,
    /// The highest feature set that the resulting CIB may have. `None` allows any.
    pub max_feature_set: Option<FeatureSet>,
    /// The newest schema that the resulting CIB may use.
    pub newest_schema: Version,
    /// The target schema of an upgrade (`cib_schema_max`).
    pub schema_max: Option<Version>,
    /// For a replacement of the whole CIB: the digest that the input must have, and the feature set
    /// that it was calculated for.
    pub digest: Option<(&'a str, &'a str)>,
    /// Whether a change increments the version. It does not if a peer has done so already, as in a
    /// full sync.
    pub increments_version: bool,
    /// Whether the patchset gets a digest.
    pub wants_digest: bool,
    /// Whether a change of only resource history needs no patchset.
    pub omits_history_patch: bool,
    /// The remaining XPath steps, if several requests share one budget. With `None`, each request
    /// has its own.
    pub budget: Option<&'a Cell<u64>>,
    /// Whether the node that received the request has already checked it with
    /// [`crate::Cib::admit`]. That check is then not repeated, and the request is executed as
    /// Pacemaker 2.1 would execute it, so that all nodes get the same CIB.
    pub admitted: bool,
}

impl Call<'_> {
    /// An unrestricted request without parameters, at the default feature set. It increments the
    /// version.
    pub fn new(operation: Operation) -> Self {
        Self {
            operation,
            section: None,
            input: None,
            options: CallOptions::NONE,
            user: None,
            groups: &[],
            origin: None,
            client: None,
            stamp: "",
            level: FeatureSet::DEFAULT,
            max_feature_set: None,
            newest_schema: Version::V3_10,
            schema_max: None,
            digest: None,
            increments_version: true,
            wants_digest: false,
            omits_history_patch: false,
            budget: None,
            admitted: false,
        }
    }

    /// Decodes a request from an element with `cib_op`, `cib_section`, `cib_callopt`,
    /// `cib_schema_max`, `digest` and `cib_calldata`. Returns `None` for an unknown operation.
    ///
    /// All other fields come from `template`. In particular, a user that the message names is
    /// ignored, because only the daemon can decide whether to trust it.
    pub fn from_request<'a>(request: NodeRef<'a>, template: &Call<'a>) -> Option<Call<'a>> {
        let operation = Operation::from_wire(request.attr("cib_op")?)?;
        let bits = request.attr("cib_callopt").and_then(pcmk_types::number::clipped_integer);
        let bits = bits.and_then(|bits| u32::try_from(bits).ok()).unwrap_or(0);
        let options = CallOptions::from_bits_retain(bits);
        let digest = request.attr("digest");
        let digest_feature_set =
            request.attr("crm_feature_set").unwrap_or(FeatureSet::DEFAULT_TEXT);
        Some(Call {
            operation,
            section: request.attr("cib_section"),
            input: request.child("cib_calldata").and_then(|data| data.elements().next()),
            options,
            schema_max: request.attr("cib_schema_max").and_then(Version::from_name),
            digest: digest.map(|digest| (digest, digest_feature_set)),
            increments_version: !options.contains(CallOptions::INHIBIT_BROADCAST),
            ..*template
        })
    }

    pub(crate) fn has(&self, option: CallOptions) -> bool {
        self.options.contains(option)
    }
}
