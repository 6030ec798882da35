//! Parameters and other attributes of resources, set and deleted.
//!
//! On which of a clone, its instances and a group's members an attribute is set follows
//! `crm_resource` of Pacemaker 2.1.9, as people and shells expect it there.

use std::collections::BTreeSet;

use ha_xml::{Document, EditError, NodeRef};
use pcmk_types::codes::{ExitCode, ReturnCode};
use pcmk_types::key::clone_strip;
use sched_model::{Cluster, Kind, RscIdx};
use scheduler::Plan;

use super::End;
use super::options::{Asked, SetKind};
use super::session::Scene;
use crate::attributes::{ENOTUNIQ, ENXIO, search};
use crate::output::{Format, Output, Target};
use ha_xml::Element;

const EINVAL: ReturnCode = ReturnCode(22);
const RESOURCES: &str = "resources";

/// Which attribute is meant.
#[derive(Clone, Copy, Debug)]
struct Wanted<'a> {
    kind: SetKind,
    set: Option<&'a str>,
    id: Option<&'a str>,
    name: &'a str,
}

impl<'a> Wanted<'a> {
    fn of(asked: &'a Asked) -> Self {
        Self {
            kind: asked.set_kind,
            set: asked.set.as_deref(),
            id: asked.pair.as_deref(),
            name: asked.property.as_deref().unwrap_or_default(),
        }
    }
}

/// An attribute that was set.
struct Set {
    element: String,
    rsc: String,
    asked: String,
    kind: &'static str,
    set: Option<String>,
    id: String,
    name: String,
    value: String,
}

/// `--set-parameter`
pub(super) fn set(scene: &mut Scene, asked: &Asked, output: &mut Output) -> Result<ExitCode, End> {
    let Some(value) = asked.value.as_deref().filter(|value| !value.is_empty()) else {
        return Err(End::usage("You need to supply a value with the -v option"));
    };
    let rsc = scene.resource()?;
    let wanted = Wanted::of(asked);
    if wanted.kind == SetKind::Element {
        change_element(scene, rsc, wanted.name, Some(value)).map_err(refused)?;
        output.info(&format!("Set attribute: name={} value={value}", wanted.name));
        return Ok(ExitCode::OK);
    }
    let name = asked.resource.clone().unwrap_or_default();
    let mut update =
        Update { scene, asked, output, value, seen: BTreeSet::new(), done: Vec::new() };
    let result = update.run(rsc, &name, wanted);
    let done = update.done;
    tell(&done, output);
    result.map(|()| ExitCode::OK).map_err(refused)
}

fn refused(code: ReturnCode) -> End {
    End::code(code.exit())
}

fn tell(done: &[Set], output: &mut Output) {
    for one in done {
        let set = one.set.as_ref().map(|set| format!(" set={set}")).unwrap_or_default();
        let (rsc, id, name, value) = (&one.asked, &one.id, &one.name, &one.value);
        output.info(&format!("Set '{rsc}' option: id={id}{set} name={name} value={value}"));
    }
    if done.is_empty() || !crate::output::api_is_newer() {
        return;
    }
    let elements = done.iter().map(|one| {
        let pair = Element::new("nvpair").with("id", &*one.id).with("value", &*one.value);
        let set = Element::new(one.kind).with_opt("id", one.set.as_deref());
        let set = set.child(pair.with("name", &*one.name));
        Element::named(&one.element).with("id", &*one.rsc).child(set)
    });
    output.element(Element::new("resource-settings").with_children(elements));
}

/// An attribute in the setting: on one resource, and perhaps on what depends on it.
struct Update<'a> {
    scene: &'a mut Scene,
    asked: &'a Asked,
    output: &'a mut Output,
    value: &'a str,
    /// Resources whose dependents have been looked at.
    seen: BTreeSet<RscIdx>,
    done: Vec<Set>,
}

