//! What the table can state about an option, and how an option's effective value is determined.

use services::cmap::{Type, Value};

use crate::keys::Keys;
use crate::number;

/// One row of the option table.
#[derive(Clone, Copy)]
pub(crate) struct OptionSpec {
    pub(crate) section: Section,
    pub(crate) name: &'static str,
    pub(crate) value_type: ValueType,
    default: DefaultValue,
    /// Whether 0 selects the default.
    zero_is_unset: bool,
    /// Turns the configured or default value into the effective one.
    adjust: Option<fn(&OptionValues<'_>, u32) -> u32>,
    /// The range of the effective value.
    pub(crate) range: Range,
    /// An option whose effective value is a further lower bound.
    pub(crate) not_below: Option<&'static OptionSpec>,
    /// What upstream's message about a value out of range calls the option.
    pub(crate) label: &'static str,
    pub(crate) reload: ReloadRule,
    /// When the option has no effect, and is named in a warning [CONF-15].
    pub(crate) ignored: Option<Ignored>,
    /// The current name of an option that still works under this old name.
    pub(crate) new_name: Option<&'static str>,
    /// Whether cmap shows the effective value below `runtime.config.`.
    pub(crate) has_runtime_key: bool,
}

/// A section or subsection that has options.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Section {
    Totem,
    Interface,
    Member,
    Node,
    Quorum,
    Device,
    /// The `logger_subsys` and `logging_daemon` subsections have the same options.
    Logging,
    System,
    Nozzle,
    Resources,
    /// A subsection of `resources` that describes one monitored resource.
    PolledResource,
    Uidgid,
}

/// Which values the parser accepts, and how it stores them.
#[derive(Clone, Copy)]
pub(crate) enum ValueType {
    /// A decimal integer within the range of this cmap type.
    Integer(Type),
    /// A differentiated services code point, by its name or number. It is stored as a `u8`.
    Dscp,
    /// Any text. The code that uses the option may reject it later.
    Text,
    /// Any text is stored, but only `yes` and `no` have an effect.
    YesNo,
    /// One of `allowed`. Anything else is a syntax error with upstream's message `error`.
    Keyword { allowed: &'static [&'static str], error: &'static str },
}

#[derive(Clone, Copy)]
enum DefaultValue {
    None,
    Number(u32),
    Derived(fn(&OptionValues<'_>) -> u32),
    Text(&'static str),
}

/// A range that is narrower than that of the option's type.
#[derive(Clone, Copy)]
pub(crate) enum Range {
    Any,
    AtLeastMs(u32),
    Percentage,
}

/// What a reload does with a changed value [CONF-12].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum ReloadRule {
    /// The new value is applied.
    Applied,
    /// The new value is applied, unless `reload::plan` refuses the whole reload because of the
    /// change.
    Checked,
    /// The option keeps the value that it had at startup.
    Fixed,
    /// Fixed with udp and udpu, which create their sockets only once.
    FixedWithUdp,
    /// Like `FixedWithUdp`, but only without a nodelist, which otherwise supplies the value.
    FixedWithoutNodelist,
    /// Fixed for as long as the link exists, with every transport.
    FixedPerLink,
    /// Clients set the key in cmap, and a reload does not delete it.
    Preserved,
}

/// The condition under which a configured option has no effect [CONF-15].
#[derive(Clone, Copy)]
pub(crate) enum Ignored {
    WithoutKnet,
    /// The value is `yes`, and the transport is not knet.
    IfYesWithoutKnet,
    WithoutCrypto,
    Obsolete,
    /// The option is obsolete, but 0 describes what the daemon does anyway.
    ObsoleteUnlessZero,
    /// The option is obsolete, but `none` describes what the daemon does anyway.
    ObsoleteUnlessNone,
    UnlessYesOrNo,
    /// The value is `on`, which asks for source locations in the log.
    IfLoggingSource,
    WithoutLogfile,
    WithSchedRr,
    WithMaxPause,
}

impl Section {
    pub(crate) fn path(self) -> &'static str {
        match self {
            Self::Totem => "totem",
            Self::Interface => "totem.interface",
            Self::Member => "totem.interface.member",
            Self::Node => "nodelist.node",
            Self::Quorum => "quorum",
            Self::Device => "quorum.device",
            Self::Logging => "logging",
            Self::System => "system",
            Self::Nozzle => "nozzle",
            Self::Resources | Self::PolledResource => "resources",
            Self::Uidgid => "uidgid",
        }
    }

    pub(crate) fn top_level(self) -> &'static str {
        self.path().split_once('.').map_or(self.path(), |(top_level, _)| top_level)
    }
}

