# `cargo xtask package rpm` builds the programs, puts each package's files into stage/PACKAGE with
# a list in stage/PACKAGE.files, and defines these macros:
#   systole_version, systole_stage, systole_daemon_dir
#   systole_dist                the layout's distribution: el8, el9, el10 or suse
#   systole_pacemaker_version   the version of Pacemaker that the programs report
#   systole_native              1 for packages under the distribution's names, 0 for systole-*

%global corosync_version 3.1.7

%if "%{systole_dist}" == "suse"
%global hacluster_id 90
%global dbus_package dbus-1
%global procps_package procps
%else
%global hacluster_id 189
%global dbus_package dbus
%global procps_package procps-ng
%endif

# `identity NAME VERSION` gives the tags by which a package takes the place of NAME.
%if %{systole_native}
%global corosync_name corosync
%global pacemaker_name pacemaker
%global cli_name pacemaker-cli
%global remote_name pacemaker-remote
# With the epoch, no update of the distribution's package is newer than this one.
%global cli_version 1:%{systole_pacemaker_version}-%{systole_version}.systole.%{systole_dist}
%define identity() Epoch: 1\
Version: %2\
Release: %{systole_version}.systole.%{systole_dist}
%else
%global corosync_name systole-corosync
%global pacemaker_name systole-pacemaker
%global cli_name systole-cli
%global remote_name systole-remote
%global cli_version %{systole_version}-1.%{systole_dist}
%define identity() Provides: %1 = %2\
Conflicts: %1
%endif

# The programs have no debug information. Their symbol tables stay, for backtraces.
%global debug_package %{nil}
%global __os_install_post %{nil}
%global _build_id_links none

%global about Systole installs in place of Corosync and Pacemaker, and uses the same files,\
commands and network protocols.

# Fails if one of the named daemons runs on this node, outside a container.
%define require_stopped() \
for daemon in %*; do \
    for pid in $(pidof "$daemon"); do \
        [ "$(readlink "/proc/$pid/ns/pid")" = "$(readlink /proc/self/ns/pid)" ] || continue \
        echo "systole: $daemon is running (pid $pid). Put this node in standby, stop the cluster on it, and try again." >&2 \
        exit 1 \
    done \
done \
%{nil}

# rpm skips only the package whose script fails. To leave no mixture behind, every package refuses
# the switch while any of these daemons runs.
%global all_daemons corosync pacemakerd pacemaker-based pacemaker-controld pacemaker-remoted

# Fails if a running node is upgraded from the distribution's package, which would restart its
# service. Only Systole's packages have this directory.
%define refuse_live_switch() \
if [ "$1" != 1 ] && [ ! -d /usr/share/licenses/systole-%1 ]; then \
%{require_stopped %{all_daemons}} \
fi \
%{nil}

%define warn_if_running() \
for pid in $(pidof %1); do \
    [ "$(readlink "/proc/$pid/ns/pid")" = "$(readlink /proc/self/ns/pid)" ] || continue \
    echo "systole: %1 is still running (pid $pid). Put this node in standby and restart the cluster on it." >&2 \
    exit 0 \
done \
%{nil}

# Upstream's CIB manager reads only cib.xml. If it has already replaced this package's program,
# the journal was written to cib.xml when pacemaker.service stopped.
%define settle_cib() \
based=%{systole_daemon_dir}/pacemaker-based \
if [ -e /var/lib/pacemaker/cib/cib.journal ] && "$based" --help | grep -q -e --settle; then \
    "$based" --settle \
fi \
%{nil}

# The distribution's package disables its unit when it is erased, which happens after this
# package is installed. These two macros carry the unit's state over the transaction.
%define remember_unit() \
if systemctl --quiet is-enabled %1 2>/dev/null; then touch /run/systole-enable-%1; fi \
%{nil}
%define restore_unit() \
if [ -d /run/systemd/system ]; then systemctl daemon-reload || :; fi \
if [ -e /run/systole-enable-%1 ]; then systemctl --quiet enable %1 && rm /run/systole-enable-%1; fi \
%{nil}

Name: systole
Version: %{systole_version}
Release: 1.%{systole_dist}
Summary: High-availability cluster stack
License: GPL-3.0-or-later

%description
%{about}

%package admin
Summary: High-availability cluster stack: additional commands

%description admin
%{about}

This package contains the systole and systole-replay commands.

%package -n %{corosync_name}
Summary: High-availability cluster stack: membership and quorum
Requires(pre,preun): /usr/bin/pidof, coreutils, systemd
%{identity corosync %{corosync_version}}

%description -n %{corosync_name}
%{about}

This package contains the corosync daemon and its tools.

%package -n %{pacemaker_name}
Summary: High-availability cluster stack: resource manager
Requires: %{cli_name} = %{cli_version}, corosync >= 3, %{dbus_package}
Requires(pre,preun): /usr/bin/pidof, coreutils, systemd
Recommends: gnutls
Provides: pcmk-cluster-manager = %{systole_pacemaker_version}, pacemaker-ticket-support = 2.0
%{identity pacemaker %{systole_pacemaker_version}}

