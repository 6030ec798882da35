#!/bin/bash
# rhel-defaults.sh DIR
# Checks the build defaults of the RPM packages of the layout rhel9 in DIR.
# shellcheck source=crates/test/lab/tests/packages/private-node.sh
. "$(dirname "$0")/private-node.sh"
rpm --install --nodeps "$1"/systole-*.rpm
log=/var/log/pacemaker/pacemaker.log

assert_has "$(pacemakerd --features)" 'default-concurrent-fencing default-resource-stickiness default-sbd-sync'
assert_has "$(cibadmin --empty)" 'id="build-resource-stickiness" name="resource-stickiness" value="1"'
metadata=$(/usr/libexec/pacemaker/pacemaker-schedulerd metadata)
assert_has "$(sed -n '/name="concurrent-fencing"/,/<\/parameter>/p' <<<"$metadata")" 'default="true"'

echo "The system's TLS policy selects the protocol version."
assert_has "$(cat /etc/sysconfig/pacemaker)" '^#PCMK_tls_priorities=@SYSTEM$'
key=0123456789abcdef0123456789abcdef
printf %s $key >/etc/pacemaker/authkey
mkdir -p /etc/gnutls
is_listening() { ss --no-header --listening --tcp 'sport = 3121' | grep .; }
for version in 1.2 1.3; do
    printf '[priorities]\nSYSTEM = NORMAL:-VERS-ALL:+VERS-TLS%s\n' $version >/etc/gnutls/config
    pacemaker-remoted &
    wait_for is_listening
    session=$(gnutls-cli --port 3121 127.0.0.1 --priority NORMAL:-KX-ALL:+DHE-PSK:+PSK --pskusername lrmd \
        --pskkey "$(printf %s $key | od -An -v -tx1 | tr -d ' \n')" </dev/null 2>&1 || true)
    assert_has "$session" "Description: .TLS$version"
    assert_has "$session" 'Handshake was completed'
    kill $!
    wait_for is_stopped pacemaker-remoted
done

echo "A new CIB has stickiness."
write_corosync_conf
start_cluster
assert_equal "$(crm_attribute --type rsc_defaults --name resource-stickiness --query --quiet)" 1
stop_cluster

echo "pacemakerd waits for sbd for longer than the 10 seconds of other builds."
cp /usr/bin/sleep sbd
./sbd 600 &
corosync
wait_for corosync-quorumtool -s
pacemakerd >/dev/null 2>&1 &
wait_for grep 'Waiting for startup-trigger' $log
sleep 13
is_stopped pacemaker-based
