//! `cib_query`: returns a section, or the matches of an XPath.

use ha_xml::{Document, NodeRef};

use super::xpath;
use crate::call::{Call, CallOptions};
use crate::outcome::{Refusal, errno};
use crate::section;

/// Executes a query. For a restricted user, `document` must be the user's view.
pub(crate) fn query(document: &Document, call: &Call<'_>) -> Result<Document, Refusal> {
    if call.has(CallOptions::XPATH) {
        return query_xpath(document, call);
    }
    let section = call.section.filter(|name| !name.eq_ignore_ascii_case("all"));
    let Some(found) = section::find(document, section) else {
        let reason = format!("section {} does not exist", section.unwrap_or("cib"));
        return Err(Refusal::new(errno::ENXIO, reason));
    };
    Ok(match (call.has(CallOptions::NO_CHILDREN), found.parent()) {
        (true, _) => without_children(found)?,
        (false, None) => document.snapshot(),
        (false, Some(_)) => Document::from_node(found),
    })
}

fn query_xpath(document: &Document, call: &Call<'_>) -> Result<Document, Refusal> {
    let found = xpath::select(document, call)?;
    let Some(first) = found.first() else {
        let reason = format!("no element matches XPath {}", call.section.unwrap_or(""));
        return Err(Refusal::new(errno::ENXIO, reason));
    };
    let (no_children, paths) =
        (call.has(CallOptions::NO_CHILDREN), call.has(CallOptions::XPATH_ADDRESS));
    if found.len() == 1 && no_children {
        return without_children(*first);
    }
    if found.len() == 1 && !paths {
        return Ok(Document::from_node(*first));
    }
    let mut answer = Document::new("xpath-query")?;
    let top = answer.root().id();
    for node in found {
        if no_children {
            let new = answer.add_element(top, node.name())?;
            answer.replace_attrs(new, node.attrs().map(|attr| (attr.name, attr.value)))?;
        } else if paths {
            let new = answer.add_element(top, "xpath-query-path")?;
            answer.set_attr(new, "id", &node.path())?;
        } else {
            answer.insert_copy(top, None, node)?;
        }
    }
    Ok(answer)
}

fn without_children(node: NodeRef<'_>) -> Result<Document, Refusal> {
    let mut answer = Document::new(node.name())?;
    let top = answer.root().id();
    answer.replace_attrs(top, node.attrs().map(|attr| (attr.name, attr.value)))?;
    Ok(answer)
}
