//! Remote CIB access with real programs and PAM. n1 runs the cluster, and n2 runs only tools.
//! Users, passwords and PAM files exist only in the nodes' own /etc.

use std::time::Duration;

use lab::layout::MachineLock;
use lab::{Lab, Mix, NODE_SHARE, Spec};

use crate::support::{light, tests, tree, wait_for};

const TIMEOUT: Duration = Duration::from_secs(60);
const LOG: &str = "/var/log/pacemaker/pacemaker.log";

/// The environment of the tools on n2.
const CLIENT: &str =
    "export CIB_server=n1 CIB_port=9998 CIB_encrypted=false CIB_passwd=open-sesame";

/// pam_unix lets an unprivileged daemon check only its own user, so a script checks the others.
/// It never answers for the password "hang", and prints a wrong password.
const PAM_SERVICE: &str = r#"
printf '%s\n' '#!/bin/sh' 'password=$(tr -d "\0")' '[ "$password" = hang ] && exec sleep 1000' 'echo "$password"; echo "$password" >&2' '[ "$password" = open-sesame ]' >/etc/check-password
chmod 755 /etc/check-password
printf '%s\n' 'auth required pam_exec.so expose_authtok stdout /etc/check-password' 'account required pam_succeed_if.so user != expired rhost =~ *[.:]*' >/etc/pam.d/cib
echo CIB_pam_service=cib >>/etc/default/pacemaker
useradd -M -G haclient alice; useradd -M -G haclient expired; useradd -M outsider
"#;

/// The condition in [`PAM_SERVICE`] that requires the client's address.
const HAS_ADDRESS: &str = " rhost =~ *[.:]*";

const ACLS: &str = r#"
crm_attribute -n hidden -v swordfish
cibadmin -C -o configuration -X '<acls><acl_role id="r"><acl_permission id="r1" kind="read" xpath="/cib"/><acl_permission id="r2" kind="deny" reference="cib-bootstrap-options-hidden"/></acl_role><acl_target id="alice"><role id="r"/></acl_target></acls>'
crm_attribute -n enable-acl -v true
"#;

struct Site {
    lab: Lab,
    _machine: MachineLock,
}

