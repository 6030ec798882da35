//! An action on a resource, from its request to its result.

use std::collections::BTreeMap;

use claims::{Claim, is_secret};
use ha_xml::NodeRef;
use pcmk_proto::executor::{ActionResult, DataElement};
use pcmk_types::interval::interval_ms;
use pcmk_types::key::{op_key, parse_transition_key};
use pcmk_types::{ExecStatus, Task, ocf};
use sched_model::role::has_fence_params;

/// An action's parameters by name, including the meta-attributes.
pub(crate) type Parameters = BTreeMap<String, String>;

/// The prefix of meta-attributes among the parameters.
const META_PREFIX: &str = "CRM_meta_";

/// [LRM-6] The meta-attribute that lists the instance attributes of the operation itself.
pub(crate) const OP_PARAMETERS: &str = "CRM_meta_op_parameters";

/// An agent, as the executor and the CIB name it.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Agent {
    /// The agent's standard, such as `ocf` or `lsb`.
    pub(crate) class: String,
    /// Only OCF agents have a provider.
    pub(crate) provider: Option<String>,
    pub(crate) name: String,
}

impl Agent {
    /// Reads the `<primitive>` of an action. Returns `None` if the class, the type or an OCF
    /// agent's provider is missing.
    pub(crate) fn read(primitive: NodeRef<'_>) -> Option<Self> {
        let text = |name: &str| primitive.attr(name).filter(|t| !t.is_empty()).map(str::to_owned);
        let agent = Self { class: text("class")?, provider: text("provider"), name: text("type")? };
        let is_complete = !agent.class.eq_ignore_ascii_case("ocf") || agent.provider.is_some();
        is_complete.then_some(agent)
    }

