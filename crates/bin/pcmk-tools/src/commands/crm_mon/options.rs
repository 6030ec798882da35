//! The command line of `crm_mon`.

use pcmk_types::codes::ExitCode;
use status::{Sections, Show};

use crate::arguments::{Opt, Parsed};
use crate::common::Group;

const OUTPUT: &[Opt] = &[
    Opt::long_only(
        "output-as",
        "Set the output format: console (default on a terminal), text, html, xml or none",
    )
    .takes("FORMAT"),
    Opt::long_only("output-to", "Write the output to the file DEST (default: -, standard output)")
        .takes("DEST"),
    Opt::long_only(
        "html-cgi",
        "Print a Content-Type header before HTML output, for use as a CGI program",
    ),
    Opt::long_only("html-stylesheet", "Link HTML output to the style sheet at URI").takes("URI"),
    Opt::long_only("html-title", "Title of the HTML page (default: Cluster Status)").takes("TITLE"),
    Opt::long_only("text-fancy", ""),
];

const DISPLAY: &[Opt] = &[
    Opt::new(
        "include",
        'I',
        "Add comma-separated sections, such as attributes,bans or all; crm_mon(8) lists them",
    )
    .takes("SECTIONS"),
    Opt::new(
        "exclude",
        'U',
        "Omit comma-separated sections, such as summary,failures; crm_mon(8) lists them",
    )
    .takes("SECTIONS"),
    Opt::long_only("node", "Show only this node, or the nodes that have this tag").takes("NODE"),
    Opt::long_only("resource", "Show only this resource, or the resources that have this tag")
        .takes("RSC"),
    Opt::new("group-by-node", 'n', "List resources under the nodes on which they run"),
    Opt::new("inactive", 'r', "Include inactive resources"),
    Opt::new("failcounts", 'f', "Show fail counts"),
    Opt::new("operations", 'o', "Show the operation history and fail counts"),
    Opt::new("timing-details", 't', "Show the operation history with timestamps and durations"),
    Opt::new("tickets", 'c', "Show tickets"),
    Opt::new(
        "fence-history",
        'm',
        "Fencing history to show: 0 none, 1 failed and pending (default), 2 or 3 all (if LEVEL is \
         omitted)",
    )
    .takes("[LEVEL]"),
    Opt::new(
        "neg-locations",
        'L',
        "Show location constraints with negative scores, optionally only those whose ID starts \
         with PREFIX",
    )
    .takes("[PREFIX]"),
    Opt::new("show-node-attributes", 'A', "Show node attributes"),
    Opt::long_only("explain", "Explain why resources are inactive and why nodes are being fenced"),
    Opt::new("hide-headers", 'D', "Omit the cluster summary"),
    Opt::new(
        "show-detail",
        'R',
        "Show node IDs, feature sets, clone instances and resource descriptions",
    ),
    Opt::long_only("show-description", "Show resource descriptions"),
    Opt::new("brief", 'b', "Count resources by agent instead of listing each one"),
    Opt::new("pending", 'j', ""),
];

const ADDITIONAL: &[Opt] = &[
    Opt::new(
        "interval",
        'i',
        "Time between reconnection attempts and HTML reloads (default: 5s); keeps an --output-to \
         file updated",
    )
    .takes("TIME"),
    Opt::new("one-shot", '1', "Print the status once and exit"),
    Opt::new("daemonize", 'd', "Run in the background; requires --output-to or --external-agent"),
    Opt::new(
        "pid-file",
        'p',
        "With --daemonize, write the process ID to FILE (default: /tmp/ClusterMon.pid)",
    )
    .takes("FILE"),
    Opt::new("external-agent", 'E', "Run the program FILE for each resource operation result")
        .takes("FILE"),
    Opt::new("external-recipient", 'e', "Pass RCPT to the external agent as CRM_notify_recipient")
        .takes("RCPT"),
    Opt::new(
        "watch-fencing",
        'W',
        "Run the external agent for fencing events too, and omit the fencing history",
    ),
    Opt::new("xml-file", 'x', "").takes("FILE"),
];

