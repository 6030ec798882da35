//! Validates the files of a reload against the running configuration.

use corosync_conf::link::Member;
use corosync_conf::reload::{ReloadError, ReloadPlan, keep_sockets, plan};
use corosync_conf::{Config, ConfigError};
use sansio::cluster::Node;
use sansio::edge::Level;
use sansio::wire::Malformed;

use crate::cmap::ConfigMap;
use crate::config_source::ConfigSource;
use crate::outbox::Outbox;

/// The encoded `ConfigSource` that the driver has read.
pub(crate) type ReadResult = Result<Vec<u8>, ReloadFailure>;

/// Why this node cannot apply its files.
#[derive(Clone, Debug, thiserror::Error)]
pub(crate) enum ReloadFailure {
    /// Carries the driver's message.
    #[error("Unable to reload config file: {0}")]
    Unreadable(String),
    #[error("Unable to reload config file: {0}")]
    Malformed(#[from] Malformed),
    #[error("{}", .0.reload_text())]
    Invalid(#[from] ConfigError),
    #[error(transparent)]
    Incompatible(#[from] ReloadError),
    /// This node has refused its files in its ballot, for this reason, but the other members apply
    /// theirs.
    #[error("Unable to reload config file: {0}")]
    RefusedInVote(String),
}

/// The running configuration, with which new files are compared.
#[derive(Clone, Copy)]
pub(crate) struct Running<'a> {
    pub(crate) config: &'a Config,
    pub(crate) cmap: &'a ConfigMap,
}

/// A configuration that has passed every check, so that applying it cannot fail [CONF-6].
pub(crate) struct PreparedReload {
    pub(crate) config: Config,
    pub(crate) plan: ReloadPlan,
    pub(super) key_fingerprint: u64,
    /// The log line about a changed transport, which is ignored.
    transport_notice: Option<String>,
}

impl PreparedReload {
    /// Validates the files and plans the reload. If a link has changed in a way that is refused,
    /// this logs the details, and the caller reports the error itself.
    pub(super) fn new(
        files: ReadResult,
        running: Running<'_>,
        out: &mut Outbox,
    ) -> Result<Self, ReloadFailure> {
        let source = ConfigSource::decode(&files?)?;
        let (config, transport_notice) = source.config_for_reload(&running.config.totem)?;
        let plan = plan(running.config, &running.cmap.snapshot(), &config, source.keys_differ);
        if let Err(ReloadError::LinkChanged { details, .. }) = &plan {
            details.iter().for_each(|line| out.log("CFG", Level::Error, line));
        }
        Ok(Self { config, plan: plan?, key_fingerprint: source.key_fingerprint, transport_notice })
    }

    /// Whether the files add this node, and keep the key, the nodes and the links that are in use.
    pub(super) fn only_adds(&self, node: Node) -> bool {
        self.plan.joined.iter().any(|(_, member)| member.node == node)
            && self.plan.left.is_empty()
            && !self.plan.changes_protection
    }

    /// The first step of applying the files: keeps the settings of the bound sockets, and logs the
    /// ignored changes and the warnings that are new.
    pub(super) fn accept(&mut self, running: &Config, out: &mut Outbox) {
        keep_sockets(running, &mut self.config);
        for line in self.ignored_changes() {
            out.log("CFG", Level::Notice, line);
        }
        for warning in self.config.warnings.iter().filter(|it| !running.warnings.contains(it)) {
            out.log("CFG", Level::Warning, warning);
        }
    }

    /// A message for each setting that keeps its running value.
    pub(super) fn ignored_changes(&self) -> impl Iterator<Item = &str> {
        self.plan.ignored.iter().chain(&self.transport_notice).map(String::as_str)
    }

    /// The members that are removed from the first link, and those that are added to it.
    pub(crate) fn first_link_changes(&self, running: &Config) -> (Vec<Member>, Vec<Member>) {
        let of_first_link = |config: &Config, members: &[(u8, Member)]| {
            let first = config.links.first().map(|link| link.number);
            let members = members.iter().filter(|(link, _)| Some(*link) == first);
            members.map(|(_, member)| *member).collect()
        };
        (of_first_link(running, &self.plan.left), of_first_link(&self.config, &self.plan.joined))
    }
}
