//! Systole's extension by which a controller reports to the fencers which nodes have a watchdog.

use ha_xml::NodeRef;

const ARMED: &str = "st_with_watchdog";
const UNARMED: &str = "st_without_watchdog";
const PRESUMED: &str = "st_presumed_watchdog";
const EMPTY: &str = "st_leaves_no_services";
const SERVICES: &str = "st_needs_fencing";
const MAINTENANCE: &str = "st_transient_maintenance";

/// The watchdog checks of a controller's own node and of the remote nodes that are connected to it.
/// The DC adds the remote nodes of connection hosts that send no reports.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct WatchdogReport {
    /// The nodes that have passed the check of `stonith-watchdog-timeout`.
    pub armed: Vec<String>,
    /// The nodes that have failed it.
    pub unarmed: Vec<String>,
    /// Set only by the DC: the remote nodes that were connected to a host that sends no reports.
    /// They are presumed to have a watchdog, because such a host also requests the check.
    pub presumed: Vec<String>,
    /// The controller has completed a clean shutdown, and no service runs on its node.
    pub leaves_no_services: bool,
    /// Fencing is enabled, a service runs on the controller's node, and no shutdown has been approved.
    pub needs_fencing_if_lost: bool,
    /// The controller has seen a node with a transient `maintenance` attribute while it was the DC. A
    /// fencer's copy of the CIB has no status section.
    pub has_seen_maintenance: bool,
}

impl WatchdogReport {
    /// Reads the report from the attributes of an element, if it has one.
    pub fn read(element: NodeRef<'_>) -> Option<Self> {
        let names = |list: &str| list.split_whitespace().map(str::to_owned).collect();
        Some(Self {
            armed: names(element.attr(ARMED)?),
            unarmed: names(element.attr(UNARMED)?),
            presumed: names(element.attr(PRESUMED).unwrap_or_default()),
            leaves_no_services: element.attr(EMPTY).is_some(),
            needs_fencing_if_lost: element.attr(SERVICES).is_some(),
            has_seen_maintenance: element.attr(MAINTENANCE).is_some(),
        })
    }

    /// The attributes that carry the report.
    pub fn attributes(&self) -> Vec<(&'static str, String)> {
        let lists = [(ARMED, &self.armed), (UNARMED, &self.unarmed), (PRESUMED, &self.presumed)];
        let lists = lists.into_iter().map(|(attribute, names)| (attribute, names.join(" ")));
        let flags = [
            (EMPTY, self.leaves_no_services),
            (SERVICES, self.needs_fencing_if_lost),
            (MAINTENANCE, self.has_seen_maintenance),
        ];
        let flags = flags.into_iter().filter(|(_, is_set)| *is_set);
        lists.chain(flags.map(|(attribute, _)| (attribute, "true".to_owned()))).collect()
    }

    /// Each checked node, with whether it has a watchdog.
    pub fn nodes(&self) -> impl Iterator<Item = (&str, bool)> {
        let armed = self.armed.iter().map(|name| (name.as_str(), true));
        armed.chain(self.unarmed.iter().map(|name| (name.as_str(), false)))
    }
}
