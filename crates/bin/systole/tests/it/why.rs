//! `systole why` on the cluster in `tests/files`.

use crate::Scratch;
use crate::files::{PROMOTABLE, run};

#[test]
fn why_ends_in_the_line_or_the_event() {
    let scratch = Scratch::new("why");
    let failure = r#"s/rc-code="0"/rc-code="6"/; s/exit-reason="/&login with hunter2 failed/"#;
    for (edit, subject, parts) in [
        ("", "db", &["db is running on n1", "line 31: <rsc_location id=\"db-on-n1\""][..]),
        (
            "s/Started/Stopped/",
            "web",
            &[
                "line 32: <rsc_order",
                "line 22: <nvpair id=\"db-role\"",
                "Next step: To start db, run",
            ],
        ),
        (
            failure,
            "web",
            &["start of db on n1: not configured (login with ***** failed)", "--cleanup -r db"],
        ),
        (
            "/uname=.n1/s/true/false/",
            "db",
            &["will move to n2", "n1 will be fenced", "line 36: <node_state"],
        ),
        (
            "s/have-quorum=.1/have-quorum=\"0/",
            "web",
            &["Warning: This partition has no quorum", "<cib have-quorum=\"0\"/>"],
        ),
        (
            r#"s/call-id="1" rc-code="0" op-status="0"/call-id="-1" rc-code="193" op-status="-1"/"#,
            "db",
            &["db is starting on n1", "start of db on n1: pending"],
        ),
        ("", "n1", &["n1 is online and is the DC", "Active there: db"]),
    ] {
        for form in ["", "--verbose"] {
            let (status, text) =
                run(&scratch, edit, &format!("systole why {subject} -x cib.xml {form}"));
            assert!(status == 0 && parts.iter().all(|part| text.contains(part)), "{edit}\n{text}");
        }
    }
}

#[test]
fn why_gives_a_step_for_a_resource_that_cannot_run() {
    let scratch = Scratch::new("why-stuck");
    let ban = concat!(
        r#"s|<rsc_order.*|<rsc_colocation id="c" rsc="web" with-rsc="db" score="INFINITY"/>"#,
        r#"<rsc_location id="cli-ban-web-on-n1" rsc="web" node="n1" score="-INFINITY"/>|; "#,
        r#"s/"n1" score="100"/"n2" score="-INFINITY"/"#,
    );
    let capacity = concat!(
        r#"s/stonith-enabled" value="true/placement-strategy" value="balanced/; "#,
        r#"s|<operations>|<utilization id="u"><nvpair id="db-ram" name="ram" value="5"/></utilization>&|"#,
    );
    for (edit, part) in [
        (ban, "Next step: To undo the move or ban, run `crm_resource --clear -r web`"),
        (&format!("{ban}; s/cli-ban/never/"), "Next step: To "),
        (PROMOTABLE, "db:0's agent has set no promotion score"),
        (capacity, "<nvpair id=\"db-ram\""),
    ] {
        let (status, text) = run(&scratch, edit, "systole why web -x cib.xml");
        assert!(status == 0 && text.contains(part), "{edit}\n{text}");
    }
}

#[test]
fn why_without_a_name_is_brief_however_much_is_wrong() {
    let scratch = Scratch::new("why-all");
    let disabled = |n| {
        format!(
            "<primitive id=\"r{n}\" class=\"lsb\" type=\"x\"><meta_attributes id=\"m{n}\">\
             <nvpair id=\"t{n}\" name=\"target-role\" value=\"Stopped\"/></meta_attributes></primitive>"
        )
    };
    let edit = format!(
        "s|</resources>|{}&|; /uname=.n1/s/true/false/",
        (0..80).map(disabled).collect::<String>()
    );
    let (status, text) = run(&scratch, &edit, "systole why -x cib.xml");
    assert!(status == 0 && text.lines().count() <= 15, "{text}");
    assert!(text.starts_with("Node n1 will be fenced") && text.contains("Not shown: "), "{text}");
    let (_, text) = run(&scratch, &edit, "systole why -x cib.xml --verbose");
    assert!(text.contains("r79 is stopped"), "{text}");
    let (_, text) = run(&scratch, &edit, "systole why -x cib.xml --json");
    let json: serde_json::Value = serde_json::from_str(&text).unwrap();
    assert_eq!(json["overview"]["topics"][0]["root_causes"][0]["kind"], "fencing");
    assert_eq!(json["answers"][0]["brief"]["headline"], json["answers"][0]["answer"]);
}

