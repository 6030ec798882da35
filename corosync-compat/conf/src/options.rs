//! The options of corosync.conf.
//!
//! [`table`] has one row for each option. The parser takes the option's type from it, validation
//! its default and range, a reload whether it may change, and the warnings when it has no effect.
//! `docs/spec/config.md` lists the steps for adding an option.

#[cfg(test)]
mod manual_tests;
mod spec;
mod table;

pub(crate) use spec::{
    Ignored, OptionSpec, OptionValues, Range, ReloadRule, Section, ValueType, address_link,
};
pub(crate) use table::*;

/// The option with this name in a section.
pub(crate) fn find(section: Section, name: &str) -> Option<&'static OptionSpec> {
    if section == Section::Node && address_link(name).is_some() {
        return Some(&NODE_RING_ADDR);
    }
    in_section(section).find(|option| option.name == name)
}

pub(crate) fn in_section(section: Section) -> impl Iterator<Item = &'static OptionSpec> {
    ALL.iter().copied().filter(move |option| option.section == section)
}

/// The option that a cmap key sets. Only the first and the last component of the key count, so
/// that link numbers and subsystem names do not matter.
pub(crate) fn of_key(key: &str) -> Option<&'static OptionSpec> {
    let (top_level, name) = (key.split_once('.')?.0, key.rsplit_once('.')?.1);
    ALL.iter().copied().find(|it| it.name == name && it.section.top_level() == top_level)
}

/// Sections of 1.x and of other programs. Any key in them is stored without a warning.
const OPEN_SECTIONS: [&str; 7] =
    ["aisexec.", "amf.", "event.", "pload.", "quorum.device.", "resources.", "service."];

/// Whether `path` is a known option, and so causes no warning. The parser itself checks the options
/// of `interface`, `node` and the logging subsections, whose cmap keys differ from their paths.
pub(crate) fn is_known(path: &str) -> bool {
    let sections =
        [Section::Totem, Section::Quorum, Section::Logging, Section::System, Section::Nozzle];
    sections.into_iter().any(|section| section.option_at(path).is_some())
        || OPEN_SECTIONS.iter().any(|prefix| path.starts_with(prefix))
        // These two are from 1.x.
        || matches!(path, "compatibility" | "totem.interface.ringnumber")
}

impl Section {
    /// The option of this section that has exactly this path.
    pub(crate) fn option_at(self, path: &str) -> Option<&'static OptionSpec> {
        find(self, path.strip_prefix(self.path())?.strip_prefix('.')?)
    }
}
