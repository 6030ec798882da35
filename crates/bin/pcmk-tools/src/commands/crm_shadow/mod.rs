//! `crm_shadow`: copies of the configuration to try things on.
//!
//! Options, messages and exit statuses are those of Pacemaker 2.1.9.

mod diff;

use std::os::unix::process::CommandExt;
use std::path::PathBuf;
use std::process::Command;

use cli_help::{Getopt, Opt};
use ha_xml::patchset::{self, AttrOrder};
use ha_xml::{Document, Form};
use pcmk_proto::cib::{Call, CallOptions};
use pcmk_types::codes::{ExitCode, LegacyCode, ReturnCode};

use crate::cib_source::{ACTIVE, CibSource, Place, shadow_path};
use crate::output::{Format, Output};
use crate::print::{print, print_error};
use crate::{common, input, schemas};
use ha_xml::Element;

const GENERAL: &[Opt] = &[
    Opt::new("help", '?', "Print this help"),
    Opt::new("version", '$', "Print the version"),
    Opt::new("verbose", 'V', "Accepted for compatibility; has no effect"),
];

const ACTIVE_COMMANDS: &[Opt] = &[
    Opt::new("which", 'w', "Print the name of the active shadow CIB"),
    Opt::new("display", 'p', "Print the contents of the active shadow CIB"),
    Opt::new("edit", 'E', "Open the active shadow CIB in $EDITOR"),
    Opt::new("diff", 'd', "Show how the active shadow CIB differs from the cluster's CIB"),
    Opt::new("file", 'F', "Print the path of the active shadow CIB's file"),
];

const NAMED_COMMANDS: &[Opt] = &[
    Opt::new(
        "create",
        'c',
        "Copy the cluster's CIB to a new shadow CIB and start a shell that uses it",
    )
    .takes("NAME"),
    Opt::new("create-empty", 'e', "Create an empty shadow CIB and start a shell that uses it")
        .takes("NAME"),
    Opt::new(
        "commit",
        'C',
        "Replace the cluster's configuration with that of a shadow CIB (requires --force)",
    )
    .takes("NAME"),
    Opt::new("delete", 'D', "Delete a shadow CIB (requires --force)").takes("NAME"),
    Opt::new(
        "reset",
        'r',
        "Overwrite a shadow CIB with the cluster's CIB and start a shell that uses it",
    )
    .takes("NAME"),
    Opt::new("switch", 's', "Start a shell that uses an existing shadow CIB").takes("NAME"),
];

const MODIFIERS: &[Opt] = &[
    Opt::new("force", 'f', "Confirm --commit or --delete, or allow overwriting a shadow CIB"),
    Opt::new(
        "batch",
        'b',
        "Print the command that activates the shadow CIB instead of starting a shell",
    ),
    Opt::new("all", 'a', "With --commit, replace the whole CIB, including the status section"),
    Opt::new(
        "validate-with",
        'v',
        "With --create-empty, the schema to use (default: the newest installed)",
    )
    .takes("SCHEMA"),
];

const OUTPUT: &[Opt] = &[
    Opt::long_only("output-as", "Set the output format: text (default), xml or none")
        .takes("FORMAT"),
    Opt::long_only("output-to", "Write the output to this file (default: -, standard output)")
        .takes("FILE"),
];

const GROUPS: [(&str, &[Opt]); 5] = [
    ("General Options", GENERAL),
    ("Commands for the Active Shadow CIB", ACTIVE_COMMANDS),
    ("Commands for a Named Shadow CIB", NAMED_COMMANDS),
    ("Command Modifiers", MODIFIERS),
    ("Output Options", OUTPUT),
];

const LEAVE_SHELL: &str = "Press Ctrl+D to exit the crm_shadow shell";

/// What is to be done.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Action {
    Which,
    Display,
    Edit,
    Diff,
    File,
    Create,
    CreateEmpty,
    Commit,
    Delete,
    Reset,
    Switch,
}

impl Action {
    fn named(option: &str) -> Option<Self> {
        Some(match option {
            "which" => Self::Which,
            "display" => Self::Display,
            "edit" => Self::Edit,
            "diff" => Self::Diff,
            "file" => Self::File,
            "create" => Self::Create,
            "create-empty" => Self::CreateEmpty,
            "commit" => Self::Commit,
            "delete" => Self::Delete,
            "reset" => Self::Reset,
            "switch" => Self::Switch,
            _ => return None,
        })
    }

    /// It is about the copy that the environment names.
    fn is_of_active(self) -> bool {
        matches!(self, Self::Which | Self::Display | Self::Edit | Self::Diff | Self::File)
    }
}

