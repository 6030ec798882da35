#!/bin/sh
# Packs this machine's rpm with its libraries into ARCHIVE, for nodes of the same Debian release.
# usage: rpm-program.sh ARCHIVE
set -eu
libraries=$(ldd /usr/bin/rpm | awk '$3 ~ /^\// { sub(/^\/lib/, "/usr/lib", $3); print $3 }')
# shellcheck disable=SC2086  # The paths contain no spaces.
tar --create --dereference --absolute-names --file "$1" /usr/bin/rpm /usr/lib/rpm $libraries
