//! Answers about settings that rules or references apply.

use ha_xml::Document;
use inspect::diagnosis::{Diagnosis, Subject};

/// A cluster of one node, on which `db` is running.
fn cluster(resources: &str, defaults: &str) -> Diagnosis {
    cluster_with(resources, &format!("<rsc_defaults>{defaults}</rsc_defaults>"))
}

fn cluster_with(resources: &str, sections: &str) -> Diagnosis {
    let cib = format!(
        "<cib have-quorum='1' dc-uuid='1'><configuration><crm_config><cluster_property_set id='o'>\
         <nvpair id='f' name='stonith-enabled' value='false'/></cluster_property_set></crm_config>\
         <nodes><node id='1' uname='n1'/></nodes><resources>{resources}</resources><constraints/>\
         {sections}</configuration><status><node_state id='1' \
         uname='n1' in_ccm='5' crmd='5' join='member' expected='member'><lrm id='1'><lrm_resources>\
         <lrm_resource id='db' class='ocf' provider='a' type='a'><lrm_rsc_op id='db_last_0' \
         operation='start' interval='0' call-id='1' op-status='0' rc-code='0' \
         transition-key='1:1:0:x' transition-magic='0:0;1:1:0:x' \
         op-digest='f2317cad3d54cec5d7d7aa7d0bf35cf8'/></lrm_resource></lrm_resources></lrm>\
         </node_state></status></cib>"
    );
    super::diagnose(&Document::parse(cib.as_bytes()).unwrap())
}

fn role_set(id: &str, condition: &str, role: &str) -> String {
    format!(
        "<meta_attributes id='{id}'><rule id='{id}-rule' score='0'>{condition}</rule>\
         <nvpair id='{id}-role' name='target-role' value='{role}'/></meta_attributes>"
    )
}

const UNTIL_2999: &str = "<date_expression id='d' operation='lt' end='2999-01-01'/>";

#[test]
fn the_next_step_does_not_overwrite_a_scheduled_role() {
    let resources = format!(
        "<clone id='c'>{}<meta_attributes id='m'><nvpair id='p' name='promotable' value='true'/>\
         </meta_attributes><primitive id='db' class='ocf' provider='a' type='a'/></clone>",
        role_set("window", UNTIL_2999, "Unpromoted")
    );
    let diagnosis = cluster(&resources, "");
    let db = diagnosis.primitives().next().unwrap();
    let step = diagnosis.explain(Subject::Resource(db)).next_step;
    assert!(step.starts_with("The rule window-rule sets target-role until 2999"), "{step}");
}

#[test]
fn a_default_for_another_agent_is_not_cited() {
    let resources = format!(
        "<primitive id='db' class='ocf' provider='a' type='a'>{}</primitive>",
        role_set("window", UNTIL_2999, "Stopped")
    );
    for (agent, is_cited) in [("a", true), ("b", false)] {
        let condition = format!("<rsc_expression id='e' type='{agent}'/>");
        let diagnosis = cluster(&resources, &role_set("default", &condition, "Stopped"));
        let db = diagnosis.primitives().next().unwrap();
        let causes = format!("{:?}", diagnosis.explain(Subject::Resource(db)).causes);
        assert_eq!(causes.contains("default-role"), is_cited, "{causes}");
    }
}

#[test]
fn a_setting_is_cited_through_its_reference() {
    for reference in [
        "<meta_attributes id-ref='shared'/>",
        "<meta_attributes id='m'><nvpair id-ref='off'/></meta_attributes>",
    ] {
        let resources = format!(
            "<primitive id='db' class='ocf' provider='a' type='a'>{reference}</primitive>\
             <primitive id='web' class='ocf' provider='a' type='a'><meta_attributes id='shared'>\
             <nvpair id='off' name='target-role' value='Stopped'/></meta_attributes></primitive>"
        );
        let diagnosis = cluster(&resources, "");
        let causes = diagnosis.explain(diagnosis.subjects("db")[0]).causes;
        let mut sources = causes.iter().flat_map(|it| &it.sources);
        assert!(sources.any(|it| it.id.as_deref() == Some("off")), "{causes:?}");
    }
}

#[test]
fn a_tag_or_template_stands_for_its_resources() {
    let resources = "<template id='t' class='ocf' provider='a' type='a'/><primitive id='db' \
        template='t'/><group id='g'><primitive id='web' class='ocf' provider='a' type='a'/></group>\
        <primitive id='other' class='ocf' provider='a' type='a'/>";
    let tags = "<tags><tag id='shop'><obj_ref id='g'/><obj_ref id='inner'/></tag>\
        <tag id='inner'><obj_ref id='t'/><obj_ref id='shop'/></tag></tags>";
    let diagnosis = cluster_with(resources, tags);
    let names =
        |name| Vec::from_iter(diagnosis.subjects(name).iter().map(|it| diagnosis.name(*it)));
    assert_eq!(names("t"), ["db"]);
    assert_eq!(names("shop"), ["db", "web"]);
}
