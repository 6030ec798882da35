//! A scheduler client that executes a script and records a transcript.
//!
//! ```text
//! calc CIB [OLD=>NEW]...   send a CIB of tests/schedulerd/cibs, with replacements; record the reply
//! brief CIB [OLD=>NEW]...  the same, but omit the graph
//! raw XML                  send this, and wait only for the acknowledgement
//! client NAME [uid=N]      switch to this client, connecting it if necessary
//! files                    list the saved files, their owners and modes, and sequence numbers
//! file NAME                show a saved input
//! put NAME TEXT            create a file in the input directory
//! restart                  restart the daemon
//! logged WORD              show the log lines with this word, starting at it
//! ```

use std::fmt::Write as _;
use std::io::Read;
use std::os::unix::fs::MetadataExt;
use std::path::Path;
use std::process::Child;
use std::time::{Duration, Instant};

use ha_xml::{Document, Form, NodeRef};
use messaging::ipc::IpcMessage;
use nix::sys::signal::{Signal, kill};
use nix::unistd::{Group, Pid, User};

use crate::schedulerd::sandbox::{INPUTS, logged, start};

const TIMEOUT: Duration = Duration::from_secs(30);

/// A running scheduler and its clients.
pub(crate) struct ScriptedClient {
    program: String,
    daemon: Child,
    clients: Vec<(String, pcmk_client::ipc::Client)>,
    current: usize,
    log: String,
    sent: u32,
    answered: usize,
    /// The series and number of the last input that was saved.
    last_saved: Option<(String, String)>,
    /// The epoch of the last input, which distinguishes it from an older file with the same number.
    epoch: String,
}

impl Drop for ScriptedClient {
    fn drop(&mut self) {
        let _ = self.daemon.kill();
        let _ = self.daemon.wait();
    }
}

impl ScriptedClient {
    /// Starts a scheduler, and connects to it as `first`.
    pub(crate) fn start(program: &str) -> Self {
        let mut client = Self {
            program: program.to_owned(),
            daemon: start(program),
            clients: Vec::new(),
            current: 0,
            log: String::new(),
            sent: 0,
            answered: 0,
            last_saved: None,
            epoch: String::new(),
        };
        client.connect("first");
        client
    }

    fn connect(&mut self, name: &str) {
        let client = wait_for(|| pcmk_client::ipc::Client::connect("pengine").ok());
        self.current = self.clients.len();
        self.clients.push((name.to_owned(), client));
    }

    /// Executes a script and returns its transcript.
    pub(crate) fn run(&mut self, script: &str) -> String {
        for line in script.lines().map(str::trim) {
            if line.is_empty() || line.starts_with('#') {
                let _ = writeln!(self.log, "{line}");
                continue;
            }
            let _ = writeln!(self.log, "> {line}");
            self.execute(line);
        }
        std::mem::take(&mut self.log)
    }

    fn execute(&mut self, line: &str) {
        let (word, rest) = line.split_once(' ').unwrap_or((line, ""));
        let words: Vec<&str> = rest.split_whitespace().collect();
        match word {
            "calc" => self.calculate(rest, true),
            "brief" => self.calculate(rest, false),
            "raw" => drop(self.request(rest)),
            "client" => self.client(&words),
            "files" => self.files(),
            "file" => self.file(rest),
            "put" => {
                let path = Path::new(INPUTS).join(words[0]);
                std::fs::write(path, words[1..].join(" ")).expect("written");
            }
            "restart" => self.restart(),
            "logged" => {
                // A message reaches the log some time after the event.
                let wanted = if rest == "Calculated" { self.answered } else { 1 };
                let lines_found = wait_for(|| {
                    Some(lines_with(rest)).filter(|lines_found| lines_found.len() >= wanted)
                });
                lines_found.iter().for_each(|line| self.log.push_str(&format!("{line}\n")));
            }
            other => panic!("no command {other}"),
        }
    }

    fn calculate(&mut self, what: &str, whole: bool) {
        let mut parts = what.split("  ").map(str::trim);
        let name = parts.next().unwrap_or_default();
        let path = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/schedulerd/cibs").join(name);
        let mut cib = std::fs::read_to_string(&path).unwrap_or_else(|why| panic!("{name}: {why}"));
        for change in parts.filter(|part| !part.is_empty()) {
            let (old, new) = change.split_once("=>").expect("OLD=>NEW");
            assert!(cib.contains(old), "{name} has no {old}");
            cib = cib.replace(old, new);
        }
        self.epoch = epoch_of(&cib).expect("a CIB");
        self.sent += 1;
        let number = self.sent;
        let refused = self.request(&format!(
            "<create_request_adv origin='test' t='crmd' version='3.16.1' subt='request' \
             reference='pe_calc-dc-{number}' crm_task='pe_calc' crm_sys_to='pengine' \
             crm_sys_from='dc'><crm_xml>{cib}</crm_xml></create_request_adv>"
        ));
        if !refused {
            self.record_reply(whole);
        }
    }

    /// Sends a request and records the acknowledgement. Returns whether it was refused.
    fn request(&mut self, text: &str) -> bool {
        let client = &mut self.clients[self.current].1;
        match client.request(text.as_bytes(), Some(TIMEOUT)) {
            Ok(answer) => {
                let document = parsed(&answer);
                let root = document.root();
                let status = root.attr("status").unwrap_or("-").to_owned();
                let _ = writeln!(self.log, "{} {status}", root.name());
                status != "112"
            }
            Err(why) => {
                let _ = writeln!(self.log, "no answer: {why}");
                true
            }
        }
    }

