//! Finds the CIB elements behind a cause.

use std::collections::BTreeSet;

use cib_status::Entry;
use ha_xml::NodeRef;
use pcmk_types::interval::interval_ms;
use pcmk_types::key::clone_strip;
use pcmk_types::ocf::agent_status_text;
use pcmk_types::{ExecStatus, Task};
use sched_model::attributes::resolve_id_ref;
use sched_model::reasons::{self, Origin};
use sched_model::rules::{self, RuleContext};
use sched_model::{NodeIdx, RscIdx};

use crate::diagnosis::redact::MASK;
use crate::diagnosis::{Cause, Diagnosis, Source, SourceKind, Subject};

const SOURCES_MAX: usize = 6;
/// The attributes that a cited element is printed without. They explain nothing, or are free text.
const OMITTED: [&str; 3] = ["crm-debug-origin", "description", "node_in_maintenance"];
const RESOURCES: [&str; 5] = ["primitive", "group", "clone", "master", "bundle"];

impl Diagnosis {
    /// Converts a cause from the scheduler into that of an answer, which cites CIB elements.
    pub(crate) fn cite(&self, subject: Subject, cause: &reasons::Cause) -> Cause {
        let mut found = self.settings(subject, cause);
        found.extend(cause.origins.iter().flat_map(|origin| self.resolve(origin)));
        found.extend(Vec::from_iter(found.iter().filter_map(|it| self.failure_policy(*it))));
        found.extend(self.implied(subject, cause));
        // A resource's own definition is worth citing only if nothing more exact is known.
        if found.iter().any(|element| !RESOURCES.contains(&element.name())) {
            found.retain(|element| !RESOURCES.contains(&element.name()));
        }
        let unique =
            found.iter().enumerate().filter(|(at, element)| !found[..*at].contains(element));
        Cause {
            subject: self.name(subject).to_owned(),
            kind: cause.kind.to_owned(),
            text: cause.text.clone(),
            sources: unique.take(SOURCES_MAX).map(|(_, element)| self.source(*element)).collect(),
        }
    }