    /// Whether the history entry of this action needs the agent's metadata (upstream's
    /// `crm_op_needs_metadata`).
    pub(crate) fn needs_metadata_for(&self, action: &Task) -> bool {
        let has_parameters = ["ocf", "stonith", "nagios"];
        let actions = [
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
            && actions.contains(action)
    }

    /// Whether this is `ocf:pacemaker:remote`, which the controller implements itself.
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

/// An action on a resource, with its result once it has one.
#[derive(Clone, Debug, Default, PartialEq)]
pub(crate) struct Op {
    pub(crate) rsc: String,
    pub(crate) action: Task,
    /// 0 for an action that does not recur.
    pub(crate) interval_ms: u32,
    pub(crate) timeout_ms: i32,
    pub(crate) delay_ms: i32,
    /// The transition key, or `None` if no transition has requested the action.
    pub(crate) transition_key: Option<String>,
    pub(crate) parameters: Parameters,
    /// The executor's call ID. It is 0 until the executor assigns one, and -1 in a pending entry.
    pub(crate) call_id: i32,
    pub(crate) exit: i32,
    /// The execution status, or `None` if the action has no result yet.
    pub(crate) status: Option<ExecStatus>,
    pub(crate) reason: Option<String>,
    pub(crate) output: Option<String>,
    /// When the action started, in seconds since 1970.
    pub(crate) started_s: i64,
    /// When its result last changed, in seconds since 1970.
    pub(crate) changed_s: i64,
    pub(crate) exec_ms: i32,
    pub(crate) queue_ms: i32,
    /// The resource has been unregistered from the executor.
    pub(crate) is_deleted: bool,
    /// The action is a successful reload of a promoted instance.
    pub(crate) keeps_promotion: bool,
    /// [LRM-22] The action has failed, but does not become the resource's last failure.
    pub(crate) keeps_failure: bool,
}

impl Op {
    /// Whether the result is recorded as the resource's last failure.
    pub(crate) fn replaces_failure(&self) -> bool {
        self.has_failed() && !self.keeps_failure
    }

    /// Reads an `<rsc_op>` of a transition graph. `task` is the name that the agent receives.
    /// `started_with` replaces the resource's configured parameters, but not the operation's own.
    pub(crate) fn read(
        action: NodeRef<'_>,
        rsc: &str,
        task: &Task,
        started_with: Option<&Parameters>,
    ) -> Self {
        let mut parameters: Parameters =
            DataElement::new(action).parameters().into_iter().collect();
        parameters.remove("CRM_meta_op_target_rc");
        let number = |name: &str| {
            let text = parameters.get(name).map(String::as_str);
            pcmk_types::number::int_at_least(text, 0)
        };
        let (delay_ms, mut timeout_ms) =
            (number("CRM_meta_start_delay"), number("CRM_meta_timeout"));
        let interval = parameters.get("CRM_meta_interval").and_then(|text| text.parse().ok());
        let mut interval_ms = interval.unwrap_or(0);
        let class = action.child("primitive").and_then(|rsc| rsc.attr("class"));
        if class.is_some_and(has_fence_params) && *task == Task::Monitor && interval_ms > 0 {
            let own =
                parameters.get("pcmk_monitor_timeout").and_then(|text| parse_timeout_ms(text));
            timeout_ms = own.unwrap_or(timeout_ms);
        }
        if timeout_ms <= 0 {
            timeout_ms = i32::try_from(interval_ms).unwrap_or(i32::MAX);
        }
        if matches!(task, Task::Start | Task::Stop) {
            interval_ms = 0;
        }
        if let Some(old) = started_with {
            parameters = for_instance(&parameters, old, task);
        }
        Self {
            rsc: rsc.to_owned(),
            action: task.clone(),
            interval_ms,
            timeout_ms,
            delay_ms,
            transition_key: action.attr("transition-key").map(str::to_owned),
            parameters,
            exit: ocf::UNKNOWN,
            ..Self::default()
        }
    }

    /// Reads the executor's notification of a result. Returns `None` for any other notification.
    pub(crate) fn from_notification(event: NodeRef<'_>) -> Option<Self> {
        let result = ActionResult::read(event)?;
        Some(Self {
            rsc: result.rsc,
            action: result.action,
            interval_ms: result.interval_ms,
            timeout_ms: result.timeout_ms,
            delay_ms: result.start_delay_ms,
            transition_key: result.user_data,
            parameters: result.parameters.into_iter().collect(),
            call_id: result.call_id,
            exit: result.exit,
            status: Some(result.status),
            reason: result.reason,
            output: result.output,
            started_s: result.started_s,
            changed_s: result.changed_s,
            exec_ms: result.exec_ms,
            queue_ms: result.queue_ms,
            is_deleted: result.is_deleted,
            keeps_promotion: false,
            keeps_failure: false,
        })
    }

    /// The operation key, `RESOURCE_ACTION_INTERVAL`.
    pub(crate) fn op_key(&self) -> String {
        op_key(&self.rsc, &self.action, self.interval_ms)
    }

    /// The time that the action's entry has as `last-rc-change`.
    pub(crate) fn recorded_change_s(&self) -> i64 {
        if self.interval_ms != 0 && self.changed_s != 0 { self.changed_s } else { self.started_s }
    }

    pub(crate) fn is_probe(&self) -> bool {
        self.interval_ms == 0 && self.action == Task::Monitor
    }

    /// The action's name for logs.
    pub(crate) fn display_name(&self) -> &str {
        if self.is_probe() { "probe" } else { self.action.as_str() }
    }

    /// A meta-attribute, by its name without the prefix.
    pub(crate) fn meta(&self, name: &str) -> Option<&str> {
        self.parameters.get(&format!("{META_PREFIX}{name}")).map(String::as_str)
    }

    /// The exit status that the transition key expects, or 0 without a key.
    pub(crate) fn expected_exit(&self) -> i32 {
        let key = self.transition_key.as_deref().and_then(parse_transition_key);
        key.map_or(0, |(_, _, expected, _)| expected)
    }

    /// Whether the action has a result other than the expected one (upstream's `did_rsc_op_fail`).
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
            ) => self.exit != self.expected_exit(),
        }
    }

    /// Whether the action has this `on-fail`.
    pub(crate) fn has_on_fail(&self, policy: &str) -> bool {
        self.meta("on_fail").is_some_and(|it| it.eq_ignore_ascii_case(policy))
    }

    pub(crate) fn set_result(&mut self, exit: i32, status: ExecStatus, reason: Option<&str>) {
        self.exit = exit;
        self.status = Some(status);
        self.reason = reason.map(str::to_owned);
    }

    pub(crate) fn succeed(&mut self) {
        self.set_result(ocf::OK, ExecStatus::Done, None);
    }

    pub(crate) fn is_cancelled(&self) -> bool {
        self.status == Some(ExecStatus::Cancelled)
    }

    /// Whether the result is recorded in the CIB (upstream's `controld_action_is_recordable`).
    pub(crate) fn is_recorded(&self) -> bool {
        ![Task::Cancel, Task::Delete, Task::Notify, Task::MetaData].contains(&self.action)
    }

    /// The parameters without the meta-attributes.
    pub(crate) fn agent_parameters(&self) -> Parameters {
        let own = self.parameters.iter().filter(|(name, _)| !name.contains(META_PREFIX));
        own.map(|(name, value)| (name.clone(), value.clone())).collect()
    }
}

