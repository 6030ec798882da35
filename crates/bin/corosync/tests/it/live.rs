//! Keys that tools set while the daemon runs take effect immediately, as with upstream.

use crate::node::{SYSTOLE, UPSTREAM, in_namespaces, printed};

/// An administrator's session. All its output is compared.
const SESSION: &str = r#"
exec 2>&1
get() { corosync-cmapctl -g "$1"; }
corosync-cmapctl -s totem.token u32 5000; get runtime.config.totem.token
get runtime.config.totem.consensus
corosync-cmapctl -s totem.token str 5; get runtime.config.totem.token
corosync-cmapctl -d totem.token; get runtime.config.totem.token
corosync-cmapctl -s totem.token_coefficient u32 100; get runtime.config.totem.token
corosync-cmapctl -s totem.join u32 70; get runtime.config.totem.join
corosync-cmapctl -s quorum.expected_votes u32 3
wait_until sh -c "corosync-quorumtool -s | grep 'Expected votes:   3'"
corosync-quorumtool -s | grep -v Date:
corosync-cmapctl -s quorum.two_node u8 1
wait_until sh -c "corosync-quorumtool -s | grep 'Flags:.*2Node'"
corosync-quorumtool -s | grep Flags:
for key in nodelist.node.0.quorum_votes totem.transport config.reload_in_progress \
    runtime.config.totem.token system.sched_rr uidgid.config.uid.5 quorum.wait_for_all; do
    corosync-cmapctl -s $key u32 1; echo "$key: $?"
done
corosync-cmapctl -s runtime.force_gather str yes
wait_until sh -c "corosync-quorumtool -s | grep 'Ring ID:.*1.9'"
get runtime.force_gather
corosync-cmapctl -s runtime.blackbox.dump_state str a; get runtime.blackbox.dump_state
corosync-cmapctl -s logging.debug str on; get logging.debug
corosync-cfgtool -R; corosync-cmapctl config.
echo 'totem {' >>/etc/corosync/corosync.conf
corosync-cfgtool -R; echo "bad: $?"
corosync-cmapctl -m stats -s stats.clear.totem str x; echo "cleared: $?"
true
"#;

#[test]
fn keys_set_by_tools_take_effect_immediately() {
    let systole = printed(&in_namespaces(SYSTOLE, SESSION));
    assert_eq!(systole, printed(&in_namespaces(UPSTREAM, SESSION)));
    assert!(systole.contains("runtime.config.totem.token (u32) = 5000"), "{systole}");
}

#[test]
fn a_timer_out_of_bounds_changes_nothing() {
    let session = r#"
        corosync-cmapctl -s totem.token u32 5; corosync-cmapctl -g runtime.config.totem.token
        wait_until grep "token timeout parameter (5 ms)" /run/log
        grep "token timeout parameter (5 ms)" /run/log
    "#;
    let text = printed(&in_namespaces(SYSTOLE, session));
    assert!(text.starts_with("runtime.config.totem.token (u32) = 3000\n"), "{text}");
    assert!(text.contains("Keeping the previous totem and quorum settings"), "{text}");
}

#[test]
fn resources_are_watched() {
    let session = r#"
        exec 2>&1
        truncate -s 0 /run/dog
        sed -i 's,^quorum,resources {\n watchdog_device: /run/dog\n watchdog_timeout: 2\n system {\n load_15min {\n recovery: none\n }\n }\n}\nquorum,' /etc/corosync/corosync.conf
        set -e
        start
        wait_until test -s /run/dog
        corosync-cmapctl -s resources.system.memory_used.max str 0
        wait_until sh -c "corosync-cmapctl -g resources.system.memory_used.state | grep failed"
        corosync-cmapctl -g resources.system.memory_used.current | grep -q "(u32) = [1-9]"
        corosync-cfgtool -H >/dev/null
        wait_until test ! -e /run/corosync.pid
        tail -c 1 /run/dog | grep -q V
        echo "all of it"
    "#;
    let text = printed(&crate::node::before_start(SYSTOLE, session));
    assert!(text.ends_with("all of it\n"), "{text}");
}

/// The statistics of connections and scheduling pauses, and the keys that clear them.
#[test]
fn connections_are_counted_and_cleared() {
    let session = r#"
        exec 2>&1
        (sleep 60 | stdbuf -oL corosync-quorumtool -m >/run/monitor 2>&1) &
        wait_until grep -F '(local)' /run/monitor
        wait_until sh -c "corosync-cmapctl -m stats | grep service3.*procname.*corosync-quorum"
        corosync-cmapctl -m stats | grep "service3.*[.]responses" | sed 's/.*= //' | grep -q '^[1-9]' && echo counted
        corosync-cmapctl -m stats -s stats.clear.ipc str x
        corosync-cmapctl -m stats | grep "service3.*[.]responses" | sed 's/.*= //'
        corosync-cmapctl -m stats -g stats.ipcs.global.active
        kill -STOP $(cat /run/corosync.pid); sleep 2.5; kill -CONT $(cat /run/corosync.pid)
        wait_until sh -c "corosync-cmapctl -m stats | grep schedmiss"
        corosync-cmapctl -m stats | grep -c schedmiss
        wait_until grep "was not scheduled" /run/log
        grep -c "Corosync main process was not scheduled" /run/log
        corosync-cmapctl -m stats -s stats.clear.schedmiss str x
        corosync-cmapctl -m stats | grep -c schedmiss
        true
    "#;
    let text = printed(&in_namespaces(SYSTOLE, session));
    let lines: Vec<&str> = text.lines().collect();
    // corosync-quorumtool has four connections, and corosync-cmapctl has one.
    let active = "stats.ipcs.global.active (u64) = 5";
    assert_eq!(lines, ["counted", "0", active, "2", "1", "0"], "{text}");
}