    /// The options, meta-attributes and node attributes that a cause mentions. The scheduler
    /// refers to each by its name in the CIB.
    fn settings(&self, subject: Subject, cause: &reasons::Cause) -> Vec<NodeRef<'_>> {
        let is_separator = |c: char| !c.is_alphanumeric() && c != '-';
        let mut names: Vec<&str> = cause.text.split(is_separator).collect();
        names.extend(match cause.kind {
            "node" => &["shutdown"][..],
            "hold" => return Vec::new(),
            "fencing" => &["terminate"],
            "instances" => &["clone-max", "clone-node-max"],
            "order" => &["clone-min"],
            "capacity" => &["placement-strategy"],
            "health" => &["node-health-strategy"],
            _ => &[],
        });
        let nodes = self.nodes_of(cause);
        let mut scopes: Vec<NodeRef<'_>> =
            nodes.flat_map(|node| self.attribute_sets(node)).collect();
        // `clone-min` belongs to the clone that the subject is ordered after.
        let first = cause.depends_on.filter(|_| cause.kind == "order");
        let sets =
            first.into_iter().flat_map(|it| self.definitions(it)).flat_map(NodeRef::elements);
        let minimum =
            sets.flat_map(NodeRef::elements).find(|it| it.attr("name") == Some("clone-min"));
        if let Subject::Resource(rsc) = subject {
            let template = self.plan[rsc].def.template.as_ref().and_then(|id| self.configured(id));
            let holders = self.definitions(rsc).chain(template).chain(self.section("rsc_defaults"));
            scopes.extend(
                holders.flat_map(NodeRef::elements).filter(|set| set.is("meta_attributes")),
            );
        }
        scopes.extend(self.section("crm_config").into_iter().flat_map(NodeRef::elements));
        let agent = match subject {
            Subject::Resource(rsc) => self.plan[rsc].def.agent(),
            Subject::Node(_) => None,
        };
        let context = RuleContext { agent, ..self.plan.rule_context() };
        let resolve = |element| resolve_id_ref(&self.plan.document, element);
        let sets = scopes.into_iter().filter_map(resolve);
        let sets = sets.filter(|set| !rules::is_ruled_out(*set, &context));
        let is_mentioned = |pair: &NodeRef<'_>| match pair.attr("name") {
            Some("shutdown") if pair.attr("value") == Some("0") => false,
            Some(name) if cause.kind == "health" && name.starts_with("#health") => {
                !pair.attr("value").is_some_and(|it| it.eq_ignore_ascii_case("green"))
            }
            Some(name) => names.contains(&name),
            None => false,
        };
        // A reference may give the pair another name.
        let named =
            |pair| if NodeRef::attr(pair, "name").is_some() { Some(pair) } else { resolve(pair) };
        let pairs = sets.flat_map(NodeRef::elements).filter_map(named).filter(is_mentioned);
        // A rule decides whether its set applies.
        let with_rules = pairs.flat_map(|pair| {
            let rule = pair.parent().and_then(|set| set.child("rule"));
            std::iter::once(pair).chain(rule.into_iter().flat_map(NodeRef::descendants))
        });
        with_rules.filter(|node| node.is_element()).chain(minimum).collect()
    }

    /// The remedy for a setting that a rule applies by date. The usual command would overwrite or
    /// delete the scheduled value for good.
    pub(crate) fn scheduled_remedy(
        &self,
        subject: Subject,
        cause: &reasons::Cause,
    ) -> Option<String> {
        let usual = cause.remedy.as_ref()?;
        let mut pairs = self.settings(subject, cause);
        pairs.retain(|it| it.is("nvpair") && it.attr("name").is_some_and(|it| usual.contains(it)));
        let is_decisive = |pair: &&NodeRef<'_>| {
            pairs.len() == 1 || pair.attr("value").is_some_and(|it| cause.text.ends_with(it))
        };
        let pair = pairs.iter().find(is_decisive)?;
        let rule = pair.parent()?.child("rule")?;
        let dates = Vec::from_iter(rule.descendants().filter(|it| it.is("date_expression")));
        // Another condition could keep the setting in force after the end.
        let is_only_condition = dates.len() == 1
            && rule.elements().count() == 1
            && rule.child("date_expression").is_some();
        let end = dates.first()?.attr("end").filter(|_| is_only_condition);
        Some(format!(
            "The rule {} sets {} {}. To change that, edit the rule.",
            rule.xml_id()?,
            pair.attr("name")?,
            end.map_or_else(|| "by date".to_owned(), |end| format!("until {end}")),
        ))
    }

    /// The operation or default that sets `on-fail` for a failed history entry.
    fn failure_policy(&self, element: NodeRef<'_>) -> Option<NodeRef<'_>> {
        let entry =
            Entry::of(element).filter(|it| !it.is_pending() && it.rc() != it.expected_rc())?;
        let definition = self.configured(clone_strip(entry.history()?.id()))?;
        let interval = |it: NodeRef<'_>| it.attr("interval").and_then(interval_ms);
        let recorded_ms = element.attr("interval").map_or(Some(0), |it| it.parse().ok());
        let operation = definition.descendants().find(|it| {
            it.is("op")
                && it.attr("name") == Some(entry.task().as_str())
                && interval(*it).or(Some(0)) == recorded_ms
        });
        let scopes = operation.into_iter().chain(self.section("op_defaults"));
        scopes
            .flat_map(|it| std::iter::once(it).chain(it.descendants()))
            .find(|it| it.attr("on-fail").is_some() || it.attr("name") == Some("on-fail"))
    }

    fn resolve(&self, origin: &Origin) -> Vec<NodeRef<'_>> {
        match origin {
            Origin::History(node, id) => {
                let state = self.plan.node_named(node).and_then(|node| self.node_state(node));
                state
                    .into_iter()
                    .flat_map(NodeRef::descendants)
                    .filter(|entry| entry.xml_id() == Some(id))
                    .take(1)
                    .collect()
            }
            Origin::Configuration(id) => match self.configured(id) {
                Some(rule) if rule.is("rule") => std::iter::once(rule)
                    .chain(rule.descendants().filter(|it| it.is_element()))
                    .collect(),
                Some(node) if node.is("node") => {
                    let state =
                        self.plan.find_node(id, None).and_then(|node| self.node_state(node));
                    vec![state.unwrap_or(node)]
                }
                other => other.into_iter().collect(),
            },
        }
    }

    /// The elements that follow from the kind of a cause, for which the scheduler records no
    /// origin.
    fn implied(&self, subject: Subject, cause: &reasons::Cause) -> Vec<NodeRef<'_>> {
        if cause.text.contains("no quorum") {
            return vec![self.plan.document.root()];
        }
        match (subject, cause.kind) {
            (_, "unfencing") => {
                let pairs =
                    self.section("resources").into_iter().chain(self.section("rsc_defaults"));
                pairs
                    .flat_map(NodeRef::descendants)
                    .filter(|pair| {
                        matches!(pair.attr("name"), Some("provides" | "requires"))
                            && pair.attr("value") == Some("unfencing")
                    })
                    .collect()
            }
            (Subject::Node(node), _) => self.node_state(node).into_iter().collect(),
            (Subject::Resource(rsc), "order" | "action" | "colocation" | "follows") => {
                self.links(rsc, cause)
            }
            (Subject::Resource(rsc), "removed" | "multiple-active") => {
                self.role_changes(&[rsc]).collect()
            }
            (Subject::Resource(rsc), "promotion") => {
                self.promotion_scores(rsc).chain(self.definitions(rsc).last()).collect()
            }
            (Subject::Resource(rsc), "capacity") => {
                let nodes = self.nodes_of(cause).filter_map(|node| {
                    self.section("nodes")?.child_with_id("node", &self.plan[node].id)
                });
                let sets = self.definitions(rsc).chain(nodes).flat_map(NodeRef::elements);
                sets.filter(|set| set.is("utilization")).flat_map(NodeRef::elements).collect()
            }
            (Subject::Resource(rsc), _) => self.definitions(rsc).take(1).collect(),
        }
    }

    /// The constraints that tie `rsc` to the resource that `cause` depends on, followed by the
    /// innermost group or container that they share.
    fn links(&self, rsc: RscIdx, cause: &reasons::Cause) -> Vec<NodeRef<'_>> {
        let Some(other) = cause.depends_on else { return Vec::new() };
        let tag =
            if matches!(cause.kind, "order" | "action") { "rsc_order" } else { "rsc_colocation" };
        let [ours, theirs] = [rsc, other].map(|rsc| self.aliases(rsc));
        let relates = |constraint: &NodeRef<'_>| {
            let values = || {
                let members = constraint.descendants().filter_map(NodeRef::xml_id);
                constraint.attrs().map(|attr| attr.value).chain(members)
            };
            constraint.is(tag)
                && values().any(|id| ours.contains(&id) && !theirs.contains(&id))
                && values().any(|id| theirs.contains(&id) && !ours.contains(&id))
        };
        let constraints = self.section("constraints").into_iter().flat_map(NodeRef::elements);
        let shared =
            self.definitions(rsc).find(|it| it.xml_id().is_some_and(|id| theirs.contains(&id)));
        constraints.filter(relates).chain(shared).collect()
    }

    /// All IDs by which a constraint can refer to a resource.
    fn aliases(&self, rsc: RscIdx) -> Vec<&str> {
        let mut ids: Vec<&str> = self.lineage(rsc).map(|rsc| &*self.plan[rsc].def.id).collect();
        for (name, members) in self.plan.tags.iter().chain(&self.plan.templates) {
            if members.iter().any(|member| ids.contains(&&**member)) {
                ids.push(name);
            }
        }
        ids
    }

    fn promotion_scores(&self, rsc: RscIdx) -> impl Iterator<Item = NodeRef<'_>> {
        let sets = self.plan.node_order.iter().flat_map(|node| self.attribute_sets(*node));
        sets.flat_map(NodeRef::elements).filter(move |pair| {
            let id = pair.attr("name").and_then(|name| name.strip_prefix("master-"));
            id.map(clone_strip) == Some(&self.plan[rsc].def.id)
        })
    }

    /// The history entries of resources that show them active or that changed their roles.
    pub(crate) fn role_changes<'a>(
        &'a self,
        resources: &[RscIdx],
    ) -> impl Iterator<Item = NodeRef<'a>> + use<'a> {
        self.one_time_entries(resources).filter(|entry| {
            Entry(*entry).task() != Task::Monitor || entry.attr("rc-code") != Some("7")
        })
    }

    /// The history entries of these resources, without those of recurring operations.
    pub(crate) fn one_time_entries<'a>(
        &'a self,
        resources: &[RscIdx],
    ) -> impl Iterator<Item = NodeRef<'a>> + use<'a> {
        let ids: BTreeSet<&str> =
            resources.iter().map(|rsc| clone_strip(&self.plan[*rsc].id)).collect();
        let states =
            self.plan.document.root().child("status").into_iter().flat_map(NodeRef::elements);
        let lists = states.filter_map(|state| state.child("lrm")?.child("lrm_resources"));
        let histories = lists
            .flat_map(NodeRef::elements)
            .filter(move |it| it.xml_id().is_some_and(|id| ids.contains(clone_strip(id))));
        let entries = histories.flat_map(NodeRef::elements);
        entries.filter(|entry| entry.attr("interval").is_none_or(|interval| interval == "0"))
    }

    /// The nodes that a cause cites.
    pub(crate) fn nodes_of<'a>(
        &'a self,
        cause: &'a reasons::Cause,
    ) -> impl Iterator<Item = NodeIdx> {
        cause.origins.iter().filter_map(|origin| match origin {
            Origin::Configuration(id) => self.plan.find_node(id, None),
            Origin::History(..) => None,
        })
    }

    fn attribute_sets(&self, node: NodeIdx) -> impl Iterator<Item = NodeRef<'_>> {
        let permanent =
            self.section("nodes").and_then(|all| all.child_with_id("node", &self.plan[node].id));
        let transient = self.node_state(node).and_then(|state| state.child("transient_attributes"));
        permanent.into_iter().chain(transient).flat_map(NodeRef::elements)
    }

    fn node_state(&self, node: NodeIdx) -> Option<NodeRef<'_>> {
        self.plan.document.root().child("status")?.child_with_id("node_state", &self.plan[node].id)
    }

    /// A resource, followed by its parents or containers from the inside out.
    fn lineage(&self, rsc: RscIdx) -> impl Iterator<Item = RscIdx> {
        std::iter::successors(Some(rsc), |rsc| {
            self.plan[*rsc].parent.or(self.plan[*rsc].container.filter(|it| it < rsc))
        })
    }

    /// The elements that define a resource and those that contain it, from the inside out.
    fn definitions(&self, rsc: RscIdx) -> impl Iterator<Item = NodeRef<'_>> {
        self.lineage(rsc).filter_map(|rsc| self.configured(&self.plan[rsc].def.id))
    }

    fn configured(&self, id: &str) -> Option<NodeRef<'_>> {
        let elements = self.elements.get_or_init(|| {
            // A remote node has the same ID as its connection resource. The resource explains more,
            // so its section comes last and replaces the node.
            let sections =
                ["crm_config", "constraints", "nodes", "resources"].map(|name| self.section(name));
            let all = sections.into_iter().flatten().flat_map(NodeRef::descendants);
            all.filter_map(|it| Some((it.xml_id()?.to_owned(), it.id()))).collect()
        });
        Some(self.plan.document.node(*elements.get(id)?))
    }

    fn section(&self, name: &str) -> Option<NodeRef<'_>> {
        self.plan.document.root().child("configuration")?.child(name)
    }

    pub(crate) fn source(&self, element: NodeRef<'_>) -> Source {
        let is_configured = element.ancestors().any(|above| above.is("configuration"));
        Source {
            kind: if is_configured { SourceKind::Configuration } else { SourceKind::Event },
            id: element.xml_id().map(str::to_owned),
            text: Entry::of(element).map_or_else(|| start_tag(element), result),
            line: self.cites_lines.then(|| element.line()).flatten(),
            time: Entry::of(element).and_then(Entry::recorded_s),
        }
    }
}

