#!/bin/sh
# Packs this node's pacemaker-remoted, tools and agents into the root of a container.
# usage: image.sh ARCHIVE
set -eu
root=$(mktemp -d)
cd "$root"
mkdir -p usr/bin usr/sbin usr/lib usr/lib64 etc/pacemaker proc root run/resource-agents run/crm \
    tmp var/log var/lib/pacemaker/cores
ln -s usr/bin usr/sbin usr/lib usr/lib64 .
ln -s ../run var/run

# Systole loads GnuTLS at run time, so ldd does not list it.
gnutls=$(ldconfig -p | sed -n 's,.*libgnutls\.so\.30 .* => ,,p' | head -n 1)
programs=$(which pacemaker-remoted crm_attribute crm_node sh bash awk basename cat cut date dirname \
    env expr grep id mkdir printenv rm sed sleep socat touch tr true uname)
for file in $gnutls $programs; do
    echo "$file"
    ldd "$file" | grep -o '/[^ ]*'
done | sed 's,^/lib,/usr/lib,' | sort -u | xargs cp --dereference --parents -t .
cp -r --dereference --parents -t . /etc/passwd /etc/group /usr/share/pacemaker /usr/lib/ocf/lib \
    /usr/lib/ocf/resource.d/pacemaker /usr/lib/ocf/resource.d/heartbeat/.ocf-*
if [ -d /etc/gnutls ]; then
    cp -r --dereference --parents -t . /etc/gnutls
fi
tar -cf "$1" .
