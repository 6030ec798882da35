//! An action on a resource, from the order to its end.

use std::collections::BTreeMap;

use ha_xml::NodeRef;
use pcmk_proto::executor::{ActionResult, Data};
use pcmk_types::interval::interval_ms;
use pcmk_types::key::{op_key, parse_transition_key};
use pcmk_types::{ExecStatus, Task, ocf};
use sched_model::role::has_fence_params;

/// What the agent is told, by name; meta-attributes begin with `CRM_meta_`.
pub(crate) type Parameters = BTreeMap<String, String>;

/// What meta-attributes begin with.
const META: &str = "CRM_meta_";

/// An agent, as the executor and the CIB name it.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Agent {
    /// `ocf`, `lsb`, ...
    pub(crate) class: String,
    /// OCF alone has providers.
    pub(crate) provider: Option<String>,
    /// The agent's name.
    pub(crate) name: String,
}

impl Agent {
    /// From the `<primitive>` of an action; none where it does not say enough.
    pub(crate) fn read(primitive: NodeRef<'_>) -> Option<Self> {
        let text = |name: &str| primitive.attr(name).filter(|t| !t.is_empty()).map(str::to_owned);
        let agent = Self { class: text("class")?, provider: text("provider"), name: text("type")? };
        let is_whole = !agent.class.eq_ignore_ascii_case("ocf") || agent.provider.is_some();
        is_whole.then_some(agent)
    }

    /// Whether an action's history needs to know what the agent says of its
    /// parameters (`crm_op_needs_metadata`).
    pub(crate) fn is_described_for(&self, action: &Task) -> bool {
        let has_parameters = ["ocf", "stonith", "nagios"];
        let about = [
            Task::Start,
            Task::Monitor,
            Task::Promote,
            Task::Demote,
            Task::Reload,
            Task::ReloadAgent,
            Task::MigrateTo,
            Task::MigrateFrom,
            Task::Notify,
        ];
        has_parameters.iter().any(|class| self.class.eq_ignore_ascii_case(class))
            && about.contains(action)
    }

    /// The connection to a remote node, which is no agent but the controller's own.
    pub(crate) fn is_connection(&self) -> bool {
        self.name == "remote" && self.provider.as_deref() == Some("pacemaker")
    }
}

impl std::fmt::Display for Agent {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match &self.provider {
            Some(provider) => write!(f, "{}:{provider}:{}", self.class, self.name),
            None => write!(f, "{}:{}", self.class, self.name),
        }
    }
}

/// An action on a resource.
#[derive(Clone, Debug, Default, PartialEq)]
pub(crate) struct Op {
    /// The resource.
    pub(crate) rsc: String,
    /// What is done.
    pub(crate) action: Task,
    /// 0: once.
    pub(crate) interval_ms: u32,
    pub(crate) timeout_ms: i32,
    pub(crate) delay_ms: i32,
    /// The transition key; none for what no transition has asked for.
    pub(crate) key: Option<String>,
    pub(crate) parameters: Parameters,
    /// The executor's number for it; -1 while it has none.
    pub(crate) call: i32,
    pub(crate) exit: i32,
    /// None: it has not ended.
    pub(crate) status: Option<ExecStatus>,
    pub(crate) reason: Option<String>,
    pub(crate) output: Option<String>,
    /// When it began, in seconds since 1970.
    pub(crate) begun_s: i64,
    /// When its result was another one for the last time.
    pub(crate) changed_s: i64,
    pub(crate) exec_ms: i32,
    pub(crate) queue_ms: i32,
    /// Its resource is not registered any more.
    pub(crate) is_deleted: bool,
    /// The action is a successful reload of a promoted instance.
    pub(crate) keeps_promotion: bool,
}

