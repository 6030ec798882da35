//! Compares `cibadmin` with Debian's.

use compare::xml::random::Rng;

use crate::beside::{SandboxPair, words};

pub(crate) const CIB: &str = include_str!("cib.xml");

/// Sandboxes with a CIB file, an invalid CIB, an input element and a patch.
fn both() -> SandboxPair {
    let mut both = SandboxPair::new();
    restore(&both);
    both.put(
        "in.xml",
        "<primitive id=\"p9\" class=\"ocf\" provider=\"heartbeat\" type=\"Dummy\"/>\n",
    );
    both.put("bad.xml", "<cib crm_feature_set=\"3.16.1\" validate-with=\"pacemaker-3.9\" \
        epoch=\"1\" num_updates=\"0\" admin_epoch=\"0\"><configuration><crm_config><what/></crm_config>\
        <nodes/><resources/><constraints/></configuration><status/></cib>");
    both.put("patch.xml", PATCH);
    both.set("CIB_file", "cib.xml");
    both
}

const PATCH: &str = r#"<diff format="2">
  <version><source admin_epoch="0" epoch="7" num_updates="3"/>
    <target admin_epoch="0" epoch="8" num_updates="0"/></version>
  <change operation="delete" path="/cib/configuration/nodes/node[@id='2']"/>
  <change operation="modify" path="/cib"><change-list>
    <change-attr name="epoch" operation="set" value="8"/></change-list><change-result>
    <cib crm_feature_set="3.16.1" validate-with="pacemaker-3.9" epoch="8" num_updates="0"
      admin_epoch="0" update-origin="b"/></change-result></change>
</diff>"#;

fn restore(both: &SandboxPair) {
    both.put("cib.xml", CIB);
}

/// Command lines with every option, including invalid ones.
const LINES: &[&str] = &[
    "",
    "-Q",
    "--query",
    "--que",
    "-Ql",
    "-Q -o resources",
    "-Q --scope=nodes",
    "-Q -o nonsense",
    "-Q -o status",
    "-Q -o cib",
    "-Q -o acls",
    "-Q -A //node",
    "-Q -A //node[@id='1']",
    "-Q -A //nothing",
    "-Q -A //node[",
    "-Q -A //node -e",
    "-Q -A //node[@id='1'] --node-path",
    "-Q -A //primitive -n",
    "-Q -n",
    "-Q -o resources -n",
    "-Q -o nodes -e",
    "-Q -e",
    "-Q -A /cib -o nodes",
    "-Q -o nodes -A /cib",
    "-Q -N elsewhere",
    "-Q -h elsewhere",
    "-Q -t 5",
    "-Q -t x",
    "-Q -s",
    "-Q -V",
    "-Q extra",
    "extra",
    "-Q -- -x",
    "-x in.xml",
    "-l",
    "--nope",
    "-y",
    "-o",
    "--scope",
    "--query=5",
    "--n",
    "--help",
    "--hel",
    "-?",
    "-Q --user=nobody",
    "-Q -U root",
    "-Q -S",
    "-Q -Swrong",
    "-Q --show-access=wrong",
    "-B",
    "-B -f",
    "-E",
    "-E -f",
    "-u",
    "-u -f",
    "-d -X <x/>",
    "-d -f -A //nvpair",
    "-d -f -A //nothing",
    "-d -f -X <node/>",
    "-b -Q",
    "-b -f -Q",
    "-a",
    "-a pacemaker-1.2",
    "-aQ",
    "-Qa",
    "-5",
    "-6",
    "-5 -x cib.xml",
    "-6 -x cib.xml",
    "-5 -X <a><b/></a>",
    "-6 -X <a><b/></a>",
    "--md5-sum -x nothing.xml",
    "-5 -p",
    "-C -o resources -x in.xml",
    "-C -o resources -X '<primitive id=\"p8\" class=\"ocf\" provider=\"pacemaker\" type=\"Dummy\"/>'",
    "-C -o resources -X '<primitive id=\"p1\"/>'",
    "-C -o nodes -x in.xml",
    "-C -x in.xml",
    "-C",
    "-C -o resources",
    "-C -x nothing.xml",
    "-C -o resources -p",
    "-C -A //resources -x in.xml",
    "-M -X '<primitive id=\"p1\" description=\"d\"/>'",
    "-M -o resources -X '<primitive id=\"p1\" description=\"d\"/>'",
    "-M -o resources -x in.xml",
    "-M -c -o resources -x in.xml",
    "-M --allow-create -o nodes -x in.xml",
    "-M -X '<cib epoch=\"epoch++\"/>'",
    "-M -X '<cib admin_epoch=\"admin_epoch++\"/>'",
    "-M -X '<cib epoch=\"1\"/>'",
    "-M -X '<nvpair id=\"no\" value=\"1\"/>'",
    "-M -A //nvpair[@id='o-1'] -X '<nvpair value=\"x\"/>'",
    "-M -o crm_config -X '<nvpair id=\"o-1\" value=\"x\"/>'",
    "-R -o nodes -X '<nodes><node id=\"9\" uname=\"i\"/></nodes>'",
    "-R -o nodes -X '<wrong/>'",
    "-R -o resources -X '<resources/>'",
    "-R -x bad.xml",
    "-R -x cib.xml",
    "-R -X <cib/>",
    "-R -X '<node id=\"1\" uname=\"new\"/>'",
    "-R -X '<node id=\"77\" uname=\"new\"/>'",
    "-R -A //node[@id='1'] -X '<node id=\"1\" uname=\"other\"/>'",
    "-R",
    "-D -X '<node id=\"2\"/>'",
    "-D -X '<node id=\"2\" uname=\"wrong\"/>'",
    "-D -X '<node id=\"77\"/>'",
    "-D -o nodes -X '<node id=\"2\"/>'",
    "-D -o resources -X '<node id=\"2\"/>'",
    "-D -A //node[@id='2']",
    "-D -A //nothing",
    "-D",
    "-D -o nodes",
    "-P -x patch.xml",
    "-P -X '<diff/>'",
    "-P -X '<diff format=\"7\"/>'",
    "-P",
    "-Q -D -A //node",
    "-D -Q -A //node",
    "-X <a/> -Q",
    "-X notxml -Q",
];