/// The command line.
#[derive(Clone, Debug, Default)]
struct Asked {
    action: Option<Action>,
    shadow: Option<String>,
    validation: Option<String>,
    format: Option<String>,
    destination: Option<String>,
    all: bool,
    force: bool,
    batch: bool,
    options: CallOptions,
}

/// The exit status, and what is said with it.
type Failure = (ExitCode, String);

pub(crate) fn run(called: &str, args: &[String]) -> ExitCode {
    let asked = match read(called, args) {
        Ok(asked) => asked,
        Err(code) => return code,
    };
    let request = common::request(called, args);
    match Output::open(asked.format.as_deref(), asked.destination.as_deref(), request) {
        Ok(mut output) => {
            let code = act(&asked, &mut output).unwrap_or_else(|(code, why)| {
                output.error(&format!("crm_shadow: {why}"));
                code
            });
            output.finish(code)
        }
        Err(why) => {
            print_error(&format!("crm_shadow: {why}\n"));
            ExitCode::ERROR
        }
    }
}

fn read(called: &str, args: &[String]) -> Result<Asked, ExitCode> {
    if args.is_empty() {
        return Err(usage());
    }
    // Later releases have --help-all, and a --help-GROUP for each group of options.
    if args[0].starts_with("--help-") {
        print(&help());
        return Err(ExitCode::OK);
    }
    let mut getopt = Getopt::from_text(&GROUPS.map(|(_, options)| options), args);
    let mut asked = Asked { options: CallOptions::SYNC_CALL, ..Asked::default() };
    for found in &mut getopt {
        let found = found.map_err(|error| {
            print_error(&format!("{called}: {error}\n"));
            usage()
        })?;
        match found.opt.long {
            "help" if found.is_letter => return Err(usage()),
            "help" => {
                print(&help());
                return Err(ExitCode::OK);
            }
            "version" => {
                print(&common::version_text());
                return Err(ExitCode::OK);
            }
            name => asked.option(name, found.text()),
        }
    }
    let operands = getopt.text_operands();
    if !operands.is_empty() {
        print(&format!("non-option ARGV-elements: {} \n", operands.join(" ")));
        return Err(usage());
    }
    Ok(asked)
}

impl Asked {
    fn option(&mut self, name: &'static str, value: Option<String>) {
        match name {
            "all" => self.all = true,
            "batch" => self.batch = true,
            "validate-with" => self.validation = value,
            "output-as" => self.format = value,
            "output-to" => self.destination = value,
            "verbose" => self.options = self.options.with(CallOptions::VERBOSE),
            "force" => {
                self.force = true;
                self.options = self.options.with(CallOptions::QUORUM_OVERRIDE);
            }
            _ => {
                self.action = Action::named(name);
                let is_of_active = self.action.is_some_and(Action::is_of_active);
                self.shadow = if is_of_active { std::env::var(ACTIVE).ok() } else { value };
            }
        }
    }
}

fn usage() -> ExitCode {
    print_error(&help());
    ExitCode::USAGE
}

fn help() -> String {
    let options = GROUPS.map(|(title, options)| cli_help::section(title, options)).concat();
    format!(
        "crm_shadow - test configuration changes on a copy of the CIB\n\
         Usage: crm_shadow COMMAND [OPTION...]\n{options}"
    )
}

/// The last line of a refusal that `--force` overrides.
fn force_hint(endangered: &str) -> String {
    format!(
        "To prevent accidental destruction of the {endangered}, the --force flag is required in \
         order to proceed."
    )
}

fn act(asked: &Asked, output: &mut Output) -> Result<ExitCode, Failure> {
    let no_command = || format!("Must specify a query or command option\n\n{}", help());
    let action = asked.action.ok_or_else(|| (ExitCode::USAGE, no_command()))?;
    let no_instance = || (ExitCode::NOSUCH, "No active shadow configuration defined".to_owned());
    let name = asked.shadow.as_deref().ok_or_else(no_instance)?;
    let mut shadow = Shadow { asked, action, name, file: shadow_path(name), output };
    shadow.check_force()?;
    match action {
        Action::Which => shadow.show(&format!("{name}\n"), shadow.element()),
        Action::File => {
            let file = shadow.file.display().to_string();
            shadow.show(&format!("{file}\n"), shadow.element().with("file", file));
        }
        Action::Display => {
            let text = shadow.document()?.to_text(Form::FORMATTED);
            shadow.show(&text, shadow.element().child(Element::new("content").cdata(&text)));
        }
        Action::Diff => return shadow.diff(),
        Action::Edit => return shadow.edit(),
        Action::Create | Action::Reset => shadow.copy()?,
        Action::CreateEmpty => shadow.create_empty()?,
        Action::Commit => shadow.commit()?,
        Action::Delete => shadow.delete()?,
        Action::Switch => {
            shadow.check_file()?;
            shadow.set_up()?;
        }
    }
    Ok(ExitCode::OK)
}

