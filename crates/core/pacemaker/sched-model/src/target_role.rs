//! The meta-attribute `target-role`.

use crate::cluster::Cluster;
use crate::ids::RscIdx;
use crate::report::{WarnOnce, explicit_default_warning};
use crate::role::Role;

impl Cluster {
    /// Whether a resource is in a promotable clone, and its target-role allows promotion.
    pub fn wants_promotion(&self, rsc: RscIdx) -> bool {
        let role = Role::parse(self[rsc].meta("target-role"));
        self.top_is_promotable(rsc) && !matches!(role, Role::Stopped | Role::Unpromoted)
    }

    /// A resource's `target-role` if it is a restriction: `Stopped`, or `Unpromoted` in a
    /// promotable clone. Invalid values are reported.
    pub fn target_role(&self, rsc: RscIdx) -> Option<Role> {
        const FUNCTION: &str = "get_target_role";
        let configured = self[rsc].meta("target-role")?;
        if configured.eq_ignore_ascii_case("default") {
            let text = explicit_default_warning("target-role");
            self.reports.tolerated_warning(FUNCTION, text);
            return None;
        }
        let role = self.parse_role(Some(configured));
        let id = &self[rsc].id;
        match role {
            Role::Started => None,
            Role::Stopped => Some(role),
            Role::Unknown => {
                let text =
                    format!("Ignoring 'target-role' for {id} because '{configured}' is not valid");
                self.reports.config_error(FUNCTION, text);
                None
            }
            _ if !self.top_is_promotable(rsc) => {
                let text = format!(
                    "Ignoring 'target-role' for {id} because '{configured}' only makes sense for \
                     promotable clones"
                );
                self.reports.config_error(FUNCTION, text);
                None
            }
            role => (role == Role::Unpromoted).then_some(role),
        }
    }

    /// As [`Role::parse`], with a deprecation warning for `Master` and `Slave`.
    pub fn parse_role(&self, configured: Option<&str>) -> Role {
        let is =
            |name: &str| configured.is_some_and(|configured| configured.eq_ignore_ascii_case(name));
        let old = [
            ("Slave", "Unpromoted", WarnOnce::SlaveRole),
            ("Master", "Promoted", WarnOnce::MasterRole),
        ];
        for (legacy, current, once) in old {
            if is(legacy) {
                self.reports.warn_once(once, "pcmk_parse_role", || {
                    format!(
                        "Support for the {legacy} role is deprecated and will be removed in a \
                         future release. Use {current} instead."
                    )
                });
            }
        }
        Role::parse(configured)
    }

    /// Whether `target-role` stops a resource, or prevents the promotion of a promotable one.
    pub fn is_disabled(&self, rsc: RscIdx) -> bool {
        match Role::parse(self[rsc].meta("target-role")) {
            Role::Stopped => true,
            Role::Unpromoted => self.top_is_promotable(rsc),
            _ => false,
        }
    }
}
