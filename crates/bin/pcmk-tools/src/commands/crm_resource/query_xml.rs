//! `--query-xml` and `--query-xml-raw`.

use ha_xml::{Document, Element, Form, NodeRef};
use sched_model::{Cluster, ResourceKind, RscIdx};

use super::error::CommandError;
use super::list::with_pending;
use super::session::Session;
use crate::output::Output;

/// Prints the status and the XML configuration of a resource.
pub(super) fn query_xml(
    session: &mut Session,
    expand_template: bool,
    output: &mut Output,
) -> Result<(), CommandError> {
    status::include_offline_members(&mut session.cluster);
    let (cluster, rsc) = (&session.cluster, session.resource()?);
    let show = with_pending();
    let mut text = configured_xml(cluster, rsc, expand_template);
    if let Some(number) = instance_number(cluster, rsc) {
        text = with_instance_number(&text, number);
    }
    let mut summary = String::new();
    status::resource_entry(cluster, rsc, show).iter().for_each(|it| it.write_plain(&mut summary));
    output.text(&summary);
    output.text(&format!("Resource XML:\n{text}"));
    let shown = status::resource_xml(cluster, rsc, show);
    let config = Element::new("resource_config").with_children(shown);
    output.element(config.child(Element::new("xml").cdata(&text)));
    Ok(())
}

/// Adds `clone="NUMBER"` to each `primitive` and `group` tag, as upstream has it in the copy of the
/// XML that it makes for a clone instance.
fn with_instance_number(text: &str, number: u32) -> String {
    let mark = |line: &str| {
        let tag = line.trim_start();
        let is_resource = tag.starts_with("<primitive ") || tag.starts_with("<group ");
        let end = line.find('>').filter(|_| is_resource)?;
        let end = if line[..end].ends_with('/') { end - 1 } else { end };
        Some(format!("{} clone=\"{number}\"{}", &line[..end], &line[end..]))
    };
    let lines = text.split_inclusive('\n');
    lines.map(|line| mark(line).unwrap_or_else(|| line.to_owned())).collect()
}

/// The instance number of a clone instance, or of a member of a cloned group.
fn instance_number(cluster: &Cluster, rsc: RscIdx) -> Option<u32> {
    let parent = |rsc: RscIdx| cluster[rsc].parent;
    let is_clone = |rsc: RscIdx| cluster[rsc].kind() == ResourceKind::Clone;
    let is_instance = parent(rsc).is_some_and(|above| {
        is_clone(above)
            || (cluster[above].kind() == ResourceKind::Group && parent(above).is_some_and(is_clone))
    });
    let number = cluster[rsc].id.rsplit_once(':').and_then(|(_, number)| number.parse().ok());
    is_instance.then_some(number.unwrap_or(0))
}

/// The XML text that configures a resource.
fn configured_xml(cluster: &Cluster, rsc: RscIdx, expand_template: bool) -> String {
    let id = &cluster[rsc].def.id;
    let resources = cluster.document.root().child("configuration");
    let resources = resources.and_then(|config| config.child("resources"));
    let mut elements = resources.into_iter().flat_map(NodeRef::descendants);
    let has_id = |element: &NodeRef<'_>| element.is_element() && element.attr("id") == Some(id);
    let Some(element) = elements.find(has_id) else { return implicit_xml(cluster, rsc) };
    let template = element.attr("template").filter(|_| expand_template);
    let template = template.and_then(|name| resources?.child_with_id("template", name));
    let Some(template) = template else { return element.to_text(Form::FORMATTED) };
    let expanded = super::template::expand(element, template);
    expanded.map_or_else(|_| element.to_text(Form::FORMATTED), |text| text.to_text(Form::FORMATTED))
}

/// The XML text for a resource that is not in the configuration, because it is implicit or was
/// removed.
fn implicit_xml(cluster: &Cluster, rsc: RscIdx) -> String {
    let def = &cluster[rsc].def;
    let Ok(mut document) = Document::new(&def.element) else { return String::new() };
    let root = document.root().id();
    for (name, value) in &def.attrs {
        // This cannot fail, because the names come from XML attributes.
        let _ = document.set_attr(root, name, value);
    }
    document.to_text(Form::FORMATTED)
}
