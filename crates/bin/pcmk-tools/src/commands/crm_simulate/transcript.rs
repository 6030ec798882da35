//! Collects the description of injected events or of a simulated transition, as text and as XML.

use ha_xml::Element;
use planner::simulation::Event;

/// A line of text output.
#[derive(Debug)]
pub(super) enum Line {
    /// A list item.
    Item(String),
    /// A remark between the items.
    Info(String),
    /// An error message, which is printed even with `--quiet`.
    Error(String),
}

#[derive(Debug, Default)]
pub(super) struct Transcript {
    pub(super) lines: Vec<Line>,
    elements: Vec<Element>,
    /// The attributes of the enclosing XML element.
    attributes: Vec<(&'static str, String)>,
}

impl Transcript {
    /// Adds a list item, and its equivalent in XML.
    pub(super) fn item(&mut self, text: String, element: Element) {
        self.lines.push(Line::Item(text));
        self.elements.push(element);
    }

    /// Adds a cluster-wide setting, which XML shows as an attribute.
    pub(super) fn setting(&mut self, name: &'static str, value: &str) {
        self.lines.push(Line::Item(format!("Setting {name}: {value}")));
        self.attributes.push((name, value.to_owned()));
    }

    pub(super) fn error(&mut self, text: String) {
        self.lines.push(Line::Error(text));
    }

    pub(super) fn record(&mut self, event: Event<'_>) {
        match event {
            Event::ActionExecuted { action, resource } => {
                if let Some(text) = status::executed_action_line(action, resource) {
                    let element = status::executed_action_xml(action, resource);
                    self.item(text, element.unwrap_or(Element::new("action")));
                }
            }
            Event::ActionFailed { action, rc } => {
                let id = action.header.id;
                self.lines.push(Line::Info(format!("Pretending action {id} failed with rc={rc}")));
            }
            Event::AttributeSet { node_id, name, value } => {
                let element = Element::new("inject_attr").with("name", name).with("value", value);
                self.item(
                    format!("Injecting attribute {name}={value} into /node_state '{node_id}'"),
                    element.with("node_path", "/node_state").with("cib_node", node_id),
                );
            }
            Event::Rejected(error) => self.error(error.to_string()),
        }
    }

    pub(super) fn into_element(self, name: &'static str) -> Element {
        let element = Element::new(name).with_children(self.elements);
        self.attributes
            .into_iter()
            .fold(element, |element, (name, value)| element.with(name, value))
    }
}
