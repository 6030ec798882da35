//! [BASED-31] The DC's copy of the CIB as of its last query, so that the next transfers only a delta.

use ha_xml::Document;
use ha_xml::delta::{self, Baseline};

use super::CibReply;
use crate::xml::set_root;

#[derive(Debug, Default)]
pub(super) struct CibMirror(Option<Baseline>);

impl CibMirror {
    /// The data of a query that accepts a delta. Other CIB managers ignore it.
    pub(super) fn offer(&self) -> Document {
        let mut offer = Document::new(delta::ELEMENT).expect("the name is valid");
        set_root(&mut offer, "base", self.0.as_ref().map_or("", |it| &it.tag));
        offer
    }

    /// The whole CIB according to the reply to such a query, or why it is unknown.
    pub(super) fn update(&mut self, reply: &CibReply) -> Result<Document, String> {
        let document = match (reply.output().filter(|_| reply.is_ok()), &self.0) {
            (Some(cib), _) if cib.is("cib") => Document::sharing_node(cib),
            (Some(delta), Some(base)) => {
                base.apply(base.document.root().id(), delta).map_err(|it| it.to_string())?
            }
            _ => return Err(reply.error()),
        };
        self.0 = Some(Baseline { tag: reply.call.to_string(), document: document.snapshot() });
        Ok(document)
    }
}