fn start_tag(element: NodeRef<'_>) -> String {
    let setting = element.attr("name").or(element.attr("attribute"));
    let is_shown = |name: &str| {
        if element.is("cib") { name == "have-quorum" } else { !OMITTED.contains(&name) }
    };
    let attrs = element.attrs().filter(|attr| is_shown(attr.name)).map(|attr| {
        let is_secret = attr.name == "value" && pcmk_types::secret::is_secret(setting, attr.value);
        format!(" {}=\"{}\"", attr.name, if is_secret { MASK } else { attr.value })
    });
    format!("<{}{}/>", element.name(), attrs.collect::<String>())
}

fn result(entry: Entry<'_>) -> String {
    let outcome = match entry.status() {
        Some(ExecStatus::Pending) => "pending",
        Some(ExecStatus::Timeout) => "timed out",
        _ => agent_status_text(entry.rc().unwrap_or(0)),
    };
    let task = entry.task();
    let task = if task == Task::Unnamed { "operation" } else { task.as_str() };
    let resource = entry.history().map_or("", cib_status::History::id);
    let node =
        entry.history().and_then(cib_status::History::node).map_or("", cib_status::NodeState::name);
    match entry.reason() {
        Some(reason) => format!("{task} of {resource} on {node}: {outcome} ({reason})"),
        None => format!("{task} of {resource} on {node}: {outcome}"),
    }
}
