use super::*;

fn plan<'a>(change: &'static str, from: Option<&'a str>, to: Option<&'a str>) -> Planned<'a> {
    let (role, next_role) = (Role::Started, Role::Started);
    let resource = "a";
    Planned { change, resource, role, next_role, from, to, reason: None, blocked: false }
}

fn lines(plan: &[Planned<'_>]) -> String {
    let mut text = String::new();
    for entry in planned(plan) {
        entry.write(0, &mut text);
    }
    text
}

#[test]
fn columns_grow_with_what_is_printed() {
    let start = Planned { role: Role::Stopped, ..plan("Start", None, Some("node1")) };
    let long = Planned { resource: "longer", ..plan("Move", Some("node1"), Some("node2")) };
    let blocked = Planned { blocked: true, ..plan("Stop", Some("node1"), None) };
    let because = Planned { reason: Some("no quorum"), ..blocked.clone() };
    let expected = "\
Start      a          (          node1 )
Move       longer     ( node1 -> node2 )
Stop       a          (          node1 )  blocked
Stop       a          (          node1 )  due to no quorum (blocked)
";
    assert_eq!(lines(&[start, long, blocked, because]), expected);
}

#[test]
fn roles_are_told_of_promotable_instances() {
    let promoted =
        |change, role, next_role, from, to| Planned { role, next_role, ..plan(change, from, to) };
    let (one, two) = (Some("n1"), Some("n2"));
    let detail = |planned: &Planned<'_>| planned.details();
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
    let xml = planned_xml(&promoted("Promote", Unpromoted, Promoted, one, one));
    let names: Vec<&str> = xml.attrs().map(|(name, _)| name).collect();
    assert_eq!(names, ["action", "resource", "role", "next-role", "source"]);
    assert_eq!(xml.attr("action"), Some("promote"));
}
