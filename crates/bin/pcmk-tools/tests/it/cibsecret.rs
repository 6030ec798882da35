//! Compares `cibsecret` with Debian's script: the files with their digests and modes, the calls of
//! other programs, the messages and the exit statuses.

use std::os::unix::fs::{PermissionsExt, symlink};
use std::process::Command;

use compare::based::ScratchDir;

/// A stand-in for every program that `cibsecret` runs. It records each call. As `crm_resource`, it
/// keeps one parameter in a file. With `/tmp/remote`, ssh and scp work on a directory for each node.
const FAKE: &str = r#"#!/bin/bash
name=${0##*/}
case $* in *--query-xml) printf 'db\nResource XML:\n<%s id="db">\n' "$(cat /tmp/kind 2>/dev/null)"; exit ;; esac
case $* in *--list-raw) cat /tmp/instances; exit ;; esac
[ $name = cibadmin ] && { cat /tmp/resources 2>/dev/null || echo '<resources/>'; exit; }
on() { echo "$2" | sed "s|/pacemaker/lrm|/pacemaker/$1|g"; }
[ -e /tmp/remote ] && case $name in
ssh) [ ! -e "/tmp/fails-ssh-$3" ] && sh -c "$(on "$3" "${*:5}")"; exit ;;
scp)
    to=${!#}
    [ ! -e "/tmp/fails-scp-${to%:*}" ] && cp -pr "${@:4:$#-4}" "$(on "${to%:*}" "${to#*:}")"; exit ;;
esac
{ printf '%s' "$name"; printf ' [%s]' "$@"; echo; } >>/tmp/calls
case $name in
crm_node) [ -e /tmp/no-cluster ] && exit 102; echo n1 ;;
crmadmin) cat /tmp/nodes ;;
ping) [ ! -e "/tmp/down-${!#}" ] ;;
ssh | scp) [ ! -e /tmp/unreachable ] ;;
crm_resource)
    case "$*" in
    *-W) [ -e /tmp/no-resource ] && { echo "Resource 'db' not found"; exit 105; }; echo running ;;
    *-g*) cat /tmp/value 2>/dev/null ;;
    *-d*) [ ! -e /tmp/read-only ] && rm -f /tmp/value ;;
    *-p*) [ ! -e /tmp/read-only ] && echo "$6" >/tmp/value ;;
    esac ;;
esac
"#;

/// Shell commands that run in order. After a leading `@`, the output is not compared, because
/// Systole's usage text is different, or it also names the nodes that it could not update.
const LINES: &[&str] = &[
    "@cibsecret",
    "@cibsecret --help",
    "@cibsecret nonsense",
    "@cibsecret set db",
    "@cibsecret set db a b c",
    "@cibsecret get db",
    "@cibsecret sync more",
    "@cibsecret -C",
    "cibsecret get db passwd",
    "cibsecret check db passwd",
    "cibsecret set db passwd geheim",
    "cibsecret get db passwd",
    "cibsecret check db passwd",
    "cibsecret set db passwd 'other words'",
    "cibsecret get db passwd",
    "cibsecret stash db passwd",
    "cibsecret unstash db passwd",
    "cibsecret unstash db passwd",
    "cibsecret stash db passwd",
    "cibsecret get db passwd",
    "echo tampered >/var/lib/pacemaker/lrm/secrets/db/passwd",
    "cibsecret check db passwd",
    "cibsecret get db passwd",
    "rm /var/lib/pacemaker/lrm/secrets/db/passwd.sign",
    "cibsecret check db passwd",
    "cibsecret delete db passwd",
    "cibsecret delete db passwd",
    "echo plain >/tmp/value",
    "cibsecret check db passwd",
    "cibsecret set db passwd different",
    "cibsecret set db passwd plain",
    "cibsecret set db passwd ''",
    "echo plain >/tmp/value",
    "cibsecret unstash db passwd",
    "echo plain >/tmp/value",
    "cibsecret set db passwd plain",
    "echo plain >/tmp/value",
    "cibsecret unstash db passwd",
    "echo 'from input' | cibsecret set other key",
    "cibsecret -C set db user root",
    "cibsecret -C get db user",
    "cibsecret -C check db user",
    "cibsecret -C stash db user",
    "cibsecret -C unstash db user",
    "cibsecret -C delete db user",
    // Systole's sync needs at least one secret.
    "cibsecret -C set other key kept",
    "cibsecret sync",
    // One of three nodes is down, and then two.
    "printf 'n1\\nn2\\nn3\\n' >/tmp/nodes",
    "cibsecret sync",
    "touch /tmp/down-n3",
    "cibsecret set db passwd third",
    "touch /tmp/down-n2",
    "cibsecret set db passwd fourth",
    // Without a live peer, Debian's script exits with 1 after a deletion or a sync, and Systole's
    // tool with 0.
    "rm /tmp/down-n2",
    // Without -C, Debian's script leaves the placeholder in the CIB, and Systole's tool does not.
    "cibsecret -C delete db passwd",
    "cibsecret sync",
    "touch /tmp/unreachable",
    "@cibsecret set db passwd fifth",
    "@cibsecret sync",
    "rm /tmp/unreachable",
    "touch /tmp/no-resource",
    "cibsecret set db passwd sixth",
    "cibsecret get db passwd",
    "cibsecret delete db passwd",
    "cibsecret stash db passwd",
    "cibsecret unstash db passwd",
    "rm /tmp/no-resource",
    "touch /tmp/no-cluster",
    "cibsecret set db passwd seventh",
    "cibsecret sync",
    // The controller is not running.
    "kill $controller; wait $controller 2>/dev/null; true",
    "cibsecret get db passwd",
    "cibsecret sync",
];

