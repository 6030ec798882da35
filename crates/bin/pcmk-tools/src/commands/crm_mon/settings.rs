//! Validates the command line, and derives the format, the mode and the sections from it.

use status::{Sections, ShowOptions};

use super::args::{Args, Format, FormatChoice, Mode, SectionChange};
use super::error::UsageError;

const DEFAULT_INTERVAL_MS: u32 = 5000;
const DEFAULT_PID_FILE: &str = "/tmp/ClusterMon.pid";

/// The circumstances that affect the meaning of the options.
#[derive(Clone, Copy, Debug)]
pub(super) struct Context {
    /// The CIB is a file, so there are no updates and no fencer.
    pub(super) reads_file: bool,
    /// The program's name ends in `.cgi`, so a web server runs it.
    pub(super) is_cgi_program: bool,
    /// There is a terminal that the console can use. Without one, the default is one-shot text.
    pub(super) has_terminal: bool,
}

/// The effective settings. Keys in the console change the display options among them.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Settings {
    pub(super) format: Format,
    pub(super) mode: Mode,
    /// `None` for standard output.
    pub(super) output_file: Option<String>,
    pub(super) sections: Sections,
    /// Whether to query the fencer for its history.
    pub(super) fence_history: bool,
    pub(super) show: ShowOptions,
    /// Whether the operation history has timestamps and durations.
    pub(super) timing: bool,
    pub(super) node: Option<String>,
    pub(super) resource: Option<String>,
    /// Only bans whose constraint ID has this prefix are shown.
    pub(super) ban_prefix: String,
    /// The time between reconnection attempts and between reloads of an HTML page. A change is
    /// shown at once if the last update is older than this.
    pub(super) interval_ms: u32,
    pub(super) external_agent: Option<String>,
    pub(super) external_recipient: Option<String>,
    /// Whether the external agent also runs for fencing events.
    pub(super) watch_fencing: bool,
    pub(super) pid_file: String,
    pub(super) verbosity: usize,
    pub(super) explain: bool,
}

impl Settings {
    pub(super) fn new(args: &Args<'_>, context: Context) -> Result<Self, UsageError> {
        let format = match args.format {
            Some(FormatChoice::Known(format)) => format,
            Some(FormatChoice::Unknown(name)) => {
                return Err(UsageError::UnknownFormat(name.into()));
            }
            None if context.is_cgi_program => Format::Html,
            None => Format::Console,
        };
        let interval_ms = args.interval.map_or(Ok(DEFAULT_INTERVAL_MS), parse_interval)?;
        let output_file = args.as_html.or(args.output_to).filter(|file| *file != "-");
        let (format, mode) = format_and_mode(args, context, format, output_file.is_some())?;
        if context.is_cgi_program || args.web_cgi {
            check_cgi(args, context, mode)?;
        }
        let selection = SectionSelection::new(args, context, format)?;
        let filter = |name: Option<&str>| name.filter(|name| *name != "*").map(str::to_owned);
        Ok(Self {
            format,
            mode,
            output_file: output_file.map(str::to_owned),
            sections: selection.sections,
            fence_history: selection.fence_history_level > 0,
            show: ShowOptions {
                inactive: args.show.inactive || format.is_xml(),
                pending: true,
                newer_api: format.is_xml() && crate::output::has_newer_api_schema(),
                is_live: !context.reads_file,
                ..args.show
            },
            timing: args.timing || format.is_xml(),
            node: filter(args.node),
            resource: filter(args.resource),
            ban_prefix: selection.ban_prefix,
            interval_ms,
            external_agent: args.external_agent.map(str::to_owned),
            external_recipient: args.external_recipient.map(str::to_owned),
            watch_fencing: args.watch_fencing,
            pid_file: args.pid_file.unwrap_or(DEFAULT_PID_FILE).to_owned(),
            // In the console, log messages would appear in the middle of the status.
            verbosity: if format == Format::Console { 0 } else { args.verbosity },
            explain: args.explain,
        })
    }
}

fn parse_interval(text: &str) -> Result<u32, UsageError> {
    pcmk_types::interval::interval_ms(text).ok_or_else(|| UsageError::InvalidInterval(text.into()))
}

