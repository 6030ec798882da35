//! The HTML page around the status.

use status::OutputItem;

use super::args::Args;

/// The built-in style sheet.
const STYLE: &str = "\
.bold { font-weight: bold }
.online { color: green }
.offline { color: red }
.maint { color: blue }
.standby { color: blue }
.health_red { color: red }
.health_yellow { color: GoldenRod }
.rsc-failed { color: red }
.rsc-failure-ignored { color: DarkGreen }
.rsc-managed { color: blue }
.rsc-multiple { color: orange }
.rsc-ok { color: green }
.warning { color: red; font-weight: bold }";

/// Everything that precedes the page's body.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct PageHeader {
    pub(super) title: String,
    /// The interval at which a browser reloads the page.
    pub(super) refresh_s: Option<u32>,
    pub(super) stylesheet: Option<String>,
    /// Whether to print the HTTP header that a CGI program must send.
    pub(super) is_cgi: bool,
}

impl PageHeader {
    /// The header that the HTML options request, without a reload interval.
    pub(super) fn from_args(args: &Args<'_>) -> Self {
        Self {
            title: args.html_title.unwrap_or("Cluster Status").to_owned(),
            refresh_s: None,
            stylesheet: args.html_stylesheet.map(str::to_owned),
            is_cgi: args.html_cgi || args.web_cgi,
        }
    }
}

/// A complete page, with `errors` listed at its end.
pub(super) fn page(header: &PageHeader, entries: &[OutputItem], errors: &[String]) -> String {
    let mut text = String::new();
    if header.is_cgi {
        text.push_str("Content-Type: text/html\n\n");
    }
    text.push_str("<!DOCTYPE html>\n<html lang=\"en\">\n<head>\n");
    text.push_str(&format!("<title>{}</title>\n", ha_xml::Escape::Markup.apply(&header.title)));
    text.push_str("<meta charset=\"utf-8\">\n");
    if let Some(seconds) = header.refresh_s {
        text.push_str(&format!("<meta http-equiv=\"refresh\" content=\"{seconds}\">\n"));
    }
    text.push_str(&format!("<style>{STYLE}</style>\n"));
    if let Some(uri) = &header.stylesheet {
        let uri = ha_xml::Escape::Markup.apply(uri).replace('"', "&quot;");
        text.push_str(&format!("<link rel=\"stylesheet\" href=\"{uri}\">\n"));
    }
    text.push_str("</head>\n");
    text.push_str(&body(entries, errors));
    text.push_str("</html>\n");
    text
}

/// Lays out the body as libxml2 does: an only child is on the same line as its parent.
fn body(entries: &[OutputItem], errors: &[String]) -> String {
    let list: Vec<String> = errors
        .iter()
        .map(|error| format!("<li>{}</li>", ha_xml::Escape::Markup.apply(error)))
        .collect();
    let list = match &list[..] {
        [] => String::new(),
        [one] => format!("<ul>{one}</ul>"),
        more => format!("<ul>\n{}\n</ul>", more.join("\n")),
    };
    match entries {
        [] => format!("<body>{list}</body>\n"),
        [OutputItem::Item { .. }] if errors.is_empty() => {
            format!("<body>{}</body>\n", status::html(entries).trim_end())
        }
        _ if errors.is_empty() => format!("<body>\n{}</body>\n", status::html(entries)),
        _ => format!("<body>\n{}{list}\n</body>\n", status::html(entries)),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_only_child_shares_the_line_of_its_parent() {
        let (one, two) = (["a<b".to_owned()], ["a".to_owned(), "b".to_owned()]);
        let item = [OutputItem::Item { text: "x".to_owned(), class: None }];
        assert_eq!(body(&[], &one), "<body><ul><li>a&lt;b</li></ul></body>\n");
        assert_eq!(body(&[], &two), "<body><ul>\n<li>a</li>\n<li>b</li>\n</ul></body>\n");
        assert_eq!(body(&item, &[]), "<body><li>x</li></body>\n");
        assert_eq!(body(&item, &one), "<body>\n<li>x</li>\n<ul><li>a&lt;b</li></ul>\n</body>\n");
    }
}
