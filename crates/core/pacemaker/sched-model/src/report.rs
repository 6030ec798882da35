//! Collects the configuration problems and log messages of unpacking and planning, in order.
//!
//! The texts are upstream's, because tools and administrators search for them. Each report also
//! names the upstream function that logs it, which upstream's tools print before the text.
//!
//! Source: the log lines of `lib/pengine`, `lib/pacemaker` and `lib/common` of
//! Pacemaker 2.1.9, those of Debian's 2.1.5 as observed.

use std::cell::{Cell, RefCell};

/// The maximum number of reports, not counting info-level ones.
const MAX_REPORTS: usize = 20_000;

/// The maximum number of info-level reports. They have their own limit so that they never displace
/// an error.
const MAX_INFO_REPORTS: usize = 20_000;

/// The severity of a report, and whether it affects the result of the calculation.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum ReportKind {
    /// Part of the configuration is ignored.
    ConfigError,
    /// Part of the configuration is reinterpreted or deprecated.
    ConfigWarning,
    /// An error in the cluster's state, which marks the calculation as having errors.
    Error,
    /// A warning about the cluster's state, which marks the calculation as having warnings.
    Warning,
    /// An error that is logged but does not mark the calculation.
    LogOnlyError,
    /// A warning that is logged but does not mark the calculation.
    LogOnlyWarning,
    Notice,
    /// A state or a step of the calculation, for the detail log.
    Info,
}

impl ReportKind {
    /// The name of the log level.
    pub fn severity(self) -> &'static str {
        match self {
            Self::ConfigError | Self::Error | Self::LogOnlyError => "error",
            Self::ConfigWarning | Self::Warning | Self::LogOnlyWarning => "warning",
            Self::Notice => "notice",
            Self::Info => "info",
        }
    }
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Report {
    pub kind: ReportKind,
    /// The upstream function that logs this message.
    pub function: &'static str,
    pub text: String,
    /// Whether this is about deprecated or invalid input with which the cluster still works.
    /// `crm_verify` prints such a report as a warning and does not fail [SCHED-11].
    pub tolerated: bool,
}

/// Warnings that a process logs only once, as upstream's `pcmk__warn_once` does. Most
/// announce a deprecation.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum WarnOnce {
    /// Unseen nodes are not fenced. This is the only one that is not a configuration warning.
    UnseenNodesNotFenced,
    /// `restart-type`.
    RestartType,
    /// `role_after_failure`.
    RoleAfterFailure,
    /// `stonith-action` of `poweroff`.
    Poweroff,
    /// `require-all`.
    RequireAll,
    /// `score` in an order constraint.
    OrderScore,
    /// A negative `migration-threshold`.
    NegativeThreshold,
    /// `remove-after-stop`.
    RemoveAfterStop,
    /// Nodes of the type `ping`.
    PingNode,
    /// Instance numbers in an order constraint.
    OrderInstance,
    /// Instance numbers in a colocation or ticket constraint.
    ColocationInstance,
    /// A group with `ordered=false`.
    GroupOrder,
    /// A group with `collocated=false`.
    GroupColocation,
    /// The agent class `upstart`.
    Upstart,
    /// The agent class `nagios`.
    Nagios,
    /// `ordering` in a colocation's resource set.
    SetOrdering,
    /// `resource-discovery-enabled`.
    DiscoveryEnabled,
    /// A bundle of rkt containers.
    Rkt,
    /// Several rules in a location constraint.
    LocationRules,
    /// Node attribute expressions in `op` or `op_defaults`.
    OperationRules,
    /// Instance attributes in `rsc_defaults`.
    InstanceDefaults,
    /// Several top-level rules.
    MultipleRules,
    /// The `master` element.
    MasterElement,
    /// `master-max`.
    MasterMax,
    /// `master-node-max`.
    MasterNodeMax,
    /// `masters` of a bundle.
    BundleMasters,
    /// The role `Master`.
    MasterRole,
    /// The role `Slave`.
    SlaveRole,
}

/// The collected reports, in order. Adding one needs only a shared reference.
#[derive(Debug, Clone, Default)]
pub struct Reports {
    list: RefCell<Vec<Report>>,
    warned_once: Cell<u32>,
    wants_info: bool,
    /// How many entries of `list` are only for the log of the daemon.
    info_count: Cell<usize>,
}

