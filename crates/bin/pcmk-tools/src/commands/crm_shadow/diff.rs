//! Formats a patchset as `crm_shadow --diff` prints it.

use ha_xml::NodeRef;
use ha_xml::patchset::{self, Describer};

/// The versions and the changes. `prefix` starts the line that is printed when the version has not
/// changed.
pub(super) fn describe(patch: NodeRef<'_>, prefix: &str) -> String {
    let mut lines = match patchset::versions(patch) {
        Ok(versions) if versions.source != versions.target => Describer::header(patch),
        Ok(versions) if versions.target.0 != [0; 3] => {
            vec![format!("{prefix}: Local-only Change: {}", versions.target)]
        }
        _ => Vec::new(),
    };
    for change in patch.elements().filter(|element| element.is("change")) {
        Describer::COMPLETE.change(change, &mut lines);
    }
    lines.into_iter().map(|line| line + "\n").collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use ha_xml::Document;

    #[test]
    fn every_kind_of_change_has_its_line() {
        let parse = |text: &str| Document::parse(text.as_bytes()).expect("well-formed");
        let with = |epoch, inside| {
            parse(&format!("<cib admin_epoch='0' epoch='{epoch}' num_updates='0'>{inside}</cib>"))
        };
        let old = with(1, "<a id='1' x='1' y='2'/><b id='2'/><c id='3'/><f id='5'/>");
        let new = with(2, "<c id='3'/><a id='1' x='2'/><f id='5'/><d id='4'><e/></d>");
        let patch = patchset::diff(&old, &new, AttrOrder::Ignored).expect("they differ");
        let lines = "Diff: --- 0.1.0 2\nDiff: +++ 0.2.0 (null)\n\
            -- /cib/b[@id='2']\n\
            +  /cib:  @epoch=2\n\
            +~ /cib/c[@id='3'] moved to offset 0\n\
            +  /cib/a[@id='1']:  @x=2\n\
            -- /cib/a[@id='1']:  @y\n\
            +~ /cib/a[@id='1'] moved to offset 1\n\
            ++ /cib:  <d id=\"4\"/>\n\
            ++          <e/>\n\
            ++        </d>\n";
        assert_eq!(describe(patch.root(), ""), lines);
    }

    use ha_xml::patchset::AttrOrder;
}