/// Whether the scheduler has listed a parameter as an instance attribute of the operation itself.
pub(crate) fn is_op_parameter(parameters: &Parameters, name: &str) -> bool {
    parameters.get(OP_PARAMETERS).is_some_and(|all| all.split(' ').any(|it| it == name))
}

/// [LRM-6] The parameters of an action on an instance that was started with `started_with`.
pub(crate) fn for_instance(
    configured: &Parameters,
    started_with: &Parameters,
    task: &Task,
) -> Parameters {
    // `cibsecret` may have removed a secret's file, and only a stop can run without it.
    let is_former_secret = |name: &str| *task != Task::Stop && is_secret(started_with, name);
    let is_current = |name: &str| {
        name.contains(META_PREFIX) || is_op_parameter(configured, name) || is_former_secret(name)
    };
    let former = started_with.iter().filter(|(name, _)| !is_former_secret(name));
    let current = configured.iter().filter(|(name, _)| is_current(name));
    former.chain(current).map(|(name, value)| (name.clone(), value.clone())).collect()
}

fn parse_timeout_ms(text: &str) -> Option<i32> {
    interval_ms(text).map(|ms| i32::try_from(ms).unwrap_or(i32::MAX))
}

/// An action that has been sent to the executor and has not completed. A recurring action stays
/// active until it is cancelled.
#[derive(Clone, Debug, Default, PartialEq)]
pub(crate) struct ActiveOp {
    pub(crate) op: Op,
    /// A copy of the agent, because the resource may be unregistered before the action completes.
    pub(crate) agent: Agent,
    /// The time of the resource's shutdown lock, in seconds since 1970, or 0 if it has none.
    pub(crate) lock_s: i64,
    /// A cancellation has been sent to the executor.
    pub(crate) is_cancelled: bool,
    /// A transition has cancelled the action, and waits for the deletion of its history entry.
    pub(crate) deletes_entry: bool,
    /// A recurring action has had its first result, so it has a history entry.
    pub(crate) has_result: bool,
    /// The agent and parameters with which a probe is repeated if it finds nothing.
    pub(crate) second_probe: Option<(Agent, Parameters)>,
    /// The failed result of the first probe, which is reported in place of this second one's.
    pub(crate) first_failure: Option<Box<Op>>,
    /// An earlier action of the resource has failed since this one was requested.
    pub(crate) follows_failure: bool,
}

/// A result that waits for its agent's metadata before it is recorded.
#[derive(Debug)]
pub(crate) struct DeferredResult {
    pub(crate) op: Op,
    pub(crate) agent: Option<Agent>,
    /// Set if the action has already been removed from the table of active ones.
    pub(crate) active: Option<ActiveOp>,
}

pub(crate) fn agent_of(claim: &Claim) -> Agent {
    let claims::Agent { class, provider, name } = claim.agent.clone();
    Agent { class, provider, name }
}