/// A shell script that mounts private directories, runs each line, and prints the status, the
/// recorded calls and the files after it.
fn script(lines: &[&str]) -> String {
    let mut text = "mount --make-rprivate / || exit\n\
        for folder in /run /var/lib/pacemaker; do mount -t tmpfs room $folder || exit; done\n\
        cp -aL \"${0%/*}\" /run/bin && mount -t tmpfs room /tmp || exit\n\
        printf 'n1\\nn2\\n' >/tmp/nodes\n\
        bash -c 'exec -a /usr/lib/pacemaker/pacemaker-controld sleep 1000' & controller=$!\n\
        until grep -qa '^/usr/lib/pacemaker/' /proc/$controller/cmdline; do sleep 0.01; done\n\
        show() {\n echo \"ends with $1\"; $2 /tmp/calls 2>/dev/null; rm -f /tmp/calls\n\
        cat /tmp/value 2>/dev/null | sed 's/^/CIB /'\n\
        find /var/lib/pacemaker -printf '%m %p\\n' | sort\n\
        grep -r . /var/lib/pacemaker | sort\n}\n"
        .to_owned();
    for line in lines {
        let (line, quiet) = match line.strip_prefix('@') {
            Some(line) => (line, " >/dev/null 2>&1"),
            None => (*line, " </dev/null 2>&1"),
        };
        let quiet = if line.contains('|') { " 2>&1" } else { quiet };
        let shown = line.replace('\'', "\"");
        // These commands make the same calls as Debian's script, but change the CIB first.
        let removes = line.contains(" unstash ") || line.contains(" delete ");
        // Systole replaces a node's secrets only after it has copied them.
        let copies = line.ends_with(" sync") || line.contains(" set ") || line.contains(" stash ");
        let list_calls = match copies {
            true => "grep -v -e ^ssh -e ^scp",
            false if removes => "sort",
            false => "cat",
        };
        text.push_str(&format!("echo '> {shown}'\n{line}{quiet}\nshow $? '{list_calls}'\n"));
    }
    text
}

fn run_transcript(program: &str, lines: &[&str]) -> String {
    let folder = ScratchDir::new().expect("a folder");
    let bin = folder.path();
    for name in ["crm_node", "crmadmin", "ping", "ssh", "scp", "crm_resource", "cibadmin"] {
        std::fs::write(bin.join(name), FAKE).expect("written");
        let mode = std::fs::Permissions::from_mode(0o755);
        std::fs::set_permissions(bin.join(name), mode).expect("its mode");
    }
    symlink(program, bin.join("cibsecret")).expect("linked");
    let mut command = Command::new("unshare");
    command.args(["--net", "--mount", "--pid", "--ipc", "--fork", "--kill-child", "--mount-proc"]);
    // The script is read from a file, because a command line that contained it would look like the
    // controller's.
    std::fs::write(bin.join("script"), script(lines)).expect("written");
    command.arg("bash").arg(bin.join("script"));
    // The script copies its directory to /run/bin before it hides /tmp.
    command.env_clear().env("PATH", "/run/bin:/usr/sbin:/usr/bin:/sbin:/bin");
    let output = command.output().expect("unshare runs");
    let errors = String::from_utf8_lossy(&output.stderr);
    format!("{}{errors}", String::from_utf8_lossy(&output.stdout))
}

