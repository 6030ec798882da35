//! Runs Debian's tools against a stand-alone daemon.

use std::process::Command;

/// The script starts the daemon in its own directory, and runs tools, printing each exit status. It
/// then stops the daemon, and restarts it on the same files.
const SCRIPT: &str = r#"
set -u
mount -t tmpfs none /dev/shm && chmod 1777 /dev/shm
mount -t tmpfs none /run
mount -t tmpfs none /var/lib/pacemaker && mkdir -p /var/lib/pacemaker/cib /var/lib/pacemaker/cores
chown -R hacluster:haclient /var/lib/pacemaker
export PCMK_logfile=none PCMK_logfacility=none
begin() {
    "$1" -s -w & daemon=$!
    for _ in $(seq 100); do cibadmin -Q >/dev/null 2>&1 && return; sleep 0.1; done
    echo "it does not serve"; exit 1
}
say() { "$@" 2>&1; echo "= $?"; }
begin "$1"
say cibadmin -C -o nodes -X '<node id="1" uname="alice"/>'
say cibadmin -Q -o nodes
say cibadmin -C -o nodes -X '<node id="1" uname="alice"/>'
say crm_attribute -n color -v blue
say crm_attribute -n color -G
say cibadmin -Q -A '//nvpair[@name="color"]'
say cibadmin -C -o resources -X '<primitive id="p"/>' | grep -v '^ *<'
say cibadmin -D -X '<node id="1"/>'
say cibadmin -Q -o nodes
say setpriv --reuid=nobody --regid=nogroup --clear-groups cibadmin -Q
kill $daemon; wait $daemon; echo "ended $?"
begin "$1"
say crm_attribute -n color -G
kill $daemon; wait $daemon; echo "ended $?"
"#;

const EXPECTED: &str = r#"= 0
<nodes>
  <node id="1" uname="alice"/>
</nodes>
= 0
Call cib_create failed: File exists
<failed>
  <failed_update id="1" object_type="node" operation="cib_create" reason="File exists">
    <node id="1" uname="alice"/>
  </failed_update>
</failed>
= 108
= 0
scope=crm_config  name=color value=blue
= 0
<nvpair id="cib-bootstrap-options-color" name="color" value="blue"/>
= 0
Call cib_create failed: Update does not conform to the configured schema
= 78
= 0
<nodes/>
= 0
Could not connect to the CIB: Transport endpoint is not connected
Init failed, could not perform requested operations
= 102
ended 0
scope=crm_config  name=color value=blue
= 0
ended 0
"#;

#[test]
fn debians_tools_are_served() {
    let daemon = env!("CARGO_BIN_EXE_pacemaker-based");
    let output = Command::new("unshare")
        .args(["--mount", "--net", "--pid", "--fork", "--mount-proc", "--kill-child"])
        .args(["sh", "-c", SCRIPT, "sh", daemon])
        .output()
        .expect("unshare runs");
    let out = String::from_utf8_lossy(&output.stdout);
    assert_eq!(out, EXPECTED, "{}", String::from_utf8_lossy(&output.stderr));
}
