//! An action that was asked for.

use std::sync::Arc;

use agents::standard::{Agent, Outcome, Standard};
use pcmk_types::Task;
use sansio::Mono;

use super::units::UnitWork;
use crate::request::Request;

/// Number of an action in the executor's life.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct OpId(pub(super) u64);

/// Whose action it is, as registered when it began.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct OwnedAgent {
    pub(super) class: String,
    pub(super) provider: String,
    pub(super) name: String,
}

impl OwnedAgent {
    /// Where its standard is one of ours.
    pub(super) fn get(&self) -> Option<Agent<'_>> {
        let standard = Standard::from_name(&self.class)?;
        Some(Agent { standard, provider: &self.provider, name: &self.name })
    }

    /// Whether something is not said that its standard needs.
    pub(super) fn lacks_something(&self) -> bool {
        let is_ocf = self.get().is_some_and(|agent| agent.standard == Standard::Ocf);
        self.class.is_empty() || self.name.is_empty() || (is_ocf && self.provider.is_empty())
    }
}

/// An action.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Op {
    pub(super) call: i32,
    pub(super) options: i32,
    /// Id of the client.
    pub(super) client: String,
    pub(super) rsc: String,
    pub(super) action: Task,
    pub(super) agent: Arc<OwnedAgent>,
    pub(super) interval_ms: u32,
    /// What the client asked for; 0 and less: no limit.
    pub(super) timeout_ms: i32,
    pub(super) start_delay_ms: i32,
    pub(super) user_data: Option<String>,
    pub(super) parameters: Vec<(String, String)>,
    /// Its start delay is not over.
    pub(super) delayed: bool,
    /// It runs, or is handed to the fencer.
    pub(super) running: bool,
    /// It is wanted no more, though it runs.
    pub(super) cancelled: bool,
    /// A recurring one that has ended at least once: the reference tells no
    /// times of those that follow.
    pub(super) again: bool,
    /// Which of the agent's possible programs was tried last.
    pub(super) attempt: usize,
    /// Also with the names of secrets in place of secrets: a stop must run.
    pub(super) without_secrets: bool,
    /// What is done about its unit, while it runs.
    pub(super) unit: Option<UnitWork>,
    pub(super) outcome: Outcome,
    pub(super) queued: Option<Mono>,
    pub(super) begun: Option<Mono>,
    pub(super) begun_wall_s: i64,
    /// When it last ended with another status than 0, in seconds since 1970; 0: never.
    pub(super) changed_wall_s: i64,
    /// What clients were told last: exit and execution status.
    pub(super) told: Option<(i32, i32)>,
    pub(super) pid: u32,
}

impl Op {
    /// Reads a request to execute; None: it names no resource.
    pub(super) fn read(request: &Request, client: &str) -> Option<Self> {
        let data = request.rsc()?;
        Some(Self {
            call: request.call,
            options: request.options(),
            client: client.to_owned(),
            rsc: data.owned("lrmd_rsc_id")?,
            action: data.text("lrmd_rsc_action").unwrap_or_default().into(),
            agent: Arc::default(),
            interval_ms: data.milliseconds("lrmd_rsc_interval"),
            timeout_ms: data.number("lrmd_timeout"),
            start_delay_ms: data.number("lrmd_rsc_start_delay"),
            user_data: data.owned("lrmd_rsc_userdata_str"),
            parameters: data.parameters(),
            delayed: false,
            running: false,
            cancelled: false,
            again: false,
            attempt: 0,
            without_secrets: false,
            unit: None,
            outcome: Outcome::default(),
            queued: None,
            begun: None,
            begun_wall_s: 0,
            changed_wall_s: 0,
            told: None,
            pid: 0,
        })
    }

    /// Whether it comes again by itself.
    pub(super) fn recurs(&self) -> bool {
        self.interval_ms > 0
    }

    /// Whether it is this action.
    pub(super) fn is(&self, action: &Task, interval_ms: u32) -> bool {
        self.interval_ms == interval_ms && self.action.eq_ignore_case(action)
    }

    /// Whether it is this action by the name that its agent knows.
    pub(super) fn is_to_agent(&self, action: &Task, interval_ms: u32) -> bool {
        let Some(agent) = self.agent.get() else { return self.is(action, interval_ms) };
        self.interval_ms == interval_ms
            && agent.standard.action(&self.action).eq_ignore_case(agent.standard.action(action))
    }

    /// Whether its agent is to be killed alone at its timeout: the resource is
    /// to stay as it is for somebody to look at.
    pub(super) fn spares_group(&self) -> bool {
        let mut all = self.parameters.iter();
        all.any(|(name, value)| name == "CRM_meta_on_fail" && value.eq_ignore_ascii_case("block"))
    }
}