impl Update<'_> {
    fn run(&mut self, rsc: RscIdx, name: &str, wanted: Wanted<'_>) -> Result<(), ReturnCode> {
        let mut result = Ok(());
        for rsc in self.targets(rsc, name, wanted)? {
            result = result.and(self.set_on(rsc, wanted));
            if !self.asked.recursive || wanted.kind != SetKind::Meta {
                continue;
            }
            self.seen.insert(rsc);
            for (dependent, name) in self.dependents(rsc) {
                if !self.seen.contains(&dependent) {
                    let wanted = Wanted { set: None, id: None, ..wanted };
                    // A dependent that cannot be changed fails the command, after the others.
                    result = result.and(self.run(dependent, &name, wanted));
                }
            }
        }
        result
    }

    fn dependents(&self, rsc: RscIdx) -> Vec<(RscIdx, String)> {
        let plan = Plan::check(self.scene.cluster.clone());
        let dependents = plan.dependents_of(rsc).filter(|one| one.score > 0);
        let dependents = dependents.map(|one| one.dependent.0);
        dependents.map(|rsc| (rsc, plan.cluster()[rsc].id.to_string())).collect()
    }

    /// The resources that the attribute is set on.
    fn targets(
        &mut self,
        rsc: RscIdx,
        name: &str,
        wanted: Wanted<'_>,
    ) -> Result<Vec<RscIdx>, ReturnCode> {
        let force = self.asked.force;
        let top = self.scene.cluster.uber_parent(rsc);
        let top = self.scene.cluster[top].id.to_string();
        let mut search = Search { scene: self.scene, output: self.output };
        if wanted.id.is_none() && !force {
            // Says what there is already, where that is more than one.
            let _ = search.find(&top, None, Wanted { set: None, ..wanted });
        }
        let mut targets = if wanted.kind == SetKind::Instance {
            if !force {
                let found = search.find(&top, Some("meta_attributes"), wanted);
                if let Some(id) = found.taken() {
                    search.refuse_meta(&top, wanted.name, &id);
                    return Err(ENOTUNIQ);
                }
            }
            vec![rsc]
        } else {
            search.matching(rsc, name, wanted, "update", force)
        };
        // Who names a set or an id means one resource.
        if wanted.set.is_some() || wanted.id.is_some() {
            targets = targets.pop().into_iter().collect();
        }
        Ok(targets)
    }

    fn set_on(&mut self, rsc: RscIdx, wanted: Wanted<'_>) -> Result<(), ReturnCode> {
        let id = clone_strip(&self.scene.cluster[rsc].id).to_owned();
        let kind = wanted.kind.element();
        let mut search = Search { scene: self.scene, output: self.output };
        let (pair, set, input) = match search.find(&id, Some(kind), wanted) {
            Found::One(pair) => {
                let input = pair_element(&pair, wanted.name, self.value);
                (pair, wanted.set.map(str::to_owned), input)
            }
            Found::Nothing => {
                let set = wanted.set.map_or_else(|| format!("{id}-{kind}"), str::to_owned);
                let pair =
                    wanted.id.map_or_else(|| format!("{set}-{}", wanted.name), str::to_owned);
                let element = self.scene.stored_element(rsc).to_owned();
                let input =
                    new_set((&element, &id), (kind, &set), &pair, (wanted.name, self.value));
                (pair, Some(set), input)
            }
            Found::Several(_) => return Err(ENOTUNIQ),
            Found::Failed(code) => return Err(code),
        };
        let input = input.map_err(|_| EINVAL)?;
        self.scene.change("cib_modify", RESOURCES, input.root())?;
        let resource = &self.scene.cluster[rsc];
        self.done.push(Set {
            element: self.scene.stored_element(rsc).to_owned(),
            rsc: resource.id.to_string(),
            asked: id,
            kind,
            set,
            id: pair,
            name: wanted.name.to_owned(),
            value: self.value.to_owned(),
        });
        Ok(())
    }
}

fn pair_element(id: &str, name: &str, value: &str) -> Result<Document, EditError> {
    let mut document = Document::new("nvpair")?;
    let root = document.root().id();
    for (name, value) in [("id", id), ("name", name), ("value", value)] {
        document.set_attr(root, name, value)?;
    }
    Ok(document)
}

fn new_set(
    (element, rsc): (&str, &str),
    (kind, set): (&str, &str),
    pair: &str,
    (name, value): (&str, &str),
) -> Result<Document, EditError> {
    let mut document = Document::new(element)?;
    let root = document.root().id();
    document.set_attr(root, "id", rsc)?;
    let attributes = document.add_element(root, kind)?;
    document.set_attr(attributes, "id", set)?;
    let nvpair = document.add_element(attributes, "nvpair")?;
    for (name, value) in [("id", pair), ("name", name), ("value", value)] {
        document.set_attr(nvpair, name, value)?;
    }
    Ok(document)
}

