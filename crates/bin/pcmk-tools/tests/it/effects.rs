//! Changes by `crm_resource` that the CIB accepts, but that could miss their aim.

use compare::based::{Mode, Setup};

use crate::beside::{Sandbox, Side, words};
use crate::restart::place;

pub(crate) fn create(place: &Sandbox, section: &str, xml: &str) {
    let args = ["-C", "-o", section, "-X", xml].map(String::from);
    let did = place.run("cibadmin", &args, "");
    assert_eq!(did.code, Some(0), "{did:?}");
}

/// Runs `crm_resource`, which must succeed, and returns its stderr.
fn warnings(place: &Sandbox, line: &str) -> String {
    let did = place.run("crm_resource", &words(line), "");
    assert_eq!(did.code, Some(0), "{line}: {did:?}");
    did.err
}

#[test]
fn a_value_that_a_template_or_a_rule_overrides_draws_a_warning() {
    let place = place();
    create(
        &place,
        "resources",
        "<template id='t' class='ocf' provider='pacemaker' type='Dummy'><instance_attributes id='ts'>\
         <nvpair id='tp' name='fake' value='1'/></instance_attributes></template>",
    );
    create(
        &place,
        "resources",
        "<primitive id='p' template='t'><instance_attributes id='old'><rule id='r' score='1'>\
         <date_expression id='d' operation='lt' end='2001-01-01'/></rule>\
         <nvpair id='pp' name='envfile' value='1'/></instance_attributes></primitive>",
    );
    assert!(warnings(&place, "-r p -d fake").contains("p still gets fake from its template t"));
    assert!(warnings(&place, "-r p -p envfile -v 2").contains("the rule of its set old"));
    for line in ["-r p -p state -v /x", "-r p -d state", "-r p --meta -d fake"] {
        assert_eq!(warnings(&place, line), "", "{line}");
    }
}

#[test]
fn a_deleted_resource_leaves_its_tags() {
    let file = place();
    for place in [&live_copy(&file), &file] {
        let dummy =
            |id| format!("<primitive id='{id}' class='ocf' provider='pacemaker' type='Dummy'/>");
        create(place, "resources", &format!("<group id='tg'>{}</group>", dummy("t1")));
        create(place, "resources", &dummy("t2"));
        create(
            place,
            "configuration",
            "<tags><tag id='both'><obj_ref id='t1'/><obj_ref id='t2'/></tag>\
             <tag id='only'><obj_ref id='tg'/></tag></tags>",
        );
        warnings(place, "-D -r tg -t group");
        let stored = place.run("cibadmin", &words("-Q -o configuration"), "").out;
        for (id, count) in [("tg", 0), ("t1", 0), ("only", 0), ("both", 1), ("t2", 2)] {
            assert_eq!(stored.matches(&format!("id=\"{id}\"")).count(), count, "{id}: {stored}");
        }
    }
}

#[test]
fn the_utilization_of_a_clone_is_stored_in_its_primitive() {
    let place = place();
    let stored = || place.run("cibadmin", &words("-Q -A //primitive/utilization/nvpair"), "").out;
    for id in ["k", "k1"] {
        warnings(&place, &format!("-r {id} --utilization -p cpu -v 2"));
        assert!(stored().contains("k1-utilization-cpu"), "{id}");
        let query = words(&format!("-r {id} --utilization -g cpu"));
        assert_eq!(place.run("crm_resource", &query, "").out, "2\n", "{id}");
        warnings(&place, &format!("-r {id} --utilization -d cpu"));
        assert_eq!(stored(), "", "{id}");
    }
}

#[test]
fn an_expired_ban_is_cleared_under_either_id_of_a_clone() {
    for (banned, cleared, remains) in [("k1", "k", false), ("k", "k1", false), ("k", "g", true)] {
        let place = place();
        let id = format!("cli-ban-{banned}-on-n1");
        let ban = format!(
            "<rsc_location id='{id}' rsc='{banned}'><rule id='{id}-rule' score='-INFINITY'>\
             <date_expression id='{id}-lifetime' operation='lt' end='2001-01-01'/></rule></rsc_location>"
        );
        create(&place, "constraints", &ban);
        warnings(&place, &format!("-r {cleared} --clear --expired"));
        let constraints = place.run("cibadmin", &words("-Q -o constraints"), "").out;
        assert_eq!(constraints.contains(&id), remains, "{banned} {cleared}");
    }
}

/// A CIB manager that has the CIB of `place`.
pub(crate) fn live_copy(place: &Sandbox) -> Sandbox {
    let cib = std::fs::read_to_string(place.path().join("cib.xml")).unwrap();
    let live = Sandbox::live(Side::Ours, |files| Setup::reference(Mode::Cluster, files));
    live.put("new.xml", &cib.replace(" admin_epoch=\"0\"", " admin_epoch=\"1\""));
    let did = live.run("cibadmin", &words("--replace --xml-file new.xml"), "");
    assert_eq!(did.code, Some(0), "{did:?}");
    live
}

