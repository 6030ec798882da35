//! [FL-5] A stored CIB of a later release.

use ha_xml::Document;
use sansio::edge::Output;

use super::kit::Kit;

#[test]
fn a_newer_cib_stops_the_daemon_and_keeps_its_files() {
    for (feature_set, schema) in [("3.21.0", "pacemaker-4.0"), ("3.20.5", "pacemaker-4.1")] {
        let text = format!(
            "<cib crm_feature_set='{feature_set}' validate-with='{schema}' epoch='7' \
             num_updates='0' admin_epoch='0'><configuration/><status/></cib>"
        );
        let cib = Document::parse(text.as_bytes()).unwrap();
        let [writing, reading] = [true, false].map(|it| Kit::on(&cib, |c| c.files.writes = it));
        assert!(writing.logged("newer than"), "{feature_set} {schema}");
        assert!(writing.last.iter().any(|output| matches!(output, Output::Exit { code: 100 })));
        assert!(writing.folder.files().eq(reading.folder.files()));
    }
}
