//! Records which services leave the configuration, because that ends their outages.

use std::collections::BTreeMap;

use event_journal::Event;
use ha_xml::NodeRef;

use crate::runtime::Runtime;

#[derive(Debug, Default)]
pub(crate) struct Removals {
    /// The `admin_epoch` and `epoch` of the last scheduler input.
    epochs: [Option<String>; 2],
    /// The primitives in that input, each with whether it is in a clone or bundle.
    primitives: BTreeMap<String, bool>,
}

impl Removals {
    /// Compares a scheduler input with the previous one.
    pub(crate) fn on_input(&mut self, rt: &mut Runtime, cib: NodeRef<'_>) {
        let epochs = ["admin_epoch", "epoch"].map(|name| cib.attr(name).map(String::from));
        if epochs == self.epochs {
            return;
        }
        let previous = std::mem::replace(self, Self { epochs, primitives: primitives(cib) });
        let (mut deleted, mut uncloned) = (Vec::new(), Vec::new());
        for (id, was_cloned) in previous.primitives {
            match self.primitives.get(&id) {
                None => deleted.push(id),
                Some(false) if was_cloned => uncloned.push(id),
                Some(_) => {}
            }
        }
        if !(deleted.is_empty() && uncloned.is_empty()) {
            rt.journal(&Event::ServicesRemoved { deleted, uncloned });
        }
    }
}

fn primitives(cib: NodeRef<'_>) -> BTreeMap<String, bool> {
    let resources = cib.child("configuration").and_then(|it| it.child("resources"));
    let found = resources.into_iter().flat_map(NodeRef::elements).flat_map(|top| {
        let is_cloned = !(top.is("primitive") || top.is("group"));
        let all = std::iter::once(top).chain(top.descendants()).filter(|it| it.is("primitive"));
        all.filter_map(move |it| Some((it.xml_id()?.to_owned(), is_cloned)))
    });
    found.collect()
}
