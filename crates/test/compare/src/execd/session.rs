//! An executor client that runs a script, and logs the replies and events in a transcript. The
//! script has one command per line:
//!
//! ```text
//! register ID CLASS[:PROVIDER]:TYPE [opt=N]    exec ID ACTION [interval= timeout= delay= opt= data=] [K=V...]
//! unregister ID     info ID     recurring [ID]     poke     cancel ID ACTION INTERVAL
//! alert ID PATH timeout=MS [K=V...]      raw XML     await N     together N
//! client NAME [uid=N]    leave NAME      secret RSC PARAMETER VALUE [broken]
//! file PATH LINES     there COMMAND LINE     gone COMMAND LINE     do SHELL COMMAND
//! ```
//!
//! The transcript shows only whether a timestamp is set, not its value.

use std::fmt::Write as _;
use std::path::Path;
use std::process::{Child, Command, Stdio};
use std::time::{Duration, Instant};

use ha_xml::{Document, NodeRef};
use messaging::ipc::{Flags, IpcMessage};

const TIMEOUT: Duration = Duration::from_secs(30);

/// A running executor and its client connections.
pub struct ExecdSession {
    execd: Child,
    clients: Vec<(String, pcmk_client::ipc::Client)>,
    current: usize,
    log: String,
}

impl Drop for ExecdSession {
    fn drop(&mut self) {
        let _ = self.execd.kill();
        let _ = self.execd.wait();
    }
}

impl ExecdSession {
    /// Starts an executor, and connects to it as `first`.
    pub fn start(execd: &str) -> Self {
        let execd = Command::new(execd)
            .env_clear()
            .env("PATH", "/usr/sbin:/usr/bin:/sbin:/bin")
            .env("PCMK_logfile", "/tmp/execd.log")
            .env("PCMK_logfacility", "none")
            .env("PCMK_debug", "yes")
            .stdin(Stdio::null())
            .spawn()
            .expect("the executor starts");
        let mut session = Self { execd, clients: Vec::new(), current: 0, log: String::new() };
        session.connect("first");
        session
    }

    fn connect(&mut self, name: &str) {
        let deadline = Instant::now() + TIMEOUT;
        let client = loop {
            match pcmk_client::ipc::Client::connect("lrmd") {
                Ok(client) => break client,
                Err(error) if Instant::now() > deadline => panic!("no connection: {error}"),
                Err(_) => std::thread::sleep(Duration::from_millis(20)),
            }
        };
        self.current = self.clients.len();
        self.clients.push((name.to_owned(), client));
        let text = format!(
            "<lrmd_command t='lrmd' lrmd_op='register' lrmd_clientname='{name}' \
             lrmd_protocol_version='1.1'/>"
        );
        self.request(&text);
    }

    /// Runs a script, and returns its transcript.
    pub fn run(&mut self, script: &str) -> String {
        for line in script.lines().map(str::trim) {
            if line.is_empty() || line.starts_with('#') {
                let _ = writeln!(self.log, "{line}");
                continue;
            }
            let _ = writeln!(self.log, "> {line}");
            self.run_line(line);
        }
        std::mem::take(&mut self.log)
    }

    fn run_line(&mut self, line: &str) {
        let words: Vec<&str> = line.split_whitespace().collect();
        let options = Options(&words);
        let id = words.get(1).copied().unwrap_or_default();
        match words[0] {
            "client" if self.clients.iter().any(|(name, _)| name == id) => {
                self.current = self.clients.iter().position(|(name, _)| name == id).expect("found");
            }
            "client" => self.connect_as(id, &options),
            "register" => {
                let parts: Vec<&str> = words[2].split(':').collect();
                let (class, agent) = (parts[0], parts[parts.len() - 1]);
                let provider = if parts.len() > 2 {
                    format!("lrmd_provider='{}'", parts[1])
                } else {
                    String::new()
                };
                let data = format!("lrmd_class='{class}' {provider} lrmd_type='{agent}'");
                self.command("lrmd_rsc_register", options.get("opt"), id, &data, "");
            }
            "unregister" => self.command("lrmd_rsc_unregister", None, id, "", ""),
            "info" => self.command("lrmd_rsc_info", None, id, "", ""),
            "recurring" => self.command("lrmd_get_recurring", None, id, "", ""),
            "exec" => {
                let mut data = format!("lrmd_rsc_action='{}'", words[2]);
                for (option, name, default) in [
                    ("interval", "lrmd_rsc_interval", "0"),
                    ("timeout", "lrmd_timeout", "20000"),
                    ("delay", "lrmd_rsc_start_delay", "0"),
                    ("data", "lrmd_rsc_userdata_str", "x"),
                ] {
                    let _ = write!(data, " {name}='{}'", options.get(option).unwrap_or(default));
                }
                let inner = options.parameters(3);
                self.command("lrmd_rsc_exec", options.get("opt"), id, &data, &inner);
            }
            "cancel" => {
                let data =
                    format!("lrmd_rsc_action='{}' lrmd_rsc_interval='{}'", words[2], words[3]);
                self.command("lrmd_rsc_cancel", None, id, &data, "");
            }
            "poke" => self.request("<lrmd_command t='lrmd' lrmd_op='lrmd_rsc_poke'/>"),
            "alert" => self.alert(&words, &options),
            "raw" => self.request(line[4..].trim()),
            "leave" => self.clients.retain(|(name, _)| name != id),
            "gone" => self.wait_for(&words[1..].join(" "), false),
            "there" => self.wait_for(&words[1..].join(" "), true),
            "secret" => store_secret(&words),
            "file" => self.show_file(id, words.get(2).copied()),
            "do" => self.run_shell(line[2..].trim()),
            "await" => self.read_events(id),
            // The results of killed operations arrive in no fixed order, so they are sorted.
            "together" => {
                let before = std::mem::take(&mut self.log);
                self.read_events(id);
                let events = std::mem::replace(&mut self.log, before);
                let mut lines: Vec<&str> = events.lines().collect();
                lines.sort_unstable();
                lines.iter().for_each(|line| self.log.push_str(&format!("{line}\n")));
            }
            other => panic!("no command {other}"),
        }
    }

