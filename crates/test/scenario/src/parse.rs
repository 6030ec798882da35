//! Parses and validates scenario files.

use std::fmt;

use crate::{
    Action, CloneResource, Condition, Fencing, Nodes, PLANTS, PowerMode, Resource, Scenario, Step,
    StepKind,
};

/// A syntax or validation error in a scenario file.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ScenarioError {
    /// The line number, starting at 1. It is 0 for an error that concerns the whole file.
    pub line: usize,
    /// The message, which usually includes the expected syntax.
    pub why: String,
}

impl fmt::Display for ScenarioError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "line {}: {}", self.line, self.why)
    }
}

impl std::error::Error for ScenarioError {}

/// Parses a scenario file.
pub fn parse(text: &str) -> Result<Scenario, ScenarioError> {
    let mut scenario = Scenario {
        title: String::new(),
        nodes: 0,
        fencing: Fencing::On,
        pacemaker: true,
        transport: "knet".into(),
        members: Vec::new(),
        corosync: Vec::new(),
        stacks: Vec::new(),
        properties: Vec::new(),
        resources: Vec::new(),
        groups: Vec::new(),
        clones: Vec::new(),
        steps: Vec::new(),
    };
    for (index, raw) in text.lines().enumerate() {
        let line = index + 1;
        let content = raw.split('#').next().unwrap_or_default().trim();
        if !content.is_empty() {
            read_line(&mut scenario, line, content).map_err(|why| ScenarioError { line, why })?;
        }
    }
    check(&scenario)?;
    Ok(scenario)
}

fn read_line(scenario: &mut Scenario, line: usize, content: &str) -> Result<(), String> {
    let (word, rest) = split_word(content);
    if header_line(scenario, word, rest)? {
        if scenario.steps.is_empty() {
            return Ok(());
        }
        return Err(format!("\"{word}\" belongs before the first step"));
    }
    let kind = step(word, rest)?;
    scenario.steps.push(Step { line, text: content.to_string(), kind });
    Ok(())
}

/// Parses a header line. Returns false if `word` is not a header keyword.
fn header_line(scenario: &mut Scenario, word: &str, rest: &str) -> Result<bool, String> {
    match word {
        "title" => scenario.title = rest.to_string(),
        "nodes" => {
            let count = rest.parse().ok().filter(|n| (1..=128).contains(n));
            scenario.nodes = count.ok_or("nodes takes a number from 1 to 128")?;
        }
        "fencing" => scenario.fencing = fencing(rest)?,
        "transport" => match rest {
            "udpu" | "udp" | "knet" => scenario.transport = rest.to_string(),
            _ => return Err("transport is udpu, udp or knet".into()),
        },
        "pacemaker" => match rest {
            "on" | "off" => scenario.pacemaker = rest == "on",
            _ => return Err("pacemaker is on or off".into()),
        },
        "members" => match nodes(rest)? {
            Nodes::List(list) => scenario.members = list,
            _ => return Err("members takes a list of nodes (n1,n2)".into()),
        },
        "corosync" => scenario.corosync.push(setting(rest)?),
        "stacks" => scenario.stacks = rest.split_whitespace().map(String::from).collect(),
        "property" => scenario.properties.push(assignment(rest)?),
        "resource" => scenario.resources.push(resource(rest)?),
        "group" => {
            let mut words = rest.split_whitespace().map(String::from);
            let name = words.next().ok_or("group NAME RESOURCE...")?;
            scenario.groups.push((name, words.collect()));
        }
        "clone" | "promotable" => match rest.split_whitespace().collect::<Vec<_>>()[..] {
            [id, resource] => scenario.clones.push(CloneResource {
                id: id.into(),
                resource: resource.into(),
                promotable: word == "promotable",
            }),
            _ => return Err(format!("{word} NAME RESOURCE")),
        },
        _ => return Ok(false),
    }
    Ok(true)
}

fn fencing(rest: &str) -> Result<Fencing, String> {
    if rest == "on" {
        return Ok(Fencing::On);
    }
    let because = rest.strip_prefix("off because ").map(str::trim).unwrap_or_default();
    if because.is_empty() {
        return Err("fencing is \"on\" or \"off because REASON\"".into());
    }
    Ok(Fencing::Off { because: because.to_string() })
}

