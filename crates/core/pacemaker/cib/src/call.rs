//! A request and what comes of it.

use std::cell::Cell;

use ha_xml::{Document, NodeRef};
use pcmk_types::FeatureSet;
use pcmk_types::codes::{LegacyCode, ReturnCode};
use schema::{Version, Violation};

/// What is asked for, by its name on the wire.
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
    /// `cib_delete_alt`, which no release carries out any more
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
    /// `cib_slave_all`, of 2.1.5
    AllSecondary,
    /// `cib_sync`
    SyncAll,
    /// `cib_sync_one`
    SyncOne,
    /// `cib_shutdown_req`
    Shutdown,
}

/// What a daemon must know of an operation before it is carried out, by the
/// table of operations in Pacemaker's lib/cib/cib_ops.c (2.1.9).
struct Row {
    operation: Operation,
    name: &'static str,
    modifies: bool,
    privileged: bool,
    transaction: bool,
}

const TABLE: &[Row] = &{
    use Operation::{
        AbsoluteDelete, AllSecondary, ApplyPatch, Bump, CommitTransaction, Create, Delete, Erase,
        IsPrimary, Modify, Noop, Ping, Primary, Query, Replace, Schemas, Secondary, Shutdown,
        SyncAll, SyncOne, Upgrade,
    };
    const fn row(operation: Operation, name: &'static str, flags: [bool; 3]) -> Row {
        let [modifies, privileged, transaction] = flags;
        Row { operation, name, modifies, privileged, transaction }
    }
    [
        row(Query, "cib_query", [false, false, false]),
        row(Create, "cib_create", [true, true, true]),
        row(Modify, "cib_modify", [true, true, true]),
        row(ApplyPatch, "cib_apply_diff", [true, true, true]),
        row(Replace, "cib_replace", [true, true, true]),
        row(Delete, "cib_delete", [true, true, true]),
        row(AbsoluteDelete, "cib_delete_alt", [true, true, false]),
        row(Erase, "cib_erase", [true, true, true]),
        row(Upgrade, "cib_upgrade", [true, true, true]),
        row(Bump, "cib_bump", [true, true, true]),
        row(CommitTransaction, "cib_commit_transact", [true, true, false]),
        row(Schemas, "cib_schemas", [false, false, false]),
        row(Noop, "noop", [false, false, false]),
        row(Ping, "ping", [false, false, false]),
        row(IsPrimary, "cib_ismaster", [false, true, false]),
        row(Primary, "cib_master", [true, true, false]),
        row(Secondary, "cib_slave", [false, true, false]),
        row(AllSecondary, "cib_slave_all", [false, true, false]),
        row(SyncAll, "cib_sync", [false, true, false]),
        row(SyncOne, "cib_sync_one", [false, true, false]),
        row(Shutdown, "cib_shutdown_req", [false, true, false]),
    ]
};

impl Operation {
    /// By its name on the wire (`cib_op`).
    pub fn from_wire(name: &str) -> Option<Self> {
        TABLE.iter().find(|row| row.name == name).map(|row| row.operation)
    }

    fn row(self) -> &'static Row {
        TABLE.iter().find(|row| row.operation == self).expect("every operation has a row")
    }

    /// Its name on the wire.
    pub fn name(self) -> &'static str {
        self.row().name
    }

    /// Whether it may change the CIB or who writes it.
    pub fn modifies(self) -> bool {
        self.row().modifies
    }

    /// Whether clients without privileges (`cib_ro`) are refused.
    pub fn needs_privilege(self) -> bool {
        self.row().privileged
    }

    /// Whether it may stand in a transaction.
    pub fn fits_transaction(self) -> bool {
        self.row().transaction
    }

    /// Whether what it leaves is written to disk whatever it changed: the
    /// version may have gone elsewhere than counting leads.
    pub fn writes_through(self) -> bool {
        matches!(self, Self::Replace | Self::Upgrade)
    }
}

/// Bits of `cib_callopt`, as in Pacemaker's crm/cib/cib_types.h.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct CallOptions(pub u32);

