//! Adds rarely used features to a configuration, such as legacy syntax, attribute sets with rules,
//! ID references, cloned fence devices and the `container` meta-attribute.

use compare::xml::random::Rng;

use crate::config::{node_name, nvset};
use crate::tree::Element;

/// Adds one to four random features, and sometimes an old feature set.
pub(crate) fn add_rare_cases(rng: &mut Rng, cib: &mut Element) {
    const MUTATIONS: [fn(&mut Rng, &mut Element); 12] = [
        old_promotables,
        cloned_device,
        contained,
        ruled_set,
        ruled_set,
        second_set,
        op_attributes,
        shared_operations,
        nested_rule,
        lifetime,
        remote_attributes,
        rare_options,
    ];
    for _ in 0..1 + rng.below(4) {
        rng.one(&MUTATIONS)(rng, cib);
    }
    if rng.once_in(4) {
        cib.set("crm_feature_set", rng.one(&["3.0.3", "3.0.12", "3.0.14", "3.1.0", "3.15.0"]));
    }
}

/// Picks a random element called `name` in a section of the configuration.
fn any_of<'a>(
    rng: &mut Rng,
    cib: &'a mut Element,
    section: &str,
    name: &str,
) -> Option<&'a mut Element> {
    let mut found = Vec::new();
    cib.child("configuration").child(section).collect_named(name, &mut found);
    if found.is_empty() {
        return None;
    }
    let at = rng.below(found.len());
    Some(found.swap_remove(at))
}

fn id_of(element: &Element) -> String {
    element.get("id").unwrap_or_default().to_owned()
}

/// Converts a promotable clone to the legacy `<master>` syntax.
fn old_promotables(rng: &mut Rng, cib: &mut Element) {
    let Some(clone) = any_of(rng, cib, "resources", "clone") else { return };
    let mut pairs = Vec::new();
    clone.collect_named("nvpair", &mut pairs);
    if !pairs.iter().any(|pair| pair.get("name") == Some("promotable")) {
        return;
    }
    for pair in pairs {
        match pair.get("name") {
            Some("promoted-max") => pair.set("name", "master-max"),
            Some("promoted-node-max") => pair.set("name", "master-node-max"),
            // A `<master>` is promotable without this attribute.
            Some("promotable") => pair.set("name", "description"),
            _ => {}
        }
    }
    "master".clone_into(&mut clone.name);
}

/// Wraps a fence device in a clone or a group.
fn cloned_device(rng: &mut Rng, cib: &mut Element) {
    let kind = rng.one(&["clone", "group"]);
    let resources = cib.child("configuration").child("resources");
    let device = resources.children.iter_mut().find(|rsc| rsc.get("class") == Some("stonith"));
    if let Some(device) = device {
        let outer = Element::id(kind, &format!("{}-{kind}", id_of(device)));
        *device = outer.with_child(device.clone());
    }
}

/// Sets a resource's `container` meta-attribute, so that it restarts with another resource.
fn contained(rng: &mut Rng, cib: &mut Element) {
    let other = any_of(rng, cib, "resources", "primitive").map(|it| id_of(it));
    let (Some(other), Some(rsc)) = (other, any_of(rng, cib, "resources", "primitive")) else {
        return;
    };
    if other != id_of(rsc) && rsc.get("class") != Some("stonith") {
        let values = [("container".to_owned(), other)];
        let id = format!("{}-container", id_of(rsc));
        rsc.children.push(nvset("meta_attributes", &id, &values));
    }
}

fn rule_for(rng: &mut Rng, id: &str) -> Element {
    let mut rule = Element::id("rule", &format!("{id}-rule")).with("score", "INFINITY");
    let inner = format!("{id}-rule-e");
    rule.children.push(match rng.below(4) {
        0 => Element::id("date_expression", &inner)
            .with("operation", rng.one(&["gt", "gt"]))
            .with("start", rng.one(&["2020-01-01", "2030-06-01"])),
        1 => Element::id("date_expression", &inner).with("operation", "date_spec").with_child(
            Element::id("date_spec", &format!("{inner}-s"))
                .with("hours", rng.one(&["0-8", "9-22", "22-23"]))
                .with("weekdays", rng.one(&["1-5", "2", "6-7"])),
        ),
        2 => Element::id("expression", &inner)
            .with("attribute", rng.one(&["site", "rack"]))
            .with("operation", "defined"),
        _ => Element::id("expression", &inner)
            .with("attribute", "#uname")
            .with("operation", rng.one(&["eq", "ne"]))
            .with("value", &node_name(rng.below(3))),
    });
    rule
}

/// Adds a rule to an existing attribute set.
fn ruled_set(rng: &mut Rng, cib: &mut Element) {
    let kind = rng.one(&["meta_attributes", "instance_attributes", "utilization"]);
    let section = if rng.once_in(5) { "nodes" } else { "resources" };
    if let Some(set) = any_of(rng, cib, section, kind) {
        let id = id_of(set);
        if !id.is_empty() && !set.children.iter().any(|child| child.name == "rule") {
            set.children.insert(0, rule_for(rng, &id));
        }
    }
}

