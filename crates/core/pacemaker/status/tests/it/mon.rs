//! Compares the node and resource lists with those of Debian's `crm_mon`, under combinations of its
//! options.
//!
//! Every seventeenth case is used, or all of them with `STATUS_ALL=1`.

use std::fmt::Write;
use std::path::Path;
use std::process::Command;

use ha_xml::Element;
use ha_xml::{Document, Form};
use sched_model::Cluster;
use status::{
    NameFilter, ShowOptions, StatusFilter, cluster_status, cluster_status_for_html,
    cluster_status_xml, html,
};

use super::{cluster, name};

const STEP: usize = 17;

type SetOption = fn(&mut ShowOptions);

const OPTIONS: [(&str, SetOption); 4] = [
    ("--inactive", |show| show.inactive = true),
    ("--group-by-node", |show| show.by_node = true),
    ("--brief", |show| show.brief = true),
    ("--show-detail", |show| {
        (show.node_ids, show.clone_detail) = (true, true);
        (show.implicit, show.feature_sets) = (true, true);
    }),
];

/// The cases whose status differs between Pacemaker 2.1.5 and 2.1.9.
const VERSION_DEPENDENT: [&str; 5] = [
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
    show: ShowOptions,
    only: StatusFilter,
    args: Vec<String>,
}

/// Calls `check` for the cases that Debian's version can read and that have no `execution-date`.
fn each_case(mut check: impl FnMut(&Case, &Path)) {
    let all = std::env::var_os("STATUS_ALL").is_some();
    for (index, file) in testkit::scheduler_inputs().into_iter().enumerate() {
        if (!index.is_multiple_of(STEP) && !all)
            || VERSION_DEPENDENT.contains(&name(&file).as_str())
        {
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
            show: ShowOptions { pending: true, ..ShowOptions::default() },
            only: StatusFilter::default(),
            args: Vec::new(),
            cluster,
        };
        for (bit, (option, set)) in OPTIONS.iter().enumerate() {
            if ((index / STEP) >> bit) & 1 == 1 {
                case.args.push(option.to_string());
                set(&mut case.show);
            }
        }
        add_filters(&mut case, index);
        check(&case, &file);
    }
}

/// Adds a node filter or a resource filter to some of the cases.
fn add_filters(case: &mut Case, index: usize) {
    let cluster = &case.cluster;
    if index.is_multiple_of(5) && !cluster.node_order.is_empty() {
        let node = cluster.node_order[index % cluster.node_order.len()];
        let name = cluster[node].name.to_string();
        case.args.push(format!("--node={name}"));
        case.only.nodes = NameFilter::Only(vec![name]);
    }
    if index.is_multiple_of(4) && !cluster.resources.is_empty() {
        let resource = &cluster.resources[index % cluster.resources.len()];
        let name = resource.display_id().to_string();
        case.args.push(format!("--resource={name}"));
        case.only.resources = NameFilter::Only(vec![name]);
    }
}

fn upstream(case: &Case, file: &Path, more: &[&str]) -> String {
    let output = Command::new("/usr/sbin/crm_mon")
        .env("CIB_file", file)
        .args(["-1", "--include=none,nodes,resources"])
        .args(&case.args)
        .args(more)
        .output()
        .expect("crm_mon runs; cargo xtask setup installs it");
    String::from_utf8_lossy(&output.stdout).into_owned()
}

/// Removes known differences: 2.1.5 shows maintenance as "unmanaged", and shows the feature set of
/// nodes that are shutting down.
fn comparable(text: &str) -> String {
    let text = text.replace(", feature set <3.15.1", "");
    text.replace("maintenance)", "unmanaged)").trim_end().to_string()
}

#[test]
#[ignore = "needs upstream's scheduler cases"]
fn text_of_crm_mon() {
    let mut wrong = Vec::new();
    each_case(|case, file| {
        let upstream = upstream(case, file, &[]);
        // `crm_mon` reports a missing DC even if that section is not selected.
        let upstream = match upstream.strip_prefix("Cluster Summary:\n") {
            Some(summary) => summary.split_once("\n\n").map_or("", |(_, rest)| rest),
            None => &upstream,
        };
        let mut actual = String::new();
        for entry in cluster_status(&case.cluster, &case.only, case.show) {
            entry.write(0, &mut actual);
        }
        let (actual, upstream) = (comparable(&actual), comparable(upstream));
        if actual != upstream {
            let (name, args) = (&case.name, &case.args);
            wrong.push(format!("{name} {args:?}\nours\n{actual}\ntheirs\n{upstream}\n"));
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
        // Since 2.1.6, the brief format does not apply to XML.
        let args = case.args.iter().filter(|arg| *arg != "--brief").cloned().collect();
        let show = ShowOptions { inactive: true, ..case.show };
        let case = &Case { args, show, ..case.clone() };
        let upstream = Document::parse(upstream(case, file, &["--output-as=xml"]).as_bytes());
        let upstream = upstream.expect("well-formed");
        let sections = upstream.root().elements().filter(|e| e.is("nodes") || e.is("resources"));
        let upstream: String = sections.map(|section| section.to_text(Form::FORMATTED)).collect();
        let mut actual = String::new();
        for element in cluster_status_xml(&case.cluster, &case.only, case.show) {
            let mut text = String::new();
            print(&element, &mut text);
            let element = Document::parse(text.as_bytes()).expect("well-formed");
            actual.push_str(&element.to_text(Form::FORMATTED));
        }
        let versions = |text: &str| text.replace(" feature_set=\"&lt;3.15.1\"", "");
        if versions(&actual) != versions(&upstream) {
            let (name, args) = (&case.name, &case.args);
            let differs =
                actual.lines().zip(upstream.lines()).find(|(actual, upstream)| actual != upstream);
            wrong.push(format!("{name} {args:?} {differs:#?}\nours\n{actual}\ntheirs\n{upstream}"));
        }
    });
    assert!(wrong.is_empty(), "{} are wrong:\n{}", wrong.len(), wrong.join("\n"));
}

#[test]
#[ignore = "needs upstream's scheduler cases"]
fn html_of_crm_mon() {
    let mut wrong = Vec::new();
    each_case(|case, file| {
        let upstream = upstream(case, file, &["--output-as=html"]);
        let (_, body) = upstream.split_once("<body>\n").expect("a page");
        let (body, _) = body.split_once("</body>").expect("a page");
        let body = match body.strip_prefix("<h2>Cluster Summary</h2>\n") {
            Some(summary) => summary
                .split_once("\n<h2>")
                .map_or(String::new(), |(_, rest)| format!("<h2>{rest}")),
            None => body.to_string(),
        };
        let actual = html(&cluster_status_for_html(&case.cluster, &case.only, case.show));
        let versions =
            |text: &str| comparable(&text.replace("<span>, feature set &lt;3.15.1</span>", ""));
        let (actual, upstream) = (versions(&actual), versions(&body));
        if actual != upstream {
            let (name, args) = (&case.name, &case.args);
            wrong.push(format!("{name} {args:?}\nours\n{actual}\ntheirs\n{upstream}\n"));
        }
    });
    assert!(wrong.is_empty(), "{} are wrong:\n{}", wrong.len(), wrong.join("\n"));
}
