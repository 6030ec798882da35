//! Runs Debian's corosync in private namespaces.
//!
//! Unlike the crate itself, these tests write files and start processes.
#![allow(clippy::disallowed_methods)]

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::path::PathBuf;
use std::process::{Command, Output};
use std::sync::atomic::{AtomicU32, Ordering};

use corosync_conf::{Config, ConfigError, Files, Host, Interface, SourceFile, configure, parse};

/// The name that the host has in the namespaces.
pub(crate) const NODENAME: &str = "alpha.example";

/// A temporary directory with a corosync.conf.
pub(crate) struct ConfigDirectory {
    path: PathBuf,
}

impl ConfigDirectory {
    pub(crate) fn new(conf: &str) -> Self {
        static NUMBER: AtomicU32 = AtomicU32::new(0);
        let number = NUMBER.fetch_add(1, Ordering::Relaxed);
        let name = format!("corosync-conf-{}-{number}", std::process::id());
        let path = std::env::temp_dir().join(name);
        std::fs::create_dir_all(path.join("uidgid.d")).expect("a directory for the test");
        let directory = Self { path };
        directory.write("corosync.conf", conf);
        directory
    }

    pub(crate) fn write(&self, name: &str, text: &str) {
        std::fs::write(self.path.join(name), text).expect("a file for the test");
    }

    pub(crate) fn conf(&self) -> String {
        self.path.join("corosync.conf").display().to_string()
    }

    /// The directory's files, as this crate takes them.
    pub(crate) fn files(&self) -> Files {
        let text = |path: PathBuf| SourceFile {
            bytes: std::fs::read(&path).expect("the test's file"),
            name: path.display().to_string(),
        };
        let directory = std::fs::read_dir(self.path.join("uidgid.d")).expect("uidgid.d");
        let uidgid = directory.map(|entry| text(entry.expect("an entry").path())).collect();
        Files { main: text(self.path.join("corosync.conf")), uidgid, service: Vec::new() }
    }

    pub(crate) fn load(&self) -> Result<Config, ConfigError> {
        let host = host();
        configure(parse(&self.files(), &host)?, &host)
    }

    /// Runs upstream's `corosync -t`, and returns its output and exit status.
    pub(crate) fn validate_with_upstream(&self) -> (String, i32) {
        let out = in_namespaces(&format!("corosync -t -c {} 2>&1", self.conf()));
        let text = String::from_utf8_lossy(&out.stdout).into_owned();
        (text, out.status.code().expect("an exit code"))
    }

    /// Starts upstream's daemon, and returns its keys as `corosync-cmapctl` prints them:
    /// `(type) = value`.
    pub(crate) fn upstream_keys(&self) -> BTreeMap<String, String> {
        let script = format!(
            "timeout 30 corosync -f -c {} >{}/log 2>&1 & daemon=$!\n\
             while kill -0 $daemon 2>/dev/null; do corosync-cmapctl 2>/dev/null && break; sleep 0.05; done\n\
             kill $daemon 2>/dev/null; wait $daemon",
            self.conf(),
            self.path.display()
        );
        let out = in_namespaces(&script);
        let text = String::from_utf8_lossy(&out.stdout);
        let keys: BTreeMap<String, String> = text
            .lines()
            .filter_map(|line| line.split_once(" ("))
            .map(|(key, rest)| (key.to_owned(), format!("({rest}")))
            .collect();
        let log = std::fs::read_to_string(self.path.join("log")).unwrap_or_default();
        assert!(keys.len() > 50, "corosync did not serve its map:\n{log}");
        keys
    }
}

impl Drop for ConfigDirectory {
    fn drop(&mut self) {
        // A leftover temporary directory affects no other test.
        let _ = std::fs::remove_dir_all(&self.path);
    }
}

/// Many files that upstream validates in one set of namespaces.
pub(crate) struct Batch {
    path: PathBuf,
    count: usize,
}

impl Batch {
    pub(crate) fn new(texts: &[String]) -> Self {
        let name = format!("corosync-conf-batch-{}", std::process::id());
        let path = std::env::temp_dir().join(name);
        std::fs::create_dir_all(&path).expect("a directory for the test");
        for (number, text) in texts.iter().enumerate() {
            std::fs::write(path.join(number.to_string()), text).expect("a file for the test");
        }
        Self { path, count: texts.len() }
    }

