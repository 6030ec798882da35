#!/bin/sh
# Refuses to install or remove cluster packages while "systole install" is in effect. Upgrades are
# harmless, because their files are diverted. See apt.conf(5) for the format of the input.
set -e

# apt's configuration precedes the first empty line.
sed '1,/^$/d' | while read -r package old_version _ _ action; do
    case $package in
    corosync | pacemaker | pacemaker-common | pacemaker-cli-utils) ;;
    pacemaker-remote | pacemaker-resource-agents | systole-*) ;;
    *) continue ;;
    esac
    case $old_version:$action in
    *':**CONFIGURE**') continue ;;
    *':**REMOVE**') problem="Removing $package can delete the cluster's configuration and keys" ;;
    -:*) problem="Installing $package would overwrite Systole's files" ;;
    *) continue ;;
    esac
    echo "systole: $problem, because Systole was installed with \"systole install\"." >&2
    echo "Stop the cluster on this node, run \"systole uninstall\", and try again." >&2
    exit 1
done
