#!/bin/sh
# Runs inside a node, and replaces its cluster stack with the packages in DIRECTORY.
# usage: install.sh LAB_PROGRAM DIRECTORY [AGENT...]
set -eu
lab=$1
directory=$2
shift 2
DEBIAN_FRONTEND=noninteractive apt-get install -y -q --no-install-recommends \
    -o APT::Sandbox::User=root -o Dpkg::Options::=--force-confold "$directory"/*.deb
# The packages overwrite the lab's wrappers around their agents.
"$lab" __guest wrap "$@"
