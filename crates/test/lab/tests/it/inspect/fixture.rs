//! A healthy cluster of three nodes with two links, and a group that prefers n3.

use std::process::{Child, Stdio};
use std::time::Duration;

use lab::layout::MachineLock;
use lab::{Lab, Mix, NET, Spec};
use serde_json::Value;

use crate::support::{light, tree, wait_for};

pub(super) const TIMEOUT: Duration = Duration::from_secs(120);
pub(super) const PASSWORD: &str = "hunter2-4711";
pub(super) const SITE: &str = "http://127.0.0.1:9665";

const RESOURCES: &str = "<configuration><resources><group id='shop'>\
    <primitive id='db' class='ocf' provider='heartbeat' type='Dummy'><instance_attributes id='db-i'>\
    <nvpair id='db-p' name='fake' value='password=PASSWORD'/></instance_attributes>\
    <operations><op id='db-m' name='monitor' interval='10s'/></operations></primitive>\
    <primitive id='web' class='ocf' provider='heartbeat' type='Dummy'>\
    <operations><op id='web-m' name='monitor' interval='10s'/></operations></primitive></group></resources>\
    <constraints><rsc_location id='shop-on-n3' rsc='shop' node='n3' score='50'/></constraints></configuration>";

pub(super) struct InspectedCluster {
    pub(super) lab: Lab,
    _machine: MachineLock,
}

/// A program in a node, which ends with the lab.
pub(super) struct Background(Child);

impl Drop for Background {
    fn drop(&mut self) {
        let _ = self.0.kill();
        let _ = self.0.wait();
    }
}

impl InspectedCluster {
    /// `prepare` runs before the daemons start. n3 joins last, so it is not the DC.
    pub(super) fn start(mix: &str, prepare: impl FnOnce(&Self)) -> Self {
        let mut spec = Spec::new(3);
        (spec.mix, spec.dist) = (Mix::parse(mix).unwrap(), Some(tree()));
        spec.corosync.push(("totem.token".into(), "3000".into()));
        spec.cib.properties.push(("stonith-action".into(), "off".into()));
        spec.cib.properties.push(("startup-fencing".into(), "false".into()));
        let (lab, _machine) = light(spec);
        let cluster = Self { lab, _machine };
        for node in 1..=3 {
            cluster.sh(node, &format!(
                "ip address add 10.{NET}.1.{node}/24 dev eth0; \
                 sed -i -E 's/nodeid: (.)/&\\nring1_addr: 10.{NET}.1.\\1/' /etc/corosync/corosync.conf"
            ));
        }
        prepare(&cluster);
        cluster.lab.start_stack(&[1, 2]).unwrap();
        cluster.until("crm_mon -1", "Online: [ n1 n2 ]");
        cluster.lab.start_stack(&[3]).unwrap();
        cluster.until("crm_mon -1", "Online: [ n1 n2 n3 ]");
        cluster.sh(1, "crm_attribute -n startup-fencing -D");
        cluster.sh(
            1,
            &format!(
                "cibadmin -M -c -o configuration -X \"{}\"",
                RESOURCES.replace("PASSWORD", PASSWORD)
            ),
        );
        cluster.until("crm_resource --wait && crm_resource --locate -r web", "on: n3");
        cluster
    }

    #[track_caller]
    pub(super) fn sh(&self, node: u32, script: &str) -> String {
        self.lab.run_in(node, &["sh", "-ec", script]).unwrap()
    }

    /// All output of a command on n1, whatever its exit status. It never has the password.
    #[track_caller]
    pub(super) fn output(&self, command: &str) -> String {
        let text = self.sh(1, &format!("({command}) 2>&1 || true"));
        assert!(!text.contains(PASSWORD), "{command}: {text}");
        text
    }

    #[track_caller]
    pub(super) fn json(&self, command: &str) -> Value {
        let text = self.output(command);
        serde_json::from_str(&text).unwrap_or_else(|why| panic!("{command}: {why}: {text}"))
    }

    /// The output must contain these parts in this order.
    #[track_caller]
    pub(super) fn shows(&self, command: &str, parts: &[&str]) {
        let text = self.output(command);
        println!("$ {command}\n{text}");
        parts.iter().fold(text.as_str(), |rest, part| {
            rest.split_once(part).unwrap_or_else(|| panic!("{command} lacks {part:?}")).1
        });
    }

    #[track_caller]
    pub(super) fn until(&self, command: &str, part: &str) {
        wait_for(&format!("{part:?} from {command}"), TIMEOUT, || {
            self.output(command).contains(part)
        });
    }

    pub(super) fn spawn(&self, command: &str) -> Background {
        let words = ["sh".to_owned(), "-c".to_owned(), format!("exec {command}")];
        Background(self.lab.command_in(1, &words).unwrap().stdin(Stdio::null()).spawn().unwrap())
    }

    pub(super) fn serve(&self) -> Background {
        let server = self.spawn("systole web --user nobody --allow-host status.example.org");
        self.until(&get("/api/status"), r#""health":"ok""#);
        server
    }

    pub(super) fn fail_n3(&self) {
        self.lab.request(&["kill", "3"]).unwrap();
        self.until("crm_resource --locate -Q -r web | tr 2 1", "n1");
    }
}

/// The command that fetches a path from the status server.
pub(super) fn get(path: &str) -> String {
    format!("curl -s --noproxy '*' '{SITE}{path}'")
}