/// What there is of an attribute: its id.
enum Found {
    One(String),
    Several(Option<String>),
    Nothing,
    Failed(ReturnCode),
}

impl Found {
    /// The id of one that is there, perhaps among others.
    fn taken(self) -> Option<String> {
        match self {
            Self::One(id) => Some(id),
            Self::Several(id) => Some(id.unwrap_or_else(|| "(null)".into())),
            Self::Nothing | Self::Failed(_) => None,
        }
    }
}

/// Looks for attributes in the CIB.
struct Search<'a> {
    scene: &'a mut Scene,
    output: &'a mut Output,
}

impl Search<'_> {
    /// The attribute of the element with this id; of several it is said that they match.
    fn find(&mut self, rsc: &str, kind: Option<&str>, wanted: Wanted<'_>) -> Found {
        let mut path = format!("/cib/configuration/resources//*[@id=\"{rsc}\"]");
        if let Some(kind) = kind {
            path.push_str(&format!("/{kind}"));
            path.extend(wanted.set.map(|set| format!("[@id=\"{set}\"]")));
        }
        path.push_str("//nvpair");
        let name = wanted.name;
        path.push_str(&match wanted.id {
            Some(id) => format!("[@id='{id}' and @name='{name}']"),
            None => format!("[@name='{name}']"),
        });
        let found = match search(&mut self.scene.cib, &path) {
            Ok(found) => found,
            Err(ENXIO) => return Found::Nothing,
            Err(code) => return Found::Failed(code),
        };
        let root = found.root();
        let id = root.attr("id").map(str::to_owned);
        if root.first_child().is_none() {
            return Found::One(id.unwrap_or_default());
        }
        self.output.info(&format!("Multiple attributes match name={name}"));
        for pair in root.elements() {
            let text = |name: &str| pair.attr(name).unwrap_or("(null)");
            self.output.info(&format!("  Value: {} \t(id={})", text("value"), text("id")));
        }
        self.output.line("");
        Found::Several(id)
    }

    /// A parameter is not set where there is a meta-attribute of its name: that was meant.
    fn refuse_meta(&mut self, rsc: &str, name: &str, id: &str) {
        if self.output.is_quiet() {
            return;
        }
        self.output.error(&format!(
            "WARNING: There is already a meta attribute for '{rsc}' called '{name}' (id={id})"
        ));
        self.output
            .error(&format!("         Delete '{id}' first or use the force option to override"));
    }

    /// The resources that an attribute is changed on: what is in a clone has it where it
    /// is there already, else the clone; members of a group beside the group.
    fn matching(
        &mut self,
        rsc: RscIdx,
        name: &str,
        wanted: Wanted<'_>,
        what: &str,
        force: bool,
    ) -> Vec<RscIdx> {
        if force {
            return vec![rsc];
        }
        let kind = wanted.kind.element();
        let is_clone = |cluster: &Cluster, rsc: RscIdx| cluster[rsc].kind() == Kind::Clone;
        let cluster = &self.scene.cluster;
        let parent = cluster[rsc].parent.filter(|parent| is_clone(cluster, *parent));
        if let Some(parent) = parent {
            let id = cluster[parent].id.to_string();
            if matches!(self.find(name, Some(kind), wanted), Found::One(_)) {
                return vec![rsc];
            }
            self.output.info(&format!(
                "Performing {what} of '{}' on '{id}', the parent of '{name}'",
                wanted.name
            ));
            return vec![parent];
        }
        if cluster[rsc].parent.is_none() && is_clone(cluster, rsc) {
            let child = cluster[rsc].children.first().copied();
            let child = child.filter(|child| cluster[*child].kind() == Kind::Primitive);
            let Some(child) = child else { return vec![rsc] };
            let id = clone_strip(&cluster[child].id).to_owned();
            if !matches!(self.find(&id, Some(kind), wanted), Found::One(_)) {
                return vec![rsc];
            }
            self.output.info(&format!(
                "A value for '{}' already exists in child '{id}', performing {what} on that \
                 instead of '{name}'",
                wanted.name
            ));
            return vec![child];
        }
        let mut all = Vec::new();
        self.members_with(rsc, wanted, true, &mut all);
        all
    }

    fn members_with(
        &mut self,
        rsc: RscIdx,
        wanted: Wanted<'_>,
        is_first: bool,
        into: &mut Vec<RscIdx>,
    ) {
        let resource = &self.scene.cluster[rsc];
        let count = if resource.kind() == Kind::Clone { 1 } else { usize::MAX };
        let id = clone_strip(&resource.id).to_owned();
        for child in resource.children.iter().take(count).copied().collect::<Vec<_>>() {
            self.members_with(child, wanted, false, into);
        }
        let found = self.find(&id, Some(wanted.kind.element()), wanted);
        if is_first || matches!(found, Found::One(_)) {
            into.push(rsc);
        }
    }
}

