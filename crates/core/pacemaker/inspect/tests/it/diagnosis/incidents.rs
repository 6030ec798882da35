//! The brief answers in staged incidents on two nodes.

use cib_status::{Entry, set};
use ha_xml::Document;
use inspect::diagnosis::{Brief, Diagnosis, Membership, StartCounter};
use planner::simulation::SimulatedCib;

use super::{DEFAULT_DATE, diagnose, executed, options_for};

struct Staged(Document);

fn pairs(tag: &str, id: &str, settings: &str) -> String {
    let pairs = settings.split_whitespace().filter_map(|it| it.split_once('='));
    let pairs = pairs
        .map(|(name, value)| format!("<nvpair id='{id}-{name}' name='{name}' value='{value}'/>"));
    format!("<{tag} id='{id}-{tag}'>{}</{tag}>", pairs.collect::<String>())
}

fn primitive(id: &str, meta: &str) -> String {
    format!(
        "<primitive id='{id}' class='ocf' provider='pacemaker' type='Dummy'>{}{}<operations>\
         <op id='{id}-monitor' name='monitor' interval='10s'/></operations></primitive>",
        pairs("meta_attributes", id, meta),
        pairs("instance_attributes", id, "port=80 password=hunter2"),
    )
}

fn clone(id: &str, meta: &str) -> String {
    let meta = pairs("meta_attributes", &format!("{id}-clone"), meta);
    format!("<clone id='{id}-clone'>{meta}{}</clone>", primitive(id, ""))
}

fn group(last_meta: &str) -> String {
    let members = [primitive("ip", ""), primitive("fs", ""), primitive("app", last_meta)];
    format!("<group id='g'>{}</group>", members.concat())
}

fn location(rsc: &str, node: &str, score: &str) -> String {
    format!("<rsc_location id='{rsc}-{node}' rsc='{rsc}' node='{node}' score='{score}'/>")
}

impl Staged {
    /// A cluster that has started its resources. The agent of `db` prefers n1 for promotion.
    fn running(resources: &str, constraints: &str) -> Self {
        let node = |n: u32| {
            let score =
                pairs("instance_attributes", &format!("n{n}"), &format!("master-db={}", 10 / n));
            format!("<node id='{n}' uname='n{n}'>{score}</node>")
        };
        let state = "in_ccm='true' crmd='online' join='member' expected='member'";
        let text = format!(
            "<cib crm_feature_set='3.16.1' validate-with='pacemaker-3.9' have-quorum='1' dc-uuid='1'>\
             <configuration><crm_config>{}</crm_config><nodes>{}{}</nodes>\
             <resources>{resources}</resources><constraints>{constraints}</constraints>\
             </configuration><status><node_state id='1' uname='n1' {state}/>\
             <node_state id='2' uname='n2' {state}/></status></cib>",
            pairs("cluster_property_set", "o", "stonith-enabled=false"),
            node(1),
            node(2),
        );
        Self(Document::parse(text.as_bytes()).unwrap()).settled()
    }

    fn settled(self) -> Self {
        Self(executed(&self.0))
    }

    /// Appends an element to the first one with this name or ID.
    fn with(mut self, parent: &str, element: &str) -> Self {
        let parent = self
            .0
            .root()
            .descendants()
            .find(|it| it.is(parent) || it.xml_id() == Some(parent))
            .unwrap()
            .id();
        self.0
            .insert_copy(parent, None, Document::parse(element.as_bytes()).unwrap().root())
            .unwrap();
        self
    }

    fn with_value(mut self, id: &str, value: &str) -> Self {
        let pair = self.0.root().descendants().find(|it| it.xml_id() == Some(id)).unwrap().id();
        set(&mut self.0, pair, "value", value);
        self
    }

    fn failed(self, rsc: &str) -> Self {
        let diagnosis = diagnose(&self.0);
        let mut cib = SimulatedCib::new(self.0, diagnosis.plan().feature_set);
        let spec = format!("{rsc}_monitor_10000@n1=7");
        cib.inject_result(diagnosis.plan(), &spec, DEFAULT_DATE - 90, &mut |_| {}).unwrap();
        Self(cib.into_document())
    }

