//! Adds rare cases to the status section, such as partial migrations, shutdown locks, resources on
//! remote nodes and reloadable parameter changes.

use compare::xml::random::Rng;

use crate::config::{NOW, node_name};
use crate::rare::remote_names;
use crate::tree::Element;

/// Adds up to three random cases.
pub(super) fn add_rare_cases(rng: &mut Rng, cib: &mut Element) {
    for _ in 0..rng.below(4) {
        match rng.below(8) {
            0 | 1 => migration(rng, cib),
            2 => shutdown_lock(rng, cib),
            3 | 4 => remote_state(rng, cib),
            5 => reloadable(rng, cib),
            6 => old_failure(rng, cib),
            _ => joining(rng, cib),
        }
    }
}

fn states(cib: &mut Element) -> Vec<&mut Element> {
    let states = cib.child("status").children.iter_mut();
    states.filter(|state| state.name == "node_state").collect()
}

/// The `lrm_resource` elements of a node.
fn histories(state: &mut Element) -> Vec<&mut Element> {
    let mut found = Vec::new();
    state.collect_named("lrm_resource", &mut found);
    found
}

/// Builds a history entry for `task`, using `template` for the other attributes.
fn entry(template: &Element, rsc: &str, task: &str, rc: &str, status: &str, call: u32) -> Element {
    let mut op = template.clone();
    let key = format!("{rsc}_{task}_0");
    let expected = if task == "monitor" { "7" } else { "0" };
    let transition = format!("{call}:2:{expected}:11111111-2222-3333-4444-555555555555");
    // Migration entries have their own IDs, so they do not replace the last operation.
    let id = if task.starts_with("migrate") { key.clone() } else { format!("{rsc}_last_0") };
    op.set("id", &id);
    op.set("operation_key", &key);
    op.set("operation", task);
    op.set("interval", "0");
    op.set("transition-key", &transition);
    op.set("transition-magic", &format!("{status}:{rc};{transition}"));
    op.set("call-id", &if status == "-1" { "-1".to_owned() } else { call.to_string() });
    op.set("rc-code", rc);
    op.set("op-status", status);
    op
}

/// Adds a migration that is complete, pending or interrupted.
fn migration(rng: &mut Rng, cib: &mut Element) {
    let mut states = states(cib);
    if states.len() < 2 {
        return;
    }
    let from = rng.below(states.len());
    let to = (from + 1 + rng.below(states.len() - 1)) % states.len();
    let names = [from, to].map(|at| states[at].get("uname").unwrap_or_default().to_owned());
    let mut history = histories(states[from]);
    if history.is_empty() {
        return;
    }
    let at = rng.below(history.len());
    let Some(template) = history[at].children.first().cloned() else { return };
    let rsc = history[at].get("id").unwrap_or_default().to_owned();
    let between = |mut op: Element| {
        op.set("migrate_source", &names[0]);
        op.set("migrate_target", &names[1]);
        op
    };
    let (rc, status) = rng.one(&[("0", "0"), ("0", "0"), ("1", "4"), ("193", "-1"), ("198", "2")]);
    let (last, moved) = (format!("{rsc}_last_0"), format!("{rsc}_migrate_to_0"));
    let stopped = rng.once_in(5);
    history[at].children.retain(|op| {
        let id = op.get("id");
        id != Some(&moved) && !(stopped && id == Some(&last))
    });
    history[at].children.push(between(entry(&template, &rsc, "migrate_to", rc, status, 60)));
    if stopped {
        history[at].children.push(entry(&template, &rsc, "stop", "0", "0", 70));
    }
    let shell = Element { children: Vec::new(), ..history[at].clone() };
    let lists = &mut Vec::new();
    states[to].collect_named("lrm_resources", lists);
    let Some(list) = lists.first_mut() else { return };
    list.children.retain(|have| have.get("id") != Some(&rsc));
    let op = match rng.below(6) {
        0 => return,
        1 => entry(&template, &rsc, "monitor", "7", "0", 20),
        2 => between(entry(&template, &rsc, "migrate_from", "1", "4", 61)),
        3 => between(entry(&template, &rsc, "migrate_from", "193", "-1", 61)),
        4 => entry(&template, &rsc, "stop", "0", "0", 65),
        _ => between(entry(&template, &rsc, "migrate_from", "0", "0", 61)),
    };
    list.children.push(shell.with_child(op));
}

/// Adds shutdown locks to a node's resources, and enables `shutdown-lock`.
fn shutdown_lock(rng: &mut Rng, cib: &mut Element) {
    let down = rng.once_in(2);
    let since = (NOW - rng.one(&[10, 200, 5_000])).to_string();
    let mut states = states(cib);
    if states.is_empty() {
        return;
    }
    let at = rng.below(states.len());
    if down {
        for (name, value) in
            [("in_ccm", "false"), ("crmd", "offline"), ("join", "down"), ("expected", "down")]
        {
            states[at].set(name, value);
        }
    }
    for history in histories(states[at]) {
        if rng.once_in(2) {
            history.set("shutdown-lock", &since);
            if rng.once_in(2) {
                history.children.clear();
            }
        }
    }
    let options = cib.child("configuration").child("crm_config");
    if let Some(set) = options.children.first_mut() {
        set.children.retain(|pair| pair.get("name") != Some("shutdown-lock"));
        let pair = Element::id("nvpair", "lock").with("name", "shutdown-lock");
        if !set.children.iter().any(|pair| pair.get("id") == Some("lock")) {
            set.children.push(pair.with("value", "true"));
        }
    }
}

