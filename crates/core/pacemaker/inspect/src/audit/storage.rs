//! Checks of file systems and of the lock manager that shared ones need.

use std::collections::BTreeMap;

use pcmk_types::boolean::is_true;
use sched_model::role::NoQuorumPolicy;
use scheduler::Plan;

use crate::audit::Report;
use crate::audit::primitives::Primitive;

/// These file systems replay their journal even when they are mounted read-only.
const JOURNALED: [&str; 7] = ["xfs", "ext3", "ext4", "btrfs", "jfs", "reiserfs", "f2fs"];
const UNJOURNALED: [&str; 4] = ["ext2", "vfat", "exfat", "ntfs"];

/// The node of each mount or volume that may run on only one node, by resource ID.
pub(crate) type PinnedMounts<'a> = BTreeMap<&'a str, &'a str>;

pub(crate) fn check(plan: &Plan, primitive: &Primitive<'_>, report: &mut Report) {
    let id = &primitive.def.id;
    let survives = matches!(plan.options.no_quorum, NoQuorumPolicy::Freeze | NoQuorumPolicy::Fence);
    if primitive.has_type(&["controld"]) && !survives {
        let message = format!("{id} runs DLM, but no-quorum-policy is not freeze.");
        let step =
            "Set no-quorum-policy=freeze. Without quorum, DLM blocks the stops of its users.";
        report.warn("dlm-quorum-policy", id, message, step);
    }
    let Some(fstype) = primitive.param("fstype").filter(|_| primitive.has_type(&["Filesystem"]))
    else {
        return;
    };
    let has_option =
        |name| primitive.param("options").is_some_and(|it| it.split(',').any(|it| it == name));
    let writes =
        JOURNALED.contains(&fstype) || (UNJOURNALED.contains(&fstype) && !has_option("ro"));
    let top = &plan[plan.uber_parent(primitive.rsc)];
    let is_multiple = top.as_clone().is_some_and(|clone| clone.max > 1 || plan.nodes.is_empty())
        && primitive.pinned_node().is_none();
    // force_clones declares that each node has a device of its own.
    if writes && is_multiple && !has_option("bind") && !is_true(primitive.param("force_clones")) {
        let message =
            format!("{} clones {id}, whose file system only one node may mount at a time.", top.id);
        let step = "Remove the clone, or use GFS2 or OCFS2. Two mounts of one device corrupt it.";
        report.error("cloned-filesystem", id, message, step);
    }
}

pub(crate) fn pinned_mounts<'a>(all: &'a [Primitive<'_>]) -> PinnedMounts<'a> {
    let mounts = all.iter().filter(|it| it.has_type(&["Filesystem", "LVM-activate", "LVM"]));
    mounts.filter_map(|it| Some((&*it.def.id, it.pinned_node()?))).collect()
}

/// Withdraws the finding for a node whose failure would stop only the mounts that are pinned to it.
pub(crate) fn accept_pinned(pinned: &PinnedMounts<'_>, report: &mut Report) {
    for impact in report.node_failures.iter().filter(|it| it.keeps_quorum && !it.stops.is_empty()) {
        if impact.stops.iter().all(|id| pinned.get(id.as_str()) == Some(&impact.node.as_str())) {
            report.findings.retain(|it| it.code != "node-failure" || it.subject != impact.node);
        }
    }
}
