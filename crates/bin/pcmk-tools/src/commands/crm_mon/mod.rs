//! `crm_mon`: a cluster at a glance, once or for as long as somebody looks.
//!
//! Options, output, messages and exit statuses are those of Pacemaker 2.1.9. What is
//! shown is put together by `status`; here is where it comes from ([`connection`]) and
//! where it goes: text, a page ([`html`]), XML, the whole terminal.

mod external_agent;
mod daemonize;
mod console;
mod output_file;
mod monitor;
mod connection;
mod options;
mod html;
mod render;

use ha_xml::Document;
use pcmk_types::codes::ExitCode;
use status::{Entry, Launcher};

use crate::arguments::Parsed;
use crate::cib_source::{self, CibSource, Place};
use crate::common::{Tool, release, request};
use crate::output::{self, Output, Target};
use crate::print::{print, print_error};
use crate::times::with_offset;
use ha_xml::Element;
use connection::{Cluster, Unreachable};
use options::{Format, GROUPS, MAIN, Mode, Settings};
use html::Head;
use render::{Seen, Shown, show};

/// A cluster without a DC or with an offline node, for monitoring software.
const WARNING: ExitCode = ExitCode(1);
/// A cluster that cannot be reached, for monitoring software.
const CRITICAL: ExitCode = ExitCode(2);

pub(crate) fn run(called: &str, args: &[String]) -> ExitCode {
    let tool = Tool {
        called,
        name: "crm_mon",
        arguments: "",
        summary: "show the status of the cluster's nodes and resources",
        verbose_help: "Print errors found in the CIB, except in the console; repeat for more",
        groups: GROUPS,
        options: MAIN,
    };
    let given = match tool.start_plain(args) {
        Ok(given) => given,
        Err(ended) => return ended,
    };
    let file = given.value("xml-file").map(|file| Place::File(file.into()));
    let place = file.unwrap_or_else(Place::of_environment);
    let is_file = matches!(place, Place::File(_));
    let mut settings =
        match Settings::of(&given, is_file, called, system_libs::terminal::can_be_steered()) {
            Ok(settings) => settings,
            Err(refusal) => return refuse(&tool, &given, refusal, request(called, args)),
        };
    if let Err(code) = place.check(tool.name) {
        return code.modern().exit();
    }
    if settings.format == Format::Html {
        // A web server reads the page, whatever mask the agent has that starts us.
        nix::sys::stat::umask(nix::sys::stat::Mode::from_bits_truncate(0o022));
    }
    let refresh_s = settings.file.is_some().then_some(settings.interval_ms / 1000);
    let head = head(&given, called, refresh_s);
    let mut screen = match Screen::open(&settings, head, request(called, args)) {
        Ok(screen) => screen,
        Err(why) => return tool.fail(ExitCode::ERROR, &why),
    };
    match settings.mode {
        Mode::Once => once(&settings, &place, &mut screen),
        Mode::Follow | Mode::Background => monitor::follow(&mut settings, &mut screen, called),
    }
}

fn head(given: &Parsed, called: &str, refresh_s: Option<u32>) -> Head {
    Head {
        title: given.value("html-title").unwrap_or("Cluster Status").to_owned(),
        refresh_s,
        stylesheet: given.value("html-stylesheet").map(str::to_owned),
        is_cgi: given.has("html-cgi") || given.has("web-cgi") || called.ends_with(".cgi"),
    }
}

/// Says what is wrong with the options: where that is not about the format itself, in the
/// format that was asked for.
fn refuse(
    tool: &Tool<'_>,
    given: &Parsed,
    (code, why): (ExitCode, String),
    request: String,
) -> ExitCode {
    let format = given.value("output-as").filter(|_| why.starts_with("--"));
    let told = format!("crm_mon: {why}");
    if format.is_none() && given.has("as-xml") && why.starts_with("--") {
        print(&Element::new("crm_mon").with("version", release()).print(0));
        print_error(&format!("{}\n", code.text()));
        return code;
    }
    match format {
        Some("xml") => {
            let mut output = Output::new(output::Format::Xml, Target::Standard, request);
            output.error(&told);
            output.finish(code)
        }
        Some("html") => {
            print(&html::page(&head(given, "", None), &[], &[told]));
            code
        }
        _ => tool.fail(code, &why),
    }
}