const DEPRECATED: &[Opt] = &[
    Opt::new("as-html", 'h', "Same as --output-as=html --output-to=FILE").takes("FILE"),
    Opt::new("as-xml", 'X', "Print XML in the legacy format, whose root element is crm_mon"),
    Opt::new("simple-status", 's', "Print a one-line status for Nagios-style monitoring and exit"),
    Opt::new("disable-ncurses", 'N', "Same as --output-as=text"),
    Opt::new("web-cgi", 'w', "Same as --output-as=html --html-cgi --one-shot"),
];

pub(super) const GROUPS: &[Group] = &[
    Group { help: "help-output", title: "Output Options", options: OUTPUT },
    Group { help: "help-display", title: "Display Options", options: DISPLAY },
    Group { help: "help-additional", title: "Monitoring Options", options: ADDITIONAL },
    Group { help: "help-deprecated", title: "Deprecated Options", options: DEPRECATED },
];

pub(super) const MAIN: &[Opt] =
    &[Opt::new("quiet", 'Q', "Omit the times of the last update and the last change")];

/// How the cluster is shown.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Format {
    /// The whole terminal, which follows the cluster.
    Console,
    /// Lines for people.
    Text,
    /// A page.
    Html,
    /// A document for programs.
    Xml,
    /// The same as old versions wrote it.
    OldXml,
    /// One line for monitoring software.
    Line,
    /// Nothing.
    None,
}

/// How long it goes on.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Mode {
    /// The cluster is shown once.
    Once,
    /// It is followed.
    Follow,
    /// It is followed in the background.
    Background,
}

/// A command line, taken apart.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Settings {
    pub(super) format: Format,
    pub(super) mode: Mode,
    /// Where the output goes, if not to standard output.
    pub(super) file: Option<String>,
    pub(super) sections: Sections,
    /// Whether the fencer is asked: not where its history is not wanted.
    pub(super) fencing: bool,
    pub(super) show: Show,
    pub(super) timing: bool,
    pub(super) node: Option<String>,
    pub(super) resource: Option<String>,
    /// Bans are shown whose constraints begin so.
    pub(super) ban_prefix: String,
    /// How often to look again.
    pub(super) interval_ms: u32,
    pub(super) agent: Option<String>,
    pub(super) recipient: Option<String>,
    /// The program is run for fencing alone.
    pub(super) watches_fencing: bool,
    pub(super) pid_file: String,
    /// How much is told of the cluster beside it.
    pub(super) verbosity: usize,
    /// Why resources are not active is shown, too.
    pub(super) explains: bool,
}

/// Why the command line cannot be followed: the status, and what is said.
pub(super) type Refusal = (ExitCode, String);

fn usage(why: impl Into<String>) -> Refusal {
    (ExitCode::USAGE, why.into())
}

impl Settings {
    /// Takes a command line apart. Of a file (`of_file`) nothing is followed, and no
    /// fencer is asked. `called` with a name that ends in `.cgi` it makes a page for a web
    /// server. Without a terminal that can be steered, the cluster is shown once, as text.
    ///
    /// # Errors
    /// What is wrong with it.
    pub(super) fn of(
        given: &Parsed,
        of_file: bool,
        called: &str,
        has_terminal: bool,
    ) -> Result<Self, Refusal> {
        let has = |name| given.has(name);
        let is_cgi = called.ends_with(".cgi");
        let format = format(given, is_cgi)?;
        let interval = given.value("interval").map(interval).transpose()?;
        let file = given.value("as-html").or(given.value("output-to"));
        let file = file.filter(|file| *file != "-").map(str::to_owned);
        let agent = given.value("external-agent").map(str::to_owned);
        let mut mode = mode(given, is_cgi);
        if of_file {
            mode = Some(Mode::Once);
        }
        if mode == Some(Mode::Background) && agent.is_none() && file.is_none() {
            return Err(usage(
                "--daemonize requires at least one of --output-to (with value not set to '-') and \
                 --external-agent",
            ));
        }
        let format = match format {
            Format::Console
                if mode.is_some_and(|mode| mode != Mode::Follow)
                    || file.is_some()
                    || !has_terminal =>
            {
                Format::Text
            }
            format => format,
        };
        if mode == Some(Mode::Background) && agent.is_none() && format == Format::None {
            return Err(usage(
                "--daemonize requires --external-agent if used with --output-as=none",
            ));
        }
        let mode = match mode {
            _ if format == Format::Console => Mode::Follow,
            Some(Mode::Follow) | None if file.is_none() => Mode::Once,
            mode => mode.unwrap_or(Mode::Once),
        };
        if is_cgi || has("web-cgi") {
            refuse_cgi(of_file, agent.is_some(), mode)?;
        }
        let (sections, fencing, ban_prefix) = sections(given, format, of_file)?;
        let is_xml = matches!(format, Format::Xml | Format::OldXml);
        let text = |name: &str| given.value(name).map(str::to_owned);
        Ok(Self {
            format,
            mode,
            file,
            sections,
            fencing,
            show: show(given, is_xml),
            timing: has("timing-details") || is_xml,
            node: text("node").filter(|name| name != "*"),
            resource: text("resource").filter(|name| name != "*"),
            ban_prefix,
            interval_ms: interval.unwrap_or(5000),
            agent,
            recipient: text("external-recipient"),
            watches_fencing: has("watch-fencing"),
            pid_file: text("pid-file").unwrap_or_else(|| "/tmp/ClusterMon.pid".into()),
            verbosity: verbosity(given, format),
            explains: has("explain"),
        })
    }
}