    /// Sets attributes in the entry of a resource's start.
    fn with_start(mut self, rsc: &str, attrs: &[(&str, &str)]) -> Self {
        let key = format!("{rsc}_start_0");
        let entry = self
            .0
            .root()
            .descendants()
            .filter_map(Entry::of)
            .find(|it| it.key() == key)
            .unwrap()
            .0
            .id();
        attrs.iter().for_each(|(name, value)| set(&mut self.0, entry, name, value));
        self
    }

    fn why(&self, name: &str) -> String {
        text(&diagnose(&self.0), name)
    }
}

fn text(diagnosis: &Diagnosis, name: &str) -> String {
    let subjects = if name.is_empty() { diagnosis.problems() } else { diagnosis.subjects(name) };
    let mut lines = Vec::new();
    for topic in diagnosis.overview(&subjects, None).topics {
        let Brief { headline, root_causes, notes, next_step, .. } = topic.brief;
        lines.push(headline);
        lines.extend(root_causes.into_iter().skip(1).map(|cause| cause.text).chain(notes));
        lines.push(format!("{next_step} [{}]", topic.others.join(" ")));
    }
    let text = lines.join("\n");
    assert!(!text.contains("hunter"), "{text}");
    text
}

#[track_caller]
fn assert_says(text: &str, present: &[&str], absent: &[&str]) {
    assert!(
        present.iter().all(|it| text.contains(it)) && !absent.iter().any(|it| text.contains(it)),
        "{text}"
    );
}

#[test]
fn a_healthy_group_has_one_answer_with_the_deciding_constraint() {
    let staged = Staged::running(&group(""), &location("app", "n2", "50"));
    assert_says(
        &staged.why("g"),
        &["app-n2 gives app 50 on n2", "No action is needed. [fs app]"],
        &[],
    );
    let diagnosis = diagnose(&staged.0);
    assert_says(
        &diagnosis.explain(diagnosis.subjects("fs")[0]).answer,
        &["it follows ip (group g)"],
        &[],
    );
    assert_eq!(staged.why(""), "");
}

#[test]
fn a_move_is_traced_to_the_dependent_that_failed() {
    let with = "<rsc_colocation id='c' rsc='g' with-rsc='disk' score='INFINITY'/>";
    let staged = Staged::running(&(group("migration-threshold=1") + &primitive("disk", "")), with)
        .failed("app");
    for name in ["disk", "ip", "fs"] {
        assert_says(
            &staged.why(name),
            &["will move to n2: app's fail count on n1 reached", "--cleanup -r app"],
            &[],
        );
    }
    assert_says(&staged.settled().why("ip"), &["running on n2", "app's fail count on n1"], &[]);
}

#[test]
fn the_settings_that_decide_are_cited() {
    let cited = |staged: &Staged, name: &str| {
        let diagnosis = diagnose(&staged.0);
        let causes = diagnosis.explain(diagnosis.subjects(name)[0]).causes;
        causes.into_iter().flat_map(|it| it.sources).map(|it| it.text).collect::<String>()
    };
    let blocks = primitive("web", "").replace("interval=", "on-fail='block' interval=");
    let failed = Staged::running(&blocks, "").failed("web");
    assert_says(&cited(&failed, "web"), &["on-fail=\"block\""], &[]);

    let order = "<rsc_order id='o' first='db-clone' then='web'/>".to_owned();
    let waiting = Staged::running(
        &(clone("db", "clone-min=2") + &primitive("web", "")),
        &(order + &location("db-clone", "n2", "-INFINITY")),
    );
    assert_says(&cited(&waiting, "web"), &["name=\"clone-min\" value=\"2\""], &[]);
}

#[test]
fn stickiness_outweighs_a_preference() {
    let staged = Staged::running(&primitive("web", "resource-stickiness=100"), "")
        .with("constraints", &location("web", "n2", "50"));
    assert_says(
        &staged.why("web"),
        &["resource-stickiness=100 keeps it on n1", "Outweighed: location constraint web-n2"],
        &[],
    );
}

