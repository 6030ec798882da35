//! Results as text or as XML.
//!
//! A tool says everything in both forms ([`Output::line`], [`Output::element`]);
//! what the format does not show is dropped. XML is printed as one document at
//! the end, with the exit status in it.

use std::fs::File;
use std::io::Write;

use pcmk_types::codes::ExitCode;

use crate::print::print_error;
use ha_xml::Element;

/// The version of the schema that XML output follows, as of Pacemaker 2.1.5.
const API_VERSION: &str = "2.25";
/// That of Pacemaker 2.1.9, where its schema is installed.
const NEWER_API_VERSION: &str = "2.38";
/// That of Pacemaker 3.0.2, which a document states if it has one of these attributes.
const NEWEST_API_VERSION: &str = "2.42";
const NEWEST_ATTRIBUTES: [&str; 2] = ["fencing-enabled", "removed"];
const NEWER_API: &str = "/usr/share/pacemaker/api/api-result-2.38.rng";

/// Whether clients check XML output by the schema of Pacemaker 2.1.9, which has more than
/// that of 2.1.5.
pub(crate) fn api_is_newer() -> bool {
    std::path::Path::new(NEWER_API).exists()
}

/// How results look.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Format {
    /// Lines for people.
    Text,
    /// One document for programs.
    Xml,
    /// A page that the tool renders from the elements of the XML result. Only
    /// [`Output::open_html`] selects it.
    Html,
    /// Nothing: the exit status says it.
    None,
}

impl Format {
    /// The format of a name, in any case.
    pub(crate) fn named(name: &str) -> Option<Self> {
        match name.to_ascii_lowercase().as_str() {
            "text" => Some(Self::Text),
            "xml" => Some(Self::Xml),
            "none" => Some(Self::None),
            _ => None,
        }
    }

    /// Its name.
    pub(crate) fn name(self) -> &'static str {
        match self {
            Self::Text => "text",
            Self::Xml => "xml",
            Self::Html => "html",
            Self::None => "none",
        }
    }
}

/// Where results go.
pub(crate) enum Target {
    /// Standard output.
    Standard,
    /// A file.
    File(File),
}

impl Target {
    /// Opens the target of `--output-to`.
    ///
    /// # Errors
    /// The file cannot be written, in the system's words.
    pub(crate) fn open(name: Option<&str>) -> Result<Self, String> {
        let Some(name) = name.filter(|name| *name != "-") else { return Ok(Self::Standard) };
        File::create(name).map(Self::File).map_err(|why| of_system(&why))
    }

    /// Writes and flushes. A reader that closed its pipe, such as `head`, is not a failure.
    ///
    /// # Errors
    /// Any other write error, such as a full disk.
    pub(crate) fn write(&mut self, text: &str) -> std::io::Result<()> {
        let written = match self {
            Self::Standard => {
                let mut out = std::io::stdout().lock();
                out.write_all(crate::print::printable(&out, text).as_bytes())
                    .and_then(|()| out.flush())
            }
            Self::File(file) => file.write_all(text.as_bytes()),
        };
        match written {
            Err(why) if why.kind() == std::io::ErrorKind::BrokenPipe => Ok(()),
            written => written,
        }
    }
}

/// An error in the system's words.
pub(crate) fn of_system(error: &std::io::Error) -> String {
    pcmk_types::codes::ReturnCode(error.raw_os_error().unwrap_or_default()).text()
}

/// Turns the root element of a complete result into the text of a document.
pub(crate) type Render = fn(&Element) -> String;

/// See the module's header.
pub(crate) struct Output {
    format: Format,
    target: Target,
    root: Element,
    render: Render,
    errors: Vec<Element>,
    quiet: bool,
    /// The first error that kept a result from being written.
    write_error: Option<std::io::Error>,
}

impl Output {
    /// By the values of `--output-as` and `--output-to`.
    ///
    /// # Errors
    /// The format is unknown, or the file cannot be written.
    pub(crate) fn open(
        format: Option<&str>,
        target: Option<&str>,
        request: String,
    ) -> Result<Self, String> {
        let name = format.unwrap_or("(null)");
        let cannot = |why: &str| format!("Error creating output format {name}: {why}");
        let format = Format::named(format.unwrap_or("text"));
        let format = format.ok_or_else(|| cannot("Unknown output format"))?;
        let target = Target::open(target).map_err(|why| cannot(&why))?;
        Ok(Self::new(format, target, request))
    }

    /// Opens the output of a tool that offers HTML.
    ///
    /// # Errors
    /// The file cannot be written.
    pub(crate) fn open_html(target: Option<&str>, render: Render) -> Result<Self, String> {
        let target = Target::open(target)
            .map_err(|why| format!("Error creating output format html: {why}"))?;
        Ok(Self { render, ..Self::new(Format::Html, target, String::new()) })
    }

    /// `request` is the command line.
    pub(crate) fn new(format: Format, target: Target, request: String) -> Self {
        let is_newer = format == Format::Xml && api_is_newer();
        let version = if is_newer { NEWER_API_VERSION } else { API_VERSION };
        let root = Element::new("pacemaker-result").with("api-version", version);
        Self {
            format,
            target,
            root: root.with("request", request),
            render: |root| root.print(0),
            errors: Vec::new(),
            quiet: false,
            write_error: None,
        }
    }

    /// Whether [`Output::info`] says nothing.
    pub(crate) fn set_quiet(&mut self, quiet: bool) {
        self.quiet = quiet;
    }

    /// Whether it does.
    pub(crate) fn is_quiet(&self) -> bool {
        self.quiet
    }

    /// A line for people that says what was done.
    pub(crate) fn info(&mut self, text: &str) {
        if !self.quiet && self.format == Format::Text {
            // The work is done even if its description cannot be written.
            let _ = self.target.write(&format!("{text}\n"));
        }
    }

    /// How results look.
    pub(crate) fn format(&self) -> Format {
        self.format
    }

    /// How an agent's action ended: what was not executed is no result, but talk.
    pub(crate) fn operation(&mut self, text: &str, status: pcmk_types::ExecStatus) {
        match (self.format, status) {
            (Format::Text, pcmk_types::ExecStatus::Done) => self.info(text),
            (Format::Text, _) => self.error(text),
            (Format::Xml | Format::Html | Format::None, _) => {}
        }
    }

    /// A line for people.
    pub(crate) fn line(&mut self, text: &str) {
        if self.format == Format::Text {
            self.write(&format!("{text}\n"));
        }
    }

    /// Text for people, as it is.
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

    /// Whether it is for programs.
    pub(crate) fn is_xml(&self) -> bool {
        self.format == Format::Xml
    }

    /// What went wrong: on standard error, in XML beside the exit status.
    pub(crate) fn error(&mut self, text: &str) {
        match self.format {
            Format::Xml | Format::Html => self.errors.push(Element::new("error").text(text)),
            Format::Text => print_error(&format!("{text}\n")),
            Format::None => {}
        }
    }

    /// An element for programs.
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
        let Some(why) = &self.write_error else { return code };
        print_error(&format!("Could not write the output: {}\n", of_system(why)));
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
        if let Err(why) = self.target.write(text) {
            self.write_error.get_or_insert(why);
        }
    }
}
