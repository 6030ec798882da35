//! Ours and Debian's tools on folders of their own, with the same in them.

use std::collections::BTreeMap;
use std::io::Write;
use std::os::unix::process::CommandExt;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::time::{Duration, Instant, UNIX_EPOCH};

use compare::based::{Based, Folder, Setup};
use pcmk_client::cib::{Channel, Client};
use pcmk_proto::cib::{Call, CallOptions};

/// Our schema of what tools answer as XML: all that they say in these tests is held against it.
pub(crate) const API: &str =
    concat!(env!("CARGO_MANIFEST_DIR"), "/../../../packaging/api/api-result.rng");

/// Whose tools.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Side {
    Ours,
    Theirs,
}

pub(crate) const SIDES: [Side; 2] = [Side::Ours, Side::Theirs];

/// What a tool did.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Did {
    pub(crate) code: Option<i32>,
    pub(crate) out: String,
    pub(crate) err: String,
    /// The files of its folder afterwards.
    pub(crate) files: BTreeMap<String, String>,
}

/// One side's folder, and its daemon where there is one.
pub(crate) struct Place {
    side: Side,
    folder: Folder,
    links: Folder,
    based: Option<Based>,
    /// Where the daemon keeps its files.
    cib_files: Option<Folder>,
    environment: Vec<(String, String)>,
}

impl Place {
    pub(crate) fn new(side: Side) -> Self {
        let (folder, links) = (Folder::new().expect("a folder"), Folder::new().expect("a folder"));
        Self { side, folder, links, based: None, cib_files: None, environment: Vec::new() }
    }

    /// Beside a daemon of its own, which leads.
    pub(crate) fn live(side: Side, setup: impl Fn(&Path) -> Setup) -> Self {
        let files = Folder::new().expect("a folder");
        let based = Based::start(&setup(files.path()));
        let based = based.unwrap_or_else(|why| panic!("{why}; cargo xtask setup"));
        let mut place = Place::new(side);
        (place.based, place.cib_files) = (Some(based), Some(files));
        place.based().within(make_primary).expect("its namespaces");
        place
    }

    /// The daemon.
    pub(crate) fn based(&self) -> &Based {
        self.based.as_ref().expect("there is a daemon")
    }

    pub(crate) fn set(&mut self, name: &str, value: &str) {
        self.environment.push((name.into(), value.into()));
    }

    pub(crate) fn unset(&mut self, name: &str) {
        self.environment.retain(|(set, _)| set != name);
    }

    /// The folder of the daemon's files.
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
            Side::Theirs => format!("/usr/sbin/{tool}").into(),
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
                // A name of its own cannot be handed through, so it has a link.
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

    /// Runs a tool in the folder.
    pub(crate) fn run(&self, tool: &str, args: &[String], input: &str) -> Did {
        let child = self.command(tool).args(args).spawn();
        let mut child = child.unwrap_or_else(|why| panic!("{tool}: {why}; cargo xtask setup"));
        // A tool that fails before it reads closes the pipe.
        let _ = child.stdin.take().expect("piped").write_all(input.as_bytes());
        let output = child.wait_with_output().expect("it ends");
        let text = |bytes: &[u8]| String::from_utf8_lossy(bytes).into_owned();
        let (out, err) = (text(&output.stdout), text(&output.stderr));
        let did = Did { code: output.status.code(), out, err, files: self.files() };
        if self.side == Side::Ours {
            let answers = did.files.values().chain([&did.out]);
            for answer in answers.filter(|text| text.starts_with("<pacemaker-result")) {
                judge(&format!("{tool} {args:?}"), API, answer);
            }
        }
        did
    }