/// Shows the cluster once.
fn once(settings: &Settings, place: &Place, screen: &mut Screen) -> ExitCode {
    let seen = match place {
        Place::Live => live(settings, screen),
        Place::File(_) => in_file(place).map(|cib| Seen {
            cib,
            is_live: false,
            launcher: None,
            here: None,
            fencing: None,
        }),
    };
    match seen {
        Ok(seen) => screen.show(settings, seen),
        Err((code, why)) if settings.format == Format::Line && code != ExitCode::OK => {
            critical(why.last().map(String::as_str).unwrap_or_default())
        }
        Err((code, why)) => screen.fail(code, &why),
    }
}

/// Tells monitoring software that the cluster's status is not available.
fn critical(why: &str) -> ExitCode {
    print_error(&format!("crm_mon: CLUSTER CRIT: {}\n", why.trim_start_matches("crm_mon: ")));
    CRITICAL
}

/// Reads the CIB of a file. Upstream prints these messages too, but exits with 0; the statuses
/// are those that its other tools use for the same causes.
fn in_file(place: &Place) -> Result<Document, Failure> {
    let source = CibSource::at(place, "crm_mon").map_err(|code| {
        let code = code.modern();
        (code.exit(), vec![format!("Could not connect to the CIB: {}", code.text())])
    })?;
    cib_source::whole_of(source).map_err(|(code, why)| (code.exit(), vec![why]))
}

/// What the running cluster's daemons know. Where they do not run yet, or no more, the
/// state of `pacemakerd` is shown, and that is no failure. If they run and the CIB
/// cannot be read, the state is shown with the error, and that is a failure.
fn live(settings: &Settings, screen: &Screen) -> Result<Seen, Failure> {
    let told = |why: Unreachable| {
        let (code, why) = why.told();
        (code, vec![why])
    };
    let is_line = settings.format == Format::Line;
    let (failed, launcher, step) = match Cluster::connect(settings) {
        Ok(mut cluster) => match cluster.look() {
            Ok(seen) => return Ok(seen),
            Err(code) => (Unreachable::Broken(code), cluster.launcher(), "CIB query failed"),
        },
        Err(Unreachable::Down(code, launcher)) => {
            (Unreachable::Down(code, launcher), launcher, "Could not connect to the CIB")
        }
        Err(broken) => (broken, None, ""),
    };
    let (Some(launcher), false) = (launcher, is_line) else { return Err(told(failed)) };
    let (Unreachable::Down(cause, _) | Unreachable::Broken(cause)) = failed else {
        return Err(told(failed));
    };
    let why = launcher.serves().then(|| format!("{step}: {}", cause.text()));
    let code = match launcher {
        Launcher::Running | Launcher::Remote => cause.exit(),
        _ => ExitCode::OK,
    };
    Err((screen.launcher(launcher, why.as_slice(), code), Vec::new()))
}

/// Where the cluster is shown.
pub(super) struct Screen {
    format: Format,
    head: Head,
    /// The command line, for XML.
    request: String,
    file: Option<String>,
}

impl Screen {
    fn open(settings: &Settings, head: Head, request: String) -> Result<Self, String> {
        if let Some(file) = &settings.file {
            // It is there and can be written before the cluster is asked.
            output_file::check(file)
                .map_err(|why| format!("cannot write to {file}: {}", output::of_system(&why)))?;
        }
        let (format, file) = (settings.format, settings.file.clone());
        Ok(Self { format, head, request, file })
    }

