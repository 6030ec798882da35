//! Option tables that drive both a program's parser and its help.
//!
//! A program lists its options once, as [`Opt`] values. [`section`] formats them for the help, from
//! which the option lists of the man pages are generated. [`Reader`] parses a command line by the
//! same table, and [`Getopt`] does so for programs that must behave like glibc's getopt. Tools that
//! must match GLib pass the table to their own parser.

mod getopt;
mod reader;
mod version;

pub use getopt::{Getopt, GetoptError, Match};
pub use lexopt::{Error, ValueExt};
pub use reader::{Arg, Reader, unexpected};
pub use version::{RELEASE, release_line};

/// The column at which descriptions start.
const DESCRIPTION_COLUMN: usize = 28;
const LINE_WIDTH: usize = 80;

/// A command-line option.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Opt {
    /// The name after two dashes. It is empty if the option has only a letter.
    pub long: &'static str,
    /// The letter after one dash.
    pub short: Option<char>,
    /// The name of the option's value, if it takes one. A name in brackets, such as `[DIR]`, makes
    /// the value optional.
    pub value: Option<&'static str>,
    /// One sentence without a final full stop. An empty text hides the option.
    pub help: &'static str,
}

impl Opt {
    /// An option with a long name and a letter.
    pub const fn new(long: &'static str, short: char, help: &'static str) -> Self {
        Self { long, short: Some(short), value: None, help }
    }

    /// An option that has no letter.
    pub const fn long_only(long: &'static str, help: &'static str) -> Self {
        Self { long, short: None, value: None, help }
    }

    /// An option that has no long name.
    pub const fn letter_only(short: char, help: &'static str) -> Self {
        Self::new("", short, help)
    }

    /// The same option, taking a value that the help calls `name`.
    pub const fn takes(self, name: &'static str) -> Self {
        Self { value: Some(name), ..self }
    }

    /// Whether the option takes a value that is not optional.
    fn needs_value(&self) -> bool {
        self.value.is_some_and(|name| !name.starts_with('['))
    }

    /// The option as the help spells it, such as `-l, --logfile=FILE`.
    fn label(&self) -> String {
        let long = self.long;
        let names = match self.short {
            Some(letter) if long.is_empty() => format!("-{letter}"),
            Some(letter) => format!("-{letter}, --{long}"),
            None => format!("--{long}"),
        };
        match self.value {
            None => names,
            Some(value) if long.is_empty() => format!("{names} {value}"),
            Some(value) => match value.strip_prefix('[') {
                Some(rest) => format!("{names}[={rest}"),
                None => format!("{names}={value}"),
            },
        }
    }
}

/// Formats a titled group of options for a help text. The result is empty if all are hidden.
///
/// The man page generator parses this format: a blank line, `Title:`, and then each option indented
/// by two spaces. At least two spaces separate an option from its description, which starts on the
/// next line if the option is too wide. Lines break only at spaces, so that clients can search the
/// help for option names.
pub fn section(title: &str, options: &[Opt]) -> String {
    let entries: String = options.iter().filter(|opt| !opt.help.is_empty()).map(entry).collect();
    if entries.is_empty() { entries } else { format!("\n{title}:\n{entries}") }
}

fn entry(opt: &Opt) -> String {
    let mut text = String::new();
    let mut margin = format!("  {}", opt.label());
    if margin.len() + 2 > DESCRIPTION_COLUMN {
        text = std::mem::take(&mut margin) + "\n";
    }
    for line in wrap(opt.help, LINE_WIDTH - DESCRIPTION_COLUMN) {
        text.push_str(&format!("{margin:<DESCRIPTION_COLUMN$}{line}\n"));
        margin.clear();
    }
    text
}

/// A word that is longer than `width` gets a line of its own.
fn wrap(text: &str, width: usize) -> Vec<String> {
    let mut lines: Vec<String> = Vec::new();
    for word in text.split_whitespace() {
        match lines.last_mut() {
            Some(line) if line.chars().count() + 1 + word.chars().count() <= width => {
                line.push(' ');
                line.push_str(word);
            }
            _ => lines.push(word.to_owned()),
        }
    }
    lines
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_form_of_option_has_its_spelling() {
        let options = [
            Opt::new("logfile", 'l', "One").takes("FILE"),
            Opt::long_only("settle", "Two").takes("[DIR]"),
            Opt::letter_only('c', "Three").takes("FILE"),
            Opt::letter_only('f', "Four"),
            Opt::new("hidden", 'x', ""),
        ];
        let expected = "
Options:
  -l, --logfile=FILE        One
  --settle[=DIR]            Two
  -c FILE                   Three
  -f                        Four
";
        assert_eq!(section("Options", &options), expected);
    }

    #[test]
    fn wide_options_and_long_descriptions_wrap() {
        let help = "Descriptions wrap at spaces and never inside of --an-option-name";
        let options = [
            Opt::long_only("exactly-as-wide-as-max", "Fits"),
            Opt::long_only("one-column-over-the-max", help),
        ];
        let expected = "
Options:
  --exactly-as-wide-as-max  Fits
  --one-column-over-the-max
                            Descriptions wrap at spaces and never inside of
                            --an-option-name
";
        assert_eq!(section("Options", &options), expected);
    }

    #[test]
    fn a_group_of_hidden_options_has_no_title() {
        assert_eq!(section("Deprecated", &[Opt::long_only("old", "")]), "");
    }
}
