use super::*;

fn plan<'a>(change: &'static str, from: Option<&'a str>, to: Option<&'a str>) -> PlannedChange<'a> {
    let (role, next_role) = (Role::Started, Role::Started);
    let resource = "a";
    PlannedChange { change, resource, role, next_role, from, to, reason: None, blocked: false }
}

fn lines(plan: &[PlannedChange<'_>]) -> String {
    let mut text = String::new();
    for entry in planned_change_list(plan) {
        entry.write(0, &mut text);
    }
    text
}

#[test]
fn columns_widen_to_fit_their_content() {
    let start = PlannedChange { role: Role::Stopped, ..plan("Start", None, Some("node1")) };
    let long = PlannedChange { resource: "longer", ..plan("Move", Some("node1"), Some("node2")) };
    let blocked = PlannedChange { blocked: true, ..plan("Stop", Some("node1"), None) };
    let because = PlannedChange { reason: Some("no quorum"), ..blocked.clone() };
    let expected = "\
Start      a          (          node1 )
Move       longer     ( node1 -> node2 )
Stop       a          (          node1 )  blocked
Stop       a          (          node1 )  due to no quorum (blocked)
";
    assert_eq!(lines(&[start, long, blocked, because]), expected);
}

#[test]
fn roles_are_shown_for_promotable_instances() {
    let promoted = |change, role, next_role, from, to| PlannedChange {
        role,
        next_role,
        ..plan(change, from, to)
    };
    let (one, two) = (Some("n1"), Some("n2"));
    let detail = |planned: &PlannedChange<'_>| planned.details();
    use Role::{Promoted, Stopped, Unpromoted};
    assert_eq!(
        detail(&promoted("Promote", Stopped, Promoted, None, two)),
        "Stopped -> Promoted n2"
    );
    assert_eq!(detail(&promoted("Stop", Promoted, Stopped, one, None)), "Promoted n1");
    assert_eq!(detail(&promoted("Restart", Promoted, Promoted, one, one)), "Promoted n1");
    assert_eq!(detail(&promoted("Move", Promoted, Promoted, one, two)), "n1 -> n2 Promoted");
    assert_eq!(
        detail(&promoted("Demote", Promoted, Unpromoted, one, one)),
        "Promoted -> Unpromoted n1"
    );
    assert_eq!(
        detail(&promoted("Move", Promoted, Unpromoted, one, two)),
        "Promoted n1 -> Unpromoted n2"
    );
    let xml = planned_change_xml(&promoted("Promote", Unpromoted, Promoted, one, one));
    let names: Vec<&str> = xml.attrs().map(|(name, _)| name).collect();
    assert_eq!(names, ["action", "resource", "role", "next-role", "source"]);
    assert_eq!(xml.attr("action"), Some("promote"));
}