#[test]
fn files_calls_and_words_are_the_same() {
    let theirs = run_transcript("/usr/sbin/cibsecret", LINES);
    let ours = run_transcript(crate::OURS, LINES);
    assert!(theirs.contains("600 /var/lib/pacemaker/lrm/secrets/db/passwd.sign"), "{theirs}");
    let mut command = "";
    for (their, our) in theirs.lines().zip(ours.lines()) {
        assert_eq!(our, their, "after {command}\n{theirs}\n=====\n{ours}");
        if our.starts_with('>') {
            command = our;
        }
    }
    assert_eq!(ours.lines().count(), theirs.lines().count(), "{theirs}\n=====\n{ours}");
}

#[test]
fn names_that_escape_the_directory_are_refused() {
    let ours = |args: &[&str]| {
        let folder = ScratchDir::new().expect("a folder");
        symlink(env!("CARGO_BIN_EXE_pcmk-tools"), folder.path().join("cibsecret")).expect("linked");
        std::fs::write(folder.path().join("ssh"), "").expect("written");
        let mut command = Command::new("unshare");
        command.args(["--mount", "--pid", "--fork", "--kill-child", "--mount-proc", "bash", "-c"]);
        // The comment makes this look like a running controller.
        command.arg(
            "mount --make-rprivate / && mount -t tmpfs room /var/lib/pacemaker && \
             cibsecret -C set \"$@\"; code=$?; \
             find /var/lib/pacemaker -type f; exit $code # pacemaker-controld",
        );
        command.arg("bash").args(args);
        command.env("PATH", format!("{}:/usr/sbin:/usr/bin:/bin", folder.path().display()));
        let output = command.output().expect("unshare runs");
        (output.status.code(), String::from_utf8_lossy(&output.stdout).into_owned())
    };
    for names in [["..", "x"], ["a/../../b", "x"], ["db", "../x"], ["db", ""]] {
        let (code, stdout) = ours(&[names[0], names[1], "secret"]);
        assert_eq!(code, Some(64), "{names:?}: {stdout}");
        assert!(
            stdout.starts_with("ERROR: '") && stdout.lines().count() == 1,
            "{names:?}: {stdout}"
        );
    }
}

/// How the transcript shows the file of the secret that [`after_set`] stores.
const STORED: &str = "/secrets/db/passwd:geheim\n";

/// Stores a secret with Systole's tool and runs `lines`. Returns the transcript of the last line.
fn after_set(lines: &[&str]) -> String {
    let mut all = vec!["cibsecret set db passwd geheim"];
    all.extend_from_slice(lines);
    let transcript = run_transcript(crate::OURS, &all);
    transcript.rsplit("\n> ").next().unwrap_or_default().to_owned()
}

#[test]
fn the_cib_is_changed_even_if_the_other_nodes_are_not() {
    for (fault, end) in
        [("touch /tmp/down-n2", "ends with 0\n"), ("touch /tmp/unreachable", "ends with 1\n")]
    {
        let last = after_set(&[fault, "cibsecret unstash db passwd"]);
        assert!(last.contains(end) && last.contains("\nCIB geheim\n"), "{last}");
        let last = after_set(&[fault, "cibsecret delete db passwd"]);
        assert!(last.contains(end) && !last.contains("\nCIB "), "{last}");
    }
}

#[test]
fn the_secret_stays_if_the_cib_cannot_be_changed() {
    for command in ["cibsecret unstash db passwd", "cibsecret delete db passwd"] {
        let last = after_set(&["touch /tmp/read-only", command]);
        assert!(last.contains("ends with 1\n") && last.contains("\nCIB lrm://\n"), "{last}");
        assert!(last.contains(STORED) && !last.contains("\nssh "), "{last}");
    }
}

#[test]
fn a_value_that_the_cib_would_alter_is_not_unstashed() {
    for byte in ["033", "377"] {
        let edit = format!("printf 'a\\{byte}' >/var/lib/pacemaker/lrm/secrets/db/passwd");
        let last = after_set(&[edit.as_str(), "cibsecret unstash db passwd"]);
        assert!(last.contains("ends with 65\n") && last.contains("\nCIB lrm://\n"), "{last}");
        assert!(last.contains("600 /var/lib/pacemaker/lrm/secrets/db/passwd\n"), "{last}");
    }
}

