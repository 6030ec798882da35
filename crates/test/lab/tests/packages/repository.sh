#!/bin/sh
# Makes DIRECTORY an apt repository, because lab nodes cannot reach a mirror. It gets the given
# packages, and the dependencies that the system in IMAGE lacks.
# usage: repository.sh DIRECTORY IMAGE PACKAGE...
set -eu
mkdir -p "$1"
cd "$1"
status=$2/var/lib/dpkg/status
shift 2
{
    printf '%s\n' "$@"
    apt-get --simulate --no-install-recommends -o Dir::State::status="$status" install "$@" |
        awk '$1 == "Inst" { print $2 }'
} | sort -u | xargs apt-get -qq -o Acquire::Retries=3 -o APT::Sandbox::User=root download
dpkg-scanpackages . >Packages