    /// The output and exit status of upstream's `corosync -t` for each file.
    pub(crate) fn validate_with_upstream(&self) -> Vec<(String, i32)> {
        let path = self.path.display();
        let script = format!(
            "cd {path}; for n in $(seq 0 {}); do corosync -t -c {path}/$n >$n.output 2>&1; echo $? >$n.code; done",
            self.count.saturating_sub(1)
        );
        in_namespaces(&script);
        let read = |name: String| {
            let bytes = std::fs::read(self.path.join(name)).expect("upstream's result");
            String::from_utf8_lossy(&bytes).into_owned()
        };
        let outcome = |n| {
            let code = read(format!("{n}.code")).trim().parse().expect("an exit code");
            (read(format!("{n}.output")), code)
        };
        (0..self.count).map(outcome).collect()
    }
}

impl Drop for Batch {
    fn drop(&mut self) {
        let _ = std::fs::remove_dir_all(&self.path);
    }
}

/// Parses and validates a text as a file named `c`.
pub(crate) fn load(text: &str) -> Result<Config, ConfigError> {
    let host = host();
    configure(parse(&Files::main("c", text), &host)?, &host)
}

/// The files of the fuzz corpus, by name.
pub(crate) fn corpus() -> Vec<(String, Vec<u8>)> {
    let directory = "../../tests/fuzz/corpus/configuration";
    let directory = PathBuf::from(env!("CARGO_MANIFEST_DIR")).join(directory);
    let entries = std::fs::read_dir(directory).expect("the corpus");
    let paths = entries.map(|entry| entry.expect("an entry").path());
    let file = |path: PathBuf| {
        let bytes = std::fs::read(&path).expect("a file of the corpus");
        (path.file_name().unwrap_or_default().to_string_lossy().into_owned(), bytes)
    };
    let mut files: Vec<_> = paths.map(file).collect();
    files.sort();
    files
}

/// The host that [`in_namespaces`] sets up.
pub(crate) fn host() -> Host {
    let interface = |address: &str, prefix_len, name: Option<&str>| Interface {
        address: address.parse::<IpAddr>().expect("an address"),
        prefix_len,
        name: name.map(str::to_owned),
    };
    Host {
        nodename: NODENAME.to_owned(),
        interfaces: vec![
            interface("127.0.0.1", 8, Some("localhost")),
            interface("10.7.0.1", 24, None),
            interface("10.8.0.1", 24, None),
            interface("::1", 128, Some("localhost")),
            interface("fd07::1", 64, None),
        ],
        users: [("root".to_owned(), 0), ("daemon".to_owned(), 1)].into(),
        groups: [("root".to_owned(), 0), ("bin".to_owned(), 2)].into(),
        ..Host::default()
    }
}

fn in_namespaces(script: &str) -> Output {
    let setup = format!(
        "set -e; hostname {NODENAME}; ip link set lo up\n\
         ip address add 10.7.0.1/24 dev lo; ip address add 10.8.0.1/24 dev lo\n\
         ip address add fd07::1/64 dev lo nodad\n\
         ip route add 224.0.0.0/4 dev lo\n\
         for d in /run /dev/shm /var/lib/corosync; do mount -t tmpfs none $d; done\n\
         printf '127.0.0.1 localhost\\n::1 localhost\\n' >/run/hosts; mount --bind /run/hosts /etc/hosts\n\
         echo 'hosts: files' >/run/nsswitch; cat /etc/nsswitch.conf | grep -v ^hosts >>/run/nsswitch\n\
         mount --bind /run/nsswitch /etc/nsswitch.conf; set +e\n{script}"
    );
    let out = Command::new("unshare")
        .args([
            "--net",
            "--mount",
            "--ipc",
            "--uts",
            "--pid",
            "--fork",
            "--kill-child",
            "--mount-proc",
        ])
        .args(["sh", "-c", &setup])
        .output()
        .expect("unshare (package util-linux)");
    let stderr = String::from_utf8_lossy(&out.stderr);
    assert!(
        out.status.code() != Some(127) && !stderr.contains("not permitted"),
        "this test needs root and Debian's package corosync (apt-get install corosync): {stderr}"
    );
    out
}