/// On a whole terminal what is told would stand in the middle of the cluster.
fn verbosity(given: &Parsed, format: Format) -> usize {
    let times = given.options.iter().filter(|(name, _)| *name == "verbose").count();
    if format == Format::Console { 0 } else { times }
}

fn show(given: &Parsed, is_xml: bool) -> Show {
    let has = |name| given.has(name);
    let detail = has("show-detail");
    Show {
        inactive: has("inactive") || is_xml,
        pending: true,
        brief: has("brief"),
        by_node: has("group-by-node"),
        node_ids: detail,
        clone_detail: detail,
        implicit: detail,
        feature_sets: detail,
        descriptions: has("show-description") || detail,
        resource_only: false,
        newer_api: is_xml && crate::output::api_is_newer(),
    }
}

fn refuse_cgi(of_file: bool, has_agent: bool, mode: Mode) -> Result<(), Refusal> {
    match (of_file, has_agent, mode) {
        (true, ..) => Err(usage("CGI mode used with CIB file")),
        (_, true, _) => Err(usage("CGI mode cannot be used with --external-agent")),
        (.., Mode::Background) => Err(usage("CGI mode cannot be used with -d")),
        _ => Ok(()),
    }
}

fn interval(text: &str) -> Result<u32, Refusal> {
    pcmk_types::interval::interval_ms(text)
        .ok_or_else(|| (ExitCode::USAGE, format!("Invalid value for -i: {text}")))
}

/// The format: the last option that names one counts.
fn format(given: &Parsed, is_cgi: bool) -> Result<Format, Refusal> {
    let last = given.options.iter().rev().find_map(|(name, value)| match *name {
        "as-html" | "web-cgi" => Some(Ok(Format::Html)),
        "as-xml" => Some(Ok(Format::OldXml)),
        "simple-status" => Some(Ok(Format::Line)),
        "disable-ncurses" => Some(Ok(Format::Text)),
        "output-as" => Some(match value.to_ascii_lowercase().as_str() {
            "console" => Ok(Format::Console),
            "text" => Ok(Format::Text),
            "html" => Ok(Format::Html),
            "xml" => Ok(Format::Xml),
            "none" => Ok(Format::None),
            _ => {
                let text = format!("Error creating output format {value}: Unknown output format");
                Err((ExitCode::ERROR, text))
            }
        }),
        _ => None,
    });
    last.unwrap_or(Ok(if is_cgi { Format::Html } else { Format::Console }))
}

/// What was said of how long it goes on; the last one counts, but an interval is also
/// one of the background.
fn mode(given: &Parsed, is_cgi: bool) -> Option<Mode> {
    let mut mode = is_cgi.then_some(Mode::Once);
    for (name, _) in &given.options {
        match *name {
            "one-shot" | "web-cgi" | "simple-status" | "xml-file" => mode = Some(Mode::Once),
            "daemonize" => mode = Some(Mode::Background),
            "interval" if mode != Some(Mode::Background) => mode = Some(Mode::Follow),
            _ => {}
        }
    }
    mode
}

