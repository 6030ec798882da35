//! What differs between the XML of API versions 2.25 and 2.38.

use ha_xml::Document;
use ha_xml::Element;
use sched_model::Cluster;
use status::{NameFilter, ShowOptions, StatusFilter, resource_list_xml};

const CIB: &str = r#"<cib crm_feature_set="3.16.1" validate-with="pacemaker-3.9" epoch="1"
    num_updates="0" admin_epoch="0"><configuration><crm_config/><nodes/><resources>
  <group id="shop">
    <meta_attributes id="m"><nvpair id="m-1" name="maintenance" value="true"/></meta_attributes>
    <primitive id="disk" class="ocf" provider="pacemaker" type="Dummy"/>
    <primitive id="web" class="ocf" provider="pacemaker" type="Dummy"/>
  </group>
</resources><constraints/></configuration><status/></cib>"#;

/// The group's element, filtered by its second member.
fn group(newer_api: bool) -> Element {
    let cib = Document::parse(CIB.as_bytes()).expect("well-formed");
    let cluster = Cluster::unpack(&cib, 0, false).expect("a known version");
    let only = StatusFilter {
        resources: NameFilter::Only(vec!["web".to_owned()]),
        ..StatusFilter::default()
    };
    let show = ShowOptions { newer_api, ..ShowOptions::SIMULATION };
    resource_list_xml(&cluster, &only, show).expect("a list").children()[0].clone()
}

fn attribute<'a>(element: &'a Element, name: &str) -> Option<&'a str> {
    element.attr(name)
}

#[test]
fn only_the_newer_api_has_the_maintenance_attribute() {
    for (newer_api, maintenance, count) in [(true, Some("true"), "1"), (false, None, "2")] {
        let group = group(newer_api);
        assert_eq!(attribute(&group, "maintenance"), maintenance);
        assert_eq!(attribute(&group.children()[0], "maintenance"), maintenance);
        assert_eq!(attribute(&group, "number_resources"), Some(count));
    }
}
