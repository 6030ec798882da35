//! Runs Systole's tools and Debian's in separate directories with the same content, and compares
//! the results.

use std::collections::BTreeMap;
use std::io::Write;
use std::os::unix::process::CommandExt;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::time::{Duration, Instant, UNIX_EPOCH};

use compare::based::{Based, ScratchDir, Setup};
use pcmk_client::cib::{Channel, Client};
use pcmk_proto::cib::{Call, CallOptions};

/// Systole's API schema. Every XML result that Systole's tools print in these tests is validated
/// against it.
pub(crate) const API: &str =
    concat!(env!("CARGO_MANIFEST_DIR"), "/../../../packaging/api/api-result.rng");

/// Which implementation's tools to run.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Side {
    Ours,
    Reference,
}

pub(crate) const SIDES: [Side; 2] = [Side::Ours, Side::Reference];

/// The exit status and the output of one run of a tool.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct RunResult {
    pub(crate) code: Option<i32>,
    pub(crate) out: String,
    pub(crate) err: String,
    /// The files in its working directory afterwards.
    pub(crate) files: BTreeMap<String, String>,
}

/// The working directory and environment of one side, with a CIB manager if the test needs one.
pub(crate) struct Sandbox {
    side: Side,
    folder: ScratchDir,
    links: ScratchDir,
    based: Option<Based>,
    /// Where the daemon keeps its files.
    cib_files: Option<ScratchDir>,
    environment: Vec<(String, String)>,
}

impl Sandbox {
    pub(crate) fn new(side: Side) -> Self {
        let (folder, links) =
            (ScratchDir::new().expect("a folder"), ScratchDir::new().expect("a folder"));
        Self { side, folder, links, based: None, cib_files: None, environment: Vec::new() }
    }

    /// A sandbox with its own CIB manager, which is made the primary.
    pub(crate) fn live(side: Side, setup: impl Fn(&Path) -> Setup) -> Self {
        let files = ScratchDir::new().expect("a folder");
        let based = Based::start(&setup(files.path()));
        let based = based.unwrap_or_else(|error| panic!("{error}; cargo xtask setup"));
        let mut place = Sandbox::new(side);
        (place.based, place.cib_files) = (Some(based), Some(files));
        place.based().in_namespaces(make_primary).expect("its namespaces");
        place
    }

    pub(crate) fn based(&self) -> &Based {
        self.based.as_ref().expect("there is a daemon")
    }

    pub(crate) fn set(&mut self, name: &str, value: &str) {
        self.environment.push((name.into(), value.into()));
    }

    pub(crate) fn unset(&mut self, name: &str) {
        self.environment.retain(|(set, _)| set != name);
    }

    /// The CIB manager's directory.
    pub(crate) fn cib_files(&self) -> &Path {
        self.cib_files.as_ref().expect("there is a daemon").path()
    }

    pub(crate) fn path(&self) -> &Path {
        self.folder.path()
    }

    pub(crate) fn put(&self, name: &str, text: &str) {
        std::fs::write(self.path().join(name), text).expect("written");
    }

    fn program(&self, tool: &str) -> PathBuf {
        match self.side {
            Side::Ours => crate::OURS.into(),
            Side::Reference => format!("/usr/sbin/{tool}").into(),
        }
    }

