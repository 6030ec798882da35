//! `--set-parameter` and `--delete-parameter`.
//!
//! An attribute may be set on a clone, on the resource in it, or on the members of a group. The
//! choice follows `crm_resource` of Pacemaker 2.1.9, because users and cluster shells rely on it.

use std::collections::BTreeSet;

use ha_xml::{Document, EditError, Element, NodeRef};
use pcmk_types::codes::ReturnCode;
use pcmk_types::key::clone_strip;
use sched_model::{Cluster, ResourceKind, RscIdx};
use scheduler::Plan;

use super::args::{Args, AttributeKind};
use super::definition::new_element;
use super::effects;
use super::error::{CommandError, EINVAL, ENXIO, UsageError};
use super::session::Session;
use crate::cib_source::query_xpath;
use crate::errno::ENOTUNIQ;
use crate::output::{Destination, Format, Output};

const RESOURCES: &str = "resources";

/// `--set-parameter`
pub(super) fn set(
    session: &mut Session,
    resource: &str,
    name: &str,
    args: &Args,
    output: &mut Output,
) -> Result<(), CommandError> {
    let value = args.value.as_deref().filter(|value| !value.is_empty());
    let value = value.ok_or(UsageError::MissingValue)?;
    let rsc = session.resource()?;
    if args.attribute_kind == AttributeKind::Element {
        edit_xml_attribute(session, rsc, name, Some(value))?;
        output.info(&format!("Set attribute: name={name} value={value}"));
        return Ok(());
    }
    let editor = Editor { session, output, force: args.force, is_temporary: false };
    let mut update = Update::new(editor, value, args.recursive);
    let result = update.run(rsc, resource, Selector::from_args(name, args));
    // After a failure, this still lists the attributes that were set.
    update.print_settings();
    result?;
    for Setting { nvpair_id, .. } in update.settings {
        effects::warn_if_ruled_out(session, &nvpair_id, name, output);
    }
    if args.attribute_kind == AttributeKind::Meta && !args.force {
        effects::warn_if_overridden(session, rsc, (name, value), output);
    }
    Ok(())
}

/// `--delete-parameter`
pub(super) fn delete(
    session: &mut Session,
    resource: &str,
    name: &str,
    args: &Args,
    output: &mut Output,
) -> Result<(), CommandError> {
    let rsc = session.resource()?;
    if args.attribute_kind == AttributeKind::Element {
        edit_xml_attribute(session, rsc, name, None)?;
        output.info(&format!("Deleted attribute: {name}"));
        return Ok(());
    }
    let mut editor = Editor { session, output, force: args.force, is_temporary: false };
    editor.delete(rsc, resource, Selector::from_args(name, args))?;
    effects::warn_if_in_template(session, rsc, (args.attribute_kind, name), output);
    Ok(())
}

/// Sets a meta-attribute for `--restart`, or deletes it if `value` is `None`. `resource` is the
/// name of `rsc` in the configuration.
pub(super) fn set_meta(
    session: &mut Session,
    (rsc, resource): (RscIdx, &str),
    (name, value): (&str, Option<&str>),
    force: bool,
    output: &mut Output,
) -> Result<(), ReturnCode> {
    let mut editor = Editor { session, output, force, is_temporary: true };
    let Some(value) = value else { return editor.delete(rsc, resource, Selector::meta(name)) };
    let mut update = Update::new(editor, value, false);
    update.run(rsc, resource, Selector::meta(name))?;
    update.print_settings();
    Ok(())
}

/// The IDs of the resources that [`set_meta`] would change, each with the value that it sets
/// itself. An inherited value counts as `None`.
pub(super) fn own_meta_values(
    session: &mut Session,
    (rsc, resource): (RscIdx, &str),
    name: &str,
    force: bool,
) -> Vec<(String, Option<String>)> {
    let output = &mut Output::new(Format::None, Destination::Stdout, String::new());
    let mut editor = Editor { session, output, force, is_temporary: true };
    let targets = editor.choose_targets(rsc, resource, Selector::meta(name), "update");
    let with_value = |rsc: RscIdx| {
        let id = clone_strip(&session.cluster[rsc].id).to_owned();
        let value = own_meta_value(session, &id, name);
        (id, value)
    };
    targets.into_iter().map(with_value).collect()
}

