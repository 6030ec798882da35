//! A cluster of two x86-64 nodes and an emulated Arm node with the cross-built packages.

use std::fs;
use std::process::Command;
use std::time::Duration;

use lab::{Lab, Mix, NODE_SHARE, Spec};

use crate::support::{light, tree, wait_for};

const TIMEOUT: Duration = Duration::from_secs(300);
const ARM: u32 = 3;
const HAS_ADDRESS: &str = "ip address | grep 10.77.0.100/";
const SERVICE: &str = "<primitive id='vip' class='ocf' provider='heartbeat' type='IPaddr2'>\
    <instance_attributes id='vip-params'><nvpair id='vip-ip' name='ip' value='10.77.0.100'/>\
    </instance_attributes><operations>\
    <op id='vip-start' name='start' interval='0' timeout='120s'/>\
    <op id='vip-stop' name='stop' interval='0' timeout='120s'/>\
    <op id='vip-monitor' name='monitor' interval='10s' timeout='60s'/></operations></primitive>";

struct Cluster {
    lab: Lab,
}

/// n1 runs Systole and n2 runs Debian's stack.
#[test]
fn an_arm_node_takes_over_a_service_and_is_fenced() {
    let mut spec = Spec::new(3);
    (spec.mix, spec.dist) = (Mix::parse("n1=ours").unwrap(), Some(tree()));
    spec.corosync.push(("totem.token".into(), "5000".into()));
    spec.cib.properties.push(("startup-fencing".into(), "false".into()));
    let (lab, _machine) = light(spec);
    let cluster = Cluster { lab };
    cluster.lab.start_stack(&[1, 2]).unwrap();
    cluster.wait_until(1, "crmadmin -t 2000 -D | grep 'n[12]$'");
    // The guest does not have the lab's fence agent.
    cluster.sh(1, "crm_resource --ban -r fencing -N n3");
    cluster.sh(1, &format!("cibadmin --create -o resources --xml-text \"{SERVICE}\""));
    cluster.sh(1, "crm_resource --ban -r vip -N n2");
    cluster.wait_until(1, HAS_ADDRESS);
    cluster.sh(1, "crm_attribute -t rsc_defaults -n resource-stickiness -v 100");
    // After its fencing, n1 may rejoin before the slow guest has started the service.
    let preference = "<rsc_location id='arm' rsc='vip' node='n3' score='50'/>";
    cluster.sh(1, &format!("cibadmin --create -o constraints --xml-text \"{preference}\""));

    cluster.boot_guest();
    cluster.wait_until(ARM, "crm_mon -1 | grep -F 'Online: [ n1 n2 n3 ]'");
    assert_eq!(cluster.sh(ARM, "uname -m").trim(), "aarch64");
    assert!(cluster.sh(ARM, "dpkg-query -W pacemaker").contains("systole"));
    assert!(!cluster.sh(ARM, "dpkg-query --status corosync").contains("-cross"));
    let configuration = |node| cluster.sh(node, "cibadmin --query -o configuration");
    assert_eq!(configuration(ARM), configuration(1));

    eprintln!("the Arm node takes over");
    cluster.sh(1, HAS_ADDRESS);
    cluster.lab.request(&["kill", "1"]).unwrap();
    cluster.wait_until(ARM, HAS_ADDRESS);
    cluster.assert_fenced(ARM, "n1");
    cluster.sh(2, "ping -c 1 -w 30 10.77.0.100");
    cluster.wait_until(ARM, "crm_mon -1 | grep -F 'Online: [ n1 n2 n3 ]'");
    assert!(cluster.sh(ARM, "systole why vip").contains("n3"));

    eprintln!("the Arm node is the DC, and fences a node");
    cluster.lab.request(&["stop", "2"]).unwrap();
    cluster.wait_until(1, "crmadmin -t 2000 -D | grep 'n3$'");
    cluster.lab.start_stack(&[2]).unwrap();
    cluster.wait_until(ARM, "crm_mon -1 | grep -F 'Online: [ n1 n2 n3 ]'");
    cluster.sh(ARM, "crm_attribute -N n2 -l reboot -n terminate -v true");
    cluster.wait_until(1, "stonith_admin --history n2 -VV | grep 'successful.*origin=n3'");
    cluster.wait_until(2, "crm_mon -1 | grep -F 'Online: [ n1 n2 n3 ]'");
    let status = cluster.sh(ARM, "crm_mon -1 --failcounts");
    assert!(!status.contains("Failed") && !status.contains("fail-count"), "{status}");

    eprintln!("the Arm node is cut off");
    cluster.lab.request(&["cut", "1,2", "3"]).unwrap();
    cluster.wait_until(1, HAS_ADDRESS);
    assert!(cluster.lab.run_in(ARM, &["pidof", "qemu-system-aarch64"]).is_err());
    cluster.assert_fenced(1, "n3");
}