%description -n %{pacemaker_name}
%{about}

This package contains the resource manager of a cluster node.

%package -n %{cli_name}
Summary: High-availability cluster stack: command-line tools
Requires: bzip2, pacemaker-schemas, %{procps_package}, resource-agents, tar
# crm_report masks secrets with the systole command.
Requires: systole-admin
Requires(pre,post): /usr/bin/pidof, /usr/sbin/useradd, coreutils, systemd
%{identity pacemaker-cli %{systole_pacemaker_version}}

%description -n %{cli_name}
%{about}

This package contains crm_mon, cibadmin and the other tools, and the
ocf:pacemaker resource agents.

%package schemas
Summary: High-availability cluster stack: CIB schemas
BuildArch: noarch
Provides: pacemaker-schemas = %{systole_pacemaker_version}
Conflicts: pacemaker-schemas

%description schemas
%{about}

This package contains the schemas. Leave it out on a node that keeps
pacemaker-libs, which requires the distribution's own pacemaker-schemas.

%package -n %{remote_name}
Summary: High-availability cluster stack: remote node
Requires: %{cli_name} = %{cli_version}, %{dbus_package}, gnutls
Requires(pre,preun): /usr/bin/pidof, coreutils, systemd
Provides: pcmk-cluster-manager = %{systole_pacemaker_version}
%{identity pacemaker-remote %{systole_pacemaker_version}}

%description -n %{remote_name}
%{about}

This package contains pacemaker-remoted, which runs resources on a node
outside the membership.

%install
for files in %{systole_stage}/*/; do cp -aT "$files" %{buildroot}; done

%pre -n %{corosync_name}
%refuse_live_switch corosync
if [ "$1" = 1 ]; then
%require_stopped corosync
%remember_unit corosync.service
fi

%preun -n %{corosync_name}
if [ "$1" = 0 ]; then
%require_stopped corosync
fi

%posttrans -n %{corosync_name}
%restore_unit corosync.service

%pre -n %{pacemaker_name}
%refuse_live_switch pacemaker
if [ "$1" = 1 ]; then
%require_stopped pacemakerd pacemaker-based pacemaker-controld
%remember_unit pacemaker.service
fi

%preun -n %{pacemaker_name}
if [ "$1" = 0 ]; then
%require_stopped pacemakerd pacemaker-based pacemaker-controld
%settle_cib
fi

%posttrans -n %{pacemaker_name}
%restore_unit pacemaker.service

%pre -n %{cli_name}
%refuse_live_switch cli
if [ "$1" = 1 ]; then
%remember_unit crm_mon.service
fi

%post -n %{cli_name}
# The distribution uses a fixed ID, also in the container images of bundles, which read the host's
# authkey. An existing account is kept, and a free ID is chosen if this one is taken.
id=%{hacluster_id}
getent group haclient >/dev/null || groupadd -r -g $id haclient || groupadd -r haclient
set -- -r -g haclient -s /sbin/nologin -d /var/lib/pacemaker -c "Cluster resource manager" hacluster
getent passwd hacluster >/dev/null || useradd -u $id "$@" || useradd "$@"
getent passwd systole-web >/dev/null ||
    useradd -r -g haclient -s /sbin/nologin -d / -c "Cluster status page" systole-web

%posttrans -n %{cli_name}
# Erasing the distribution's packages removes those of these directories that are empty.
systemd-tmpfiles --create pacemaker.conf
%restore_unit crm_mon.service

%pre -n %{remote_name}
%refuse_live_switch remote
if [ "$1" = 1 ]; then
%require_stopped pacemaker-remoted
%remember_unit pacemaker_remote.service
fi

%preun -n %{remote_name}
if [ "$1" = 0 ]; then
%require_stopped pacemaker-remoted
fi

%posttrans -n %{remote_name}
%restore_unit pacemaker_remote.service

%if %{systole_native}
# These run before a downgrade installs the distribution's package. rpm ignores their exit status,
# so they cannot refuse it.
%triggerprein -n corosync -- corosync < 1:0
%warn_if_running corosync

%triggerprein -n pacemaker -- pacemaker < 1:0
%warn_if_running pacemaker-based
%settle_cib

%triggerprein -n pacemaker-remote -- pacemaker-remote < 1:0
%warn_if_running pacemaker-remoted
%endif

%files admin -f %{systole_stage}/systole-admin.files
%files -n %{corosync_name} -f %{systole_stage}/systole-corosync.files
%files -n %{pacemaker_name} -f %{systole_stage}/systole-pacemaker.files
%files -n %{cli_name} -f %{systole_stage}/systole-cli.files
%files schemas -f %{systole_stage}/systole-schemas.files
%files -n %{remote_name} -f %{systole_stage}/systole-remote.files