#[test]
fn what_forbids_a_promotion_is_named_for_its_dependents_too() {
    let resources = clone("db", "promotable=true")
        + &primitive("ip", "")
        + &primitive("off", "target-role=Stopped");
    let with = "<rsc_colocation id='c' rsc='ip' with-rsc='db-clone' with-rsc-role='Promoted' score='INFINITY'/>";
    for (constraint, cause) in [
        (
            "<rsc_location id='stale' rsc='db-clone' role='Promoted' node='n1' score='-INFINITY'/>",
            "stale forbids",
        ),
        (
            "<rsc_location id='near' rsc='db-clone' role='Promoted' node='n2' score='100'/>",
            "near adds 100",
        ),
        (
            "<rsc_ticket id='t' rsc='db-clone' rsc-role='Promoted' ticket='site' loss-policy='demote'/>",
            "needs ticket site",
        ),
        (
            "<rsc_colocation id='d' rsc='db-clone' rsc-role='Promoted' with-rsc='off' score='INFINITY'/>",
            "off's target-role",
        ),
    ] {
        let staged = Staged::running(&resources, with).with("constraints", constraint);
        for name in ["db", "ip"] {
            assert_says(staged.why(name).lines().next().unwrap(), &[cause], &[]);
        }
    }
}

#[test]
fn a_missing_interleave_is_blamed_only_on_the_other_nodes() {
    let order = "<rsc_order id='o' first='dlm-clone' then='fs-clone'/>";
    let staged =
        |meta| Staged::running(&(clone("dlm", "") + &clone("fs", meta)), order).failed("dlm");
    assert_says(
        &staged("").why("fs:1"),
        &["on n2 and will be restarted: fs-clone does not set interleave=true", "dlm:0's monitor"],
        &[],
    );
    assert_says(&staged("").why("fs:0"), &["restarted: dlm:0's monitor"], &["interleave"]);
    assert_says(
        &staged("interleave=true").why("fs"),
        &["restarted: dlm:0's monitor"],
        &["interleave"],
    );
}

#[test]
fn a_changed_parameter_is_named_only_if_a_digest_proves_it() {
    let running = || Staged::running(&group(""), "");
    let added = running().with("ip-instance_attributes", "<nvpair id='x' name='nic' value='e0'/>");
    assert_says(&added.why("app"), &["restarted: ip's parameter nic was added"], &[]);

    let mut diagnosis = diagnose(&running().with_value("ip-password", "hunter3").0);
    for (earlier, part) in [
        (running().with_value("ip-port", "81"), "which parameter is unknown"),
        (running(), "its parameter password changed"),
    ] {
        diagnosis
            .find_changed_parameters([(earlier.0.snapshot(), options_for(&earlier.0))].into_iter());
        assert_says(&text(&diagnosis, "ip"), &[part], &["port"]);
    }

    let digest = sched_model::digest::unfiltered_digest([("port", "80")].into_iter());
    let lists = [
        ("op-force-restart", " port "),
        ("op-restart-digest", &digest),
        ("op-secure-params", " password "),
        ("op-secure-digest", &digest),
    ];
    for name in ["port", "password"] {
        let staged =
            running().with_start("ip", &lists).with_value(&format!("ip-{name}"), "hunter4");
        assert_says(&staged.why("ip"), &[&format!("its parameter {name} changed")], &[]);
    }
}

#[test]
fn repeated_restarts_are_a_problem() {
    let staged = Staged::running(&group(""), "").failed("fs").settled().failed("fs").settled();
    assert_says(
        &staged.why(""),
        &["but it has failed 2 times on n1; without a migration-threshold", "--cleanup -r fs"],
        &[],
    );
    assert_says(&staged.why("app"), &["but fs has failed 2 times"], &[]);
    assert_says(&staged.why("ip"), &[], &["failed"]);
}

