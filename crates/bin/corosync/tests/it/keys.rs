//! Crypto keys on a single node: which are refused at startup and at a reload, and the statistics
//! of refused datagrams. The lab tests rings with keys.

use crate::node::{SYSTOLE, before_start};

const FUNCTIONS: &str = r#"
set +e
conf=/etc/corosync/corosync.conf key=/etc/corosync/authkey
protect() { sed -i "s/version: 2/version: 2\n    $1/" $conf; }
begin() {
    $DAEMON || { echo "start: $?"; return; }
    for try in $(seq 200); do
        corosync-cmapctl -g runtime.votequorum.this_node_id >/dev/null 2>&1 && return
        sleep 0.05
    done
    echo "no start"
}
end() {
    corosync-cfgtool -H --force >/dev/null
    for try in $(seq 200); do test -e /run/corosync.pid || return; sleep 0.05; done
    echo "no end"
}
random() { dd if=/dev/urandom bs=$1 count=1 2>/dev/null; }
"#;

/// The output of a session, including standard error.
fn session_output(session: &str) -> String {
    let output = before_start(SYSTOLE, &format!("{FUNCTIONS}exec 2>&1\n{session}"));
    let stderr = String::from_utf8_lossy(&output.stderr).into_owned();
    String::from_utf8_lossy(&output.stdout).into_owned() + &stderr
}

/// The output between a heading and the next one.
fn section<'a>(text: &'a str, heading: &str) -> &'a str {
    let mark = format!("== {heading}\n");
    let rest = text.split(&mark).nth(1);
    let rest = rest.unwrap_or_else(|| panic!("{heading} was not reached:\n{text}"));
    rest.split("== ").next().unwrap_or_default()
}

#[test]
fn without_a_key_that_can_be_used_nothing_starts() {
    let text = session_output(
        r#"protect 'secauth: on'
        try() { echo "== $1"; $DAEMON -t; echo "test $?"; $DAEMON -f; echo "start $?"; }
        try missing
        random 127 >$key; chmod 400 $key; try short
        rm $key; mkfifo $key; try fifo
        "#,
    );
    for (heading, expected) in [
        ("missing", "Could not open /etc/corosync/authkey: No such file"),
        ("short", "Could only read 1016 bits of minimum 1024 bits from /etc/corosync/authkey"),
        ("fifo", "is not a regular file"),
    ] {
        let section = section(&text, heading);
        assert!(section.contains(expected), "{heading}: {section}");
        assert!(
            section.contains("test 8\n") && section.contains("start 8\n"),
            "{heading}: {section}"
        );
    }
}

#[test]
fn a_key_that_upstream_accepts_causes_only_a_warning() {
    let text = session_output(
        r#"protect 'secauth: on'
        try() { echo "== $1"; : >/run/log; begin; wait_until grep "the key" /run/log; grep "the key" /run/log; end; }
        head -c 256 /dev/zero >$key; try uniform
        random 256 >$key; chmod 402 $key; try writable
        chmod 420 $key; chown root:nogroup $key; try group
        chown nobody $key; chmod 400 $key; try owner
        "#,
    );
    for (heading, expected) in [
        ("uniform", "the key /etc/corosync/authkey is one byte repeated"),
        ("writable", "can be written by other users (mode 0402)"),
        ("group", "can be written by other users (mode 0420)"),
        ("owner", "could replace it; run chown root /etc/corosync/authkey"),
    ] {
        let section = section(&text, heading);
        assert!(section.contains(expected) && !section.contains("start"), "{heading}: {section}");
    }
}

#[test]
fn the_configuration_test_warns_of_an_unsafe_key() {
    let text = session_output(
        r#"protect 'secauth: on'
        head -c 256 /dev/zero >$key; chmod 400 $key
        : >/run/log; $DAEMON -t; echo "test $?"; cat /run/log
        "#,
    );
    assert!(text.contains("is one byte repeated") && text.contains("test 0\n"), "{text}");
}

#[test]
fn a_reload_that_changes_crypto_settings_is_refused() {
    let text = session_output(
        r#"protect 'crypto_hash: sha1'
        random 256 >$key; chmod 644 $key
        begin
        cp $conf /run/conf; cp $key /run/key
        try() {
            echo "== $1"; : >/run/log
            corosync-cfgtool -R; echo "status $?"
            test $1 = token || wait_until grep -E 'restart needed|Could not open' /run/log
            corosync-cmapctl -g runtime.config.totem.token; grep -h 'reload' /run/log
            cp /run/conf $conf; cp /run/key $key
        }
        random 256 >$key; try key
        rm $key; try missing
        sed -i 's/crypto_hash: sha1/crypto_hash: sha256/' $conf; try hash
        protect 'crypto_cipher: aes128'; try cipher
        sed -i '/crypto_hash/d' $conf; try off
        protect 'token: 4000'; try token
        end
        "#,
    );
    for heading in ["key", "hash", "cipher", "off"] {
        let section = section(&text, heading);
        assert!(section.contains("status 7") && section.contains("= 3000"), "{heading}: {section}");
        assert!(section.contains("restart needed"), "{heading}: {section}");
    }
    let missing = section(&text, "missing");
    assert!(missing.contains("status 7") && missing.contains("Could not open"), "{missing}");
    let token = section(&text, "token");
    assert!(token.contains("status 0") && token.contains("= 4000"), "{token}");
}

#[test]
fn a_node_with_a_key_counts_rejections_and_distinguishes_its_incarnations() {
    let text = session_output(
        r#"protect 'secauth: on'
        random 256 >$key; chmod 444 $key
        begin
        echo "== refused"
        for try in $(seq 200); do
            bash -c 'printf clear >/dev/udp/10.9.9.1/5405'
            corosync-cmapctl -m stats -g stats.crypto.not_authenticated | grep -v '= 0' && break
            sleep 0.05
        done
        corosync-cmapctl -m stats | grep -c '^stats.crypto'
        wait_until grep 'not authenticated' /run/log
        cat /run/log
        end
        stat -c 'mode %a' /var/lib/corosync/datagram_start_1
        first=$(od -An -tu8 /var/lib/corosync/datagram_start_1)
        begin; end
        second=$(od -An -tu8 /var/lib/corosync/datagram_start_1)
        test $second -gt $first && echo 'a later life'
        echo "== damaged"
        echo no >/var/lib/corosync/datagram_start_1
        begin
        "#,
    );
    let refused = section(&text, "refused");
    assert!(refused.contains("stats.crypto.not_authenticated (u64) = "), "{refused}");
    assert!(refused.contains("\n8\n"), "{refused}");
    assert!(refused.contains("is readable by all users"), "{refused}");
    assert!(refused.contains("from 10.9.9.1: not authenticated"), "{refused}");
    assert!(refused.contains("mode 600") && refused.contains("a later life"), "{refused}");
    let damaged = section(&text, "damaged");
    assert!(damaged.contains("start: 21"), "{damaged}");
    assert!(damaged.contains("datagram_start_1 is damaged"), "{damaged}");
}

#[test]
fn sctp_is_refused_with_its_line_number() {
    let text = session_output(
        r#"sed -i 's/transport: udpu/interface {\n knet_transport: sctp\n }/' $conf
        $DAEMON -t; echo "test $?"; $DAEMON -f; echo "start $?"
        "#,
    );
    assert!(text.contains("then remove this link (/etc/corosync/corosync.conf:5)"), "{text}");
    assert!(text.contains("test 8\n") && text.contains("start 8\n"), "{text}");
}