/// The link number in an option name of the form `ringN_addr`.
pub(crate) fn address_link(name: &str) -> Option<u32> {
    name.strip_prefix("ring")?.strip_suffix("_addr")?.parse().ok()
}

/// The methods that return `Self` are the builders that the table's rows use.
impl OptionSpec {
    /// An option without a default, which a reload may change.
    pub(super) const fn new(section: Section, name: &'static str, value_type: ValueType) -> Self {
        let is_yes_no = matches!(value_type, ValueType::YesNo);
        Self {
            section,
            name,
            value_type,
            default: DefaultValue::None,
            zero_is_unset: false,
            adjust: None,
            range: Range::Any,
            not_below: None,
            label: name,
            reload: ReloadRule::Applied,
            ignored: if is_yes_no { Some(Ignored::UnlessYesOrNo) } else { None },
            new_name: None,
            has_runtime_key: false,
        }
    }

    pub(super) const fn default(self, number: u32) -> Self {
        Self { default: DefaultValue::Number(number), ..self }
    }

    pub(super) const fn default_text(self, text: &'static str) -> Self {
        Self { default: DefaultValue::Text(text), ..self }
    }

    pub(super) const fn default_flag(self, is_on: bool) -> Self {
        self.default_text(if is_on { "yes" } else { "no" })
    }

    /// A default that also replaces a configured 0.
    pub(super) const fn nonzero_or(self, number: u32) -> Self {
        self.nonzero().default(number)
    }

    /// A default that depends on other options, and also replaces a configured 0.
    pub(super) const fn derived(self, derive: fn(&OptionValues<'_>) -> u32) -> Self {
        Self { default: DefaultValue::Derived(derive), ..self.nonzero() }
    }

    /// A configured 0 counts as not set.
    pub(super) const fn nonzero(self) -> Self {
        Self { zero_is_unset: true, ..self }
    }

    pub(super) const fn adjusted(self, adjust: fn(&OptionValues<'_>, u32) -> u32) -> Self {
        Self { adjust: Some(adjust), ..self }
    }

    pub(super) const fn range(self, range: Range, label: &'static str) -> Self {
        Self { range, label, ..self }
    }

    pub(super) const fn not_below(self, other: &'static Self) -> Self {
        Self { not_below: Some(other), ..self }
    }

    pub(super) const fn reload(self, reload: ReloadRule) -> Self {
        Self { reload, ..self }
    }

    pub(super) const fn ignored(self, condition: Ignored) -> Self {
        Self { ignored: Some(condition), ..self }
    }

    pub(super) const fn renamed_to(self, name: &'static str) -> Self {
        Self { new_name: Some(name), ..self }
    }

    pub(super) const fn runtime_key(self) -> Self {
        Self { has_runtime_key: true, ..self }
    }

    /// The cmap key of an option whose section occurs once.
    pub(crate) fn key(&self) -> String {
        format!("{}.{}", self.section.path(), self.name)
    }

    /// The cmap key of the option of one link or one node.
    pub(crate) fn key_at(&self, index: u32) -> String {
        format!("{}.{index}.{}", self.section.path(), self.name)
    }

    pub(crate) fn text_default(&self) -> Option<&'static str> {
        if let DefaultValue::Text(text) = self.default { Some(text) } else { None }
    }

    /// Whether a stored value takes the place of the default. A cmap client can store a value of
    /// any type, and one of the wrong type counts as not set.
    fn is_set_by(&self, value: &Value) -> bool {
        match self.value_type {
            ValueType::Integer(integer) => {
                let is_zero = number::typed(0, integer).as_ref() == Some(value);
                value.value_type() == integer && !(self.zero_is_unset && is_zero)
            }
            ValueType::Dscp => matches!(value, Value::U8(0..64)),
            ValueType::YesNo => matches!(value.as_text(), Some("yes" | "no")),
            ValueType::Text | ValueType::Keyword { .. } => value.as_text().is_some(),
        }
    }
}

/// The effective values of options: what the keys set, or else the defaults.
///
/// The accessors that return no `Option` panic unless the row has that type and a default. That
/// depends on the table only, and never on the configuration.
#[derive(Clone, Copy)]
pub(crate) struct OptionValues<'a> {
    keys: &'a Keys,
    token_nodes: u32,
    /// The link number or nodelist position whose `interface` or `node` options are read.
    index: u32,
}

