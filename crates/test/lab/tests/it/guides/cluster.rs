//! Nodes with systemd on which a test installs Systole as an administrator would.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

use lab::layout::MachineLock;
use lab::mix::DAEMONS;
use lab::{Kind, Lab, NET, NODE_SHARE, Spec};
use scenario::Resource;

use super::page::Page;
use crate::support::{program, require, wait_for};

pub(crate) const NODES: [u32; 3] = [1, 2, 3];
pub(crate) const TIMEOUT: Duration = Duration::from_secs(120);
pub(crate) const ADDRESS_AGENT: &str = "ocf:heartbeat:IPaddr2";

/// Exists until the node is reset.
pub(crate) const BOOT_MARK: &str = "/run/not-reset";

pub(crate) const DEBIAN_PACKAGES: &str =
    "corosync pacemaker pacemaker-common pacemaker-cli-utils pacemaker-resource-agents";

/// Debian's stack with fencing and a floating address.
pub(crate) fn with_a_service(nodes: u32) -> Spec {
    let mut spec = Spec::new(nodes);
    let agent = ADDRESS_AGENT.to_owned();
    let params = [("ip", format!("10.{NET}.0.100")), ("cidr_netmask", "24".into())];
    let params = params.map(|(name, value)| (name.to_owned(), value)).into();
    spec.cib.resources = vec![Resource { id: "vip".into(), agent: agent.clone(), params }];
    spec.agents = vec![agent];
    spec
}

/// Copies what `cargo xtask test` has built and named in `variable`. Returns its path in a node.
pub(crate) fn share_built(lab: &Lab, variable: &str) -> String {
    let built = std::env::var_os(variable).unwrap_or_else(|| panic!("{variable} is not set"));
    let copy = lab.dir().share().join(variable);
    assert!(Command::new("cp").arg("-aT").arg(built).arg(copy).status().unwrap().success());
    format!("{NODE_SHARE}/{variable}")
}

/// Runs a script of `tests/packages` on the host.
pub(crate) fn run_on_host(script: &str, output: &Path, arguments: &[&str]) {
    let script = PathBuf::from(env!("CARGO_MANIFEST_DIR")).join("tests/packages").join(script);
    let result = Command::new(script).arg(output).args(arguments).output().unwrap();
    assert!(result.status.success(), "{}", String::from_utf8_lossy(&result.stderr));
}

pub(crate) struct Cluster {
    pub(crate) lab: Lab,
    /// Text of the pages, and what the lab runs in its place.
    substitutions: Vec<(&'static str, String)>,
    _machine: MachineLock,
}

impl Cluster {
    /// Boots the nodes. n1 is also the build host, and its `/root` the source directory.
    pub(crate) fn boot(spec: Spec) -> Self {
        Self::boot_offering(spec, "")
    }

    /// Like [`Self::boot`], with further packages of Debian's in the nodes' apt source.
    pub(crate) fn boot_offering(spec: Spec, packages: &str) -> Self {
        let variable = if spec.suites.is_empty() {
            "SYSTOLE_REPOSITORY"
        } else {
            "SYSTOLE_DEBIAN13_REPOSITORY"
        };
        let mut cluster = Self::boot_as(Kind::Full, spec);
        let repository = share_built(&cluster.lab, variable);
        cluster.offer_packages(format!("{DEBIAN_PACKAGES} crmsh {packages}").trim_end());
        let names: Vec<String> = cluster.nodes().map(|node| format!("n{node}")).collect();
        // These are the only differences from the pages.
        cluster.substitutions = vec![
            // The repository is built already.
            ("apt-get install -y debhelper gnupg", "true".into()),
            (
                "cargo xtask repository deb --key you@example.org",
                format!("mkdir -p target && ln -sT {repository}"),
            ),
            ("for node in n1 n2 n3", format!("for node in {}", names.join(" "))),
            // There is no terminal to type the password on.
            ("passwd hacluster", "yes lab-password | passwd hacluster".into()),
            ("-u hacluster", "-u hacluster -p lab-password".into()),
            // The lab has its own power switch and network.
            (
                "fence_ipmilan ip=bmc-$node lanplus=1 username=admin password=secret",
                "fence_lab".into(),
            ),
            ("192.0.2.", format!("10.{NET}.0.")),
            ("198.51.100.", format!("10.{NET}.1.")),
        ];
        cluster
    }

