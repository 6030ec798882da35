//! The same sections beside Debian's `crm_mon`, with all that it can be asked for.
//!
//! One case of seventeen; all with `STATUS_ALL=1`.

use std::fmt::Write;
use std::path::Path;
use std::process::Command;

use ha_xml::Element;
use ha_xml::{Document, Form};
use sched_model::Cluster;
use status::{
    Names, Only, Show, cluster_status, cluster_status_for_html, cluster_status_xml, html,
};

use super::{cluster, name};

const STEP: usize = 17;

type Set = fn(&mut Show);

const OPTIONS: [(&str, Set); 4] = [
    ("--inactive", |show| show.inactive = true),
    ("--group-by-node", |show| show.by_node = true),
    ("--brief", |show| show.brief = true),
    ("--show-detail", |show| {
        (show.node_ids, show.clone_detail) = (true, true);
        (show.implicit, show.feature_sets) = (true, true);
    }),
];

/// The versions differ in what these show.
const OF_VERSIONS: [&str; 5] = [
    "expired-stop-1",
    "leftover-pending-monitor",
    "pending-node-no-uname",
    "rsc-maintenance",
    "stonith-4",
];

#[derive(Clone)]
struct Case {
    name: String,
    cluster: Cluster,
    show: Show,
    only: Only,
    args: Vec<String>,
}

/// Cases that Debian's version reads, at no time of their own.
fn each_case(mut check: impl FnMut(&Case, &Path)) {
    let all = std::env::var_os("STATUS_ALL").is_some();
    for (index, file) in testkit::scheduler_inputs().into_iter().enumerate() {
        if (!index.is_multiple_of(STEP) && !all) || OF_VERSIONS.contains(&name(&file).as_str()) {
            continue;
        }
        let cluster = cluster(&file);
        let root = cluster.document.root();
        let newer = pcmk_types::version::compare_versions(
            root.attr("crm_feature_set").unwrap_or_default(),
            "3.16.1",
        );
        if newer.is_gt() || root.attr("execution-date").is_some() {
            continue;
        }
        let mut case = Case {
            name: name(&file),
            show: Show { pending: true, ..Show::default() },
            only: Only::default(),
            args: Vec::new(),
            cluster,
        };
        for (bit, (option, set)) in OPTIONS.iter().enumerate() {
            if ((index / STEP) >> bit) & 1 == 1 {
                case.args.push(option.to_string());
                set(&mut case.show);
            }
        }
        ask_for_some(&mut case, index);
        check(&case, &file);
    }
}

/// Now and then one node, one resource.
fn ask_for_some(case: &mut Case, index: usize) {
    let cluster = &case.cluster;
    if index.is_multiple_of(5) && !cluster.node_order.is_empty() {
        let node = cluster.node_order[index % cluster.node_order.len()];
        let name = cluster[node].name.to_string();
        case.args.push(format!("--node={name}"));
        case.only.nodes = Names::Only(vec![name]);
    }
    if index.is_multiple_of(4) && !cluster.resources.is_empty() {
        let resource = &cluster.resources[index % cluster.resources.len()];
        let name = resource.shown_id().to_string();
        case.args.push(format!("--resource={name}"));
        case.only.resources = Names::Only(vec![name]);
    }
}

fn theirs(case: &Case, file: &Path, more: &[&str]) -> String {
    let output = Command::new("/usr/sbin/crm_mon")
        .env("CIB_file", file)
        .args(["-1", "--include=none,nodes,resources"])
        .args(&case.args)
        .args(more)
        .output()
        .expect("crm_mon runs; cargo xtask setup installs it");
    String::from_utf8_lossy(&output.stdout).into_owned()
}

/// 2.1.5 has no word for maintenance, and tells a version of nodes that leave.
fn comparable(text: &str) -> String {
    let text = text.replace(", feature set <3.15.1", "");
    text.replace("maintenance)", "unmanaged)").trim_end().to_string()
}

