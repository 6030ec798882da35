//! Replies as controllers read them.

use ha_xml::{Document, EditError, Form, NodeId, NodeRef};

/// What a reply says beside the graph.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Verdict {
    /// The file of the saved input.
    pub(crate) file: Option<String>,
    /// Something in the cluster was wrong.
    pub(crate) errors: bool,
    /// Something in the cluster needs attention.
    pub(crate) warnings: bool,
    /// Something in the configuration does not count.
    pub(crate) config_errors: bool,
    /// Something in the configuration counts otherwise than written.
    pub(crate) config_warnings: bool,
}

/// A reply in the making: the head, with the place for a graph.
pub(crate) struct Reply {
    document: Document,
    data: NodeId,
}

impl Reply {
    /// The reply to a request, from a daemon of this feature set.
    ///
    /// # Errors
    /// The request holds what cannot be written.
    pub(crate) fn to(request: NodeRef<'_>, feature_set: &str) -> Result<Self, EditError> {
        let mut document = Document::new("create_reply_adv")?;
        let root = document.root().id();
        let host = request.attr("src").filter(|host| !host.is_empty());
        // Sender and receiver change places.
        let attributes = [
            ("origin", Some("handle_pecalc_request")),
            // Pacemaker 3's controller sends this type, and ignores a reply with another.
            ("t", request.attr("t").filter(|kind| *kind == "pengine").or(Some("crmd"))),
            ("version", Some(feature_set)),
            ("subt", Some("response")),
            ("reference", request.attr("reference")),
            ("crm_task", request.attr("crm_task")),
            ("crm_sys_to", request.attr("crm_sys_from")),
            ("crm_sys_from", request.attr("crm_sys_to")),
            ("crm_host_to", host),
        ];
        for (name, value) in attributes {
            if let Some(value) = value {
                document.set_attr(root, name, value)?;
            }
        }
        let data = document.add_element(root, "crm_xml")?;
        Ok(Self { document, data })
    }

    /// Where the graph belongs.
    pub(crate) fn place(&mut self) -> (&mut Document, NodeId) {
        (&mut self.document, self.data)
    }

    /// A graph in which nothing is to be done.
    ///
    /// # Errors
    /// None that can happen in a new document.
    pub(crate) fn empty_graph(&mut self) -> Result<(), EditError> {
        let graph = self.document.add_element(self.data, "transition_graph")?;
        self.document.set_attr(graph, "transition_id", "0")?;
        self.document.set_attr(graph, "cluster-delay", "0")?;
        Ok(())
    }

    /// The text, with what is said beside the graph.
    ///
    /// # Errors
    /// None that can happen with these values.
    pub(crate) fn text(mut self, verdict: &Verdict) -> Result<Vec<u8>, EditError> {
        let root = self.document.root().id();
        if let Some(file) = &verdict.file {
            self.document.set_attr(root, "crm-tgraph-in", file)?;
        }
        let flags = [
            ("graph-errors", verdict.errors),
            ("graph-warnings", verdict.warnings),
            ("config-errors", verdict.config_errors),
            ("config-warnings", verdict.config_warnings),
        ];
        for (name, flag) in flags {
            self.document.set_attr(root, name, if flag { "1" } else { "0" })?;
        }
        Ok(self.document.to_text(Form::default()).into_bytes())
    }
}
