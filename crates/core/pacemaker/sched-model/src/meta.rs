//! Evaluates the meta-attributes and parameters of resources and of their operations.

use std::sync::Arc;

use pcmk_types::Task;
use pcmk_types::interval::milliseconds;

use crate::attributes::{Attrs, get_attr, set_attr};
use crate::cluster::Cluster;
use crate::definition::{OpConfig, ResourceDefinition, ResourceKind};
use crate::flags::RscFlags;
use crate::ids::{NodeIdx, RscIdx};
use crate::report::WarnOnce;
use crate::resource::{OpCacheKey, Resource};
use crate::role::{OnFail, Requires, Role, has_fence_params};
use crate::rules::RuleContext;

/// The timeout of an operation that has none configured.
const DEFAULT_TIMEOUT_MS: i64 = 20_000;

impl Cluster {
    /// Evaluates the meta-attributes of a new resource. In order of precedence they come from its
    /// XML attributes, its own sets, the sets of its ancestors, `rsc_defaults`, and its parent's
    /// evaluated meta-attributes.
    pub fn resource_meta(
        &self,
        def: &ResourceDefinition,
        instance: Option<&str>,
        parent: Option<RscIdx>,
    ) -> Attrs {
        let agent = def
            .class()
            .map(|class| (class, def.attr("provider"), def.attr("type").unwrap_or_default()));
        let context = RuleContext { agent, ..self.rule_context() };
        let mut meta = Attrs::new();
        for (name, value) in &def.attrs {
            if !value.eq_ignore_ascii_case("#default") {
                meta.entry(Arc::clone(name)).or_insert_with(|| Arc::clone(value));
            }
        }
        if let Some(instance) = instance {
            set_attr(&mut meta, "clone", instance);
        }
        def.meta.fill(&mut meta, &context);
        for name in def.meta.names_reset_to_default(&context) {
            self.reports.tolerated_warning(
                "populate_hash",
                format!(
                    "Support for setting meta-attributes (such as {name}) to the explicit value \
                 '#default' is deprecated and will be removed in a future release"
                ),
            );
        }
        let mut of_parents = Attrs::new();
        let mut at = parent;
        while let Some(parent) = at {
            self[parent].def.meta.fill(&mut of_parents, &context);
            at = self[parent].parent;
        }
        inherit(&mut meta, &of_parents);
        self.rsc_defaults.fill(&mut meta, &context);
        if let Some(parent) = parent {
            inherit(&mut meta, &self[parent].meta);
        }
        meta
    }

    /// The parameters of a resource, with rules evaluated for `node`. The result is cached.
    pub fn params(&mut self, rsc: RscIdx, node: Option<NodeIdx>) -> Arc<Attrs> {
        let node = node.filter(|_| self.params_vary(rsc));
        let first_instance = self[rsc].first_instance;
        let mut cache = self[rsc].params.iter().chain(&self[first_instance].params);
        if let Some((_, cached)) = cache.find(|(of, _)| *of == node) {
            return Arc::clone(cached);
        }
        let params = Arc::new(self.evaluate_params(rsc, node));
        self[first_instance].params.push((node, Arc::clone(&params)));
        params
    }

    /// The configured parameters of a resource on a node, without the cache and its overrides.
    pub fn evaluate_params(&self, rsc: RscIdx, node: Option<NodeIdx>) -> Attrs {
        let context = RuleContext { node: self.attrs_of(node), ..self.rule_context() };
        let mut params = Attrs::new();
        let mut at = Some(rsc);
        while let Some(rsc) = at {
            self[rsc].def.params.fill(&mut params, &context);
            at = self[rsc].parent;
        }
        self.rsc_default_params.fill(&mut params, &context);
        params
    }

    /// Whether a rule may make a resource's parameters differ from node to node.
    pub(crate) fn params_vary(&self, rsc: RscIdx) -> bool {
        let mut at = Some(rsc);
        while let Some(rsc) = at {
            if self[rsc].def.params.have_rules() {
                return true;
            }
            at = self[rsc].parent;
        }
        self.rsc_default_params.have_rules()
    }

    /// Overrides a parameter for this instance. Later calls of [`Cluster::params`] return the new
    /// value.
    pub fn set_param(&mut self, rsc: RscIdx, node: Option<NodeIdx>, name: &str, to: &str) {
        let node = node.filter(|_| self.params_vary(rsc));
        let mut params = self.params(rsc, node);
        set_attr(Arc::make_mut(&mut params), name, to);
        let own = &mut self[rsc].params;
        own.retain(|(of, _)| *of != node);
        own.push((node, params));
    }

