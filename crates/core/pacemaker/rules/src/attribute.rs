//! `expression`, which compares a node attribute with a value [RULE-7].

use std::cmp::Ordering;

use ha_xml::NodeRef;
use pcmk_types::codes::ReturnCode;

use crate::value::{ValueType, compare};
use crate::{Findings, RuleInput, ValueLookup};

/// An expression's `operation`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Comparison {
    Defined,
    NotDefined,
    Equal,
    NotEqual,
    Less,
    LessOrEqual,
    Greater,
    GreaterOrEqual,
}

const COMPARISONS: [(&str, Comparison); 8] = [
    ("defined", Comparison::Defined),
    ("not_defined", Comparison::NotDefined),
    ("eq", Comparison::Equal),
    ("ne", Comparison::NotEqual),
    ("lt", Comparison::Less),
    ("lte", Comparison::LessOrEqual),
    ("gt", Comparison::Greater),
    ("gte", Comparison::GreaterOrEqual),
];

const TYPES: [(&str, ValueType); 4] = [
    ("string", ValueType::Text),
    ("integer", ValueType::Integer),
    ("number", ValueType::Number),
    ("version", ValueType::Version),
];

pub(crate) fn expression(
    element: NodeRef<'_>,
    input: &RuleInput<'_>,
    findings: &mut Findings,
) -> ReturnCode {
    let id = id_for_messages(element, findings);
    let Some(attribute) = element.attr("attribute") else {
        findings.error(format!(
            "Treating expression {id} as not passing because attribute was not specified"
        ));
        return ReturnCode::UNPACK_ERROR;
    };
    // The expression fails outright. If `#role` were treated as an undefined attribute it would
    // pass "ne", and a ban that Pacemaker 2.1.5 never applied would stop the resource on every
    // node.
    if attribute == "#role" && !input.feature_set.ignores_invalid_input() {
        findings.warn(format!(
            "Treating expression {id} as not passing because #role is not supported (set the \
             role of the location constraint or its rule instead)"
        ));
        return ReturnCode::OP_UNSATISFIED;
    }
    let expanded = input.matched.and_then(|matched| matched.replace(attribute));
    let attribute = expanded.as_deref().unwrap_or(attribute);
    let Some(comparison) = comparison(element, id, findings) else {
        return ReturnCode::UNPACK_ERROR;
    };
    if input.feature_set.ignores_invalid_input()
        && let Some(defect) = defect(element, comparison)
    {
        findings.error(format!("Treating expression {id} as not passing because {defect}"));
        return ReturnCode::UNPACK_ERROR;
    }
    // [RULE-13] Otherwise "ne" would pass in cluster options and meta-attributes, whatever it names.
    if input.node.is_none() && !input.feature_set.ignores_invalid_input() {
        return ReturnCode::OP_UNSATISFIED;
    }
    let actual = input.node.and_then(|node| node.value(attribute));
    // An empty value matches an empty attribute as well as a missing one.
    let both_empty = actual == Some("") && element.attr("value") == Some("");
    let reference = reference(element, comparison, id, input, findings);
    let reference = if both_empty { actual } else { reference };
    let value_type = type_of(element, comparison, actual, reference, id, findings);
    apply_comparison(comparison, actual, reference, value_type)
}

/// A defect that fails the expression from Pacemaker 3 on. Older feature sets only warn about it.
fn defect(element: NodeRef<'_>, comparison: Comparison) -> Option<String> {
    let invalid = |name: &str, valid: &[&str]| {
        let value = element.attr(name)?;
        let is_valid = valid.iter().any(|word| value.eq_ignore_ascii_case(word));
        (!is_valid).then(|| format!("'{value}' is not a valid {name}"))
    };
    let takes_value = !matches!(comparison, Comparison::Defined | Comparison::NotDefined);
    let value = (takes_value != element.attr("value").is_some()).then(|| {
        let needs = if takes_value { "requires a" } else { "takes no" };
        format!("operation {} {needs} value", element.attr("operation").unwrap_or_default())
    });
    invalid("value-source", &["literal", "param", "meta"])
        .or(value)
        .or_else(|| invalid("type", &TYPES.map(|(name, _)| name)))
}

fn id_for_messages<'d>(element: NodeRef<'d>, findings: &mut Findings) -> &'d str {
    match element.xml_id() {
        Some(id) if !id.is_empty() => id,
        _ => {
            findings.warn("expression element has no id".to_string());
            "without ID"
        }
    }
}

fn comparison(element: NodeRef<'_>, id: &str, findings: &mut Findings) -> Option<Comparison> {
    let operation = element.attr("operation");
    let parse = |text: &str| {
        let found = COMPARISONS.iter().find(|(name, _)| text.eq_ignore_ascii_case(name));
        found.map(|(_, comparison)| *comparison)
    };
    let comparison = operation.and_then(parse);
    if comparison.is_none() {
        let reason = match operation {
            None => "it has no operation".to_string(),
            Some(text) => format!("'{text}' is not a valid operation"),
        };
        findings.error(format!("Treating expression {id} as not passing because {reason}"));
    }
    comparison
}

