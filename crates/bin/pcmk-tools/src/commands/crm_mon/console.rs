//! The whole terminal: the cluster from where somebody has scrolled to, and keys that choose what
//! is shown.
//!
//! Keys are those of Pacemaker 2.1.9's `crm_mon`. What scrolls and `q` are ours.

mod screen;
mod keys;

use status::Sections;

use super::options::Settings;
use crate::print::print_sequences;
use screen::{lines, screenful};
use keys::{Key, typed};

/// The terminal's other page, without a cursor.
const ENTER: &str = "\x1b[?1049h\x1b[?25l";
const LEAVE: &str = "\x1b[?25h\x1b[?1049l";
/// Where nobody says how large it is.
const SIZE: (usize, usize) = (80, 24);

/// What keys ask for; where several come at once, the greatest counts.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Asked {
    /// To see another part of what is there.
    Scroll,
    /// To see the cluster anew.
    Refresh,
    /// To end.
    Quit,
    /// Nothing: the terminal is gone.
    Gone,
}

/// A terminal that shows the cluster; as before when it is dropped.
pub(super) struct Console {
    /// Nothing where standard input is no terminal.
    keys: Option<system_libs::terminal::Keys>,
    text: String,
    /// What keys there are, while somebody looks at that.
    help: Option<String>,
    /// The first row that is shown.
    top: usize,
    /// How much of the history of fencing is shown.
    fencing: u8,
}

impl Console {
    /// # Errors
    /// Nobody knows a terminal of the kind that the environment says.
    pub(super) fn open(settings: &Settings) -> Result<Self, String> {
        system_libs::terminal::kind().map_err(|kind| {
            format!(
                "Error opening terminal: {kind}.\n\
                 Set TERM to your terminal's type, or run crm_mon with --output-as=text."
            )
        })?;
        let keys = system_libs::terminal::Keys::take().ok();
        print_sequences(ENTER);
        let has = |sections| settings.sections.any(sections);
        let fencing = match () {
            () if settings.sections.all(Sections::FENCING) => 3,
            () if has(Sections::FENCING_SUCCEEDED) => 2,
            () if has(Sections::FENCING) => 1,
            () => 0,
        };
        Ok(Self { keys, text: String::new(), help: None, top: 0, fencing })
    }

    /// Whether somebody can press keys.
    pub(super) fn has_keys(&self) -> bool {
        self.keys.is_some()
    }

    /// Shows a text from where somebody has scrolled to, unless he looks at the keys.
    pub(super) fn show(&mut self, text: String) {
        self.text = text;
        if self.help.is_none() {
            self.draw();
        }
    }

    /// Shows what is there again, as the terminal is now.
    pub(super) fn draw(&mut self) {
        let (columns, rows) = system_libs::terminal::size().unwrap_or(SIZE);
        let lines = lines(self.help.as_ref().unwrap_or(&self.text), columns);
        print_sequences(&screenful(&lines, &mut self.top, columns, rows));
    }

    /// Gives the terminal back to whoever had it, stops this process, and takes the terminal
    /// again when it goes on.
    pub(super) fn pause(&mut self) {
        let had_keys = self.keys.take().is_some();
        print_sequences(LEAVE);
        let _ = nix::sys::signal::raise(nix::sys::signal::Signal::SIGSTOP);
        self.keys = had_keys.then(|| system_libs::terminal::Keys::take().ok()).flatten();
        print_sequences(ENTER);
        self.draw();
    }

    /// What the keys that were pressed ask for.
    pub(super) fn keys(&mut self, settings: &mut Settings) -> Asked {
        let Some(typed) = typed() else { return Asked::Gone };
        let asked = typed.into_iter().map(|key| self.key(key, settings));
        asked.max().unwrap_or(Asked::Scroll)
    }

    fn key(&mut self, key: Key, settings: &mut Settings) -> Asked {
        let page = system_libs::terminal::size().unwrap_or(SIZE).1.saturating_sub(2).cast_signed();
        let top = match key {
            Key::Lines(lines) => self.top.saturating_add_signed(lines),
            Key::Pages(pages) => self.top.saturating_add_signed(pages * page),
            Key::Start => 0,
            Key::End => usize::MAX,
            Key::Char(key) => return self.char(key, settings),
            Key::Other => return self.char('\n', settings),
        };
        self.top = top;
        Asked::Scroll
    }