    fn command(&self, tool: &str) -> Command {
        let program = self.program(tool);
        let mut command = match &self.based {
            None => {
                let mut command = Command::new(program);
                command.arg0(tool).current_dir(self.path());
                command
            }
            Some(based) => {
                // `argv[0]` cannot be passed into the daemon's namespaces, so the tool is run
                // through a link.
                let link = self.links.path().join(tool);
                let _ = std::os::unix::fs::symlink(program, &link);
                let mut command = based.command("env");
                command.arg("-C").arg(self.path()).arg(link);
                command
            }
        };
        for variable in ["CIB_file", "CIB_shadow", "CIB_shadow_dir", "CIB_user", "PS1", "SHELL"] {
            command.env_remove(variable);
        }
        command.envs(self.environment.iter().map(|(name, value)| (name, value)));
        command.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped());
        command
    }

    /// Runs a tool in the working directory, with `input` on its standard input.
    pub(crate) fn run(&self, tool: &str, args: &[String], input: &str) -> RunResult {
        let child = self.command(tool).args(args).spawn();
        let mut child = child.unwrap_or_else(|error| panic!("{tool}: {error}; cargo xtask setup"));
        // A tool that fails before it reads closes the pipe.
        let _ = child.stdin.take().expect("piped").write_all(input.as_bytes());
        let output = child.wait_with_output().expect("it ends");
        let text = |bytes: &[u8]| String::from_utf8_lossy(bytes).into_owned();
        let (out, err) = (text(&output.stdout), text(&output.stderr));
        let did = RunResult { code: output.status.code(), out, err, files: self.files() };
        if self.side == Side::Ours {
            let answers = did.files.values().chain([&did.out]);
            for answer in answers.filter(|text| text.starts_with("<pacemaker-result")) {
                assert_valid_xml(&format!("{tool} {args:?}"), API, answer);
            }
        }
        did
    }

    pub(crate) fn command_of(&self, tool: &str) -> Command {
        self.command(tool)
    }

    fn files(&self) -> BTreeMap<String, String> {
        let entries = std::fs::read_dir(self.path()).expect("there");
        let file = |entry: std::io::Result<std::fs::DirEntry>| {
            let entry = entry.expect("there");
            let text = std::fs::read(entry.path()).expect("readable");
            let name = entry.file_name().to_string_lossy().into_owned();
            (name, String::from_utf8_lossy(&text).into_owned())
        };
        entries.map(file).collect()
    }
}

/// Fails unless an XML result is valid under a RELAX NG schema.
#[track_caller]
pub(crate) fn assert_valid_xml(line: &str, schema: &str, answer: &str) {
    let mut xmllint = Command::new("xmllint");
    xmllint.args(["--noout", "--relaxng", schema, "-"]).stdin(Stdio::piped());
    let mut xmllint =
        xmllint.stdout(Stdio::null()).stderr(Stdio::piped()).spawn().expect("xmllint runs");
    let mut input = xmllint.stdin.take().expect("piped");
    input.write_all(answer.as_bytes()).expect("written");
    drop(input);
    let done = xmllint.wait_with_output().expect("it ends");
    let error = String::from_utf8_lossy(&done.stderr);
    assert!(done.status.success(), "{line} by {schema}: {error}\n{answer}");
}

/// Removes the text that each side words in its own way: the help, and the details of schema and
/// parser errors.
pub(crate) fn normalize_loosely(tool: &str, did: RunResult) -> RunResult {
    let help = format!("{tool} - ");
    let detail = format!("{tool}: ");
    let is_own = |line: &str| {
        let is_detail = line.starts_with(&detail) && !line.contains("option");
        // Debian's tools print the rejected XML with line numbers.
        let is_listing = line.trim_start().starts_with(|c: char| c.is_ascii_digit());
        line.contains("validity error") || is_detail || is_listing || is_reworded(tool, line)
    };
    let trimmed = |text: &str| -> String {
        let lines = text.lines().take_while(|line| !line.starts_with(&help));
        lines.filter(|line| !is_own(line)).map(|line| format!("{line}\n")).collect()
    };
    let (out, err) = (normalize_xml(&trimmed(&did.out)), trimmed(&did.err));
    let files = did.files.into_iter().map(|(name, text)| (name, normalize_xml(&text))).collect();
    RunResult { out, err, files, ..did }
}

/// Lines of `cibadmin` and `crm_shadow` that Pacemaker 2.1.9 words differently
/// from 2.1.5, in either wording. The tests of each tool check the new wording.
fn is_reworded(tool: &str, line: &str) -> bool {
    const SHADOW: [&str; 16] = [
        "A new shadow instance",
        "A shadow instance",
        "Additionally,",
        "CIB_shadow=",
        "Could not ",
        "No active shadow",
        "No value for EDITOR",
        "Now type Ctrl-D",
        "Please remember",
        "Press Ctrl+D",
        "Remember to unset",
        "Setting up shadow",
        "The supplied shadow",
        "To switch to",
        "export CIB_shadow",
        "unset CIB_shadow",
    ];
    line.contains("To prevent accidental destruction")
        || tool == "crm_shadow" && SHADOW.iter().any(|start| line.trim_start().starts_with(start))
}

