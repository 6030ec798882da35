use std::collections::BTreeSet;

use ha_xml::Document;
use pcmk_types::options::{cluster, fencing, primitive};

use super::resources::MAX_PRIMITIVES;
use super::{MAX_NODES, case, node_count};
use crate::stacks::whole::generated::config::Config;
use crate::stacks::whole::generated::xml;

/// The options of the product's tables that no seed sets, each with the reason.
const NOT_GENERATED: &[(&str, &str)] = &[
    ("cluster-infrastructure", "the DC sets it"),
    ("dc-version", "the DC sets it"),
    ("have-watchdog", "the DC sets it if the node runs sbd"),
    ("description", "it is a comment"),
];

const SCHEMA: &str =
    include_str!("../../../../../../../core/pacemaker/schema/src/description/cib.schema");

fn configs(count: u64) -> impl Iterator<Item = Config> {
    (1..=count).map(|seed| case(seed, node_count(seed)).config)
}

/// The attributes that the schema allows in an `<op>`.
fn operation_options() -> Vec<&'static str> {
    let (_, op) = SCHEMA.split_once("element op {").unwrap();
    let attributes = op.split_once("op-sets").unwrap().0.split('@').skip(1);
    attributes.filter_map(|it| it.split(|c: char| !c.is_alphabetic() && c != '-').next()).collect()
}

#[test]
fn every_option_and_choice_is_generated_or_listed_with_a_reason() {
    let mut generated = BTreeSet::new();
    for config in configs(3_000) {
        let document = Document::parse(xml::configuration(&config, 0, "").as_bytes()).unwrap();
        for element in document.root().descendants() {
            let mut add =
                |name: &str, value: &str| generated.insert((name.to_owned(), value.to_owned()));
            if element.is("nvpair") {
                add(element.attr("name").unwrap(), element.attr("value").unwrap());
            } else if element.is("op") {
                element.attrs().for_each(|attribute| _ = add(attribute.name, attribute.value));
            }
        }
    }
    let specs = || cluster::ALL.iter().chain(primitive::ALL).chain(fencing::ALL);
    assert!(operation_options().contains(&"on-fail"));
    for name in specs().map(pcmk_types::options::OptionSpec::name).chain(operation_options()) {
        let is_listed = NOT_GENERATED.iter().any(|(listed, _)| *listed == name);
        let is_generated = generated.iter().any(|(other, _)| other == name);
        assert_ne!(is_listed, is_generated, "{name} belongs in either tables.rs or NOT_GENERATED");
    }
    for spec in specs() {
        for choice in spec.choices() {
            let pair = (spec.name().to_owned(), (*choice).to_owned());
            assert!(generated.contains(&pair), "no seed sets {pair:?}");
        }
    }
}

#[test]
fn generated_configurations_are_valid() {
    for config in configs(500) {
        let text = format!(
            "<cib validate-with='pacemaker-3.9' epoch='1' num_updates='0' admin_epoch='0'>{}</cib>",
            xml::configuration(&config, 0, "")
        );
        let outcome =
            cib::Cib::parse(text.as_bytes()).unwrap().validate(schema::Version::new(3, 9));
        assert!(outcome.is_ok(), "{outcome:?} for {text}");
    }
}

#[test]
fn seeds_reach_the_largest_sizes_and_rarely_hide_a_missed_wake_up() {
    let all: Vec<Config> = configs(2_000).collect();
    assert_eq!(all.iter().map(|it| it.members().count()).max(), Some(MAX_PRIMITIVES));
    assert_eq!(all.iter().flat_map(Config::cluster_nodes).max().unwrap().0, MAX_NODES);
    let with_timers = all.iter().filter(|config| {
        config.properties.contains_key("cluster-recheck-interval")
            || config.members().any(|it| it.meta("failure-timeout").is_some())
    });
    assert!(with_timers.count() < all.len() / 5);
}