    fn char(&mut self, key: char, settings: &mut Settings) -> Asked {
        let is_known = self.choose(key, settings);
        if key == '?' || is_known && self.help.is_some() {
            self.top = if self.help.is_some() { self.top } else { 0 };
            self.help = Some(self.keys_that_are(settings));
            return Asked::Scroll;
        }
        if self.help.take().is_some() {
            self.top = 0;
            return Asked::Refresh;
        }
        if key == 'q' { Asked::Quit } else { Asked::Refresh }
    }

    /// Changes what is shown, as the reference's keys do; whether the key is one of them.
    fn choose(&mut self, key: char, settings: &mut Settings) -> bool {
        let (sections, show) = (&mut settings.sections, &mut settings.show);
        match key {
            'm' => {
                self.fencing = (self.fencing + 1) % 4;
                *sections -= Sections::FENCING;
                *sections |= match self.fencing {
                    0 => Sections::NONE,
                    1 => Sections::FENCING_FAILED | Sections::FENCING_PENDING,
                    _ => Sections::FENCING,
                };
                settings.fencing = self.fencing > 0;
            }
            'c' => sections.toggle(Sections::TICKETS),
            'f' => sections.toggle(Sections::FAIL_COUNTS),
            'n' => show.by_node = !show.by_node,
            'o' => {
                sections.toggle(Sections::OPERATIONS);
                settings.timing &= sections.any(Sections::OPERATIONS);
            }
            'r' => show.inactive = !show.inactive,
            'R' => {
                let detail = !show.node_ids;
                (show.node_ids, show.clone_detail, show.implicit) = (detail, detail, detail);
                (show.feature_sets, show.descriptions) = (detail, detail);
            }
            't' => {
                settings.timing = !settings.timing;
                if settings.timing {
                    *sections |= Sections::OPERATIONS;
                }
            }
            'A' => sections.toggle(Sections::ATTRIBUTES),
            'L' => sections.toggle(Sections::BANS),
            'D' => sections.toggle(Sections::SUMMARY),
            'b' => show.brief = !show.brief,
            'j' => show.pending = !show.pending,
            _ => return false,
        }
        true
    }

    /// What keys there are, with a star where the thing is shown.
    fn keys_that_are(&self, settings: &Settings) -> String {
        let has = |sections| settings.sections.any(sections);
        let show = settings.show;
        let lines = [
            ('c', has(Sections::TICKETS), "Tickets"),
            ('f', has(Sections::FAIL_COUNTS), "Fail counts"),
            ('n', show.by_node, "Resources grouped by node"),
            ('o', has(Sections::OPERATIONS), "Operation history"),
            ('r', show.inactive, "Inactive resources"),
            ('t', settings.timing, "Timestamps and durations in the operation history"),
            ('A', has(Sections::ATTRIBUTES), "Node attributes"),
            ('L', has(Sections::BANS), "Location constraints with negative scores"),
            ('D', !has(Sections::SUMMARY), "Hide the cluster summary"),
            ('R', show.node_ids, "Details such as node IDs and clone instances"),
            ('b', show.brief, "Resource counts instead of a full list"),
            ('j', show.pending, "Pending operations"),
        ];
        let mut text = "Press a key to toggle its display option (* means on):\n\n".to_owned();
        for (key, is_on, what) in lines {
            let star = if is_on { '*' } else { ' ' };
            text.push_str(&format!("{star} {key}: \t{what}\n"));
        }
        text.push_str(&format!(
            "{} m: \tFencing history level: 0 none, 1 failed and pending, 2 or 3 all\n\n\
             Press any other key to return to the status display.\n\
             There, the arrow and page keys scroll, and q quits.\n",
            self.fencing
        ));
        text
    }
}

impl Drop for Console {
    fn drop(&mut self) {
        print_sequences(LEAVE);
    }
}
