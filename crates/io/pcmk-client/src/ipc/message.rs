//! Builds requests in the format of Pacemaker's `create_request_adv`.
//!
//! The controller and `pacemakerd` use this format, and the fencer accepts it for `rm_node_cache`.

use std::time::SystemTime;

use ha_xml::{Document, Form};
use pcmk_types::FeatureSet;

/// The name by which a daemon addresses its replies to this process.
pub fn sender_name(tool: &str) -> String {
    format!("{}_{tool}", std::process::id())
}

/// A request without data. `from` and `to` are subsystem names.
pub fn request(from: &str, task: &str, to: Option<&str>) -> String {
    let now = SystemTime::now().duration_since(SystemTime::UNIX_EPOCH).unwrap_or_default();
    let reference = format!("{task}-{from}-{}-0", now.as_secs());
    element(
        "create_request_adv",
        &[
            ("origin", Some("pcmk-tools")),
            ("t", Some("crmd")),
            ("version", Some(FeatureSet::PACEMAKER_2_1_5_TEXT)),
            ("subt", Some("request")),
            ("reference", Some(&reference)),
            ("crm_task", Some(task)),
            ("crm_sys_to", to),
            ("crm_sys_from", Some(from)),
        ],
    )
}

/// The registration that a client must send to the controller before any other request.
pub fn hello(tool: &str) -> String {
    let id = std::process::id().to_string();
    let options = [
        ("major_version", Some("0")),
        ("minor_version", Some("1")),
        ("client_name", Some(tool)),
        ("client_uuid", Some(id.as_str())),
    ];
    with_data(&request(&sender_name(tool), "hello", None), &element("options", &options))
}

/// The XML of an empty element with those attributes that have a value.
pub fn element(name: &str, attributes: &[(&str, Option<&str>)]) -> String {
    let element = Document::new(name).expect("the name is a constant");
    serialize(element, attributes.iter().filter_map(|(name, value)| Some((*name, (*value)?))))
}

/// Adds attributes to the header of a [`request`].
pub fn with_attributes(request: &str, attributes: &[(&str, &str)]) -> String {
    let request = Document::parse(request.as_bytes()).expect("this module built the request");
    serialize(request, attributes.iter().copied())
}

/// Adds data to a [`request`] that has none.
pub fn with_data(request: &str, data: &str) -> String {
    let header = request.strip_suffix("/>").expect("an element without children");
    format!("{header}><crm_xml>{data}</crm_xml></create_request_adv>")
}

fn serialize<'a>(
    mut document: Document,
    attributes: impl Iterator<Item = (&'a str, &'a str)>,
) -> String {
    let root = document.root().id();
    for (name, value) in attributes {
        // A value that XML cannot hold names nothing in the cluster, so it is omitted.
        let _ = document.set_attr(root, name, value);
    }
    document.to_text(Form::UNFORMATTED)
}