#[test]
fn a_full_disk_leaves_the_old_secret() {
    let shrink = "mount -o remount,size=64k /var/lib/pacemaker";
    let last = after_set(&[shrink, "cibsecret set db passwd $(printf %065000d 1)"]);
    assert!(last.contains("ends with 1\n") && last.contains(STORED), "{last}");
    assert!(!last.contains("/.new-"), "{last}");
}

#[test]
fn a_secret_that_cannot_be_removed_is_an_error() {
    let protect = "mount -o remount,ro /var/lib/pacemaker";
    let last = after_set(&[protect, "cibsecret delete db passwd"]);
    assert!(last.contains("ends with 1\n") && last.contains(STORED), "{last}");
    assert!(!last.contains("\nscp "), "{last}");
}

#[test]
fn output_options_go_before_or_after_the_command() {
    let last = after_set(&["cibsecret set db passwd --new --output-as xml"]);
    assert!(last.contains(r#"request="cibsecret set db passwd **** --output-as xml""#), "{last}");
    assert!(last.contains("/db/passwd:--new\n") && !last.contains("syncing"), "{last}");
    let last = after_set(&["cibsecret --output-as=xml --no-cib get db passwd"]);
    assert!(last.contains("<output><![CDATA[geheim"), "{last}");
    let last = after_set(&["cibsecret --output-to /var/lib/pacemaker/out get db passwd"]);
    assert!(
        last.contains("600 /var/lib/pacemaker/out\n") && last.contains("/out:geheim"),
        "{last}"
    );
}

#[test]
fn xml_results_have_the_exit_statuses_of_pacemaker_3() {
    for (setup, command, code) in [
        ("true", "get db", 64),
        ("true", "stash db passwd", 108),
        ("rm /var/lib/pacemaker/lrm/secrets/db/passwd.sign", "check db passwd", 105),
        ("touch /tmp/down-n2", "set db passwd new", 0),
        ("touch /tmp/unreachable", "set db passwd new", 1),
    ] {
        let last = after_set(&[setup, &format!("cibsecret --output-as=xml {command}")]);
        assert!(last.contains(&format!("<status code=\"{code}\"")), "{last}");
        assert!(last.contains(&format!("</pacemaker-result>\nends with {code}\n")), "{last}");
    }
}

/// Stores a secret on three nodes, changes it only on this one, and syncs after `fault`.
fn after_sync(fault: &str) -> String {
    after_set(&[
        "printf 'n1\\nn2\\nn3\\n' >/tmp/nodes; touch /tmp/remote",
        "cibsecret sync",
        "touch /tmp/down-n2 /tmp/down-n3; cibsecret set db passwd new; rm /tmp/down-*",
        fault,
        "cibsecret sync",
    ])
}

#[test]
fn a_sync_leaves_every_node_with_its_old_secrets_or_the_new_ones() {
    for (fault, status, on_n2, on_n3) in [
        ("true", 0, "new", "new"),
        ("touch /tmp/fails-ssh-n2", 1, "geheim", "new"),
        ("touch /tmp/fails-scp-n2", 1, "geheim", "new"),
        ("rm -r /var/lib/pacemaker/lrm", 105, "geheim", "geheim"),
        ("rm /var/lib/pacemaker/lrm/secrets/db/*", 105, "geheim", "geheim"),
    ] {
        let last = after_sync(fault);
        assert!(last.contains(&format!("ends with {status}\n")), "{fault}: {last}");
        assert!(last.contains(&format!("/n2/secrets/db/passwd:{on_n2}\n")), "{fault}: {last}");
        assert!(last.contains(&format!("/n3/secrets/db/passwd:{on_n3}\n")), "{fault}: {last}");
        assert!(!last.contains("secrets.new"), "{fault}: {last}");
        assert_eq!(last.contains("node n2 was not updated"), status == 1, "{fault}: {last}");
    }
}

#[test]
fn a_sync_removes_the_secrets_that_this_node_lacks() {
    let last =
        after_sync("cp -a /var/lib/pacemaker/n2/secrets/db /var/lib/pacemaker/n2/secrets/gone");
    assert!(last.contains("ends with 0\n") && !last.contains("gone"), "{last}");
    assert!(last.contains("\n600 /var/lib/pacemaker/n2/secrets/db/passwd\n"), "{last}");
}

#[test]
fn a_node_with_a_full_disk_keeps_its_old_secret() {
    let set = "cibsecret set db passwd $(printf %060000d 1)";
    for (size, status, value) in [("1m", 0, "0000"), ("100k", 1, "geheim")] {
        let resize = format!("mount -o remount,size={size} /var/lib/pacemaker");
        let last = after_set(&["touch /tmp/remote", "cibsecret sync", &resize, set]);
        assert!(last.contains(&format!("ends with {status}\n")), "{size}: {last}");
        assert!(last.contains(&format!("/n2/secrets/db/passwd:{value}")), "{size}: {last}");
        assert!(!last.contains("700 /var/lib/pacemaker/n2/secrets.new"), "{size}: {last}");
    }
}

#[test]
fn concurrent_commands_keep_their_secrets_apart() {
    let both = "(for id in a b c d; do cibsecret -C set $id key $id-value & done; wait)";
    let last = after_set(&["touch /tmp/remote", both]);
    for id in ["a", "b", "c", "d"] {
        assert!(last.contains(&format!("/n2/secrets/{id}/key:{id}-value\n")), "{last}");
    }
    assert!(last.contains("\n700 /var/lib/pacemaker/n2/secrets\n"), "{last}");
}

#[test]
fn a_failed_deletion_names_the_command_that_completes_it() {
    let last = after_set(&["touch /tmp/unreachable", "cibsecret delete db passwd"]);
    assert!(last.contains("run \"cibsecret -C delete db passwd\" here later"), "{last}");
}

#[test]
fn a_change_of_a_shadow_cib_leaves_the_secret_to_the_running_cluster() {
    for command in ["delete", "unstash"] {
        let last = after_set(&[&format!("CIB_shadow=trial cibsecret {command} db passwd")]);
        assert!(last.contains("ends with 0\n") && last.contains(STORED), "{last}");
        assert!(
            last.contains("cibsecret -C delete db passwd") && !last.contains("\nssh "),
            "{last}"
        );
    }
}

#[test]
fn an_unusable_value_does_not_replace_the_secret() {
    for (value, status) in
        [("'new '", 65), ("$'one\\ntwo'", 65), ("$(printf %070000d 1)", 65), ("", 66)]
    {
        let last = after_set(&[&format!("cibsecret set db passwd {value}")]);
        assert!(last.contains(&format!("ends with {status}\n")) && last.contains(STORED), "{last}");
    }
    let last = after_set(&["cibsecret set db passwd value++", "cibsecret unstash db passwd"]);
    assert!(last.contains("ends with 65\n") && last.contains("\nCIB lrm://\n"), "{last}");
}

#[test]
fn a_damaged_secret_is_not_unstashed() {
    let damage = "sed -i s/g/x/ /var/lib/pacemaker/lrm/secrets/db/passwd";
    let last = after_set(&[damage, "cibsecret unstash db passwd"]);
    assert!(last.contains("MD5 hash mismatch") && last.contains("\nCIB lrm://\n"), "{last}");
    assert!(!last.contains("\nssh "), "{last}");
}

#[test]
fn a_group_gets_no_secret() {
    let last = after_set(&["sh -c 'echo group >/tmp/kind'", "cibsecret set db passwd new"]);
    assert!(last.contains("db is a group") && last.contains("ends with 64\n"), "{last}");
    assert!(last.contains(STORED), "{last}");
}

#[test]
fn a_unique_clone_gets_its_placeholder_once_every_instance_has_the_secret() {
    let instances = "(rm /tmp/value; printf 'u:0\\nu:1\\nweb\\n' >/tmp/instances)";
    let last = after_set(&[instances, "cibsecret set u:0 key new"]);
    assert!(last.contains("ends with 78\n") && last.contains("cibsecret -C set u:1 key"), "{last}");
    assert!(!last.contains("\nCIB "), "{last}");
    let last = after_set(&[instances, "cibsecret -C set u:1 key new", "cibsecret set u:0 key new"]);
    assert!(last.contains("ends with 0\n") && last.contains("\nCIB lrm://\n"), "{last}");
}

#[test]
fn a_parameter_that_may_be_shared_gets_no_placeholder() {
    let shared = "<resources><primitive id=\"web\"><instance_attributes id=\"s\"/></primitive>\
                  <primitive id=\"ftp\"><instance_attributes id-ref=\"s\"/></primitive></resources>";
    for (resources, status, text) in
        [(shared, 78, "cibsecret -C set ftp key"), ("", 69, "cannot read the resources")]
    {
        let write = format!("(rm /tmp/value; printf '{resources}' >/tmp/resources)");
        let last = after_set(&[&write, "cibsecret set web key new"]);
        assert!(last.contains(&format!("ends with {status}\n")) && last.contains(text), "{last}");
        assert!(!last.contains("secrets/web") && !last.contains("\nCIB "), "{last}");
    }
}