impl CallOptions {
    /// No option.
    pub const NONE: Self = Self(0);
    /// Errors are told to the client's standard error.
    pub const VERBOSE: Self = Self(1);
    /// The section is an expression of XPath.
    pub const XPATH: Self = Self(1 << 1);
    /// Every match of the expression, not the first alone.
    pub const MULTIPLE: Self = Self(1 << 2);
    /// What is modified is created where it is missing.
    pub const CAN_CREATE: Self = Self(1 << 3);
    /// No answer is wanted.
    pub const DISCARD_REPLY: Self = Self(1 << 4);
    /// The answer without children.
    pub const NO_CHILDREN: Self = Self(1 << 5);
    /// The answer is where the matches are.
    pub const XPATH_ADDRESS: Self = Self(1 << 6);
    /// What has an attribute `__delete__` after a modification is deleted.
    pub const MIXED_UPDATE: Self = Self(1 << 7);
    /// Asks the local daemon alone.
    pub const SCOPE_LOCAL: Self = Self(1 << 8);
    /// Nothing is kept.
    pub const DRY_RUN: Self = Self(1 << 9);
    /// Part of a transaction.
    pub const TRANSACTION: Self = Self(1 << 10);
    /// Increments (`x++`, `x+=5`) are carried out.
    pub const SCORE_UPDATE: Self = Self(1 << 11);
    /// The client waits.
    pub const SYNC_CALL: Self = Self(1 << 12);
    /// No stamps of time and origin.
    pub const NO_MTIME: Self = Self(1 << 13);
    /// Nobody is notified.
    pub const INHIBIT_NOTIFY: Self = Self(1 << 16);
    /// Also without quorum.
    pub const QUORUM_OVERRIDE: Self = Self(1 << 20);
    /// Not sent to peers; the version is not counted.
    pub const INHIBIT_BROADCAST: Self = Self(1 << 24);
    /// Of the legacy mode.
    pub const FORCE_DIFF: Self = Self(1 << 28);

    /// Whether all bits of `other` are set.
    pub fn has(self, other: Self) -> bool {
        self.0 & other.0 == other.0
    }

    /// With the bits of `other`, too.
    #[must_use]
    pub fn with(self, other: Self) -> Self {
        Self(self.0 | other.0)
    }

    /// Without the bits of `other`.
    #[must_use]
    pub fn without(self, other: Self) -> Self {
        Self(self.0 & !other.0)
    }
}

/// A request. Made with [`Call::new`] and the fields that matter.
#[derive(Debug, Clone, Copy)]
pub struct Call<'a> {
    /// What is asked for.
    pub operation: Operation,
    /// The name of a section, or with [`CallOptions::XPATH`] an expression.
    pub section: Option<&'a str>,
    /// The element that the request carries.
    pub input: Option<NodeRef<'a>>,
    /// The bits of `cib_callopt`.
    pub options: CallOptions,
    /// Whose rights count; nobody's: all rights.
    pub user: Option<&'a str>,
    /// The groups of the operating system that list this user, for the access
    /// control lists.
    pub groups: &'a [String],
    /// The node that it comes from, for the stamps.
    pub origin: Option<&'a str>,
    /// The client's name, for the stamps.
    pub client: Option<&'a str>,
    /// What `cib-last-written` becomes, such as `Sat Nov 28 18:43:12 2026`.
    pub stamp: &'a str,
    /// The feature set that the cluster shares.
    pub level: FeatureSet,
    /// The highest feature set that a CIB may have; none: any, as for files.
    pub limit: Option<FeatureSet>,
    /// The newest schema that there is.
    pub newest_schema: Version,
    /// The schema that an upgrade stops at (`cib_schema_max`).
    pub schema_max: Option<Version>,
    /// Of a replacement of the whole CIB: the digest that the input must have,
    /// and the feature set that it was made for.
    pub digest: Option<(&'a str, &'a str)>,
    /// Whether the version is counted: not for what comes from a peer that
    /// counted it, as a synchronization does.
    pub counts: bool,
    /// Whether the patchset carries a digest.
    pub digests: bool,
    /// Steps that expressions may still take, where several requests have them
    /// together; else each has its own.
    pub budget: Option<&'a Cell<u64>>,
    /// The node that received the request has admitted it already. It is then
    /// executed as Pacemaker 2.1 would, so that all nodes get the same CIB. See
    /// [`crate::Cib::admit`].
    pub admitted: bool,
}

impl Call<'_> {
    /// A request for this operation with nothing else said, at the highest
    /// level, which counts.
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
            limit: None,
            newest_schema: Version::V3_10,
            schema_max: None,
            digest: None,
            counts: true,
            digests: false,
            budget: None,
            admitted: false,
        }
    }

    /// The request that a message describes: an element with `cib_op`,
    /// `cib_section`, `cib_callopt`, `cib_schema_max`, and the input in its
    /// `cib_calldata`. All else, whose rights count above all, is as in `like`;
    /// what the message says of users is for the daemon to judge. Nothing when
    /// the operation is not known.
    pub fn of_request<'a>(request: NodeRef<'a>, like: &Call<'a>) -> Option<Call<'a>> {
        let operation = Operation::from_wire(request.attr("cib_op")?)?;
        let bits = request.attr("cib_callopt").and_then(pcmk_types::number::clipped_integer);
        let options = CallOptions(bits.and_then(|bits| u32::try_from(bits).ok()).unwrap_or(0));
        let digest = request.attr("digest");
        let set = request.attr("crm_feature_set").unwrap_or(FeatureSet::DEFAULT_TEXT);
        Some(Call {
            operation,
            section: request.attr("cib_section"),
            input: request.child("cib_calldata").and_then(|data| data.elements().next()),
            options,
            schema_max: request.attr("cib_schema_max").and_then(Version::named),
            digest: digest.map(|digest| (digest, set)),
            counts: !options.has(CallOptions::INHIBIT_BROADCAST),
            ..*like
        })
    }

    pub(crate) fn has(&self, option: CallOptions) -> bool {
        self.options.has(option)
    }
}

