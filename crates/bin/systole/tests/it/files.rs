//! Runs commands on the healthy cluster in `tests/files`, after an edit with sed.

use crate::Scratch;

/// Makes db a promotable clone, and lets web run only with its promoted instance.
pub(crate) const PROMOTABLE: &str = concat!(
    r#"s|<primitive id="db"|<clone id="dbs"><meta_attributes id="m"><nvpair id="p" name="promotable" value="true"/></meta_attributes>&|; "#,
    r#"s|<primitive id="web"|</clone>&|; /db-on-n1/d; "#,
    r#"s|<rsc_order.*|<rsc_colocation id="c" rsc="web" with-rsc="dbs" with-rsc-role="Promoted" score="INFINITY"/>|"#,
);

pub(crate) fn run(scratch: &Scratch, edit: &str, command: &str) -> (i32, String) {
    let files = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/files");
    let result = scratch.run(&format!(
        "cp '{files}'/* .; cp corosync.conf original.conf; sed -i '{edit}' cib.xml \
         corosync.conf sbd; {command}"
    ));
    assert!(!result.1.contains("hunter2"), "{}", result.1);
    result
}

#[test]
fn a_long_group_does_not_overflow_the_stack() {
    let scratch = Scratch::new("long-group");
    // A small main stack makes a short group enough.
    let group = r#"seq -f '<primitive id="r%g" class="ocf" provider="heartbeat" type="Dummy"/>' 2000 > members
        sed -i -e '/<resources>/{s/$/<group id="g">/; r members' -e '}' -e 's|<primitive id="pdu"|</group>&|' cib.xml
        ulimit -s 256"#;
    for command in ["why r2000", "check", "plan cib.xml"] {
        let (status, text) = run(&scratch, "", &format!("{group}; systole {command} -x cib.xml"));
        assert_eq!(status, 0, "{text}");
    }
}

#[test]
fn bad_input_gets_a_clear_error() {
    let scratch = Scratch::new("inspect-errors");
    run(&scratch, "", "echo '<resources/>' > part.xml");
    scratch.fails("systole why nothing -x cib.xml", 1, "no resource or node named \"nothing\"");
    scratch.fails("systole why db -x part.xml", 1, "part.xml: this is not a whole CIB");
    scratch.fails("systole why db --at soon", 64, "--at");
    scratch.fails("systole timeline --at now", 64, "--at does not apply to timeline");
    scratch.fails("systole check -x missing.xml", 3, "missing.xml: No such file");
    scratch.fails("systole check --corosync-conf cib.xml", 3, "cib.xml");
}
