//! Runs Debian's tools against a daemon with a full disk, and `pcs cluster destroy` on the files of
//! a killed daemon. Each test has its own namespaces. Needs root.

use std::process::Command;

/// The common start of the scripts.
const HEAD: &str = r#"
set -u
mount -t tmpfs none /dev/shm && chmod 1777 /dev/shm
for folder in /run /var/log /var/lib/pacemaker; do mount -t tmpfs -o mode=0755 none $folder; done
mkdir -p /var/lib/pacemaker/cib /var/lib/pacemaker/cores /var/log/pacemaker
export PCMK_logfacility=none PCMK_logfile=/var/log/pacemaker/log
begin() {
    chown -R hacluster:haclient /var/lib/pacemaker /var/log/pacemaker
    "$1" -s -w & daemon=$!
    for _ in $(seq 200); do cibadmin -Q >/dev/null 2>&1 && return; sleep 0.1; done
    echo "it does not serve"; exit 1
}
say() { "$@" 2>&1; echo "= $?"; }
until_true() { for _ in $(seq 200); do "$@" >/dev/null 2>&1 && return; sleep 0.1; done; echo "never: $*"; exit 1; }
logged() { until_true grep "$1" $PCMK_logfile; grep -c "$1" $PCMK_logfile; }
has_file() { ls /var/lib/pacemaker/cib | grep -q "$1"; }
cib=/var/lib/pacemaker/cib
"#;

const FULL: &str = r#"
mount -t tmpfs -o size=1m none $cib
begin "$1"
say crm_attribute -n first -v 1
until_true sh -c "! test -e $cib/cib.journal"
dd if=/dev/zero of=$cib/ballast bs=4k 2>/dev/null
say crm_attribute -n second -v 2
say cibadmin -M -X '<cib><configuration><crm_config><cluster_property_set id="x"/></crm_config></configuration></cib>'
say cibadmin -M -c -o status -X '<node_state id="1" uname="alice"/>'
cibadmin -Q | grep -c second
logged 'cib_modify request from crm_attribute was refused: .*disk is full'
rm $cib/ballast
say crm_attribute -n third -v 3
kill -9 $daemon; wait $daemon 2>/dev/null
begin "$1"
say crm_attribute -n first -G
say crm_attribute -n third -G
kill $daemon; wait $daemon; echo "ended $?"
"#;

const FULL_OUTPUT: &str = r#"= 0
Error setting second=2 (section=crm_config, set=cib-bootstrap-options): No space left on device
crm_attribute: Error performing operation: No space left on device
= 1
Call cib_modify failed: No space left on device
= 1
= 0
0
1
= 0
scope=crm_config  name=first value=1
= 0
scope=crm_config  name=third value=3
= 0
ended 0
"#;

const DESTROY: &str = r#"
for folder in /etc/corosync /etc/pacemaker /var/lib/pcsd /var/lib/corosync; do
    test -d $folder && mount -t tmpfs none $folder
done
# Nothing of the machine's services is asked or changed.
mount --bind /bin/true "$(readlink -f "$(command -v systemctl)")"
begin "$1"
say crm_attribute -n color -v blue
until_true sh -c "! test -e $cib/cib.journal"
say crm_attribute -n color -v red
has_file cib.journal && echo "there is a journal"
kill -9 $daemon; wait $daemon 2>/dev/null
pcs cluster destroy --force >/run/pcs 2>&1; echo "destroyed $?"
has_file '^cib' && ls $cib
begin "$1"
say crm_attribute -n color -G -q
kill $daemon; wait $daemon; echo "ended $?"
"#;

const DESTROY_OUTPUT: &str = r#"= 0
= 0
there is a journal
destroyed 0
crm_attribute: Error performing operation: No such device or address
= 105
ended 0
"#;

const LINKED: &str = r#"
ln -s /run/linked.xml $cib/cib.xml
chown -hR hacluster:haclient /var/lib/pacemaker /var/log/pacemaker
timeout 10 "$1" -s -w 2>/dev/null; echo "dangling $?"
cat >/run/linked.xml <<END
<cib validate-with="pacemaker-3.9" epoch="1" num_updates="0" admin_epoch="0"><configuration>
<crm_config/><nodes/><resources><primitive id="web" class="lsb" type="web"/></resources>
<constraints/></configuration></cib>
END
chmod 644 /run/linked.xml
begin "$1"
say crm_attribute -n color -v blue
kill $daemon; wait $daemon; echo "ended $?"
grep -c 'id="web"\|value="blue"' $cib/cib.xml /run/linked.xml
"#;

const LINKED_OUTPUT: &str = "dangling 66
= 0
ended 0
/var/lib/pacemaker/cib/cib.xml:2
/run/linked.xml:1
";

fn run(script: &str) -> (String, String) {
    let output = Command::new("unshare")
        .args(["--mount", "--net", "--pid", "--fork", "--mount-proc", "--kill-child"])
        .args(["bash", "-c", &format!("{HEAD}{script}"), "bash"])
        .arg(env!("CARGO_BIN_EXE_pacemaker-based"))
        .output()
        .expect("unshare runs");
    let text = |bytes| String::from_utf8_lossy(bytes).into_owned();
    (text(&output.stdout), text(&output.stderr))
}

#[test]
fn a_full_disk_is_reported_and_writes_resume() {
    let (out, err) = run(FULL);
    assert_eq!(out, FULL_OUTPUT, "{err}");
}

#[test]
fn a_symbolic_link_is_read_and_replaced_but_a_dangling_one_stops_the_start() {
    let (out, err) = run(LINKED);
    assert_eq!(out, LINKED_OUTPUT, "{err}");
}

#[test]
fn pcs_destroys_the_journal_with_the_rest() {
    let (out, err) = run(DESTROY);
    assert_eq!(out, DESTROY_OUTPUT, "{err}");
}