impl Op {
    /// What an action of a graph wants done. `task` is its name for the agent;
    /// `started_with` replaces the configured parameters.
    pub(crate) fn read(
        wanted: NodeRef<'_>,
        rsc: &str,
        task: &Task,
        started_with: Option<&Parameters>,
    ) -> Self {
        let mut parameters: Parameters = Data::of(wanted).parameters().into_iter().collect();
        parameters.remove("CRM_meta_op_target_rc");
        let number = |name: &str| {
            let text = parameters.get(name).map(String::as_str);
            pcmk_types::number::int_at_least(text, 0)
        };
        let (delay_ms, mut timeout_ms) =
            (number("CRM_meta_start_delay"), number("CRM_meta_timeout"));
        let interval = parameters.get("CRM_meta_interval").and_then(|text| text.parse().ok());
        let mut interval_ms = interval.unwrap_or(0);
        let class = wanted.child("primitive").and_then(|rsc| rsc.attr("class"));
        if class.is_some_and(has_fence_params) && *task == Task::Monitor && interval_ms > 0 {
            let own = parameters.get("pcmk_monitor_timeout").and_then(|text| self::interval(text));
            timeout_ms = own.unwrap_or(timeout_ms);
        }
        if timeout_ms <= 0 {
            timeout_ms = i32::try_from(interval_ms).unwrap_or(i32::MAX);
        }
        if matches!(task, Task::Start | Task::Stop) {
            interval_ms = 0;
        }
        if let Some(old) = started_with {
            parameters.retain(|name, _| name.contains(META));
            parameters.extend(old.clone());
        }
        Self {
            rsc: rsc.to_owned(),
            action: task.clone(),
            interval_ms,
            timeout_ms,
            delay_ms,
            key: wanted.attr("transition-key").map(str::to_owned),
            parameters,
            exit: ocf::UNKNOWN,
            ..Self::default()
        }
    }

    /// The executor's notification of an end; none for one of something else.
    pub(crate) fn ended(event: NodeRef<'_>) -> Option<Self> {
        let result = ActionResult::read(event)?;
        Some(Self {
            rsc: result.rsc,
            action: result.action,
            interval_ms: result.interval_ms,
            timeout_ms: result.timeout_ms,
            delay_ms: result.start_delay_ms,
            key: result.user_data,
            parameters: result.parameters.into_iter().collect(),
            call: result.call_id,
            exit: result.exit,
            status: Some(result.status),
            reason: result.reason,
            output: result.output,
            begun_s: result.started_s,
            changed_s: result.changed_s,
            exec_ms: result.exec_ms,
            queue_ms: result.queue_ms,
            is_deleted: result.is_deleted,
            keeps_promotion: false,
        })
    }

    /// `RESOURCE_ACTION_INTERVAL`
    pub(crate) fn name(&self) -> String {
        op_key(&self.rsc, &self.action, self.interval_ms)
    }

    pub(crate) fn is_probe(&self) -> bool {
        self.interval_ms == 0 && self.action == Task::Monitor
    }

    /// As people call it.
    pub(crate) fn readable(&self) -> &str {
        if self.is_probe() { "probe" } else { self.action.as_str() }
    }

    /// A meta-attribute by the end of its name.
    pub(crate) fn meta(&self, name: &str) -> Option<&str> {
        self.parameters.get(&format!("{META}{name}")).map(String::as_str)
    }

    /// The exit status that the transition's owner expects.
    pub(crate) fn expected(&self) -> i32 {
        let key = self.key.as_deref().and_then(parse_transition_key);
        key.map_or(0, |(_, _, expected, _)| expected)
    }

    /// Whether it has ended, and not as expected (`did_rsc_op_fail`).
    pub(crate) fn has_failed(&self) -> bool {
        match self.status {
            None | Some(ExecStatus::Pending | ExecStatus::Cancelled) => false,
            Some(
                ExecStatus::NotSupported
                | ExecStatus::Timeout
                | ExecStatus::Error
                | ExecStatus::NotConnected
                | ExecStatus::NoFenceDevice
                | ExecStatus::NoSecrets
                | ExecStatus::Invalid
                | ExecStatus::Unknown(_),
            ) => true,
            Some(
                ExecStatus::Done
                | ExecStatus::ErrorHard
                | ExecStatus::ErrorFatal
                | ExecStatus::NotInstalled,
            ) => self.exit != self.expected(),
        }
    }

    pub(crate) fn set(&mut self, exit: i32, status: ExecStatus, reason: Option<&str>) {
        self.exit = exit;
        self.status = Some(status);
        self.reason = reason.map(str::to_owned);
    }

    pub(crate) fn succeed(&mut self) {
        self.set(ocf::OK, ExecStatus::Done, None);
    }

    pub(crate) fn is_cancelled(&self) -> bool {
        self.status == Some(ExecStatus::Cancelled)
    }

    /// Whether its result belongs into the CIB (`controld_action_is_recordable`).
    pub(crate) fn is_recorded(&self) -> bool {
        ![Task::Cancel, Task::Delete, Task::Notify, Task::MetaData].contains(&self.action)
    }

    /// Parameters that are the agent's and not about the action.
    pub(crate) fn of_agent(&self) -> Parameters {
        let own = self.parameters.iter().filter(|(name, _)| !name.contains(META));
        own.map(|(name, value)| (name.clone(), value.clone())).collect()
    }
}

fn interval(text: &str) -> Option<i32> {
    interval_ms(text).map(|ms| i32::try_from(ms).unwrap_or(i32::MAX))
}
