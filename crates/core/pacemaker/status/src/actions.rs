//! [STATUS-8] The lines that `crm_simulate` prints for the actions that it executes.

use pcmk_types::Task;
use transition::{Action, ActionKind};

use crate::Element;

/// The line for one action, such as `Resource action: db  start on node1`. `resource` is the name
/// to show for its resource. A request to probe again has no line.
pub fn executed_action_line(action: &Action, resource: Option<&str>) -> Option<String> {
    let header = &action.header;
    if header.operation == Task::ProbeAgain {
        return None;
    }
    let node = header.node.as_ref().map(|node| &*node.name);
    let on = node.map_or(String::new(), |node| format!(" on {node}"));
    Some(match header.kind {
        ActionKind::Pseudo => format!("Pseudo action:   {}{on}", header.key),
        ActionKind::Resource => {
            let resource = resource.unwrap_or_default();
            let interval = match action.interval_ms() {
                0 => String::new(),
                interval => format!("={interval}"),
            };
            format!("Resource action: {resource:<15} {}{interval}{on}", header.operation)
        }
        ActionKind::Cluster if is_fencing(action) => {
            let fence_action = action.meta("stonith_action").unwrap_or("(null)");
            format!("Fencing {} ({fence_action})", node.unwrap_or("(null)"))
        }
        ActionKind::Cluster => {
            let resource = action.resource.as_ref();
            let resource =
                resource.map_or(String::new(), |resource| format!(" for {}", resource.id));
            format!("Cluster action:  {}{resource}{on}", header.operation)
        }
    })
}

/// As [`executed_action_line`], in XML.
pub fn executed_action_xml(action: &Action, resource: Option<&str>) -> Option<Element> {
    let header = &action.header;
    if header.operation == Task::ProbeAgain {
        return None;
    }
    let node = header.node.as_ref().map(|node| &*node.name);
    Some(match header.kind {
        ActionKind::Pseudo => {
            Element::new("pseudo_action").with("task", &*header.key).with_opt("node", node)
        }
        ActionKind::Resource => {
            let interval = action.interval_ms();
            let interval = (interval > 0).then(|| interval.to_string());
            Element::new("rsc_action")
                .with("resource", resource.unwrap_or_default())
                .with("op", header.operation.as_str())
                .with_opt("node", node)
                .with_opt("interval", interval)
        }
        ActionKind::Cluster if is_fencing(action) => Element::new("fencing_action")
            .with_opt("target", node)
            .with_opt("op", action.meta("stonith_action")),
        ActionKind::Cluster => Element::new("cluster_action")
            .with("task", header.operation.as_str())
            .with_opt("node", node)
            .with_opt("id", action.resource.as_ref().map(|resource| &*resource.id)),
    })
}

fn is_fencing(action: &Action) -> bool {
    action.header.operation == Task::Stonith
}