    fn alert(&mut self, words: &[&str], options: &Options<'_>) {
        let id = words[1];
        let timeout = options.get("timeout").unwrap_or("5000");
        let inner = options.parameters(3);
        self.request(&format!(
            "<lrmd_command t='lrmd' lrmd_op='lrmd_alert_exec'><lrmd_calldata><lrmd_alert \
                 lrmd_alert_id='{id}' lrmd_alert_path='{}' lrmd_timeout='{timeout}'>{inner}\
                 </lrmd_alert></lrmd_calldata></lrmd_command>",
            words[2]
        ));
    }

    fn connect_as(&mut self, name: &str, options: &Options<'_>) {
        let number = |key| options.get(key).and_then(|text| text.parse::<u32>().ok());
        let gid = nix::unistd::Group::from_name("haclient").ok().flatten().map(|group| group.gid);
        if let Some(uid) = number("uid") {
            let gid = gid.expect("haclient");
            // The server sees the real user and group IDs, so they are changed too.
            nix::unistd::setresgid(gid, gid, 0.into()).expect("the group");
            nix::unistd::setresuid(uid.into(), uid.into(), 0.into()).expect("the user");
        }
        self.connect(name);
        nix::unistd::setresuid(0.into(), 0.into(), 0.into()).expect("root again");
        nix::unistd::setresgid(0.into(), 0.into(), 0.into()).expect("root's group again");
    }

    fn command(&mut self, op: &str, options: Option<&str>, id: &str, data: &str, inner: &str) {
        let rsc = if id.is_empty() {
            String::new()
        } else {
            format!(
                "<lrmd_calldata><lrmd_rsc lrmd_rsc_id='{id}' {data}>{inner}</lrmd_rsc></lrmd_calldata>"
            )
        };
        let options = options.unwrap_or("0");
        self.request(&format!(
            "<lrmd_command t='lrmd' lrmd_op='{op}' lrmd_callopt='{options}'>{rsc}</lrmd_command>"
        ));
    }

    fn request(&mut self, text: &str) {
        let client = &mut self.clients[self.current].1;
        match client.request(text.as_bytes(), Some(TIMEOUT)) {
            Ok(answer) => self.write("<", &answer),
            Err(error) => {
                let _ = writeln!(self.log, "< nothing: {error}");
            }
        }
    }

    fn read_events(&mut self, count: &str) {
        for _ in 0..count.parse::<u32>().expect("a count") {
            match self.clients[self.current].1.next_event(Some(TIMEOUT)) {
                Ok(event) => self.write("*", &event),
                Err(error) => {
                    let _ = writeln!(self.log, "* nothing: {error}");
                }
            }
        }
    }

    fn write(&mut self, mark: &str, text: &IpcMessage) {
        assert!(!text.flags.contains(Flags::CLIENT_RESPONSE));
        let doc = Document::parse(&text.text).expect("XML");
        let _ = write!(self.log, "{mark} ");
        log_element(doc.root(), &mut self.log);
        self.log.push('\n');
    }

    /// Waits until a process with this command line exists or, if `should_run` is false, none does.
    fn wait_for(&mut self, line: &str, should_run: bool) {
        let deadline = Instant::now() + TIMEOUT;
        while is_process_running(line) != should_run {
            if Instant::now() > deadline {
                let _ = writeln!(self.log, "! it is not so");
                return;
            }
            std::thread::sleep(Duration::from_millis(10));
        }
    }

    /// Runs a shell command, and logs its output.
    fn run_shell(&mut self, command: &str) {
        let output = Command::new("sh").args(["-c", command]).output().expect("a shell");
        let text = [output.stdout, output.stderr].concat();
        for line in String::from_utf8_lossy(&text).lines() {
            let _ = writeln!(self.log, "= {line}");
        }
    }