/// Adds a set of meta-attributes whose score ranks it before or after the others.
fn second_set(rng: &mut Rng, cib: &mut Element) {
    let kind = rng.one(&["primitive", "primitive", "group", "clone"]);
    let Some(rsc) = any_of(rng, cib, "resources", kind) else { return };
    let id = format!("{}-more", id_of(rsc));
    let table: [(&str, &str); 7] = [
        ("target-role", "Stopped"),
        ("resource-stickiness", "77"),
        ("priority", "2"),
        ("is-managed", "false"),
        ("migration-threshold", "2"),
        ("allow-migrate", "true"),
        ("requires", "quorum"),
    ];
    let (name, value) = rng.one(&table);
    let mut set = nvset("meta_attributes", &id, &[(name.to_owned(), value.to_owned())]);
    set.set("score", rng.one(&["1", "100", "-5"]));
    if rng.once_in(2) {
        set.children.insert(0, rule_for(rng, &id));
    }
    rsc.children.insert(0, set);
}

/// Adds an attribute set to an operation.
fn op_attributes(rng: &mut Rng, cib: &mut Element) {
    let Some(op) = any_of(rng, cib, "resources", "op") else { return };
    let id = id_of(op);
    if op.children.is_empty() {
        let (kind, name, value) = rng.one(&[
            ("meta_attributes", "on-fail", "restart"),
            ("meta_attributes", "on-fail", "fence"),
            ("meta_attributes", "on-fail", "restart-container"),
            ("meta_attributes", "timeout", "33s"),
            ("meta_attributes", "interval", "17s"),
            ("meta_attributes", "enabled", "false"),
            ("meta_attributes", "role", "Promoted"),
            ("meta_attributes", "failure-timeout", "30s"),
            ("instance_attributes", "OCF_CHECK_LEVEL", "10"),
            ("instance_attributes", "timeout", "44s"),
        ]);
        let set = nvset(kind, &format!("{id}-own"), &[(name.to_owned(), value.to_owned())]);
        op.children.push(set);
    }
}

/// Makes a resource refer to another's operations with `id-ref`.
fn shared_operations(rng: &mut Rng, cib: &mut Element) {
    let Some(from) = any_of(rng, cib, "resources", "operations") else { return };
    if from.get("id-ref").is_some() {
        return;
    }
    from.set("id", "shared-operations");
    let mut all = Vec::new();
    cib.child("configuration").child("resources").collect_named("operations", &mut all);
    let at = rng.below(all.len());
    if all[at].get("id").is_none() {
        *all[at] = Element::new("operations").with("id-ref", "shared-operations");
    }
}

/// Nests a rule in a location constraint's rule.
fn nested_rule(rng: &mut Rng, cib: &mut Element) {
    let Some(rule) = any_of(rng, cib, "constraints", "rule") else { return };
    let id = format!("{}-in", id_of(rule));
    let mut inner = Element::id("rule", &id).with("boolean-op", rng.one(&["or", "and"]));
    for at in 0..2 {
        let source = rng.one(&["literal", "param", "meta"]);
        inner.children.push(
            Element::id("expression", &format!("{id}-{at}"))
                .with("attribute", rng.one(&["site", "#uname", "load", "#cluster-name"]))
                .with("operation", rng.one(&["eq", "ne", "lt", "gte"]))
                .with("value", rng.one(&["a", "node1", "state", "priority", "7"]))
                .with("value-source", source),
        );
    }
    rule.children.push(inner);
}

/// Adds a `lifetime` rule to a constraint.
fn lifetime(rng: &mut Rng, cib: &mut Element) {
    let kind = rng.one(&["rsc_location", "rsc_colocation", "rsc_order"]);
    let Some(constraint) = any_of(rng, cib, "constraints", kind) else { return };
    if constraint.children.is_empty() {
        let rule = rule_for(rng, &format!("{}-life", id_of(constraint)));
        constraint.children.push(Element::new("lifetime").with_child(rule));
    }
}

/// Adds `node` entries with attributes for remote and guest nodes.
fn remote_attributes(rng: &mut Rng, cib: &mut Element) {
    for name in remote_names(cib) {
        if rng.once_in(3) {
            continue;
        }
        let (attribute, value) = rng.one(&[
            ("standby", "on"),
            ("site", "b"),
            ("maintenance", "true"),
            ("rack", "2"),
            ("#health-x", "red"),
        ]);
        let values = [(attribute.to_owned(), value.to_owned())];
        let node = Element::id("node", &name)
            .with("type", "remote")
            .with("uname", &name)
            .with_child(nvset("instance_attributes", &format!("{name}-attributes"), &values));
        cib.child("configuration").child("nodes").children.push(node);
    }
}

/// The names of all remote and guest nodes.
pub(crate) fn remote_names(cib: &mut Element) -> Vec<String> {
    let mut found = Vec::new();
    cib.child("configuration").child("resources").collect_named("primitive", &mut found);
    let mut names = Vec::new();
    for rsc in found {
        if rsc.get("type") == Some("remote") {
            names.push(id_of(rsc));
        }
        let pairs = rsc.children.iter().flat_map(|set| &set.children);
        let guest = pairs.filter(|pair| pair.get("name") == Some("remote-node"));
        names.extend(guest.filter_map(|pair| pair.get("value")).map(str::to_owned));
    }
    names
}

/// Adds a rarely used cluster option.
fn rare_options(rng: &mut Rng, cib: &mut Element) {
    let (name, value) = rng.one(&[
        ("node-health-green", "3"),
        ("node-health-yellow", "-7"),
        ("node-pending-timeout", "10min"),
        ("fence-remote-without-quorum", "true"),
    ]);
    let pair = Element::id("nvpair", "rare-option").with("name", name).with("value", value);
    let options = cib.child("configuration").child("crm_config");
    if let Some(set) = options.children.first_mut()
        && !set.children.iter().any(|have| have.get("id") == Some("rare-option"))
    {
        set.children.push(pair);
    }
}
