//! Which daemon a message comes from or is meant for.

/// A number in a message's head: one of Pacemaker's daemons, or the process id
/// of a client that speaks for itself.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Kind(pub u32);

impl Kind {
    /// Nobody in particular.
    pub const NONE: Self = Self(0);
    /// The membership layer of old; nobody may send to it.
    pub const AIS: Self = Self(1);
    /// The executor.
    pub const LRMD: Self = Self(2);
    /// The CIB manager.
    pub const CIB: Self = Self(3);
    /// The controller, and in elections the attribute manager.
    pub const CRMD: Self = Self(4);
    /// The attribute manager.
    pub const ATTRD: Self = Self(5);
    /// The fencer's name of old.
    pub const STONITHD: Self = Self(6);
    /// The controller's graph executor.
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

    /// The name under which a program takes part in messages: a daemon's old
    /// name for its new one, any other as it is.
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

    /// The number for a name, new or old, whatever its case; `dc` is the
    /// controller. A number beyond the daemons' own stands for itself, anything
    /// else is [`Kind::NONE`].
    pub fn named(name: &str) -> Self {
        let name = Self::message_name(name);
        if name.eq_ignore_ascii_case("dc") {
            return Self::CRMD;
        }
        let known = Self::NAMES.iter().find(|(_, known)| known.eq_ignore_ascii_case(name));
        let number = || name.parse().ok().filter(|number| *number > Self::STONITH_NG.0).map(Self);
        known.map(|(kind, _)| *kind).or_else(number).unwrap_or(Self::NONE)
    }

    /// The name for logs.
    pub fn name(self) -> &'static str {
        let known = Self::NAMES.iter().find(|(kind, _)| *kind == self);
        known.map_or("unknown", |(_, name)| name)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn old_and_new_names_are_the_same_daemon() {
        for (new, old, kind) in [
            ("pacemaker-based", "cib", Kind::CIB),
            ("pacemaker-controld", "CRMD", Kind::CRMD),
            ("pacemaker-fenced", "stonith-ng", Kind::STONITH_NG),
            ("pacemaker-execd", "lrmd", Kind::LRMD),
            ("pacemaker-attrd", "attrd", Kind::ATTRD),
            ("pacemaker-schedulerd", "pengine", Kind::PENGINE),
        ] {
            assert_eq!((Kind::named(new), Kind::named(old)), (kind, kind));
        }
        assert_eq!(Kind::named("dc"), Kind::CRMD);
        assert_eq!(Kind::named("4711"), Kind(4711));
        assert_eq!(Kind::named("9"), Kind::NONE);
        assert_eq!(Kind::named("cibadmin"), Kind::NONE);
        assert_eq!((Kind::CIB.name(), Kind(4711).name()), ("cib", "unknown"));
    }
}