fn cluster() -> Result<CibSource, Failure> {
    CibSource::at(&Place::without_shadow(), "crm_shadow")
        .map_err(|code| refused("Could not connect to CIB", code))
}

/// The copy that a command is about.
struct Shadow<'a> {
    asked: &'a Asked,
    action: Action,
    name: &'a str,
    file: PathBuf,
    output: &'a mut Output,
}

impl Shadow<'_> {
    fn check_force(&self) -> Result<(), Failure> {
        let Self { asked, action, name, .. } = *self;
        let other = std::env::var(ACTIVE).ok().filter(|active| active != name);
        let mismatch = other.map(|active| {
            format!(
                "supplied shadow instance ({name}) is not the same as the active one ({active})."
            )
        });
        let also = mismatch.as_ref().map(|it| format!("\nAdditionally, the {it}"));
        let also = also.unwrap_or_default();
        let (reason, endangered) = match (action, mismatch) {
            _ if asked.force => return Ok(()),
            (Action::Commit, _) => (
                format!("The commit command overwrites the active cluster configuration.{also}"),
                "cluster",
            ),
            (Action::Delete, _) => (
                format!("The delete command removes the specified shadow file.{also}"),
                "shadow file",
            ),
            (Action::Reset, Some(mismatch)) => (format!("The {mismatch}"), "shadow file"),
            _ => return Ok(()),
        };
        Err((ExitCode::USAGE, format!("{reason}\n{}", force_hint(endangered))))
    }

    /// A new copy must not exist and any other must. With `--force`, a command that
    /// writes the whole file accepts both.
    fn check_file(&self) -> Result<(), Failure> {
        let is_new = matches!(self.action, Action::Create | Action::CreateEmpty);
        match std::fs::metadata(&self.file) {
            _ if self.asked.force && (is_new || self.action == Action::Reset) => Ok(()),
            Ok(_) if is_new => {
                let (name, hint) = (self.name, force_hint("shadow file"));
                let what = format!("A shadow instance '{name}' already exists.\n{hint}");
                Err((ExitCode::CANTCREAT, what))
            }
            Err(why) if !is_new => Err((ExitCode::NOSUCH, self.cannot("access", &why).1)),
            _ => Ok(()),
        }
    }

    fn delete(&mut self) -> Result<(), Failure> {
        match std::fs::remove_file(&self.file) {
            Err(why) if why.kind() != std::io::ErrorKind::NotFound => {
                Err(self.cannot("remove", &why))
            }
            Ok(()) | Err(_) => {
                self.tear_down();
                Ok(())
            }
        }
    }

    fn create_empty(&mut self) -> Result<(), Failure> {
        self.check_file()?;
        let empty = schemas::empty_cib(0, self.asked.validation.as_deref());
        let empty = empty.map_err(|why| (ExitCode::SOFTWARE, why.to_string()))?;
        let schema = empty.root().attr("validate-with").unwrap_or_default();
        self.output.line(&format!("Created new {schema} configuration"));
        self.write(&empty)
    }

    fn copy(&mut self) -> Result<(), Failure> {
        self.check_file()?;
        self.write(&self.query()?)
    }

    fn write(&mut self, cib: &Document) -> Result<(), Failure> {
        let verb = if self.action == Action::Reset { "reset the" } else { "create the" };
        let written = std::fs::write(&self.file, cib.to_text(Form::FORMATTED));
        written.map_err(|why| self.cannot(verb, &why))?;
        self.set_up()
    }

    fn query(&self) -> Result<Document, Failure> {
        let reply = cluster()?.call(Call { options: self.asked.options, ..Call::new("cib_query") });
        match (reply.code, reply.into_output()) {
            (LegacyCode(0), Some(output)) => Ok(output),
            (code, _) => Err(refused("Could not query the non-shadow CIB", code)),
        }
    }

    fn document(&self) -> Result<Document, Failure> {
        self.check_file()?;
        input::file(&self.file).map_err(|why| {
            let file = self.file.display();
            let what = format!("Could not parse XML from input file '{file}'\n{why}");
            (ReturnCode::NO_INPUT.exit(), what)
        })
    }

    /// Its status is that of diff(1).
    fn diff(&mut self) -> Result<ExitCode, Failure> {
        let new = self.document()?;
        let old = self.query()?;
        let Some(patch) = patchset::diff(&old, &new, AttrOrder::Significant) else {
            self.show("", self.element());
            return Ok(ExitCode::OK);
        };
        let element = Element::new("xml-patchset").cdata(&patch.to_text(Form::FORMATTED));
        self.show(&diff::described(patch.root(), "  "), self.element().child(element));
        Ok(ExitCode::ERROR)
    }

    fn commit(&self) -> Result<(), Failure> {
        let copy = self.document()?;
        let mut cib = cluster()?;
        let mut call = Call { options: self.asked.options, ..Call::new("cib_replace") };
        if self.asked.all {
            call.data = Some(copy.root());
        } else {
            call.section = Some("configuration");
            call.data = copy.root().child("configuration");
        }
        let done = match cib.call(call).code {
            LegacyCode(0) => cib.finish(),
            code => Err(code),
        };
        let what = format!("Could not commit shadow instance '{}' to the CIB", self.name);
        done.map_err(|code| refused(&what, code))
    }

    fn edit(&self) -> Result<ExitCode, Failure> {
        self.check_file()?;
        let Ok(editor) = std::env::var("EDITOR") else {
            return Err((ExitCode::NOT_CONFIGURED, "No value for EDITOR defined".into()));
        };
        let why = Command::new(&editor).arg0("--").arg(&self.file).exec();
        let (file, why) = (self.file.display(), of_system(&why).text());
        Err((ExitCode::OSFILE, format!("Could not invoke EDITOR ({editor} {file}): {why}")))
    }

    /// Becomes a shell that uses the copy, or says how another one will.
    fn set_up(&mut self) -> Result<(), Failure> {
        if self.is_active() && self.is_in_own_shell() {
            return Ok(());
        }
        let name = self.name;
        let is_for_people = !self.asked.batch && self.output.format() == Format::Text;
        if let Some(shell) = std::env::var("SHELL").ok().filter(|_| is_for_people) {
            self.output.line("Setting up shadow instance");
            self.instruct(LEAVE_SHELL);
            let mut command = Command::new(&shell);
            if shell.contains("bash") {
                command.args(["--norc", "--noprofile"]);
            }
            let code = of_system(&command.env("PS1", self.prompt()).env(ACTIVE, name).exec());
            return Err((
                code.exit(),
                format!("Failed to launch shell '{shell}': {}", code.text()),
            ));
        }
        let purpose = match self.action {
            Action::Switch => "To switch to the named shadow instance",
            _ => "A new shadow instance was created. To begin using it",
        };
        self.instruct(&format!(
            "{purpose}, enter the following into your shell:\n\texport CIB_shadow={name}"
        ));
        Ok(())
    }

    fn tear_down(&mut self) {
        match (self.is_active(), self.is_in_own_shell()) {
            (false, _) => {}
            (true, true) => self.instruct(LEAVE_SHELL),
            (true, false) => self.instruct(
                "Remember to unset the CIB_shadow variable by entering the following into your \
                 shell:\n\tunset CIB_shadow",
            ),
        }
    }

    fn is_active(&self) -> bool {
        std::env::var(ACTIVE).is_ok_and(|active| active == self.name)
    }

    fn is_in_own_shell(&self) -> bool {
        std::env::var("PS1").is_ok_and(|prompt| prompt == self.prompt())
    }

    fn prompt(&self) -> String {
        format!("shadow[{}] # ", self.name.chars().take(40).collect::<String>())
    }

    fn element(&self) -> Element {
        Element::new("shadow").with("instance", self.name)
    }

    fn instruct(&mut self, text: &str) {
        self.show(&format!("{text}\n"), Element::new("instruction").text(text));
    }

    fn show(&mut self, text: &str, element: Element) {
        self.output.text(text);
        self.output.element(element);
    }

    fn cannot(&self, verb: &str, why: &std::io::Error) -> Failure {
        let code = of_system(why);
        (code.exit(), format!("Could not {verb} shadow instance '{}': {}", self.name, code.text()))
    }
}

fn refused(what: &str, code: LegacyCode) -> Failure {
    (code.modern().exit(), format!("{what}: {}", code.text()))
}

fn of_system(why: &std::io::Error) -> ReturnCode {
    ReturnCode(why.raw_os_error().unwrap_or_default())
}
