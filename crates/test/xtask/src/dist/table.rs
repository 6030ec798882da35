//! The table of installed files. It is the only place that lists what Systole ships.

use std::sync::LazyLock;

use super::notices;

/// A file or directory of the installation tree.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Entry {
    /// The absolute path after installation.
    pub(crate) path: &'static str,
    pub(crate) mode: u32,
    /// The numeric user and group IDs.
    pub(crate) owner: (u32, u32),
    pub(crate) source: Source,
}

/// Where the content of an entry comes from.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Source {
    Directory,
    /// A program of the workspace, stripped of debug information. Entries with the same program,
    /// owner and mode are hard links to one file. Different programs never share a file, because
    /// the file determines the user, the capabilities and the name in `ps`.
    Program {
        package: &'static str,
        binary: &'static str,
    },
    /// A file of the repository.
    File(&'static str),
    /// A CIB schema file with this name, generated from the schema description.
    Schema(&'static str),
    /// A generated file of licence notices with this name.
    Notice(&'static str),
    /// A man page or a completion script.
    Manual(Document),
}

/// How a part of the manual is generated. The source of a page has the page's file name and is in
/// `packaging/man`. Programs are named by their installed paths.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Document {
    /// A page without a generated list.
    Page,
    /// A page whose line `@OPTIONS@` is replaced with the options in a program's help.
    ProgramPage(Help),
    /// A page whose line `@PARAMETERS@` is replaced with the options in a daemon's metadata.
    ParameterPage { daemon: &'static str },
    /// A page without a source, generated from an agent's metadata.
    AgentPage { agent: &'static str },
    /// A bash completion for the options in a program's help.
    Completion(Help),
}

/// The command that prints all options of a program.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Help {
    pub(crate) program: &'static str,
    pub(crate) flag: &'static str,
}

const fn directory(path: &'static str) -> Entry {
    Entry { path, mode: 0o755, owner: (0, 0), source: Source::Directory }
}

const fn file(path: &'static str, source: &'static str) -> Entry {
    Entry { path, mode: 0o644, owner: (0, 0), source: Source::File(source) }
}

const fn schema(path: &'static str, name: &'static str) -> Entry {
    Entry { path, mode: 0o644, owner: (0, 0), source: Source::Schema(name) }
}

const fn notice(path: &'static str, name: &'static str) -> Entry {
    Entry { path, mode: 0o644, owner: (0, 0), source: Source::Notice(name) }
}

const fn script(path: &'static str, source: &'static str) -> Entry {
    executable(path, Source::File(source))
}

const fn executable(path: &'static str, source: Source) -> Entry {
    Entry { path, mode: 0o755, owner: (0, 0), source }
}

const fn document(path: &'static str, document: Document) -> Entry {
    Entry { path, mode: 0o644, owner: (0, 0), source: Source::Manual(document) }
}

const fn built(package: &'static str, binary: &'static str) -> Source {
    Source::Program { package, binary }
}

/// A man page.
macro_rules! page {
    ($name:expr, $section:literal, $document:expr) => {
        document(concat!("/usr/share/man/man", $section, "/", $name, ".", $section), $document)
    };
}

/// The man page of the options in a daemon's metadata.
macro_rules! parameter_page {
    ($name:literal) => {
        page!($name, 7, Document::ParameterPage { daemon: concat!("/usr/lib/pacemaker/", $name) })
    };
}

/// A program that users run, with its man page and completion. `$flag` prints all its options.
macro_rules! command {
    ($directory:literal, $name:literal, $flag:literal, $source:expr) => {{
        let help = Help { program: concat!($directory, "/", $name), flag: $flag };
        let completion = concat!("/usr/share/bash-completion/completions/", $name);
        [
            executable(help.program, $source),
            page!($name, 8, Document::ProgramPage(help)),
            document(completion, Document::Completion(help)),
        ]
    }};
}

macro_rules! pacemaker_tool {
    ($name:literal, $flag:literal) => {
        command!("/usr/sbin", $name, $flag, built("pcmk-tools", "pcmk-tools"))
    };
}

macro_rules! corosync_tool {
    ($directory:literal, $name:literal) => {
        command!($directory, $name, "-h", built("corosync-tools", $name))
    };
}

/// A daemon outside the search path, with its man page.
macro_rules! daemon {
    ($package:literal, $directory:literal, $name:literal) => {{
        let help = Help { program: concat!($directory, "/", $name), flag: "--help" };
        [
            executable(help.program, built($package, $name)),
            page!($name, 8, Document::ProgramPage(help)),
        ]
    }};
}

/// An agent of `ocf:pacemaker`, with its man page.
macro_rules! agent {
    ($name:literal) => {{
        let agent = concat!("/usr/lib/ocf/resource.d/pacemaker/", $name);
        [
            script(agent, concat!("agents/ocf/pacemaker/", $name)),
            page!(concat!("ocf_pacemaker_", $name), 7, Document::AgentPage { agent }),
        ]
    }};
}

/// A sample of an alert agent.
macro_rules! alert {
    ($name:literal) => {
        script(concat!("/usr/share/pacemaker/alerts/", $name), concat!("agents/alerts/", $name))
    };
}

/// All entries, sorted by path so that a directory precedes its contents.
pub(crate) static TABLE: LazyLock<Vec<Entry>> = LazyLock::new(|| {
    let mut table =
        [FILES, COMMANDS.as_flattened(), DAEMONS.as_flattened(), AGENTS.as_flattened()].concat();
    table.sort_by_key(|entry| entry.path);
    table
});

const REMOTED: Source = built("pacemaker-remoted", "pacemaker-remoted");

const COMMANDS: &[[Entry; 3]] = &[
    pacemaker_tool!("attrd_updater", "--help-all"),
    pacemaker_tool!("cibadmin", "--help"),
    pacemaker_tool!("cibsecret", "--help"),
    command!("/usr/sbin", "corosync", "-h", built("corosync", "corosync")),
    corosync_tool!("/usr/bin", "corosync-blackbox"),
    corosync_tool!("/usr/sbin", "corosync-cfgtool"),
    corosync_tool!("/usr/sbin", "corosync-cmapctl"),
    corosync_tool!("/usr/sbin", "corosync-cpgtool"),
    corosync_tool!("/usr/sbin", "corosync-keygen"),
    corosync_tool!("/usr/sbin", "corosync-quorumtool"),
    pacemaker_tool!("crm_attribute", "--help-all"),
    pacemaker_tool!("crm_diff", "--help-all"),
    pacemaker_tool!("crm_error", "--help-all"),
    pacemaker_tool!("crm_failcount", "--help"),
    pacemaker_tool!("crm_master", "--help"),
    pacemaker_tool!("crm_mon", "--help-all"),
    pacemaker_tool!("crm_node", "--help-all"),
    command!("/usr/sbin", "crm_report", "--help", Source::File("packaging/crm_report")),
    pacemaker_tool!("crm_resource", "--help-all"),
    pacemaker_tool!("crm_rule", "--help-all"),
    pacemaker_tool!("crm_shadow", "--help"),
    pacemaker_tool!("crm_simulate", "--help-all"),
    pacemaker_tool!("crm_standby", "--help"),
    pacemaker_tool!("crm_ticket", "--help-all"),
    pacemaker_tool!("crm_verify", "--help-all"),
    pacemaker_tool!("crmadmin", "--help-all"),
    command!("/usr/sbin", "fence_legacy", "--help", Source::File("agents/fence/fence_legacy")),
    command!("/usr/sbin", "fence_watchdog", "--help", Source::File("agents/fence/fence_watchdog")),
    pacemaker_tool!("iso8601", "--help-all"),
    command!("/usr/sbin", "pacemaker-remoted", "--help", REMOTED),
    // The name before Pacemaker 2.0, which bundles and container images still use.
    command!("/usr/sbin", "pacemaker_remoted", "--help", REMOTED),
    command!("/usr/sbin", "pacemakerd", "--help-all", built("pacemaker-daemons", "pacemakerd")),
    pacemaker_tool!("stonith_admin", "--help-all"),
    command!("/usr/sbin", "systole", "--help", built("systole", "systole")),
    command!("/usr/sbin", "systole-replay", "--help", built("systole-replay", "systole-replay")),
];

const DAEMONS: &[[Entry; 2]] = &[
    daemon!("pacemaker-daemons", "/usr/lib/pacemaker", "pacemaker-attrd"),
    daemon!("pacemaker-daemons", "/usr/lib/pacemaker", "pacemaker-based"),
    daemon!("pacemaker-daemons", "/usr/lib/pacemaker", "pacemaker-controld"),
    daemon!("pacemaker-daemons", "/usr/lib/pacemaker", "pacemaker-execd"),
    daemon!("pacemaker-daemons", "/usr/lib/pacemaker", "pacemaker-fenced"),
    daemon!("pacemaker-daemons", "/usr/lib/pacemaker", "pacemaker-schedulerd"),
    daemon!("miniatured", "/usr/lib/systole", "miniatured"),
];

const AGENTS: &[[Entry; 2]] = &[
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
];

/// The directories, and the files that do not belong to a single program.
const FILES: &[Entry] = &[
    directory("/etc"),
    directory("/etc/corosync"),
    file("/etc/corosync/corosync.conf.example", "packaging/corosync.conf.example"),
    directory("/etc/corosync/uidgid.d"),
    directory("/etc/default"),
    file("/etc/default/corosync", "systemd/corosync.default"),
    file("/etc/default/crm_mon", "systemd/crm_mon.default"),
    file("/etc/default/pacemaker", "systemd/pacemaker.default"),
    directory("/etc/init.d"),
    script("/etc/init.d/corosync", "systemd/corosync.init"),
    script("/etc/init.d/pacemaker", "systemd/pacemaker.init"),
    script("/etc/init.d/pacemaker_remote", "systemd/pacemaker_remote.init"),
    directory("/etc/logrotate.d"),
    file("/etc/logrotate.d/corosync", "packaging/corosync.logrotate"),
    file("/etc/logrotate.d/pacemaker", "packaging/pacemaker.logrotate"),
    directory("/usr"),
    directory("/usr/bin"),
    directory("/usr/lib"),
    directory("/usr/lib/ocf"),
    directory("/usr/lib/ocf/resource.d"),
    directory("/usr/lib/ocf/resource.d/pacemaker"),
    file("/usr/lib/ocf/resource.d/pacemaker/.functions", "agents/ocf/pacemaker/.functions"),
    directory("/usr/lib/pacemaker"),
    directory("/usr/lib/systemd"),
    directory("/usr/lib/systemd/system"),
    file("/usr/lib/systemd/system/corosync.service", "systemd/corosync.service"),
    file("/usr/lib/systemd/system/crm_mon.service", "systemd/crm_mon.service"),
    file("/usr/lib/systemd/system/pacemaker.service", "systemd/pacemaker.service"),
    file("/usr/lib/systemd/system/pacemaker_remote.service", "systemd/pacemaker_remote.service"),
    file("/usr/lib/systemd/system/systole-web.service", "systemd/systole-web.service"),
    directory("/usr/lib/systemd/system-preset"),
    file("/usr/lib/systemd/system-preset/90-systole-web.preset", "systemd/systole-web.preset"),
    directory("/usr/lib/systole"),
    directory("/usr/lib/sysusers.d"),
    file("/usr/lib/sysusers.d/pacemaker.conf", "systemd/pacemaker.sysusers"),
    directory("/usr/lib/tmpfiles.d"),
    file("/usr/lib/tmpfiles.d/pacemaker.conf", "systemd/pacemaker.tmpfiles"),
    directory("/usr/sbin"),
    directory("/usr/share"),
    directory("/usr/share/bash-completion"),
    directory("/usr/share/bash-completion/completions"),
    directory("/usr/share/man"),
    directory("/usr/share/man/man5"),
    page!("corosync.conf", 5, Document::Page),
    page!("corosync.default", 5, Document::Page),
    page!("pacemaker.default", 5, Document::Page),
    page!("votequorum", 5, Document::Page),
    directory("/usr/share/man/man7"),
    page!("cmap_keys", 7, Document::Page),
    page!("pacemaker-alerts", 7, Document::Page),
    parameter_page!("pacemaker-based"),
    parameter_page!("pacemaker-controld"),
    parameter_page!("pacemaker-fenced"),
    parameter_page!("pacemaker-schedulerd"),
    directory("/usr/share/man/man8"),
    directory("/usr/share/pacemaker"),
    directory("/usr/share/pacemaker/alerts"),
    alert!("alert_file.sh.sample"),
    alert!("alert_smtp.sh.sample"),
    alert!("alert_snmp.sh.sample"),
    directory("/usr/share/pacemaker/api"),
    file("/usr/share/pacemaker/api/api-result.rng", "packaging/api/api-result.rng"),
    // The file name gives the API version that the tools implement.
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
    directory("/usr/share/snmp"),
    directory("/usr/share/snmp/mibs"),
    file("/usr/share/snmp/mibs/PCMK-MIB.txt", "packaging/PCMK-MIB.txt"),
    // Packages and `systole install` move these to /usr/share/pacemaker. The tree keeps them
    // separate, because a copy of it must not overwrite upstream's complete stylesheets.
    directory("/usr/share/systole"),
    // Only a layout for Pacemaker 3 moves this. Pacemaker 2's libraries would require it of a CIB.
    schema("/usr/share/systole/pacemaker-4.0.rng", "pacemaker-4.0.rng"),
    file("/usr/share/systole/systole-alerts.yml", "packaging/prometheus/systole-alerts.yml"),
    file("/usr/share/systole/systole-grafana.json", "packaging/prometheus/systole-grafana.json"),
    file("/usr/share/systole/systole.cil", "packaging/selinux/systole.cil"),
    file("/usr/share/systole/upgrade-1.3.xsl", "packaging/upgrade.xsl"),
    file("/usr/share/systole/upgrade-2.10.xsl", "packaging/upgrade.xsl"),
    file("/usr/share/systole/upgrade-3.10-0.xsl", "packaging/upgrade-3.10.xsl"),
    directory(notices::DIRECTORY),
    file("/usr/share/systole/licenses/COPYING", "COPYING"),
    file("/usr/share/systole/licenses/GPL-3", "packaging/GPL-3"),
    notice("/usr/share/systole/licenses/rust-crates.txt", notices::CRATES),
    notice("/usr/share/systole/licenses/rust-std.html", notices::STANDARD_LIBRARY),
    directory("/var"),
    directory("/var/lib"),
    directory("/var/lib/corosync"),
    directory("/var/log"),
    directory("/var/log/corosync"),
];