    /// A tool that runs in the folder.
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

/// Fails where an answer is not as a schema says.
#[track_caller]
pub(crate) fn judge(line: &str, schema: &str, answer: &str) {
    let mut judge = Command::new("xmllint");
    judge.args(["--noout", "--relaxng", schema, "-"]).stdin(Stdio::piped());
    let mut judge =
        judge.stdout(Stdio::null()).stderr(Stdio::piped()).spawn().expect("xmllint runs");
    let mut input = judge.stdin.take().expect("piped");
    input.write_all(answer.as_bytes()).expect("written");
    drop(input);
    let done = judge.wait_with_output().expect("it ends");
    let why = String::from_utf8_lossy(&done.stderr);
    assert!(done.status.success(), "{line} by {schema}: {why}\n{answer}");
}

/// Without what each side says in its own words: the help, why the schema or
/// the parser refuses, who wrote the program.
pub(crate) fn comparable(tool: &str, did: Did) -> Did {
    let help = format!("{tool} - ");
    let detail = format!("{tool}: ");
    let is_own = |line: &str| {
        let is_detail = line.starts_with(&detail) && !line.contains("option");
        // The reference lists what it refuses, with numbers of lines.
        let is_listing = line.trim_start().starts_with(|c: char| c.is_ascii_digit());
        line.contains("validity error") || is_detail || is_listing || is_reworded(tool, line)
    };
    let trimmed = |text: &str| -> String {
        let lines = text.lines().take_while(|line| !line.starts_with(&help));
        lines.filter(|line| !is_own(line)).map(|line| format!("{line}\n")).collect()
    };
    let (out, err) = (known(&trimmed(&did.out)), trimmed(&did.err));
    let files = did.files.into_iter().map(|(name, text)| (name, known(&text))).collect();
    Did { out, err, files, ..did }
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

/// Without assertions, how files are escaped and stamped, and why a schema refuses.
pub(crate) fn exactly(did: Did) -> Did {
    let is_own = |line: &str| {
        let text = line.trim_start();
        let is_listing = text.starts_with(|c: char| c.is_ascii_digit());
        let is_of_the_parser = text.starts_with("(xml_log)") || line.contains("validity error");
        is_listing || text.starts_with("(log_assertion_as)") || is_of_the_parser
    };
    let lines = did.err.lines().filter(|line| !is_own(line));
    let err = lines.map(|line| format!("{line}\n")).collect();
    let known =
        |text: String| without_time(&without(&text.replace("&apos;", "'"), " cib-last-written=\""));
    let files = did.files.into_iter().map(|(name, text)| (name, known(text))).collect();
    Did { files, err, ..did }
}

/// Without when it was made, by which of both, and where that lay.
pub(crate) fn known(text: &str) -> String {
    let text =
        without_path(text).replace("crm_feature_set=\"3.19.6\"", "crm_feature_set=\"3.16.1\"");
    without(&text.replace("&apos;", "'"), " cib-last-written=\"")
}

/// A tool that runs beside a daemon has a path of its own.
fn without_path(text: &str) -> String {
    let Some((before, behind)) = text.split_once("request=\"/") else { return text.to_owned() };
    let end = behind.find([' ', '"']).unwrap_or(behind.len());
    let start = behind[..end].rfind('/').map_or(0, |at| at + 1);
    format!("{before}request=\"{}", &behind[start..])
}

/// Tells a daemon that is alone what a controller would: that it leads.
fn make_primary() {
    // Ours has its sockets before it is in its group, and says "not yet" there.
    let end = Instant::now() + Duration::from_secs(20);
    let mut client = loop {
        match Client::connect(Channel::Command, "test") {
            Ok(client) => break client,
            Err(why) => assert!(Instant::now() < end, "it does not serve: {why}"),
        }
        std::thread::sleep(Duration::from_millis(5));
    };
    let options = CallOptions::SYNC_CALL.union(CallOptions::SCOPE_LOCAL);
    let reply = client.call(Call { options, ..Call::new("cib_master") });
    assert_eq!(reply.expect("answered").code.0, 0);
}

/// With `now` for the time of a ticket that was granted in this hour.
fn without_time(text: &str) -> String {
    const GRANTED: &str = " last-granted=\"";
    let now = UNIX_EPOCH.elapsed().expect("after 1970").as_secs();
    let is_now = |time: &str| time.parse().is_ok_and(|time| now.abs_diff(time) < 3600);
    let parts = text.split(GRANTED).map(|part| match part.split_once('"') {
        Some((time, behind)) if is_now(time) => format!("now\"{behind}"),
        _ => part.to_owned(),
    });
    parts.collect::<Vec<_>>().join(GRANTED)
}

/// Without this attribute.
pub(crate) fn without(text: &str, attribute: &str) -> String {
    let mut parts = text.split(attribute);
    let first = parts.next().unwrap_or_default().to_string();
    parts.fold(first, |text, part| text + part.split_once('"').map_or(part, |(_, behind)| behind))
}

/// Both sides with the same in them.
pub(crate) struct Both(pub(crate) [Place; 2]);

impl Both {
    pub(crate) fn new() -> Self {
        Self(SIDES.map(Place::new))
    }

    /// Both beside a daemon of their own.
    pub(crate) fn live(setup: impl Fn(&Path) -> Setup) -> Self {
        Self(SIDES.map(|side| Place::live(side, &setup)))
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

    /// Both sides: ours, theirs.
    pub(crate) fn places(&self) -> [&Place; 2] {
        self.0.each_ref()
    }

    /// Does something on both sides at once: ours, theirs.
    pub(crate) fn each<T: Send>(&self, act: impl Fn(&Place) -> T + Sync) -> [T; 2] {
        std::thread::scope(|scope| {
            let theirs = scope.spawn(|| act(&self.0[1]));
            let ours = act(&self.0[0]);
            [ours, theirs.join().unwrap_or_else(|panic| std::panic::resume_unwind(panic))]
        })
    }

    /// Runs a tool on both sides; what differs, if something does.
    pub(crate) fn differ(&self, tool: &str, args: &[String], input: &str) -> Option<String> {
        let [ours, theirs] = self.each(|place| comparable(tool, place.run(tool, args, input)));
        let difference = difference(&ours, &theirs)?;
        let shown: Vec<String> = args.iter().map(|arg| format!("{arg:?}")).collect();
        Some(format!("{tool} {}\n{difference}", shown.join(" ")))
    }

    /// The same, where each line must be the reference's but for assertions, how
    /// files are escaped and stamped, and why a schema refuses.
    pub(crate) fn differ_exactly(&self, tool: &str, args: &[String]) -> Option<String> {
        self.differ_but(tool, args, str::to_owned)
    }

    /// The same, where of the output only a part is compared.
    pub(crate) fn differ_but(
        &self,
        tool: &str,
        args: &[String],
        part: impl Fn(&str) -> String,
    ) -> Option<String> {
        let [ours, theirs] = [&self.0[0], &self.0[1]].map(|place| {
            let did = exactly(place.run(tool, args, ""));
            Did { out: part(&did.out), ..did }
        });
        let difference = difference(&ours, &theirs)?;
        let shown: Vec<String> = args.iter().map(|arg| format!("{arg:?}")).collect();
        Some(format!("{tool} {}\n{difference}", shown.join(" ")))
    }

    /// Runs a tool on both sides, which must come to the same.
    #[track_caller]
    pub(crate) fn same(&self, tool: &str, args: &[&str]) {
        let args: Vec<String> = args.iter().map(|arg| (*arg).to_string()).collect();
        if let Some(difference) = self.differ(tool, &args, "") {
            panic!("{difference}");
        }
    }
}

/// The first line of each thing that differs.
pub(crate) fn difference(ours: &Did, theirs: &Did) -> Option<String> {
    let mut told = String::new();
    if ours.code != theirs.code {
        told.push_str(&format!("    status ours {:?}, theirs {:?}\n", ours.code, theirs.code));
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
        told.push_str(&format!("    {what} {at} ours   {}\n", line(&ours)));
        told.push_str(&format!("    {what} {at} theirs {}\n", line(&theirs)));
    };
    compare("out", &ours.out, &theirs.out);
    compare("err", &ours.err, &theirs.err);
    let names = ours.files.keys().chain(theirs.files.keys());
    for name in names.collect::<std::collections::BTreeSet<_>>() {
        let text = |did: &Did| did.files.get(name).cloned().unwrap_or_default();
        compare(name, &text(ours), &text(theirs));
    }
    (!told.is_empty()).then_some(told)
}

/// The words of a line, as a shell takes them apart: with quotes.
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
