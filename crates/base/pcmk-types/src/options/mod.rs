//! The options that an administrator can set: one table for each kind of object.
//!
//! Daemons take names, defaults and allowed values from these tables. The daemons' `metadata`
//! and the tools' `--list-options` are generated from them. Names, types, values, defaults and
//! the order are those of Pacemaker 2.1.9, because pcs and crmsh read them. [`OptionSpec::at`]
//! applies what Pacemaker 3 changed.

pub mod cluster;
pub mod fencing;
mod metadata;
pub mod primitive;
mod revisions;
mod value;

pub use metadata::Daemon;
pub use revisions::{IgnoredOption, resolve_names};
pub use value::parse_fraction;

/// The definition of one option.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct OptionSpec {
    name: &'static str,
    former_name: Option<&'static str>,
    replacement: Option<&'static str>,
    value_type: ValueType,
    range: Range,
    default: Option<&'static str>,
    choices: &'static [&'static str],
    owner: Option<Daemon>,
    usage: Usage,
    summary: &'static str,
    description: &'static str,
}

/// The type of an option's value.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ValueType {
    /// See [`crate::boolean`].
    Boolean,
    /// See [`crate::interval`].
    Duration,
    Integer,
    NonnegativeInteger,
    /// A number followed by `%`.
    Percentage,
    Port,
    /// See [`crate::score`].
    Score,
    /// One of [`OptionSpec::choices`].
    Select,
    /// Any text.
    Text,
    /// A duration after which something fails.
    Timeout,
    /// See [`crate::version`].
    Version,
}

/// Whether an administrator is expected to set an option.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Usage {
    /// An ordinary option.
    Common,
    /// The default suits nearly all clusters.
    Advanced,
    /// Upstream will remove the option.
    Deprecated,
    /// The cluster sets the option itself.
    Generated,
}

/// How the valid values of an option differ from those of its type.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Range {
    OfType,
    /// An integer must be above 0.
    Positive,
    /// A duration may be negative.
    Signed,
}

impl OptionSpec {
    /// The current name.
    pub const fn name(&self) -> &'static str {
        self.name
    }

    /// A deprecated name, which applies if the current one is not set.
    pub fn former_name(&self) -> Option<&'static str> {
        self.former_name
    }

    /// The current name, if [`Self::listed_at`] returned this option as a deprecated alias.
    pub fn replacement(&self) -> Option<&'static str> {
        self.replacement
    }

    /// Whether the option, or this name of it, is deprecated.
    pub fn is_deprecated(&self) -> bool {
        self.usage == Usage::Deprecated || self.replacement.is_some()
    }

    /// The type that `--list-options` shows.
    pub fn value_type(&self) -> ValueType {
        self.value_type
    }

    /// The default, as it would be written in the CIB.
    pub fn default(&self) -> Option<&'static str> {
        self.default
    }

    /// The values of an option of type [`ValueType::Select`]. Empty for other types.
    pub fn choices(&self) -> &'static [&'static str] {
        self.choices
    }

    /// The daemon whose `metadata` lists a cluster option. Other daemons may read it too.
    pub fn owner(&self) -> Option<Daemon> {
        self.owner
    }

    /// Whether an administrator is expected to set the option.
    pub fn usage(&self) -> Usage {
        self.usage
    }

    /// A one-line description.
    pub fn summary(&self) -> &'static str {
        self.summary
    }

    /// The details that follow the summary. Empty if there are none.
    pub fn description(&self) -> &'static str {
        self.description
    }

    const fn new(
        name: &'static str,
        value_type: ValueType,
        default: Option<&'static str>,
        summary: &'static str,
        description: &'static str,
    ) -> Self {
        Self {
            name,
            former_name: None,
            replacement: None,
            value_type,
            range: Range::OfType,
            default,
            choices: &[],
            owner: None,
            usage: Usage::Common,
            summary,
            description,
        }
    }

    const fn formerly(self, name: &'static str) -> Self {
        Self { former_name: Some(name), ..self }
    }

    const fn one_of(self, choices: &'static [&'static str]) -> Self {
        Self { choices, ..self }
    }

    const fn within(self, range: Range) -> Self {
        Self { range, ..self }
    }

    const fn owned_by(self, owner: Daemon) -> Self {
        Self { owner: Some(owner), ..self }
    }

    const fn used(self, usage: Usage) -> Self {
        Self { usage, ..self }
    }
}

impl ValueType {
    /// The name that `--list-options` prints.
    pub fn name(self) -> &'static str {
        match self {
            Self::Boolean => "boolean",
            Self::Duration => "duration",
            Self::Integer => "integer",
            Self::NonnegativeInteger => "nonnegative_integer",
            Self::Percentage => "percentage",
            Self::Port => "port",
            Self::Score => "score",
            Self::Select => "select",
            Self::Text => "string",
            Self::Timeout => "timeout",
            Self::Version => "version",
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_default_is_valid_and_only_selects_have_choices() {
        for option in [cluster::ALL, fencing::ALL, primitive::ALL].concat() {
            let name = option.name();
            assert!(option.default().is_none_or(|default| option.allows(default)), "{name}");
            let is_select = option.value_type() == ValueType::Select;
            assert_eq!(is_select, !option.choices().is_empty(), "{name}");
        }
    }

    #[test]
    fn every_cluster_option_has_an_owner() {
        assert!(cluster::ALL.iter().all(|option| option.owner().is_some()));
    }
}