    /// Whether a connection has `addr="#uname"`, which means the name of its container's host.
    pub fn needs_replica_address(&mut self, rsc: RscIdx) -> bool {
        if !self[rsc].def.is_remote_connection() {
            return false;
        }
        let params = self.params(rsc, None);
        get_attr(&params, "addr").is_some_and(|addr| addr.eq_ignore_ascii_case("#uname"))
    }

    /// The address that replaces `#uname` for a replica's connection: the name of the node to which
    /// its container is assigned, or else on which the container is active.
    pub fn replica_address(&mut self, rsc: RscIdx) -> Option<Arc<str>> {
        if !self.needs_replica_address(rsc) {
            return None;
        }
        let bundle = self[self.outermost(rsc)].as_bundle()?;
        let container = bundle.replicas.iter().find(|r| r.remote == Some(rsc))?.container;
        let node = self[container].assigned_node().or_else(|| self.current_node(container))?;
        Some(Arc::clone(&self[node].name))
    }

    /// The meta-attributes of an operation. They are cached if they are the same on all nodes.
    pub fn op_meta(
        &mut self,
        rsc: RscIdx,
        node: Option<NodeIdx>,
        task: &Task,
        interval_ms: u32,
        config: Option<&OpConfig>,
    ) -> Arc<Attrs> {
        let Resource { first_instance, def, .. } = &self[rsc];
        let (first_instance, ops) = (*first_instance, &def.ops);
        let op_index = config.and_then(|op| ops.iter().position(|other| std::ptr::eq(other, op)));
        let is_match = |((of, ms, at), _): &&(OpCacheKey, Arc<Attrs>)| {
            of == task && *ms == interval_ms && *at == op_index
        };
        if let Some((_, cached)) = self[first_instance].op_metas.iter().find(is_match) {
            return Arc::clone(cached);
        }
        let depends_on_node = self.op_defaults.have_rules()
            || config.is_some_and(|config| config.meta.have_rules())
            || def.class().is_some_and(has_fence_params);
        let reports_before = self.reports.count();
        let meta = Arc::new(self.evaluate_op_meta(rsc, node, task, interval_ms, config));
        // A result that produced a report is not cached, because upstream logs it on each
        // evaluation.
        if !depends_on_node && self.reports.count() == reports_before {
            self[first_instance]
                .op_metas
                .push(((task.clone(), interval_ms, op_index), Arc::clone(&meta)));
        }
        meta
    }

    fn evaluate_op_meta(
        &mut self,
        rsc: RscIdx,
        node: Option<NodeIdx>,
        task: &Task,
        interval_ms: u32,
        config: Option<&OpConfig>,
    ) -> Attrs {
        let def = Arc::clone(&self[rsc].def);
        let is_probe = *task == Task::Monitor && interval_ms == 0;
        let agent = def
            .class()
            .map(|class| (class, def.attr("provider"), def.attr("type").unwrap_or_default()));
        let is_uniform = self.feature_set.has_uniform_meta_attributes();
        let context = RuleContext {
            node: self.attrs_of(node).filter(|_| !is_uniform),
            agent,
            op: Some((task.as_str(), interval_ms)),
            ..self.rule_context()
        };
        let mut meta = Attrs::new();
        if !is_uniform {
            self.op_defaults.fill(&mut meta, &context);
        }
        if is_probe
            && let Some(monitor) = def.most_frequent_monitor()
            && let Some(timeout) = monitor.attr("timeout")
        {
            set_attr(&mut meta, "timeout", timeout);
        }
        if let Some(config) = config {
            if is_uniform {
                let mut own = Attrs::new();
                config.meta.fill(&mut own, &context);
                meta.append(&mut own);
            } else {
                config.meta.overwrite(&mut meta, &context);
            }
            for (name, value) in &config.attrs {
                meta.insert(Arc::clone(name), Arc::clone(value));
            }
        }
        if is_uniform {
            self.op_defaults.fill(&mut meta, &context);
        }
        meta.remove("id");
        if interval_ms > 0 {
            set_attr(&mut meta, "interval", &interval_ms.to_string());
        } else {
            meta.remove("interval");
        }
        if def.class().is_some_and(has_fence_params) && (*task == Task::Start || is_probe) {
            let params = self.params(rsc, node);
            if let Some(timeout) = get_attr(&params, "pcmk_monitor_timeout") {
                set_attr(&mut meta, "timeout", timeout);
            }
        }
        let timeout = get_attr(&meta, "timeout").and_then(milliseconds).unwrap_or(-1);
        let timeout = if timeout <= 0 { DEFAULT_TIMEOUT_MS } else { timeout };
        set_attr(&mut meta, "timeout", &timeout.min(i64::from(i32::MAX)).to_string());
        self.validate_on_fail(rsc, task, config, &mut meta);
        self.set_start_delay(config, interval_ms, &mut meta);
        meta
    }