impl Site {
    /// Starts n1 with remote access, after running `setup` there.
    fn start(mix: &str, setup: &str) -> Self {
        let mut spec = Spec::new(2);
        spec.mix = Mix::parse(mix).unwrap();
        spec.dist = Some(tree());
        spec.cib.fencing = false;
        spec.cib.properties.push(("dc-deadtime".into(), "1s".into()));
        let (lab, _machine) = light(spec);
        for name in ["bad_clients.py", "prompt.py"] {
            let source = format!("{}/tests/remote_cib/{name}", env!("CARGO_MANIFEST_DIR"));
            std::fs::copy(source, lab.dir().share().join(name)).unwrap();
        }
        let site = Self { lab, _machine };
        // For a TLS port, upstream first generates a prime, which can take minutes.
        let tls_port = if mix == "ours" { 9999 } else { 0 };
        let ports = format!(r#"remote-clear-port="9998" remote-tls-port="{tls_port}""#);
        site.server(&format!("sed -i 's/<cib /<cib {ports} /' /var/lib/pacemaker/cib/cib.xml"));
        site.server(&format!("echo hacluster:open-sesame | chpasswd\n{setup}"));
        site.lab.start_stack(&[1]).unwrap();
        site.wait(1, "crmadmin -S n1 | grep -q S_IDLE");
        site
    }

    fn run(&self, node: u32, script: &str) -> Result<String, String> {
        let prelude = if node == 2 { CLIENT } else { "" };
        let lines = prelude.lines().chain(script.lines()).filter(|line| !line.is_empty());
        self.lab.run_in(node, &["sh", "-ec", &lines.collect::<Vec<_>>().join("; ")])
    }

    #[track_caller]
    fn server(&self, script: &str) -> String {
        self.run(1, script).unwrap_or_else(|why| panic!("{script}\n{why}"))
    }

    /// Runs a command on n2, checks its exit status, and returns its output.
    #[track_caller]
    fn client(&self, command: &str, status: u8) -> String {
        let script = format!("({command}) </dev/null 2>&1 && echo status 0 || echo status $?");
        let output = self.run(2, &script).unwrap();
        let log = || self.server(&format!("grep -i remote {LOG} | tail"));
        let expected = format!("status {status}");
        assert!(output.trim_end().ends_with(&expected), "{command}: {output}\n{}", log());
        output
    }

    #[track_caller]
    fn wait(&self, node: u32, condition: &str) {
        wait_for(condition, TIMEOUT, || self.run(node, condition).is_ok());
    }

    #[track_caller]
    fn wait_for_log(&self, text: &str) {
        self.wait(1, &format!("grep -q '{text}' {LOG}"));
    }

    /// Gives the CIB a size of more than a megabyte, through a remote request.
    fn enlarge_cib(&self) {
        let pairs =
            r#"seq 1000 | sed "s|.*|<nvpair id='n&' name='n&' value='$(printf %01000d 0)'/>|""#;
        let set =
            format!("echo \"<meta_attributes id='big'>\"; {pairs}; echo '</meta_attributes>'");
        let section = format!("echo '<rsc_defaults>'; {set}; echo '</rsc_defaults>'");
        self.client(&format!("({section}) | cibadmin -C -o configuration -p"), 0);
    }
}

// Upstream cannot serve as a reference on both ends: its server loses a request that its client
// sends right behind the registration, and so fails at random.
tests! {
    upstreams_client_and_our_server: tools_work("n1:pacemaker-based=ours");
    our_client_and_upstreams_server: tools_work("n2:tools=ours");
    ours_on_both_ends: tools_work("ours");
    acls_with_upstreams_client: acls_apply("n1:pacemaker-based=ours");
    acls_with_upstreams_server: acls_apply("n2:tools=ours");
    acls_with_ours_on_both_ends: acls_apply("ours");
}

/// The system's `login` service checks the password of hacluster.
fn tools_work(mix: &str) {
    let site = Site::start(mix, "");
    assert!(site.client("cibadmin -Q -o nodes", 0).contains(r#"uname="n1""#));
    site.client("crm_attribute -n colour -v blue", 0);
    assert_eq!(site.server("crm_attribute -n colour -G -q").trim(), "blue");
    assert!(site.server("cibadmin -Q").contains(r#"update-user="hacluster""#));
    site.client("cibadmin -C -o nodes -X '<node id=\"1\" uname=\"n1\"/>'", 108);
    assert!(site.client("crm_mon -1", 0).contains("Current DC: n1"));
    site.client("CIB_passwd=wrong cibadmin -Q", 76);
    site.client("CIB_port=9997 cibadmin -Q", 102);
    let prompt = format!("unset CIB_passwd; python3 {NODE_SHARE}/prompt.py cibadmin -Q -o nodes");
    let screen = site.client(&prompt, 0);
    assert!(screen.contains(r#"uname="n1""#) && !screen.contains("sesame"), "{screen}");
    site.client("crm_mon -d --output-as=xml --output-to=/tmp/status -i 1000 >/dev/null 2>&1", 0);
    site.wait(2, "grep -q 'name=\"n1\".* standby=\"false\"' /tmp/status");
    site.server("crm_attribute -t nodes -N n1 -n standby -v on");
    site.wait(2, "grep -q 'name=\"n1\".* standby=\"true\"' /tmp/status");
    site.enlarge_cib();
    assert!(site.client("cibadmin -Q | grep -c 'name=\"n[0-9]*\" value'", 0).starts_with("1000\n"));
}

fn acls_apply(mix: &str) {
    // Upstream's server does not pass the client's address to PAM.
    let condition = if mix == "n2:tools=ours" { "" } else { HAS_ADDRESS };
    let site = Site::start(mix, &PAM_SERVICE.replace(HAS_ADDRESS, condition));
    site.server(ACLS);
    assert!(site.client("cibadmin -Q", 0).contains("swordfish"));
    let view = site.client("CIB_user=alice cibadmin -Q", 0);
    assert!(view.contains("enable-acl") && !view.contains("swordfish"), "{view}");
    site.client("CIB_user=alice cibadmin -C -o nodes -X '<node id=\"7\" uname=\"n7\"/>'", 4);
    assert!(!site.server("cibadmin -Q").contains("n7"));
    for user in ["outsider", "expired", "missing", "root"] {
        site.client(&format!("CIB_user={user} cibadmin -Q"), 76);
    }
}

#[test]
fn every_tool_uses_the_remote_cib() {
    let site = Site::start("ours", "");
    let app = "<primitive id=\"app\" class=\"ocf\" provider=\"pacemaker\" type=\"Dummy\"/>";
    site.client(&format!("cibadmin -C -o resources -X '{app}'"), 0);
    site.client("crm_resource -r app -p fake -v remote; crm_ticket -t t -S a -v b", 0);
    let cib = site.server("cibadmin -Q");
    assert!(cib.contains(r#"value="remote""#) && cib.contains(r#"a="b""#), "{cib}");
    site.client("crm_verify -L", 0);
    assert!(site.client("crm_simulate -L", 0).contains("app"));
    assert!(site.client("crmadmin -N", 0).contains("n1"));
    let shadow = "export CIB_shadow_dir=/tmp; crm_shadow -b -c copy; cat /tmp/shadow.copy";
    assert!(site.client(shadow, 0).contains(r#"id="app""#));
    let refused = site.client("CIB_passwd=wrong crm_mon -1", 76);
    assert!(refused.contains("n1 port 9998 as hacluster: the server refused"), "{refused}");
    // The password is refused once, and not tried again at every interval.
    site.client("CIB_passwd=wrong timeout 30 crm_mon --output-as=console", 76);
}

#[test]
fn a_hung_pam_module_delays_no_other_client() {
    let recording = "mkdir -m 777 /tmp/rec; printf '%s\\n' SYSTOLE_RECORDING=/tmp/rec \
                     SYSTOLE_RECORDING_MAX_INPUT=1048576 PCMK_debug=yes >>/etc/default/pacemaker";
    let site = Site::start("ours", &format!("{PAM_SERVICE}\n{recording}"));
    let checks = |count: u32| format!("test $(pgrep -xc cib-login) = {count}");
    let hang = "CIB_passwd=hang setsid -f cibadmin -Q >/dev/null 2>&1";
    site.client(&format!("for i in 1 2 3 4 5 6; do {hang}; done"), 0);
    site.wait(1, &checks(4));
    site.server("crm_attribute -n local -v 1");
    site.server(
        "CIB_port=9998 CIB_encrypted=no CIB_passwd=open-sesame crm_attribute -n other -v 1",
    );
    site.server(&checks(4));
    // The kernel gives the files of a process that cannot dump core to root.
    let owners =
        site.server("for pid in $(pgrep -x cib-login); do stat -c %U /proc/$pid/mem; done");
    assert_eq!(owners.split_whitespace().collect::<Vec<_>>(), ["root"; 4]);
    site.wait_for_log("PAM did not answer in time");
    site.client("CIB_passwd=wrong-sesame cibadmin -Q", 76);
    site.wait_for_log("login of hacluster from .*: PAM did not accept the password");
    site.client(&format!("python3 {NODE_SHARE}/bad_clients.py before_login"), 0);
    site.client(hang, 0);
    site.wait(1, &checks(1));
    site.server("cp -r /tmp/rec/pacemaker-based /tmp/copy; pkill -9 -x pacemaker-based");
    site.wait(1, &format!("{} && ! pgrep -fx 'sleep 1000'", checks(0)));
    site.wait(2, "cibadmin -Q");
    assert_eq!(site.server("grep -rl sesame /tmp/rec /var/log/pacemaker || true").trim(), "");
    let replay = site.server("systole-replay run --quiet /tmp/copy 2>&1");
    assert!(
        replay.contains("placeholders") && replay.contains("0 differences, 0 gaps"),
        "{replay}"
    );
}

#[test]
fn a_client_that_does_not_read_is_dropped() {
    let site = Site::start("ours", "");
    site.enlarge_cib();
    site.client(&format!("python3 {NODE_SHARE}/bad_clients.py never_read"), 0);
    site.client("crm_attribute -n after -v 1", 0);
}

/// The TLS policy of the machine decides which half of this test applies.
#[test]
fn the_tls_port_follows_the_systems_policy() {
    let site = Site::start("ours", "");
    site.wait_for_log("remote-tls-port=9999.*encrypted with TLS");
    let suites = site.server("gnutls-cli --list --priority NORMAL:+ANON-DH");
    let query = "unset CIB_encrypted; CIB_port=9999 cibadmin -Q";
    if suites.contains("TLS_DH_ANON") {
        assert!(site.client(query, 0).contains("<configuration>"));
    } else {
        assert!(site.client(query, 1).contains("TLS policy allow anonymous Diffie-Hellman"));
        site.wait_for_log("Rejected the connection from .*anonymous Diffie-Hellman");
    }
    // A client never falls back to clear text, and the TLS port does not accept it.
    assert!(site.client("unset CIB_encrypted; cibadmin -Q", 1).contains("CIB_encrypted=false"));
    site.client("CIB_port=9999 cibadmin -Q", 76);
    site.client("cibadmin -Q", 0);
}

#[test]
fn a_port_in_use_does_not_stop_the_daemon() {
    let occupy = "setsid -f python3 -m http.server 9999 </dev/null >/dev/null 2>&1\n\
                  until ss -ltn | grep -q :9999; do sleep 0.1; done";
    let site = Site::start("ours", occupy);
    site.wait_for_log("without remote CIB access on remote-tls-port=9999: .*in use");
    site.client("cibadmin -Q", 0);
}
