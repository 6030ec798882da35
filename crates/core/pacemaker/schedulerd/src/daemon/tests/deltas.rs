//! [SCHEDD-12] Requests whose CIB is a delta.

use super::*;
use crate::request::input_serial;

const WHOLE: &str = "<cib epoch='1'><status/></cib>";

fn offering(reference: &str, data: &str) -> String {
    format!(
        "<r crm_sys_to='pengine' crm_task='pe_calc' systole_delta='true' reference='{reference}'>\
         <crm_xml>{data}</crm_xml></r>"
    )
}

#[test]
fn a_delta_builds_on_the_previous_request() {
    let mut baselines = Baselines::default();
    let mut expand = |reference, data| {
        let request = Document::parse(offering(reference, data).as_bytes()).unwrap();
        let whole = baselines.expand(CLIENT, request).unwrap();
        assert_eq!(whole.root().attr("reference"), Some(reference));
        let epoch = request_cib(whole.root()).unwrap().attr("epoch");
        [epoch, input_serial(whole.root())].map(|it| it.unwrap().to_owned())
    };
    assert_eq!(expand("a", WHOLE), ["1", "1"]);
    assert_eq!(expand("b", "<systole_delta base='a' nodes='1'/>"), ["1", "1"]);
    let edit =
        "<systole_delta base='b' nodes='1'><set at=''><cib epoch='2'/></set></systole_delta>";
    assert_eq!(expand("c", edit), ["2", "3"]);
}

#[test]
fn a_delta_without_its_baseline_ends_the_connection() {
    let mut kit = Kit::started(["0"; 3]);
    kit.connect(CLIENT, ROOT);
    let (_, outputs) = kit.send(CLIENT, &offering("b", "<systole_delta base='a' nodes='1'/>"));
    assert!(matches!(outputs[..], [Output::Close { conn: CLIENT, .. }]), "{outputs:?}");
}
