//! Resolves the node whose attributes a command works on.

use super::error::CrmAttributeError;
use crate::cib_source::{CibLocation, CibSource};
use crate::daemons::controller;
use crate::nodes::{self, Node};

pub(super) struct TargetNode {
    /// The name that was looked up, whose case may differ from the CIB's.
    pub(super) name: String,
    pub(super) node: Node,
}

impl TargetNode {
    /// Resolves the value of `--node`. The default is the calling agent's node, and otherwise the
    /// local node.
    pub(super) fn resolve(
        requested: Option<&str>,
        cib: &mut CibSource,
    ) -> Result<Self, CrmAttributeError> {
        let name =
            nodes::from_agent_environment(requested).or_else(|| requested.map(str::to_owned));
        // A node that is really called "localhost" takes precedence over the alias.
        let name =
            name.filter(|name| !nodes::is_local_alias(name) || nodes::find(cib, name).is_ok());
        let name = match name {
            Some(name) => name,
            // With `CIB_file`, there may be no controller to ask.
            None if CibLocation::without_shadow() != CibLocation::Live => host_name(),
            None => controller::node_name("crm_attribute")?,
        };
        match nodes::find(cib, &name) {
            Ok(node) => Ok(Self { name, node }),
            Err(code) => Err(CrmAttributeError::UnknownNode { name, code }),
        }
    }
}

fn host_name() -> String {
    let name = nix::sys::utsname::uname();
    name.map_or_else(|_| String::new(), |name| name.nodename().to_string_lossy().into_owned())
}