impl Reports {
    /// An empty collection that suppresses the one-time warnings of earlier calculations.
    /// `warned_once` comes from [`Reports::warned_once`].
    pub fn with_warned_once(warned_once: u32) -> Self {
        Self { warned_once: Cell::new(warned_once), ..Self::default() }
    }

    /// Chooses whether info-level reports are collected. By default they are not.
    #[must_use]
    pub fn with_info(self, wants_info: bool) -> Self {
        Self { wants_info, ..self }
    }

    /// Whether another info-level report would be kept.
    #[inline]
    pub fn wants_info(&self) -> bool {
        self.wants_info && self.info_count.get() <= MAX_INFO_REPORTS
    }

    /// The one-time warnings that have been issued, with one bit for each [`WarnOnce`] variant.
    pub fn warned_once(&self) -> u32 {
        self.warned_once.get()
    }

    pub fn list(&self) -> Vec<Report> {
        self.list.borrow().clone()
    }

    pub fn count(&self) -> usize {
        self.list.borrow().len()
    }

    pub fn has_kind(&self, kind: ReportKind) -> bool {
        self.list.borrow().iter().any(|report| report.kind == kind)
    }

    pub fn config_error(&self, function: &'static str, text: impl Into<String>) {
        self.add(ReportKind::ConfigError, function, text.into());
    }

    pub fn config_warning(&self, function: &'static str, text: impl Into<String>) {
        self.add(ReportKind::ConfigWarning, function, text.into());
    }

    pub fn error(&self, function: &'static str, text: impl Into<String>) {
        self.add(ReportKind::Error, function, text.into());
    }

    pub fn warning(&self, function: &'static str, text: impl Into<String>) {
        self.add(ReportKind::Warning, function, text.into());
    }

    pub fn log_only_error(&self, function: &'static str, text: impl Into<String>) {
        self.add(ReportKind::LogOnlyError, function, text.into());
    }

    pub fn log_only_warning(&self, function: &'static str, text: impl Into<String>) {
        self.add(ReportKind::LogOnlyWarning, function, text.into());
    }

    pub fn notice(&self, function: &'static str, text: impl Into<String>) {
        self.add(ReportKind::Notice, function, text.into());
    }

    /// A line for the detail log. `text` is called only if the line is kept.
    #[inline]
    pub fn info(&self, function: &'static str, text: impl FnOnce() -> String) {
        self.add_for_daemon(ReportKind::Info, function, text);
    }

    /// A notice that only the scheduler daemon logs. It counts against the limit of info lines.
    #[inline]
    pub fn daemon_notice(&self, function: &'static str, text: impl FnOnce() -> String) {
        self.add_for_daemon(ReportKind::Notice, function, text);
    }

    /// An error that only the scheduler daemon logs. It counts against the limit of info lines.
    #[inline]
    pub fn daemon_error(&self, function: &'static str, text: impl FnOnce() -> String) {
        self.add_for_daemon(ReportKind::LogOnlyError, function, text);
    }

    #[inline]
    fn add_for_daemon(
        &self,
        kind: ReportKind,
        function: &'static str,
        text: impl FnOnce() -> String,
    ) {
        if !self.wants_info() {
            return;
        }
        let text = if self.info_count.replace(self.info_count.get() + 1) < MAX_INFO_REPORTS {
            text()
        } else {
            format!(
                "Omitting further info messages for this transition (limit: {MAX_INFO_REPORTS})"
            )
        };
        self.list.borrow_mut().push(Report { kind, function, text, tolerated: false });
    }

    /// A configuration error that does not make `crm_verify` fail.
    pub fn tolerated_error(&self, function: &'static str, text: impl Into<String>) {
        self.push(Report {
            kind: ReportKind::ConfigError,
            function,
            text: text.into(),
            tolerated: true,
        });
    }

    /// A configuration warning that does not make `crm_verify` fail.
    pub fn tolerated_warning(&self, function: &'static str, text: impl Into<String>) {
        self.push(Report {
            kind: ReportKind::ConfigWarning,
            function,
            text: text.into(),
            tolerated: true,
        });
    }

    /// A warning about an invalid value that upstream accepts silently. It is logged, but it
    /// changes neither the reply to the controller nor the series of the saved input.
    pub fn invalid_value(&self, function: &'static str, text: String) {
        self.push(Report { kind: ReportKind::LogOnlyWarning, function, text, tolerated: true });
    }

