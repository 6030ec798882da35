//! The status server, as seen by curl, Prometheus and Chromium.

mod grafana;

use grafana::GrafanaDashboard;
use lab::NODE_SHARE;

use super::browser::Browser;
use super::fixture::{Background, InspectedCluster, PASSWORD, SITE, get};

const MARKUP: &str = "<img src=x onerror=document.body.remove()>";
const ACL: &str = "<acls><acl_role id='viewer'><acl_permission id='all' kind='read' xpath='/cib'/>\
    <acl_permission id='no-web' kind='deny' reference='web'/>\
    <acl_permission id='no-ban' kind='deny' xpath='//constraints'/></acl_role>\
    <acl_target id='nobody'><role id='viewer'/></acl_target></acls>";

#[test]
fn acls_hosts_and_frozen_daemons() {
    let cluster = InspectedCluster::start("ours", |_| {});
    cluster.shows("systole web --user hacluster", &["no ACL applies to hacluster"]);
    let _server = cluster.serve();
    cluster.shows("ps -o user= -C systole; ss -Hltn sport 9665", &["nobody", "127.0.0.1:9665"]);
    for (options, status) in [
        ("-H 'Host: localhost:8000'", "200"),
        ("-H 'Host: status.example.org'", "200"),
        ("-H 'Host: localhost.example.org'", "403"),
        ("-H 'Host:'", "403"),
        ("-X POST", "405"),
    ] {
        cluster.shows(
            &format!("{} {options} -o /dev/null -w '%{{http_code}}'", get("/metrics")),
            &[status],
        );
    }
    let idle = "for i in {1..300}; do exec {fd}<>/dev/tcp/127.0.0.1/9665; done";
    cluster.shows(&format!("bash -c \"{idle}; {}\"", get("/metrics")), &["systole_quorate 1"]);

    for daemon in ["pacemaker-based", "pacemaker-fenced"] {
        cluster.sh(1, &format!("kill -STOP $(pidof pacemakerd {daemon})"));
        cluster.until(&get("/metrics"), &format!("systole_up{{daemon=\"{}\"}} 0", &daemon[10..]));
    }
    cluster.shows(&get("/api/status"), &[r#""health":"unknown""#, r#""cluster":null"#]);
    cluster.sh(1, "kill -CONT $(pidof pacemaker-based pacemaker-fenced pacemakerd)");
    cluster.until(&get("/api/status"), r#""health":"ok""#);
    cluster.sh(1, "crm_resource --restart -r web; crm_resource --ban -r web -N n2");
    cluster.until(&get("/api/status"), "cli-ban-web-on-n2");
    cluster.shows("systole metrics", &["systole_verdict 1", "leftover-constraint"]);
    cluster.until(&get("/api/timeline"), "start of web");
    cluster.until(&get("/api/incidents"), "web was down for");

    let everything = [
        "/api/status",
        "/api/timeline",
        "/api/transitions",
        "/api/incidents",
        "/api/why?name=shop",
        "/metrics",
    ]
    .map(get)
    .join("; ");
    // `output` fails if the finding quotes the value.
    cluster.sh(1, &format!("crm_resource -r db -p misspelt -v {PASSWORD}"));
    cluster.until(&everything, "db has the parameter misspelt");
    cluster.sh(1, "crm_attribute -n enable-acl -v true");
    cluster.until(&get("/api/status"), "Permission denied");
    assert!(!cluster.output(&everything).contains("n3"));
    cluster.sh(1, &format!("cibadmin -C -o configuration -X \"{ACL}\""));
    cluster.until(&get("/api/status"), r#""id":"db""#);
    assert!(!cluster.output(&everything).contains("web"));
    cluster.until(&get("/api/status"), r#""current":true"#);
    assert!(!cluster.output(&everything).contains("web"));
    let why_as_nobody = "setpriv --reuid nobody --regid haclient --clear-groups systole why db";
    cluster.shows(why_as_nobody, &["db is running", "Warning: An ACL may hide a part of the CIB"]);
    assert!(!cluster.output("systole why db").contains("ACL"));

    cluster.lab.request(&["kill", "2"]).unwrap();
    cluster.lab.request(&["kill", "3"]).unwrap();
    cluster.until(&get("/api/status"), r#""health":"no_quorum""#);
    cluster.shows("systole metrics", &["systole_quorate 0", "# EOF"]);
}

#[test]
fn prometheus_and_chromium_follow_a_failover() {
    let cluster = InspectedCluster::start("ours", |_| {});
    let _servers = (cluster.serve(), start_prometheus(&cluster));
    let query =
        |expression: &str| format!("promtool query instant http://127.0.0.1:9090 '{expression}'");
    cluster.until(&query("systole_resource_role{resource=\"web\"}"), "node=\"n3\"");
    let grafana = GrafanaDashboard::installed(&cluster);
    grafana.until(&[("Verdict", "0"), ("Failed fencing", "0"), ("Quorum", "1"), ("DC", "1")]);
    grafana.until(&[("Nodes down", "0"), ("Resources down", "0")]);
    cluster.until(&query("absent(ALERTS)"), "=> 1");
    let browser = Browser::open(&cluster, SITE);
    browser.until("#health.ok[data-verdict=ok]", "has quorum");
    browser.until("#nodes", "link 1 up");

    cluster.fail_n3();
    cluster.until(&query("ALERTS{alertstate=\"firing\", node=\"n3\"}"), "SystoleNodeFenced");
    cluster.until(&query("systole_resource_role{resource=\"web\", node=~\"n1|n2\"}"), "Started");
    cluster.until(&query("systole_transition_duration_seconds_count > 0"), "=>");
    browser.until("#nodes", "n3 offline");
    browser.until("#incidents", "Cause: Node n3 is lost. n3 was fenced");
    cluster.until(&query("systole_last_incident_downtime_seconds{bound=\"max\"} > 0"), "web");
    browser.until("#timeline svg", "fencing of n3 (off): ok");
    browser.until("#timeline svg", "start of web");
    browser.until("#graph svg", "start of web");
    browser.until("#findings", "If n1 failed");
    assert!(!browser.is_visible("#resources a[href='#why=db']"));
    browser.click("#resources button");
    assert!(browser.is_visible("#resources a[href='#why=db']"));
    browser.click("#resources a[href='#why=db']");
    browser.until("#why", "db is running on");
    browser.save_screenshot("status-page.png");

    // Debian's symlink agent quotes its parameter in the exit reason.
    let link = format!("/run/{MARKUP}").replace('<', "&lt;");
    (1..=2).for_each(|node| _ = cluster.sh(node, &format!("touch '/run/{MARKUP}'")));
    cluster.sh(1, &format!(
        "cibadmin -C -o resources -X \"<primitive id='odd' class='ocf' provider='heartbeat' type='symlink'><instance_attributes id='o'>\
         <nvpair id='o-l' name='link' value='{link}'/><nvpair id='o-t' name='target' value='/etc'/></instance_attributes></primitive>\""
    ));
    browser.until("#resources", MARKUP);
    browser.click("#resources a[href='#why=odd']");
    browser.until("#why", MARKUP);
    assert_eq!(browser.evaluate("document.images.length"), 0);
    cluster.sh(1, "crm_resource --fail -r web -N $(crm_resource --locate -Q -r web)");
    browser.until("#fail-counts", "web on n");
    grafana.until(&[("Nodes down", "1"), ("Resources down", "1")]);
    grafana.until_all_have_data();
    cluster.sh(
        1,
        &format!(
            "{} | promtool check metrics; systole metrics | promtool check metrics",
            get("/metrics")
        ),
    );
    cluster.shows(&query("min_over_time(up[1h])"), &["=> 1 "]);

    cluster.lab.request(&["kill", "2"]).unwrap();
    browser.until("#health.no_quorum", "no quorum");
    grafana.until(&[("Verdict", "2"), ("Quorum", "0")]);
    cluster.sh(1, "kill $(pidof systole)");
    grafana.until(&[("Verdict", "3")]);
    browser.until("#health.unknown", "does not answer");
    assert_eq!(browser.evaluate("document.querySelectorAll('#resources tr').length"), 0);
}

#[test]
fn failed_fencing_is_red_and_first_on_a_phone() {
    let cluster = InspectedCluster::start("ours", |_| {});
    let _servers = (cluster.serve(), start_prometheus(&cluster));
    let (browser, grafana) = (Browser::open(&cluster, SITE), GrafanaDashboard::installed(&cluster));
    browser.emulate_phone();
    cluster.sh(1, "crm_resource -r fencing -p pcmk_host_list -v n1,n2; crm_resource --wait");
    browser.until("#health[data-verdict=error]", "No device can fence n3");
    assert_eq!(
        cluster.json(&get("/api/status"))["check"]["findings"],
        cluster.json("systole check --json")["findings"]
    );

    cluster.lab.request(&["kill", "3"]).unwrap();
    browser.until("#findings > :first-child", "stonith_admin --confirm n3");
    browser.click("#findings a[href='#why=n3']");
    browser.until("#why", "n3");
    browser.save_screenshot("status-page-phone.png");
    for condition in [
        "document.getElementById('health').textContent.startsWith('Fencing of n3 has failed')",
        "getComputedStyle(document.getElementById('health')).backgroundColor == 'rgb(189, 36, 48)'",
        "document.documentElement.scrollWidth <= 360",
        "document.getElementById('resources').getBoundingClientRect().right <= 360",
        "document.getElementById('why').getBoundingClientRect().top < innerHeight",
    ] {
        assert_eq!(browser.evaluate(condition), true, "{condition}");
    }
    grafana.until(&[("Failed fencing", "1"), ("Verdict", "2")]);
    cluster.sh(1, "stonith_admin --confirm n3");
    grafana.until(&[("Failed fencing", "0")]);
}

#[test]
fn a_stopped_group_among_300_resources_is_listed_first() {
    let cluster = InspectedCluster::start("ours", |_| {});
    let member = |group: u32, index: u32| {
        format!(
            "<primitive id='app{group}-{index}' class='ocf' provider='heartbeat' type='Dummy'>\
             <operations><op id='m{group}-{index}' name='monitor' interval='1h'/></operations></primitive>"
        )
    };
    let group = |id| {
        format!(
            "<group id='app{id}'>{}</group>",
            String::from_iter((0..5).map(|it| member(id, it)))
        )
    };
    let resources = format!("<resources>{}</resources>", String::from_iter((0..60).map(group)));
    std::fs::write(cluster.lab.dir().share().join("many.xml"), resources).unwrap();
    cluster.sh(1, &format!("cibadmin -M -c -o resources -x {NODE_SHARE}/many.xml"));
    cluster.until("crm_resource --wait && crm_resource --locate -r app59-4", "is running on");
    let _server = cluster.serve();
    let browser = Browser::open(&cluster, SITE);
    cluster.sh(1, "for node in n1 n2 n3; do crm_resource --ban -r app42-3 -N $node; done");
    browser.until("#findings", "app42-3 is blocked, or cannot start");
    browser.until("#resources tr:first-child", "app42");
    browser.save_screenshot("status-page-300.png");
    browser.emulate_phone();
    browser.evaluate("document.getElementById('resources').scrollIntoView()");
    browser.save_screenshot("status-page-300-phone.png");
    assert_eq!(browser.evaluate("document.documentElement.scrollWidth <= 360"), true);
    assert!(!browser.is_visible("#resources a[href='#why=app7-0']"));
}

fn start_prometheus(cluster: &InspectedCluster) -> Background {
    let share = cluster.lab.dir().share();
    for name in ["systole-alerts.yml", "alerts-test.yml"] {
        std::fs::copy(
            testkit::checkout().join("packaging/prometheus").join(name),
            share.join(name),
        )
        .unwrap();
    }
    let config = "global: {scrape_interval: 2s, evaluation_interval: 1s}\n\
                  rule_files: [/usr/share/systole/systole-alerts.yml]\n\
                  scrape_configs: [{job_name: systole, static_configs: [{targets: ['localhost:9665']}]}]\n";
    std::fs::write(share.join("prometheus.yml"), config).unwrap();
    cluster.sh(
        1,
        &format!(
            "cd {NODE_SHARE}; promtool check config --lint-fatal prometheus.yml; promtool test \
         rules alerts-test.yml"
        ),
    );
    cluster.spawn(&format!(
        "prometheus --config.file={NODE_SHARE}/prometheus.yml --storage.tsdb.path=/tmp/tsdb \
         --web.listen-address=127.0.0.1:9090 --log.level=warn"
    ))
}
