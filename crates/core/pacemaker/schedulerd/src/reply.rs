//! Builds the reply to a `pe_calc` request.

use ha_xml::{Document, EditError, Form, NodeId, NodeRef};

/// The attributes of a reply that accompany the graph.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct ReplySummary {
    /// The path of the saved input.
    pub(crate) file: Option<String>,
    /// The scheduler found errors in the cluster's state.
    pub(crate) errors: bool,
    /// The scheduler has warnings about the cluster's state.
    pub(crate) warnings: bool,
    /// Part of the configuration is invalid and was ignored.
    pub(crate) config_errors: bool,
    /// Part of the configuration was interpreted differently from how it is written.
    pub(crate) config_warnings: bool,
}

/// A reply under construction: the header, and the `<crm_xml>` element that receives the graph.
pub(crate) struct Reply {
    document: Document,
    data: NodeId,
}

impl Reply {
    /// Starts the reply to `request`, stating `feature_set` as the version.
    ///
    /// # Errors
    /// A value from the request cannot be stored in the reply.
    pub(crate) fn new(request: NodeRef<'_>, feature_set: &str) -> Result<Self, EditError> {
        let mut document = Document::new("create_reply_adv")?;
        let root = document.root().id();
        let host = request.attr("src").filter(|host| !host.is_empty());
        // The request's sender becomes the reply's recipient.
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
            (ha_xml::delta::ELEMENT, crate::request::input_serial(request)),
        ];
        for (name, value) in attributes {
            if let Some(value) = value {
                document.set_attr(root, name, value)?;
            }
        }
        let data = document.add_element(root, "crm_xml")?;
        Ok(Self { document, data })
    }

    /// The document, and the element that the graph must be added to.
    pub(crate) fn graph_parent(&mut self) -> (&mut Document, NodeId) {
        (&mut self.document, self.data)
    }

    /// Adds a graph without actions.
    ///
    /// # Errors
    /// None in practice, because the document is new.
    pub(crate) fn add_empty_graph(&mut self) -> Result<(), EditError> {
        let graph = self.document.add_element(self.data, "transition_graph")?;
        self.document.set_attr(graph, "transition_id", "0")?;
        self.document.set_attr(graph, "cluster-delay", "0")?;
        Ok(())
    }

    /// Adds the summary and returns the XML.
    ///
    /// # Errors
    /// None in practice, because the summary's values are valid XML.
    pub(crate) fn finish(mut self, summary: &ReplySummary) -> Result<Vec<u8>, EditError> {
        let root = self.document.root().id();
        if let Some(file) = &summary.file {
            self.document.set_attr(root, "crm-tgraph-in", file)?;
        }
        let flags = [
            ("graph-errors", summary.errors),
            ("graph-warnings", summary.warnings),
            ("config-errors", summary.config_errors),
            ("config-warnings", summary.config_warnings),
        ];
        for (name, flag) in flags {
            self.document.set_attr(root, name, if flag { "1" } else { "0" })?;
        }
        Ok(self.document.to_text(Form::default()).into_bytes())
    }
}
