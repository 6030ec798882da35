//! Generates agent metadata for an LSB init script from its `INIT INFO` comment block.
//!
//! Source: "Comment Conventions for Init Scripts" of the LSB, and the output of `crm_resource
//! --show-metadata` in Debian's Pacemaker 2.1.5.

use std::fmt::Write as _;

/// The maximum length of a script's line. As in Pacemaker, longer lines are truncated.
const MAX_LINE_BYTES: usize = 1023;

/// The fields of the comment block. Each value includes its line break.
#[derive(Debug, Default)]
struct InitInfo<'a> {
    fields: [Option<&'a str>; 8],
    description: Option<String>,
}

/// The fields that have one line. All but the last are copied to `<special>`, in this order.
const FIELD_NAMES: [&str; 8] = [
    "Provides",
    "Required-Start",
    "Required-Stop",
    "Should-Start",
    "Should-Stop",
    "Default-Start",
    "Default-Stop",
    "Short-Description",
];
const SHORT_DESCRIPTION: usize = 7;

/// The metadata XML of the init script `name`, whose source text is `script`.
pub fn metadata(name: &str, script: &str) -> String {
    let info = InitInfo::read(script);
    let long = info
        .description
        .as_deref()
        .map_or_else(|| name.to_owned(), |text| ha_xml::Escape::AsciiText.apply(text));
    let short = info.fields[SHORT_DESCRIPTION]
        .map_or_else(|| name.to_owned(), |text| ha_xml::Escape::AsciiText.apply(text));
    let mut text = format!(
        "<?xml version='1.0'?>\n<!DOCTYPE resource-agent SYSTEM 'ra-api-1.dtd'>\n\
         <resource-agent name='{name}' version='0.1'>\n  <version>1.0</version>\n  \
         <longdesc lang='en'>\n{long}  </longdesc>\n  \
         <shortdesc lang='en'>{short}</shortdesc>\n  <parameters>\n  </parameters>\n  <actions>\n"
    );
    for (action, timeout) in [
        ("meta-data", 5),
        ("start", 15),
        ("stop", 15),
        ("status", 15),
        ("restart", 15),
        ("force-reload", 15),
    ] {
        let action = format!("'{action}'");
        let _ = writeln!(text, "    <action name={action:<14} timeout='{timeout}' />");
    }
    text.push_str("    <action name='monitor'      timeout='15' interval='15' />\n  </actions>\n");
    text.push_str("  <special tag='LSB'>\n");
    for (name, value) in FIELD_NAMES.iter().zip(info.fields).take(SHORT_DESCRIPTION) {
        let value = value.map(|text| ha_xml::Escape::AsciiText.apply(text)).unwrap_or_default();
        let _ = writeln!(text, "    <{name}>{value}</{name}>");
    }
    text.push_str("  </special>\n</resource-agent>\n");
    text
}

impl<'a> InitInfo<'a> {
    fn read(script: &'a str) -> Self {
        let mut info = Self::default();
        let lines = script.split_inclusive('\n').map(truncate_line);
        let mut lines = lines.skip_while(|line| !is_begin_marker(line)).peekable();
        while let Some(line) = lines.next() {
            if is_begin_marker(line) || info.parse_field(line) {
                continue;
            }
            if let Some(text) = line.strip_prefix("# Description:")
                && info.description.is_none()
            {
                let mut text = text.to_owned();
                // A tab or two spaces mark a continuation line.
                while let Some(more) =
                    lines.next_if(|line| line.starts_with("#  ") || line.starts_with("#\t"))
                {
                    text.push_str(&more[1..]);
                }
                info.description = Some(text);
                continue;
            }
            if line.starts_with("### END INIT INFO") || !line.starts_with('#') {
                break;
            }
        }
        info
    }

    /// Stores the value of a one-line field that is not set yet. Returns whether `line` was such a
    /// field.
    fn parse_field(&mut self, line: &'a str) -> bool {
        for (name, value) in FIELD_NAMES.iter().zip(&mut self.fields) {
            let text = line.strip_prefix("# ").and_then(|line| line.strip_prefix(name));
            if let Some(text) = text.and_then(|text| text.strip_prefix(':'))
                && value.is_none()
            {
                *value = Some(text);
                return true;
            }
        }
        false
    }
}

fn is_begin_marker(line: &str) -> bool {
    line.starts_with("### BEGIN INIT INFO")
}

fn truncate_line(line: &str) -> &str {
    let mut end = line.len().min(MAX_LINE_BYTES);
    while !line.is_char_boundary(end) {
        end -= 1;
    }
    &line[..end]
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::metadata::{Metadata, Standard};

    const SCRIPT: &str = "#!/bin/sh\n# Provides: not this\n### BEGIN INIT INFO\n\
        # Provides:          web\n# Required-Start:    $network <fs>\n# Short-Description: Serves\u{e4}\n\
        # Description: Serves pages\n#  to whoever asks\n#\tand \"more\"\n# Default-Start: 2 3\n\
        ### END INIT INFO\n# Should-Start: too late\n";

    #[test]
    fn the_comment_becomes_a_description() {
        let text = metadata("web", SCRIPT);
        assert!(text.contains("<longdesc lang='en'>\n Serves pages\n  to whoever asks\n\tand \"more\"\n  </longdesc>"), "{text}");
        assert!(text.contains("<shortdesc lang='en'> Serves&#xE4;\n</shortdesc>"), "{text}");
        assert!(text.contains("<Provides>          web\n</Provides>"), "{text}");
        assert!(
            text.contains("<Required-Start>    $network &lt;fs&gt;\n</Required-Start>"),
            "{text}"
        );
        assert!(text.contains("<Should-Start></Should-Start>"), "{text}");
        assert!(text.contains("<action name='meta-data'    timeout='5' />"), "{text}");
        let read = Metadata::parse(Standard::Other, &text).expect("good").metadata;
        assert_eq!((&*read.name, &*read.shortdesc, read.actions.len()), ("web", "Serves\u{e4}", 7));
    }

    #[test]
    fn a_script_without_a_comment_has_its_name() {
        let text = metadata("plain", "#!/bin/sh\nexit 0\n");
        assert!(text.contains("<longdesc lang='en'>\nplain  </longdesc>"), "{text}");
        assert!(text.contains("<shortdesc lang='en'>plain</shortdesc>"), "{text}");
    }

    #[test]
    fn the_header_ends_with_the_first_line_that_is_no_comment() {
        let text = metadata("x", "### BEGIN INIT INFO\n# Provides: a\nexit\n# Default-Stop: 0\n");
        assert!(
            text.contains("<Provides> a\n</Provides>")
                && text.contains("<Default-Stop></Default-Stop>")
        );
    }
}
