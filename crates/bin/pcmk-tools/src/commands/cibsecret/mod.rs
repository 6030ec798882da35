//! `cibsecret`: values of resource parameters that do not stand in the CIB but in
//! files of each node.
//!
//! In the CIB such a parameter has the value `lrm://`; its true one is a line in
//! a file that root alone can read, beside its digest. The files of all nodes
//! must be alike, so whatever changes one is sent to the others, by the first of
//! pssh, pdsh and ssh that is installed.
//!
//! The CIB is asked and changed by `crm_resource`; it gets a secret only when one
//! goes back to the CIB. Files, messages and exit statuses are those of the script
//! of Pacemaker 2.1.5. Unlike the script, this removes the files only when the CIB has stopped
//! referring to them. From feature set 3.20.5, or with an output option, the exit statuses are
//! those of Pacemaker 3.0.2.

mod console;
mod options;
mod peers;

use std::fs;
use std::io::{IsTerminal, Write};
use std::os::unix::fs::{DirBuilderExt, OpenOptionsExt};
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

use ha_xml::digest::md5_hex;
use nix::sys::stat::{Mode, umask};
use pcmk_types::codes::ExitCode;

use crate::common;
use crate::output::Output;
use crate::print::{print, print_error};

use console::Console;
use peers::Remote;

const FOLDER: &str = "/var/lib/pacemaker/lrm/secrets";
/// What stands in the CIB instead of a secret.
const MAGIC: &str = "lrm://";

/// The tool has ended: its status, and why.
struct End {
    code: ExitCode,
    why: String,
}

impl End {
    fn new(code: ExitCode, why: impl Into<String>) -> Self {
        Self { code, why: why.into() }
    }
}

/// Why a command has not succeeded.
enum Failed {
    /// It says so itself.
    Told(End),
    /// With the status of something that it called.
    Status(i32),
}

impl From<End> for Failed {
    fn from(end: End) -> Self {
        Self::Told(end)
    }
}

type Done = Result<(), Failed>;

pub(crate) fn run(called: &str, args: &[String]) -> ExitCode {
    let line = options::read(args);
    if line.options.has("help") || line.options.has("help-all") {
        print(&options::help());
        return ExitCode::OK;
    }
    let (format, target) = (line.options.value("output-as"), line.options.value("output-to"));
    // `get` writes a secret to the output file.
    umask(Mode::from_bits_truncate(0o077));
    let mut output = match Output::open(format, target, common::request(called, &line.shown)) {
        Ok(output) => output,
        Err(why) => {
            print_error(&format!("cibsecret: {why}\n"));
            return ExitCode::ERROR;
        }
    };
    output.use_newest_api();
    if line.options.has("version") {
        common::report_version(&mut output);
        return output.finish(ExitCode::OK);
    }
    let is_script = format.or(target).is_none()
        && !crate::cib_source::feature_set("cibsecret").has_tools_of_3_0_2();
    if !line.is_valid && is_script {
        print(&options::help());
        return if line.words.is_empty() { ExitCode::USAGE } else { ExitCode::ERROR };
    } else if !line.is_valid {
        output.error(&options::help());
        return output.finish(ExitCode::USAGE);
    }
    let console = Console::new(output, is_script);
    let word = |at: usize| line.words.get(at).map(String::as_str);
    let [command, rsc, parameter] = [0, 1, 2].map(|at| word(at).unwrap_or_default());
    let alone = line.options.has("no-cib");
    let result = check_environment(is_script).map_err(Failed::from).and_then(|remote| {
        Secret { alone, rsc, parameter, remote, console: &console }.perform(command, word(3))
    });
    console.finish(command, result)
}

fn check_environment(needs_controller: bool) -> Result<Remote, End> {
    let Some(remote) = Remote::installed() else {
        let why = "please install pssh, pdsh, or ssh to run cibsecret";
        return Err(End::new(ExitCode::NOT_INSTALLED, why));
    };
    if needs_controller && !controller_runs() {
        let why = "pacemaker not running? cibsecret needs pacemaker";
        return Err(End::new(ExitCode::UNAVAILABLE, why));
    }
    Ok(remote)
}

/// Whether the controller runs, by the command lines of all processes.
fn controller_runs() -> bool {
    let processes = fs::read_dir("/proc").into_iter().flatten().flatten();
    processes.map(|entry| entry.path().join("cmdline")).any(|path| {
        let line = fs::read(path).unwrap_or_default();
        line.windows(CONTROLLER.len()).any(|part| part == CONTROLLER)
    })
}

const CONTROLLER: &[u8] = b"pacemaker-controld";

/// A program that is found in `PATH`.
fn find_program(name: &str) -> Option<PathBuf> {
    let path = std::env::var_os("PATH")?;
    std::env::split_paths(&path).map(|folder| folder.join(name)).find(|file| file.is_file())
}

