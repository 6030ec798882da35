//! How a fence agent is started.

use agents::fence::{AgentCapabilities, program};
use sansio::edge::{Care, Child, Secret, Spawn};

use super::device::contains_ignore_case;
use super::{ChildPurpose, Deed, Engine};

/// How much of what an agent says is kept of each of its outputs, in bytes.
const OUTPUT_MAX: u32 = 4 << 20;

/// Whether only the target itself may run an action.
pub(super) fn runs_on_target_only(capabilities: &AgentCapabilities, action: &str) -> bool {
    contains_ignore_case(&capabilities.on_target_actions, action)
}

impl Engine {
    pub(super) fn spawn(
        &mut self,
        runs: ChildPurpose,
        agent: &str,
        stdin: Vec<u8>,
        secrets: Vec<Secret>,
        timeout_ms: u64,
    ) {
        let child = Child(self.next_id());
        self.children.insert(child, runs);
        self.out.push(Deed::Spawn(Spawn {
            child,
            program: program(agent),
            args: Vec::new(),
            env: self.settings.environment.clone(),
            stdin,
            timeout_ms,
            stdout_max: OUTPUT_MAX,
            care: Care {
                stderr_max: OUTPUT_MAX,
                secrets,
                secrets_in_input: true,
                ..Care::default()
            },
        }));
    }
}
