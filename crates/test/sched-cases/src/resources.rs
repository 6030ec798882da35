//! Generates random primitives, groups, clones, bundles, remote nodes and fence devices.

use compare::xml::random::Rng;

use crate::config::{node_name, nvset, pick};
use crate::tree::Element;

pub(crate) struct GeneratedResources {
    pub(crate) resources: Element,
    /// The IDs that constraints may refer to.
    pub(crate) ids: Vec<String>,
}

pub(crate) const COMMON_META: &[(&str, &[&str])] = &[
    ("priority", &["0", "5", "10", "-3", "INFINITY"]),
    ("target-role", &["Started", "Stopped", "Promoted", "Unpromoted", "Slave", "Started"]),
    ("is-managed", &["false", "true"]),
    ("resource-stickiness", &["0", "1", "100", "INFINITY", "-5"]),
    ("migration-threshold", &["0", "1", "3", "INFINITY"]),
    ("failure-timeout", &["60", "1h", "10d"]),
    ("multiple-active", &["stop_start", "stop_only", "block", "stop_unexpected"]),
    ("requires", &["nothing", "quorum", "fencing", "unfencing"]),
    ("maintenance", &["true", "false"]),
    ("critical", &["false", "true"]),
    ("allow-migrate", &["true", "true", "false"]),
    ("allow-unhealthy-nodes", &["true"]),
    ("restart-type", &["restart", "ignore"]),
    ("failed-probe-is-fatal", &["true"]),
];

pub(crate) const CLONE_META: &[(&str, &[&str])] = &[
    ("globally-unique", &["true", "false"]),
    ("clone-max", &["1", "2", "3", "4", "0"]),
    ("clone-node-max", &["1", "2", "3"]),
    ("clone-min", &["1", "2"]),
    ("ordered", &["true", "false"]),
    ("interleave", &["true", "true", "false"]),
    ("notify", &["true", "false"]),
];

pub(crate) const PROMOTABLE_META: &[(&str, &[&str])] =
    &[("promoted-max", &["1", "2", "0"]), ("promoted-node-max", &["1", "2"])];

struct Generator<'a> {
    rng: &'a mut Rng,
    ids: Vec<String>,
    count: usize,
    templated: bool,
}

/// Generates the `resources` section for a cluster with `members` nodes.
pub(crate) fn resources(rng: &mut Rng, size: usize, members: usize) -> GeneratedResources {
    let count = 1 + rng.below(size);
    let templated = rng.once_in(6);
    let mut section = Element::new("resources");
    let mut generator = Generator { rng, ids: Vec::new(), count: 0, templated };
    if templated {
        let mut template = generator.primitive_body(Element::id("template", "template0"), false);
        template.attrs.extend([
            ("class".to_owned(), "ocf".to_owned()),
            ("provider".to_owned(), "pacemaker".to_owned()),
            ("type".to_owned(), "Dummy".to_owned()),
        ]);
        section.children.push(template);
    }
    if generator.rng.below(4) > 0 {
        for at in 0..1 + generator.rng.below(2) {
            section.children.push(generator.fencing(at, members));
        }
    }
    for _ in 0..count {
        let resource = generator.one();
        section.children.push(resource);
    }
    GeneratedResources { resources: section, ids: generator.ids }
}