    /// Normalizes `start-delay` to milliseconds, or derives it from `interval-origin`.
    fn set_start_delay(&self, config: Option<&OpConfig>, interval_ms: u32, meta: &mut Attrs) {
        if let Some(delay) = get_attr(meta, "start-delay") {
            let delay = milliseconds(delay).unwrap_or(-1).clamp(0, i64::from(i32::MAX));
            set_attr(meta, "start-delay", &delay.to_string());
        } else if let Some(origin) = get_attr(meta, "interval-origin") {
            let parsed = crate::rules::parse_epoch_s(origin, self.now, self.utc_offset_s);
            if interval_ms != 0 && parsed.is_none() {
                let id = config.and_then(|config| config.id.as_deref()).unwrap_or("(missing ID)");
                let text = format!(
                    "Ignoring 'interval-origin' for operation '{id}' because '{origin}' is not valid"
                );
                self.reports.config_error("unpack_interval_origin", text);
            }
            if let Some(delay) = parsed.and_then(|origin| self.delay_to_origin(origin, interval_ms))
            {
                set_attr(meta, "start-delay", &delay.to_string());
            }
        }
    }

    /// The milliseconds until the next time that is a whole number of intervals from `origin`.
    fn delay_to_origin(&self, origin: i64, interval_ms: u32) -> Option<i64> {
        let interval = i64::from(interval_ms / 1000);
        if interval == 0 {
            return None;
        }
        let elapsed = self.now.saturating_sub(origin) % interval;
        let delay = if elapsed <= 0 { -elapsed } else { interval - elapsed };
        Some(delay * 1000)
    }

    /// The cluster condition that an operation requires. Only starts and promotions have one.
    pub fn op_requires(&self, rsc: RscIdx, task: &Task) -> Requires {
        if !matches!(task, Task::Start | Task::Promote) {
            Requires::Nothing
        } else if self[rsc].is(RscFlags::NEEDS_FENCING) {
            Requires::Fencing
        } else if self[rsc].is(RscFlags::NEEDS_QUORUM) {
            Requires::Quorum
        } else {
            Requires::Nothing
        }
    }

    /// Parses an operation's `on-fail`. The default depends on the task and on the resource.
    pub fn parse_on_fail(
        &self,
        rsc: RscIdx,
        task: &Task,
        interval_ms: u32,
        configured: Option<&str>,
    ) -> OnFail {
        let resource = &self[rsc];
        let managed = resource.is(RscFlags::MANAGED);
        self.report_invalid_on_fail(rsc, task, configured);
        let mut chosen = match configured.map(str::to_ascii_lowercase).as_deref() {
            Some("block") => Some(OnFail::Block),
            Some("fence") if self.options.fencing_enabled => Some(OnFail::Fence),
            Some("fence" | "stop") => Some(OnFail::Stop),
            Some("standby") => Some(OnFail::Standby),
            Some("ignore" | "nothing") => Some(OnFail::Ignore),
            Some("migrate") => Some(OnFail::Ban),
            Some("restart") => Some(OnFail::Restart),
            Some("restart-container") => resource.container.map(|_| OnFail::RestartContainer),
            Some("demote") => Some(OnFail::Demote),
            _ => None,
        };
        let is_probe = *task == Task::Monitor && interval_ms == 0;
        let is_remote_connection = resource.is_remote_connection
            && !is_probe
            && *task != Task::Start
            && self.node_named(&resource.id).is_some_and(|node| self.is_remote_node(node));
        if is_remote_connection && !managed {
            chosen = None;
        }
        chosen.unwrap_or(if resource.container.is_some() {
            OnFail::RestartContainer
        } else if is_remote_connection {
            if managed { OnFail::ResetRemote } else { OnFail::Stop }
        } else if *task == Task::Stop {
            if self.options.fencing_enabled { OnFail::Fence } else { OnFail::Block }
        } else {
            OnFail::Restart
        })
    }

    fn report_invalid_on_fail(&self, rsc: RscIdx, task: &Task, configured: Option<&str>) {
        const VALID: [&str; 10] = [
            "block",
            "fence",
            "standby",
            "ignore",
            "nothing",
            "migrate",
            "stop",
            "restart",
            "restart-container",
            "demote",
        ];
        let Some(configured) = configured else { return };
        let id = &self[rsc].id;
        let text = if !VALID.iter().any(|valid| valid.eq_ignore_ascii_case(configured)) {
            format!(
                "Using default 'on-fail' for {task} of {id} because '{configured}' is not valid"
            )
        } else if configured.eq_ignore_ascii_case("fence") && !self.options.fencing_enabled {
            format!(
                "Resetting 'on-fail' for {task} of {id} to 'stop' because 'fence' is not valid when \
                 fencing is disabled"
            )
        } else {
            return;
        };
        self.reports.config_error("unpack_operation_on_fail", text);
    }