#[test]
fn a_connection_that_waits_for_its_reconnect_interval_says_so() {
    let why = |parameters: &str| {
        let connection = primitive("far", "migration-threshold=1")
            .replace("Dummy", "remote")
            .replace("name='port' value='80'", parameters);
        let ban = "<rsc_location id='l' rsc='far' node='n2' score='-INFINITY'/>";
        Staged::running(&connection, ban).failed("far").why("far")
    };
    let note = "after the reconnect_interval of 600 s";
    assert_says(&why("name='reconnect_interval' value='10min'"), &[note], &[]);
    assert_says(&why("name='port' value='80'"), &[], &["reconnect_interval"]);
}

#[test]
fn a_scheduled_setting_is_changed_through_its_rule() {
    let scheduled = |tag: &str, setting: &str| {
        let rule = "<rule id='window' score='0'><date_expression id='d' operation='lt' \
                    end='2999-01-01'/></rule><nvpair";
        pairs(tag, "s", setting).replace("<nvpair", rule)
    };
    let running = || Staged::running(&primitive("web", ""), "");
    let disabled = running().with("web", &scheduled("meta_attributes", "target-role=Stopped"));
    let step = "The rule window sets target-role until 2999-01-01.";
    assert_says(&disabled.settled().why("web"), &[step], &["crm_resource"]);
    let standby = running().with("1", &scheduled("instance_attributes", "standby=on"));
    assert_says(&standby.settled().why("n1"), &["The rule window sets standby"], &["crm_standby"]);
}

#[test]
fn each_recent_start_is_counted_once() {
    let running = || Staged::running(&group(""), "");
    let diagnosis = diagnose(&running().0);
    let mut counter = StartCounter::new(&diagnosis, &diagnosis.subjects("g"), 100);
    for (key, time) in [("old", "99"), ("a", "100"), ("a", "100"), ("b", "101")] {
        counter.add(
            &running().with_start("fs", &[("transition-key", key), ("last-rc-change", time)]).0,
        );
    }
    assert_eq!(counter.highest(), Some(("fs".to_owned(), 2)));
}

#[test]
fn the_awaited_action_is_named() {
    let resources =
        primitive("web", "") + &primitive("slow", "") + &primitive("idle", "resource-stickiness=1");
    let staged =
        Staged::running(&resources, &(location("web", "n1", "9") + &location("slow", "n2", "9")))
            .failed("web")
            .with("resources", &primitive("next", ""))
            .with("constraints", "<rsc_order id='o' first='slow' then='next'/>")
            .with_start("slow", &[("call-id", "-1"), ("op-status", "-1"), ("rc-code", "193")]);
    let pending = "the start of slow on n2 has been pending for 1m30s (timeout 20s)";
    assert_says(&staged.why("slow"), &[pending], &[]);
    assert_says(
        &staged.why("web"),
        &["its monitor on n1", pending, "the next transition waits"],
        &[],
    );
    assert_says(&staged.why("next"), &["it waits for the start of slow on n2"], &[]);
    assert_says(&staged.why("idle"), &[], &["slow"]);
}

#[test]
fn a_move_that_is_not_live_has_a_reason() {
    let vm = primitive("vm", "allow-migrate=true");
    let moved =
        |staged: Staged| staged.with("constraints", &location("vm", "n1", "-INFINITY")).why("vm");
    let alone = || Staged::running(&vm, "");
    assert_says(&moved(alone()), &["will move to n2"], &["not a live"]);
    for (staged, reason) in [
        (Staged::running(&primitive("vm", ""), ""), "allow-migrate is not set"),
        (alone().failed("vm"), "its monitor on n1"),
        (
            Staged::running(&format!("<group id='g'>{}{vm}</group>", primitive("fs", "")), ""),
            "it is ordered with fs",
        ),
    ] {
        assert_says(&moved(staged), &[&format!("not a live migration: {reason}")], &[]);
    }
}