/// Parts of the CIB in which a replacement or erasure changed something: bits
/// of `cib_change_section` in `cib_refresh_notify`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct Refresh(pub u32);

impl Refresh {
    /// The nodes.
    pub const NODES: Self = Self(1);
    /// The alerts.
    pub const ALERTS: Self = Self(2);
    /// The status.
    pub const STATUS: Self = Self(4);
    /// All of them.
    pub const ALL: Self = Self(7);
}

/// What came of a request.
#[derive(Debug, Clone)]
pub struct Outcome {
    /// 0, or why it was refused, as `cib_rc` carries it.
    pub code: LegacyCode,
    /// What is answered: the result of a query, the elements of a creation
    /// that failed, the CIB that the schema refuses.
    pub answer: Option<Document>,
    /// What changed, without the stamps; of a change that was refused for its
    /// version or by the schema, what would have. Nothing when nothing did, and before
    /// 2.1.9 when all that did is a new element without attributes, which
    /// counts as nothing there.
    pub patch: Option<Document>,
    /// Whether the CIB is another one than before.
    pub changed: bool,
    /// Whether something changed that belongs on disk.
    pub configuration_changed: bool,
    /// What a replacement or erasure changed.
    pub refresh: Refresh,
    /// What the schema says against it.
    pub violations: Vec<Violation>,
    /// Why it was refused, in words for the log.
    pub reason: Option<String>,
}

impl Outcome {
    pub(crate) fn of_query(result: Result<Document, Refusal>) -> Self {
        match result {
            Ok(answer) => Self { answer: Some(answer), ..Self::fine() },
            Err(refusal) => refusal.into(),
        }
    }

    pub(crate) fn fine() -> Self {
        Self {
            code: LegacyCode(0),
            answer: None,
            patch: None,
            changed: false,
            configuration_changed: false,
            refresh: Refresh::default(),
            violations: Vec::new(),
            reason: None,
        }
    }

    /// Whether it was carried out.
    pub fn is_ok(&self) -> bool {
        self.code == LegacyCode(0)
    }
}

/// Why a request is refused.
#[derive(Debug)]
pub(crate) struct Refusal {
    pub(crate) code: ReturnCode,
    pub(crate) reason: String,
    pub(crate) answer: Option<Box<Document>>,
    /// What would have changed: where a change was made, and refused for what
    /// came of it.
    pub(crate) patch: Option<Box<Document>>,
    pub(crate) violations: Vec<Violation>,
}

/// Errors of the system that operations are refused with.
pub(crate) mod errno {
    use pcmk_types::codes::ReturnCode;

    pub(crate) const ENXIO: ReturnCode = ReturnCode(6);
    pub(crate) const EACCES: ReturnCode = ReturnCode(13);
    pub(crate) const EEXIST: ReturnCode = ReturnCode(17);
    pub(crate) const EINVAL: ReturnCode = ReturnCode(22);
    pub(crate) const ETIME: ReturnCode = ReturnCode(62);
    pub(crate) const EMSGSIZE: ReturnCode = ReturnCode(90);
    pub(crate) const EPROTONOSUPPORT: ReturnCode = ReturnCode(93);
    pub(crate) const EOPNOTSUPP: ReturnCode = ReturnCode(95);
}

impl Refusal {
    pub(crate) fn new(code: ReturnCode, reason: impl Into<String>) -> Self {
        Self { code, reason: reason.into(), answer: None, patch: None, violations: Vec::new() }
    }
}

impl From<Refusal> for Outcome {
    fn from(refusal: Refusal) -> Self {
        let Refusal { code, reason, answer, patch, violations } = refusal;
        let (answer, patch) = (answer.map(|answer| *answer), patch.map(|patch| *patch));
        let (code, reason) = (code.legacy(), Some(reason));
        Self { code, answer, patch, violations, reason, ..Self::fine() }
    }
}

impl From<ha_xml::EditError> for Refusal {
    /// A limit of documents is reached: the reference has none and no code.
    fn from(error: ha_xml::EditError) -> Self {
        Self::new(errno::EMSGSIZE, error.to_string())
    }
}