    /// Adds a warning unless this process has already issued it.
    pub fn warn_once(&self, once: WarnOnce, function: &'static str, text: impl FnOnce() -> String) {
        let bit = 1_u32 << (once as u32);
        if self.warned_once.get() & bit == 0 {
            self.warned_once.set(self.warned_once.get() | bit);
            match once {
                WarnOnce::UnseenNodesNotFenced => self.log_only_warning(function, text()),
                WarnOnce::NegativeThreshold => self.config_warning(function, text()),
                // All others announce a deprecation.
                _ => self.tolerated_warning(function, text()),
            }
        }
    }

    /// Warns if `validate-with` is missing or names a deprecated schema.
    pub fn warn_if_schema_deprecated(&self, name: Option<&str>) {
        let is = |other: &str| name.is_some_and(|name| name.eq_ignore_ascii_case(other));
        if name.is_none() || is("pacemaker-next") || is("none") {
            self.tolerated_warning(
                "pcmk__warn_if_schema_deprecated",
                format!(
                    "Support for validate-with='{}' is deprecated and will be removed in a future \
                     release without the possibility of upgrades (manually edit to use a supported \
                     schema)",
                    name.unwrap_or_default()
                ),
            );
        }
    }

    /// Adds the problems that the evaluation of a rule has found.
    pub fn add_rule_findings(&self, findings: &rules::Findings) {
        const MULTIPLE: &str = "Support for multiple top-level rules";
        for issue in &findings.issues {
            if issue.text.starts_with(MULTIPLE) {
                self.warn_once(WarnOnce::MultipleRules, "pcmk_evaluate_rules", || {
                    issue.text.clone()
                });
                continue;
            }
            let kind = match issue.severity {
                rules::Severity::Error => ReportKind::ConfigError,
                rules::Severity::Warning => ReportKind::ConfigWarning,
            };
            // Rule problems are tolerated, because Pacemaker 2.1.5 accepts every rule that the
            // schema allows. The exception is a rule that exceeds one of our limits, which
            // Pacemaker does not have.
            let (text, tolerated) =
                (issue.text.clone(), !issue.text.ends_with(rules::LIMIT_EXCEEDED_REASON));
            self.push(Report { kind, function: "pcmk_evaluate_rule", text, tolerated });
        }
    }

    fn add(&self, kind: ReportKind, function: &'static str, text: String) {
        self.push(Report { kind, function, text, tolerated: false });
    }

    fn push(&self, report: Report) {
        let mut list = self.list.borrow_mut();
        if list.len() - self.info_count.get() < MAX_REPORTS {
            list.push(report);
        }
    }
}

/// The warning about a meta-attribute that has the deprecated value `default`.
pub(crate) fn explicit_default_warning(name: &str) -> String {
    format!(
        "Support for setting {name} to the explicit value 'default' is deprecated and will be \
         removed in a future release (just leave it unset)"
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn one_time_warnings_are_issued_once_per_process() {
        let reports = Reports::default();
        for _ in 0..2 {
            reports.warn_once(WarnOnce::SlaveRole, "here", || "old".into());
        }
        assert_eq!(reports.list().len(), 1);
        let later = Reports::with_warned_once(reports.warned_once());
        later.warn_once(WarnOnce::SlaveRole, "here", || "old".into());
        later.warn_once(WarnOnce::UnseenNodesNotFenced, "here", || "blind".into());
        assert!(
            later.has_kind(ReportKind::LogOnlyWarning)
                && !later.has_kind(ReportKind::ConfigWarning)
        );
    }

    #[test]
    fn info_lines_are_optional_and_never_displace_errors() {
        Reports::default().info("here", || unreachable!("the text is not needed"));
        let reports = Reports::default().with_info(true);
        (0..2 * MAX_INFO_REPORTS).for_each(|_| reports.info("here", String::new));
        reports.error("here", "x");
        let list = reports.list();
        assert!(list[MAX_INFO_REPORTS].text.contains("limit: 20000"));
        assert_eq!(
            (list.len(), list[MAX_INFO_REPORTS + 1].kind),
            (MAX_INFO_REPORTS + 2, ReportKind::Error)
        );
    }

    #[test]
    fn the_number_of_reports_is_limited() {
        let reports = Reports::default();
        (0..2 * MAX_REPORTS).for_each(|_| reports.error("here", "x"));
        assert_eq!(reports.list().len(), MAX_REPORTS);
    }
}
