//! Misbehaving clients of each service, and libcpg's zero-copy calls.

use std::path::PathBuf;
use std::process::Command;

use crate::node::{SYSTOLE, UPSTREAM, in_namespaces, printed};

/// Compiles a C program in this directory.
pub(crate) fn compiled(name: &str, libraries: &[&str]) -> PathBuf {
    let source = format!("{}/tests/it/{name}.c", env!("CARGO_MANIFEST_DIR"));
    let program = PathBuf::from(env!("CARGO_TARGET_TMPDIR")).join(name);
    let mut compiler = Command::new("gcc");
    compiler.args(["-Wall", "-Wextra", "-Werror", "-o"]).arg(&program).arg(source);
    let output = compiler.args(libraries).output().expect("no gcc: apt install gcc");
    let stderr = String::from_utf8_lossy(&output.stderr);
    assert!(output.status.success(), "needs libcpg-dev and libqb-dev: {stderr}");
    program
}

#[test]
fn misbehaving_clients_do_not_affect_others() {
    let program = compiled("hostile", &["-lcpg", "-lqb"]);
    let session = format!("HOSTILE={}\n{SESSION}", program.display());
    let text = printed(&in_namespaces(SYSTOLE, &session));
    assert_eq!(text.lines().last(), Some("all of it"), "{text}");
}

const SESSION: &str = r#"
exec 2>&1
set -e
pid=$(cat /run/corosync.pid)
"$HOSTILE" garbage cmap cfg cpg quorum votequorum
corosync-quorumtool -s | grep -q "Nodes:            1"
"$HOSTILE" deaf >/run/deaf & deaf=$!
wait_until grep -q joined /run/deaf
# All of it is delivered, in less than a minute, although one reads nothing.
"$HOSTILE" flood 3000
corosync-cmapctl -m stats | grep -q "service2.*queueing (i32) = 1"
corosync-cmapctl -g totem.transport
"$HOSTILE" deaf >/run/second & second=$!
wait_until grep -q joined /run/second
kill -9 $second $deaf
wait_until sh -c "! corosync-cpgtool | grep -q flood"
test "$pid" = "$(cat /run/corosync.pid)"
echo "all of it"
"#;

#[test]
fn zero_copy_works_as_upstream_and_refuses_other_files() {
    let program = compiled("zero_copy", &["-lcpg", "-lqb"]);
    let run = format!("wait_until grep 'ready to provide' /run/log; {}", program.display());
    assert_eq!(printed(&in_namespaces(UPSTREAM, &run)), "ok\n");
    let session = format!(
        r#"{run} bad-requests
        wait_until sh -c '! ls -l /proc/$(cat /run/corosync.pid)/fd | grep zerocopy' && echo released
        wait_until grep "Refusing a zero-copy request" /run/log && echo logged"#
    );
    assert_eq!(printed(&in_namespaces(SYSTOLE, &session)), "ok\nreleased\nlogged\n");
}