/// Reconciles the requested format with the requested mode.
fn format_and_mode(
    args: &Args<'_>,
    context: Context,
    format: Format,
    has_output_file: bool,
) -> Result<(Format, Mode), UsageError> {
    let mode = match context.reads_file {
        true => Some(Mode::OneShot),
        false => args.mode.or(context.is_cgi_program.then_some(Mode::OneShot)),
    };
    // A daemon has no terminal, so it needs an output file or an external agent.
    if mode == Some(Mode::Daemon) && args.external_agent.is_none() {
        if !has_output_file {
            return Err(UsageError::DaemonWithoutDestination);
        }
        if format == Format::None {
            return Err(UsageError::DaemonWithoutFormat);
        }
    }
    let is_interactive =
        matches!(mode, None | Some(Mode::Update)) && !has_output_file && context.has_terminal;
    let format = match format {
        Format::Console if is_interactive => return Ok((Format::Console, Mode::Update)),
        Format::Console => Format::Text,
        format => format,
    };
    let mode = match mode {
        // Outside the console, only a file can be updated.
        Some(Mode::Update) if !has_output_file => Mode::OneShot,
        mode => mode.unwrap_or(Mode::OneShot),
    };
    Ok((format, mode))
}

fn check_cgi(args: &Args<'_>, context: Context, mode: Mode) -> Result<(), UsageError> {
    if context.reads_file {
        Err(UsageError::CgiWithFile)
    } else if args.external_agent.is_some() {
        Err(UsageError::CgiWithExternalAgent)
    } else if mode == Mode::Daemon {
        Err(UsageError::CgiWithDaemon)
    } else {
        Ok(())
    }
}

/// The sections to show, as the options are applied to the format's default.
struct SectionSelection {
    /// What `all` means for the format. In text, it excludes the cluster options.
    all: Sections,
    default: Sections,
    sections: Sections,
    fence_history_level: i32,
    ban_prefix: String,
}

impl SectionSelection {
    fn new(args: &Args<'_>, context: Context, format: Format) -> Result<Self, UsageError> {
        let mut selection = Self::default_for(format);
        for level in &args.fence_history {
            let level = match *level {
                "" => 2,
                level => pcmk_types::number::int_at_least(Some(level), 0),
            };
            if level > 3 {
                return Err(UsageError::InvalidFenceHistory);
            }
            selection.set_fence_history(level);
        }
        if args.quiet {
            selection.sections -= Sections::TIMES;
        }
        // The local fencer knows nothing about a file or a remote cluster.
        if context.reads_file || crate::cib_source::remote::is_selected() || args.watch_fencing {
            selection.set_fence_history(0);
        }
        for change in &args.section_changes {
            match change {
                SectionChange::Add(sections) => selection.sections |= *sections,
                SectionChange::Remove(sections) => selection.sections -= *sections,
                SectionChange::Include(names) => selection.include(names)?,
                SectionChange::Exclude(names) => selection.exclude(names)?,
            }
        }
        Ok(selection)
    }

    fn default_for(format: Format) -> Self {
        let main = Sections::SUMMARY | Sections::NODES | Sections::RESOURCES | Sections::FAILURES;
        let (all, default) = match format {
            Format::Console | Format::Text | Format::SimpleStatus => {
                (Sections::all() - Sections::OPTIONS, main)
            }
            Format::Html => (Sections::all(), main),
            Format::Xml | Format::LegacyXml => (Sections::all(), Sections::all()),
            Format::None => (Sections::all(), Sections::empty()),
        };
        let ban_prefix = String::new();
        let mut selection =
            Self { all, default, sections: default, fence_history_level: 0, ban_prefix };
        selection.set_fence_history(1);
        selection
    }

    /// Only level 0 removes sections, so level 1 does not undo a higher one.
    fn set_fence_history(&mut self, level: i32) {
        self.fence_history_level = level;
        match level {
            0 => self.sections -= Sections::FENCING,
            1 => self.sections |= Sections::FENCING_FAILED | Sections::FENCING_PENDING,
            _ => self.sections |= Sections::FENCING,
        }
    }

    fn include(&mut self, names: &str) -> Result<(), UsageError> {
        for name in names.split(',') {
            if name == "all" {
                self.sections = self.all;
            } else if let Some(rest) = name.strip_prefix("bans") {
                self.sections |= Sections::BANS;
                self.ban_prefix = rest.strip_prefix(':').unwrap_or_default().to_owned();
            } else if matches!(name, "default" | "defaults") {
                self.sections |= self.default;
            } else if name == "none" {
                self.sections = Sections::empty();
            } else {
                self.sections |=
                    Sections::from_option_name(name).ok_or(UsageError::InvalidInclude)?;
            }
        }
        Ok(())
    }

    fn exclude(&mut self, names: &str) -> Result<(), UsageError> {
        for name in names.split(',') {
            match name {
                "all" => self.sections = Sections::empty(),
                "none" => self.sections = self.all,
                name => {
                    self.sections -=
                        Sections::from_option_name(name).ok_or(UsageError::InvalidExclude)?;
                }
            }
        }
        Ok(())
    }
}
