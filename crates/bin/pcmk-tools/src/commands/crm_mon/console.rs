//! The interactive console: a scrollable full-screen display, with keys that toggle its options.
//!
//! The keys are those of Pacemaker 2.1.9's `crm_mon`. Systole adds scrolling and `q`.

mod keys;
mod screen;

use status::Sections;
use system_libs::terminal::UnknownTerminal;

use super::args::set_detail;
use super::settings::Settings;
use crate::print::print_sequences;
use keys::{Key, read_keys};
use screen::{render_page, wrap_text};

/// Switches to the alternate screen and hides the cursor.
const ENTER_SCREEN: &str = "\x1b[?1049h\x1b[?25l";
const LEAVE_SCREEN: &str = "\x1b[?25h\x1b[?1049l";
/// The columns and rows to assume if the terminal does not report its size.
const DEFAULT_SIZE: (usize, usize) = (80, 24);

/// The effect of a key. If several keys arrive at once, the greatest one applies.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum KeyAction {
    /// Redraw the same text, possibly at another position.
    Scroll,
    /// Query the cluster and render the status again.
    Refresh,
    Quit,
    /// Standard input has been closed.
    Hangup,
}

/// The console. Dropping it restores the terminal.
pub(super) struct Console {
    /// Keeps the terminal in cbreak mode. It is `None` if standard input is not a terminal.
    cbreak: Option<system_libs::terminal::CbreakMode>,
    text: String,
    /// The help text, while it is shown in place of the status.
    help: Option<String>,
    /// The index of the first visible row.
    top: usize,
    /// The level of the fencing history, from 0 to 3, through which the `m` key cycles.
    fence_history_level: u8,
}

impl Console {
    /// Takes over the terminal.
    ///
    /// # Errors
    /// `TERM` is unset or names an unknown terminal type.
    pub(super) fn open(settings: &Settings) -> Result<Self, UnknownTerminal> {
        system_libs::terminal::terminal_type()?;
        let cbreak = system_libs::terminal::CbreakMode::enable().ok();
        print_sequences(ENTER_SCREEN);
        let has = |sections| settings.sections.intersects(sections);
        let fence_history_level = match () {
            () if settings.sections.contains(Sections::FENCING) => 3,
            () if has(Sections::FENCING_SUCCEEDED) => 2,
            () if has(Sections::FENCING) => 1,
            () => 0,
        };
        Ok(Self { cbreak, text: String::new(), help: None, top: 0, fence_history_level })
    }

    pub(super) fn has_keys(&self) -> bool {
        self.cbreak.is_some()
    }

    /// Replaces the status text and keeps the scroll position. If the help is open, the text
    /// appears when it is closed.
    pub(super) fn show(&mut self, text: String) {
        self.text = text;
        if self.help.is_none() {
            self.draw();
        }
    }

    /// Redraws the screen at the terminal's current size.
    pub(super) fn draw(&mut self) {
        let (columns, rows) = system_libs::terminal::size().unwrap_or(DEFAULT_SIZE);
        let lines = wrap_text(self.help.as_ref().unwrap_or(&self.text), columns);
        print_sequences(&render_page(&lines, &mut self.top, columns, rows));
    }

    /// Restores the terminal and stops this process, as for Ctrl-Z. When the process continues, it
    /// takes over the terminal again.
    pub(super) fn pause(&mut self) {
        let had_cbreak = self.cbreak.take().is_some();
        print_sequences(LEAVE_SCREEN);
        let _ = nix::sys::signal::raise(nix::sys::signal::Signal::SIGSTOP);
        self.cbreak =
            had_cbreak.then(|| system_libs::terminal::CbreakMode::enable().ok()).flatten();
        print_sequences(ENTER_SCREEN);
        self.draw();
    }

    /// Reads and handles the pending keys.
    pub(super) fn handle_keys(&mut self, settings: &mut Settings) -> KeyAction {
        let Some(keys) = read_keys() else { return KeyAction::Hangup };
        let actions = keys.into_iter().map(|key| self.handle_key(key, settings));
        actions.max().unwrap_or(KeyAction::Scroll)
    }

    fn handle_key(&mut self, key: Key, settings: &mut Settings) -> KeyAction {
        let page =
            system_libs::terminal::size().unwrap_or(DEFAULT_SIZE).1.saturating_sub(2).cast_signed();
        let top = match key {
            Key::Lines(lines) => self.top.saturating_add_signed(lines),
            Key::Pages(pages) => self.top.saturating_add_signed(pages * page),
            Key::Start => 0,
            Key::End => usize::MAX,
            Key::Char(key) => return self.handle_char(key, settings),
            Key::Other => return self.handle_char('\n', settings),
        };
        self.top = top;
        KeyAction::Scroll
    }

    /// `?` opens the help. It stays open while options are toggled, and any other key closes it.
    fn handle_char(&mut self, key: char, settings: &mut Settings) -> KeyAction {
        let is_option = self.toggle_option(key, settings);
        if key == '?' || is_option && self.help.is_some() {
            self.top = if self.help.is_some() { self.top } else { 0 };
            self.help = Some(self.help_text(settings));
            return KeyAction::Scroll;
        }
        if self.help.take().is_some() {
            self.top = 0;
            return KeyAction::Refresh;
        }
        if key == 'q' { KeyAction::Quit } else { KeyAction::Refresh }
    }

    /// Toggles the display option of a key. Returns false if the key has none.
    fn toggle_option(&mut self, key: char, settings: &mut Settings) -> bool {
        let (sections, show) = (&mut settings.sections, &mut settings.show);
        match key {
            'm' => {
                self.fence_history_level = (self.fence_history_level + 1) % 4;
                *sections -= Sections::FENCING;
                *sections |= match self.fence_history_level {
                    0 => Sections::empty(),
                    1 => Sections::FENCING_FAILED | Sections::FENCING_PENDING,
                    _ => Sections::FENCING,
                };
                settings.fence_history = self.fence_history_level > 0;
            }
            'c' => sections.toggle_group(Sections::TICKETS),
            'f' => sections.toggle_group(Sections::FAIL_COUNTS),
            'n' => show.by_node = !show.by_node,
            'o' => {
                sections.toggle_group(Sections::OPERATIONS);
                settings.timing &= sections.intersects(Sections::OPERATIONS);
            }
            'r' => show.inactive = !show.inactive,
            'R' => set_detail(show, !show.node_ids),
            't' => {
                settings.timing = !settings.timing;
                if settings.timing {
                    *sections |= Sections::OPERATIONS;
                }
            }
            'A' => sections.toggle_group(Sections::ATTRIBUTES),
            'L' => sections.toggle_group(Sections::BANS),
            'D' => sections.toggle_group(Sections::SUMMARY),
            'b' => show.brief = !show.brief,
            'j' => show.pending = !show.pending,
            _ => return false,
        }
        true
    }

    /// The list of keys, with a star for each option that is on.
    fn help_text(&self, settings: &Settings) -> String {
        let has = |sections| settings.sections.intersects(sections);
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
        for (key, is_on, description) in lines {
            let star = if is_on { '*' } else { ' ' };
            text.push_str(&format!("{star} {key}: \t{description}\n"));
        }
        text.push_str(&format!(
            "{} m: \tFencing history level: 0 none, 1 failed and pending, 2 or 3 all\n\n\
             Press any other key to return to the status display.\n\
             There, the arrow and page keys scroll, and q quits.\n",
            self.fence_history_level
        ));
        text
    }
}

impl Drop for Console {
    fn drop(&mut self) {
        print_sequences(LEAVE_SCREEN);
    }
}
