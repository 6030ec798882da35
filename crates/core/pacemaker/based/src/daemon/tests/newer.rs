//! A stored CIB of a release that Systole does not support.

use ha_xml::Document;
use sansio::edge::Output;

use super::kit::Kit;

/// [FL-5]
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

/// [FL-7]
#[test]
fn an_older_cib_stops_the_daemon_and_keeps_its_files() {
    for (feature_set, is_refused) in [("3.0.1", true), ("3.6.0", true), ("3.6.1", false)] {
        let text = format!(
            "<cib crm_feature_set='{feature_set}' validate-with='pacemaker-3.2' epoch='7' \
             num_updates='0' admin_epoch='0'><configuration><crm_config/><nodes/><resources/>\
             <constraints/></configuration><status/></cib>"
        );
        let cib = Document::parse(text.as_bytes()).unwrap();
        let [writing, reading] = [true, false].map(|it| Kit::on(&cib, |c| c.files.writes = it));
        assert_eq!(writing.logged("older than Systole supports"), is_refused, "{feature_set}");
        let exits = writing.last.iter().any(|output| matches!(output, Output::Exit { code: 100 }));
        assert_eq!(exits, is_refused, "{feature_set}");
        assert!(!is_refused || writing.folder.files().eq(reading.folder.files()));
    }
}
