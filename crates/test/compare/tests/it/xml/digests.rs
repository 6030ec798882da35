//! Systole's digests equal those that `cibadmin` prints and writes to signature files.

use compare::xml::random::{Rng, cib};
use ha_xml::{Document, Escaping, Form, digest};

use super::reference::{ALL, InputDir, run, seeds};

#[test]
fn both_digests_match_cibadmin() {
    let directory = InputDir::new();
    for seed in seeds(15) {
        let doc = cib(&mut Rng::new(seed), ALL);
        let path = directory.file("cib.xml", &doc.to_text(Form::FORMATTED));
        let theirs = |flag| run("cibadmin", &[flag, "-x", &path], "").out.trim().to_owned();
        let ours = digest::v1(doc.root(), Escaping::Legacy);
        assert_eq!(ours, theirs("--md5-sum"), "seed {seed}");
        let ours = digest::v2(doc.root(), Escaping::Legacy);
        assert_eq!(ours, theirs("--md5-sum-versioned"), "seed {seed}");
    }
}

/// Needs root, because the live CIB file is created in a private mount namespace.
#[test]
fn the_signature_of_a_live_file_matches_upstream() {
    let script = "set -e\n\
        mount -t tmpfs none /var/lib/pacemaker/cib\n\
        cd /var/lib/pacemaker/cib\n\
        cat >cib.xml\n\
        printf %s \"$(cibadmin -5 -x cib.xml 2>/dev/null)\" >cib.xml.sig\n\
        chown -R hacluster:haclient .\n\
        CIB_file=$PWD/cib.xml cibadmin --create -o crm_config --xml-text \
        '<cluster_property_set id=\"p\"><nvpair id=\"n\" name=\"a\" value=\"&lt;&gt;&amp;&#39; x\"/></cluster_property_set>'\n\
        cat cib.xml; printf '\\n--\\n'; cat cib.xml.sig";
    let cib = "<cib crm_feature_set=\"3.16.1\" validate-with=\"pacemaker-3.9\" epoch=\"1\" num_updates=\"0\" \
        admin_epoch=\"0\"><configuration><crm_config/><nodes/><resources/><constraints/></configuration>\
        <status/></cib>\n";
    let output = run("unshare", &["--mount", "sh", "-c", script], cib);
    let (file, sig) = output.out.split_once("\n--\n").unwrap_or_else(|| panic!("{output:?}"));
    let doc = Document::parse(file.as_bytes()).expect("what cibadmin wrote");
    assert_eq!(doc.root().attr("epoch"), Some("2"), "cibadmin rewrote the file");
    assert_eq!(digest::v1(doc.root(), Escaping::Legacy), sig.trim());
    assert_eq!(doc.to_text(Form::FORMATTED.escaped(Escaping::Legacy)).trim_end(), file.trim_end());
}