/// `--delete-parameter`
pub(super) fn delete(
    scene: &mut Scene,
    asked: &Asked,
    output: &mut Output,
) -> Result<ExitCode, End> {
    let rsc = scene.resource()?;
    let wanted = Wanted::of(asked);
    let name = asked.resource.clone().unwrap_or_default();
    if wanted.kind == SetKind::Element {
        change_element(scene, rsc, wanted.name, None).map_err(refused)?;
        output.info(&format!("Deleted attribute: {}", wanted.name));
        return Ok(ExitCode::OK);
    }
    delete_on(scene, (rsc, &name), wanted, asked.force, output).map_err(refused)?;
    Ok(ExitCode::OK)
}

fn delete_on(
    scene: &mut Scene,
    (rsc, name): (RscIdx, &str),
    wanted: Wanted<'_>,
    force: bool,
    output: &mut Output,
) -> Result<(), ReturnCode> {
    let top = scene.cluster.uber_parent(rsc);
    let top = scene.cluster[top].id.to_string();
    let mut search = Search { scene, output };
    if wanted.id.is_none() && !force {
        let _ = search.find(&top, None, Wanted { set: None, ..wanted });
    }
    let targets = match wanted.kind {
        SetKind::Meta => search.matching(rsc, name, wanted, "delete", force),
        _ => vec![rsc],
    };
    let mut result = Ok(());
    for rsc in targets {
        let id = clone_strip(&search.scene.cluster[rsc].id).to_owned();
        let found = match search.find(&id, Some(wanted.kind.element()), wanted) {
            Found::One(found) => found,
            Found::Nothing => continue,
            Found::Several(_) => return Err(ENOTUNIQ),
            Found::Failed(code) => return Err(code),
        };
        let mut pair = Document::new("nvpair").map_err(|_| EINVAL)?;
        let root = pair.root().id();
        for (name, value) in [("id", wanted.id.unwrap_or(&found)), ("name", wanted.name)] {
            pair.set_attr(root, name, value).map_err(|_| EINVAL)?;
        }
        let deleted = search.scene.change("cib_delete", RESOURCES, pair.root());
        result = result.and(deleted);
        if deleted.is_ok() {
            let set = wanted.set.map(|set| format!(" set={set}")).unwrap_or_default();
            let name = wanted.name;
            search.output.info(&format!("Deleted '{id}' option: id={found}{set} name={name}"));
        }
    }
    result
}

/// Sets a meta-attribute of a resource, or deletes it, as `--restart` does.
pub(super) fn set_meta(
    scene: &mut Scene,
    (rsc, name): (RscIdx, &str),
    (attribute, value): (&str, Option<&str>),
    asked: &Asked,
    output: &mut Output,
) -> Result<(), ReturnCode> {
    let wanted = Wanted { kind: SetKind::Meta, set: None, id: None, name: attribute };
    let Some(value) = value else {
        return delete_on(scene, (rsc, name), wanted, asked.force, output);
    };
    let asked = Asked { recursive: false, ..asked.clone() };
    let mut update =
        Update { scene, asked: &asked, output, value, seen: BTreeSet::new(), done: Vec::new() };
    update.run(rsc, name, wanted)?;
    let done = update.done;
    tell(&done, output);
    Ok(())
}

