//! The names that most of the cluster's documents use. They have the same numbers in every
//! document, so a message needs no table of its own. The list affects only speed.

use super::{Name, starts_with};

macro_rules! names {
    ($($name:literal)*) => {
        static TEXTS: &[&str] = &[$($name),*];
        static QUOTED: &[&str] = &[$(concat!(" ", $name, "=\"")),*];
    };
}

names! {
    // The constants of `Name`, in the order of their numbers.
    "" "#text" "#cdata" "#comment" "id"
    // The configuration.
    "cib" "admin_epoch" "epoch" "num_updates" "crm_feature_set" "validate-with" "cib-last-written"
    "update-origin" "update-client" "update-user" "have-quorum" "dc-uuid" "configuration"
    "crm_config" "cluster_property_set" "nvpair" "name" "value" "nodes" "node" "uname" "type"
    "resources" "primitive" "class" "provider" "group" "clone" "instance_attributes"
    "meta_attributes" "utilization" "operations" "op" "interval" "timeout" "role" "on-fail"
    "constraints" "rsc_location" "rsc_colocation" "rsc_order" "rsc" "score" "with-rsc" "first"
    "first-action" "then" "then-action" "kind" "rsc_defaults" "op_defaults"
    // The status.
    "status" "node_state" "in_ccm" "crmd" "join" "expected" "crm-debug-origin"
    "transient_attributes" "lrm" "lrm_resources" "lrm_resource" "lrm_rsc_op" "operation"
    "operation_key" "transition-key" "transition-magic" "exit-reason" "on_node" "call-id" "rc-code"
    "op-status" "last-rc-change" "exec-time" "queue-time" "op-digest" "op-force-restart"
    "op-restart-digest" "op-secure-params" "op-secure-digest" "tickets" "ticket_state" "granted"
    // The CIB manager's messages and patchsets.
    "t" "subt" "src" "ack" "function" "line" "cib_command" "cib-reply" "cib-callback" "cib_op"
    "cib_callid" "cib_callopt" "cib_calldata" "cib_clientid" "cib_clientname" "cib_section"
    "cib_host" "cib_user" "acl_target" "cib_rc" "cib_delegated_from" "cib_isreplyto" "cib_update"
    "cib_update_result" "cib_object_type" "cib_generation" "generation_tuple" "cib_notify_type"
    "cib_notify_activate" "cib_ping_id" "cib_transaction" "original_cib_op" "ping" "ping_response"
    "copy" "digest" "notify" "diff" "format" "version" "source" "target" "change" "path" "position"
    "change-list" "change-attr" "change-result"
    // The controller's messages and graphs.
    "create_request_adv" "create_reply_adv" "origin" "reference" "crm_task" "crm_sys_from"
    "crm_sys_to" "crm_host_to" "crm_xml" "join_id" "join_ack_nack" "dc-leaving" "election-id"
    "election-owner" "election-age-sec" "election-age-nano-sec" "crm-limit-mode" "crm-limit-max"
    "options" "transition_graph" "transition_id" "cluster-delay" "stonith-timeout"
    "failed-stop-offset" "failed-start-offset" "batch-limit" "synapse" "priority" "action_set"
    "inputs" "trigger" "rsc_op" "pseudo_event" "crm_event" "on_node_uuid" "internal_operation_key"
    "long-id" "attributes" "CRM_meta_name" "CRM_meta_interval" "CRM_meta_timeout" "CRM_meta_on_node"
    "CRM_meta_on_node_uuid" "CRM_meta_op_target_rc" "CRM_meta_clone" "CRM_meta_clone_max"
    "CRM_meta_clone_node_max" "CRM_meta_globally_unique" "CRM_meta_notify" "CRM_meta_master_max"
    "CRM_meta_master_node_max" "CRM_meta_promoted_max" "CRM_meta_promoted_node_max"
    // The executor's messages.
    "lrmd_command" "lrmd_reply" "lrmd_notify" "lrmd_op" "lrmd_origin" "lrmd_callid" "lrmd_callopt"
    "lrmd_calldata" "lrmd_rc" "lrmd_rsc" "lrmd_rsc_id" "lrmd_class" "lrmd_provider" "lrmd_type"
    "lrmd_timeout" "lrmd_rsc_action" "lrmd_rsc_interval" "lrmd_rsc_start_delay"
    "lrmd_rsc_userdata_str" "lrmd_rsc_deleted" "lrmd_exec_rc" "lrmd_exec_op_status" "lrmd_exec_time"
    "lrmd_queue_time" "lrmd_run_time" "lrmd_rcchange_time" "parameters"
    // The messages of attrd and the fencer.
    "create_attrd_op" "task" "confirm" "attr_name" "attr_value" "attr_version" "attr_host"
    "attr_host_id" "attr_user" "attr_writer" "attr_dampening" "attr_set_type" "attr_is_private"
    "attr_is_remote" "attrd_is_force_write" "stonith_command" "st-reply" "st_op" "st_callid"
    "st_callopt" "st_calldata" "st_clientid" "st_clientname" "st_device_id" "st_device_action"
    "st_origin" "st_rc" "st_remote_op" "st_target" "st_timeout" "st_delay"
}

