//! The parsed command line of `crm_mon`. [`super::settings`] validates it and applies defaults.

use status::{Sections, ShowOptions};

use crate::arguments::ParsedArgs;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Format {
    /// An interactive display that takes over the terminal and updates itself.
    Console,
    Text,
    Html,
    Xml,
    /// The XML of `--as-xml`, whose root element is `crm_mon`.
    LegacyXml,
    /// One line for Nagios-style monitoring.
    SimpleStatus,
    None,
}

impl Format {
    /// Parses the value of `--output-as`, ignoring case.
    fn from_name(name: &str) -> Option<Self> {
        match name.to_ascii_lowercase().as_str() {
            "console" => Some(Self::Console),
            "text" => Some(Self::Text),
            "html" => Some(Self::Html),
            "xml" => Some(Self::Xml),
            "none" => Some(Self::None),
            _ => None,
        }
    }

    pub(super) fn is_xml(self) -> bool {
        matches!(self, Self::Xml | Self::LegacyXml)
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Mode {
    /// Prints the status once.
    OneShot,
    /// Updates the status whenever the cluster changes.
    Update,
    /// Like `Update`, but in a background process.
    Daemon,
}

/// The format that an option has selected.
#[derive(Clone, Copy, Debug)]
pub(super) enum FormatChoice<'a> {
    Known(Format),
    /// An invalid value of `--output-as`. It is an error only if no later option overrides it.
    Unknown(&'a str),
}

/// An option that changes the set of sections. These apply in command line order.
#[derive(Clone, Debug)]
pub(super) enum SectionChange {
    Add(Sections),
    Remove(Sections),
    /// The comma-separated value of `--include`.
    Include(String),
    /// The comma-separated value of `--exclude`.
    Exclude(String),
}

/// The options as they were given. Of those that set the same field, the last one wins.
#[derive(Debug, Default)]
pub(super) struct Args<'a> {
    pub(super) format: Option<FormatChoice<'a>>,
    pub(super) mode: Option<Mode>,
    /// The value of `--output-as`, even if a later option has selected another format.
    pub(super) output_as: Option<&'a str>,
    pub(super) as_xml: bool,
    pub(super) output_to: Option<&'a str>,
    /// The file of `--as-html`, which takes precedence over `output_to`.
    pub(super) as_html: Option<&'a str>,
    pub(super) html_title: Option<&'a str>,
    pub(super) html_stylesheet: Option<&'a str>,
    pub(super) html_cgi: bool,
    pub(super) web_cgi: bool,
    pub(super) xml_file: Option<&'a str>,
    pub(super) section_changes: Vec<SectionChange>,
    /// The values of all `--fence-history` options. An omitted level is empty.
    pub(super) fence_history: Vec<&'a str>,
    pub(super) show: ShowOptions,
    pub(super) timing: bool,
    pub(super) node: Option<&'a str>,
    pub(super) resource: Option<&'a str>,
    pub(super) explain: bool,
    pub(super) quiet: bool,
    pub(super) verbosity: usize,
    pub(super) interval: Option<&'a str>,
    pub(super) pid_file: Option<&'a str>,
    pub(super) external_agent: Option<&'a str>,
    pub(super) external_recipient: Option<&'a str>,
    pub(super) watch_fencing: bool,
}

impl<'a> Args<'a> {
    pub(super) fn parse(parsed: &'a ParsedArgs) -> Self {
        let mut args = Self::default();
        for (name, value) in &parsed.options {
            args.parse_output_option(name, value);
            args.parse_display_option(name, value);
        }
        args
    }

    /// The options that select the format, the mode, and the source and destination.
    fn parse_output_option(&mut self, option: &str, value: &'a str) {
        let format = |format| Some(FormatChoice::Known(format));
        match option {
            "output-as" => {
                self.output_as = Some(value);
                self.format =
                    Format::from_name(value).map_or(Some(FormatChoice::Unknown(value)), format);
            }
            "output-to" => self.output_to = Some(value),
            "html-cgi" => self.html_cgi = true,
            "html-stylesheet" => self.html_stylesheet = Some(value),
            "html-title" => self.html_title = Some(value),
            "interval" => {
                self.interval = Some(value);
                // A daemon updates its output anyway, and stays a daemon.
                if self.mode != Some(Mode::Daemon) {
                    self.mode = Some(Mode::Update);
                }
            }
            "one-shot" => self.mode = Some(Mode::OneShot),
            "daemonize" => self.mode = Some(Mode::Daemon),
            "pid-file" => self.pid_file = Some(value),
            "external-agent" => self.external_agent = Some(value),
            "external-recipient" => self.external_recipient = Some(value),
            "watch-fencing" => self.watch_fencing = true,
            "xml-file" => (self.xml_file, self.mode) = (Some(value), Some(Mode::OneShot)),
            "as-html" => (self.as_html, self.format) = (Some(value), format(Format::Html)),
            "as-xml" => (self.as_xml, self.format) = (true, format(Format::LegacyXml)),
            "simple-status" => {
                (self.format, self.mode) = (format(Format::SimpleStatus), Some(Mode::OneShot));
            }
            "disable-ncurses" => self.format = format(Format::Text),
            "web-cgi" => {
                self.web_cgi = true;
                (self.format, self.mode) = (format(Format::Html), Some(Mode::OneShot));
            }
            "verbose" => self.verbosity += 1,
            _ => {}
        }
    }

    /// The options that select what the status shows.
    fn parse_display_option(&mut self, option: &str, value: &'a str) {
        use SectionChange::{Add, Exclude, Include, Remove};
        let (sections, show) = (&mut self.section_changes, &mut self.show);
        match option {
            "include" => sections.push(Include(value.to_owned())),
            "exclude" => sections.push(Exclude(value.to_owned())),
            "node" => self.node = Some(value),
            "resource" => self.resource = Some(value),
            "group-by-node" => show.by_node = true,
            "inactive" => show.inactive = true,
            "failcounts" => sections.push(Add(Sections::FAIL_COUNTS)),
            "operations" => sections.push(Add(Sections::FAIL_COUNTS | Sections::OPERATIONS)),
            "timing-details" => {
                self.timing = true;
                sections.push(Add(Sections::OPERATIONS));
            }
            "tickets" => sections.push(Add(Sections::TICKETS)),
            "fence-history" => self.fence_history.push(value),
            "neg-locations" => sections.push(Include(format!("bans:{value}"))),
            "show-node-attributes" => sections.push(Add(Sections::ATTRIBUTES)),
            "explain" => self.explain = true,
            "hide-headers" => sections.push(Remove(Sections::SUMMARY)),
            "show-detail" => set_detail(show, true),
            "show-description" => show.descriptions = true,
            "brief" => show.brief = true,
            "quiet" => self.quiet = true,
            _ => {}
        }
    }
}

/// Switches all display options that `--show-detail` and the console's `R` key control.
pub(super) fn set_detail(show: &mut ShowOptions, is_on: bool) {
    (show.node_ids, show.clone_detail, show.implicit) = (is_on, is_on, is_on);
    (show.feature_sets, show.descriptions) = (is_on, is_on);
}