/// The value to compare with: a literal, a resource parameter or a meta-attribute, as
/// `value-source` selects [RULE-8]. Before Pacemaker 3, an empty `value` counts as missing.
fn reference<'a>(
    element: NodeRef<'a>,
    comparison: Comparison,
    id: &str,
    input: &RuleInput<'a>,
    findings: &mut Findings,
) -> Option<&'a str> {
    let source = element.attr("value-source").unwrap_or("literal");
    let is = |name: &str| source.eq_ignore_ascii_case(name);
    let lookup: Option<Option<&'a dyn ValueLookup>> = if is("param") {
        Some(input.parameters)
    } else if is("meta") {
        Some(input.meta)
    } else {
        if !is("literal") {
            findings.warn(format!(
                "Expression {id} has invalid value-source value '{source}', using default \
                 ('literal')"
            ));
        }
        None
    };
    let value = element.attr("value");
    let unused = matches!(comparison, Comparison::Defined | Comparison::NotDefined);
    match value {
        Some(_) if unused => findings.warn(format!(
            "Ignoring value in expression {id} because it is unused when boolean-op is {}",
            element.attr("operation").unwrap_or_default()
        )),
        None if !unused => findings.warn(format!("expression {id} has no value")),
        _ => {}
    }
    let keeps_empty = input.feature_set.ignores_invalid_input();
    let value = value.filter(|value| keeps_empty || !value.is_empty())?;
    match lookup {
        None => Some(value),
        Some(lookup) => lookup.and_then(|lookup| lookup.value(value)),
    }
}

/// The expression's `type`, or the default for its operation and values.
fn type_of(
    element: NodeRef<'_>,
    comparison: Comparison,
    actual: Option<&str>,
    reference: Option<&str>,
    id: &str,
    findings: &mut Findings,
) -> ValueType {
    let Some(name) = element.attr("type") else {
        let has_dot = |value: Option<&str>| value.is_some_and(|value| value.contains('.'));
        return match comparison {
            Comparison::Less
            | Comparison::LessOrEqual
            | Comparison::Greater
            | Comparison::GreaterOrEqual
                if has_dot(actual) || has_dot(reference) =>
            {
                ValueType::Number
            }
            Comparison::Less
            | Comparison::LessOrEqual
            | Comparison::Greater
            | Comparison::GreaterOrEqual => ValueType::Integer,
            Comparison::Defined
            | Comparison::NotDefined
            | Comparison::Equal
            | Comparison::NotEqual => ValueType::Text,
        };
    };
    let entry = TYPES.iter().find(|(entry, _)| name.eq_ignore_ascii_case(entry));
    entry.map_or_else(
        || {
            findings.warn(format!(
                "Non-empty node attribute values will be treated as equal for expression {id} \
                 because '{name}' is not a valid type"
            ));
            ValueType::Unknown
        },
        |(_, entry)| *entry,
    )
}

/// Compares an attribute's value with the reference value, and returns `OK` if the comparison
/// holds. A missing value equals only another missing value, and fails every ordering comparison.
fn apply_comparison(
    comparison: Comparison,
    actual: Option<&str>,
    reference: Option<&str>,
    value_type: ValueType,
) -> ReturnCode {
    let order = match (actual, reference) {
        (Some(actual), Some(reference)) => compare(actual, reference, value_type),
        (None, None) => Ordering::Equal,
        (None, Some(_)) => Ordering::Less,
        (Some(_), None) => Ordering::Greater,
    };
    let ordered = actual.is_some() && reference.is_some();
    let (passes, otherwise) = match comparison {
        Comparison::Defined => (actual.is_some(), ReturnCode::OP_UNSATISFIED),
        Comparison::NotDefined => (actual.is_none(), ReturnCode::OP_UNSATISFIED),
        Comparison::Equal => (order.is_eq(), ReturnCode::OP_UNSATISFIED),
        Comparison::NotEqual => (order.is_ne(), ReturnCode::OP_UNSATISFIED),
        _ if !ordered => (false, ReturnCode::OP_UNSATISFIED),
        Comparison::Less => (order.is_lt(), ReturnCode::AFTER_RANGE),
        Comparison::LessOrEqual => (order.is_le(), ReturnCode::AFTER_RANGE),
        Comparison::Greater => (order.is_gt(), ReturnCode::BEFORE_RANGE),
        Comparison::GreaterOrEqual => (order.is_ge(), ReturnCode::BEFORE_RANGE),
    };
    if passes { ReturnCode::OK } else { otherwise }
}
