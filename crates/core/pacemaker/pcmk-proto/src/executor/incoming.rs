//! Replies and notifications of the executor.

use ha_xml::NodeRef;
use pcmk_types::number::integer;
use pcmk_types::{ExecStatus, Task};

use super::DataElement;

/// A view of the root element of a reply.
#[derive(Clone, Copy, Debug)]
pub struct Reply<'a>(pub NodeRef<'a>);

/// The agent of a registered resource.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct RegisteredAgent {
    /// The agent's standard, such as `ocf`.
    pub class: String,
    /// The provider of an OCF agent.
    pub provider: Option<String>,
    /// The agent's name.
    pub name: String,
}

impl Reply<'_> {
    /// A legacy return code, or the call ID of an action that was accepted.
    pub fn rc(self) -> Option<i32> {
        self.0.attr("lrmd_rc")?.parse().ok()
    }

    /// The agent in a reply to [`super::Request::Info`].
    pub fn agent(self) -> Option<RegisteredAgent> {
        let text = |name| self.0.attr(name).filter(|text| !text.is_empty()).map(str::to_owned);
        let (class, name) = text("lrmd_class").zip(text("lrmd_type"))?;
        Some(RegisteredAgent { class, provider: text("lrmd_provider"), name })
    }
}

/// The notification that an action has completed.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ActionResult {
    /// The resource's ID.
    pub rsc: String,
    /// The action's name.
    pub action: Task,
    /// 0 for an action that runs once.
    pub interval_ms: u32,
    /// The timeout of the request.
    pub timeout_ms: i32,
    /// The start delay of the request.
    pub start_delay_ms: i32,
    /// The user data of the request.
    pub user_data: Option<String>,
    /// The parameters of the request, sorted by name.
    pub parameters: Vec<(String, String)>,
    /// The executor's number for the action.
    pub call_id: i32,
    /// The agent's exit status, as an OCF code.
    pub exit: i32,
    /// The execution status, which is `Done` if the agent exited normally.
    pub status: ExecStatus,
    /// The exit reason.
    pub reason: Option<String>,
    /// What the agent printed.
    pub output: Option<String>,
    /// When the action started, in seconds since 1970.
    pub started_s: i64,
    /// When its result last changed, in seconds since 1970.
    pub changed_s: i64,
    /// How long the agent ran.
    pub exec_ms: i32,
    /// How long the action was queued.
    pub queue_ms: i32,
    /// Whether the resource has been unregistered.
    pub is_deleted: bool,
}

impl ActionResult {
    /// Reads an event. Returns `None` for any other notification.
    pub fn read(event: NodeRef<'_>) -> Option<Self> {
        let data = DataElement::new(event);
        if data.attr("lrmd_op") != Some("lrmd_rsc_exec") {
            return None;
        }
        let seconds = |name: &str| data.attr(name).and_then(integer).unwrap_or(0).max(0);
        Some(Self {
            rsc: data.owned_attr("lrmd_rsc_id")?,
            action: data.attr("lrmd_rsc_action")?.into(),
            interval_ms: data.milliseconds("lrmd_rsc_interval"),
            timeout_ms: data.number("lrmd_timeout"),
            start_delay_ms: data.number("lrmd_rsc_start_delay"),
            user_data: data.owned_attr("lrmd_rsc_userdata_str"),
            parameters: data.parameters(),
            call_id: data.number("lrmd_callid"),
            exit: data.number("lrmd_exec_rc"),
            status: ExecStatus::from_number(data.number("lrmd_exec_op_status")),
            reason: data.owned_attr("lrmd_rsc_exit_reason"),
            output: data.owned_attr("lrmd_rsc_output"),
            started_s: seconds("lrmd_run_time"),
            changed_s: seconds("lrmd_rcchange_time"),
            exec_ms: data.number("lrmd_exec_time"),
            queue_ms: data.number("lrmd_queue_time"),
            is_deleted: data.number("lrmd_rsc_deleted") != 0,
        })
    }
}