#[test]
fn a_shutdown_lock_names_its_limit_if_it_has_one() {
    let scratch = Scratch::new("why-lock");
    for (limit, end) in [("0", "again (shutdown-lock)"), ("1h", "shutdown-lock-limit has passed")] {
        let edit = format!(
            r#"s|<nvpair id="fencing"|<nvpair id="l" name="shutdown-lock" value="true"/><nvpair id="ll" name="shutdown-lock-limit" value="{limit}"/>&|; /uname="n1" in_ccm/s/in_ccm.*/in_ccm="false" crmd="offline" join="down" expected="down">/; s/operation="start"/operation="stop"/; s/<lrm_resource id="db"/& shutdown-lock="9000000000"/"#
        );
        let (_, text) = run(&scratch, &edit, "systole why db -x cib.xml");
        assert!(text.contains("it is locked to n1") && text.contains(end), "{text}");
    }
}

/// [PLAN-19]
#[test]
fn an_expired_lease_holds_a_start_but_demotes_nothing() {
    let scratch = Scratch::new("why-lease");
    let expired = concat!(
        r#"s|<status>|&<tickets><ticket_state id="a" granted="true" lease-end="5"/></tickets>|; "#,
        r#"s|</constraints>|<rsc_ticket id="t" rsc="db" ticket="a"/>&|"#,
    );
    let ask = |edit: &str, command| run(&scratch, &format!("{expired}; {edit}"), command).1;

    let text = ask("/<lrm_rsc_op/d", "systole why db -x cib.xml");
    assert!(text.contains("it needs ticket a, whose lease from booth has expired"), "{text}");

    let text = ask(
        r#"/id="web"/d; /db-then-web/d; /id="pdu"/,/primitive>/d; /id="fencing"/s/true/false/"#,
        "systole why -x cib.xml",
    );
    assert!(text.contains("Apart from the warning, nothing is wrong"), "{text}");

    let demoted = r#"s/operation="start"/operation="promote"/; s/"t" rsc="db"/"t" rsc="dbs"/"#;
    let text = ask(&format!("{PROMOTABLE}; {demoted}"), "systole why db:0 -x cib.xml");
    assert!(text.contains("demoted") && !text.contains("it needs ticket a"), "{text}");
}

/// [SCHED-142]
#[test]
fn why_follows_an_order_that_prevents_every_promotion() {
    let scratch = Scratch::new("why-unpaired");
    let edit = concat!(
        r#"s|<nvpair id="p"|<nvpair id="i" name="interleave" value="true"/>&|; "#,
        r#"s|<resources>|&<clone id="bases"><meta_attributes id="b"><nvpair id="r" name="target-role" "#,
        r#"value="Stopped"/></meta_attributes><primitive id="base" class="lsb" type="a"/></clone>|; "#,
        r#"s|</constraints>|<rsc_order id="o" first="bases" then="dbs" first-action="start" "#,
        r#"then-action="promote"/>&|; "#,
        r#"s|uname="n1"/>|uname="n1"><instance_attributes id="a"><nvpair id="s" name="master-db" "#,
        r#"value="5"/></instance_attributes></node>|"#,
    );
    let (_, text) = run(&scratch, &format!("{PROMOTABLE}; {edit}"), "systole why db:0 -x cib.xml");
    assert!(text.contains("will not be promoted") && text.contains("-r bases --meta"), "{text}");
}
