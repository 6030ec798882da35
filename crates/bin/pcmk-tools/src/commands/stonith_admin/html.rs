//! `--output-as=html`. The command produces its XML result, which is then rendered as a page.

use ha_types::codes::ExitCode;
use ha_xml::{Document, NodeRef, ParseOptions, TextMode};

use super::client::escaped;
use crate::output::Target;
use crate::print::print_error;

/// The arguments with the format `xml` in place of `html`, if they select HTML.
pub(super) fn as_xml_request(args: &[String]) -> Option<Vec<String>> {
    let mut changed = args.to_vec();
    for (at, arg) in changed.iter_mut().enumerate() {
        if arg.eq_ignore_ascii_case("--output-as=html") {
            *arg = "--output-as=xml".to_owned();
        } else if arg.eq_ignore_ascii_case("html") && at > 0 && args[at - 1] == "--output-as" {
            *arg = "xml".to_owned();
        }
    }
    (changed != args).then_some(changed)
}

/// Writes the page for an XML result to `--output-to`, and returns the exit status.
pub(super) fn finish(xml: &str, target: Option<&str>, code: ExitCode) -> ExitCode {
    let write = || -> Result<(), String> {
        let text = page(xml)?;
        Target::open(target)?.write(&text).map_err(|why| why.to_string())
    };
    let Err(why) = write() else { return code };
    print_error(&format!("Could not write the output: {why}\n"));
    if code == ExitCode::OK { ExitCode::IOERR } else { code }
}

fn page(xml: &str) -> Result<String, String> {
    let options = ParseOptions { text: TextMode::Keep, ..ParseOptions::default() };
    let result = Document::parse_with(xml.as_bytes(), options).map_err(|why| why.to_string())?;
    let body: String = result.root().elements().map(section).collect();
    Ok(format!(
        "<!DOCTYPE html>\n<html lang=\"en\">\n<head>\n<title>stonith_admin</title>\n\
         <meta charset=\"utf-8\">\n</head>\n<body>\n{body}</body>\n</html>\n"
    ))
}

fn section(node: NodeRef<'_>) -> String {
    let attr = |name: &str| escaped(node.attr(name).unwrap_or_default());
    match node.name() {
        "list" => {
            let mut title = attr("name");
            if let Some(first) = title.get_mut(..1) {
                first.make_ascii_uppercase();
            }
            format!("<h2>{title}</h2>\n{}", list(node))
        }
        "last-fenced" => {
            format!("<div>Node {} last fenced at: {}</div>\n", attr("target"), attr("when"))
        }
        "validate" => {
            let how = if attr("valid") == "true" { "succeeded" } else { "failed" };
            format!("<div>Validation of {} {how}</div>\n{}", attr("agent"), preformatted(node))
        }
        "status" => node.child("errors").map(list).unwrap_or_default(),
        _ => preformatted(node),
    }
}

fn list(node: NodeRef<'_>) -> String {
    let items: Vec<String> = node.elements().map(item).collect();
    format!("<ul>\n{}</ul>\n", items.concat())
}

fn item(node: NodeRef<'_>) -> String {
    let class = node.attr("name").map(|name| format!(" class=\"{}\"", escaped(name)));
    let text = if node.is("fence_event") {
        let fields: Vec<String> = node.attrs().map(|a| format!("{}={}", a.name, a.value)).collect();
        fields.join(", ")
    } else {
        node.text()
    };
    format!("<li{}>{}</li>\n", class.unwrap_or_default(), escaped(&text))
}

fn preformatted(node: NodeRef<'_>) -> String {
    let lines: Vec<String> = node.text().trim().lines().map(escaped).collect();
    format!("<pre>{}</pre>\n", lines.join("\n"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_format_is_replaced() {
        let request = |line: &str| {
            let args: Vec<String> = line.split(' ').map(str::to_owned).collect();
            as_xml_request(&args).map(|args| args.join(" "))
        };
        assert_eq!(request("-L --output-as=html").as_deref(), Some("-L --output-as=xml"));
        assert_eq!(request("--output-as html -F html").as_deref(), Some("--output-as xml -F html"));
        assert_eq!(request("-F html"), None);
    }

    #[test]
    fn lists_and_errors_are_rendered_and_escaped() {
        let xml = "<result><list name='fence devices'><item name='device'>a&lt;b</item></list>\
                   <status><errors><error>no fencer</error></errors></status></result>";
        let text = page(xml).expect("XML");
        let body = "<h2>Fence devices</h2>\n<ul>\n<li class=\"device\">a&lt;b</li>\n</ul>\n\
                    <ul>\n<li>no fencer</li>\n</ul>\n</body>";
        assert!(text.contains(body), "{text}");
    }
}
