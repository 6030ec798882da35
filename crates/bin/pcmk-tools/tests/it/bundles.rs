//! `crm_resource` with the primitive and the promoted role of a bundle.

use crate::beside::{Sandbox, Side, words};

/// A cluster in which the replica on n1 is promoted, and that on n2 is not.
fn promotable_bundle() -> Sandbox {
    let node = |n: u32| {
        format!(
            "<node id='{n}' uname='n{n}'><instance_attributes id='a{n}'>\
             <nvpair id='s{n}' name='master-p' value='{0}'/></instance_attributes></node>\
             <node id='db-{1}' uname='db-{1}' type='remote'/>",
            10 / n,
            n - 1
        )
    };
    let cib = format!(
        "<cib validate-with='pacemaker-3.9' epoch='1' num_updates='0' admin_epoch='0' \
         have-quorum='1'><configuration><crm_config><cluster_property_set id='o'>\
         <nvpair id='s' name='stonith-enabled' value='false'/></cluster_property_set></crm_config>\
         <nodes>{}{}</nodes><resources><bundle id='db'><meta_attributes id='m'>\
         <nvpair id='t' name='container-attribute-target' value='host'/></meta_attributes>\
         <podman image='i' replicas='2' promoted-max='1'/><network control-port='3121'/>\
         <primitive id='p' class='ocf' provider='pacemaker' type='Stateful'/></bundle>\
         </resources><constraints/></configuration><status/></cib>",
        node(1),
        node(2)
    );
    let mut sandbox = Sandbox::new(Side::Ours);
    sandbox.put("down.xml", &cib);
    let result = sandbox.run("crm_simulate", &words("-x down.xml -u n1 -u n2 -S -O cib.xml"), "");
    assert!(result.out.contains("Promoted n1"), "{result:?}");
    sandbox.set("CIB_file", "cib.xml");
    sandbox
}

#[test]
fn the_promoted_role_moves_between_the_hosts() {
    for (line, node, score) in [
        ("--move -r db --promoted -N n2", "n2", "INFINITY"),
        ("--ban -r db --promoted", "n1", "-INFINITY"),
        ("--ban -r p --promoted -N n1", "n1", "-INFINITY"),
        ("--move -r p --promoted -N n2", "n2", "INFINITY"),
    ] {
        let sandbox = promotable_bundle();
        let result = sandbox.run("crm_resource", &words(line), "");
        assert_eq!(result.code, Some(0), "{line}: {result:?}");
        let location = sandbox.run("cibadmin", &words("-Q -A //rsc_location"), "").out;
        for (name, value) in [("role", "Promoted"), ("node", node), ("score", score)] {
            assert!(location.contains(&format!("{name}=\"{value}\"")), "{line}: {location}");
        }
    }
}

#[test]
fn a_ban_of_the_primitive_needs_a_bundle_node() {
    let sandbox = promotable_bundle();
    for line in ["--ban -r p -N n1", "--move -r p -N n2"] {
        let result = sandbox.run("crm_resource", &words(line), "");
        assert_eq!(result.code, Some(64), "{line}: {result:?}");
        assert!(result.err.contains("Use --resource db instead."), "{line}: {result:?}");
    }
    let locations = || sandbox.run("cibadmin", &words("-Q -A //rsc_location"), "").out;
    assert_eq!(locations(), "");
    assert_eq!(sandbox.run("crm_resource", &words("--ban -r p -N db-0"), "").code, Some(0));
    assert!(locations().contains("cli-ban-p-on-db-0"));
}
