//! The roles that resources are to have by configuration.

use crate::cluster::Cluster;
use crate::ids::RscIdx;
use crate::report::Once;
use crate::role::Role;

impl Cluster {
    /// Whether a resource is in a promotable clone, and its target-role allows promotion.
    pub fn wants_promotion(&self, rsc: RscIdx) -> bool {
        let role = Role::parse(self[rsc].meta("target-role"));
        self.top_is_promotable(rsc) && !matches!(role, Role::Stopped | Role::Unpromoted)
    }

    /// The role that a resource is to have by configuration, where that limits it.
    pub fn target_role(&self, rsc: RscIdx) -> Option<Role> {
        const PLACE: &str = "get_target_role";
        let word = self[rsc].meta("target-role")?;
        if word.eq_ignore_ascii_case("default") {
            let text = crate::unpack::deprecated_default("target-role");
            self.reports.tolerated_warning(PLACE, text);
            return None;
        }
        let role = self.role_named(Some(word));
        let id = &self[rsc].id;
        match role {
            Role::Started => None,
            Role::Stopped => Some(role),
            Role::Unknown => {
                let text = format!("Ignoring 'target-role' for {id} because '{word}' is not valid");
                self.reports.config_error(PLACE, text);
                None
            }
            _ if !self.top_is_promotable(rsc) => {
                let text = format!(
                    "Ignoring 'target-role' for {id} because '{word}' only makes sense for \
                     promotable clones"
                );
                self.reports.config_error(PLACE, text);
                None
            }
            role => (role == Role::Unpromoted).then_some(role),
        }
    }

    /// The role of this name; old names are told of.
    pub fn role_named(&self, word: Option<&str>) -> Role {
        let is = |name: &str| word.is_some_and(|word| word.eq_ignore_ascii_case(name));
        let old =
            [("Slave", "Unpromoted", Once::SlaveRole), ("Master", "Promoted", Once::MasterRole)];
        for (former, now, once) in old {
            if is(former) {
                self.reports.once(once, "pcmk_parse_role", || {
                    format!(
                        "Support for the {former} role is deprecated and will be removed in a \
                         future release. Use {now} instead."
                    )
                });
            }
        }
        Role::parse(word)
    }

    /// Whether a resource is switched off, wholly or as far as it could be promoted.
    pub fn is_disabled(&self, rsc: RscIdx) -> bool {
        match Role::parse(self[rsc].meta("target-role")) {
            Role::Stopped => true,
            Role::Unpromoted => self.top_is_promotable(rsc),
            _ => false,
        }
    }
}