/// The numbers below this one are reserved for the list.
pub(super) const LIMIT: u16 = 256;

const SLOT_BITS: u32 = 11;

/// Open addressing over the list, with 0 for a free slot.
static SLOTS: [u8; 1 << SLOT_BITS] = {
    assert!(TEXTS.len() < LIMIT as usize);
    let (mut slots, mut number) = ([0; 1 << SLOT_BITS], Name::ID.0.to_le_bytes()[0]);
    while (number as usize) < TEXTS.len() {
        let mut slot = first_slot(TEXTS[number as usize].as_bytes());
        while slots[slot] != 0 {
            slot = (slot + 1) % slots.len();
        }
        slots[slot] = number;
        number += 1;
    }
    slots
};

/// A set of the list's names.
#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct CommonSet([u64; LIMIT as usize / 64]);

impl CommonSet {
    #[inline]
    pub(crate) fn contains(&self, name: Name) -> bool {
        self.0[usize::from(name.0 / 64)] >> (name.0 % 64) & 1 != 0
    }

    /// Adds a name to the set, and returns whether it was new.
    #[inline]
    pub(crate) fn insert(&mut self, name: Name) -> bool {
        let is_new = !self.contains(name);
        self.0[usize::from(name.0 / 64)] |= 1 << (name.0 % 64);
        is_new
    }

    pub(super) fn len(&self) -> usize {
        self.0.iter().map(|word| word.count_ones() as usize).sum()
    }
}

#[inline]
pub(super) fn find(name: &str) -> Option<Name> {
    let mut slot = first_slot(name.as_bytes());
    while SLOTS[slot] != 0 {
        let candidate = TEXTS[usize::from(SLOTS[slot])];
        if candidate.len() == name.len() && starts_with(candidate.as_bytes(), name.as_bytes()) {
            return Some(Name(SLOTS[slot].into()));
        }
        slot = (slot + 1) % SLOTS.len();
    }
    None
}

#[inline]
pub(super) fn text(name: Name) -> &'static str {
    TEXTS[usize::from(name.0)]
}

#[inline]
pub(super) fn quoted(name: Name) -> &'static str {
    QUOTED[usize::from(name.0)]
}

/// The slot at which the search for a name begins. The table never changes, so the length and three
/// bytes make a good enough hash.
#[inline]
const fn first_slot(name: &[u8]) -> usize {
    let ([first, .., last] | [first @ last]) = name else { return 0 };
    let key =
        u32::from_le_bytes([*first, name[name.len() / 2], *last, name.len().to_le_bytes()[0]]);
    (key.wrapping_mul(0x9E37_79B1) >> (u32::BITS - SLOT_BITS)) as usize
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_name_is_valid_and_found_under_its_own_number() {
        for (number, name) in (0..).zip(TEXTS).skip(Name::ID.0.into()) {
            assert!(crate::chars::is_name(name), "{name}");
            assert_eq!(find(name), Some(Name(number)), "{name}");
            assert_eq!(find(&format!("{name}x")), None);
        }
        assert_eq!([find(""), find("#text")], [None; 2]);
    }
}
