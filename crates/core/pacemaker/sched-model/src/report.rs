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
#[deprecated = "later:Kind=ReportKind"]
pub enum Kind {
    /// Part of the configuration is ignored.
    ConfigError,
    /// Part of the configuration is reinterpreted or deprecated.
    ConfigWarning,
    /// An error in the cluster's state, which marks the calculation as having errors.
    Error,
    /// A warning about the cluster's state, which marks the calculation as having warnings.
    Warning,
    /// An error that is logged but does not mark the calculation.
    #[deprecated = "later:Complaint=LogOnlyError"]
    Complaint,
    /// A warning that is logged but does not mark the calculation.
    #[deprecated = "later:Remark=LogOnlyWarning"]
    Remark,
    Notice,
    /// A state or a step of the calculation, for the detail log.
    Info,
}

impl Kind {
    /// The name of the log level.
    pub fn severity(self) -> &'static str {
        match self {
            Self::ConfigError | Self::Error | Self::Complaint => "error",
            Self::ConfigWarning | Self::Warning | Self::Remark => "warning",
            Self::Notice => "notice",
            Self::Info => "info",
        }
    }
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Report {
    pub kind: Kind,
    /// The upstream function that logs this message.
    #[deprecated = "later:place=function"]
    pub place: &'static str,
    pub text: String,
    /// Whether this is about deprecated or invalid input with which the cluster still works.
    /// `crm_verify` prints such a report as a warning and does not fail [SCHED-11].
    pub tolerated: bool,
}