    /// Shows what is known of the cluster; the status to end with.
    fn show(&mut self, settings: &Settings, seen: Seen) -> ExitCode {
        match show(settings, &self.head, seen) {
            Ok(Shown::Line(line, is_well)) => {
                self.write(&format!("{line}\n"), if is_well { ExitCode::OK } else { WARNING })
            }
            Ok(Shown::Text(_)) if self.format == Format::None => ExitCode::OK,
            Ok(Shown::Text(text) | Shown::Page(text)) => self.write(&text, ExitCode::OK),
            Ok(Shown::Elements(elements)) => self.elements(elements, &[], ExitCode::OK),
            Err((_, why)) if self.format == Format::Line => critical(&why),
            Err((code, why)) => self.fail(code, &[why]),
        }
    }

    fn elements(&self, elements: Vec<Element>, errors: &[String], code: ExitCode) -> ExitCode {
        if self.format == Format::OldXml {
            // This format has no element for errors.
            errors.iter().for_each(|why| print_error(&format!("{why}\n")));
            let root = Element::new("crm_mon").with("version", release());
            return self.write(&root.with_children(elements).print(0), code);
        }
        let mut output = Output::new(output::Format::Xml, Target::Standard, self.request.clone());
        elements.into_iter().for_each(|element| output.element(element));
        errors.iter().for_each(|why| output.error(why));
        self.write(&output.document(code), code)
    }

    /// The cluster as text, or why it cannot be shown.
    fn text(&self, settings: &Settings, seen: Seen) -> String {
        match show(settings, &self.head, seen) {
            Ok(Shown::Text(text)) => text,
            Ok(_) => String::new(),
            Err((_, why)) => format!("{why}\n"),
        }
    }

    /// Shows the state of `pacemakerd` in the place of the cluster, and why there is no more.
    fn launcher(&self, launcher: Launcher, why: &[String], code: ExitCode) -> ExitCode {
        let now = with_offset(crate::times::here().epoch_s);
        let name = if launcher == Launcher::Remote { "pacemaker-remoted" } else { "pacemakerd" };
        let text = format!("Status of {name}: '{}' (last updated {now})", launcher.sentence());
        let element = Element::new("pacemakerd").with("sys_from", name);
        let element = element.with("state", launcher.name()).with("last_updated", now);
        self.say(&text, element, why, code)
    }

    /// Says that there is no cluster to show, where it is followed.
    fn disconnected(&self, text: &str) {
        if self.file.is_some() {
            let element = Element::new("crm-mon-disconnected").with("description", text);
            self.say(text, element, &[], ExitCode::OK);
        }
    }

    fn say(&self, text: &str, element: Element, errors: &[String], code: ExitCode) -> ExitCode {
        match self.format {
            Format::Xml | Format::OldXml => self.elements(vec![element], errors, code),
            Format::Html => {
                let entries = [Entry::Item { text: text.to_owned(), class: None }];
                self.write(&html::page(&self.head, &entries, errors), code)
            }
            Format::None => code,
            Format::Console | Format::Text | Format::Line => {
                errors.iter().for_each(|why| print_error(&format!("{why}\n")));
                self.write(&format!("{text}\n"), code)
            }
        }
    }

    /// Says why there is nothing to show.
    fn fail(&self, code: ExitCode, why: &[String]) -> ExitCode {
        match self.format {
            _ if why.is_empty() => code,
            Format::Xml | Format::OldXml => self.elements(Vec::new(), why, code),
            Format::Html => self.write(&html::page(&self.head, &[], why), code),
            Format::None => code,
            Format::Console | Format::Text | Format::Line => {
                why.iter().for_each(|line| print_error(&format!("{line}\n")));
                code
            }
        }
    }

    /// Writes the output and returns `code`, or an I/O error in place of success if the write
    /// fails.
    fn write(&self, text: &str, code: ExitCode) -> ExitCode {
        let written = match &self.file {
            None => Target::Standard.write(text),
            Some(name) => output_file::replace(name, text),
        };
        let Err(why) = written else { return code };
        let name = self.file.as_deref().unwrap_or("standard output");
        print_error(&format!("crm_mon: {name}: {}\n", output::of_system(&why)));
        if code == ExitCode::OK { ExitCode::IOERR } else { code }
    }
}

/// Why there is nothing to show: the status, and what is said.
type Failure = (ExitCode, Vec<String>);
