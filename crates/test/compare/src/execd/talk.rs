//! A client of the executor that says what a script says and writes down what
//! it hears.
//!
//! ```text
//! register ID CLASS[:PROVIDER]:TYPE [opt=N]    exec ID ACTION [interval= timeout= delay= opt= data=] [K=V...]
//! unregister ID     info ID     recurring [ID]     poke     cancel ID ACTION INTERVAL
//! alert ID PATH timeout=MS [K=V...]      raw XML     await N     together N
//! client NAME [uid=N]    leave NAME      secret RSC PARAMETER VALUE [broken]
//! file PATH LINES     there COMMAND LINE     gone COMMAND LINE     do SHELL COMMAND
//! ```
//!
//! Times are not written down, only whether there are any.

use std::fmt::Write as _;
use std::path::Path;
use std::process::{Child, Command, Stdio};
use std::time::{Duration, Instant};

use ha_xml::{Document, NodeRef};
use messaging::ipc::{Flags, IpcMessage};

const PATIENCE: Duration = Duration::from_secs(30);

/// An executor with its clients.
pub struct Talk {
    execd: Child,
    clients: Vec<(String, pcmk_client::ipc::Client)>,
    current: usize,
    log: String,
}

impl Drop for Talk {
    fn drop(&mut self) {
        let _ = self.execd.kill();
        let _ = self.execd.wait();
    }
}