#[test]
fn an_isolated_node_knows_nothing_of_its_peer() {
    for fencing in ["true", "false"] {
        let resources = primitive("web", "") + "<primitive id='f' class='stonith' type='fence_x'/>";
        let Staged(mut cib) = Staged::running(&resources, &location("web", "n2", "9"))
            .with_value("o-stonith-enabled", fencing);
        let (root, options) = (cib.root().id(), options_for(&cib));
        set(&mut cib, root, "have-quorum", "0");
        let membership = Membership {
            members: vec![1],
            missing: vec!["n2".into()],
            votes: 1,
            expected_votes: 2,
            quorum_votes: 1,
            is_waiting_for_all: true,
            without_device_vote: Vec::new(),
        };
        let diagnosis = Diagnosis::live(cib, options, Some(membership)).unwrap();
        for name in ["n2", "web", ""] {
            assert_says(
                &text(&diagnosis, name),
                &["unknown", "wait_for_all", "Run `systole why` on n2"],
                &["power", "--confirm", "runs no", "is stopped", "is online"],
            );
        }
    }
}

#[test]
fn a_partition_without_quorum_names_the_members_that_lack_the_devices_vote() {
    for (members, expected) in [(vec![1], "not vote for it"), (vec![1, 3], "not vote for n1")] {
        let Staged(mut cib) = Staged::running(&primitive("web", ""), &location("web", "n2", "9"));
        let (root, options) = (cib.root().id(), options_for(&cib));
        set(&mut cib, root, "have-quorum", "0");
        let membership = Membership {
            members,
            missing: vec!["n2".into()],
            votes: 2,
            expected_votes: 5,
            quorum_votes: 3,
            is_waiting_for_all: false,
            without_device_vote: vec!["n1".into()],
        };
        let diagnosis = Diagnosis::live(cib, options, Some(membership)).unwrap();
        let said = [expected, "2 of 5 votes, and needs 3", "check corosync-qdevice on n1"];
        assert_says(&text(&diagnosis, "web"), &said, &["wait_for_all"]);
    }
}

#[test]
fn a_joining_node_does_not_claim_that_there_is_no_dc() {
    for (dc, expected) in [("1", "waiting to join the DC"), ("0", "or this node has yet to join")] {
        let Staged(mut cib) = Staged::running(&primitive("web", ""), "");
        let root = cib.root().id();
        set(&mut cib, root, "dc-uuid", dc);
        let warnings =
            Diagnosis::new(&cib, options_for(&cib)).unwrap().with_joining(true).warnings();
        assert!(matches!(&warnings[..], [only] if only.contains(expected)), "{warnings:?}");
    }
}

#[test]
fn problems_are_folded_by_their_root_cause() {
    let resources = group("") + &primitive("disk", "target-role=Stopped") + &primitive("fine", "");
    let text = Staged::running(&resources, "<rsc_order id='o' first='disk' then='g'/>").why("");
    assert_says(&text, &["disk's target-role is Stopped", "[fs app disk]"], &["fine"]);
}

#[test]
fn a_held_promotion_names_the_member() {
    let staged = Staged::running(&clone("db", "promotable=true target-role=Unpromoted"), "")
        .with_value("db-clone-target-role", "Started")
        .with("nodes", "<node id='3' uname='n3'/>")
        .with("status", "<node_state id='3' uname='n3' in_ccm='true' crmd='offline' join='down'/>");
    assert_says(&staged.why("db:0"), &["it may be promoted on n3", "Start Pacemaker on n3"], &[]);
    assert_says(&staged.why("n3"), &["has not joined", "What it runs is unknown"], &[]);
}

#[test]
fn a_fail_count_announces_no_restarts_if_a_monitor_only_demotes() {
    for (policy, restarts) in [("restart", true), ("demote", false)] {
        let op =
            format!("<op id='p' name='monitor' interval='9s' role='Promoted' on-fail='{policy}'/>");
        let staged = Staged::running(&clone("db", "promotable=true target-role=Unpromoted"), "");
        let staged = staged.with("operations", &op).failed("db").settled();
        let text = staged.why("db:0") + &staged.why("db:1");
        assert!(text.contains("failed"), "{text}");
        assert_eq!(text.contains("each failure restarts it"), restarts, "{text}");
    }
}