/// Removes only logged assertions, schema errors, and the escaping and timestamps in files.
pub(crate) fn normalize_strictly(did: RunResult) -> RunResult {
    let is_own = |line: &str| {
        let text = line.trim_start();
        let is_listing = text.starts_with(|c: char| c.is_ascii_digit());
        let is_parser_message = text.starts_with("(xml_log)") || line.contains("validity error");
        is_listing || text.starts_with("(log_assertion_as)") || is_parser_message
    };
    let lines = did.err.lines().filter(|line| !is_own(line));
    let err = lines.map(|line| format!("{line}\n")).collect();
    let normalize = |text: String| {
        without_time(&without_attribute(&text.replace("&apos;", "'"), " cib-last-written=\""))
    };
    let files = did.files.into_iter().map(|(name, text)| (name, normalize(text))).collect();
    RunResult { files, err, ..did }
}

/// Removes the differences in XML that do not matter: the timestamp, the feature set, the escaping
/// of apostrophes and the tool's path.
pub(crate) fn normalize_xml(text: &str) -> String {
    let text =
        without_path(text).replace("crm_feature_set=\"3.19.6\"", "crm_feature_set=\"3.16.1\"");
    without_attribute(&text.replace("&apos;", "'"), " cib-last-written=\"")
}

/// Removes the directory from the `request` attribute, which a tool has if it is run through a
/// link.
fn without_path(text: &str) -> String {
    let Some((before, rest)) = text.split_once("request=\"/") else { return text.to_owned() };
    let end = rest.find([' ', '"']).unwrap_or(rest.len());
    let start = rest[..end].rfind('/').map_or(0, |at| at + 1);
    format!("{before}request=\"{}", &rest[start..])
}

/// Makes a lone CIB manager the primary, as the controller would.
fn make_primary() {
    // Systole's CIB manager listens before it has joined its process group, and refuses clients
    // until then.
    let end = Instant::now() + Duration::from_secs(20);
    let mut client = loop {
        match Client::connect(Channel::Command, "test") {
            Ok(client) => break client,
            Err(error) => assert!(Instant::now() < end, "it does not serve: {error}"),
        }
        std::thread::sleep(Duration::from_millis(5));
    };
    let options = CallOptions::SYNC_CALL.union(CallOptions::SCOPE_LOCAL);
    let reply = client.call(Call { options, ..Call::new("cib_master") });
    assert_eq!(reply.expect("answered").code.0, 0);
}

/// Replaces the time of a ticket that was granted within the last hour with `now`.
fn without_time(text: &str) -> String {
    const GRANTED: &str = " last-granted=\"";
    let now = UNIX_EPOCH.elapsed().expect("after 1970").as_secs();
    let is_now = |time: &str| time.parse().is_ok_and(|time| now.abs_diff(time) < 3600);
    let parts = text.split(GRANTED).map(|part| match part.split_once('"') {
        Some((time, rest)) if is_now(time) => format!("now\"{rest}"),
        _ => part.to_owned(),
    });
    parts.collect::<Vec<_>>().join(GRANTED)
}

/// Removes every occurrence of an attribute. `attribute` is its text up to the opening quote.
pub(crate) fn without_attribute(text: &str, attribute: &str) -> String {
    let mut parts = text.split(attribute);
    let first = parts.next().unwrap_or_default().to_string();
    parts.fold(first, |text, part| text + part.split_once('"').map_or(part, |(_, rest)| rest))
}

/// Systole's sandbox and Debian's, in this order, with the same content.
pub(crate) struct SandboxPair(pub(crate) [Sandbox; 2]);

impl SandboxPair {
    pub(crate) fn new() -> Self {
        Self(SIDES.map(Sandbox::new))
    }

    /// Gives each side its own CIB manager.
    pub(crate) fn live(setup: impl Fn(&Path) -> Setup) -> Self {
        Self(SIDES.map(|side| Sandbox::live(side, &setup)))
    }

    pub(crate) fn put(&self, name: &str, text: &str) {
        self.0.iter().for_each(|place| place.put(name, text));
    }

    pub(crate) fn set(&mut self, name: &str, value: &str) {
        self.0.iter_mut().for_each(|place| place.set(name, value));
    }

    pub(crate) fn unset(&mut self, name: &str) {
        self.0.iter_mut().for_each(|place| place.unset(name));
    }

    /// Systole's sandbox and Debian's.
    pub(crate) fn places(&self) -> [&Sandbox; 2] {
        self.0.each_ref()
    }