fn assignment(text: &str) -> Result<(String, String), String> {
    let pair = text.split_once('=').filter(|(name, _)| !name.trim().is_empty());
    let (name, value) = pair.ok_or_else(|| format!("\"{text}\" is not NAME=VALUE"))?;
    Ok((name.trim().to_string(), value.trim().to_string()))
}

/// Parses a corosync.conf setting of the form `SECTION.NAME=VALUE`.
fn setting(text: &str) -> Result<(String, String), String> {
    let (path, value) = assignment(text)?;
    let (section, name) = path.rsplit_once('.').unwrap_or_default();
    if name.is_empty() || !SECTIONS.contains(&section) {
        let known = SECTIONS.join(", ");
        return Err(format!("corosync SECTION.NAME=VALUE, of the sections {known}"));
    }
    Ok((path, value))
}

/// The sections of corosync.conf that a scenario may change.
const SECTIONS: &[&str] = &["totem", "totem.interface", "quorum", "logging", "system"];

fn resource(rest: &str) -> Result<Resource, String> {
    let mut words = rest.split_whitespace();
    let (Some(id), Some(agent)) = (words.next(), words.next()) else {
        return Err("resource ID AGENT [NAME=VALUE...]".into());
    };
    let params = words.map(assignment).collect::<Result<_, _>>()?;
    Ok(Resource { id: id.to_string(), agent: agent.to_string(), params })
}

fn step(word: &str, rest: &str) -> Result<StepKind, String> {
    match word {
        "keep" if rest == "nobody" => Ok(StepKind::Keep(Nodes::List(Vec::new()))),
        "keep" => Ok(StepKind::Keep(nodes(rest)?)),
        "name" => {
            let (name, value) = rest.split_once('=').ok_or("name NAME = NODES")?;
            Ok(StepKind::Name(name.trim().to_string(), nodes(value.trim())?))
        }
        "within" => {
            let (time, rest) = split_word(rest);
            let ms = duration_ms(time)?;
            match split_word(rest) {
                ("run", rest) => Ok(StepKind::Try(ms, command(rest)?)),
                _ => Ok(StepKind::Within(ms, condition(rest)?)),
            }
        }
        "hold" => {
            let (time, rest) = split_word(rest);
            Ok(StepKind::Hold(duration_ms(time)?, condition(rest)?))
        }
        "now" => Ok(StepKind::Hold(0, condition(rest)?)),
        "pass" => Ok(StepKind::Pass(duration_ms(rest)?)),
        "caught" => match PLANTS.iter().find(|(_, _, checker)| *checker == rest) {
            Some(_) => Ok(StepKind::Caught(rest.to_string())),
            None => Err(format!("no checker is called \"{rest}\"")),
        },
        _ => action(word, rest).map(StepKind::Do),
    }
}

fn action(word: &str, rest: &str) -> Result<Action<Nodes>, String> {
    Ok(match word {
        "start" => Action::Start(nodes(rest)?),
        "stop" => Action::Stop(nodes(rest)?),
        "kill" => Action::Kill(nodes(rest)?),
        "boot" => Action::Boot(nodes(rest)?),
        "freeze" => Action::Freeze(nodes(rest)?),
        "thaw" => Action::Thaw(nodes(rest)?),
        "reload" => Action::Reload(nodes(rest)?),
        "kill-daemon" => {
            let (node, daemon) = split_word(rest);
            if daemon.is_empty() {
                return Err("kill-daemon NODE DAEMON".into());
            }
            Action::KillDaemon(nodes(node)?, daemon.to_string())
        }
        "ambush" => {
            let (target, rest) = split_word(rest);
            let (victim, text) = split_word(rest);
            if text.is_empty() {
                return Err("ambush NODES DAEMON|power TEXT".into());
            }
            Action::Ambush(nodes(target)?, victim.to_string(), text.to_string())
        }
        "cut" => {
            let sides = rest.split('/').map(|side| nodes(side.trim()));
            let sides: Vec<Nodes> = sides.collect::<Result<_, _>>()?;
            if sides.len() < 2 {
                return Err("cut NODES / NODES [/ NODES...]".into());
            }
            Action::Cut(sides)
        }
        "one-way" => {
            let (from, to) = rest.split_once("->").ok_or("one-way NODES -> NODES")?;
            Action::OneWay(nodes(from.trim())?, nodes(to.trim())?)
        }
        "heal" => Action::Heal,
        "loss" => Action::Loss(per_mille(rest)?),
        "slow" => Action::Slow(duration_ms(rest)?),
        "power" => {
            let (mode, target) = split_word(rest);
            let target = if target.is_empty() { Nodes::All } else { nodes(target)? };
            Action::Power(power_mode(mode)?, target)
        }
        "upgrade" => Action::Upgrade(nodes(rest)?),
        "downgrade" => Action::Downgrade(nodes(rest)?),
        "write" if rest == "nobody" => Action::Write(Nodes::List(Vec::new())),
        "write" => Action::Write(nodes(rest)?),
        "run" => command(rest)?,
        "plant" => {
            let (name, target) = split_word(rest);
            let known = PLANTS.iter().find(|(_, n, _)| *n == name);
            let (plant, ..) = known.ok_or_else(|| format!("no violation is called \"{name}\""))?;
            Action::Plant(*plant, nodes(target)?)
        }
        _ => return Err(format!("\"{word}\" is neither a line of the head nor a step")),
    })
}

