#!/bin/bash
# dnf.sh DIR
# Switches a node to the RPM packages of the layout rhel9 in DIR and back, with dnf. Stubs stand in
# for the distribution's packages. They have the dependencies and scripts of upstream's specs.
# shellcheck source=crates/test/lab/tests/packages/private-node.sh
. "$(dirname "$0")/private-node.sh"
rpms=$1
stack=(corosync pacemaker pacemaker-cli)

# stub REPOSITORY NAME VERSION TAGS [FILE]...
stub() {
    local repository=$1 name=$2 version=$3 tags=$4 file
    shift 4
    {
        printf 'Name: %s\nVersion: %s\nRelease: 1\nSummary: stub\nLicense: none\n' "$name" "$version"
        printf '%b\n%%description\n%%install\n' "$tags"
        for file; do echo "echo '# $name' | install -D /dev/stdin %{buildroot}$file"; done
        echo '%postun'
        echo "[ \$1 = 0 ] || ! pidof corosync || touch /run/restarted"
        echo '%files'
        for file; do
            if [[ $file = /etc/* ]]; then echo "%config(noreplace) $file"; else echo "$file"; fi
        done
    } >stub.spec
    rpmbuild --quiet -bb --define "_rpmdir $PWD/$repository" stub.spec
}

# release PACEMAKER COROSYNC: adds these versions to the distribution's repository.
release() {
    stub distribution corosynclib "$2" ''
    stub distribution corosync "$2" "Requires: corosynclib = $2" /usr/sbin/corosync /etc/sysconfig/corosync
    stub distribution pacemaker-schemas "$1" ''
    stub distribution pacemaker-libs "$1" "Requires: pacemaker-schemas = $1"
    stub distribution pacemaker-cli "$1" "Requires: pacemaker-libs = $1" /usr/sbin/crm_mon
    stub distribution pacemaker "$1" "Requires: pacemaker-cli = $1, pacemaker-libs = $1, corosync" \
        /usr/sbin/pacemakerd /usr/libexec/pacemaker/pacemaker-based /etc/sysconfig/pacemaker \
        /usr/lib/ocf/resource.d/pacemaker/remote
    createrepo_c --quiet distribution
}

run_dnf() { dnf --assumeyes --releasever=9 --refresh "$@" 2>&1; }
succeeds() { output=$(run_dnf "$@") || fail "dnf $*: $output"; }
versions() { rpm --query --queryformat '%{epochnum}:%{version} ' "${stack[@]}"; }
state() { md5sum /etc/sysconfig/{corosync,pacemaker} /etc/corosync/corosync.conf; }

# Nothing changes, and the daemons keep running.
is_refused() {
    local before
    before=$(versions; pidof corosync)
    if output=$(run_dnf "$@"); then fail "dnf $* was not refused: $output"; fi
    assert_has "$output" 'Put this node in standby'
    assert_equal "$(versions; pidof corosync)" "$before"
    test ! -e /run/restarted
}

assert_is_distributions() {
    assert_equal "$(versions)" "$1"
    assert_equal "$(cat /usr/sbin/{corosync,pacemakerd,crm_mon})" "$(printf '# %s\n' "${stack[@]}")"
    assert_equal "$(state)" "$edited"
    rpm --query --quiet pcs sbd
}

assert_is_systole() {
    assert_equal "$({ corosync -v; pacemakerd --version; } | grep -c Systole)" 2
    assert_equal "$(state)" "$edited"
    rpm --query --quiet pcs sbd pacemaker-libs pacemaker-schemas systole-admin
}

rm -rf /usr/lib/pacemaker /etc/yum.repos.d /etc/sysconfig
userdel hacluster
groupdel haclient
mkdir /etc/yum.repos.d
cp -r "$rpms/native" systole
createrepo_c --quiet systole
printf '[%s]\nname=stub\nbaseurl=file://%s\ngpgcheck=0\nenabled=%s\n' \
    distribution "$PWD/distribution" 1 systole "$PWD/systole" 0 >/etc/yum.repos.d/test.repo
libraries=$(rpm --query --requires --package systole/*.rpm | grep -E '^(lib|ld-|rtld)' | sort -u | xargs)
stub distribution system 1 "Provides: $libraries /bin/sh /bin/bash /usr/bin/pidof /usr/sbin/useradd
Provides: /usr/bin/perl /usr/bin/python3 bzip2 coreutils dbus gnutls procps-ng resource-agents systemd tar"
stub distribution pcs 0.11 'Requires: pacemaker >= 2.1.0, pacemaker-cli >= 2.1.0, corosync >= 3.0'
stub distribution sbd 1.5 'Requires: pacemaker-libs, corosynclib'
release 2.1.9 3.1.8
succeeds install system pcs sbd "${stack[@]}"
write_corosync_conf
echo '# edited' | tee -a /etc/sysconfig/corosync >>/etc/sysconfig/pacemaker
edited=$(state)

echo "An update does not switch, and a running node refuses the switch."
succeeds upgrade
assert_is_distributions '0:3.1.8 0:2.1.9 0:2.1.9 '
cp /usr/bin/sleep corosync
./corosync 600 &
is_refused --enablerepo=systole upgrade "${stack[@]}"
kill $!
wait_for is_stopped corosync

echo "The switch is an upgrade."
succeeds --enablerepo=systole upgrade "${stack[@]}"
assert_equal "$(versions)" '1:3.1.7 1:2.1.9 1:2.1.9 '
assert_is_systole
assert_equal "$(id -u hacluster):$(id -g hacluster)" 189:189
assert_has "$(rpm --verify corosync || true)" ' c /etc/sysconfig/corosync'
start_cluster
add_dummy web

echo "A newer version of the distribution does not switch back."
release 2.1.10 3.1.9
pids=$(pidof corosync pacemakerd)
succeeds upgrade
assert_equal "$(rpm --query --queryformat '%{version}' pacemaker-libs)" 2.1.10
succeeds --enablerepo=systole reinstall "${stack[@]}"
assert_is_systole
assert_equal "$(pidof corosync pacemakerd)" "$pids"
succeeds distro-sync "--setopt=distribution.excludepkgs=corosync,pacemaker,pacemaker-cli,pacemaker-remote"
assert_is_systole

echo "The way back is a downgrade, which leaves the last change in cib.xml even after a crash."
crm_attribute --name kept --update yes
# shellcheck disable=SC2046 # a list of process IDs
kill -KILL $(pidof pacemakerd pacemaker-{based,controld,attrd,fenced,execd,schedulerd})
wait_for is_stopped pacemaker-based
succeeds downgrade "${stack[@]}"
assert_has "$output" 'systole: corosync is still running'
assert_is_distributions '0:3.1.9 0:2.1.10 0:2.1.10 '
assert_has "$(cat /var/lib/pacemaker/cib/cib.xml)" 'name="kept"'
kill "$(pidof corosync)"
wait_for is_stopped corosync

echo "The systole-* packages replace the distribution's, and can move to the native ones."
succeeds install --allowerasing "$rpms"/systole-{admin,cli,corosync,pacemaker}-*.rpm
assert_is_systole
succeeds --enablerepo=systole install --allowerasing "${stack[@]}"
assert_equal "$(versions)" '1:3.1.7 1:2.1.9 1:2.1.9 '
assert_is_systole
succeeds downgrade "${stack[@]}"
succeeds install --allowerasing "$rpms"/systole-{cli,corosync,pacemaker}-*.rpm
succeeds install --allowerasing "${stack[@]}"
assert_is_distributions '0:3.1.9 0:2.1.10 0:2.1.10 '