/// Which sections are shown, whether the fencer is asked, and the prefix of bans.
fn sections(
    given: &Parsed,
    format: Format,
    of_file: bool,
) -> Result<(Sections, bool, String), Refusal> {
    let mut chosen = Chosen::new(format);
    let mut fencing = 1;
    let levels = given.options.iter().filter(|(name, _)| *name == "fence-history");
    for (_, level) in levels {
        fencing = match level.as_str() {
            "" => 2,
            level => pcmk_types::number::int_at_least(Some(level), 0),
        };
        if fencing > 3 {
            return Err(usage("Fence history must be 0-3"));
        }
        chosen.fence(fencing);
    }
    if given.has("quiet") {
        chosen.sections -= Sections::TIMES;
    }
    if of_file || crate::cib_source::remote::is_selected() || given.has("watch-fencing") {
        fencing = 0;
        chosen.fence(0);
    }
    for (name, value) in &given.options {
        match *name {
            "include" => chosen.include(value)?,
            "exclude" => chosen.exclude(value)?,
            "hide-headers" => chosen.sections -= Sections::SUMMARY,
            "show-node-attributes" => chosen.sections |= Sections::ATTRIBUTES,
            "failcounts" => chosen.sections |= Sections::FAIL_COUNTS,
            "operations" => chosen.sections |= Sections::FAIL_COUNTS | Sections::OPERATIONS,
            "timing-details" => chosen.sections |= Sections::OPERATIONS,
            "tickets" => chosen.sections |= Sections::TICKETS,
            "neg-locations" => chosen.include(&format!("bans:{value}"))?,
            _ => {}
        }
    }
    Ok((chosen.sections, fencing > 0, chosen.ban_prefix))
}

struct Chosen {
    /// What everything is: text has no options.
    all: Sections,
    default: Sections,
    sections: Sections,
    ban_prefix: String,
}

impl Chosen {
    fn new(format: Format) -> Self {
        let main = Sections::SUMMARY | Sections::NODES | Sections::RESOURCES | Sections::FAILURES;
        let (all, default) = match format {
            Format::Console | Format::Text | Format::Line => {
                (Sections::ALL - Sections::OPTIONS, main)
            }
            Format::Html => (Sections::ALL, main),
            Format::Xml | Format::OldXml => (Sections::ALL, Sections::ALL),
            Format::None => (Sections::ALL, Sections::NONE),
        };
        let mut chosen = Self { all, default, sections: default, ban_prefix: String::new() };
        chosen.fence(1);
        chosen
    }

    fn fence(&mut self, level: i32) {
        match level {
            0 => self.sections -= Sections::FENCING,
            1 => self.sections |= Sections::FENCING_FAILED | Sections::FENCING_PENDING,
            _ => self.sections |= Sections::FENCING,
        }
    }

    fn include(&mut self, names: &str) -> Result<(), Refusal> {
        for name in names.split(',') {
            if name == "all" {
                self.sections = self.all;
            } else if let Some(rest) = name.strip_prefix("bans") {
                self.sections |= Sections::BANS;
                self.ban_prefix = rest.strip_prefix(':').unwrap_or_default().to_owned();
            } else if matches!(name, "default" | "defaults") {
                self.sections |= self.default;
            } else if name == "none" {
                self.sections = Sections::NONE;
            } else if let Some(section) = Sections::named(name) {
                self.sections |= section;
            } else {
                return Err(usage(
                    "--include options: all, attributes, bans[:PREFIX], counts, dc, default, \
                     failcounts, failures, fencing, fencing-failed, fencing-pending, \
                     fencing-succeeded, maint-mode, nodes, none, operations, options, resources, \
                     stack, summary, tickets, times",
                ));
            }
        }
        Ok(())
    }

    fn exclude(&mut self, names: &str) -> Result<(), Refusal> {
        for name in names.split(',') {
            if name == "all" {
                self.sections = Sections::NONE;
            } else if name == "none" {
                self.sections = self.all;
            } else if let Some(section) = Sections::named(name) {
                self.sections -= section;
            } else {
                return Err(usage(
                    "--exclude options: all, attributes, bans, counts, dc, failcounts, failures, \
                     fencing, fencing-failed, fencing-pending, fencing-succeeded, maint-mode, \
                     nodes, none, operations, options, resources, stack, summary, tickets, times",
                ));
            }
        }
        Ok(())
    }
}
