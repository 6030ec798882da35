# shellcheck shell=sh
# The functions of the maintainer scripts and of the hooks.

# Fails if a cluster daemon runs on this node. $1 says what is refused.
require_stopped() {
    for daemon in pacemaker-remoted pacemakerd pacemaker-based pacemaker-fenced pacemaker-execd \
        pacemaker-attrd pacemaker-schedulerd pacemaker-controld corosync; do
        units="the units pacemaker and corosync"
        [ "$daemon" != pacemaker-remoted ] || units="the unit pacemaker_remote"
        # pidof also finds the daemons of containers, which do not use this node's files.
        for pid in $(pidof "$daemon"); do
            [ "$(readlink "/proc/$pid/ns/pid")" = "$(readlink /proc/self/ns/pid)" ] || continue
            echo "systole: cannot $1 while $daemon is running (pid $pid)." >&2
            echo "systole: Put this node in standby, stop $units, and try again." >&2
            exit 1
        done
    done
}

# Prints the selection and the status of each of the given packages that dpkg knows.
debian_states() {
    dpkg-query -W -f '${db:Status-Want} ${db:Status-Status}\n' "$@" 2>/dev/null || true
}

# Prints the Debian packages that this package replaces.
replaced_packages() {
    case $DPKG_MAINTSCRIPT_PACKAGE in
    systole-corosync) echo corosync ;;
    systole-pacemaker) echo pacemaker ;;
    systole-remote) echo pacemaker-remote ;;
    systole-cli) echo pacemaker-common pacemaker-cli-utils ;;
    esac
}

# Prints the configuration files that this package inherits from them, except corosync.conf.
inherited_files() {
    case $DPKG_MAINTSCRIPT_PACKAGE in
    systole-corosync) echo /etc/default/corosync /etc/logrotate.d/corosync ;;
    systole-cli) echo /etc/default/pacemaker /etc/default/crm_mon /etc/logrotate.d/pacemaker ;;
    esac
}

# Makes a purge of the replaced packages harmless. Their postrm scripts would delete the CIB,
# the authkey and the ring IDs and disable the units, and dpkg would delete their configuration
# files unless these are diverted. Installing the packages again restores the scripts.
guard_against_purge() {
    for package in $(replaced_packages); do
        script=$(dpkg-query --control-path "$package" postrm 2>/dev/null) || continue
        [ -z "$script" ] || rm -f "$script"
    done
    for file in $(inherited_files); do
        dpkg-divert --quiet --package "$DPKG_MAINTSCRIPT_PACKAGE" --no-rename \
            --divert "$file.debian" --add "$file"
    done
}

# A diversion hides a file from "dpkg --verify corosync", and some automation destroys the cluster
# unless that command lists corosync.conf. dpkg-hook therefore diverts this file only during a purge.
divert_corosync_conf() {
    dpkg-divert --quiet --package systole-corosync --no-rename \
        --divert /etc/corosync/corosync.conf.debian "$1" /etc/corosync/corosync.conf
}

release_corosync_conf() {
    if [ "$(dpkg-divert --listpackage /etc/corosync/corosync.conf)" = systole-corosync ]; then
        divert_corosync_conf --remove
    fi
}

release_inherited_files() {
    [ "$DPKG_MAINTSCRIPT_PACKAGE" != systole-corosync ] || release_corosync_conf
    for file in $(inherited_files); do
        dpkg-divert --quiet --package "$DPKG_MAINTSCRIPT_PACKAGE" --no-rename \
            --divert "$file.debian" --remove "$file"
    done
}

# Copies the missing configuration files from their templates, and records their checksums. They
# are not conffiles, so that dpkg never asks about a file of a configured cluster.
copy_templates() {
    record=/var/lib/systole/$DPKG_MAINTSCRIPT_PACKAGE.md5sums
    # An upgrade does not restore a file that the administrator has deleted.
    [ ! -e "$record" ] || return 0
    install -d /var/lib/systole
    touch "$record.new"
    for file in $(inherited_files); do
        template=/usr/share/systole$file
        if [ -e "$template" ] && [ ! -e "$file" ]; then
            install -D -m 644 "$template" "$file.dpkg-new"
            mv "$file.dpkg-new" "$file"
            md5sum "$file" >>"$record.new"
        fi
    done
    mv "$record.new" "$record"
}

# Deletes the copies that are unchanged. dpkg would ask about each when it installs Debian's.
remove_unchanged_copies() {
    record=/var/lib/systole/$DPKG_MAINTSCRIPT_PACKAGE.md5sums
    [ -e "$record" ] || return 0
    while read -r checksum file; do
        if [ -f "$file" ] && [ "$(md5sum <"$file")" = "$checksum  -" ]; then
            rm "$file"
        fi
    done <"$record"
    rm "$record"
    rmdir --ignore-fail-on-non-empty /var/lib/systole
}

# pacemaker-common's postrm would have removed these overrides. If they stay and the user
# hacluster is deleted, dpkg refuses to install or remove any package.
remove_stat_overrides() {
    case $(debian_states pacemaker-common) in
    "" | *" not-installed" | *" config-files") ;;
    *) return 0 ;;
    esac
    for directory in /var/lib/pacemaker/blackbox /var/lib/pacemaker/cib /var/lib/pacemaker/cores \
        /var/lib/pacemaker/pengine /var/log/pacemaker /var/log/pacemaker/bundles; do
        if dpkg-statoverride --list "$directory" >/dev/null; then
            dpkg-statoverride --remove "$directory"
        fi
    done
}

is_systole_version() {
    case $1 in
    *+systole*) return 0 ;;
    *) return 1 ;;
    esac
}

# Debian's CIB manager reads only cib.xml, so it would lose changes that are in the journal.
settle_cib() {
    if [ -e /var/lib/pacemaker/cib/cib.journal ]; then
        /usr/lib/pacemaker/pacemaker-based --settle
    fi
}

create_users_and_directories() {
    systemd-sysusers pacemaker.conf
    systemd-tmpfiles --create pacemaker.conf
}

reload_units() {
    if [ -d /run/systemd/system ]; then
        systemctl --system daemon-reload >/dev/null || true
    fi
}
