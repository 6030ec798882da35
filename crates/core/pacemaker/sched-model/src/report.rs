//! What is wrong with a configuration, and what is worth telling of a cluster.
//!
//! Reading a CIB and planning over it collect reports in the order in which they are
//! found. Texts are the reference's, since tools and people look for them; each also
//! names the place of the reference that says it, which its tools print before the text.
//!
//! Source: the log lines of `lib/pengine`, `lib/pacemaker` and `lib/common` of
//! Pacemaker 2.1.9, those of Debian's 2.1.5 as observed.

use std::cell::{Cell, RefCell};

/// A document of nothing but mistakes is told of this many.
const MOST: usize = 20_000;

/// The most info-level reports. They have their own limit so that they never displace an
/// error.
const MOST_INFO: usize = 20_000;

/// What kind of thing is reported.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Kind {
    /// Something in the configuration does not count.
    ConfigError,
    /// Something in the configuration counts otherwise than written, or will not for
    /// ever.
    ConfigWarning,
    /// Something in the cluster is wrong.
    Error,
    /// Something in the cluster needs attention.
    Warning,
    /// Something that is wrong as far as logs are concerned.
    Complaint,
    /// Something that needs attention as far as logs are concerned.
    Remark,
    /// A fact.
    Notice,
    /// A state or a step of the calculation, for the detail log.
    Info,
}

impl Kind {
    /// The word for its severity, as logs have it.
    pub fn severity(self) -> &'static str {
        match self {
            Self::ConfigError | Self::Error | Self::Complaint => "error",
            Self::ConfigWarning | Self::Warning | Self::Remark => "warning",
            Self::Notice => "notice",
            Self::Info => "info",
        }
    }
}

/// One report.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Report {
    /// Its kind.
    pub kind: Kind,
    /// The function of the reference that says it.
    pub place: &'static str,
    /// What it says.
    pub text: String,
    /// Whether this is about deprecated or invalid input with which the cluster still works.
    /// `crm_verify` prints such a report as a warning and does not fail [SCHED-11].
    pub tolerated: bool,
}