impl Cluster {
    fn boot_guest(&self) {
        let remedy = "set SYSTOLE_AARCH64_PACKAGES to the packages of a repository for aarch64";
        let packages = std::env::var_os("SYSTOLE_AARCH64_PACKAGES").expect(remedy);
        let directory = self.lab.dir().share().join("aarch64");
        let scripts = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/aarch64");
        assert!(
            Command::new("cp").args(["-rT", scripts]).arg(&directory).status().unwrap().success()
        );
        let shared = format!("{NODE_SHARE}/aarch64");
        let in_node = |script: String| self.lab.run_in(ARM, &["sh", "-ec", &script]).unwrap();
        in_node(format!("cp -r /etc/corosync {shared}/node; cp /etc/hosts {shared}/node"));

        let mut pack = Command::new(directory.join("pack.sh"));
        let packed = pack.arg(&directory).arg(packages).arg(lab::image::mirror().unwrap());
        let packed = packed.output().unwrap();
        assert!(packed.status.success(), "{}", String::from_utf8_lossy(&packed.stderr));
        let qemu = lab::remote::arm_emulator_packages().unwrap();
        in_node(format!("sh {shared}/boot.sh {shared} {}", qemu.display()));
        wait_for("the guest boots", TIMEOUT, || {
            assert!(!self.console().contains("Kernel panic"));
            self.console().contains("has started")
        });
    }

    fn console(&self) -> String {
        let bytes = fs::read(self.lab.dir().share().join("aarch64/console")).unwrap_or_default();
        String::from_utf8_lossy(&bytes).into_owned()
    }

    #[track_caller]
    fn assert_fenced(&self, reader: u32, target: &str) {
        let history = self.sh(reader, &format!("stonith_admin --history {target} --output-as=xml"));
        assert_eq!(history.matches("status=\"success\"").count(), 1, "{history}");
    }

    #[track_caller]
    fn wait_until(&self, node: u32, script: &str) {
        wait_for(&format!("n{node}: {script}"), TIMEOUT, || {
            std::thread::sleep(Duration::from_millis(500));
            self.try_sh(node, script).is_ok()
        });
    }

    #[track_caller]
    fn sh(&self, node: u32, script: &str) -> String {
        self.try_sh(node, script).unwrap()
    }

    fn try_sh(&self, node: u32, script: &str) -> Result<String, String> {
        if node != ARM {
            return self.lab.run_in(node, &["timeout", "60", "sh", "-ec", script]);
        }
        let send = "printf '%s && echo SUCCESS\\n' \"$1\" | socat -t 60 - TCP:n3:7000";
        let output = self.lab.run_in(2, &["sh", "-ec", send, "sh", script])?;
        output.strip_suffix("SUCCESS\n").map(str::to_owned).ok_or(format!("{script}: {output}"))
    }
}

impl Drop for Cluster {
    fn drop(&mut self) {
        if std::thread::panicking() {
            let log = self.try_sh(ARM, "crm_mon -1; tail -n 60 /var/log/pacemaker/pacemaker.log");
            eprintln!("{}\n{}", self.console(), log.unwrap_or_else(|error| error));
            eprintln!("{}", lab::diagnosis::collect(&self.lab));
        }
    }
}