    /// Boots nodes for a test that follows no page.
    pub(crate) fn boot_as(kind: Kind, mut spec: Spec) -> Self {
        require(kind);
        let machine = MachineLock::acquire().unwrap();
        spec.kind = kind;
        if kind == Kind::Full {
            spec.provision().unwrap();
        }
        let lab = Lab::start(program(), None, spec).unwrap();
        let cluster = Cluster { lab, substitutions: Vec::new(), _machine: machine };
        for node in cluster.nodes() {
            cluster.run(node, &format!("touch {BOOT_MARK}"));
        }
        cluster
    }

    pub(crate) fn nodes(&self) -> std::ops::RangeInclusive<u32> {
        1..=self.lab.spec().nodes
    }

    /// Makes these of Debian's packages the nodes' only apt source.
    pub(crate) fn offer_packages(&self, packages: &str) {
        let suite_image = self.lab.spec().suite_images.get(&1).cloned();
        let image = suite_image.unwrap_or_else(|| lab::image::ensure_built().unwrap());
        let arguments = [image.to_str().unwrap()].into_iter().chain(packages.split(' '));
        let repository = self.lab.dir().share().join("repository");
        run_on_host("repository.sh", &repository, &arguments.collect::<Vec<_>>());
        let script = format!(
            "rm -f /etc/apt/sources.list.d/*
             echo 'deb [trusted=yes] file:{NODE_SHARE}/repository ./' > /etc/apt/sources.list
             apt-get update"
        );
        self.nodes().for_each(|node| drop(self.run(node, &script)));
    }

    /// Copies Systole's repository to the nodes and adds it to their sources, as INSTALL.md does.
    pub(crate) fn add_repository(&self) -> Page {
        let mut page = Page::read("INSTALL.md");
        self.follow(&mut page, "Build", 1);
        self.follow(&mut page, "Add the repository", 1);
        page
    }

    /// Leaves the node as if no cluster package had ever been installed.
    pub(crate) fn remove_debians_stack(&self, node: u32) {
        self.run(node, &format!("apt-get purge -y {DEBIAN_PACKAGES}"));
        self.run(node, "rm -rf /var/lib/pacemaker /etc/corosync /etc/pacemaker; userdel hacluster");
    }

    /// Runs the next block of a section on every node if its first line says so, else on `node`.
    #[track_caller]
    pub(crate) fn follow(&self, page: &mut Page, section: &str, node: u32) {
        let mut script = page.next_block(section);
        for (written, replacement) in &self.substitutions {
            script = script.replace(written, replacement);
        }
        let nodes = if script.starts_with("# On every node") { self.nodes() } else { node..=node };
        for node in nodes {
            // The output of a failed test shows how far it got.
            eprintln!("n{node}: {script}{}", self.run(node, &script));
        }
    }

    /// Runs a script in root's home directory until its first failing command.
    pub(crate) fn try_run(&self, node: u32, script: &str) -> Result<String, String> {
        let script =
            format!("exec 2>&1\nexport DEBIAN_FRONTEND=noninteractive\ncd /root\n{script}\n");
        fs::write(self.lab.dir().share().join("guide.sh"), script).unwrap();
        let path = format!("{NODE_SHARE}/guide.sh");
        self.lab.run_in(node, &["timeout", "300", "bash", "-e", &path])
    }

    #[track_caller]
    pub(crate) fn run(&self, node: u32, script: &str) -> String {
        let logs = "crm_mon -1; journalctl -n 40; tail -n 80 /var/log/pacemaker/pacemaker.log";
        self.try_run(node, script).unwrap_or_else(|error| {
            let logs = self.try_run(node, &format!("set +e; {logs}; true"));
            panic!("{script}\n{error}\n{}", logs.unwrap_or_default())
        })
    }

    #[track_caller]
    pub(crate) fn wait_for_status(&self, node: u32, text: &str) {
        let is_shown = || self.try_run(node, "crm_mon -1").is_ok_and(|shown| shown.contains(text));
        wait_for(text, TIMEOUT, is_shown);
    }

