//! Locations.

use ha_xml::NodeRef;
use pcmk_types::boolean::is_true;
use pcmk_types::score::{INFINITY, parse_score_with};
use rules::Match;
use sched_model::attributes::referenced;
use sched_model::report::Once;
use sched_model::role::Discovery;
use sched_model::rules::{Facts, holds};
use sched_model::{NodeIdx, Role, RscIdx};

use super::ConstraintUnpacker;
use super::sets::Named;
use crate::common::nodes::score_of;
use crate::constraints::Location;

/// What a constraint says of one resource.
#[derive(Clone, Copy, Default)]
struct Said<'a> {
    role: Option<&'a str>,
    score: Option<&'a str>,
    matched: Option<Match<'a>>,
}

/// The role that a location is about: running unpromoted is no limit.
fn location_role(word: Option<&str>) -> Option<Role> {
    let Some(word) = word else { return Some(Role::Unknown) };
    match Role::parse(Some(word)) {
        Role::Unknown => None,
        Role::Started | Role::Unpromoted => Some(Role::Unknown),
        role => Some(role),
    }
}

impl ConstraintUnpacker<'_> {
    pub(super) fn unpack_location(&mut self, xml: NodeRef<'_>) {
        match self.located(xml) {
            Named::Nothing => {}
            Named::Simple => self.unpack_simple_location(xml),
            Named::Sets(sets) => {
                for set in sets {
                    for member in &set.members {
                        let Some(rsc) = self.member(&set, member, "unpack_location_set") else {
                            return;
                        };
                        let said = Said {
                            role: set.role.as_deref(),
                            score: set.score.as_deref(),
                            matched: None,
                        };
                        self.locate(xml, rsc, said);
                    }
                }
            }
        }
    }

    fn located(&self, xml: NodeRef<'_>) -> Named {
        if xml.child("resource_set").is_some() {
            return self.read_sets(xml).map_or(Named::Nothing, Named::Sets);
        }
        match xml.attr("rsc") {
            None => Named::Simple,
            Some(name) if self.constrained(name).is_some() => Named::Simple,
            Some(name) => {
                let set = self.side_as_set(name, xml.attr("role"), false);
                if set.is_none() {
                    self.no_such("unpack_location_tags", xml, name);
                }
                set.map_or(Named::Nothing, |set| Named::Sets(vec![set]))
            }
        }
    }

    fn unpack_simple_location(&mut self, xml: NodeRef<'_>) {
        if let Some(rsc) = xml.attr("rsc").and_then(|name| self.constrained(name)) {
            self.locate(xml, rsc, Said::default());
        }
        let Some(pattern) = xml.attr("rsc-pattern") else { return };
        let (inverted, pattern) = match pattern.strip_prefix('!') {
            Some(rest) => (true, rest),
            None => (false, pattern),
        };
        let names: Vec<&str> = self.cluster.top.iter().map(|rsc| &*self.cluster[*rsc].id).collect();
        let captures = match self.cluster.patterns {
            Some(patterns) => patterns.captures(pattern, &names),
            None => Err(rules::PatternError::NoMatcher),
        };
        let captures = match captures {
            Ok(captures) => captures,
            Err(why) => {
                let id = xml.attr("id").unwrap_or_default();
                let text = format!(
                    "Ignoring constraint '{id}' because rsc-pattern has invalid value \
                     '{pattern}': {why}"
                );
                return self.cluster.reports.config_error("unpack_simple_location", text);
            }
        };
        for (rsc, groups) in self.cluster.top.clone().into_iter().zip(captures) {
            let id = self.cluster[rsc].id.clone();
            match groups {
                Some(groups) if !inverted => {
                    let matched = Match { text: &id, groups: &groups };
                    self.locate(xml, rsc, Said { matched: Some(matched), ..Said::default() });
                }
                None if inverted => self.locate(xml, rsc, Said::default()),
                _ => {}
            }
        }
    }

    fn locate(&mut self, xml: NodeRef<'_>, rsc: RscIdx, said: Said<'_>) {
        let discovery = xml.attr("resource-discovery");
        let score = said.score.or_else(|| xml.attr("score"));
        if let (Some(node), Some(score)) = (xml.attr("node"), score) {
            if self.rejects_values(xml, Some(score), &[said.role.or_else(|| xml.attr("role"))]) {
                return;
            }
            let score = score_of(self.cluster, score);
            let Some(node) = self.cluster.node_named(node) else {
                return self.cluster.reports.info("unpack_rsc_location", || {
                    let id = xml.attr("id").unwrap_or_default();
                    format!(
                        "Ignoring location constraint {id} because '{node}' is not a known node"
                    )
                });
            };
            let role = said.role.or_else(|| xml.attr("role"));
            if let (Some(word), None) = (role, self.location_role(role)) {
                let id = xml.attr("id").unwrap_or_default();
                let text = format!("Ignoring role in constraint {id}: Invalid value '{word}'");
                self.cluster.reports.config_error("unpack_rsc_location", text);
            }
            let location = self.new_location(rsc, discovery, Some(xml.id()));
            self.constraints.locations[location].nodes.push((node, score));
            self.constraints.locations[location].role =
                location_role(role).unwrap_or(Role::Unknown);
            return;
        }
        let (mut rules, mut usable) = (0, 0);
        let most = if self.cluster.feature_set.has_schema_4_0() { 1 } else { usize::MAX };
        for rule in xml.elements().filter(|n| n.is("rule")).take(most) {
            rules += 1;
            if rules == 2 {
                self.cluster.reports.once(Once::LocationRules, "unpack_rsc_location", || {
                    "Support for multiple rule elements in a location constraint is deprecated and \
                     will be removed in a future release (use a single new rule combining the \
                     previous rules with boolean-op set to 'or' instead)"
                        .into()
                });
            }
            usable += usize::from(self.locate_by_rule(rule, rsc, discovery, said.matched));
        }
        if usable == 0 {
            let id = xml.attr("id").unwrap_or_default();
            let text = format!("Ignoring constraint '{id}' because it contains no valid rules");
            self.cluster.reports.config_error("unpack_rsc_location", text);
        }
    }

    /// The role that a location is about, old names told of.
    fn location_role(&self, word: Option<&str>) -> Option<Role> {
        self.cluster.role_named(word);
        location_role(word)
    }

    fn locate_by_rule(
        &mut self,
        rule: NodeRef<'_>,
        rsc: RscIdx,
        discovery: Option<&str>,
        matched: Option<Match<'_>>,
    ) -> bool {
        const PLACE: &str = "generate_location_rule";
        let Some(rule) = referenced(rule.document(), rule) else { return false };
        let Some(id) = rule.attr("id") else {
            let text = "Ignoring rule without id in location constraint";
            self.cluster.reports.config_error(PLACE, text);
            return false;
        };
        let Some(role) = self.location_role(rule.attr("role")) else {
            let word = rule.attr("role").unwrap_or_default();
            let text = format!("Ignoring rule {id}: Invalid role '{word}'");
            self.cluster.reports.config_error(PLACE, text);
            return false;
        };
        let is_strict = self.cluster.feature_set.ignores_invalid_input();
        if is_strict && let Some(defect) = self.defect_of_rule(rule) {
            let text = format!("Ignoring location constraint rule {id} because {defect}");
            self.cluster.reports.config_error(PLACE, text);
            return false;
        }
        let combine = rule.attr("boolean-op");
        if let Some(word) =
            combine.filter(|word| !matches!(word.to_ascii_lowercase().as_str(), "and" | "or"))
        {
            let text = format!(
                "Location constraint rule {id} has invalid boolean-op value '{word}', using \
                 default 'and'"
            );
            self.cluster.reports.tolerated_warning(PLACE, text);
        }
        let by_attribute = rule.attr("score").is_none();
        let score = rule.attr("score").or_else(|| rule.attr("score-attribute"));
        if score.is_none() {
            let text = format!("Rule {id}: no score specified (assuming 0)");
            self.cluster.reports.config_warning("get_node_score", text);
        }
        let score = score.map(|score| {
            let replaced = matched.filter(|_| by_attribute).and_then(|m| m.replace(score));
            replaced.unwrap_or_else(|| score.to_owned())
        });
        let location = self.new_location(rsc, discovery, Some(rule.id()));
        self.constraints.locations[location].role = role;
        for node in self.cluster.node_order.clone() {
            let params = self.cluster.params(rsc, Some(node));
            let facts = Facts {
                node: Some(&self.cluster[node].attrs),
                params: Some(&params),
                meta: Some(&self.cluster[rsc].meta),
                matched,
                ..self.cluster.facts()
            };
            if !holds(rule, &facts) {
                continue;
            }
            let score = match &score {
                None => Some(0),
                Some(score) if !by_attribute => Some(score_of(self.cluster, score)),
                Some(attribute) => self.attribute_score(node, rsc, attribute),
            };
            self.constraints.locations[location].nodes.extend(score.map(|score| (node, score)));
        }
        true
    }

    /// What makes Pacemaker 3 ignore the top-level rule of a location.
    fn defect_of_rule(&self, rule: NodeRef<'_>) -> Option<String> {
        let is_operator =
            |word: &&str| ["and", "or"].iter().any(|it| word.eq_ignore_ascii_case(it));
        if let Some(word) = rule.attr("boolean-op").filter(|word| !is_operator(word)) {
            return Some(format!("'{word}' is not a valid boolean-op"));
        }
        match rule.attr("score") {
            _ if rule.attr("score-attribute").is_some() => None,
            None => Some("neither score nor score-attribute was specified".into()),
            Some(word) => parse_score_with(word, &self.cluster.options.colours)
                .is_none()
                .then(|| format!("'{word}' is not a valid score")),
        }
    }

    /// The score in a node attribute. Without a valid one, Pacemaker 3 skips the node, whereas
    /// Pacemaker 2 bans it or uses 0.
    fn attribute_score(&self, node: NodeIdx, rsc: RscIdx, attribute: &str) -> Option<i32> {
        let target = self.cluster[rsc].meta("container-attribute-target");
        let value = self.cluster.node_attr(node, attribute, target, false);
        if self.cluster.feature_set.ignores_invalid_input() {
            return parse_score_with(value?, &self.cluster.options.colours);
        }
        Some(value.map_or(-INFINITY, |value| score_of(self.cluster, value)))
    }

    /// Whether a constraint is ignored for an invalid score or role, which is then reported.
    pub(super) fn rejects_values(
        &self,
        constraint: NodeRef<'_>,
        score: Option<&str>,
        roles: &[Option<&str>],
    ) -> bool {
        if !self.cluster.feature_set.ignores_invalid_input() {
            return false;
        }
        let score =
            score.filter(|word| parse_score_with(word, &self.cluster.options.colours).is_none());
        let role = roles
            .iter()
            .flatten()
            .find(|word| self.cluster.role_named(Some(word)) == Role::Unknown);
        let invalid = score.map(|word| ("score", word)).or(role.map(|word| ("role", *word)));
        let Some((kind, word)) = invalid else { return false };
        let id = constraint.attr("id").unwrap_or_default();
        let text = format!("Ignoring constraint {id} because '{word}' is not a valid {kind}");
        self.cluster.reports.config_error("pcmk__unpack_constraints", text);
        true
    }

    fn new_location(
        &mut self,
        rsc: RscIdx,
        discovery: Option<&str>,
        source: Option<ha_xml::NodeId>,
    ) -> usize {
        let discovery = match discovery.map(str::to_ascii_lowercase).as_deref() {
            Some("never") => Discovery::Never,
            Some("exclusive") => {
                self.cluster[rsc].exclusive_discovery = true;
                Discovery::Exclusive
            }
            None | Some("always") => Discovery::Always,
            Some(_) => {
                let word = discovery.unwrap_or_default();
                let text =
                    format!("Invalid resource-discovery value {word} in location constraint");
                self.cluster.reports.config_error("pcmk__new_location", text);
                Discovery::Always
            }
        };

        let (nodes, role) = (Vec::new(), Role::Unknown);
        self.constraints.locations.add(Location { rsc, nodes, role, discovery, source })
    }

    /// Lets node health count for all resources that it matters to.
    pub(super) fn apply_node_health(&mut self) {
        if self.cluster.options.health == sched_model::options::Health::None {
            return;
        }
        for node in self.cluster.node_order.clone() {
            let health = self.cluster.health_sum(node);
            if health == 0 {
                continue;
            }
            self.cluster.reports.info("pcmk__apply_node_health", || {
                format!("Overall system health of {} is {health}", self.cluster[node].name)
            });
            for rsc in self.cluster.top.clone() {
                if health < 0 && is_true(self.cluster[rsc].meta("allow-unhealthy-nodes")) {
                    continue;
                }
                let location = self.new_location(rsc, None, None);
                self.constraints.locations[location].nodes.push((node, health));
            }
        }
    }
}
