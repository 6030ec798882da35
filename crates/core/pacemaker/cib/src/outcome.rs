//! The result of a request, and the error of a refused one.

use bitflags::bitflags;
use ha_xml::Document;
use pcmk_types::codes::{LegacyCode, ReturnCode};
use schema::Violation;

bitflags! {
    /// The sections that a replacement or an erase changed: the bits of `cib_change_section` in
    /// `cib_refresh_notify`.
    #[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
    pub struct ChangedSections: u32 {
        const NODES = 1;
        const ALERTS = 1 << 1;
        const STATUS = 1 << 2;
    }
}

/// The result of a request.
#[derive(Debug, Clone)]
pub struct Outcome {
    /// The value for `cib_rc`: 0, or the reason for a refusal.
    pub code: LegacyCode,
    /// The XML for the reply: the result of a query, the elements that could not be created, or the
    /// CIB that failed validation.
    pub answer: Option<Document>,
    /// The patchset of the change, without the stamps. If the change was refused for its version or
    /// by the schema, this is what would have changed.
    ///
    /// It is `None` if nothing changed. Before Pacemaker 2.1.9, it is also `None` if the only
    /// change is a new element without attributes.
    pub patch: Option<Document>,
    /// Whether the document was modified.
    pub changed: bool,
    /// Whether the change must be stored on disk [CIB-8].
    pub configuration_changed: bool,
    pub refresh: ChangedSections,
    /// The schema violations, if validation failed.
    pub violations: Vec<Violation>,
    /// The reason for a refusal, for the log.
    pub reason: Option<String>,
}

impl Outcome {
    pub(crate) fn from_query(result: Result<Document, Refusal>) -> Self {
        match result {
            Ok(answer) => Self { answer: Some(answer), ..Self::success() },
            Err(refusal) => refusal.into(),
        }
    }

    pub(crate) fn success() -> Self {
        Self {
            code: LegacyCode(0),
            answer: None,
            patch: None,
            changed: false,
            configuration_changed: false,
            refresh: ChangedSections::default(),
            violations: Vec::new(),
            reason: None,
        }
    }

    pub fn is_ok(&self) -> bool {
        self.code == LegacyCode(0)
    }
}

/// The error of a refused request.
#[derive(Debug)]
pub(crate) struct Refusal {
    pub(crate) code: ReturnCode,
    pub(crate) reason: String,
    pub(crate) answer: Option<Box<Document>>,
    /// What would have changed, if the operation was executed and its result was then rejected.
    pub(crate) patch: Option<Box<Document>>,
    pub(crate) violations: Vec<Violation>,
}

/// The `errno` values that requests are refused with.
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
        Self { code, answer, patch, violations, reason, ..Self::success() }
    }
}

impl From<ha_xml::EditError> for Refusal {
    /// Refuses a request that would make the document exceed one of its size limits. The code is
    /// `EMSGSIZE`, because Pacemaker has no such limits and no specific code for them.
    fn from(error: ha_xml::EditError) -> Self {
        Self::new(errno::EMSGSIZE, error.to_string())
    }
}
