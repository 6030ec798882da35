//! Generates a CIB of a given size, with nodes, resources and resource history.

use std::fmt::Write;

/// A CIB of about `bytes` bytes, formatted as Pacemaker writes it.
pub fn sized(bytes: usize) -> String {
    let nodes = 32;
    // A resource is about 700 bytes, and its history 500 on each node that has it.
    let resources = (bytes / 1700).max(2);
    let mut out = String::from(
        "<cib crm_feature_set=\"3.16.1\" validate-with=\"pacemaker-3.9\" epoch=\"42\" num_updates=\"7\" \
         admin_epoch=\"0\" cib-last-written=\"Sat Nov 28 12:00:00 2026\" update-origin=\"node01\" \
         update-client=\"cibadmin\" update-user=\"root\" have-quorum=\"1\" dc-uuid=\"1\">\n  <configuration>\n    \
         <crm_config>\n      <cluster_property_set id=\"cib-bootstrap-options\">\n        <nvpair \
         id=\"cib-bootstrap-options-stonith-enabled\" name=\"stonith-enabled\" value=\"true\"/>\n      \
         </cluster_property_set>\n    </crm_config>\n    <nodes>\n",
    );
    for node in 1..=nodes {
        writeln!(out, "      <node id=\"{node}\" uname=\"node{node:02}\"/>").unwrap();
    }
    out.push_str("    </nodes>\n    <resources>\n");
    for rsc in 0..resources {
        resource(&mut out, rsc);
    }
    out.push_str("    </resources>\n    <constraints/>\n  </configuration>\n  <status>\n");
    for node in 1..=nodes {
        state(&mut out, node, (0..resources).filter(|rsc| rsc % 16 == (node - 1) % 16));
    }
    out.push_str("  </status>\n</cib>\n");
    out
}

fn resource(out: &mut String, rsc: usize) {
    let pad = "      ";
    writeln!(
        out,
        "{pad}<primitive id=\"rsc{rsc}\" class=\"ocf\" provider=\"heartbeat\" type=\"Dummy\">"
    )
    .unwrap();
    writeln!(out, "{pad}  <instance_attributes id=\"rsc{rsc}-ia\">").unwrap();
    for param in 0..3 {
        writeln!(
            out,
            "{pad}    <nvpair id=\"rsc{rsc}-ia-param{param}\" name=\"param{param}\" value=\"value {rsc} of {param}\"/>"
        )
        .unwrap();
    }
    writeln!(out, "{pad}  </instance_attributes>\n{pad}  <operations>").unwrap();
    for (op, interval) in [("monitor", "10s"), ("start", "0s"), ("stop", "0s")] {
        writeln!(
            out,
            "{pad}    <op id=\"rsc{rsc}-{op}-{interval}\" name=\"{op}\" interval=\"{interval}\" timeout=\"60s\"/>"
        )
        .unwrap();
    }
    writeln!(out, "{pad}  </operations>\n{pad}</primitive>").unwrap();
}

fn state(out: &mut String, node: usize, resources: impl Iterator<Item = usize>) {
    let pad = "        ";
    writeln!(
        out,
        "    <node_state id=\"{node}\" uname=\"node{node:02}\" in_ccm=\"true\" crmd=\"online\" \
         crm-debug-origin=\"do_update_resource\" join=\"member\" expected=\"member\">\n      <lrm id=\"{node}\">\n{pad}<lrm_resources>"
    )
    .unwrap();
    for rsc in resources {
        writeln!(
            out,
            "{pad}  <lrm_resource id=\"rsc{rsc}\" type=\"Dummy\" class=\"ocf\" provider=\"heartbeat\">\n{pad}    \
             <lrm_rsc_op id=\"rsc{rsc}_last_0\" operation_key=\"rsc{rsc}_start_0\" operation=\"start\" \
             crm-debug-origin=\"do_update_resource\" crm_feature_set=\"3.16.1\" \
             transition-key=\"{rsc}:4:0:9a0ee3d3-1b34-4a23-a4c5-9f6b0d9e0a11\" \
             transition-magic=\"0:0;{rsc}:4:0:9a0ee3d3-1b34-4a23-a4c5-9f6b0d9e0a11\" exit-reason=\"\" on_node=\"node{node:02}\" \
             call-id=\"{rsc}\" rc-code=\"0\" op-status=\"0\" interval=\"0\" last-rc-change=\"1764331200\" exec-time=\"14\" \
             queue-time=\"0\" op-digest=\"4d8a1d6b8e0d8a0a3b4f9d2b5b6f0c11\"/>\n{pad}  </lrm_resource>"
        )
        .unwrap();
    }
    writeln!(out, "{pad}</lrm_resources>\n      </lrm>\n    </node_state>").unwrap();
}
