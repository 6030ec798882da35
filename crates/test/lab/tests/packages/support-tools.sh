#!/bin/bash
# support-tools.sh TREE [CRMSH]
# Runs sos and crmsh's history on a node that has the tree installed and no package named pacemaker.
# CRMSH is a checkout of crmsh, which is then tested as well as the installed one.
# shellcheck source=crates/test/lab/tests/packages/private-node.sh
. "$(dirname "$0")/private-node.sh"
tree=$1 checkout=${2:-}

for directory in etc usr; do cp -a --remove-destination "$tree/$directory/." "/$directory/"; done
sed -i -E '/^Package: (pacemaker|pacemaker-remote|corosync)$/,/^$/d' /var/lib/dpkg/status
write_corosync_conf
start_cluster
add_dummy web '<instance_attributes id="a"><nvpair id="b" name="passwd" value="hunter22"/></instance_attributes>'
crm_resource --resource web --meta --set-parameter target-role --parameter-value Stopped
crm_resource --wait
wait_for grep -q web_stop_0 /var/log/pacemaker/pacemaker.log
wait_for grep -q target-role /var/lib/pacemaker/events/pacemaker-based.events

plugins=$(sos report --list-plugins --enable-plugins pacemaker,corosync)
assert_has "${plugins%%currently disabled*}" '^ *pacemaker '
sed -i 's/^\[report\]$/&\nenable-plugins = pacemaker,corosync/' /etc/sos/sos.conf
plugins=$(sos report --list-plugins)
assert_has "${plugins%%currently disabled*}" '^ *pacemaker '
pids=$(pidof corosync pacemakerd)
sos report --batch --build --tmp-dir "$TMPDIR" --only-plugins pacemaker,corosync >sos.txt
assert_equal "$(pidof corosync pacemakerd)" "$pids"
commands=$(echo sosreport-*/sos_commands)
report=$commands/pacemaker/crm_report/n1
assert_has "$(cat "$commands"/corosync/corosync-quorumtool_-s)" 'Quorate: +Yes'
assert_has "$(cat "$commands"/pacemaker/crm_mon*)" 'web.*Stopped'
assert_has "$(cat "$report/cib.xml")" 'id="web"'
assert_has "$(ls "$report/pengine")" 'pe-input-'
assert_has "$(cat "$report/systole-check.txt")" '[Ff]encing'
assert_has "$(cat "$report/systole-why.txt")" 'web'
assert_has "$(cat "$report/systole-timeline.txt")" 'web'
assert_has "$(cat "$report/systole-incidents.txt")" 'web'
if grep -r hunter22 sosreport-*; then fail "the report has the password"; fi
for journal in /var/lib/corosync/events/corosync.events /var/lib/pacemaker/events/pacemaker-controld.events; do
    copy=$report/events/$(basename "$journal")
    test -s "$copy"
    assert_equal "$(grep -vxFf "$journal" "$copy" || true)" ""
done

crm_report --from '1 hour ago' --single-node "$TMPDIR/report"
assert_history() {
    output=$(printf 'source report.tar.bz2\npeinputs v\nresource web\n' | "$@" history 2>&1)
    assert_has "$output" '[0-9:]{8} [0-9:]{8} +pe-input-[0-9]+ .* n1 +web'
    assert_has "$output" 'Initiating stop operation web_stop_0'
    # crmsh caches what it has found in the unpacked report.
    rm -r report
}
assert_history crm
[ -z "$checkout" ] || assert_history env PYTHONPATH="$checkout" python3 "$checkout/bin/crm"