/// The resources that [`set_meta`] would change, each with the value that it has itself.
pub(super) fn written(
    scene: &mut Scene,
    (rsc, name): (RscIdx, &str),
    attribute: &str,
    force: bool,
) -> Vec<(String, Option<String>)> {
    let wanted = Wanted { kind: SetKind::Meta, set: None, id: None, name: attribute };
    let output = &mut Output::new(Format::None, Target::Standard, String::new());
    let changed = Search { scene, output }.matching(rsc, name, wanted, "update", force);
    let with_value = |rsc: RscIdx| {
        let id = clone_strip(&scene.cluster[rsc].id).to_owned();
        let pair = format!("meta_attributes/nvpair[@name='{attribute}']");
        let path = format!("/cib/configuration/resources//*[@id=\"{id}\"]/{pair}");
        let found = search(&mut scene.cib, &path).ok();
        (id, found.and_then(|found| found.root().attr("value").map(str::to_owned)))
    };
    changed.into_iter().map(with_value).collect()
}

/// Changes an attribute of a resource's element itself.
fn change_element(
    scene: &mut Scene,
    rsc: RscIdx,
    name: &str,
    value: Option<&str>,
) -> Result<(), ReturnCode> {
    let id = scene.cluster[rsc].def.id.to_string();
    let document = std::sync::Arc::clone(&scene.cluster.document);
    let resources = document.root().child("configuration").and_then(|all| all.child(RESOURCES));
    let mut elements = resources.into_iter().flat_map(NodeRef::descendants);
    let element = elements.find(|one| one.is_element() && one.attr("id") == Some(&id));
    let mut changed = Document::from_node(element.ok_or(ENXIO)?);
    let root = changed.root().id();
    match value {
        Some(value) => changed.set_attr(root, name, value).map(drop).map_err(|_| EINVAL)?,
        None => drop(changed.remove_attr(root, name)),
    }
    scene.change("cib_replace", RESOURCES, changed.root())
}

/// `--set-property`
pub(super) fn set_property(scene: &mut Scene, asked: &Asked) -> Result<ExitCode, End> {
    let missing = |what: &str| End::failed(ENXIO.exit(), what);
    let given = |value: &Option<String>| value.clone().filter(|value| !value.is_empty());
    let element =
        given(&asked.element).ok_or_else(|| missing("Must specify -t with resource type"))?;
    let value = given(&asked.value).ok_or_else(|| missing("Must supply -v with new value"))?;
    let name = asked.property.as_deref().unwrap_or_default();
    let id = asked.resource.as_deref().unwrap_or_default();
    let input = element_with(&element, &[("id", id), (name, &value)]);
    let input = input.map_err(|_| refused(EINVAL))?;
    scene.change("cib_modify", RESOURCES, input.root()).map_err(refused)?;
    Ok(ExitCode::OK)
}

/// `--delete`
pub(super) fn delete_resource(scene: &mut Scene, asked: &Asked) -> Result<ExitCode, End> {
    let Some(element) = &asked.element else {
        let why = "You need to specify a resource type with -t";
        let is_usage = scene.cluster.feature_set.has_tools_of_3_0_0();
        return Err(if is_usage { End::usage(why) } else { End::failed(ENXIO.exit(), why) });
    };
    let id = asked.resource.as_deref().unwrap_or_default();
    check_deletable(scene, element, id)?;
    let input = element_with(element, &[("id", id)]).map_err(|_| refused(EINVAL))?;
    let deleted = scene.change("cib_delete", RESOURCES, input.root());
    deleted.map(|()| ExitCode::OK).map_err(refused)
}

/// Refuses a delete that would leave a configured resource in place. The CIB manager reports
/// success for a delete that matches nothing.
fn check_deletable(scene: &Scene, element: &str, id: &str) -> Result<(), End> {
    let own_id = scene.rsc.map_or(id, |rsc| &*scene.cluster[rsc].def.id);
    match scene.stored_definition(own_id) {
        Some(found) if own_id != id || !found.is(element) => {
            let name = found.name();
            let why = format!("There is no {element} '{id}'; use -t {name} -r {own_id}");
            Err(End::failed(ExitCode::NOSUCH, why))
        }
        _ => Ok(()),
    }
}

fn element_with(name: &str, attributes: &[(&str, &str)]) -> Result<Document, EditError> {
    let mut document = Document::new(name)?;
    let root = document.root().id();
    for (name, value) in attributes {
        document.set_attr(root, name, value)?;
    }
    Ok(document)
}