impl Generator<'_> {
    fn new_id(&mut self, prefix: &str, referable: bool) -> String {
        self.count += 1;
        let id = format!("{prefix}{}", self.count);
        if referable {
            self.ids.push(id.clone());
        }
        id
    }

    fn one(&mut self) -> Element {
        match self.rng.below(13) {
            0..=4 => self.primitive(true, true),
            5 | 6 => self.group(true),
            7 | 8 => self.clone(false),
            9 | 10 => self.clone(true),
            11 => self.bundle(),
            _ => self.remote(),
        }
    }

    fn fencing(&mut self, at: usize, members: usize) -> Element {
        let id = format!("fencing{at}");
        let mut device = Element::id("primitive", &id).with("class", "stonith");
        device.set("type", self.rng.one(&["fence_dummy", "fence_xvm"]));
        if self.rng.once_in(3) {
            let hosts: Vec<String> = (0..members).map(node_name).collect();
            let values = vec![("pcmk_host_list".to_owned(), hosts.join(" "))];
            device.children.push(nvset("instance_attributes", &format!("{id}-params"), &values));
        }
        if self.rng.once_in(6) {
            let values = vec![("provides".to_owned(), "unfencing".to_owned())];
            device.children.push(nvset("meta_attributes", &format!("{id}-meta"), &values));
        }
        if self.rng.once_in(2) {
            let op = Element::id("op", &format!("{id}-monitor"));
            let op = op.with("name", "monitor").with("interval", "60s");
            device.children.push(Element::new("operations").with_child(op));
        }
        device
    }

    fn remote(&mut self) -> Element {
        let id = self.new_id("remote", true);
        let mut remote = Element::id("primitive", &id)
            .with("class", "ocf")
            .with("provider", "pacemaker")
            .with("type", "remote");
        let mut meta = pick(self.rng, COMMON_META, 12);
        let interval = self.rng.one(&["0", "60s", "5min"]).to_owned();
        if self.rng.once_in(3) {
            meta.push(("reconnect_interval".to_owned(), interval));
        }
        remote.children.push(nvset("meta_attributes", &format!("{id}-meta"), &meta));
        if self.rng.below(3) > 0 {
            remote.children.push(self.operations(&id, false));
        }
        remote
    }

    /// Generates a primitive. With `may_be_guest`, it sometimes defines a guest node. With
    /// `referable`, constraints may refer to it.
    fn primitive(&mut self, referable: bool, may_be_guest: bool) -> Element {
        let id = self.new_id("rsc", referable);
        let mut primitive = Element::id("primitive", &id);
        if self.templated && self.rng.once_in(4) {
            primitive.set("template", "template0");
        } else if self.rng.once_in(12) {
            primitive.set("class", self.rng.one(&["lsb", "systemd", "service"]));
            primitive.set("type", "httpd");
        } else {
            primitive.set("class", "ocf");
            primitive.set("provider", self.rng.one(&["pacemaker", "heartbeat"]));
            primitive.set("type", self.rng.one(&["Dummy", "Stateful", "IPaddr2"]));
        }
        let guest = may_be_guest && self.rng.once_in(14);
        self.primitive_body(primitive, guest)
    }

    fn primitive_body(&mut self, mut primitive: Element, guest: bool) -> Element {
        let id = primitive.get("id").unwrap_or_default().to_owned();
        let mut meta = pick(self.rng, COMMON_META, 12);
        if guest {
            meta.push(("remote-node".to_owned(), format!("guest-{id}")));
        }
        if !meta.is_empty() {
            primitive.children.push(nvset("meta_attributes", &format!("{id}-meta"), &meta));
        }
        let params: &[(&str, &[&str])] =
            &[("state", &["a", "b", ""]), ("ip", &["10.0.0.1"]), ("fake", &["1 2"])];
        let params = pick(self.rng, params, 5);
        if !params.is_empty() {
            primitive.children.push(nvset("instance_attributes", &format!("{id}-par"), &params));
        }
        if self.rng.below(4) > 0 {
            primitive.children.push(self.operations(&id, true));
        }
        if self.rng.once_in(4) {
            let needs: &[(&str, &[&str])] =
                &[("cpu", &["1", "2", "3"]), ("memory", &["256", "1024"])];
            let needs = pick(self.rng, needs, 1);
            primitive.children.push(nvset("utilization", &format!("{id}-use"), &needs));
        }
        primitive
    }

    fn operations(&mut self, id: &str, roles: bool) -> Element {
        let mut operations = Element::new("operations");
        for at in 0..1 + self.rng.below(4) {
            let names = ["monitor", "monitor", "monitor", "start", "stop", "promote", "demote"];
            let name = if at == 0 { "monitor" } else { self.rng.one(&names) };
            let interval = match name {
                "monitor" => self.rng.one(&["10s", "10s", "11s", "PT1M", "30", "0"]),
                _ => self.rng.one(&["0", "0s", "0", "20s"]),
            };
            let mut op = Element::id("op", &format!("{id}-{name}-{at}"))
                .with("name", name)
                .with("interval", interval);
            if roles && name == "monitor" && self.rng.once_in(3) {
                let roles = ["Promoted", "Unpromoted", "Started", "Stopped", "Master", "Slave"];
                op.set("role", self.rng.one(&roles));
            }
            if self.rng.once_in(5) {
                let on_fail = ["ignore", "block", "demote", "stop", "restart", "standby", "fence"];
                op.set("on-fail", self.rng.one(&on_fail));
            }
            if self.rng.once_in(4) {
                op.set("timeout", self.rng.one(&["20s", "120", "2min"]));
            }
            if self.rng.once_in(12) {
                op.set("enabled", self.rng.one(&["false", "true"]));
            }
            if self.rng.once_in(12) {
                let (name, value) =
                    self.rng.one(&[("start-delay", "5s"), ("interval-origin", "2023-01-01")]);
                op.set(name, value);
            }
            operations.children.push(op);
        }
        operations
    }

    fn meta(&mut self, element: &mut Element, table: &[(&str, &[&str])], one_in: usize) {
        let id = element.get("id").unwrap_or_default().to_owned();
        let mut values = pick(self.rng, table, one_in);
        values.extend(pick(self.rng, COMMON_META, 16));
        if !values.is_empty() {
            element.children.push(nvset("meta_attributes", &format!("{id}-meta"), &values));
        }
    }

    fn group(&mut self, referable: bool) -> Element {
        let id = self.new_id("group", referable);
        let mut group = Element::id("group", &id);
        self.meta(
            &mut group,
            &[("ordered", &["true", "false"]), ("collocated", &["true", "false"])],
            14,
        );
        for _ in 0..1 + self.rng.below(4) {
            let referable = referable && self.rng.once_in(3);
            group.children.push(self.primitive(referable, false));
        }
        group
    }

    fn clone(&mut self, promotable: bool) -> Element {
        let id = self.new_id(if promotable { "promotable" } else { "clone" }, true);
        let mut clone = Element::id("clone", &id);
        let mut table: Vec<(&str, &[&str])> = CLONE_META.to_vec();
        if promotable {
            table.extend(PROMOTABLE_META);
        }
        self.meta(&mut clone, &table, 5);
        if promotable {
            if clone.children.is_empty() {
                clone.children.push(Element::id("meta_attributes", &format!("{id}-meta")));
            }
            let pair = Element::id("nvpair", &format!("{id}-promotable"));
            let pair = pair.with("name", "promotable").with("value", "true");
            clone.children[0].children.push(pair);
        }
        let inner =
            if self.rng.once_in(4) { self.group(false) } else { self.primitive(false, false) };
        clone.children.push(inner);
        clone
    }

    fn bundle(&mut self) -> Element {
        let id = self.new_id("bundle", true);
        let mut bundle = Element::id("bundle", &id);
        self.meta(&mut bundle, &[], 1);
        let kind = self.rng.one(&["docker", "podman"]);
        let mut engine = Element::new(kind).with("image", "some/image:latest");
        let table: &[(&str, &[&str])] = &[
            ("replicas", &["1", "2", "3"]),
            ("replicas-per-host", &["1", "2"]),
            ("promoted-max", &["1", "2"]),
            ("run-command", &["/bin/run"]),
            ("options", &["-e A=b"]),
        ];
        for (name, value) in pick(self.rng, table, 3) {
            engine.set(&name, &value);
        }
        bundle.children.push(engine);
        let inner = self.rng.below(4) > 0;
        if inner || self.rng.once_in(2) {
            let mut network = Element::new("network");
            if self.rng.once_in(2) {
                network.set("ip-range-start", "192.168.122.131");
            } else {
                network.set("control-port", "3121");
            }
            if self.rng.once_in(3) {
                let port = Element::id("port-mapping", &format!("{id}-port"));
                network.children.push(port.with("port", "80"));
            }
            bundle.children.push(network);
        }
        if self.rng.once_in(3) {
            let mapping = Element::id("storage-mapping", &format!("{id}-storage"))
                .with(self.rng.one(&["source-dir", "source-dir-root"]), "/srv/data")
                .with("target-dir", self.rng.one(&["/var/data", "/var/log"]));
            bundle.children.push(Element::new("storage").with_child(mapping));
        }
        if inner {
            bundle.children.push(self.primitive(false, false));
        }
        bundle
    }
}