/// `run NODES COMMAND [ARGUMENT...]`
fn command(rest: &str) -> Result<Action<Nodes>, String> {
    let (target, command) = split_word(rest);
    let words: Vec<String> = command.split_whitespace().map(String::from).collect();
    if words.is_empty() {
        return Err("run NODES COMMAND [ARGUMENT...]".into());
    }
    Ok(Action::Run(nodes(target)?, words))
}

fn power_mode(word: &str) -> Result<PowerMode, String> {
    match word {
        "ok" => Ok(PowerMode::Ok),
        "fail" => Ok(PowerMode::Fail),
        "hang" => Ok(PowerMode::Hang),
        "lie" => Ok(PowerMode::Lie),
        _ => Err("power ok|fail|hang|lie [NODES]".into()),
    }
}

fn condition(text: &str) -> Result<Condition, String> {
    let (word, rest) = split_word(text);
    Ok(match word {
        "quorate" => Condition::Quorate(nodes(rest)?),
        "inquorate" => Condition::Inquorate(nodes(rest)?),
        "view" => Condition::View(nodes(rest)?),
        "fenced" => Condition::Fenced(nodes(rest)?),
        "up" => Condition::Up(nodes(rest)?),
        "down" => Condition::Down(nodes(rest)?),
        "agree" => Condition::Agree(nodes(rest)?),
        "active" | "inactive" => {
            let (rsc, rest) = split_word(rest);
            let location = match rest.strip_prefix("on ") {
                Some(location) => Some(nodes(location.trim())?),
                None if rest.is_empty() => None,
                None => return Err(format!("{word} RESOURCE [on NODES]")),
            };
            if word == "active" {
                Condition::Active(rsc.to_string(), location)
            } else {
                Condition::Inactive(rsc.to_string(), location.unwrap_or(Nodes::All))
            }
        }
        _ => return Err(format!("\"{word}\" is no condition")),
    })
}

/// The maximum nesting depth of `rest(..)`.
const MAX_DEPTH: usize = 8;

fn nodes(text: &str) -> Result<Nodes, String> {
    nodes_within(text, MAX_DEPTH)
}

/// Parses `all`, `n1,n2`, `$name`, `holder(RSC)` or `rest(NODES)`. `rest` may be nested `depth`
/// times.
fn nodes_within(text: &str, depth: usize) -> Result<Nodes, String> {
    let inner = |prefix: &str| text.strip_prefix(prefix).and_then(|t| t.strip_suffix(')'));
    if text == "all" {
        return Ok(Nodes::All);
    }
    if let Some(name) = text.strip_prefix('$') {
        return Ok(Nodes::Named(name.to_string()));
    }
    if let Some(rsc) = inner("holder(") {
        return Ok(Nodes::Holder(rsc.to_string()));
    }
    if let Some(excluded) = inner("rest(") {
        let depth = depth.checked_sub(1);
        let depth =
            depth.ok_or_else(|| format!("rest(..) is nested more than {MAX_DEPTH} times"))?;
        return Ok(Nodes::Rest(Box::new(nodes_within(excluded, depth)?)));
    }
    let number = |word: &str| word.trim().strip_prefix('n').and_then(|d| d.parse().ok());
    let list: Option<Vec<u32>> = text.split(',').map(number).collect();
    let wanted = || format!("\"{text}\" names no nodes (all, n1,n2, $name, holder(rsc), rest(..))");
    Ok(Nodes::List(list.ok_or_else(wanted)?))
}

