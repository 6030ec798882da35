#!/bin/sh
# Reads a repository with dnf in an empty root, with both signature checks on. dnf cannot install
# the packages there, because their dependencies are missing, so rpm checks their signatures.
# usage: dnf-repository.sh REPOSITORY
set -eu
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
cp -R "$1" "$work/repository"
mkdir "$work/repos"
cat >"$work/repos/systole.repo" <<END
[systole]
name=Systole
baseurl=file://$work/repository
gpgkey=file://$work/repository/systole.asc
repo_gpgcheck=1
gpgcheck=1
skip_if_unavailable=0
enabled=0
END
list() {
    dnf --quiet --assumeyes --installroot "$work/$1" --releasever 9 \
        --setopt reposdir="$work/repos" --enablerepo systole repoquery --queryformat '%{name}'
}

list intact | grep 'corosync$'
rpmkeys --dbpath "$work/keys" --import "$work/repository/systole.asc"
for package in "$work"/repository/pool/*.rpm; do
    rpmkeys --dbpath "$work/keys" --checksig "$package" | grep ' signatures OK$'
done

echo >>"$work/repository/repodata/repomd.xml"
list changed 2>&1 | grep 'Bad GPG signature'
