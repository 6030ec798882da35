//! What the packages hold, as data: the one place that names a file we ship.

/// Something that the packages lay out.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Entry {
    /// Where it goes, from `/`.
    pub(crate) path: &'static str,
    /// Its permission bits.
    pub(crate) mode: u32,
    /// Owner and group, by number, as packages have them.
    pub(crate) owner: (u32, u32),
    /// Where it comes from.
    pub(crate) source: Source,
}

/// Where an entry comes from.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Source {
    /// A folder.
    Folder,
    /// A program that a package of the workspace builds, without the lines of its
    /// source. Several names of one program with equal owner and mode are links to
    /// one file; no two programs share one, as who runs it, which capabilities it
    /// gets and what `ps` shows depend on the file.
    Program { package: &'static str, binary: &'static str },
    /// A file of the repository.
    File(&'static str),
    /// A file of the CIB's schema, by its name, written from the description of
    /// the language.
    Schema(&'static str),
}

const fn folder(path: &'static str) -> Entry {
    Entry { path, mode: 0o755, owner: (0, 0), source: Source::Folder }
}

const fn file(path: &'static str, source: &'static str) -> Entry {
    Entry { path, mode: 0o644, owner: (0, 0), source: Source::File(source) }
}

const fn schema(path: &'static str, name: &'static str) -> Entry {
    Entry { path, mode: 0o644, owner: (0, 0), source: Source::Schema(name) }
}

const fn script(path: &'static str, source: &'static str) -> Entry {
    Entry { path, mode: 0o755, owner: (0, 0), source: Source::File(source) }
}

const fn program(path: &'static str, package: &'static str, binary: &'static str) -> Entry {
    Entry { path, mode: 0o755, owner: (0, 0), source: Source::Program { package, binary } }
}

/// An agent of `ocf:pacemaker`.
macro_rules! agent {
    ($name:literal) => {
        script(
            concat!("/usr/lib/ocf/resource.d/pacemaker/", $name),
            concat!("agents/ocf/pacemaker/", $name),
        )
    };
}

/// A sample of an alert agent.
macro_rules! alert {
    ($name:literal) => {
        script(concat!("/usr/share/pacemaker/alerts/", $name), concat!("agents/alerts/", $name))
    };
}

/// Everything, folders before what is in them.
pub(crate) const TABLE: &[Entry] = &[
    folder("/etc"),
    folder("/etc/corosync"),
    file("/etc/corosync/corosync.conf.example", "packaging/corosync.conf.example"),
    folder("/etc/corosync/uidgid.d"),
    folder("/etc/default"),
    file("/etc/default/corosync", "packaging/corosync.default"),
    file("/etc/default/pacemaker", "packaging/pacemaker.default"),
    folder("/etc/init.d"),
    script("/etc/init.d/corosync", "packaging/corosync.init"),
    script("/etc/init.d/pacemaker", "packaging/pacemaker.init"),
    folder("/etc/logrotate.d"),
    file("/etc/logrotate.d/corosync", "packaging/corosync.logrotate"),
    file("/etc/logrotate.d/pacemaker", "packaging/pacemaker.logrotate"),
    folder("/usr"),
    folder("/usr/bin"),
    program("/usr/bin/corosync-blackbox", "corosync-tools", "corosync-blackbox"),
    folder("/usr/lib"),
    folder("/usr/lib/ocf"),
    folder("/usr/lib/ocf/resource.d"),
    folder("/usr/lib/ocf/resource.d/pacemaker"),
    file("/usr/lib/ocf/resource.d/pacemaker/.functions", "agents/ocf/pacemaker/.functions"),
    agent!("ClusterMon"),
    agent!("Dummy"),
    agent!("HealthCPU"),
    agent!("HealthIOWait"),
    agent!("HealthSMART"),
    agent!("Stateful"),
    agent!("SysInfo"),
    agent!("attribute"),
    agent!("controld"),
    agent!("ifspeed"),
    agent!("ping"),
    agent!("remote"),
    folder("/usr/lib/pacemaker"),
    program("/usr/lib/pacemaker/pacemaker-attrd", "pacemaker-attrd", "pacemaker-attrd"),
    program("/usr/lib/pacemaker/pacemaker-based", "pacemaker-based", "pacemaker-based"),
    program("/usr/lib/pacemaker/pacemaker-controld", "pacemaker-controld", "pacemaker-controld"),
    program("/usr/lib/pacemaker/pacemaker-execd", "pacemaker-execd", "pacemaker-execd"),
    program("/usr/lib/pacemaker/pacemaker-fenced", "pacemaker-fenced", "pacemaker-fenced"),
    program(
        "/usr/lib/pacemaker/pacemaker-schedulerd",
        "pacemaker-schedulerd",
        "pacemaker-schedulerd",
    ),
    folder("/usr/lib/systemd"),
    folder("/usr/lib/systemd/system"),
    file("/usr/lib/systemd/system/corosync.service", "packaging/corosync.service"),
    file("/usr/lib/systemd/system/pacemaker.service", "packaging/pacemaker.service"),
    folder("/usr/lib/systole"),
    program("/usr/lib/systole/miniatured", "miniatured", "miniatured"),
    folder("/usr/lib/sysusers.d"),
    file("/usr/lib/sysusers.d/pacemaker.conf", "packaging/pacemaker.sysusers"),
    folder("/usr/lib/tmpfiles.d"),
    file("/usr/lib/tmpfiles.d/pacemaker.conf", "packaging/pacemaker.tmpfiles"),
    folder("/usr/sbin"),
    program("/usr/sbin/attrd_updater", "pcmk-tools", "pcmk-tools"),
    program("/usr/sbin/cibadmin", "pcmk-tools", "pcmk-tools"),
    program("/usr/sbin/cibsecret", "pcmk-tools", "pcmk-tools"),
    program("/usr/sbin/corosync", "corosync", "corosync"),
    program("/usr/sbin/corosync-cfgtool", "corosync-tools", "corosync-cfgtool"),
    program("/usr/sbin/corosync-cmapctl", "corosync-tools", "corosync-cmapctl"),
    program("/usr/sbin/corosync-cpgtool", "corosync-tools", "corosync-cpgtool"),
    program("/usr/sbin/corosync-keygen", "corosync-tools", "corosync-keygen"),
    program("/usr/sbin/corosync-quorumtool", "corosync-tools", "corosync-quorumtool"),
    program("/usr/sbin/crm_attribute", "pcmk-tools", "pcmk-tools"),
    program("/usr/sbin/crm_diff", "pcmk-tools", "pcmk-tools"),
    program("/usr/sbin/crm_error", "pcmk-tools", "pcmk-tools"),
    program("/usr/sbin/crm_failcount", "pcmk-tools", "pcmk-tools"),
    program("/usr/sbin/crm_master", "pcmk-tools", "pcmk-tools"),
    program("/usr/sbin/crm_node", "pcmk-tools", "pcmk-tools"),
    program("/usr/sbin/crm_mon", "pcmk-tools", "pcmk-tools"),
    script("/usr/sbin/crm_report", "packaging/crm_report"),
    program("/usr/sbin/crm_resource", "pcmk-tools", "pcmk-tools"),
    program("/usr/sbin/crm_rule", "pcmk-tools", "pcmk-tools"),
    program("/usr/sbin/crm_simulate", "pcmk-tools", "pcmk-tools"),
    program("/usr/sbin/crm_shadow", "pcmk-tools", "pcmk-tools"),
    program("/usr/sbin/crm_standby", "pcmk-tools", "pcmk-tools"),
    program("/usr/sbin/crm_ticket", "pcmk-tools", "pcmk-tools"),
    program("/usr/sbin/crm_verify", "pcmk-tools", "pcmk-tools"),
    program("/usr/sbin/crmadmin", "pcmk-tools", "pcmk-tools"),
    script("/usr/sbin/fence_legacy", "agents/fence/fence_legacy"),
    script("/usr/sbin/fence_watchdog", "agents/fence/fence_watchdog"),
    program("/usr/sbin/iso8601", "pcmk-tools", "pcmk-tools"),
    program("/usr/sbin/pacemakerd", "pacemakerd", "pacemakerd"),
    program("/usr/sbin/stonith_admin", "pcmk-tools", "pcmk-tools"),
    program("/usr/sbin/systole-replay", "systole-replay", "systole-replay"),
    folder("/usr/share"),
    folder("/usr/share/man"),
    folder("/usr/share/man/man5"),
    file("/usr/share/man/man5/corosync.conf.5", "packaging/man/corosync.conf.5"),
    folder("/usr/share/man/man8"),
    file("/usr/share/man/man8/attrd_updater.8", "packaging/man/attrd_updater.8"),
    file("/usr/share/man/man8/cibadmin.8", "packaging/man/cibadmin.8"),
    file("/usr/share/man/man8/cibsecret.8", "packaging/man/cibsecret.8"),
    file("/usr/share/man/man8/corosync.8", "packaging/man/corosync.8"),
    file("/usr/share/man/man8/corosync-blackbox.8", "packaging/man/corosync-blackbox.8"),
    file("/usr/share/man/man8/corosync-cfgtool.8", "packaging/man/corosync-cfgtool.8"),
    file("/usr/share/man/man8/corosync-cmapctl.8", "packaging/man/corosync-cmapctl.8"),
    file("/usr/share/man/man8/corosync-cpgtool.8", "packaging/man/corosync-cpgtool.8"),
    file("/usr/share/man/man8/corosync-keygen.8", "packaging/man/corosync-keygen.8"),
    file("/usr/share/man/man8/corosync-quorumtool.8", "packaging/man/corosync-quorumtool.8"),
    file("/usr/share/man/man8/crm_attribute.8", "packaging/man/crm_attribute.8"),
    file("/usr/share/man/man8/crm_diff.8", "packaging/man/crm_diff.8"),
    file("/usr/share/man/man8/crm_failcount.8", "packaging/man/crm_failcount.8"),
    file("/usr/share/man/man8/crm_master.8", "packaging/man/crm_master.8"),
    file("/usr/share/man/man8/crm_mon.8", "packaging/man/crm_mon.8"),
    file("/usr/share/man/man8/crm_report.8", "packaging/man/crm_report.8"),
    file("/usr/share/man/man8/crm_resource.8", "packaging/man/crm_resource.8"),
    file("/usr/share/man/man8/crm_node.8", "packaging/man/crm_node.8"),
    file("/usr/share/man/man8/crm_shadow.8", "packaging/man/crm_shadow.8"),
    file("/usr/share/man/man8/crm_standby.8", "packaging/man/crm_standby.8"),
    file("/usr/share/man/man8/crm_ticket.8", "packaging/man/crm_ticket.8"),
    file("/usr/share/man/man8/crm_verify.8", "packaging/man/crm_verify.8"),
    file("/usr/share/man/man8/crmadmin.8", "packaging/man/crmadmin.8"),
    file("/usr/share/man/man8/pacemakerd.8", "packaging/man/pacemakerd.8"),
    folder("/usr/share/pacemaker"),
    folder("/usr/share/pacemaker/alerts"),
    alert!("alert_file.sh.sample"),
    alert!("alert_smtp.sh.sample"),
    alert!("alert_snmp.sh.sample"),
    folder("/usr/share/pacemaker/api"),
    file("/usr/share/pacemaker/api/api-result.rng", "packaging/api/api-result.rng"),
    // Its name says which version of the language the tools speak.
    file("/usr/share/pacemaker/api/api-result-2.38.rng", "packaging/api/api-result.rng"),
    schema("/usr/share/pacemaker/pacemaker.rng", "pacemaker.rng"),
    schema("/usr/share/pacemaker/pacemaker-1.0.rng", "pacemaker-1.0.rng"),
    schema("/usr/share/pacemaker/pacemaker-1.2.rng", "pacemaker-1.2.rng"),
    schema("/usr/share/pacemaker/pacemaker-1.3.rng", "pacemaker-1.3.rng"),
    schema("/usr/share/pacemaker/pacemaker-2.0.rng", "pacemaker-2.0.rng"),
    schema("/usr/share/pacemaker/pacemaker-2.1.rng", "pacemaker-2.1.rng"),
    schema("/usr/share/pacemaker/pacemaker-2.2.rng", "pacemaker-2.2.rng"),
    schema("/usr/share/pacemaker/pacemaker-2.3.rng", "pacemaker-2.3.rng"),
    schema("/usr/share/pacemaker/pacemaker-2.4.rng", "pacemaker-2.4.rng"),
    schema("/usr/share/pacemaker/pacemaker-2.5.rng", "pacemaker-2.5.rng"),
    schema("/usr/share/pacemaker/pacemaker-2.6.rng", "pacemaker-2.6.rng"),
    schema("/usr/share/pacemaker/pacemaker-2.7.rng", "pacemaker-2.7.rng"),
    schema("/usr/share/pacemaker/pacemaker-2.8.rng", "pacemaker-2.8.rng"),
    schema("/usr/share/pacemaker/pacemaker-2.9.rng", "pacemaker-2.9.rng"),
    schema("/usr/share/pacemaker/pacemaker-2.10.rng", "pacemaker-2.10.rng"),
    schema("/usr/share/pacemaker/pacemaker-3.0.rng", "pacemaker-3.0.rng"),
    schema("/usr/share/pacemaker/pacemaker-3.1.rng", "pacemaker-3.1.rng"),
    schema("/usr/share/pacemaker/pacemaker-3.2.rng", "pacemaker-3.2.rng"),
    schema("/usr/share/pacemaker/pacemaker-3.3.rng", "pacemaker-3.3.rng"),
    schema("/usr/share/pacemaker/pacemaker-3.4.rng", "pacemaker-3.4.rng"),
    schema("/usr/share/pacemaker/pacemaker-3.5.rng", "pacemaker-3.5.rng"),
    schema("/usr/share/pacemaker/pacemaker-3.6.rng", "pacemaker-3.6.rng"),
    schema("/usr/share/pacemaker/pacemaker-3.7.rng", "pacemaker-3.7.rng"),
    schema("/usr/share/pacemaker/pacemaker-3.8.rng", "pacemaker-3.8.rng"),
    schema("/usr/share/pacemaker/pacemaker-3.9.rng", "pacemaker-3.9.rng"),
    schema("/usr/share/pacemaker/pacemaker-3.10.rng", "pacemaker-3.10.rng"),
    schema("/usr/share/pacemaker/versions.rng", "versions.rng"),
    folder("/var"),
    folder("/var/lib"),
    folder("/var/lib/corosync"),
    folder("/var/log"),
    folder("/var/log/corosync"),
];
