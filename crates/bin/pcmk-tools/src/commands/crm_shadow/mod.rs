//! `crm_shadow`: manages shadow CIBs, which are copies of the CIB on which changes can be tested
//! before they are committed to the cluster.
//!
//! Options, messages and exit statuses are those of Pacemaker 2.1.9.

mod diff;
mod error;
mod options;

use std::os::unix::process::CommandExt;
use std::path::PathBuf;
use std::process;

use ha_xml::patchset::{self, AttrOrder};
use ha_xml::{Document, Element, Form};
use pcmk_proto::cib::{Call, Operation};
use pcmk_types::codes::{ExitCode, LegacyCode};

use crate::cib_source::{CibLocation, CibSource, SHADOW_VARIABLE, keep_status, shadow_path};
use crate::output::{Format, Output};
use crate::{errno, input, schemas, tool};
use error::{NameMismatch, ShadowError};
use options::{Command, CrmShadowArgs};

const TOOL: &str = "crm_shadow";
const LEAVE_SHELL: &str = "Press Ctrl+D to exit the crm_shadow shell";

pub(crate) fn run(argv0: &str, arguments: &[String]) -> ExitCode {
    let args = match CrmShadowArgs::parse(argv0, arguments) {
        Ok(args) => args,
        Err(code) => return code,
    };
    let mut output =
        match tool::open_output(TOOL, &args.output, tool::command_line(argv0, arguments)) {
            Ok(output) => output,
            Err(code) => return code,
        };
    let code = execute(&args, &mut output).unwrap_or_else(|error| {
        output.error(&format!("{TOOL}: {error}"));
        error.exit_code()
    });
    output.finish(code)
}

fn execute(args: &CrmShadowArgs, output: &mut Output) -> Result<ExitCode, ShadowError> {
    let command = args.command.ok_or(ShadowError::NoCommand)?;
    let name = args.shadow.as_deref().ok_or(ShadowError::NoActiveShadow)?;
    let mut shadow = Shadow { args, command, name, file: shadow_path(name), output };
    shadow.check_force()?;
    match command {
        Command::Which => shadow.print(&format!("{name}\n"), shadow.element()),
        Command::File => {
            let file = shadow.file.display().to_string();
            shadow.print(&format!("{file}\n"), shadow.element().with("file", file));
        }
        Command::Display => {
            let text = shadow.read()?.to_text(Form::FORMATTED);
            shadow.print(&text, shadow.element().child(Element::new("content").cdata(&text)));
        }
        Command::Diff => return shadow.diff(),
        Command::Edit => return shadow.edit(),
        Command::Create | Command::Reset => shadow.copy_from_cluster()?,
        Command::CreateEmpty => shadow.create_empty()?,
        Command::Commit => shadow.commit()?,
        Command::Delete => shadow.delete()?,
        Command::Switch => {
            shadow.check_file()?;
            shadow.activate()?;
        }
    }
    Ok(ExitCode::OK)
}

/// Opens the CIB that the other tools would use without a shadow: the cluster's, or `CIB_file`.
fn open_cluster_cib() -> Result<CibSource, ShadowError> {
    CibSource::open_at(&CibLocation::without_shadow(), TOOL).map_err(ShadowError::Connect)
}

/// A command in progress on one shadow CIB.
struct Shadow<'a> {
    args: &'a CrmShadowArgs,
    command: Command,
    name: &'a str,
    file: PathBuf,
    output: &'a mut Output,
}

