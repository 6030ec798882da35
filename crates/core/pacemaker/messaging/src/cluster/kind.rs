//! The daemon types by which cluster messages are addressed.

/// The type of a message's sender or recipient, as encoded in the header. It is one of Pacemaker's
/// daemons, or the process ID of a client that is not a daemon.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct DaemonType(pub u32);

impl DaemonType {
    /// No particular daemon.
    pub const NONE: Self = Self(0);
    /// The obsolete OpenAIS membership layer, which is not a valid recipient.
    pub const AIS: Self = Self(1);
    /// The executor.
    pub const LRMD: Self = Self(2);
    /// The CIB manager.
    pub const CIB: Self = Self(3);
    /// The controller. Attribute managers also use this type for their election messages.
    pub const CRMD: Self = Self(4);
    /// The attribute manager.
    pub const ATTRD: Self = Self(5);
    /// The fencer's legacy type.
    pub const STONITHD: Self = Self(6);
    /// The controller's transition engine.
    pub const TENGINE: Self = Self(7);
    /// The scheduler.
    pub const PENGINE: Self = Self(8);
    /// The fencer.
    pub const STONITH_NG: Self = Self(9);

    const NAMES: [(Self, &'static str); 9] = [
        (Self::AIS, "ais"),
        (Self::LRMD, "lrmd"),
        (Self::CIB, "cib"),
        (Self::CRMD, "crmd"),
        (Self::ATTRD, "attrd"),
        (Self::STONITHD, "stonithd"),
        (Self::TENGINE, "tengine"),
        (Self::PENGINE, "pengine"),
        (Self::STONITH_NG, "stonith-ng"),
    ];

    /// The name that a program uses in messages. Daemons use their names from before Pacemaker 2.0,
    /// and other programs use their own.
    pub fn message_name(program: &str) -> &str {
        match program {
            "pacemaker-attrd" => "attrd",
            "pacemaker-based" => "cib",
            "pacemaker-controld" => "crmd",
            "pacemaker-execd" => "lrmd",
            "pacemaker-fenced" => "stonith-ng",
            "pacemaker-schedulerd" => "pengine",
            other => other,
        }
    }

    /// Parses a daemon's current or legacy name. Legacy names are not case-sensitive, and `dc`
    /// means the controller. A number above the range of the daemons is a client's process ID.
    /// Anything else gives [`DaemonType::NONE`].
    pub fn from_name(name: &str) -> Self {
        let name = Self::message_name(name);
        if name.eq_ignore_ascii_case("dc") {
            return Self::CRMD;
        }
        let entry = Self::NAMES.iter().find(|(_, legacy)| legacy.eq_ignore_ascii_case(name));
        let number = || name.parse().ok().filter(|number| *number > Self::STONITH_NG.0).map(Self);
        entry.map(|(kind, _)| *kind).or_else(number).unwrap_or(Self::NONE)
    }

    /// The legacy name, for log messages.
    pub fn name(self) -> &'static str {
        let entry = Self::NAMES.iter().find(|(kind, _)| *kind == self);
        entry.map_or("unknown", |(_, name)| name)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn old_and_new_names_are_the_same_daemon() {
        for (new, old, kind) in [
            ("pacemaker-based", "cib", DaemonType::CIB),
            ("pacemaker-controld", "CRMD", DaemonType::CRMD),
            ("pacemaker-fenced", "stonith-ng", DaemonType::STONITH_NG),
            ("pacemaker-execd", "lrmd", DaemonType::LRMD),
            ("pacemaker-attrd", "attrd", DaemonType::ATTRD),
            ("pacemaker-schedulerd", "pengine", DaemonType::PENGINE),
        ] {
            assert_eq!((DaemonType::from_name(new), DaemonType::from_name(old)), (kind, kind));
        }
        assert_eq!(DaemonType::from_name("dc"), DaemonType::CRMD);
        assert_eq!(DaemonType::from_name("4711"), DaemonType(4711));
        assert_eq!(DaemonType::from_name("9"), DaemonType::NONE);
        assert_eq!(DaemonType::from_name("cibadmin"), DaemonType::NONE);
        assert_eq!((DaemonType::CIB.name(), DaemonType(4711).name()), ("cib", "unknown"));
    }
}
