//! Compares the command line of `crm_diff` with Debian's. The tests of the `compare` crate compare
//! the patchsets in depth.

use compare::xml::random::{DocumentFeatures, Rng, change, cib};

use ha_xml::Form;

use crate::beside::{SandboxPair, words};

const PLAIN: DocumentFeatures = DocumentFeatures { specials: false, comments: false, twins: false };

const LINES: &[&str] = &[
    "",
    "-o old.xml",
    "-n new.xml",
    "-o old.xml -n new.xml",
    "--original old.xml --new new.xml",
    "--original=old.xml --new=new.xml",
    "-c -o old.xml -n new.xml",
    "--cib -o old.xml -n new.xml",
    "-u -o old.xml -n new.xml",
    "--no-version -o old.xml -n new.xml",
    "-c -u -o old.xml -n new.xml",
    "-u -o old.xml -p patch.xml",
    "-o old.xml -n old.xml",
    "-c -o old.xml -n old.xml",
    "-o old.xml -p patch.xml",
    "-c -o old.xml -p patch.xml",
    "-o new.xml -p patch.xml",
    "-c -o new.xml -p patch.xml",
    "-c -o old.xml --patch=digest.xml",
    "-o nothing.xml -n new.xml",
    "-o old.xml -n nothing.xml",
    "-o old.xml -p nothing.xml",
    "-o old.xml -p old.xml",
    "-O '<cib crm_feature_set=\"3.16.1\" epoch=\"1\"/>' -n new.xml",
    "-O '<a crm_feature_set=\"3.16.1\"/>' -N '<a crm_feature_set=\"3.16.1\"><b/></a>'",
    "-O '<a crm_feature_set=\"3.16.1\"/>' -N '<a crm_feature_set=\"3.16.1\"/>'",
    "-O '<a crm_feature_set=\"3.16.1\" x=\"1\" y=\"2\"/>' -N '<a crm_feature_set=\"3.16.1\" y=\"2\" x=\"1\"/>'",
    "-c -O '<a crm_feature_set=\"3.16.1\" x=\"1\" y=\"2\"/>' -N '<a crm_feature_set=\"3.16.1\" y=\"2\" x=\"1\"/>'",
    "-o old.xml -O '<cib crm_feature_set=\"3.16.1\" epoch=\"1\"/>' -n new.xml",
    "-s",
    "-s -o old.xml -n new.xml",
    "-V -o old.xml -n new.xml",
    "-Vo old.xml -n new.xml",
    "-o",
    "--new",
    "--nope",
    "-f",
    "-o old.xml -n new.xml extra",
];

#[test]
fn every_option() {
    let both = SandboxPair::new();
    let mut different = Vec::new();
    for seed in 0..2 {
        let mut rng = Rng::new(seed);
        let old = cib(&mut rng, PLAIN);
        let mut new = old.snapshot();
        change(&mut new, &mut rng, PLAIN, 6);
        let root = new.root().id();
        new.set_attr(root, "epoch", "6").expect("a value");
        both.put("old.xml", &old.to_text(Form::FORMATTED));
        both.put("new.xml", &new.to_text(Form::FORMATTED));
        let args = words("-c -o old.xml -n new.xml");
        let patch = both.0[1].run("crm_diff", &args, "").out;
        both.put("patch.xml", &patch);
        let wrong = "digest=\"00000000000000000000000000000000";
        let digest = patch.find("digest=\"").expect("it has one");
        both.put("digest.xml", &format!("{}{wrong}{}", &patch[..digest], &patch[digest + 40..]));
        for line in LINES {
            different.extend(both.differ("crm_diff", &words(line), ""));
        }
    }
    assert!(different.is_empty(), "{} differ:\n{}", different.len(), different.join("\n"));
}
