//! Generates the man pages and bash completions of a tree.
//!
//! Option lists come from the help of the tree's own programs and parameter lists from their OCF
//! metadata, so neither can differ from what the programs accept. [`verify`] checks the result.

mod completion;
mod help;
mod metadata;
mod roff;
pub(super) mod verify;

use std::fs;
use std::path::Path;
use std::process::Command;

use serde_json::Value;

use super::table::{Document, Help};
use super::{Inputs, within};
use crate::architecture;
use crate::run::{Failure, capture};
use help::OptionGroup;

/// The program that converts OCF metadata to JSON.
const METADATA_READER: &str = "metadata-json";

/// The directory of the page sources in the repository.
const SOURCES: &str = "packaging/man";

const OPTIONS: &str = "@OPTIONS@";
const PARAMETERS: &str = "@PARAMETERS@";

/// The text of the document at `path`. The programs must already be in `tree`.
///
/// # Errors
/// When a source is missing or has the wrong marker, or a program's output cannot be parsed.
pub(super) fn generate(
    document: Document,
    path: &str,
    tree: &Path,
    inputs: &Inputs<'_>,
) -> Result<String, Failure> {
    let page = |list: Option<(&str, String)>| {
        let source = format!("{SOURCES}/{}", file_name(path));
        let text = fs::read_to_string(inputs.root.join(&source)).map_err(Failure::from);
        let expanded = text.and_then(|text| expand(&roff::with_layout(&text), list));
        expanded.map_err(|why| Failure(format!("{source}: {why}")))
    };
    match document {
        Document::Page => page(None),
        Document::ProgramPage(help) => {
            page(Some((OPTIONS, roff::options(&read_help(tree, help)?))))
        }
        Document::ParameterPage { daemon } => {
            let options = read_metadata(tree, daemon, "metadata", inputs)?;
            page(Some((PARAMETERS, metadata::daemon_parameters(&options))))
        }
        Document::AgentPage { agent } => {
            let described = read_metadata(tree, agent, "meta-data", inputs)?;
            Ok(roff::with_layout(&metadata::agent_page(file_name(agent), &described)))
        }
        Document::Completion(help) => {
            Ok(completion::script(file_name(help.program), &read_help(tree, help)?))
        }
    }
}

/// Replaces the marker line of a page source with its list. No other marker may be present.
fn expand(source: &str, list: Option<(&str, String)>) -> Result<String, Failure> {
    let page = match list {
        Some((marker, text)) => {
            let (before, after) = source
                .split_once(&format!("\n{marker}\n"))
                .ok_or_else(|| Failure(format!("no line consists of {marker}")))?;
            format!("{before}\n{text}{after}")
        }
        None => source.to_owned(),
    };
    match [OPTIONS, PARAMETERS].into_iter().find(|marker| page.contains(*marker)) {
        Some(marker) => Err(Failure(format!("{marker} is left unexpanded"))),
        None => Ok(page),
    }
}

fn read_help(tree: &Path, Help { program, flag }: Help) -> Result<Vec<OptionGroup>, Failure> {
    let text = capture(installed_program(tree, program).arg(flag))?;
    help::parse(&text).map_err(|why| Failure(format!("`{} {flag}`: {why}", file_name(program))))
}

fn read_metadata(
    tree: &Path,
    program: &str,
    action: &str,
    inputs: &Inputs<'_>,
) -> Result<Value, Failure> {
    let xml = inputs.generated.join(format!("{}.xml", file_name(program)));
    fs::write(&xml, capture(installed_program(tree, program).arg(action))?)?;
    let json = capture(architecture::command(&inputs.built.join(METADATA_READER)).arg(&xml))?;
    serde_json::from_str(&json)
        .map_err(|error| Failure(format!("{METADATA_READER} printed invalid JSON: {error}")))
}

/// A program of the tree, set up so that its output does not depend on the tree's location.
fn installed_program(tree: &Path, program: &str) -> Command {
    let mut command = isolated(&within(tree, program));
    // Agents exit if this directory is missing, as it is on a machine without cluster packages.
    command.env("OCF_ROOT", within(tree, "/usr/lib/ocf"));
    command
}

/// A command that inherits nothing from the user's environment.
fn isolated(program: &Path) -> Command {
    let mut command = architecture::command(program);
    command.env_clear().env("PATH", "/usr/bin:/bin").env("LC_ALL", "C.UTF-8");
    command
}

fn file_name(path: &str) -> &str {
    path.rsplit('/').next().unwrap_or(path)
}

#[cfg(test)]
mod tests;