    pub(crate) fn nodes_with_address(&self, host: u8) -> Vec<u32> {
        let address = format!(" 10.{NET}.0.{host}/");
        self.nodes().filter(|node| self.run(*node, "ip address").contains(&address)).collect()
    }

    /// How often the service's agent has been asked to stop on a node.
    pub(crate) fn stops_on(&self, node: u32) -> usize {
        let journal = self.lab.dir().share().join(format!("obs/n{node}.agents"));
        fs::read_to_string(journal).unwrap_or_default().matches(" stop begin ").count()
    }

    /// The service runs once, nothing has failed, and no node has been fenced.
    #[track_caller]
    pub(crate) fn assert_service_is_healthy(&self) {
        assert_eq!(self.nodes_with_address(100).len(), 1);
        let status = self.run(1, "crm_mon -1");
        assert!(!status.contains("Failed"), "{status}");
        for node in self.nodes() {
            self.run(node, &format!("test -e {BOOT_MARK}"));
        }
    }

    /// Every running daemon is an intact file of Systole's packages.
    #[track_caller]
    pub(crate) fn assert_runs_systole(&self, node: u32) {
        let packages = self.systoles_packages(node);
        for name in DAEMONS.iter().map(|daemon| daemon.name) {
            let owner =
                self.run(node, &format!("dpkg -S $(readlink /proc/$(pidof -s {name})/exe)"));
            let is_owner = |package: &String| owner.starts_with(&format!("{package}: "));
            assert!(packages.iter().any(is_owner), "{owner}");
        }
        self.assert_intact(node, &packages.join(" "));
    }

    /// The installed packages that were built from Systole's source, whatever their names.
    pub(crate) fn systoles_packages(&self, node: u32) -> Vec<String> {
        let format = "${db:Status-Status} ${source:Package} ${Package}\\n";
        let listed = self.run(node, &format!("dpkg-query -W -f '{format}'"));
        let names = listed.lines().filter_map(|line| line.strip_prefix("installed systole "));
        names.map(str::to_owned).collect()
    }

    #[track_caller]
    pub(crate) fn assert_has_debians_files(&self, node: u32) {
        self.assert_installed(node, &format!("{DEBIAN_PACKAGES} pcs crmsh"));
        self.assert_intact(node, DEBIAN_PACKAGES);
        let left = self.systoles_packages(node);
        assert!(left.iter().all(|package| package.starts_with("systole-")), "{left:?}");
        assert!(!self.run(node, "dpkg-divert --list").contains("systole"));
    }

    #[track_caller]
    pub(crate) fn assert_installed(&self, node: u32, packages: &str) {
        let listed =
            self.run(node, &format!("dpkg-query -W -f '${{Status}} ${{Package}}\\n' {packages}"));
        assert!(listed.lines().all(|line| line.starts_with("install ok installed")), "{listed}");
    }

    #[track_caller]
    fn assert_intact(&self, node: u32, packages: &str) {
        let changed = self.run(node, &format!("dpkg --verify {packages} || true"));
        let is_program_file = |line: &&str| line.contains(" /usr/") || line.contains(" /lib/");
        assert_eq!(changed.lines().find(is_program_file), None, "{changed}");
    }

    /// Kills corosync on the node of the service, which must be fenced and lose the service.
    #[track_caller]
    pub(crate) fn assert_fails_over(&self) {
        self.wait_for_status(1, "Online: [ n1 n2 n3 ]");
        wait_for("the service", TIMEOUT, || self.nodes_with_address(100).len() == 1);
        self.run(1, "crm_resource --wait");
        let victim = self.nodes_with_address(100)[0];
        let survivor = victim % 3 + 1;
        self.run(victim, "pkill -KILL -x corosync");
        let moved = format!("crm_resource --locate -Q -r vip | grep -x 'n[^{victim}]'");
        wait_for("the failover", TIMEOUT, || self.try_run(survivor, &moved).is_ok());
        let has_booted = format!("test ! -e {BOOT_MARK}");
        wait_for("the reset", TIMEOUT, || self.try_run(victim, &has_booted).is_ok());
        let owners = self.nodes_with_address(100);
        assert!(owners.len() == 1 && owners != [victim], "{owners:?}");
    }
}