fn duration_ms(text: &str) -> Result<u64, String> {
    let wanted = || format!("\"{text}\" is no time (500ms, 10s, 2m)");
    let split = text.find(|c: char| !c.is_ascii_digit()).ok_or_else(wanted)?;
    let (number, unit) = text.split_at(split);
    let number: u64 = number.parse().map_err(|_| wanted())?;
    let factor = match unit {
        "ms" => 1,
        "s" => 1000,
        "m" => 60_000,
        _ => return Err(wanted()),
    };
    number.checked_mul(factor).ok_or_else(wanted)
}

fn per_mille(text: &str) -> Result<u32, String> {
    let percent: Option<f64> = text.strip_suffix('%').and_then(|n| n.parse().ok());
    let percent = percent.filter(|p| (0.0..=100.0).contains(p));
    let percent = percent.ok_or_else(|| format!("\"{text}\" is no share (2.5%)"))?;
    // In range by the filter above: 0 to 1000.
    #[expect(clippy::cast_possible_truncation, clippy::cast_sign_loss)]
    let per_mille = (percent * 10.0).round() as u32;
    Ok(per_mille)
}

fn split_word(text: &str) -> (&str, &str) {
    let text = text.trim();
    let (word, rest) = text.split_once(char::is_whitespace).unwrap_or((text, ""));
    (word, rest.trim())
}

/// Validates what a single line cannot show: required header lines, and references.
fn check(scenario: &Scenario) -> Result<(), ScenarioError> {
    let file_error = |why: &str| Err(ScenarioError { line: 0, why: why.to_string() });
    if scenario.title.is_empty() {
        return file_error("no title");
    }
    if scenario.nodes == 0 {
        return file_error("no number of nodes");
    }
    if let Some(unknown) = scenario.members.iter().find(|n| !(1..=scenario.nodes).contains(n)) {
        return file_error(&format!("members: there is no node n{unknown}"));
    }
    if !scenario.pacemaker && !scenario.resources.is_empty() {
        return file_error("nobody runs resources with pacemaker off");
    }
    for (group, members) in &scenario.groups {
        for member in members {
            if !scenario.resources.iter().any(|r| r.id == *member) {
                return file_error(&format!("group {group} names {member}, which is no resource"));
            }
        }
    }
    for clone in &scenario.clones {
        if !scenario.resources.iter().any(|r| r.id == clone.resource) {
            let (id, resource) = (&clone.id, &clone.resource);
            return file_error(&format!("clone {id} names {resource}, which is no resource"));
        }
    }
    check_steps(scenario)
}

fn check_steps(scenario: &Scenario) -> Result<(), ScenarioError> {
    let mut named: Vec<&str> = Vec::new();
    for step in &scenario.steps {
        let reject = |why: String| Err(ScenarioError { line: step.line, why });
        for used in nodes_of(&step.kind) {
            match find_unknown_reference(used, scenario, &named) {
                None => {}
                Some(why) => return reject(why),
            }
        }
        if let StepKind::Within(_, c) | StepKind::Hold(_, c) = &step.kind
            && let Condition::Active(rsc, _) | Condition::Inactive(rsc, _) = c
            && !scenario.knows(rsc)
        {
            return reject(format!("no resource or group is called \"{rsc}\""));
        }
        if let StepKind::Name(name, _) = &step.kind {
            named.push(name);
        }
    }
    Ok(())
}

impl Scenario {
    /// Whether `id` is a resource, an instance of one (`state:n1`), its promoted role
    /// (`state@promoted`), or a group of this scenario.
    pub fn knows(&self, id: &str) -> bool {
        if let Some((resource, _)) = id.split_once([':', '@']) {
            return self.clones.iter().any(|clone| clone.resource == resource);
        }
        self.resources.iter().any(|r| r.id == id) || self.groups.iter().any(|(g, _)| g == id)
    }

