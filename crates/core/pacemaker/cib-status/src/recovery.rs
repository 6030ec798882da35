//! What a node records about its failures, in addition to upstream's history.

/// [LRM-19] On a resource's history: the [`Recovery::mark`] of its last failure.
pub const RECOVERED: &str = "recovered";
/// [LRM-10] On a `clear_failcount` action: the [`failure_mark`] of the failure that the DC knows.
pub const KNOWN_FAILURE: &str = "known_failure";
/// [LRM-21] On the entry of a monitor that is active and failing: its call ID.
pub const FAILING_CALL: &str = "failing-call";

/// How far the recovery from a failure has come. The scheduler decides what that means for the
/// `on-fail` that is configured now.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Recovery {
    /// A transition has cancelled the failed monitor.
    Cancelled,
    /// The instance has been demoted.
    Demoted,
    /// An action has succeeded that ends any failure.
    Complete,
    /// That action, or a later one, was a start.
    Restarted,
}

impl Recovery {
    /// The value of [`RECOVERED`] for the failure with this call ID and time.
    pub fn mark(self, call_id: i32, changed_s: i64) -> String {
        failure_mark(call_id, changed_s) + self.suffix()
    }

    /// Reads that value. Returns `None` if it is about another failure.
    pub fn read(mark: &str, call_id: i32, changed_s: i64) -> Option<Self> {
        let suffix = mark.strip_prefix(&failure_mark(call_id, changed_s))?;
        let all = [Self::Cancelled, Self::Demoted, Self::Complete, Self::Restarted];
        all.into_iter().find(|it| it.suffix() == suffix)
    }

    fn suffix(self) -> &'static str {
        match self {
            Self::Cancelled => ":cancelled",
            Self::Demoted => ":demoted",
            Self::Complete => "",
            Self::Restarted => ":restarted",
        }
    }
}

/// Identifies a failure by its call ID and its time. A monitor can fail several times in one call.
pub fn failure_mark(call_id: i32, changed_s: i64) -> String {
    format!("{call_id}:{changed_s}")
}