    fn record_reply(&mut self, whole: bool) {
        let client = &mut self.clients[self.current].1;
        let event = client.next_event(Some(TIMEOUT)).expect("a reply");
        self.answered += 1;
        let document = parsed(&event);
        let root = document.root();
        let _ = writeln!(self.log, "{} {}", root.name(), attributes(root));
        let file = root.attr("crm-tgraph-in").and_then(|path| path.rsplit_once('/'));
        self.last_saved = file.and_then(|(_, file)| {
            let (series, number) = file.strip_suffix(".bz2")?.rsplit_once('-')?;
            Some((series.to_owned(), number.to_owned()))
        });
        let Some(graph) = root.child("crm_xml").and_then(|data| data.elements().next()) else {
            return;
        };
        if whole {
            self.log.push_str(&graph.to_text(Form::FORMATTED));
        } else {
            let _ = writeln!(self.log, "{} {}", graph.name(), attributes(graph));
        }
    }

    fn client(&mut self, words: &[&str]) {
        let name = words[0];
        if let Some(known) = self.clients.iter().position(|(known, _)| known == name) {
            self.current = known;
            return;
        }
        let uid = words.get(1).and_then(|word| word.strip_prefix("uid="));
        if let Some(uid) = uid.map(|uid| uid.parse::<u32>().expect("a number")) {
            let gid = Group::from_name("haclient").ok().flatten().expect("haclient").gid;
            // Servers see the real IDs, so those must be changed.
            nix::unistd::setresgid(gid, gid, 0.into()).expect("the group");
            nix::unistd::setresuid(uid.into(), uid.into(), 0.into()).expect("the user");
        }
        self.connect(name);
        nix::unistd::setresuid(0.into(), 0.into(), 0.into()).expect("root again");
        nix::unistd::setresgid(0.into(), 0.into(), 0.into()).expect("root's group again");
    }

    /// Systole replies before the input is on disk. Waits for the file, and for the update of the
    /// series' sequence number.
    fn wait_for_files(&self) {
        if let Some((series, number)) = &self.last_saved {
            let name = format!("{series}-{number}.bz2");
            wait_for(|| epoch_of(&saved(&name)?).filter(|epoch| *epoch == self.epoch));
            let last = Path::new(INPUTS).join(format!("{series}.last"));
            wait_for(|| std::fs::read_to_string(&last).ok().filter(|text| text != number));
        }
    }

    fn files(&mut self) {
        self.wait_for_files();
        let listed = std::fs::read_dir(INPUTS).expect("the folder");
        let mut names: Vec<_> = listed
            .map(|entry| entry.expect("there").file_name().into_string().expect("text"))
            .collect();
        names.sort();
        for name in names {
            let path = Path::new(INPUTS).join(&name);
            let about = path.metadata().expect("there");
            let user = User::from_uid(about.uid().into()).ok().flatten().map(|user| user.name);
            let group = Group::from_gid(about.gid().into()).ok().flatten().map(|group| group.name);
            let (user, group) = (user.unwrap_or_default(), group.unwrap_or_default());
            let number = if name.ends_with(".last") {
                std::fs::read_to_string(&path).expect("text")
            } else {
                String::new()
            };
            let mode = about.mode() & 0o777;
            let _ = writeln!(self.log, "{name} {user}:{group} {mode:o} {number}");
        }
    }

    fn file(&mut self, name: &str) {
        let whole = wait_for(|| saved(name));
        let (before, after) = whole.split_once(" execution-date=\"").expect("the time");
        let after = after.split_once('"').expect("its end").1;
        let _ = writeln!(self.log, "{before}{after}");
    }

    fn restart(&mut self) {
        self.wait_for_files();
        self.clients.clear();
        let pid = i32::try_from(self.daemon.id()).expect("a process id");
        kill(Pid::from_raw(pid), Signal::SIGTERM).expect("it runs");
        let ended = wait_for(|| self.daemon.try_wait().ok().flatten());
        let _ = writeln!(self.log, "{ended}");
        self.daemon = start(&self.program);
        self.connect("first");
    }
}

/// The contents of a saved input, once it is complete.
fn saved(name: &str) -> Option<String> {
    let bytes = std::fs::read(Path::new(INPUTS).join(name)).ok()?;
    let mut text = String::new();
    bzip2::read::BzDecoder::new(&bytes[..]).read_to_string(&mut text).ok()?;
    Some(text)
}

fn epoch_of(cib: &str) -> Option<String> {
    Document::parse(cib.as_bytes()).ok()?.root().attr("epoch").map(str::to_owned)
}

/// The log lines that contain `word`, starting at that word. Debian's scheduler logs each line
/// twice, so repetitions are dropped.
fn lines_with(word: &str) -> Vec<String> {
    let lines = logged();
    let from_word = |line: &str| line.find(word).map(|at| line[at..].to_owned());
    let mut lines_found: Vec<String> = lines.lines().filter_map(from_word).collect();
    lines_found.dedup();
    lines_found
}

fn parsed(text: &IpcMessage) -> Document {
    Document::parse(&text.text).expect("XML")
}

fn attributes(node: NodeRef<'_>) -> String {
    let mut all: Vec<String> =
        node.attrs().map(|attr| format!("{}={}", attr.name, attr.value)).collect();
    all.sort();
    all.join(" ")
}

fn wait_for<T>(mut what: impl FnMut() -> Option<T>) -> T {
    let end = Instant::now() + TIMEOUT;
    loop {
        if let Some(found) = what() {
            return found;
        }
        assert!(Instant::now() < end, "it does not come");
        std::thread::sleep(Duration::from_millis(10));
    }
}
