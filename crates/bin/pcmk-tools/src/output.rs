//! Prints a tool's results in the format of `--output-as`.
//!
//! A tool reports each result in both forms, with [`Output::line`] and [`Output::element`], and the
//! form that the format does not use is dropped. Text is written at once. XML is collected and
//! written as one document at the end, together with the errors and the exit status.

use std::fs::File;
use std::io::Write;

use ha_xml::Element;
use pcmk_types::codes::ExitCode;

use crate::print::print_error;

use crate::errno::strerror;

/// The `api-version` of XML output: that of Pacemaker 2.1.5.
const API_VERSION: &str = "2.25";
/// The `api-version` of Pacemaker 2.1.9, which is used if its schema is installed.
const NEWER_API_VERSION: &str = "2.38";
/// The `api-version` of Pacemaker 3.0.2, which is used if the document has one of the attributes in
/// [`NEWEST_ATTRIBUTES`].
const NEWEST_API_VERSION: &str = "2.42";
const NEWEST_ATTRIBUTES: [&str; 2] = ["fencing-enabled", "removed"];
const NEWER_API: &str = "/usr/share/pacemaker/api/api-result-2.38.rng";

/// Whether the API schema of Pacemaker 2.1.9 is installed. Clients validate XML output against the
/// installed schema, and that of 2.1.5 allows fewer elements and attributes.
pub(crate) fn has_newer_api_schema() -> bool {
    std::path::Path::new(NEWER_API).exists()
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Format {
    Text,
    Xml,
    /// A page that the tool renders from the elements of the XML result. Only
    /// [`Output::open_html`] selects it.
    Html,
    /// No output, so that only the exit status gives the result.
    None,
}

impl Format {
    /// Parses the value of `--output-as`, ignoring case.
    pub(crate) fn named(name: &str) -> Option<Self> {
        match name.to_ascii_lowercase().as_str() {
            "text" => Some(Self::Text),
            "xml" => Some(Self::Xml),
            "none" => Some(Self::None),
            _ => None,
        }
    }

    pub(crate) fn name(self) -> &'static str {
        match self {
            Self::Text => "text",
            Self::Xml => "xml",
            Self::Html => "html",
            Self::None => "none",
        }
    }
}

/// Where results are written.
pub(crate) enum Destination {
    Stdout,
    File(File),
}

impl Destination {
    /// Opens the file of `--output-to`. No name, or `-`, means standard output.
    pub(crate) fn open(name: Option<&str>) -> std::io::Result<Self> {
        let Some(name) = name.filter(|name| *name != "-") else { return Ok(Self::Stdout) };
        File::create(name).map(Self::File)
    }

    /// Writes and flushes. A reader that closed its pipe, such as `head`, is not a failure.
    ///
    /// # Errors
    /// Any other write error, such as a full disk.
    pub(crate) fn write(&mut self, text: &str) -> std::io::Result<()> {
        let written = match self {
            Self::Stdout => {
                let mut out = std::io::stdout().lock();
                out.write_all(crate::print::printable(&out, text).as_bytes())
                    .and_then(|()| out.flush())
            }
            Self::File(file) => file.write_all(text.as_bytes()),
        };
        match written {
            Err(error) if error.kind() == std::io::ErrorKind::BrokenPipe => Ok(()),
            written => written,
        }
    }
}

/// Why the output could not be opened. `format` is the value of `--output-as`, or `(null)`.
#[derive(Debug, thiserror::Error)]
pub(crate) enum OutputError {
    #[error("Error creating output format {format}: Unknown output format")]
    UnknownFormat { format: String },
    #[error("Error creating output format {format}: {}", strerror(.source))]
    CreateFile { format: String, source: std::io::Error },
}

/// Turns the root element of a complete result into the text of a document.
pub(crate) type Render = fn(&Element) -> String;

pub(crate) struct Output {
    format: Format,
    destination: Destination,
    root: Element,
    render: Render,
    errors: Vec<Element>,
    quiet: bool,
    /// The first error that kept a result from being written.
    write_error: Option<std::io::Error>,
}

impl Output {
    /// Opens the output that the values of `--output-as` and `--output-to` select. `request` is the
    /// command line, which XML output repeats.
    pub(crate) fn open(
        format: Option<&str>,
        destination: Option<&str>,
        request: String,
    ) -> Result<Self, OutputError> {
        let name = || format.unwrap_or("(null)").to_owned();
        let format = Format::named(format.unwrap_or("text"))
            .ok_or_else(|| OutputError::UnknownFormat { format: name() })?;
        let destination = Destination::open(destination)
            .map_err(|source| OutputError::CreateFile { format: name(), source })?;
        Ok(Self::new(format, destination, request))
    }

    /// Opens the output of a tool that offers HTML.
    pub(crate) fn open_html(
        destination: Option<&str>,
        render: Render,
    ) -> Result<Self, OutputError> {
        let destination = Destination::open(destination)
            .map_err(|source| OutputError::CreateFile { format: "html".to_owned(), source })?;
        Ok(Self { render, ..Self::new(Format::Html, destination, String::new()) })
    }