/// The value that the resource with this ID sets itself in the present CIB.
pub(super) fn own_meta_value(session: &mut Session, id: &str, name: &str) -> Option<String> {
    let pair = format!("meta_attributes/nvpair[@name='{name}']");
    let xpath = format!("/cib/configuration/resources//*[@id=\"{id}\"]/{pair}");
    query_xpath(&mut session.cib, &xpath).ok()?.root().attr("value").map(str::to_owned)
}

/// Selects the `nvpair` of an attribute among those of a resource.
#[derive(Clone, Copy, Debug)]
struct Selector<'a> {
    kind: AttributeKind,
    set_id: Option<&'a str>,
    nvpair_id: Option<&'a str>,
    name: &'a str,
}

impl<'a> Selector<'a> {
    fn from_args(name: &'a str, args: &'a Args) -> Self {
        let (set_id, nvpair_id) = (args.set_id.as_deref(), args.nvpair_id.as_deref());
        Self { kind: args.attribute_kind, set_id, nvpair_id, name }
    }

    fn meta(name: &'a str) -> Self {
        Self { kind: AttributeKind::Meta, set_id: None, nvpair_id: None, name }
    }
}

/// An attribute that was set, for the output.
struct Setting {
    /// The name of the resource's XML element.
    element: String,
    /// The resource's ID in the scheduler, which may have an instance number.
    instance_id: String,
    /// The resource's ID in the configuration.
    resource_id: String,
    set_element: &'static str,
    set_id: Option<String>,
    nvpair_id: String,
    name: String,
}

/// Sets one value on a resource, and with `--recursive` on the resources colocated with it.
struct Update<'a> {
    editor: Editor<'a>,
    value: &'a str,
    recursive: bool,
    /// The resources whose dependents are or were being updated. This breaks colocation loops.
    visited: BTreeSet<RscIdx>,
    settings: Vec<Setting>,
}

impl<'a> Update<'a> {
    fn new(editor: Editor<'a>, value: &'a str, recursive: bool) -> Self {
        Self { editor, value, recursive, visited: BTreeSet::new(), settings: Vec::new() }
    }

    fn run(
        &mut self,
        rsc: RscIdx,
        resource: &str,
        selector: Selector<'_>,
    ) -> Result<(), ReturnCode> {
        let mut result = Ok(());
        for rsc in self.targets(rsc, resource, selector)? {
            result = result.and(self.set_on(rsc, selector));
            if !self.recursive || selector.kind != AttributeKind::Meta {
                continue;
            }
            self.visited.insert(rsc);
            for (dependent, id) in self.dependents(rsc) {
                if !self.visited.contains(&dependent) {
                    let selector = Selector { set_id: None, nvpair_id: None, ..selector };
                    // A dependent that cannot be changed fails the command, after the others.
                    result = result.and(self.run(dependent, &id, selector));
                }
            }
        }
        result
    }

    /// The resources that are colocated with `rsc` by a positive score, with their IDs.
    fn dependents(&self, rsc: RscIdx) -> Vec<(RscIdx, String)> {
        let plan = Plan::check(self.editor.session.cluster.clone());
        let colocations = plan.dependents_of(rsc).filter(|colocation| colocation.score > 0);
        let dependents = colocations.map(|colocation| colocation.dependent.0);
        dependents.map(|rsc| (rsc, plan.cluster()[rsc].id.to_string())).collect()
    }

    /// The resources to set the attribute on.
    fn targets(
        &mut self,
        rsc: RscIdx,
        resource: &str,
        selector: Selector<'_>,
    ) -> Result<Vec<RscIdx>, ReturnCode> {
        self.editor.print_duplicates(rsc, selector);
        let mut targets = if selector.kind == AttributeKind::Instance {
            self.editor.check_not_meta(rsc, selector)?;
            vec![rsc]
        } else {
            self.editor.choose_targets(rsc, resource, selector, "update")
        };
        // IDs are unique, so a given set or nvpair ID can be used for only one resource.
        if selector.set_id.is_some() || selector.nvpair_id.is_some() {
            targets = targets.pop().into_iter().collect();
        }
        Ok(targets)
    }

