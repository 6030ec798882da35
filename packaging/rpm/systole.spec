# `cargo xtask package rpm` builds the programs, puts each package's files into stage/PACKAGE with
# a list in stage/PACKAGE.files, and defines systole_version, systole_stage and systole_daemon_dir.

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
Release: 1%{?dist}
Summary: High-availability cluster stack
License: GPL-3.0-or-later

%description
%{about}

%package admin
Summary: High-availability cluster stack: additional commands

%description admin
%{about}

This package contains the systole and systole-replay commands.

%package corosync
Summary: High-availability cluster stack: membership and quorum
Requires(pre,preun): /usr/bin/pidof, coreutils, systemd
Provides: corosync = 3.1.7
Conflicts: corosync

%description corosync
%{about}

This package contains the corosync daemon and its tools.

%package pacemaker
Summary: High-availability cluster stack: resource manager
Requires: systole-cli = %{version}-%{release}, corosync >= 3, dbus
Requires(pre,preun): /usr/bin/pidof, coreutils, systemd
Recommends: gnutls
Provides: pacemaker = 2.1.9, pcmk-cluster-manager = 2.1.9
Conflicts: pacemaker

%description pacemaker
%{about}

This package contains the resource manager of a cluster node.

%package cli
Summary: High-availability cluster stack: command-line tools
Requires: bzip2, pacemaker-schemas, procps-ng, resource-agents, tar
Recommends: systole-admin
Requires(pre,post): coreutils, systemd
Provides: pacemaker-cli = 2.1.9
Conflicts: pacemaker-cli

%description cli
%{about}

This package contains crm_mon, cibadmin and the other tools, and the
ocf:pacemaker resource agents.

%package schemas
Summary: High-availability cluster stack: CIB schemas
BuildArch: noarch
Provides: pacemaker-schemas = 2.1.9
Conflicts: pacemaker-schemas

%description schemas
%{about}

This package contains the schemas. Leave it out on a node that keeps
pacemaker-libs, which requires the distribution's own pacemaker-schemas.

%package remote
Summary: High-availability cluster stack: remote node
Requires: systole-cli = %{version}-%{release}, dbus, gnutls
Requires(pre,preun): /usr/bin/pidof, coreutils, systemd
Provides: pacemaker-remote = 2.1.9, pcmk-cluster-manager = 2.1.9
Conflicts: pacemaker-remote

%description remote
%{about}

This package contains pacemaker-remoted, which runs resources on a node
outside the membership.

%install
for files in %{systole_stage}/*/; do cp -aT "$files" %{buildroot}; done

%pre corosync
if [ "$1" = 1 ]; then
%require_stopped corosync
%remember_unit corosync.service
fi

%preun corosync
if [ "$1" = 0 ]; then
%require_stopped corosync
fi

%posttrans corosync
%restore_unit corosync.service

%pre pacemaker
if [ "$1" = 1 ]; then
%require_stopped pacemakerd pacemaker-based pacemaker-controld
%remember_unit pacemaker.service
fi

%preun pacemaker
if [ "$1" = 0 ]; then
%require_stopped pacemakerd pacemaker-based pacemaker-controld
# Upstream's CIB manager reads only cib.xml. If it has already replaced this package's program,
# the journal was written to cib.xml when pacemaker.service stopped.
based=%{systole_daemon_dir}/pacemaker-based
if [ -e /var/lib/pacemaker/cib/cib.journal ] && "$based" --help | grep -q -e --settle; then
    "$based" --settle
fi
fi

%posttrans pacemaker
%restore_unit pacemaker.service

%pre cli
if [ "$1" = 1 ]; then
%remember_unit crm_mon.service
fi

%post cli
# The RHEL family uses ID 189, also in the container images of bundles, which read the host's
# authkey. An existing account is kept, and a free ID is chosen if this one is taken.
systemd-sysusers --inline 'g haclient 189' \
    'u hacluster 189:haclient "Cluster resource manager" /var/lib/pacemaker' \
    'u systole-web -:haclient "Cluster status page"'

%posttrans cli
# Erasing the distribution's packages removes those of these directories that are empty.
systemd-tmpfiles --create pacemaker.conf
%restore_unit crm_mon.service

%pre remote
if [ "$1" = 1 ]; then
%require_stopped pacemaker-remoted
%remember_unit pacemaker_remote.service
fi

%preun remote
if [ "$1" = 0 ]; then
%require_stopped pacemaker-remoted
fi

%posttrans remote
%restore_unit pacemaker_remote.service

%files admin -f %{systole_stage}/systole-admin.files
%files corosync -f %{systole_stage}/systole-corosync.files
%files pacemaker -f %{systole_stage}/systole-pacemaker.files
%files cli -f %{systole_stage}/systole-cli.files
%files schemas -f %{systole_stage}/systole-schemas.files
%files remote -f %{systole_stage}/systole-remote.files