    /// Runs `act` on both sides in parallel, and returns Systole's result first.
    pub(crate) fn each<T: Send>(&self, act: impl Fn(&Sandbox) -> T + Sync) -> [T; 2] {
        std::thread::scope(|scope| {
            let theirs = scope.spawn(|| act(&self.0[1]));
            let ours = act(&self.0[0]);
            [ours, theirs.join().unwrap_or_else(|panic| std::panic::resume_unwind(panic))]
        })
    }

    /// Runs a tool on both sides, and describes the differences after [`normalize_loosely`].
    pub(crate) fn differ(&self, tool: &str, args: &[String], input: &str) -> Option<String> {
        let [ours, theirs] =
            self.each(|place| normalize_loosely(tool, place.run(tool, args, input)));
        let difference = difference(&ours, &theirs)?;
        let shown: Vec<String> = args.iter().map(|arg| format!("{arg:?}")).collect();
        Some(format!("{tool} {}\n{difference}", shown.join(" ")))
    }

    /// Runs a tool on both sides, and describes the differences after [`normalize_strictly`].
    pub(crate) fn differ_exactly(&self, tool: &str, args: &[String]) -> Option<String> {
        self.differ_filtered(tool, args, str::to_owned)
    }

    /// Like [`SandboxPair::differ_exactly`], but compares only the part of stdout that `part`
    /// returns.
    pub(crate) fn differ_filtered(
        &self,
        tool: &str,
        args: &[String],
        part: impl Fn(&str) -> String,
    ) -> Option<String> {
        let [ours, theirs] = [&self.0[0], &self.0[1]].map(|place| {
            let did = normalize_strictly(place.run(tool, args, ""));
            RunResult { out: part(&did.out), ..did }
        });
        let difference = difference(&ours, &theirs)?;
        let shown: Vec<String> = args.iter().map(|arg| format!("{arg:?}")).collect();
        Some(format!("{tool} {}\n{difference}", shown.join(" ")))
    }

    /// Runs a tool on both sides, and fails if the results differ.
    #[track_caller]
    pub(crate) fn same(&self, tool: &str, args: &[&str]) {
        let args: Vec<String> = args.iter().map(|arg| (*arg).to_string()).collect();
        if let Some(difference) = self.differ(tool, &args, "") {
            panic!("{difference}");
        }
    }
}

/// Describes the first differing line of each stream and file.
pub(crate) fn difference(ours: &RunResult, theirs: &RunResult) -> Option<String> {
    let mut report = String::new();
    if ours.code != theirs.code {
        report.push_str(&format!("    status ours {:?}, theirs {:?}\n", ours.code, theirs.code));
    }
    let mut compare = |what: &str, ours: &str, theirs: &str| {
        if ours == theirs {
            return;
        }
        let (ours, theirs): (Vec<_>, Vec<_>) = (ours.lines().collect(), theirs.lines().collect());
        let at = ours.iter().zip(&theirs).position(|(our, their)| our != their);
        let at = at.unwrap_or(ours.len().min(theirs.len()));
        let line = |lines: &[&str]| lines.get(at).map_or("(end)".into(), ToString::to_string);
        let at = at + 1;
        report.push_str(&format!("    {what} {at} ours   {}\n", line(&ours)));
        report.push_str(&format!("    {what} {at} theirs {}\n", line(&theirs)));
    };
    compare("out", &ours.out, &theirs.out);
    compare("err", &ours.err, &theirs.err);
    let names = ours.files.keys().chain(theirs.files.keys());
    for name in names.collect::<std::collections::BTreeSet<_>>() {
        let text = |did: &RunResult| did.files.get(name).cloned().unwrap_or_default();
        compare(name, &text(ours), &text(theirs));
    }
    (!report.is_empty()).then_some(report)
}

/// Splits a command line into words as a shell does, honouring quotes.
pub(crate) fn words(line: &str) -> Vec<String> {
    let (mut words, mut word, mut quote) = (Vec::new(), None::<String>, None);
    for c in line.chars() {
        match (quote, c) {
            (Some(open), c) if c == open => quote = None,
            (None, '\'' | '"') => {
                quote = Some(c);
                word.get_or_insert_default();
            }
            (None, ' ') => words.extend(word.take()),
            (_, c) => word.get_or_insert_default().push(c),
        }
    }
    words.extend(word);
    words
}