#[test]
fn a_promotion_follows_the_failure_of_a_dependent() {
    let with = "<rsc_colocation id='c' rsc='g' with-rsc='db-clone' with-rsc-role='Promoted' score='INFINITY'/>";
    let resources = clone("db", "promotable=true") + &group("migration-threshold=1");
    let staged = Staged::running(&resources, with).failed("app");
    for name in ["db:0", "db:1", "ip"] {
        assert_says(staged.why(name).lines().next().unwrap(), &["app's fail count on n1"], &[]);
    }
}

#[test]
fn a_frozen_resource_names_its_ticket() {
    let ticket = "<rsc_ticket id='t' rsc='db' ticket='site' loss-policy='freeze'/>";
    let staged = Staged::running(&primitive("db", ""), "").with("constraints", ticket);
    assert_says(&staged.why("db"), &["needs ticket site", "freeze", "Grant ticket site"], &[]);
}

#[test]
fn a_lost_node_is_no_cause_for_a_resource_without_its_ticket() {
    let ticket = "<rsc_ticket id='t' rsc='db' ticket='site'/>";
    let device = "<primitive id='power' class='stonith' type='fence_dummy'/>";
    let staged = Staged::running(&(primitive("db", "") + device), ticket);
    let Staged(mut cib) = staged.with_value("o-stonith-enabled", "true");
    let state = cib.root().descendants().filter(|it| it.is("node_state")).last().unwrap().id();
    set(&mut cib, state, "in_ccm", "false");
    assert_says(
        &Staged(cib).why("db"),
        &["cannot start on any node: it needs ticket"],
        &["fenced"],
    );
}

#[test]
fn only_the_attributes_of_an_unhealthy_node_are_cited() {
    let health = |node: &str, values| pairs("instance_attributes", node, values).replace("-#", "-");
    let strategy = pairs("cluster_property_set", "h", "node-health-strategy=migrate-on-red");
    let Staged(cib) = Staged::running(&primitive("db", ""), &location("db", "n1", "100"))
        .with("crm_config", &strategy)
        .with("1", &health("h1", "#health-cpu=green #health-disk=red"));
    let diagnosis = diagnose(&cib);
    let causes = diagnosis.explain(diagnosis.subjects("db")[0]).causes;
    let cited = String::from_iter(causes.iter().flat_map(|it| &it.sources).map(|it| &*it.text));
    assert_says(&cited, &["#health-disk"], &["#health-cpu"]);
}

#[test]
fn an_orphan_cites_only_the_node_on_which_it_is_active() {
    let Staged(mut cib) = Staged::running(&primitive("db", ""), &location("db", "n2", "100"));
    for tag in ["primitive", "rsc_location"] {
        let element = cib.root().descendants().find(|it| it.is(tag)).unwrap().id();
        cib.remove(element).unwrap();
    }
    let diagnosis = diagnose(&cib);
    let causes = diagnosis.explain(diagnosis.subjects("db")[0]).causes;
    let cited = String::from_iter(causes.iter().flat_map(|it| &it.sources).map(|it| &*it.text));
    assert_says(&cited, &["on n2"], &["on n1"]);
}

#[test]
fn the_end_of_a_timed_ban_is_predicted() {
    let ban = |id: &str, end: &str| {
        format!(
            "<rsc_location id='{id}' rsc='g'><rule id='{id}-r' score='-INFINITY'><expression \
             id='{id}-n' attribute='#uname' operation='eq' value='n1'/><date_expression \
             id='{id}-d' operation='lt' end='2027-01-01 {end}Z'/></rule></rsc_location>"
        )
    };
    let bans = ban("short", "00:00:30") + &ban("long", "00:02:00");
    let cib = Staged::running(&group(""), &(location("g", "n1", "50") + &bans)).0;
    assert_says(
        &text(&diagnose(&cib).with_expiries(&cib, options_for(&cib)), "g"),
        &[
            "In 2m, a rule's date or a timeout is reached, which causes: stop on n2, start on n1.",
            "[fs app]",
        ],
        &[],
    );
}