/// Warnings that a process logs only once, as upstream's `pcmk__warn_once` does. Most
/// announce a deprecation.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[deprecated = "later:Once=WarnOnce"]
pub enum Once {
    /// Unseen nodes are not fenced. This is the only one that is not a configuration warning.
    #[deprecated = "later:Blind=UnseenNodesNotFenced"]
    Blind,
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
    #[deprecated = "later:after=with_warned_once"]
    pub fn after(warned_once: u32) -> Self {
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
    #[deprecated = "later:said=warned_once"]
    pub fn said(&self) -> u32 {
        self.warned_once.get()
    }

    pub fn list(&self) -> Vec<Report> {
        self.list.borrow().clone()
    }

    pub fn count(&self) -> usize {
        self.list.borrow().len()
    }

    #[deprecated = "later:have=has_kind"]
    pub fn have(&self, kind: Kind) -> bool {
        self.list.borrow().iter().any(|report| report.kind == kind)
    }

    pub fn config_error(&self, function: &'static str, text: impl Into<String>) {
        self.add(Kind::ConfigError, function, text.into());
    }

    pub fn config_warning(&self, function: &'static str, text: impl Into<String>) {
        self.add(Kind::ConfigWarning, function, text.into());
    }

    pub fn error(&self, function: &'static str, text: impl Into<String>) {
        self.add(Kind::Error, function, text.into());
    }

    pub fn warning(&self, function: &'static str, text: impl Into<String>) {
        self.add(Kind::Warning, function, text.into());
    }

    #[deprecated = "later:complaint=log_only_error"]
    pub fn complaint(&self, function: &'static str, text: impl Into<String>) {
        self.add(Kind::Complaint, function, text.into());
    }

    #[deprecated = "later:remark=log_only_warning"]
    pub fn remark(&self, function: &'static str, text: impl Into<String>) {
        self.add(Kind::Remark, function, text.into());
    }

    pub fn notice(&self, function: &'static str, text: impl Into<String>) {
        self.add(Kind::Notice, function, text.into());
    }

    /// A line for the detail log. `text` is called only if the line is kept.
    #[inline]
    pub fn info(&self, function: &'static str, text: impl FnOnce() -> String) {
        self.add_for_daemon(Kind::Info, function, text);
    }

    /// A notice that only the scheduler daemon logs. It counts against the limit of info lines.
    #[inline]
    #[deprecated = "later:log_notice=daemon_notice"]
    pub fn log_notice(&self, function: &'static str, text: impl FnOnce() -> String) {
        self.add_for_daemon(Kind::Notice, function, text);
    }

    /// An error that only the scheduler daemon logs. It counts against the limit of info lines.
    #[inline]
    #[deprecated = "later:log_error=daemon_error"]
    pub fn log_error(&self, function: &'static str, text: impl FnOnce() -> String) {
        self.add_for_daemon(Kind::Complaint, function, text);
    }

    #[inline]
    fn add_for_daemon(&self, kind: Kind, function: &'static str, text: impl FnOnce() -> String) {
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
        self.list.borrow_mut().push(Report { kind, place: function, text, tolerated: false });
    }

    /// A configuration error that does not make `crm_verify` fail.
    pub fn tolerated_error(&self, function: &'static str, text: impl Into<String>) {
        self.push(Report {
            kind: Kind::ConfigError,
            place: function,
            text: text.into(),
            tolerated: true,
        });
    }

    /// A configuration warning that does not make `crm_verify` fail.
    pub fn tolerated_warning(&self, function: &'static str, text: impl Into<String>) {
        self.push(Report {
            kind: Kind::ConfigWarning,
            place: function,
            text: text.into(),
            tolerated: true,
        });
    }

    /// A warning about an invalid value that upstream accepts silently. It is logged, but it
    /// changes neither the reply to the controller nor the series of the saved input.
    pub fn invalid_value(&self, function: &'static str, text: String) {
        self.push(Report { kind: Kind::Remark, place: function, text, tolerated: true });
    }

    /// Adds a warning unless this process has already issued it.
    #[deprecated = "later:once=warn_once"]
    pub fn once(&self, once: Once, function: &'static str, text: impl FnOnce() -> String) {
        let bit = 1_u32 << (once as u32);
        if self.warned_once.get() & bit == 0 {
            self.warned_once.set(self.warned_once.get() | bit);
            match once {
                Once::Blind => self.remark(function, text()),
                Once::NegativeThreshold => self.config_warning(function, text()),
                // All others announce a deprecation.
                _ => self.tolerated_warning(function, text()),
            }
        }
    }

    /// Warns if `validate-with` is missing or names a deprecated schema.
    #[deprecated = "later:deprecated_schema=warn_if_schema_deprecated"]
    pub fn deprecated_schema(&self, name: Option<&str>) {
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
    #[deprecated = "later:of_rules=add_rule_findings"]
    pub fn of_rules(&self, findings: &rules::Findings) {
        const MULTIPLE: &str = "Support for multiple top-level rules";
        for complaint in &findings.complaints {
            if complaint.text.starts_with(MULTIPLE) {
                self.once(Once::MultipleRules, "pcmk_evaluate_rules", || complaint.text.clone());
                continue;
            }
            let kind = match complaint.severity {
                rules::Severity::Error => Kind::ConfigError,
                rules::Severity::Warning => Kind::ConfigWarning,
            };
            // Pacemaker 2.1.5 accepts every rule that the schema allows, but it has no limits.
            let (text, tolerated) =
                (complaint.text.clone(), !complaint.text.ends_with(rules::OVER_LIMIT));
            self.push(Report { kind, place: "pcmk_evaluate_rule", text, tolerated });
        }
    }

    fn add(&self, kind: Kind, function: &'static str, text: String) {
        self.push(Report { kind, place: function, text, tolerated: false });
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
    fn what_is_told_once_is_told_once_in_a_life() {
        let reports = Reports::default();
        for _ in 0..2 {
            reports.once(Once::SlaveRole, "here", || "old".into());
        }
        assert_eq!(reports.list().len(), 1);
        let later = Reports::after(reports.said());
        later.once(Once::SlaveRole, "here", || "old".into());
        later.once(Once::Blind, "here", || "blind".into());
        assert!(later.have(Kind::Remark) && !later.have(Kind::ConfigWarning));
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
            (MAX_INFO_REPORTS + 2, Kind::Error)
        );
    }

    #[test]
    fn there_is_an_end_to_complaints() {
        let reports = Reports::default();
        (0..2 * MAX_REPORTS).for_each(|_| reports.error("here", "x"));
        assert_eq!(reports.list().len(), MAX_REPORTS);
    }
}