/// Adds the state of a remote or guest node, moves some resources to it, and starts its connection.
fn remote_state(rng: &mut Rng, cib: &mut Element) {
    let names = remote_names(cib);
    if names.is_empty() {
        return;
    }
    let name = rng.one(&names.iter().map(String::as_str).collect::<Vec<_>>()).to_owned();
    let (mut moved, mut template) = (Vec::<Element>::new(), None);
    for state in states(cib) {
        if state.get("uname") == Some(&name) {
            return;
        }
        let mut lists = Vec::new();
        state.collect_named("lrm_resources", &mut lists);
        for list in lists {
            list.children.retain(|history| {
                template = template.take().or_else(|| history.children.first().cloned());
                let goes = history.get("class") != Some("stonith")
                    && history.get("type") != Some("remote")
                    && !moved.iter().any(|there| there.get("id") == history.get("id"))
                    && rng.once_in(5);
                if goes {
                    moved.push(history.clone());
                }
                !goes
            });
        }
    }
    let mut state = Element::id("node_state", &name)
        .with("remote_node", "true")
        .with("uname", &name)
        .with("in_ccm", if rng.once_in(8) { "false" } else { "true" })
        .with("crm-debug-origin", "invented");
    if rng.once_in(8) {
        state.set("node_fenced", "1");
    }
    let resources = Element { children: moved, ..Element::new("lrm_resources") };
    state.children.push(Element::id("lrm", &name).with_child(resources));
    cib.child("status").children.push(state);
    connected(rng, cib, &name, template);
}

/// Records the start of a remote node's connection on a cluster node.
fn connected(rng: &mut Rng, cib: &mut Element, name: &str, template: Option<Element>) {
    let Some(template) = template else { return };
    let host = node_name(rng.below(3));
    for state in states(cib) {
        if state.get("uname") != Some(&host) {
            continue;
        }
        let mut lists = Vec::new();
        state.collect_named("lrm_resources", &mut lists);
        let Some(list) = lists.first_mut() else { return };
        list.children.retain(|history| history.get("id") != Some(name));
        let (rc, status) = rng.one(&[("0", "0"), ("0", "0"), ("0", "0"), ("1", "4")]);
        list.children.push(
            Element::id("lrm_resource", name)
                .with("type", "remote")
                .with("class", "ocf")
                .with("provider", "pacemaker")
                .with_child(entry(&template, name, "start", rc, status, 3)),
        );
    }
}

/// Changes an operation's digest, and adds a restart digest, a secure digest or an old feature set.
fn reloadable(rng: &mut Rng, cib: &mut Element) {
    let mut ops = Vec::new();
    cib.child("status").collect_named("lrm_rsc_op", &mut ops);
    if ops.is_empty() {
        return;
    }
    let at = rng.below(ops.len());
    let op = &mut ops[at];
    let empty = "f2317cad3d54cec5d7d7aa7d0bf35cf8";
    let other = "0123456789abcdef0123456789abcdef";
    op.set("op-digest", other);
    match rng.below(3) {
        0 => {
            op.set("op-force-restart", rng.one(&[" state ", " ip  state ", " absent "]));
            op.set("op-restart-digest", rng.one(&[empty, other]));
        }
        1 => {
            op.set("op-secure-params", rng.one(&[" state ", " passwd "]));
            op.set("op-secure-digest", rng.one(&[empty, other]));
        }
        _ => op.set("crm_feature_set", rng.one(&["3.0.3", "3.0.9", "3.15.0"])),
    }
}

/// Converts some failure attributes to the legacy form, which does not name an operation.
fn old_failure(rng: &mut Rng, cib: &mut Element) {
    let mut pairs = Vec::new();
    cib.child("status").collect_named("nvpair", &mut pairs);
    for pair in pairs {
        let name = pair.get("name").unwrap_or_default().to_owned();
        if let Some((plain, _)) = name.split_once('#')
            && !plain.is_empty()
            && rng.once_in(2)
        {
            pair.set("name", plain);
        }
    }
}

/// Gives a node the membership timestamps that newer controllers write, and a random join state.
fn joining(rng: &mut Rng, cib: &mut Element) {
    let mut states = states(cib);
    if states.is_empty() {
        return;
    }
    let at = rng.below(states.len());
    let since = (NOW - rng.one(&[5, 500, 10_000])).to_string();
    states[at].set("in_ccm", &since);
    states[at].set("crmd", rng.one(&["0", &since]));
    states[at].set("join", rng.one(&["down", "pending", "member"]));
    states[at].set("expected", rng.one(&["member", "down"]));
}
