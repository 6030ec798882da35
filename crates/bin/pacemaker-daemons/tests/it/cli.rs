//! Command-line checks that the controller's and the scheduler's tests share.

use std::process::Command;

use ha_xml::Document;

/// The name, type, default and allowed values of each option in a daemon's metadata, sorted.
pub(crate) fn metadata(program: &str) -> Vec<(String, String, String, Vec<String>)> {
    let output = Command::new(program).arg("metadata").output().expect("the program runs");
    assert!(output.status.success());
    let text = String::from_utf8_lossy(&output.stdout).replace("<?xml version=\"1.0\"?>", "");
    let document = Document::parse(text.as_bytes()).expect("XML");
    let parameters = document.root().child("parameters").expect("parameters");
    let options = parameters.elements().map(|parameter| {
        let content = parameter.child("content").expect("content");
        let attr = |name| content.attr(name).unwrap_or_default().to_owned();
        assert!(parameter.child("shortdesc").is_some() && parameter.child("longdesc").is_some());
        let values = content.elements().filter_map(|value| value.attr("value")).map(str::to_owned);
        let name = parameter.attr("name").unwrap_or_default().to_owned();
        (name, attr("type"), attr("default"), values.collect())
    });
    let mut options: Vec<_> = options.collect();
    options.sort();
    options
}

pub(crate) fn assert_exit_status(programs: [&str; 2], arguments: &[&str], code: i32) {
    for program in programs {
        let output = Command::new(program).args(arguments).output().expect("the program runs");
        assert_eq!(output.status.code(), Some(code), "{program} {arguments:?}");
    }
}