impl Talk {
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
        let mut talk = Self { execd, clients: Vec::new(), current: 0, log: String::new() };
        talk.connect("first");
        talk
    }

    fn connect(&mut self, name: &str) {
        let end = Instant::now() + PATIENCE;
        let client = loop {
            match pcmk_client::ipc::Client::connect("lrmd") {
                Ok(client) => break client,
                Err(why) if Instant::now() > end => panic!("no connection: {why}"),
                Err(_) => std::thread::sleep(Duration::from_millis(20)),
            }
        };
        self.current = self.clients.len();
        self.clients.push((name.to_owned(), client));
        let text = format!(
            "<lrmd_command t='lrmd' lrmd_op='register' lrmd_clientname='{name}' \
             lrmd_protocol_version='1.1'/>"
        );
        self.ask(&text);
    }

    /// Says what the script says; returns what was heard.
    pub fn run(&mut self, script: &str) -> String {
        for line in script.lines().map(str::trim) {
            if line.is_empty() || line.starts_with('#') {
                let _ = writeln!(self.log, "{line}");
                continue;
            }
            let _ = writeln!(self.log, "> {line}");
            self.say(line);
        }
        std::mem::take(&mut self.log)
    }

    fn say(&mut self, line: &str) {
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
            "poke" => self.ask("<lrmd_command t='lrmd' lrmd_op='lrmd_rsc_poke'/>"),
            "alert" => self.alert(&words, &options),
            "raw" => self.ask(line[4..].trim()),
            "leave" => self.clients.retain(|(name, _)| name != id),
            "gone" => self.wait_for(&words[1..].join(" "), false),
            "there" => self.wait_for(&words[1..].join(" "), true),
            "secret" => secret(&words),
            "file" => self.show_file(id, words.get(2).copied()),
            "do" => self.perform(line[2..].trim()),
            "await" => self.hear(id),
            // Ends of what was killed have no place in the order of the others.
            "together" => {
                let before = std::mem::take(&mut self.log);
                self.hear(id);
                let heard = std::mem::replace(&mut self.log, before);
                let mut lines: Vec<&str> = heard.lines().collect();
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
        self.ask(&format!(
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
            // The kernel tells servers the real ones.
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
        self.ask(&format!(
            "<lrmd_command t='lrmd' lrmd_op='{op}' lrmd_callopt='{options}'>{rsc}</lrmd_command>"
        ));
    }

    fn ask(&mut self, text: &str) {
        let client = &mut self.clients[self.current].1;
        match client.request(text.as_bytes(), Some(PATIENCE)) {
            Ok(answer) => self.write("<", &answer),
            Err(why) => {
                let _ = writeln!(self.log, "< nothing: {why}");
            }
        }
    }

    fn hear(&mut self, count: &str) {
        for _ in 0..count.parse::<u32>().expect("a count") {
            match self.clients[self.current].1.next_event(Some(PATIENCE)) {
                Ok(event) => self.write("*", &event),
                Err(why) => {
                    let _ = writeln!(self.log, "* nothing: {why}");
                }
            }
        }
    }

    fn write(&mut self, mark: &str, text: &IpcMessage) {
        assert!(!text.flags.contains(Flags::CLIENT_RESPONSE));
        let doc = Document::parse(&text.text).expect("XML");
        let _ = write!(self.log, "{mark} ");
        element(doc.root(), &mut self.log);
        self.log.push('\n');
    }

    /// Waits until a process with this command line is there, or none.
    fn wait_for(&mut self, line: &str, there: bool) {
        let end = Instant::now() + PATIENCE;
        while runs(line) != there {
            if Instant::now() > end {
                let _ = writeln!(self.log, "! it is not so");
                return;
            }
            std::thread::sleep(Duration::from_millis(10));
        }
    }

    /// Runs a command, and shows what it says.
    fn perform(&mut self, command: &str) {
        let output = Command::new("sh").args(["-c", command]).output().expect("a shell");
        let text = [output.stdout, output.stderr].concat();
        for line in String::from_utf8_lossy(&text).lines() {
            let _ = writeln!(self.log, "= {line}");
        }
    }

    /// Waits until a file is there, and shows it.
    fn show_file(&mut self, path: &str, lines: Option<&str>) {
        let wanted = lines.and_then(|text| text.parse::<usize>().ok()).unwrap_or(1);
        let end = Instant::now() + PATIENCE;
        let text = loop {
            let text = std::fs::read_to_string(path).unwrap_or_default();
            if text.lines().count() >= wanted || Instant::now() > end {
                break text;
            }
            std::thread::sleep(Duration::from_millis(10));
        };
        for line in text.lines() {
            let _ = writeln!(self.log, "= {line}");
        }
    }
}

/// Words of a line as options and parameters.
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

/// Whether a process with this command line runs.
pub fn runs(line: &str) -> bool {
    let folder = std::fs::read_dir("/proc").expect("processes");
    folder.flatten().any(|entry| {
        let text = std::fs::read(entry.path().join("cmdline")).unwrap_or_default();
        let words: Vec<_> = text.split(|byte| *byte == 0).map(String::from_utf8_lossy).collect();
        words.join(" ").trim() == line
    })
}

/// Of root, as `cibsecret` leaves it.
fn secret(words: &[&str]) {
    let folder = format!("/var/lib/pacemaker/lrm/secrets/{}", words[1]);
    std::fs::create_dir_all(&folder).expect("a folder");
    let file = format!("{folder}/{}", words[2]);
    std::fs::write(&file, format!("{}\n", words[3])).expect("written");
    let digest = ha_xml::digest::md5_hex(words[3].as_bytes());
    let digest = if words.len() > 4 { "broken".to_owned() } else { digest.to_string() };
    std::fs::write(format!("{file}.sign"), digest).expect("written");
}

/// An element in one line: attributes in the order of their names, without
/// what differs from run to run.
fn element(node: NodeRef<'_>, log: &mut String) {
    log.push_str(node.name());
    let mut attrs: Vec<(String, String)> = node
        .attrs()
        .map(|attr| (attr.name.to_owned(), attr.value.to_owned()))
        .filter(|(name, _)| !MOVING.contains(&name.as_str()))
        .collect();
    attrs.sort();
    for (name, value) in attrs {
        let name = name.strip_prefix("lrmd_").unwrap_or(&name);
        // 2.1.5 escapes line ends in a way of its own.
        let value = value.replace("\\n", "\n");
        let value = match name {
            "run_time" | "rcchange_time" if value != "0" => "some".to_owned(),
            "protocol_version" => "some".to_owned(),
            "rsc_output" if value.len() > 200 => format!("{} bytes", value.len()),
            _ => value,
        };
        let _ = write!(log, " {name}={value:?}");
    }
    // Debian's are in the order of a hash table.
    let one = |child| {
        let mut text = String::new();
        element(child, &mut text);
        format!(" [{text}]")
    };
    let mut children: Vec<String> = node.elements().map(one).collect();
    children.sort();
    log.push_str(&children.concat());
}

/// `uptime` is not told by 2.1.5.
const MOVING: [&str; 5] =
    ["lrmd_origin", "lrmd_clientid", "lrmd_exec_time", "lrmd_queue_time", "uptime"];

/// Lines at the same place that differ: the first text's behind `-`.
pub fn differences(one: &str, other: &str) -> String {
    let lines = one.lines().count().max(other.lines().count());
    let line = |text: &str, at| text.lines().nth(at).unwrap_or_default().to_owned();
    let pairs = (0..lines).map(|at| (line(one, at), line(other, at)));
    pairs.filter(|(a, b)| a != b).map(|(a, b)| format!("\n-{a}\n+{b}")).collect()
}

const BEGIN: &str = "--- heard\n";
const END: &str = "--- end";

/// Says the script in this file to this executor, and prints what was heard so
/// that [`heard`] finds it.
pub fn play(execd: &str, script: &Path) {
    let text = std::fs::read_to_string(script).expect("a script");
    let heard = Talk::start(execd).run(&text);
    println!("{BEGIN}{heard}{END}");
}

/// What [`play`] has printed.
pub fn heard(output: &str) -> Option<&str> {
    output.split_once(BEGIN)?.1.split_once(END).map(|(heard, _)| heard)
}
