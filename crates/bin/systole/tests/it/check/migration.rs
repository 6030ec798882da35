//! `systole check --migration` on files, beside the Pacemaker that Debian has installed.

use crate::Scratch;
use crate::files::run;

const CHECK: &str = "systole check --migration -x cib.xml --corosync-conf corosync.conf";

#[test]
fn a_migration_is_judged_by_settings_versions_and_decisions() {
    let scratch = Scratch::new("check-migration");
    // Pacemaker 2.1.5 does not know this policy, and stops the resources instead.
    let self_fencing = r#"s/have-quorum="1"/have-quorum="0" no-quorum-panic="1"/; s|<nvpair id="fencing"|<nvpair id="q" name="no-quorum-policy" value="fence"/>&|"#;
    // Before the first probe, Pacemaker ignores an order that names a member of a cloned group.
    let ordering_loop = concat!(
        r#"s|</resources>|<clone id="c"><group id="g"><primitive id="a" class="ocf" provider="heartbeat" type="Dummy"/><primitive id="b" class="ocf" provider="heartbeat" type="Dummy"/></group></clone><primitive id="x" class="ocf" provider="heartbeat" type="Dummy"/>&|;"#,
        r#"s|</constraints>|<rsc_order id="ax" first="a" then="x"/><rsc_order id="xb" first="x" then="b"/>&|"#,
    );
    for (edit, status, parts) in [
        (ordering_loop, 1, &["For x in cib.xml", "Systole plans an ordering loop"][..]),
        ("", 0, &["compared: 1. With a different decision: 0", "and can roll back"]),
        (
            r#"/id="web"/s/"ocf" provider="heartbeat"/"upstart"/"#,
            2,
            &["web uses upstart:Dummy", "cannot switch"],
        ),
        ("s/3.16.1/3.0.14/", 2, &["feature set 3.0.14", "cannot switch"]),
        ("s/3.16.1/3.19.6/", 2, &["the installed Pacemaker has 3.16.1", "but cannot roll back"]),
        (
            "s/^totem {/&\\n interface {\\n knet_transport: sctp\\n }/",
            2,
            &["sctp is not supported", "cannot switch"],
        ),
        ("s/^totem {/&\\n colour: red/", 1, &["would ignore totem.colour", "and can roll back"]),
        ("s/^totem {/&\\n max_pause: 2000/", 2, &["ignores max_pause", "cannot switch"]),
        (
            "/transport:/d; /crypto_/d; s/^totem {/&\\n transport: udpu\\n crypto_hash: sha256/",
            2,
            &["cannot encrypt or authenticate udpu", "cannot switch"],
        ),
        ("s/configuration>/settings>/g", 3, &["this is not a whole CIB"]),
        ("s/pacemaker-3[.][0-9]/pacemaker-3.10/", 2, &["the CIB's schema", "but cannot roll back"]),
        (
            self_fencing,
            1,
            &["For n1 in cib.xml, the installed Pacemaker plans nothing. Systole plans fencing."],
        ),
    ] {
        let (actual, text) = run(&scratch, edit, CHECK);
        let rest =
            parts.iter().try_fold(text.as_str(), |rest, part| Some(rest.split_once(part)?.1));
        assert!(actual == status && rest.is_some(), "{edit}: {actual}\n{text}");
    }
}
