//! The page that `crm_mon` makes of a cluster.

use status::Entry;

/// The colours of what a page says.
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

/// What is said of a page beside its content.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct Head {
    pub(super) title: String,
    /// After so many seconds a browser loads it again.
    pub(super) refresh_s: Option<u32>,
    pub(super) stylesheet: Option<String>,
    /// It goes to a web server, which wants headers.
    pub(super) is_cgi: bool,
}

/// A whole page; `errors` stand at its end.
pub(super) fn page(head: &Head, entries: &[Entry], errors: &[String]) -> String {
    let mut text = String::new();
    if head.is_cgi {
        text.push_str("Content-Type: text/html\n\n");
    }
    text.push_str("<!DOCTYPE html>\n<html lang=\"en\">\n<head>\n");
    text.push_str(&format!("<title>{}</title>\n", ha_xml::Escape::Markup.apply(&head.title)));
    text.push_str("<meta charset=\"utf-8\">\n");
    if let Some(seconds) = head.refresh_s {
        text.push_str(&format!("<meta http-equiv=\"refresh\" content=\"{seconds}\">\n"));
    }
    text.push_str(&format!("<style>{STYLE}</style>\n"));
    if let Some(address) = &head.stylesheet {
        let address = ha_xml::Escape::Markup.apply(address).replace('"', "&quot;");
        text.push_str(&format!("<link rel=\"stylesheet\" href=\"{address}\">\n"));
    }
    text.push_str("</head>\n");
    text.push_str(&body(entries, errors));
    text.push_str("</html>\n");
    text
}

/// As libxml2 lays it out: what stands alone in an element has no line of its own.
fn body(entries: &[Entry], errors: &[String]) -> String {
    let list: Vec<String> = errors
        .iter()
        .map(|why| format!("<li>{}</li>", ha_xml::Escape::Markup.apply(why)))
        .collect();
    let list = match &list[..] {
        [] => String::new(),
        [one] => format!("<ul>{one}</ul>"),
        more => format!("<ul>\n{}\n</ul>", more.join("\n")),
    };
    match entries {
        [] => format!("<body>{list}</body>\n"),
        [Entry::Item { .. }] if errors.is_empty() => {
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
    fn what_stands_alone_has_no_line() {
        let (one, two) = (["a<b".to_owned()], ["a".to_owned(), "b".to_owned()]);
        let item = [Entry::Item { text: "x".to_owned(), class: None }];
        assert_eq!(body(&[], &one), "<body><ul><li>a&lt;b</li></ul></body>\n");
        assert_eq!(body(&[], &two), "<body><ul>\n<li>a</li>\n<li>b</li>\n</ul></body>\n");
        assert_eq!(body(&item, &[]), "<body><li>x</li></body>\n");
        assert_eq!(body(&item, &one), "<body>\n<li>x</li>\n<ul><li>a&lt;b</li></ul>\n</body>\n");
    }
}