    /// Changes the existing `nvpair` of one resource, or creates it together with its set.
    fn set_on(&mut self, rsc: RscIdx, selector: Selector<'_>) -> Result<(), ReturnCode> {
        let resource_id = clone_strip(&self.editor.session.cluster[rsc].id).to_owned();
        let element = self.editor.session.stored_element(rsc).to_owned();
        let (set_element, name, value) = (selector.kind.set_element(), selector.name, self.value);
        let given_set_id = selector.set_id.map(str::to_owned);
        let (nvpair_id, set_id, update) = match self.editor.find_in_sets(&resource_id, selector) {
            Lookup::One(id) => {
                let pair = new_element("nvpair", &[("id", &id), ("name", name), ("value", value)])?;
                (id, given_set_id, pair)
            }
            Lookup::Missing => {
                let set_id = given_set_id.unwrap_or_else(|| format!("{resource_id}-{set_element}"));
                let id = selector.nvpair_id.map_or_else(|| format!("{set_id}-{name}"), Into::into);
                let set = (set_element, &*set_id);
                let update = resource_with_pair((&element, &resource_id), set, [&id, name, value]);
                (id, Some(set_id), update.map_err(|_| EINVAL)?)
            }
            Lookup::Several(_) => return Err(ENOTUNIQ),
            Lookup::Failed(code) => return Err(code),
        };
        self.editor.session.update_cib("cib_modify", RESOURCES, update.root())?;
        self.settings.push(Setting {
            element,
            instance_id: self.editor.session.cluster[rsc].id.to_string(),
            resource_id,
            set_element,
            set_id,
            nvpair_id,
            name: name.to_owned(),
        });
        Ok(())
    }

    fn print_settings(&mut self) {
        let (output, value) = (&mut *self.editor.output, self.value);
        for Setting { resource_id, set_id, nvpair_id, name, .. } in &self.settings {
            let set = set_id.as_ref().map(|set| format!(" set={set}")).unwrap_or_default();
            output.info(&format!(
                "Set '{resource_id}' option: id={nvpair_id}{set} name={name} value={value}"
            ));
        }
        if self.settings.is_empty() || !crate::output::has_newer_api_schema() {
            return;
        }
        let elements = self.settings.iter().map(|setting| {
            let pair = Element::new("nvpair").with("id", &*setting.nvpair_id).with("value", value);
            let set = Element::new(setting.set_element).with_opt("id", setting.set_id.as_deref());
            let set = set.child(pair.with("name", &*setting.name));
            Element::named(&setting.element).with("id", &*setting.instance_id).child(set)
        });
        output.element(Element::new("resource-settings").with_children(elements));
    }
}

/// A CIB update that adds an attribute set with one `nvpair` to a resource.
fn resource_with_pair(
    (element, resource_id): (&str, &str),
    (set_element, set_id): (&str, &str),
    [nvpair_id, name, value]: [&str; 3],
) -> Result<Document, EditError> {
    let mut document = Document::new(element)?;
    let root = document.root().id();
    document.set_attr(root, "id", resource_id)?;
    let set = document.add_element(root, set_element)?;
    document.set_attr(set, "id", set_id)?;
    let nvpair = document.add_element(set, "nvpair")?;
    for (name, value) in [("id", nvpair_id), ("name", name), ("value", value)] {
        document.set_attr(nvpair, name, value)?;
    }
    Ok(document)
}

/// The result of a search for an `nvpair`.
enum Lookup {
    /// The ID of the only match.
    One(String),
    /// Several pairs match. The value is the `id` of the element that wraps them in the reply. It
    /// is normally absent, and a warning then prints `(null)`.
    Several(Option<String>),
    Missing,
    Failed(ReturnCode),
}

/// Finds and deletes attributes, and chooses the resources that a change applies to.
struct Editor<'a> {
    session: &'a mut Session,
    output: &'a mut Output,
    /// Whether to skip the checks, and to change exactly the resource that was named.
    force: bool,
    /// Whether `--restart` makes the change, and will revert it.
    is_temporary: bool,
}