#[test]
fn every_option_on_a_file() {
    let both = both();
    let mut different = Vec::new();
    for line in LINES {
        restore(&both);
        different.extend(both.differ("cibadmin", &words(line), ""));
    }
    assert!(different.is_empty(), "{} differ:\n{}", different.len(), different.join("\n"));
}

#[test]
fn files_that_are_missing_or_wrong() {
    let mut both = both();
    for file in ["nothing.xml", "bad.xml"] {
        both.unset("CIB_file");
        both.set("CIB_file", file);
        both.same("cibadmin", &["-Q"]);
        both.same("cibadmin", &["-B"]);
    }
    both.unset("CIB_file");
    both.same("cibadmin", &["-Q"]);
}

#[test]
fn shadows_and_users_by_the_environment() {
    let mut both = both();
    both.put("shadow.mine", &CIB.replace("epoch=\"7\"", "epoch=\"8\""));
    both.set("CIB_shadow_dir", ".");
    both.set("CIB_shadow", "mine");
    both.same("cibadmin", &["-Q", "-n"]);
    both.same("cibadmin", &["-B"]);
    both.unset("CIB_shadow");
    both.set("CIB_shadow", "missing");
    both.same("cibadmin", &["-Q"]);
    both.unset("CIB_shadow");
    both.set("CIB_shadow", "");
    both.same("cibadmin", &["-Q", "-n"]);
}

#[test]
fn permissions_are_shown() {
    let both = both();
    let acls = "<acls><acl_target id=\"tony\"><role id=\"r\"/></acl_target><acl_role id=\"r\">\
        <acl_permission id=\"r-1\" kind=\"read\" xpath=\"/cib\"/>\
        <acl_permission id=\"r-2\" kind=\"deny\" xpath=\"//nodes\"/>\
        <acl_permission id=\"r-3\" kind=\"write\" xpath=\"//nvpair[@name='x']\"/>\
        <acl_permission id=\"r-4\" kind=\"write\" object-type=\"group\"/>\
        <acl_permission id=\"r-5\" kind=\"read\" reference=\"p2\"/>\
        <acl_permission id=\"r-6\" kind=\"deny\" reference=\"p3\"/></acl_role></acls>";
    let enabled = "<nvpair id=\"o-1\" name=\"enable-acl\" value=\"true\"/>";
    let cib = CIB.replace("<tags>", &format!("{acls}<tags>"));
    let cib = cib.replace("<nvpair id=\"o-1\" name=\"stonith-enabled\" value=\"false\"/>", enabled);
    both.put("cib.xml", &cib);
    let mut different = Vec::new();
    for line in [
        "-Q -U tony -Stext",
        "-Q -U tony -Scolor",
        "-Q -U tony -Snamespace",
        "-Q -U tony --show-access",
        "-Q -U tony --show-access=auto",
        "-Q -U tony -S -o resources",
        "-Q -U tony -Snamespace -o resources",
        "-Q -U tony -S -A //nothing",
        "-Q -U other -Stext",
        "-Q -U other -Snamespace",
        "-Q -U root -S",
        "-Q -U hacluster -S",
        "-Q -U a<b -S",
        "-Q -S",
        "-Q -S -x in.xml",
        "-Q -U tony",
        "-Q -U tony -o resources",
        "-Q -U tony -A //node",
        "-Q -U other",
        "-M -U tony -X '<nvpair id=\"o-2\" value=\"3\"/>'",
        "-M -U tony -X '<nvpair id=\"o-1\" value=\"false\"/>'",
        "-D -U tony -X '<primitive id=\"p2\"/>'",
        "-D -U tony -X '<primitive id=\"p3\"/>'",
        "-C -U tony -o nodes -X '<node id=\"5\" uname=\"e\"/>'",
        "-B -U other",
    ] {
        different.extend(both.differ("cibadmin", &words(line), ""));
    }
    both.put("cib.xml", &cib.replace("pacemaker-3.9", "pacemaker-1.2").replace(acls, ""));
    different.extend(both.differ("cibadmin", &words("-Q -U tony -S"), ""));
    assert!(different.is_empty(), "{} differ:\n{}", different.len(), different.join("\n"));
}