impl Shadow<'_> {
    /// Refuses a destructive command without `--force`.
    fn check_force(&self) -> Result<(), ShadowError> {
        let other = std::env::var(SHADOW_VARIABLE).ok().filter(|active| active != self.name);
        let mismatch = other.map(|active| NameMismatch { name: self.name.to_owned(), active });
        match (self.command, mismatch) {
            _ if self.args.force => Ok(()),
            (Command::Commit, mismatch) => Err(ShadowError::CommitNeedsForce(mismatch)),
            (Command::Delete, mismatch) => Err(ShadowError::DeleteNeedsForce(mismatch)),
            (Command::Reset, Some(mismatch)) => Err(ShadowError::ResetNeedsForce { mismatch }),
            _ => Ok(()),
        }
    }

    /// The file must not exist for a command that creates it, and must exist for any other. With
    /// `--force`, a command that writes the whole file accepts both.
    fn check_file(&self) -> Result<(), ShadowError> {
        let is_new = matches!(self.command, Command::Create | Command::CreateEmpty);
        let name = self.name.to_owned();
        match std::fs::metadata(&self.file) {
            _ if self.args.force && (is_new || self.command == Command::Reset) => Ok(()),
            Ok(_) if is_new => Err(ShadowError::AlreadyExists { name }),
            Err(error) if !is_new => {
                Err(ShadowError::Access { name, code: errno::from_io(&error) })
            }
            _ => Ok(()),
        }
    }

    fn delete(&mut self) -> Result<(), ShadowError> {
        match std::fs::remove_file(&self.file) {
            Err(error) if error.kind() != std::io::ErrorKind::NotFound => {
                Err(ShadowError::Remove {
                    name: self.name.to_owned(),
                    code: errno::from_io(&error),
                })
            }
            Ok(()) | Err(_) => {
                self.print_how_to_deactivate();
                Ok(())
            }
        }
    }

    fn create_empty(&mut self) -> Result<(), ShadowError> {
        self.check_file()?;
        let empty = schemas::empty_cib(0, self.args.schema.as_deref());
        let empty = empty.map_err(ShadowError::InvalidSchemaName)?;
        let schema = empty.root().attr("validate-with").unwrap_or_default();
        self.output.line(&format!("Created new {schema} configuration"));
        self.write_and_activate(&empty)
    }

    fn copy_from_cluster(&mut self) -> Result<(), ShadowError> {
        self.check_file()?;
        self.write_and_activate(&self.query_cluster()?)
    }

    fn write_and_activate(&mut self, cib: &Document) -> Result<(), ShadowError> {
        crate::cib_source::save(self.file.as_ref(), cib).map_err(|error| {
            let (name, code) = (self.name.to_owned(), errno::from_io(&error));
            match self.command {
                Command::Reset => ShadowError::Reset { name, code },
                _ => ShadowError::Create { name, code },
            }
        })?;
        self.activate()
    }

    fn query_cluster(&self) -> Result<Document, ShadowError> {
        let reply =
            open_cluster_cib()?.call(Call::new(Operation::Query).with(self.args.call_options));
        match (reply.code, reply.into_output()) {
            (LegacyCode(0), Some(output)) => Ok(output),
            (code, _) => Err(ShadowError::Query(code)),
        }
    }

    fn read(&self) -> Result<Document, ShadowError> {
        self.check_file()?;
        input::read_file(&self.file)
            .map_err(|source| ShadowError::Parse { file: self.file.clone(), source })
    }

    /// As with diff(1), the exit status is 1 if the shadow CIB differs from the cluster's.
    fn diff(&mut self) -> Result<ExitCode, ShadowError> {
        let new = self.read()?;
        let old = self.query_cluster()?;
        let Some(patch) = patchset::diff(&old, &new, AttrOrder::Significant) else {
            self.print("", self.element());
            return Ok(ExitCode::OK);
        };
        let element = Element::new("xml-patchset").cdata(&patch.to_text(Form::FORMATTED));
        self.print(&diff::describe(patch.root(), "  "), self.element().child(element));
        Ok(ExitCode::ERROR)
    }

    fn commit(&mut self) -> Result<(), ShadowError> {
        let mut shadow = self.read()?;
        let failed = |code| ShadowError::Commit { name: self.name.to_owned(), code };
        let mut cib = open_cluster_cib()?;
        let mut call = Call::new(Operation::Replace).with(self.args.call_options);
        if self.args.all {
            keep_status(TOOL, &mut cib, &mut shadow, self.output)
                .map_err(|_| failed(errno::EINVAL.legacy()))?;
            call.data = Some(shadow.root());
        } else {
            call.section = Some("configuration");
            call.data = shadow.root().child("configuration");
        }
        let result = match cib.call(call).code {
            LegacyCode(0) => cib.finish(),
            code => Err(code),
        };
        result.map_err(failed)
    }

    /// Replaces this process with the editor, so it returns only on failure.
    fn edit(&self) -> Result<ExitCode, ShadowError> {
        self.check_file()?;
        let editor = std::env::var("EDITOR").map_err(|_| ShadowError::NoEditor)?;
        let error = process::Command::new(&editor).arg0("--").arg(&self.file).exec();
        Err(ShadowError::Editor { editor, file: self.file.clone(), code: errno::from_io(&error) })
    }

    /// Replaces this process with a shell that uses the shadow CIB. With `--batch`, without `SHELL`
    /// or with output other than text, it prints how to activate the shadow CIB instead.
    fn activate(&mut self) -> Result<(), ShadowError> {
        if self.is_active() && self.is_in_own_shell() {
            return Ok(());
        }
        let name = self.name;
        let is_interactive = !self.args.batch && self.output.format() == Format::Text;
        if let Some(shell) = std::env::var("SHELL").ok().filter(|_| is_interactive) {
            self.output.line("Setting up shadow instance");
            self.instruct(LEAVE_SHELL);
            let mut program = process::Command::new(&shell);
            // The user's startup files would replace the prompt.
            if shell.contains("bash") {
                program.args(["--norc", "--noprofile"]);
            }
            let error = program.env("PS1", self.prompt()).env(SHADOW_VARIABLE, name).exec();
            return Err(ShadowError::Shell { shell, code: errno::from_io(&error) });
        }
        let purpose = match self.command {
            Command::Switch => "To switch to the named shadow instance",
            _ => "A new shadow instance was created. To begin using it",
        };
        self.instruct(&format!(
            "{purpose}, enter the following into your shell:\n\texport CIB_shadow={name}"
        ));
        Ok(())
    }

    fn print_how_to_deactivate(&mut self) {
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
        std::env::var(SHADOW_VARIABLE).is_ok_and(|active| active == self.name)
    }

    /// Whether the tool runs in a shell that [`Shadow::activate`] started, as its prompt shows.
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
        self.print(&format!("{text}\n"), Element::new("instruction").text(text));
    }

    fn print(&mut self, text: &str, element: Element) {
        self.output.text(text);
        self.output.element(element);
    }
}