    /// The members of the group `id`, or `id` itself if it is not a group.
    pub fn members(&self, id: &str) -> Vec<String> {
        let group = self.groups.iter().find(|(name, _)| name == id);
        group.map_or_else(|| vec![id.to_string()], |(_, members)| members.clone())
    }
}

/// All node expressions in a step.
fn nodes_of(kind: &StepKind) -> Vec<&Nodes> {
    match kind {
        StepKind::Do(action) | StepKind::Try(_, action) => action.nodes(),
        StepKind::Name(_, nodes) | StepKind::Keep(nodes) => vec![nodes],
        StepKind::Within(_, condition) | StepKind::Hold(_, condition) => match condition {
            Condition::Quorate(n)
            | Condition::Inquorate(n)
            | Condition::View(n)
            | Condition::Inactive(_, n)
            | Condition::Fenced(n)
            | Condition::Up(n)
            | Condition::Down(n)
            | Condition::Agree(n) => vec![n],
            Condition::Active(_, n) => n.iter().collect(),
        },
        StepKind::Pass(_) | StepKind::Caught(_) => Vec::new(),
    }
}

impl<N> Action<N> {
    /// The action's node arguments.
    pub fn nodes(&self) -> Vec<&N> {
        match self {
            Action::Start(n)
            | Action::Stop(n)
            | Action::Kill(n)
            | Action::Boot(n)
            | Action::Freeze(n)
            | Action::Thaw(n)
            | Action::Reload(n)
            | Action::Write(n)
            | Action::KillDaemon(n, _)
            | Action::Ambush(n, ..)
            | Action::Upgrade(n)
            | Action::Downgrade(n)
            | Action::Run(n, _)
            | Action::Power(_, n)
            | Action::Plant(_, n) => vec![n],
            Action::Cut(sides) => sides.iter().collect(),
            Action::OneWay(from, to) => vec![from, to],
            Action::Heal | Action::Loss(_) | Action::Slow(_) => Vec::new(),
        }
    }
}

