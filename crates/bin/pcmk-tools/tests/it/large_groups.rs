//! Groups with more members than the main thread's stack has room for.

use std::fmt::Write;
use std::process::{Command, Stdio};

const MEMBERS: usize = 20_000;

/// A group that is active on one node, where the monitor of its first member has failed.
fn failed_group() -> String {
    let (mut members, mut history) = (String::new(), String::new());
    for number in 0..MEMBERS {
        let resource = format!("id='r{number}' class='ocf' provider='pacemaker' type='Dummy'");
        let (operation, interval, rc) =
            if number == 0 { ("monitor", 1000, 1) } else { ("start", 0, 0) };
        let _ = write!(members, "<primitive {resource}/>");
        let _ = write!(
            history,
            "<lrm_resource {resource}><lrm_rsc_op id='r{number}_last_0' operation='{operation}' \
             interval='{interval}' call-id='1' op-status='0' rc-code='{rc}' \
             transition-key='1:1:0:x'/></lrm_resource>"
        );
    }
    format!(
        "<cib validate-with='none' crm_feature_set='3.16.1' have-quorum='1' dc-uuid='1' \
         admin_epoch='0' epoch='1' num_updates='0'><configuration><crm_config>\
         <cluster_property_set id='options'><nvpair id='fencing' name='stonith-enabled' \
         value='false'/></cluster_property_set></crm_config><nodes><node id='1' uname='n1'/></nodes>\
         <resources><group id='g'>{members}</group></resources><constraints/></configuration>\
         <status><node_state id='1' uname='n1' in_ccm='true' crmd='online' join='member' \
         expected='member'><lrm id='1'><lrm_resources>{history}</lrm_resources></lrm></node_state>\
         </status></cib>"
    )
}

#[test]
fn a_failure_restarts_all_later_members() {
    let mut command = Command::new(env!("CARGO_BIN_EXE_pcmk-tools"));
    command.args(["crm_simulate", "--run", "--xml-pipe"]);
    command.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped());
    let mut tool = command.spawn().unwrap();
    std::io::Write::write_all(&mut tool.stdin.take().unwrap(), failed_group().as_bytes()).unwrap();
    let output = tool.wait_with_output().unwrap();
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    assert_eq!(String::from_utf8_lossy(&output.stdout).matches("* Restart ").count(), MEMBERS - 1);
}
