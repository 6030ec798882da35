//! Records the actions that this controller executes in the event journal.

use event_journal::{Action, ActionResult, Event, last_lines, single_line};
use pcmk_types::{Task, ocf};

use crate::local_resources::op::{Agent, Op};
use crate::local_resources::output::Output;
use crate::local_resources::resources::LocalResources;

impl LocalResources {
    pub(super) fn journal_start(&mut self, op: &Op, agent: &Agent) {
        // Every node probes a device, so each journal can tell it from a service.
        if (op.action == Task::Start || op.is_probe())
            && agent.class.eq_ignore_ascii_case("stonith")
        {
            let fence_devices = vec![op.rsc.clone()];
            let event = Event::Services {
                nodes: Vec::new(),
                fence_devices,
                bundles: None,
                containers: [].into(),
            };
            self.out.push_back(Output::Journal(Box::new(event)));
        }
        if op.action != Task::Monitor && Action::is_recorded(&op.action) {
            let event = Event::ActionStarted(self.action_of(op));
            self.out.push_back(Output::Journal(Box::new(event)));
        }
    }

    pub(super) fn journal_result(&mut self, op: &Op) {
        if op.is_cancelled() || !Action::is_recorded(&op.action) {
            return;
        }
        let result = ActionResult::new(op.status.unwrap_or_default(), op.exit, op.expected_exit());
        // The driver masks an agent's stdout only if its exit status is not 0.
        let output = op.output.as_deref().filter(|_| result.has_failed && op.exit != ocf::OK);
        let result = ActionResult {
            duration_ms: u32::try_from(op.exec_ms.saturating_add(op.queue_ms)).unwrap_or(0),
            reason: op.reason.as_deref().filter(|_| result.has_failed).map(single_line),
            output: output.map(last_lines).unwrap_or_default(),
            ..result
        };
        let event = Event::ActionFinished(self.action_of(op), result);
        self.out.push_back(Output::Journal(Box::new(event)));
    }

    fn action_of(&self, op: &Op) -> Action {
        Action {
            resource: op.rsc.clone(),
            task: op.action.as_str().to_owned(),
            node: self.node.name.clone(),
            interval_ms: op.interval_ms,
            key: Action::key_of(op.transition_key.as_deref()),
            is_copy: false,
        }
    }
}