macro_rules! once {
    ($($(#[$doc:meta])* $name:ident),+ $(,)?) => {
        /// Warnings about what will not be supported for ever: each is told once in the
        /// life of a program.
        #[derive(Debug, Clone, Copy, PartialEq, Eq)]
        pub enum Once { $($(#[$doc])* $name),+ }
    };
}

once! {
    /// Unseen nodes are not fenced; the only one that is no complaint about the configuration.
    Blind,
    /// `restart-type`.
    RestartType,
    /// `role_after_failure`.
    RoleAfterFailure,
    /// `stonith-action` of `poweroff`.
    Poweroff,
    /// `require-all`.
    RequireAll,
    /// A score in an order.
    OrderScore,
    /// A negative `migration-threshold`.
    NegativeThreshold,
    /// `remove-after-stop`.
    RemoveAfterStop,
    /// Nodes of the type `ping`.
    PingNode,
    /// Instances in an order.
    OrderInstance,
    /// Instances in a colocation or a ticket.
    ColocationInstance,
    /// Unordered groups.
    GroupOrder,
    /// Groups that are not colocated.
    GroupColocation,
    /// Upstart.
    Upstart,
    /// Nagios.
    Nagios,
    /// `ordering` in a set of a colocation.
    SetOrdering,
    /// `resource-discovery-enabled`.
    DiscoveryEnabled,
    /// Containers by rkt.
    Rkt,
    /// Several rules in a location.
    LocationRules,
    /// Rules over node attributes in operations.
    OperationRules,
    /// Parameters in the defaults of resources.
    InstanceDefaults,
    /// Several rules at the top.
    MultipleRules,
    /// Elements `master`.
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

/// Reports, in the order found.
#[derive(Debug, Clone, Default)]
pub struct Reports {
    list: RefCell<Vec<Report>>,
    said: Cell<u32>,
    wants_info: bool,
    /// How many entries of `list` are only for the log of the daemon.
    infos: Cell<usize>,
}

impl Reports {
    /// None so far, where some of the warnings have been told by an earlier life of the
    /// same program: bits by the numbers of [`Once`], as [`Reports::said`] gives them.
    pub fn after(said: u32) -> Self {
        Self { said: Cell::new(said), ..Self::default() }
    }

    /// Chooses whether info-level reports are collected. By default they are not.
    #[must_use]
    pub fn with_info(self, wants_info: bool) -> Self {
        Self { wants_info, ..self }
    }

    /// Whether another info-level report would be kept.
    #[inline]
    pub fn wants_info(&self) -> bool {
        self.wants_info && self.infos.get() <= MOST_INFO
    }

    /// Which of the warnings that are told once have been.
    pub fn said(&self) -> u32 {
        self.said.get()
    }

    /// All that was found so far.
    pub fn list(&self) -> Vec<Report> {
        self.list.borrow().clone()
    }

    /// How many there are.
    pub fn count(&self) -> usize {
        self.list.borrow().len()
    }

    /// Whether there is one of this kind.
    pub fn have(&self, kind: Kind) -> bool {
        self.list.borrow().iter().any(|report| report.kind == kind)
    }

    /// Something in the configuration does not count.
    pub fn config_error(&self, place: &'static str, text: impl Into<String>) {
        self.add(Kind::ConfigError, place, text.into());
    }

    /// Something in the configuration counts otherwise than written.
    pub fn config_warning(&self, place: &'static str, text: impl Into<String>) {
        self.add(Kind::ConfigWarning, place, text.into());
    }

    /// Something in the cluster is wrong.
    pub fn error(&self, place: &'static str, text: impl Into<String>) {
        self.add(Kind::Error, place, text.into());
    }

    /// Something in the cluster needs attention.
    pub fn warning(&self, place: &'static str, text: impl Into<String>) {
        self.add(Kind::Warning, place, text.into());
    }

    /// An error that is only logged.
    pub fn complaint(&self, place: &'static str, text: impl Into<String>) {
        self.add(Kind::Complaint, place, text.into());
    }

    /// A warning that is only logged.
    pub fn remark(&self, place: &'static str, text: impl Into<String>) {
        self.add(Kind::Remark, place, text.into());
    }

    /// A fact.
    pub fn notice(&self, place: &'static str, text: impl Into<String>) {
        self.add(Kind::Notice, place, text.into());
    }

    /// A line for the detail log. `text` is called only if the line is kept.
    #[inline]
    pub fn info(&self, place: &'static str, text: impl FnOnce() -> String) {
        self.for_log(Kind::Info, place, text);
    }

    /// A notice that only the scheduler daemon logs. It counts against the limit of info lines.
    #[inline]
    pub fn log_notice(&self, place: &'static str, text: impl FnOnce() -> String) {
        self.for_log(Kind::Notice, place, text);
    }

    /// An error that only the scheduler daemon logs. It counts against the limit of info lines.
    #[inline]
    pub fn log_error(&self, place: &'static str, text: impl FnOnce() -> String) {
        self.for_log(Kind::Complaint, place, text);
    }

    #[inline]
    fn for_log(&self, kind: Kind, place: &'static str, text: impl FnOnce() -> String) {
        if !self.wants_info() {
            return;
        }
        let text = if self.infos.replace(self.infos.get() + 1) < MOST_INFO {
            text()
        } else {
            format!("Omitting further info messages for this transition (limit: {MOST_INFO})")
        };
        self.list.borrow_mut().push(Report { kind, place, text, tolerated: false });
    }

    /// A configuration error that does not make `crm_verify` fail.
    pub fn tolerated_error(&self, place: &'static str, text: impl Into<String>) {
        self.push(Report { kind: Kind::ConfigError, place, text: text.into(), tolerated: true });
    }

    /// A configuration warning that does not make `crm_verify` fail.
    pub fn tolerated_warning(&self, place: &'static str, text: impl Into<String>) {
        self.push(Report { kind: Kind::ConfigWarning, place, text: text.into(), tolerated: true });
    }

    /// A warning about an invalid value that upstream accepts silently. It is logged, but it
    /// changes neither the reply to the controller nor the series of the saved input.
    pub fn invalid_value(&self, place: &'static str, text: String) {
        self.push(Report { kind: Kind::Remark, place, text, tolerated: true });
    }

    /// A warning that is told once.
    pub fn once(&self, once: Once, place: &'static str, text: impl FnOnce() -> String) {
        let bit = 1_u32 << (once as u32);
        if self.said.get() & bit == 0 {
            self.said.set(self.said.get() | bit);
            match once {
                Once::Blind => self.remark(place, text()),
                Once::NegativeThreshold => self.config_warning(place, text()),
                // All others announce a deprecation.
                _ => self.tolerated_warning(place, text()),
            }
        }
    }

    /// Names of the schema that will not be supported for ever.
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

    /// What rules complain of.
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

    fn add(&self, kind: Kind, place: &'static str, text: String) {
        self.push(Report { kind, place, text, tolerated: false });
    }

    fn push(&self, report: Report) {
        let mut list = self.list.borrow_mut();
        if list.len() - self.infos.get() < MOST {
            list.push(report);
        }
    }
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
        (0..2 * MOST_INFO).for_each(|_| reports.info("here", String::new));
        reports.error("here", "x");
        let list = reports.list();
        assert!(list[MOST_INFO].text.contains("limit: 20000"));
        assert_eq!((list.len(), list[MOST_INFO + 1].kind), (MOST_INFO + 2, Kind::Error));
    }

    #[test]
    fn there_is_an_end_to_complaints() {
        let reports = Reports::default();
        (0..2 * MOST).for_each(|_| reports.error("here", "x"));
        assert_eq!(reports.list().len(), MOST);
    }
}