/// A parameter that is, or is to be, a secret.
struct Secret<'a> {
    /// The CIB is left alone.
    alone: bool,
    rsc: &'a str,
    parameter: &'a str,
    remote: Remote,
    console: &'a Console,
}

impl Secret<'_> {
    fn perform(&self, command: &str, value: Option<&str>) -> Done {
        match command {
            "set" => match value {
                Some(value) => self.set(value),
                None => self.set(&asked_for()),
            },
            "get" => self.get(),
            "check" => self.check(),
            "stash" => self.stash(),
            "unstash" => self.unstash(),
            "delete" => self.delete(),
            _ => self.remote.sync_all(self.console, Path::new(FOLDER)),
        }
    }

    fn file(&self) -> PathBuf {
        Path::new(FOLDER).join(self.rsc).join(self.parameter)
    }

    /// The file of the digest.
    fn digest_file(&self) -> PathBuf {
        Path::new(FOLDER).join(self.rsc).join(format!("{}.sign", self.parameter))
    }

    fn set(&self, value: &str) -> Done {
        self.check_names()?;
        self.check_resource()?;
        let current = self.in_cib();
        if !self.alone && !current.is_empty() && current != MAGIC && current != value {
            let (rsc, parameter) = (self.rsc, self.parameter);
            let why = format!(
                "CIB value <{current}> different for {rsc} parameter {parameter}; please delete it \
                 first"
            );
            return Err(End::new(ExitCode::CONFIG, why).into());
        }
        self.keep(value)?;
        self.set_in_cib(MAGIC)
    }

    fn get(&self) -> Done {
        self.check()?;
        self.console.value(&fs::read_to_string(self.file()).unwrap_or_default());
        Ok(())
    }

    fn check(&self) -> Done {
        self.check_names()?;
        self.check_resource()?;
        let of = format!("resource {} parameter {}", self.rsc, self.parameter);
        if !self.is_secret(&self.in_cib()) {
            let why = format!("{of} not set as secret, nothing to check");
            return Err(End::new(ExitCode::CONFIG, why).into());
        }
        let digest = fs::read_to_string(self.digest_file()).unwrap_or_default();
        let digest = digest.trim_end_matches('\n');
        if digest.is_empty() {
            let code = if self.console.is_script { ExitCode::OSFILE } else { ExitCode::NOSUCH };
            return Err(End::new(code, format!("no MD5 hash for {of}")).into());
        }
        if md5_hex(&self.kept()) != *digest {
            return Err(End::new(ExitCode::DIGEST, format!("MD5 hash mismatch for {of}")).into());
        }
        Ok(())
    }

    fn stash(&self) -> Done {
        if self.alone {
            let why = "no access to Pacemaker, stash not supported";
            return Err(End::new(ExitCode::USAGE, why).into());
        }
        self.check_names()?;
        self.check_resource()?;
        let of = format!("resource {} parameter {}", self.rsc, self.parameter);
        let current = self.in_cib();
        if current.is_empty() {
            return Err(End::new(ExitCode::NOSUCH, format!("nothing to stash for {of}")).into());
        }
        if self.is_secret(&current) {
            let why = format!("{of} already set as secret, nothing to stash");
            return Err(End::new(ExitCode::EXISTS, why).into());
        }
        self.set(&current)
    }

    fn unstash(&self) -> Done {
        if self.alone {
            let why = "no access to Pacemaker, unstash not supported";
            return Err(End::new(ExitCode::USAGE, why).into());
        }
        self.check_names()?;
        let of = format!("resource {} parameter {}", self.rsc, self.parameter);
        let bytes = self.kept();
        let kept = ha_xml::escape_controls(&String::from_utf8_lossy(&bytes));
        if kept.is_empty() {
            return Err(End::new(ExitCode::NOSUCH, format!("nothing to unstash for {of}")).into());
        }
        self.check_resource()?;
        if kept.as_bytes() != bytes.as_slice() {
            let why = format!(
                "cannot unstash {of}: the CIB cannot hold control characters or invalid UTF-8"
            );
            return Err(End::new(ExitCode::DATAERR, why).into());
        }
        if !self.is_secret(&self.in_cib()) {
            self.console.warn(&format!(
                "{of} not set as secret, but we have local value so proceeding anyway"
            ));
        }
        // The files hold the only copy of the value until the CIB has it.
        self.set_in_cib(&kept)?;
        self.forget(false)
    }

    fn delete(&self) -> Done {
        self.check_names()?;
        self.check_resource()?;
        // A placeholder without its file would make the resource's actions fail.
        if !self.alone {
            self.console.status(crm_resource(&["-r", self.rsc, "-d", self.parameter]))?;
        }
        self.forget(true)
    }

    /// A name is a name of a file here: it must stay below the folder.
    fn check_names(&self) -> Result<(), End> {
        for name in [self.rsc, self.parameter] {
            if name.is_empty() || name == "." || name == ".." || name.contains(['/', '\0']) {
                let why = format!("'{name}' is not a valid resource or parameter name");
                return Err(End::new(ExitCode::USAGE, why));
            }
        }
        Ok(())
    }

    fn check_resource(&self) -> Result<(), End> {
        if self.alone {
            return Ok(());
        }
        let output = crm_resource(&["-r", self.rsc, "-W"]).output();
        let output = output.map_err(|why| End::new(ExitCode::NOSUCH, why.to_string()))?;
        if output.status.success() {
            return Ok(());
        }
        let said = [output.stdout, output.stderr].concat();
        let said = String::from_utf8_lossy(&said).trim_end_matches('\n').to_owned();
        Err(End::new(ExitCode::NOSUCH, said))
    }

    /// Assumed where nobody can be asked.
    fn is_secret(&self, value: &str) -> bool {
        self.alone || value == MAGIC
    }

    /// The parameter's value in the CIB; empty where it has none.
    fn in_cib(&self) -> String {
        if self.alone {
            return String::new();
        }
        let mut command = crm_resource(&["-r", self.rsc, "-g", self.parameter]);
        let output = command.stderr(Stdio::null()).output();
        let text = output.map(|output| String::from_utf8_lossy(&output.stdout).into_owned());
        text.unwrap_or_default().trim_end_matches('\n').to_owned()
    }

    fn set_in_cib(&self, value: &str) -> Done {
        if self.alone {
            return Ok(());
        }
        let mut command = crm_resource(&["-r", self.rsc, "-p", self.parameter, "-v", value]);
        command.stderr(Stdio::null());
        self.console.status(command)
    }

    /// What the file holds, without line ends at its end.
    fn kept(&self) -> Vec<u8> {
        let mut bytes = fs::read(self.file()).unwrap_or_default();
        while bytes.last() == Some(&b'\n') {
            bytes.pop();
        }
        bytes
    }

    /// Writes the files, and sends them to the other nodes.
    fn keep(&self, value: &str) -> Done {
        let written = fs::DirBuilder::new()
            .recursive(true)
            .mode(0o700)
            .create(Path::new(FOLDER).join(self.rsc))
            .and_then(|()| self.replace_files(value));
        if let Err(why) = written {
            print_error(&format!("cibsecret: {}: {why}\n", self.file().display()));
            return Err(Failed::Status(1));
        }
        self.remote.sync_one(self.console, &self.file(), false)
    }

    /// Writes both files under temporary names first, so that a full disk leaves the old secret.
    fn replace_files(&self, value: &str) -> std::io::Result<()> {
        let temporary = |suffix: &str| {
            Path::new(FOLDER).join(self.rsc).join(format!(".new-{}{suffix}", std::process::id()))
        };
        let (secret, digest) = (temporary(""), temporary(".sign"));
        let replaced = write(&secret, value)
            .and_then(|()| write(&digest, &md5_hex(value.as_bytes())))
            .and_then(|()| fs::rename(&secret, self.file()))
            .and_then(|()| fs::rename(&digest, self.digest_file()));
        if replaced.is_err() {
            // The caller reports the first error, and these files may not exist.
            let _ = fs::remove_file(&secret);
            let _ = fs::remove_file(&digest);
        }
        replaced
    }

    /// Removes the files, here and on the other nodes; as a deletion or as part of
    /// something else, which is told in other words.
    fn forget(&self, is_deletion: bool) -> Done {
        for file in [self.file(), self.digest_file()] {
            match fs::remove_file(&file) {
                Err(why) if why.kind() != std::io::ErrorKind::NotFound => {
                    print_error(&format!("cibsecret: {}: {why}\n", file.display()));
                    return Err(Failed::Status(1));
                }
                _ => {}
            }
        }
        self.remote.sync_one(self.console, &self.file(), is_deletion)
    }
}

/// Writes a line into a file that only its owner can read.
fn write(path: &Path, line: &str) -> std::io::Result<()> {
    let mut file = fs::OpenOptions::new();
    let mut file = file.write(true).create(true).truncate(true).mode(0o600).open(path)?;
    file.write_all(format!("{line}\n").as_bytes())?;
    file.sync_all()
}

/// A value that is not on the command line.
fn asked_for() -> String {
    if std::io::stdin().is_terminal() {
        print_error("Enter value: ");
    }
    let mut line = String::new();
    let _ = std::io::stdin().read_line(&mut line);
    line.trim_matches([' ', '\t', '\n']).to_owned()
}

fn crm_resource(args: &[&str]) -> Command {
    let mut command = Command::new("crm_resource");
    command.args(args);
    command
}
