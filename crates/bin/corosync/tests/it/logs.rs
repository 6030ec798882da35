//! What is logged, and where.

use crate::node::{SYSTOLE, in_namespaces, printed};

#[test]
fn the_log_has_the_sentences_that_tools_read() {
    let output =
        in_namespaces(SYSTOLE, "wait_until grep 'ready to provide' /run/log; cat /run/log");
    let log = String::from_utf8_lossy(&output.stdout);
    for line in [
        "notice  [MAIN  ] Corosync Cluster Engine",
        "notice  [TOTEM ] Initializing transport (UDP/IP Unicast).",
        "notice  [TOTEM ] The network interface [10.9.9.1] is now up.",
        "notice  [SERV  ] Service engine loaded: corosync configuration map access [0]",
        "notice  [QUORUM] Using quorum provider corosync_votequorum",
        "notice  [TOTEM ] adding new UDPU member {10.9.9.2}",
        "notice  [QUORUM] Sync members[1]: 1",
        "notice  [QUORUM] Sync joined[1]: 1",
        "notice  [TOTEM ] A new membership (1.5) was formed. Members joined: 1",
        "notice  [QUORUM] Members[1]: 1",
        "notice  [MAIN  ] Completed service synchronization, ready to provide service.",
    ] {
        assert!(log.contains(line), "{line}: {log}");
    }
}

#[test]
fn logging_follows_the_map_and_the_file() {
    let session = r#"
        corosync-cmapctl -s logging.logfile str /run/second
        corosync-cmapctl -s logging.logger_subsys.CFG.subsys str CFG
        corosync-cmapctl -s logging.logger_subsys.CFG.logfile str /run/cfg
        corosync-cmapctl -s logging.debug str unheard-of
        corosync-cfgtool -R >/dev/null
        wait_until grep -q "Config reload requested by node 1" /run/cfg && echo "own file"
        grep -q "CFG" /run/second || echo "nowhere else"
        wait_until grep -q "MAIN.*Keeping the previous logging settings.*logging.debug = unheard-of" /run/second && echo "said"
        sed -i 's, logfile: .*, logfile: /run/third\n    debug: on,' /etc/corosync/corosync.conf
        corosync-cfgtool -R >/dev/null
        corosync-cmapctl -s runtime.force_gather str yes
        wait_until grep -q "debug   .TOTEM . entering GATHER" /run/third && echo "debug"
        mv /run/third /run/rotated; corosync-cfgtool -L
        corosync-cmapctl -s runtime.force_gather str yes
        wait_until grep -q "Forcing into GATHER state" /run/third && echo "opened anew"
    "#;
    let output = in_namespaces(SYSTOLE, session);
    let text = String::from_utf8_lossy(&output.stdout);
    let lines: Vec<&str> = text.lines().collect();
    let expected = ["own file", "nowhere else", "said", "debug", "opened anew"];
    assert_eq!(lines, expected, "{}", String::from_utf8_lossy(&output.stderr));
}

#[test]
fn the_exit_is_logged() {
    let session = r#"
        kill $(cat /run/corosync.pid)
        wait_until grep -q "Corosync Cluster Engine exiting normally" /run/log
        cat /run/log
    "#;
    let log = printed(&in_namespaces(SYSTOLE, session));
    for line in [
        "notice  [MAIN  ] Node was shut down by a signal",
        "notice  [SERV  ] Unloading all Corosync service engines.",
        "notice  [MAIN  ] Corosync Cluster Engine exiting normally",
    ] {
        assert!(log.contains(line), "{line}: {log}");
    }
}