impl Editor<'_> {
    fn delete(
        &mut self,
        rsc: RscIdx,
        resource: &str,
        selector: Selector<'_>,
    ) -> Result<(), ReturnCode> {
        self.print_duplicates(rsc, selector);
        let targets = match selector.kind {
            AttributeKind::Meta => self.choose_targets(rsc, resource, selector, "delete"),
            AttributeKind::Utilization if !self.force => {
                vec![self.target_in_clone(rsc, resource, selector, "delete").unwrap_or(rsc)]
            }
            _ => vec![rsc],
        };
        let mut result = Ok(());
        for rsc in targets {
            let id = clone_strip(&self.session.cluster[rsc].id).to_owned();
            let found = match self.find_in_sets(&id, selector) {
                Lookup::One(found) => found,
                Lookup::Missing => continue,
                Lookup::Several(_) => return Err(ENOTUNIQ),
                Lookup::Failed(code) => return Err(code),
            };
            let (nvpair_id, name) = (selector.nvpair_id.unwrap_or(&found), selector.name);
            let pattern = new_element("nvpair", &[("id", nvpair_id), ("name", name)])?;
            let deleted = self.session.update_cib("cib_delete", RESOURCES, pattern.root());
            result = result.and(deleted);
            if deleted.is_ok() {
                let set = selector.set_id.map(|set| format!(" set={set}")).unwrap_or_default();
                self.output.info(&format!("Deleted '{id}' option: id={found}{set} name={name}"));
            }
        }
        result
    }

    /// Lists the attributes of this name if the resource's top-level parent contains several.
    fn print_duplicates(&mut self, rsc: RscIdx, selector: Selector<'_>) {
        if selector.nvpair_id.is_none() && !self.force {
            self.find(&self.top_level_id(rsc), None, selector);
        }
    }

    /// Refuses to set a parameter that has the name of an existing meta-attribute, because the
    /// user has probably forgotten `--meta`.
    fn check_not_meta(&mut self, rsc: RscIdx, selector: Selector<'_>) -> Result<(), ReturnCode> {
        if self.force {
            return Ok(());
        }
        let (top, name) = (self.top_level_id(rsc), selector.name);
        let id = match self.find(&top, Some("meta_attributes"), selector) {
            Lookup::One(id) => id,
            Lookup::Several(id) => id.unwrap_or_else(|| "(null)".into()),
            Lookup::Missing | Lookup::Failed(_) => return Ok(()),
        };
        if !self.output.is_quiet() {
            self.output.error(&format!(
                "WARNING: There is already a meta attribute for '{top}' called '{name}' (id={id})"
            ));
            self.output.error(&format!(
                "         Delete '{id}' first or use the force option to override"
            ));
        }
        Err(ENOTUNIQ)
    }

    fn top_level_id(&self, rsc: RscIdx) -> String {
        let cluster = &self.session.cluster;
        cluster[cluster.uber_parent(rsc)].id.to_string()
    }

    /// The resources that a change of a meta-attribute or a utilization applies to. `verb` names
    /// the change in messages.
    ///
    /// - For a clone or its child, it is the child if that has the attribute, and else the clone.
    /// - Any other resource is changed together with those of its members that have the attribute.
    ///   For a restart, so is a cloned group, because a member's own role would prevail.
    fn choose_targets(
        &mut self,
        rsc: RscIdx,
        resource: &str,
        selector: Selector<'_>,
        verb: &str,
    ) -> Vec<RscIdx> {
        if self.force {
            return vec![rsc];
        }
        let root = match self.target_in_clone(rsc, resource, selector, verb) {
            Some(target) if !self.is_temporary => return vec![target],
            target => target.unwrap_or(rsc),
        };
        let mut targets = Vec::new();
        self.collect_targets(root, selector, true, &mut targets);
        targets
    }

    /// The clone or its child, if `rsc` is one of the two.
    fn target_in_clone(
        &mut self,
        rsc: RscIdx,
        resource: &str,
        selector: Selector<'_>,
        verb: &str,
    ) -> Option<RscIdx> {
        let name = selector.name;
        // The schema allows a utilization only in a primitive.
        let is_for_primitive = selector.kind == AttributeKind::Utilization;
        let is_clone = |cluster: &Cluster, rsc: RscIdx| cluster[rsc].kind() == ResourceKind::Clone;
        let cluster = &self.session.cluster;
        if let Some(parent) = cluster[rsc].parent.filter(|parent| is_clone(cluster, *parent)) {
            let id = cluster[parent].id.to_string();
            if is_for_primitive || self.has_attribute(resource, selector) {
                return Some(rsc);
            }
            self.output.info(&format!(
                "Performing {verb} of '{name}' on '{id}', the parent of '{resource}'"
            ));
            return Some(parent);
        }
        if cluster[rsc].parent.is_none() && is_clone(cluster, rsc) {
            let child = cluster[rsc].children.first().copied();
            let child = child.filter(|child| cluster[*child].kind() == ResourceKind::Primitive);
            let Some(child) = child else { return Some(rsc) };
            let id = clone_strip(&cluster[child].id).to_owned();
            if is_for_primitive {
                return Some(child);
            }
            if !self.has_attribute(&id, selector) {
                return Some(rsc);
            }
            self.output.info(&format!(
                "A value for '{name}' already exists in child '{id}', performing {verb} on that \
                 instead of '{resource}'"
            ));
            return Some(child);
        }
        None
    }

    /// Adds the descendants of `rsc` that have the attribute, and then `rsc` if it has the
    /// attribute or `is_root`.
    fn collect_targets(
        &mut self,
        rsc: RscIdx,
        selector: Selector<'_>,
        is_root: bool,
        targets: &mut Vec<RscIdx>,
    ) {
        let resource = &self.session.cluster[rsc];
        // All instances of a clone have the same configuration.
        let count = if resource.kind() == ResourceKind::Clone { 1 } else { usize::MAX };
        let id = clone_strip(&resource.id).to_owned();
        for child in resource.children.iter().take(count).copied().collect::<Vec<_>>() {
            self.collect_targets(child, selector, false, targets);
        }
        // The search comes first, because it prints any duplicates.
        if self.has_attribute(&id, selector) || is_root {
            targets.push(rsc);
        }
    }

    fn has_attribute(&mut self, resource_id: &str, selector: Selector<'_>) -> bool {
        matches!(self.find_in_sets(resource_id, selector), Lookup::One(_))
    }

    /// Searches a resource's own attribute sets of the selector's kind.
    fn find_in_sets(&mut self, resource_id: &str, selector: Selector<'_>) -> Lookup {
        self.find(resource_id, Some(selector.kind.set_element()), selector)
    }

    /// Queries the CIB for an `nvpair`, and prints the matches if there are several. Without
    /// `set_element`, this searches everything inside the resource, and ignores the set ID.
    fn find(
        &mut self,
        resource_id: &str,
        set_element: Option<&str>,
        selector: Selector<'_>,
    ) -> Lookup {
        let mut xpath = format!("/cib/configuration/resources//*[@id=\"{resource_id}\"]");
        if let Some(set_element) = set_element {
            xpath.push_str(&format!("/{set_element}"));
            xpath.extend(selector.set_id.map(|set| format!("[@id=\"{set}\"]")));
        }
        xpath.push_str("//nvpair");
        let name = selector.name;
        xpath.push_str(&match selector.nvpair_id {
            Some(id) => format!("[@id='{id}' and @name='{name}']"),
            None => format!("[@name='{name}']"),
        });
        let found = match query_xpath(&mut self.session.cib, &xpath) {
            Ok(found) => found,
            Err(ENXIO) => return Lookup::Missing,
            Err(code) => return Lookup::Failed(code),
        };
        // The reply is the `nvpair` itself, or an element that contains all matches.
        let root = found.root();
        let id = root.attr("id").map(str::to_owned);
        if root.first_child().is_none() {
            return Lookup::One(id.unwrap_or_default());
        }
        self.output.info(&format!("Multiple attributes match name={name}"));
        for pair in root.elements() {
            let text = |name: &str| pair.attr(name).unwrap_or("(null)");
            self.output.info(&format!("  Value: {} \t(id={})", text("value"), text("id")));
        }
        self.output.line("");
        Lookup::Several(id)
    }
}

/// Sets or removes an XML attribute of a resource, by replacing the resource's whole element.
fn edit_xml_attribute(
    session: &mut Session,
    rsc: RscIdx,
    name: &str,
    value: Option<&str>,
) -> Result<(), ReturnCode> {
    let id = session.cluster[rsc].def.id.to_string();
    let document = std::sync::Arc::clone(&session.cluster.document);
    let resources = document.root().child("configuration").and_then(|all| all.child(RESOURCES));
    let mut elements = resources.into_iter().flat_map(NodeRef::descendants);
    let element = elements.find(|one| one.is_element() && one.attr("id") == Some(&id));
    let mut changed = Document::from_node(element.ok_or(ENXIO)?);
    let root = changed.root().id();
    match value {
        Some(value) => changed.set_attr(root, name, value).map(drop).map_err(|_| EINVAL)?,
        None => drop(changed.remove_attr(root, name)),
    }
    session.update_cib("cib_replace", RESOURCES, changed.root())
}