#[test]
#[ignore = "needs upstream's scheduler cases"]
fn text_of_crm_mon() {
    let mut wrong = Vec::new();
    each_case(|case, file| {
        let theirs = theirs(case, file, &[]);
        // Without a DC it says so, whatever it is asked for.
        let theirs = match theirs.strip_prefix("Cluster Summary:\n") {
            Some(summary) => summary.split_once("\n\n").map_or("", |(_, rest)| rest),
            None => &theirs,
        };
        let mut ours = String::new();
        for entry in cluster_status(&case.cluster, &case.only, case.show) {
            entry.write(0, &mut ours);
        }
        let (ours, theirs) = (comparable(&ours), comparable(theirs));
        if ours != theirs {
            let (name, args) = (&case.name, &case.args);
            wrong.push(format!("{name} {args:?}\nours\n{ours}\ntheirs\n{theirs}\n"));
        }
    });
    assert!(wrong.is_empty(), "{} are wrong:\n{}", wrong.len(), wrong.join("\n"));
}

fn print(element: &Element, into: &mut String) {
    let _ = write!(into, "<{}", element.name());
    for (name, value) in element.attrs() {
        let value = value.replace('&', "&amp;").replace('<', "&lt;").replace('"', "&quot;");
        let _ = write!(into, " {name}=\"{value}\"");
    }
    into.push('>');
    for child in element.children() {
        print(child, into);
    }
    let _ = write!(into, "</{}>", element.name());
}

#[test]
#[ignore = "needs upstream's scheduler cases"]
fn xml_of_crm_mon() {
    let mut wrong = Vec::new();
    each_case(|case, file| {
        // XML is always whole: the brief form since 2.1.6.
        let args = case.args.iter().filter(|arg| *arg != "--brief").cloned().collect();
        let show = Show { inactive: true, ..case.show };
        let case = &Case { args, show, ..case.clone() };
        let theirs = Document::parse(theirs(case, file, &["--output-as=xml"]).as_bytes());
        let theirs = theirs.expect("well-formed");
        let sections = theirs.root().elements().filter(|e| e.is("nodes") || e.is("resources"));
        let theirs: String = sections.map(|section| section.to_text(Form::FORMATTED)).collect();
        let mut ours = String::new();
        for element in cluster_status_xml(&case.cluster, &case.only, case.show) {
            let mut text = String::new();
            print(&element, &mut text);
            let element = Document::parse(text.as_bytes()).expect("well-formed");
            ours.push_str(&element.to_text(Form::FORMATTED));
        }
        let versions = |text: &str| text.replace(" feature_set=\"&lt;3.15.1\"", "");
        if versions(&ours) != versions(&theirs) {
            let (name, args) = (&case.name, &case.args);
            let differs = ours.lines().zip(theirs.lines()).find(|(ours, theirs)| ours != theirs);
            wrong.push(format!("{name} {args:?} {differs:#?}\nours\n{ours}\ntheirs\n{theirs}"));
        }
    });
    assert!(wrong.is_empty(), "{} are wrong:\n{}", wrong.len(), wrong.join("\n"));
}

#[test]
#[ignore = "needs upstream's scheduler cases"]
fn html_of_crm_mon() {
    let mut wrong = Vec::new();
    each_case(|case, file| {
        let theirs = theirs(case, file, &["--output-as=html"]);
        let (_, body) = theirs.split_once("<body>\n").expect("a page");
        let (body, _) = body.split_once("</body>").expect("a page");
        let body = match body.strip_prefix("<h2>Cluster Summary</h2>\n") {
            Some(summary) => summary
                .split_once("\n<h2>")
                .map_or(String::new(), |(_, rest)| format!("<h2>{rest}")),
            None => body.to_string(),
        };
        let ours = html(&cluster_status_for_html(&case.cluster, &case.only, case.show));
        let versions =
            |text: &str| comparable(&text.replace("<span>, feature set &lt;3.15.1</span>", ""));
        let (ours, theirs) = (versions(&ours), versions(&body));
        if ours != theirs {
            let (name, args) = (&case.name, &case.args);
            wrong.push(format!("{name} {args:?}\nours\n{ours}\ntheirs\n{theirs}\n"));
        }
    });
    assert!(wrong.is_empty(), "{} are wrong:\n{}", wrong.len(), wrong.join("\n"));
}