    /// Waits until a file has the given number of lines, by default one, and logs them.
    fn show_file(&mut self, path: &str, lines: Option<&str>) {
        let wanted = lines.and_then(|text| text.parse::<usize>().ok()).unwrap_or(1);
        let deadline = Instant::now() + TIMEOUT;
        let text = loop {
            let text = std::fs::read_to_string(path).unwrap_or_default();
            if text.lines().count() >= wanted || Instant::now() > deadline {
                break text;
            }
            std::thread::sleep(Duration::from_millis(10));
        };
        for line in text.lines() {
            let _ = writeln!(self.log, "= {line}");
        }
    }
}

/// The words of a script line, read as options and agent parameters.
struct Options<'a>(&'a [&'a str]);

const OPTIONS: [&str; 7] = ["interval", "timeout", "delay", "opt", "data", "uid", "gid"];

impl<'a> Options<'a> {
    fn get(&self, key: &str) -> Option<&'a str> {
        let value = |word: &&'a str| word.strip_prefix(key)?.strip_prefix('=');
        self.0.iter().find_map(value)
    }

    fn parameters(&self, from: usize) -> String {
        let mut text = "<attributes".to_owned();
        let mut params = String::new();
        for (name, value) in self.0.iter().skip(from).filter_map(|word| word.split_once('=')) {
            if name.starts_with(|c: char| c.is_ascii_digit()) {
                let _ = write!(params, "<param name='{name}' value='{value}'/>");
            } else if !OPTIONS.contains(&name) {
                let _ = write!(text, " {name}='{value}'");
            }
        }
        format!("{text}>{params}</attributes>")
    }
}

/// Whether a process with this command line is running.
pub fn is_process_running(line: &str) -> bool {
    let directory = std::fs::read_dir("/proc").expect("processes");
    directory.flatten().any(|entry| {
        let text = std::fs::read(entry.path().join("cmdline")).unwrap_or_default();
        let words: Vec<_> = text.split(|byte| *byte == 0).map(String::from_utf8_lossy).collect();
        words.join(" ").trim() == line
    })
}

/// Stores a secret and its signature as root, like `cibsecret`.
fn store_secret(words: &[&str]) {
    let directory = format!("/var/lib/pacemaker/lrm/secrets/{}", words[1]);
    std::fs::create_dir_all(&directory).expect("a folder");
    let file = format!("{directory}/{}", words[2]);
    std::fs::write(&file, format!("{}\n", words[3])).expect("written");
    let digest = ha_xml::digest::md5_hex(words[3].as_bytes());
    let digest = if words.len() > 4 { "broken".to_owned() } else { digest.to_string() };
    std::fs::write(format!("{file}.sign"), digest).expect("written");
}

/// Logs an element on one line, with sorted attributes and without the values that vary between
/// runs.
fn log_element(node: NodeRef<'_>, log: &mut String) {
    log.push_str(node.name());
    let mut attrs: Vec<(String, String)> = node
        .attrs()
        .map(|attr| (attr.name.to_owned(), attr.value.to_owned()))
        .filter(|(name, _)| !IGNORED_ATTRS.contains(&name.as_str()))
        .collect();
    attrs.sort();
    for (name, value) in attrs {
        let name = name.strip_prefix("lrmd_").unwrap_or(&name);
        // 2.1.5 escapes newlines differently.
        let value = value.replace("\\n", "\n");
        let value = match name {
            "run_time" | "rcchange_time" if value != "0" => "some".to_owned(),
            "protocol_version" => "some".to_owned(),
            "rsc_output" if value.len() > 200 => format!("{} bytes", value.len()),
            _ => value,
        };
        let _ = write!(log, " {name}={value:?}");
    }
    // Debian's executor sends child elements in hash table order.
    let one = |child| {
        let mut text = String::new();
        log_element(child, &mut text);
        format!(" [{text}]")
    };
    let mut children: Vec<String> = node.elements().map(one).collect();
    children.sort();
    log.push_str(&children.concat());
}

/// Attributes that are not logged. They vary between runs, and 2.1.5 does not send `uptime`.
const IGNORED_ATTRS: [&str; 5] =
    ["lrmd_origin", "lrmd_clientid", "lrmd_exec_time", "lrmd_queue_time", "uptime"];

/// Compares two texts line by line. Each difference has the line of `one` after `-`, and that of
/// `other` after `+`.
pub fn differences(one: &str, other: &str) -> String {
    let lines = one.lines().count().max(other.lines().count());
    let line = |text: &str, at| text.lines().nth(at).unwrap_or_default().to_owned();
    let pairs = (0..lines).map(|at| (line(one, at), line(other, at)));
    pairs.filter(|(a, b)| a != b).map(|(a, b)| format!("\n-{a}\n+{b}")).collect()
}

const BEGIN: &str = "--- heard\n";
const END: &str = "--- end";

/// Runs a script file against an executor, and prints the transcript between markers for
/// [`extract_transcript`].
pub fn print_transcript(execd: &str, script: &Path) {
    let text = std::fs::read_to_string(script).expect("a script");
    let transcript = ExecdSession::start(execd).run(&text);
    println!("{BEGIN}{transcript}{END}");
}

/// Extracts the transcript from the output of [`print_transcript`].
pub fn extract_transcript(output: &str) -> Option<&str> {
    output.split_once(BEGIN)?.1.split_once(END).map(|(transcript, _)| transcript)
}
