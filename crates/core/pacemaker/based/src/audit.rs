//! Logs configuration changes as diffs, in upstream's format and with secrets masked [BASED-21].

use ha_xml::NodeRef;
use ha_xml::patchset::Describer;
use pcmk_types::secret::is_secret;

/// The most lines that are logged for one change.
pub(crate) const MAX_LINES: usize = 10_000;

/// The log lines for a format 2 patchset, without its changes to the status section. `is_private`
/// names further parameters to mask.
pub(crate) fn diff_lines(patch: NodeRef<'_>, is_private: fn(&str) -> bool) -> Vec<String> {
    let is_masked =
        |name: Option<&str>, value: &str| is_secret(name, value) || name.is_some_and(is_private);
    let describer = Describer { max_lines: MAX_LINES, is_secret: &is_masked };
    let mut lines = Describer::header(patch);
    for change in patch.elements().filter(|element| element.is("change")) {
        let is_status = change.attr("path").is_some_and(|path| path.starts_with("/cib/status"))
            || change.child("status").is_some();
        if !is_status && lines.len() <= MAX_LINES {
            describer.change(change, &mut lines);
        }
    }
    if lines.len() > MAX_LINES {
        lines.truncate(MAX_LINES);
        lines.push(format!("The rest of this diff exceeds the limit of {MAX_LINES} logged lines"));
    }
    lines
}

#[cfg(test)]
mod tests {
    use ha_xml::Document;
    use ha_xml::patchset::{self, AttrOrder};

    use super::*;

    fn lines(old: &str, new: &str) -> Vec<String> {
        let cib = |epoch: u32, inside: &str| {
            let text =
                format!("<cib admin_epoch='0' epoch='{epoch}' num_updates='0'>{inside}</cib>");
            Document::parse(text.as_bytes()).expect("XML")
        };
        let patch = patchset::diff(&cib(1, old), &cib(2, new), AttrOrder::Ignored);
        diff_lines(patch.expect("they differ").root(), |name| name == "pin")
    }

    #[test]
    fn changes_outside_the_status_have_upstreams_format() {
        let old = "<a id='1' x='1' y='2'/><b id='2'/><status/>";
        let new = "<a id='1' x='2'/><status><n/></status><d id='4'><e><f v='&lt;'/></e></d>";
        let expected = [
            "Diff: --- 0.1.0 2",
            "Diff: +++ 0.2.0 (null)",
            "-- /cib/b[@id='2']",
            "+  /cib:  @epoch=2",
            "+  /cib/a[@id='1']:  @x=2",
            "-- /cib/a[@id='1']:  @y",
            "++ /cib:  <d id=\"4\"/>",
            "++          <e>",
            "++            <f v=\"&lt;\"/>",
            "++          </e>",
            "++        </d>",
        ];
        assert_eq!(lines(old, new), expected);
    }

    #[test]
    fn secrets_are_masked_when_created_and_when_changed() {
        for (name, value, is_masked) in [
            ("passwd", "hunter2", true),
            ("snmp_priv_PASSWORD", "hunter2", true),
            ("db-pass", "hunter2", true),
            ("secret_key", "hunter2", true),
            ("options", "user=a,password=hunter2", true),
            ("extra", "--user a --password hunter2", true),
            ("tls_psk", "hunter2", true),
            ("extra", "--user hunter2", false),
            ("url", "https://a:hunter2@example.org/", true),
            ("options", "user=hunter2,ro", false),
            ("pin", "hunter2", true),
            ("ip", "hunter2", false),
        ] {
            let pair =
                |value: &str| format!("<s><nvpair id='p' name='{name}' value='{value}'/></s>");
            for old in [String::new(), pair("old")] {
                let text = lines(&old, &pair(value)).concat();
                assert_eq!(
                    (text.contains("*****"), text.contains("hunter2")),
                    (is_masked, !is_masked),
                    "{text}"
                );
            }
        }
    }

    #[test]
    fn a_huge_diff_ends_with_the_limit() {
        let lines = lines("", &format!("<r>{}</r>", "<p/>".repeat(MAX_LINES)));
        assert_eq!(lines.len(), MAX_LINES + 1);
        assert!(lines[MAX_LINES].contains("limit of 10000"));
    }
}
