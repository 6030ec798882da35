//! Fills the bash completion template from an option list.

use super::help::{self, HelpOption, OptionGroup};

const TEMPLATE: &str = include_str!("completion.bash");

/// The placeholders of values that are completed as files or as directories.
const FILES: &[&str] = &["FILE", "DEST", "PATH"];
const DIRECTORIES: &[&str] = &["DIR", "DIRECTORY"];

/// The values of `--output-as`. A program supports those that the option's description names.
const FORMATS: &[&str] = &["console", "html", "none", "text", "xml"];

/// The completion script of the program `name`.
pub(super) fn script(name: &str, groups: &[OptionGroup]) -> String {
    // The word after an option with an optional value is not that value.
    let needs_value = |option: &HelpOption| {
        option.value().is_some_and(|value| !value.trim_start_matches([' ', '=']).starts_with('['))
    };
    TEMPLATE
        .replace("@NAME@", name)
        .replace("@FUNCTION@", &name.replace('-', "_"))
        .replace("@OPTIONS@", &names(groups, |_| true))
        .replace("@VALUE_OPTIONS@", &names(groups, needs_value))
        .replace("@FILE_OPTIONS@", &names(groups, |option| takes(option, FILES)))
        .replace("@DIRECTORY_OPTIONS@", &names(groups, |option| takes(option, DIRECTORIES)))
        .replace("@FORMATS@", &formats(groups))
}

/// The names of the selected options, separated by spaces.
fn names(groups: &[OptionGroup], is_selected: impl Fn(&HelpOption) -> bool) -> String {
    let selected = help::options(groups).filter(|option| is_selected(option));
    selected.flat_map(HelpOption::names).collect::<Vec<_>>().join(" ")
}

fn takes(option: &HelpOption, placeholders: &[&str]) -> bool {
    let value = option.value().unwrap_or_default();
    placeholders.iter().any(|placeholder| has_word(value, placeholder))
}

fn formats(groups: &[OptionGroup]) -> String {
    let option = help::options(groups).find(|o| o.names().any(|name| name == "--output-as"));
    let description = option.map_or("", |option| option.description.as_str());
    let named = FORMATS.iter().copied().filter(|format| has_word(description, format));
    named.collect::<Vec<_>>().join(" ")
}

fn has_word(text: &str, word: &str) -> bool {
    text.split(|c: char| !c.is_ascii_alphabetic()).any(|found| found == word)
}