fn find_unknown_reference(nodes: &Nodes, scenario: &Scenario, named: &[&str]) -> Option<String> {
    match nodes {
        Nodes::All => None,
        Nodes::List(list) => {
            let unknown = list.iter().find(|n| !(1..=scenario.nodes).contains(n))?;
            Some(format!("there is no node n{unknown}: the cluster has {}", scenario.nodes))
        }
        Nodes::Named(name) if named.contains(&name.as_str()) => None,
        Nodes::Named(name) => Some(format!("${name} has not been named before")),
        Nodes::Holder(rsc) if scenario.knows(rsc) => None,
        Nodes::Holder(rsc) => Some(format!("no resource or group is called \"{rsc}\"")),
        Nodes::Rest(excluded) => find_unknown_reference(excluded, scenario, named),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const HEADER: &str = "title t\nnodes 3\nresource vip ocf:heartbeat:IPaddr2 ip=10.{net}.0.9\n";

    fn why(steps: &str) -> String {
        parse(&format!("{HEADER}{steps}")).unwrap_err().to_string()
    }

    #[test]
    fn nesting_has_a_limit() {
        for depth in [1, MAX_DEPTH] {
            let nested = format!("kill {}n1{}\n", "rest(".repeat(depth), ")".repeat(depth));
            assert!(parse(&format!("{HEADER}{nested}")).is_ok(), "{depth}");
        }
        for depth in [MAX_DEPTH + 1, 1_000_000] {
            let nested = format!("kill {}n1{}\n", "rest(".repeat(depth), ")".repeat(depth));
            assert!(why(&nested).ends_with("rest(..) is nested more than 8 times"), "{depth}");
        }
    }

    #[test]
    fn a_scenario_is_read_whole() {
        let text = format!(
            "{HEADER}fencing off because the variant shows what is lost\ngroup web vip\n\
             start all\nwithin 60s active web on n1,n2  # either\nname victim = holder(vip)\n\
             cut $victim / rest($victim)\nloss 2.5%\npower lie\nhold 500ms inquorate $victim\n\
             one-way n1 -> n2,n3\nplant double-start n2\ncaught single-active\n"
        );
        let scenario = parse(&text).unwrap();
        let victim = || Nodes::Named("victim".into());
        assert_eq!(scenario.members("web"), ["vip"]);
        assert_eq!(scenario.resources[0].params, [("ip".into(), "10.{net}.0.9".into())]);
        let kinds: Vec<&StepKind> = scenario.steps.iter().map(|s| &s.kind).collect();
        let location = Some(Nodes::List(vec![1, 2]));
        assert_eq!(*kinds[1], StepKind::Within(60_000, Condition::Active("web".into(), location)));
        let sides = vec![victim(), Nodes::Rest(Box::new(victim()))];
        assert_eq!(*kinds[3], StepKind::Do(Action::Cut(sides)));
        assert_eq!(*kinds[4], StepKind::Do(Action::Loss(25)));
        assert_eq!(*kinds[6], StepKind::Hold(500, Condition::Inquorate(victim())));
    }

    #[test]
    fn a_scenario_can_be_of_membership_alone() {
        let text = "title t\nnodes 3\npacemaker off\nmembers n1,n2\n\
                    corosync totem.interface.mcastaddr=\ncorosync quorum.wait_for_all=1\n\
                    start n1,n2\nreload all\n";
        let scenario = parse(text).unwrap();
        assert_eq!((scenario.pacemaker, &scenario.members[..]), (false, &[1, 2][..]));
        let lines = scenario.corosync.iter().map(|(name, value)| format!("{name}: {value}"));
        let wanted = ["totem.interface.mcastaddr: ", "quorum.wait_for_all: 1"];
        assert_eq!(lines.collect::<Vec<_>>(), wanted);
        assert_eq!(scenario.steps[1].kind, StepKind::Do(Action::Reload(Nodes::All)));
    }

    #[test]
    fn clones_have_instances_and_a_role() {
        let text = format!("{HEADER}promotable pair vip\nstart all\n");
        let scenario = parse(&format!(
            "{text}within 5s active vip@promoted\nnow active vip:n1 on n1\nkeep holder(vip@promoted)\n"
        ));
        let kinds = scenario.unwrap().steps;
        let holder = Nodes::Holder("vip@promoted".into());
        assert_eq!(kinds[3].kind, StepKind::Keep(holder));
        assert!(why("now active vip@promoted\n").contains("no resource or group is called"));
        assert_eq!(why("ambush n1 power\n"), "line 4: ambush NODES DAEMON|power TEXT");
        assert_eq!(why("clone vip\n"), "line 4: clone NAME RESOURCE");
        let wanted = "line 0: clone all names web, which is no resource";
        assert_eq!(why("clone all web\n"), wanted);
    }

    #[test]
    fn errors_name_their_line() {
        assert_eq!(parse("nodes 3\n").unwrap_err().to_string(), "line 0: no title");
        assert_eq!(why("jump n1\n"), "line 4: \"jump\" is neither a line of the head nor a step");
        assert_eq!(why("kill n4\n"), "line 4: there is no node n4: the cluster has 3");
        assert_eq!(why("kill $x\n"), "line 4: $x has not been named before");
        assert_eq!(why("within 5 quorate all\n"), "line 4: \"5\" is no time (500ms, 10s, 2m)");
        assert_eq!(why("within 5s active web\n"), "line 4: no resource or group is called \"web\"");
        assert_eq!(why("start all\nnodes 2\n"), "line 5: \"nodes\" belongs before the first step");
        assert_eq!(why("pacemaker off\n"), "line 0: nobody runs resources with pacemaker off");
        assert_eq!(why("members n4\n"), "line 0: members: there is no node n4");
        assert_eq!(why("members all\n"), "line 4: members takes a list of nodes (n1,n2)");
        let wanted = "line 4: corosync SECTION.NAME=VALUE, of the sections \
                      totem, totem.interface, quorum, logging, system";
        assert_eq!(why("corosync token=1\n"), wanted);
        assert_eq!(why("corosync nodelist.node=1\n"), wanted);
        assert_eq!(why("fencing off\n"), "line 4: fencing is \"on\" or \"off because REASON\"");
    }
}
