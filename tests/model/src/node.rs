//! One node: its service, its executor with the real ledger, and its history in the CIB.

use claims::{Agent, Call, Ledger, Outcome, State};
use pcmk_types::{ExecStatus, ocf};

const RSC: &str = "db";

/// Which of two services the resource's parameters name.
pub(crate) type Version = u8;

/// What really runs.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub(crate) enum Service {
    #[default]
    Stopped,
    /// It holds the data, but a monitor does not see it.
    Partial(Version),
    Running(Version),
}

/// What the DC sees of a node.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub(crate) enum Shown {
    /// A missing history counts as this too, as for a resource without probes.
    #[default]
    Stopped,
    Claimed,
    Pending,
    Started,
    Failed,
    /// `migrate_to` has succeeded.
    Departed,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(crate) enum Task {
    Probe,
    Start,
    Stop,
    MigrateTo,
    MigrateFrom,
}

/// How an agent ends.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum End {
    Success,
    Error,
    Timeout,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub(crate) struct Node {
    pub(crate) service: Service,
    pub(crate) shown: Shown,
    /// The running agent, with its parameters.
    pub(crate) agent: Option<(Task, Version)>,
    /// A result that has not reached the CIB.
    pub(crate) unreported: Option<Shown>,
    /// The node is cut off from the DC, and keeps running.
    pub(crate) is_lost: bool,
    ledger: Ledger,
}

impl Node {
    /// The parameters of the claim, if there is one.
    pub(crate) fn claimed_version(&self) -> Option<Version> {
        self.ledger.get(RSC)?.parameters.get("version")?.parse().ok()
    }

    pub(crate) fn is_ready(&self) -> bool {
        !self.is_lost && self.agent.is_none() && self.unreported.is_none()
    }

    pub(crate) fn begin(&mut self, task: Task, version: Version) {
        with_call(task, version, |call| self.ledger.begin(call));
        (self.agent, self.shown) = (Some((task, version)), Shown::Pending);
        if matches!(task, Task::Start | Task::MigrateFrom) {
            self.service = Service::Partial(version);
        }
    }

    pub(crate) fn end(&mut self, end: End) {
        let Some((task, version)) = self.agent.take() else { return };
        let is_own = [Service::Running(version), Service::Partial(version)].contains(&self.service);
        let exit = match (task, end) {
            (Task::Probe, End::Success) if self.service != Service::Running(version) => {
                ocf::NOT_RUNNING
            }
            (_, End::Success) => ocf::OK,
            _ => ocf::UNKNOWN_ERROR,
        };
        self.service = match (task, end) {
            (Task::Probe, _) => self.service,
            _ if !is_own => self.service,
            (Task::Start | Task::MigrateFrom, End::Success) => Service::Running(version),
            (Task::Stop | Task::MigrateTo, End::Success) => Service::Stopped,
            _ => Service::Partial(version),
        };
        let status = if end == End::Timeout { ExecStatus::Timeout } else { ExecStatus::Done };
        with_call(task, version, |call| self.ledger.complete(call, Outcome { status, exit }));
        self.unreported = Some(match (task, exit) {
            (Task::Stop, ocf::OK) => Shown::Stopped,
            (Task::MigrateTo, ocf::OK) => Shown::Departed,
            (_, ocf::OK) => Shown::Started,
            // [CLAIM-3] A probe that has not released the claim is no proof.
            (_, ocf::NOT_RUNNING) if self.ledger.get(RSC).is_none() => Shown::Stopped,
            _ => Shown::Failed,
        });
    }

    /// A new executor kills the agent. The new controller joins with the claims as its history.
    pub(crate) fn restart_daemons(&mut self) {
        if let Some((Task::Stop | Task::MigrateTo, version)) = self.agent.take()
            && self.service == Service::Running(version)
        {
            self.service = Service::Partial(version);
        }
        self.replace_history();
    }

    /// Whether an administrator can rely on a monitor, and so may refresh the resource.
    pub(crate) fn may_refresh(&self) -> bool {
        let is_refreshed = self.ledger.get(RSC).is_some_and(|it| it.state == State::Refreshed);
        self.is_ready() && !matches!(self.service, Service::Partial(_)) && !is_refreshed
    }

    pub(crate) fn refresh(&mut self) {
        self.ledger.refresh(RSC);
        self.replace_history();
    }

    fn replace_history(&mut self) {
        self.unreported = None;
        self.shown = if self.ledger.get(RSC).is_some() { Shown::Claimed } else { Shown::Stopped };
    }
}

fn with_call(task: Task, version: Version, apply: impl FnOnce(&Call<'_>)) {
    let action = match task {
        Task::Probe => &pcmk_types::Task::Monitor,
        Task::Start => &pcmk_types::Task::Start,
        Task::Stop => &pcmk_types::Task::Stop,
        Task::MigrateTo => &pcmk_types::Task::MigrateTo,
        Task::MigrateFrom => &pcmk_types::Task::MigrateFrom,
    };
    let parameters = [
        ("version", &*version.to_string()),
        ("CRM_meta_migrate_source", "source"),
        ("CRM_meta_migrate_target", "target"),
    ]
    .map(|(name, value)| (name.to_owned(), value.to_owned()));
    let agent = Agent { class: "lsb".into(), provider: None, name: RSC.into() };
    let parameters = &parameters;
    apply(&Call { rsc: RSC, agent: &agent, action, parameters, timeout_ms: 1, began_s: 0 });
}
