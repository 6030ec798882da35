//! The state of one requested action.

use std::sync::Arc;

use agents::standard::{Agent, Outcome, Standard};
use pcmk_proto::executor::CallOptions;
use pcmk_types::Task;
use sansio::Mono;

use super::units::UnitAction;
use crate::request::Request;

/// A resource's agent as it was registered. A missing part is empty.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct OwnedAgent {
    pub(super) class: String,
    pub(super) provider: String,
    pub(super) name: String,
}

impl OwnedAgent {
    /// The agent, or `None` if its class is not supported.
    pub(super) fn resolve(&self) -> Option<Agent<'_>> {
        let standard = Standard::from_name(&self.class)?;
        Some(Agent { standard, provider: &self.provider, name: &self.name })
    }

    /// Whether the class or the name is missing, or the provider of an OCF agent.
    pub(super) fn is_incomplete(&self) -> bool {
        let is_ocf = self.resolve().is_some_and(|agent| agent.standard == Standard::Ocf);
        self.class.is_empty() || self.name.is_empty() || (is_ocf && self.provider.is_empty())
    }
}

/// An action, from its request to its result. A recurring action keeps one `Op` for all its runs.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Op {
    /// The call ID, which the client uses to match the result.
    pub(super) call: i32,
    pub(super) options: CallOptions,
    /// The ID of the requesting client.
    pub(super) client: String,
    pub(super) rsc: String,
    pub(super) action: Task,
    pub(super) agent: Arc<OwnedAgent>,
    pub(super) interval_ms: u32,
    /// The requested timeout. 0 or less means no timeout.
    pub(super) timeout_ms: i32,
    pub(super) start_delay_ms: i32,
    pub(super) user_data: Option<String>,
    pub(super) parameters: Vec<(String, String)>,
    /// The start delay has not elapsed yet.
    pub(super) delayed: bool,
    /// The action has started and has no result yet.
    pub(super) running: bool,
    /// The action has been cancelled, but may still be running.
    pub(super) cancelled: bool,
    /// Whether this is a recurring action that has completed at least once. As upstream, its later
    /// runs are not timed.
    pub(super) has_run: bool,
    /// When the previous run of a recurring action began, and its result.
    pub(super) previous_run: Option<(Mono, (pcmk_types::ExecStatus, i32))>,
    /// The index of the agent's current candidate path.
    pub(super) program_index: usize,
    /// A secret could not be loaded, so this stop runs with the placeholders in place of the
    /// secrets.
    pub(super) without_secrets: bool,
    /// The progress of a running action on a systemd unit.
    pub(super) unit: Option<UnitAction>,
    pub(super) outcome: Outcome,
    pub(super) queued_at: Option<Mono>,
    pub(super) started_at: Option<Mono>,
    pub(super) started_wall_s: i64,
    /// When the action last had a non-zero exit status, in seconds since 1970, or 0 if it never
    /// had.
    pub(super) changed_wall_s: i64,
    /// When a recurring action first had its current result. Each change advances it.
    pub(super) result_since_wall_s: i64,
    /// The exit status and execution status in the latest notification.
    pub(super) last_notified: Option<(i32, i32)>,
    pub(super) pid: u32,
}

impl Op {
    /// Reads an `lrmd_rsc_exec` request. Returns `None` if it names no resource.
    pub(super) fn read(request: &Request, client: &str) -> Option<Self> {
        let data = request.rsc()?;
        Some(Self {
            call: request.call,
            options: request.options(),
            client: client.to_owned(),
            rsc: data.owned_attr("lrmd_rsc_id")?,
            action: data.attr("lrmd_rsc_action").unwrap_or_default().into(),
            agent: Arc::default(),
            interval_ms: data.milliseconds("lrmd_rsc_interval"),
            timeout_ms: data.number("lrmd_timeout"),
            start_delay_ms: data.number("lrmd_rsc_start_delay"),
            user_data: data.owned_attr("lrmd_rsc_userdata_str"),
            parameters: data.parameters(),
            delayed: false,
            running: false,
            cancelled: false,
            has_run: false,
            previous_run: None,
            program_index: 0,
            without_secrets: false,
            unit: None,
            outcome: Outcome::default(),
            queued_at: None,
            started_at: None,
            started_wall_s: 0,
            changed_wall_s: 0,
            result_since_wall_s: 0,
            last_notified: None,
            pid: 0,
        })
    }

    pub(super) fn recurs(&self) -> bool {
        self.interval_ms > 0
    }

    /// Whether the action has this name and interval.
    pub(super) fn matches(&self, action: &Task, interval_ms: u32) -> bool {
        self.interval_ms == interval_ms && self.action.eq_ignore_case(action)
    }

    /// Like [`Op::matches`], but compares the action names that the agent receives.
    pub(super) fn matches_agent_action(&self, action: &Task, interval_ms: u32) -> bool {
        let Some(agent) = self.agent.resolve() else { return self.matches(action, interval_ms) };
        self.interval_ms == interval_ms
            && agent.standard.action(&self.action).eq_ignore_case(agent.standard.action(action))
    }

    /// Whether a timeout kills only the agent's own process, not its group. With `on-fail=block`,
    /// the resource must stay as it is for the administrator to inspect.
    pub(super) fn kills_leader_only(&self) -> bool {
        let mut all = self.parameters.iter();
        all.any(|(name, value)| name == "CRM_meta_on_fail" && value.eq_ignore_ascii_case("block"))
    }
}
