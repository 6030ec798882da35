//! The effective timeouts of the totem protocol, their ranges, and the keys that show them
//! [CONF-7].

use services::cmap::{Type, Value};
pub use totem::Timing;

use crate::document::Document;
use crate::error::{ConfigError, ErrorKind};
use crate::keys::Keys;
use crate::options::{self, OptionSpec, OptionValues, Range, Section};

/// The timeouts that `keys` set or imply for a cluster of `nodes` nodes. They are not validated.
pub fn effective(keys: &Keys, nodes: u32) -> Timing {
    options::ring_timing(&OptionValues::new(keys).with_token_nodes(nodes))
}

/// The keys below `runtime.config.totem.` that do not belong to a link.
pub(crate) fn runtime_keys(values: &OptionValues<'_>) -> Vec<(String, Value)> {
    let keys = options::in_section(Section::Totem).filter_map(|option| values.runtime_key(option));
    let mut keys: Vec<_> = keys.collect();
    // Clients that track these keys see this order, so sort them independently of the table: `u32`
    // values first, then by name.
    keys.sort_by_cached_key(|(key, value)| (value.value_type() != Type::U32, key.clone()));
    keys
}

/// Checks the effective values of the `totem` section against the ranges in the option table.
pub(crate) fn check_ranges(
    values: &OptionValues<'_>,
    document: &Document,
) -> Result<(), ConfigError> {
    for option in options::in_section(Section::Totem) {
        let Some(reason) = range_violation(option, values) else { continue };
        let key = option.key();
        // Upstream blames a derived retransmit timeout on the options that it is derived from.
        if option.name == options::TOKEN_RETRANSMIT.name && document.keys.value(&key).is_none() {
            let reason = "Not appropriate token or token_retransmits_before_loss_const value set";
            let sources = [options::TOKEN_RETRANSMITS.key(), options::TOKEN.key()];
            return Err(document.error_at_first(ErrorKind::Totem, sources, reason));
        }
        return Err(document.error_at(ErrorKind::Totem, &key, reason));
    }
    Ok(())
}

/// Upstream's message if the option's value is out of range.
fn range_violation(option: &OptionSpec, values: &OptionValues<'_>) -> Option<String> {
    let (label, value) = (option.label, values.optional_u32(option)?);
    match option.range {
        Range::AtLeastMs(min) if value < min => {
            Some(format!("The {label} parameter ({value} ms) may not be less than ({min} ms)."))
        }
        // Upstream prints the percentage as a signed number.
        Range::Percentage if value > 100 => Some(format!(
            "The {label} parameter ({}%) must be between 0 (disabled) and 100.",
            value.cast_signed()
        )),
        _ => {
            let bound = option.not_below?;
            let min = values.u32(bound);
            (value < min).then(|| {
                format!(
                    "The {label} parameter ({value} ms) may not be less than {} ({min} ms).",
                    bound.label
                )
            })
        }
    }
}

#[cfg(test)]
mod tests;