    /// The role that a resource takes after an operation has failed.
    pub fn role_after_failure(
        &self,
        rsc: RscIdx,
        task: &Task,
        on_fail: OnFail,
        meta: &Attrs,
    ) -> Role {
        let mut role = match on_fail {
            OnFail::Stop => Role::Stopped,
            OnFail::ResetRemote if self[rsc].remote_reconnect_ms != 0 => Role::Stopped,
            _ => Role::Unknown,
        };
        let configured = get_attr(meta, "role_after_failure");
        if let Some(configured) = configured.filter(|_| !self.feature_set.has_schema_4_0()) {
            const FUNCTION: &str = "pcmk__role_after_failure";
            self.reports.warn_once(WarnOnce::RoleAfterFailure, FUNCTION, || {
                "Support for role_after_failure is deprecated and will be removed in a future \
                 release"
                    .into()
            });
            if role == Role::Unknown {
                role = self.parse_role(Some(configured));
                if role == Role::Unknown {
                    let text =
                        format!("Ignoring invalid value {configured} for role_after_failure");
                    self.reports.tolerated_error(FUNCTION, text);
                }
            }
        }
        match role {
            Role::Unknown if *task == Task::Promote => Role::Unpromoted,
            Role::Unknown => Role::Started,
            role => role,
        }
    }

    pub fn has_kind(&self, rsc: RscIdx, kind: ResourceKind) -> bool {
        self[rsc].kind() == kind
    }
}

/// Copies the values that `meta` does not have yet.
fn inherit(meta: &mut Attrs, from: &Attrs) {
    for (name, value) in from {
        if !value.eq_ignore_ascii_case("#default") {
            meta.entry(Arc::clone(name)).or_insert_with(|| Arc::clone(value));
        }
    }
}

impl Cluster {
    /// Applies [`normalize_on_fail`], and reports a value that it has removed.
    fn validate_on_fail(
        &self,
        rsc: RscIdx,
        task: &Task,
        config: Option<&OpConfig>,
        meta: &mut Attrs,
    ) {
        let before = get_attr(meta, "on-fail").map(str::to_owned);
        let def = &self[rsc].def;
        normalize_on_fail(def, task, config, meta);
        let Some(configured) = before.filter(|_| get_attr(meta, "on-fail").is_none()) else {
            return;
        };
        let id = &self[rsc].id;
        let text = if *task == Task::Stop {
            format!(
                "Resetting 'on-fail' for {id} stop action to default value because '{configured}' is not \
                 allowed for stop"
            )
        } else {
            let name = config.and_then(|op| op.name.as_ref()).map_or("(null)", Task::as_str);
            format!(
                "Resetting 'on-fail' for {id} {name} action to default value because 'demote' is \
                 not allowed for it"
            )
        };
        self.reports.config_error("unpack_operation_on_fail", text);
    }
}

/// Removes an `on-fail` value that is not allowed for the task, and sets the values that some tasks
/// imply.
fn normalize_on_fail(
    def: &ResourceDefinition,
    task: &Task,
    config: Option<&OpConfig>,
    meta: &mut Attrs,
) {
    let configured = get_attr(meta, "on-fail").map(str::to_ascii_lowercase);
    let is_promoted_monitor = |op: &OpConfig| {
        let promoted = op.role.as_deref().is_some_and(|role| {
            role.eq_ignore_ascii_case("Promoted") || role.eq_ignore_ascii_case("Master")
        });
        op.name == Some(Task::Monitor) && promoted && op.interval_ms != 0
    };
    match (task, configured.as_deref()) {
        (Task::Stop, Some("standby" | "demote" | "stop")) => {
            meta.remove("on-fail");
        }
        // A demotion inherits `on-fail` from the monitors of the promoted role.
        (Task::Demote, None) => {
            for op in def.ops.iter().filter(|op| op.enabled && is_promoted_monitor(op)) {
                if let Some(inherited) = op.attr("on-fail")
                    && !inherited.eq_ignore_ascii_case("demote")
                {
                    set_attr(meta, "on-fail", inherited);
                }
            }
        }
        (Task::LrmDelete, configured) if configured != Some("ignore") => {
            set_attr(meta, "on-fail", "ignore");
        }
        (_, Some("demote")) => {
            let is_allowed =
                config.is_some_and(|op| op.name == Some(Task::Promote) || is_promoted_monitor(op));
            if !is_allowed {
                meta.remove("on-fail");
            }
        }
        _ => {}
    }
}