#[test]
fn a_promotion_that_the_cluster_will_not_move_draws_a_warning() {
    let stateful = "<primitive id='db' class='ocf' provider='pacemaker' type='Stateful'/>";
    let clone = format!(
        "<clone id='p'><meta_attributes id='pm'><nvpair id='pp' name='promotable' value='true'/>\
         </meta_attributes>{stateful}</clone>"
    );
    let bundle = format!(
        "<bundle id='p'><podman image='db' replicas='2' promoted-max='1'/>\
         <network control-port='3121'/>{stateful}</bundle>"
    );
    for resource in [clone, bundle] {
        let place = place();
        create(&place, "resources", &resource);
        let did = place.run("crm_simulate", &words("-x cib.xml -S -O cib.xml"), "");
        assert_eq!(did.code, Some(0), "{did:?}");
        // As upstream's does, the simulation records a bundle node as a cluster node.
        let cib = std::fs::read_to_string(place.path().join("cib.xml")).unwrap();
        let cib = String::from_iter(cib.lines().filter(|it| !it.contains("<node id=\"p-")));
        let guest = " remote_node='true' in_ccm='true' uname=\"p-";
        place.put("cib.xml", &cib.replace(" uname=\"p-", guest));
        let live = live_copy(&place);
        assert_eq!(warnings(&live, "-r p --move --promoted -N n2"), "", "{resource}");
        let order = "<rsc_order id='after-h2' first='h2' then='p' then-action='promote'/>";
        create(&live, "constraints", order);
        let warning = warnings(&live, "-r p --move --promoted -N n2");
        assert!(warning.contains("p will not be promoted on n2"), "{resource}: {warning}");
    }
}

#[test]
fn a_move_of_a_bundles_primitive_bans_the_host_of_its_promoted_replica() {
    let place = place();
    create(
        &place,
        "resources",
        "<bundle id='p'><podman image='db' replicas='2' promoted-max='1'/>\
         <network control-port='3121'/>\
         <primitive id='db' class='ocf' provider='pacemaker' type='Stateful'/></bundle>",
    );
    let did = place.run("crm_simulate", &words("-x cib.xml -S -O cib.xml"), "");
    assert_eq!(did.code, Some(0), "{did:?}");
    let cib = std::fs::read_to_string(place.path().join("cib.xml")).unwrap();
    let cib = String::from_iter(cib.lines().filter(|it| !it.contains("<node id=\"p-")));
    let cib = cib.replace(" uname=\"p-", " remote_node='true' in_ccm='true' uname=\"p-");
    // The second replica is the promoted one.
    let (before, after) = cib.split_once("uname=\"p-1\"").unwrap();
    let promoted = after.replacen("operation=\"start\"", "operation=\"promote\"", 1);
    place.put("cib.xml", &format!("{before}uname=\"p-1\"{promoted}"));
    let host = place.run("crm_resource", &words("-r p-podman-1 --locate -Q"), "").out;
    warnings(&place, "-r db --move --promoted");
    let constraints = place.run("cibadmin", &words("-Q -o constraints"), "").out;
    assert!(constraints.contains(&format!("cli-ban-db-on-{}\"", host.trim())), "{constraints}");
}

#[test]
fn a_ban_of_a_cloned_group_names_the_clone() {
    let place = place();
    create(
        &place,
        "resources",
        "<clone id='outer'><group id='inner'>\
         <primitive id='i1' class='ocf' provider='pacemaker' type='Dummy'/></group></clone>",
    );
    let constraints = || place.run("cibadmin", &words("-Q -o constraints"), "").out;
    warnings(&place, "-r inner --ban -N n2");
    assert!(constraints().contains("rsc=\"outer\""), "{}", constraints());
    warnings(&place, "-r inner --clear");
    assert!(!constraints().contains("outer"), "{}", constraints());
}

#[test]
fn a_move_that_the_cluster_will_not_execute_draws_a_warning() {
    let live = live_copy(&place());
    assert_eq!(warnings(&live, "-r g2 --meta -d target-role"), "");
    assert_eq!(warnings(&live, "-r g --move -N n2 --force"), "");
    warnings(&live, "-r g --clear");
    create(&live, "constraints", "<rsc_order id='after-h2' first='h2' then='g'/>");
    assert!(warnings(&live, "-r g --move -N n2 --force").contains("g will not run on n2 now"));
    assert_eq!(live.run("cibadmin", &words("-D -A //rsc_order"), "").code, Some(0));
    assert_eq!(warnings(&live, "-r g --move -N n2 --force"), "");
    warnings(&live, "-r g1 --ban -N n2");
    assert!(warnings(&live, "-r g --move -N n2 --force").contains("g will not run on n2 now"));
}
