//! Writes the status and errors to standard output or to the output file, in the chosen format.
//!
//! The functions return the tool's exit status.

use ha_xml::Element;
use pcmk_types::codes::ExitCode;
use status::{OutputItem, PacemakerdState};

use super::args::Format;
use super::error::StatusError;
use super::html::{self, PageHeader};
use super::output_file;
use super::render::{Rendered, Snapshot, render};
use super::settings::Settings;
use crate::output::{self, Destination, Output};
use crate::print::print_error;
use crate::times::format_with_offset;
use crate::tool::release;

/// The Nagios status for a cluster without a DC or with an offline node.
const NAGIOS_WARNING: ExitCode = ExitCode(1);
/// The Nagios status for a cluster whose status is not available.
const NAGIOS_CRITICAL: ExitCode = ExitCode(2);

pub(super) struct Printer {
    format: Format,
    header: PageHeader,
    /// The `request` attribute of XML output.
    command_line: String,
    /// `None` for standard output.
    file: Option<String>,
}

impl Printer {
    pub(super) fn new(settings: &Settings, header: PageHeader, command_line: String) -> Self {
        Self { format: settings.format, header, command_line, file: settings.output_file.clone() }
    }

    pub(super) fn print_status(&self, settings: &Settings, snapshot: Snapshot) -> ExitCode {
        match render(settings, &self.header, snapshot) {
            Ok(Rendered::SimpleStatus { line, is_healthy }) => {
                let code = if is_healthy { ExitCode::OK } else { NAGIOS_WARNING };
                self.write(&format!("{line}\n"), code)
            }
            Ok(Rendered::Text(_)) if self.format == Format::None => ExitCode::OK,
            Ok(Rendered::Text(text) | Rendered::Html(text)) => self.write(&text, ExitCode::OK),
            Ok(Rendered::Xml { elements, warnings }) => {
                self.print_xml(elements, &warnings, ExitCode::OK)
            }
            Err(error) => self.print_no_status(&error),
        }
    }

    /// The text for the console: the status, or the error that prevents it.
    pub(super) fn console_text(&self, settings: &Settings, snapshot: Snapshot) -> String {
        match render(settings, &self.header, snapshot) {
            Ok(Rendered::Text(text)) => text,
            Ok(_) => String::new(),
            Err(error) => format!("{error}\n"),
        }
    }

    /// Prints an error in place of the status. For `--simple-status`, that is a critical result.
    pub(super) fn print_no_status(&self, error: &StatusError) -> ExitCode {
        if self.format != Format::SimpleStatus || error.exit_code() == ExitCode::OK {
            return self.print_failure(error);
        }
        let message = error.to_string();
        let message = message.trim_start_matches("crm_mon: ");
        print_error(&format!("crm_mon: CLUSTER CRIT: {message}\n"));
        NAGIOS_CRITICAL
    }

    /// Prints an error as a document of its own, or to stderr if the format is text.
    pub(super) fn print_failure(&self, error: &StatusError) -> ExitCode {
        let (code, errors) = (error.exit_code(), [error.to_string()]);
        match self.format {
            Format::Xml | Format::LegacyXml => self.print_xml(Vec::new(), &errors, code),
            Format::Html => self.write(&html::page(&self.header, &[], &errors), code),
            Format::None => code,
            Format::Console | Format::Text | Format::SimpleStatus => {
                print_errors(&errors);
                code
            }
        }
    }

    /// Prints the state of `pacemakerd` or `pacemaker-remoted` in place of the status.
    pub(super) fn print_launcher_state(
        &self,
        launcher: PacemakerdState,
        errors: &[String],
        code: ExitCode,
    ) -> ExitCode {
        let now = format_with_offset(crate::times::local_now().epoch_s);
        let name =
            if launcher == PacemakerdState::Remote { "pacemaker-remoted" } else { "pacemakerd" };
        let text = format!("Status of {name}: '{}' (last updated {now})", launcher.description());
        let element = Element::new("pacemakerd").with("sys_from", name);
        let element = element.with("state", launcher.name()).with("last_updated", now);
        self.print_notice(&text, element, errors, code)
    }

    /// Replaces the outdated status in the output file, if there is one, with a notice.
    pub(super) fn print_disconnected(&self, text: &str) {
        if self.file.is_some() {
            let element = Element::new("crm-mon-disconnected").with("description", text);
            self.print_notice(text, element, &[], ExitCode::OK);
        }
    }

    /// Prints a document that has one line of text, or in XML one element.
    fn print_notice(
        &self,
        text: &str,
        element: Element,
        errors: &[String],
        code: ExitCode,
    ) -> ExitCode {
        match self.format {
            Format::Xml | Format::LegacyXml => self.print_xml(vec![element], errors, code),
            Format::Html => {
                let entries = [OutputItem::Item { text: text.to_owned(), class: None }];
                self.write(&html::page(&self.header, &entries, errors), code)
            }
            Format::None => code,
            Format::Console | Format::Text | Format::SimpleStatus => {
                print_errors(errors);
                self.write(&format!("{text}\n"), code)
            }
        }
    }

    fn print_xml(&self, elements: Vec<Element>, errors: &[String], code: ExitCode) -> ExitCode {
        if self.format == Format::LegacyXml {
            // This format has no element for errors.
            print_errors(errors);
            return self.write(&legacy_xml(elements), code);
        }
        let command_line = self.command_line.clone();
        let mut output = Output::new(output::Format::Xml, Destination::Stdout, command_line);
        elements.into_iter().for_each(|element| output.element(element));
        errors.iter().for_each(|error| output.error(error));
        self.write(&output.document(code), code)
    }

    /// Writes the output and returns `code`, or an I/O error in place of success if the write
    /// fails.
    fn write(&self, text: &str, code: ExitCode) -> ExitCode {
        let written = match &self.file {
            None => Destination::Stdout.write(text),
            Some(name) => output_file::replace(name, text),
        };
        let Err(error) = written else { return code };
        let name = self.file.as_deref().unwrap_or("standard output");
        print_error(&format!("crm_mon: {name}: {}\n", crate::errno::strerror(&error)));
        if code == ExitCode::OK { ExitCode::IOERR } else { code }
    }
}

/// A document in the format of `--as-xml`.
pub(super) fn legacy_xml(elements: Vec<Element>) -> String {
    Element::new("crm_mon").with("version", release()).with_children(elements).print(0)
}

fn print_errors(errors: &[String]) {
    errors.iter().for_each(|error| print_error(&format!("{error}\n")));
}
