//! `--output-as=html`: a page rendered from the elements of the command's result.

use super::client::without_controls;
use ha_xml::Element;

pub(super) fn page(result: &Element) -> String {
    let body: String = result.children().iter().map(section).collect();
    format!(
        "<!DOCTYPE html>\n<html lang=\"en\">\n<head>\n<title>stonith_admin</title>\n\
         <meta charset=\"utf-8\">\n</head>\n<body>\n{body}</body>\n</html>\n"
    )
}

fn section(element: &Element) -> String {
    let attr = |name: &str| escaped(element.attr(name).unwrap_or_default());
    match element.name() {
        "list" => {
            let mut title = attr("name");
            if let Some(first) = title.get_mut(..1) {
                first.make_ascii_uppercase();
            }
            format!("<h2>{title}</h2>\n{}", list(element))
        }
        "last-fenced" => {
            format!("<div>Node {} last fenced at: {}</div>\n", attr("target"), attr("when"))
        }
        "validate" => {
            let result = if attr("valid") == "true" { "succeeded" } else { "failed" };
            // Its child is the command, whose children are the agent's stdout and stderr.
            let streams = element.children().iter().flat_map(Element::children);
            let streams: String = streams.map(preformatted).collect();
            format!("<div>Validation of {} {result}</div>\n{streams}", attr("agent"))
        }
        "version" => format!("<div>{} {}</div>\n", attr("program"), attr("version")),
        // Its only child is the list of errors, if there are any.
        "status" => element.children().iter().map(list).collect(),
        _ => preformatted(element),
    }
}

fn list(element: &Element) -> String {
    let items: String = element.children().iter().map(item).collect();
    format!("<ul>\n{items}</ul>\n")
}

fn item(element: &Element) -> String {
    let class = element.attr("name").map(|name| format!(" class=\"{}\"", escaped(name)));
    let text = if element.name() == "fence_event" {
        let fields: Vec<String> =
            element.attrs().map(|(name, value)| format!("{name}={value}")).collect();
        fields.join(", ")
    } else {
        element.content().to_owned()
    };
    format!("<li{}>{}</li>\n", class.unwrap_or_default(), escaped(&text))
}

fn preformatted(element: &Element) -> String {
    let lines: Vec<String> = element.content().trim().lines().map(escaped).collect();
    format!("<pre>{}</pre>\n", lines.join("\n"))
}

/// Escapes a text so that it is safe both as content and as the value of an attribute.
fn escaped(text: &str) -> String {
    let text = without_controls(text);
    ha_xml::Escape::DoubleQuoted.apply(&text)
}

#[cfg(test)]
mod tests {
    use pcmk_types::codes::ExitCode;

    use super::*;
    use crate::output::Output;

    #[test]
    fn lists_and_errors_are_rendered_and_escaped() {
        let mut output = Output::open_html(None, page).expect("standard output");
        let device = Element::new("item").with("name", "device").text("a<b");
        output.element(Element::new("list").with("name", "fence devices").child(device));
        output.error("no fencer");
        let text = output.document(ExitCode::ERROR);
        let body = "<h2>Fence devices</h2>\n<ul>\n<li class=\"device\">a&lt;b</li>\n</ul>\n\
                    <ul>\n<li>no fencer</li>\n</ul>\n</body>";
        assert!(text.contains(body), "{text}");
    }

    #[test]
    fn an_agents_output_may_hold_characters_that_xml_cannot() {
        let stream = Element::new("output").text("\u{1}no <ip>\n");
        let validate = Element::new("validate").with("agent", "fence_x").with("valid", "false");
        let text = section(&validate.child(Element::new("command").child(stream)));
        assert_eq!(text, "<div>Validation of fence_x failed</div>\n<pre>no &lt;ip&gt;</pre>\n");
    }
}