impl<'a> OptionValues<'a> {
    pub(crate) fn new(keys: &'a Keys) -> Self {
        Self { keys, token_nodes: 0, index: 0 }
    }

    /// Sets the number of nodes for which the token timeout is calculated.
    pub(crate) fn with_token_nodes(self, token_nodes: u32) -> Self {
        Self { token_nodes, ..self }
    }

    /// Selects a link by its number, or a node by its position.
    pub(crate) fn at(self, index: impl Into<u32>) -> Self {
        Self { index: index.into(), ..self }
    }

    pub(super) fn token_nodes(&self) -> u32 {
        self.token_nodes
    }

    /// The option's cmap key, with the selected link or node.
    pub(crate) fn key(&self, option: &OptionSpec) -> String {
        match option.section {
            Section::Interface | Section::Node => option.key_at(self.index),
            _ => option.key(),
        }
    }

    /// The stored value, whatever its type.
    pub(crate) fn stored(&self, option: &OptionSpec) -> Option<&'a Value> {
        self.keys.value(&self.key(option))
    }

    pub(crate) fn get(&self, option: &OptionSpec) -> Option<Value> {
        let configured = self.stored(option).filter(|value| option.is_set_by(value)).cloned();
        match (configured.or_else(|| self.default_of(option))?, option.adjust) {
            (Value::U32(number), Some(adjust)) => Some(Value::U32(adjust(self, number))),
            (value, _) => Some(value),
        }
    }

    pub(crate) fn optional_text(&self, option: &OptionSpec) -> Option<&'a str> {
        let configured = self.stored(option).filter(|value| option.is_set_by(value));
        configured.and_then(Value::as_text).or(option.text_default())
    }

    pub(crate) fn optional_u32(&self, option: &OptionSpec) -> Option<u32> {
        self.get(option)?.as_u32()
    }

    pub(crate) fn text(&self, option: &OptionSpec) -> &'a str {
        self.optional_text(option).expect("a text option with a default")
    }

    pub(crate) fn is_yes(&self, option: &OptionSpec) -> bool {
        self.text(option) == "yes"
    }

    pub(crate) fn u8(&self, option: &OptionSpec) -> u8 {
        self.get(option).and_then(|value| value.as_u8()).expect("a u8 option with a default")
    }

    pub(crate) fn u32(&self, option: &OptionSpec) -> u32 {
        self.optional_u32(option).expect("a u32 option with a default")
    }

    pub(crate) fn u64(&self, option: &OptionSpec) -> u64 {
        self.get(option).and_then(|value| value.as_u64()).expect("a u64 option with a default")
    }

    pub(crate) fn i32(&self, option: &OptionSpec) -> i32 {
        match self.get(option) {
            Some(Value::I32(number)) => number,
            _ => unreachable!("{} is not an i32 option with a default", option.name),
        }
    }

    /// The `runtime.config.` key that shows the effective value, if the option has one. As with
    /// upstream, `yes` and `no` appear there as numbers.
    pub(crate) fn runtime_key(&self, option: &OptionSpec) -> Option<(String, Value)> {
        let value = match option.value_type {
            _ if !option.has_runtime_key => return None,
            ValueType::YesNo => Value::U32(self.is_yes(option).into()),
            _ => self.get(option)?,
        };
        Some((format!("runtime.config.{}", self.key(option)), value))
    }

    fn default_of(&self, option: &OptionSpec) -> Option<Value> {
        match (option.default, option.value_type) {
            (DefaultValue::Number(default), ValueType::Integer(integer)) => {
                number::typed(default.into(), integer)
            }
            (DefaultValue::Number(default), ValueType::Dscp) => {
                number::typed(default.into(), Type::U8)
            }
            (DefaultValue::Derived(derive), _) => Some(Value::U32(derive(self))),
            (DefaultValue::Text(text), _) => Some(Value::text(text)),
            (DefaultValue::None | DefaultValue::Number(_), _) => None,
        }
    }
}