/// A random command line: a command, a scope, an input and modifiers.
fn line(rng: &mut Rng) -> Vec<String> {
    let actions = ["-Q", "-C", "-M", "-R", "-D", "-B", "-d", "-E", "-Q", "-M", "-C", "-D"];
    let scopes = [
        "",
        "",
        "-o nodes",
        "-o resources",
        "-o crm_config",
        "-o constraints",
        "-o configuration",
        "-o status",
        "-o tags",
        "-A //node",
        "-A //primitive",
        "-A //nvpair[@name='x']",
        "-A //nvpair",
        "-A /cib",
        "-A //resources",
        "-A //node[@id='2']",
    ];
    let inputs = [
        "",
        "-x in.xml",
        "-X '<node id=\"2\" uname=\"b\"/>'",
        "-X '<node id=\"5\" uname=\"e\"/>'",
        "-X '<nodes><node id=\"5\" uname=\"e\"/></nodes>'",
        "-X '<primitive id=\"p1\" description=\"x\"/>'",
        "-X '<nvpair id=\"o-1\" name=\"x\" value=\"y\"/>'",
        "-X '<resources/>'",
        "-X '<node/>'",
        "-X '<cib epoch=\"99\"/>'",
        "-X '<configuration><nodes/></configuration>'",
        "-X '<tags><tag id=\"t9\"><obj_ref id=\"p1\"/></tag></tags>'",
        "-x cib.xml",
    ];
    let flags = ["", "", "", "-c", "-n", "-e", "-f", "-l", "-s", "-f -c"];
    let mut parts = [rng.one(&actions), rng.one(&scopes), rng.one(&inputs), rng.one(&flags)];
    // Upstream ignores the scope of an erase, and Systole refuses it.
    if parts[0] == "-E" {
        parts[1] = "";
    }
    parts.iter().flat_map(|part| words(part)).collect()
}

/// The seeds to test: `TOOLS_COMPARE_SEEDS` of them, starting at `TOOLS_COMPARE_FROM`.
pub(crate) fn seeds(default_count: u64) -> std::ops::Range<u64> {
    let number = |name: &str| std::env::var(name).ok().and_then(|n| n.parse().ok());
    let from = number("TOOLS_COMPARE_FROM").unwrap_or(0);
    from..from + number("TOOLS_COMPARE_SEEDS").unwrap_or(default_count)
}

#[test]
fn lines_from_seeds_on_a_file() {
    let both = both();
    let mut different = Vec::new();
    for seed in seeds(30) {
        restore(&both);
        let mut rng = Rng::new(seed);
        for _ in 0..2 {
            let found = both.differ("cibadmin", &line(&mut rng), "");
            different.extend(found.map(|found| format!("seed {seed}: {found}")));
        }
    }
    assert!(different.is_empty(), "{} differ:\n{}", different.len(), different.join("\n"));
}

#[test]
fn a_verbose_upgrade_lists_what_it_drops() {
    let both = both();
    let ours = &both.0[0];
    ours.put(
        "cib.xml",
        "<cib validate-with='pacemaker-2.10' epoch='1' num_updates='0' admin_epoch='0'>\
         <configuration><crm_config><cluster_property_set id='options'>\
         <nvpair id='old' name='notification-agent' value='/bin/true'/></cluster_property_set>\
         </crm_config><nodes/><resources/><constraints/></configuration><status/></cib>",
    );
    let upgrade = ours.run("cibadmin", &words("--upgrade --force --verbose"), "");
    assert!(upgrade.err.contains("notification-agent"), "{upgrade:?}");
    let query = ours.run("cibadmin", &words("--query"), "");
    assert!(query.out.contains("crm_config") && !query.out.contains("notification-agent"));
}