    /// `request` is the command line, which XML output repeats.
    pub(crate) fn new(format: Format, destination: Destination, request: String) -> Self {
        let is_newer = format == Format::Xml && has_newer_api_schema();
        let version = if is_newer { NEWER_API_VERSION } else { API_VERSION };
        let root = Element::new("pacemaker-result").with("api-version", version);
        Self {
            format,
            destination,
            root: root.with("request", request),
            render: |root| root.print(0),
            errors: Vec::new(),
            quiet: false,
            write_error: None,
        }
    }

    /// Suppresses the messages of [`Output::info`].
    pub(crate) fn set_quiet(&mut self, quiet: bool) {
        self.quiet = quiet;
    }

    pub(crate) fn is_quiet(&self) -> bool {
        self.quiet
    }

    /// Prints an informational line in text output, unless the output is quiet.
    pub(crate) fn info(&mut self, text: &str) {
        if !self.quiet && self.format == Format::Text {
            // A failure to write an informational line does not fail the command.
            let _ = self.destination.write(&format!("{text}\n"));
        }
    }

    pub(crate) fn format(&self) -> Format {
        self.format
    }

    /// Prints the result of an agent's action in text output. If the agent did not run to
    /// completion, the text is an error message and goes to stderr.
    pub(crate) fn action_result(&mut self, text: &str, status: pcmk_types::ExecStatus) {
        match (self.format, status) {
            (Format::Text, pcmk_types::ExecStatus::Done) => self.info(text),
            (Format::Text, _) => self.error(text),
            (Format::Xml | Format::Html | Format::None, _) => {}
        }
    }

    /// Prints a line in text output.
    pub(crate) fn line(&mut self, text: &str) {
        if self.format == Format::Text {
            self.write(&format!("{text}\n"));
        }
    }

    /// Prints text in text output, without adding a newline.
    pub(crate) fn text(&mut self, text: &str) {
        if self.format == Format::Text {
            self.write(text);
        }
    }

    /// Prints a document: as it is in text output, and as the content of an element in XML output.
    pub(crate) fn embedded(&mut self, element: &'static str, document: &str) {
        self.text(document);
        if self.is_document() {
            self.element(Element::new(element).cdata(document));
        }
    }

    /// States the API version of Pacemaker 3.0.2, for a tool that had no XML output before.
    pub(crate) fn use_newest_api(&mut self) {
        self.root.replace_attribute("api-version", NEWEST_API_VERSION);
    }

    pub(crate) fn is_xml(&self) -> bool {
        self.format == Format::Xml
    }

    /// Reports an error: on stderr in text output, and inside the `status` element in XML and HTML.
    pub(crate) fn error(&mut self, text: &str) {
        match self.format {
            Format::Xml | Format::Html => self.errors.push(Element::new("error").text(text)),
            Format::Text => print_error(&format!("{text}\n")),
            Format::None => {}
        }
    }

    /// Adds an element to XML or HTML output.
    pub(crate) fn element(&mut self, element: Element) {
        if self.is_document() {
            let root = std::mem::replace(&mut self.root, Element::new(""));
            self.root = root.child(element);
        }
    }

    /// Prints the document, if the format has one, and returns the exit status: `code`, or
    /// an I/O error in place of success if the results could not be written.
    pub(crate) fn finish(self, code: ExitCode) -> ExitCode {
        self.finish_or(code, if code == ExitCode::OK { ExitCode::IOERR } else { code })
    }

    /// As [`Output::finish`], but returns `if_lost` if the results could not be written.
    pub(crate) fn finish_or(mut self, code: ExitCode, if_lost: ExitCode) -> ExitCode {
        if self.is_document() {
            let document = self.document(code);
            self.write(&document);
        }
        let Some(error) = &self.write_error else { return code };
        print_error(&format!("Could not write the output: {}\n", strerror(error)));
        if_lost
    }

    /// Completes the document with the exit status and the errors, and returns its text.
    pub(crate) fn document(&mut self, code: ExitCode) -> String {
        let status = Element::new("status").with("code", code.0.to_string());
        let mut status = status.with("message", code.text());
        let errors = std::mem::take(&mut self.errors);
        if !errors.is_empty() {
            let errors = errors.into_iter().fold(Element::new("errors"), Element::child);
            status = status.child(errors);
        }
        self.element(status);
        if self.root.has_anywhere(&NEWEST_ATTRIBUTES) {
            self.use_newest_api();
        }
        (self.render)(&self.root)
    }

    /// Whether elements are collected and printed at the end.
    fn is_document(&self) -> bool {
        matches!(self.format, Format::Xml | Format::Html)
    }

    fn write(&mut self, text: &str) {
        if let Err(error) = self.destination.write(text) {
            self.write_error.get_or_insert(error);
        }
    }
}
