#!/bin/sh
# Plants a secret in every place that takes one, on a node of a running cluster. Each begins with
# "canary". The agents fail once and print what they were given.
set -eu
pairs() {
    id=$1
    shift
    echo "<instance_attributes id='$id-parameters'>"
    for pair; do echo "<nvpair id='$id-${pair%%=*}' name='${pair%%=*}' value='${pair#*=}'/>"; done
    echo "</instance_attributes>"
}
case $1 in
agents)
    mkdir -p /usr/lib/ocf/resource.d/test
    cat >/usr/lib/ocf/resource.d/test/Talker <<'AGENT'
#!/bin/sh
case $1 in
meta-data) echo '<resource-agent name="Talker"><version>1.1</version><parameters>
    <parameter name="pin" private="1"/></parameters><actions/></resource-agent>' ;;
start)
    said=$(env | sed -n 's/^OCF_RESKEY_[a-z_]*=//p' | tr '\n' ' ')
    echo "$said"
    echo "ocf-exit-reason:$said" >&2
    exit 1
    ;;
monitor) exit 7 ;;
esac
AGENT
    cat >/usr/sbin/fence_talker <<'AGENT'
#!/bin/sh
input=$(cat)
case $input in
*action=metadata*) echo '<resource-agent name="fence_talker"><parameters/><actions/></resource-agent>' ;;
*) echo "$input" | cut -d= -f2 | tee /dev/stderr; exit 1 ;;
esac
AGENT
    printf '#!/bin/sh\nenv | cut -d= -f2 >&2\nexit 1\n' >/usr/sbin/alert_talker
    chmod 755 /usr/lib/ocf/resource.d/test/Talker /usr/sbin/fence_talker /usr/sbin/alert_talker
    useradd -M -G haclient norole
    ;;
plant)
    crm_attribute -n enable-acl -v true
    cibadmin -M -c -o configuration -X "<configuration><alerts><alert id='alert' path='/usr/sbin/alert_talker'>
        $(pairs alert api_token=canary-alert)
        <recipient id='recipient' value='https://user:canary-recipient@host/'/></alert></alerts>
        <resources><primitive id='app' class='ocf' provider='test' type='Talker'>
        $(pairs app monitor_password=canary-name pin=canary-private options=ro,password=canary-option \
            url=ftp://user:canary-url@host/)</primitive>
        <primitive id='device' class='stonith' type='fence_talker'>
        $(pairs device password=canary-device pcmk_host_list=none)</primitive></resources></configuration>"
    crm_attribute -N n1 -n ipmi_passwd -v canary-node
    attrd_updater -n session_token -U canary-transient
    crm_resource --wait
    crm_resource -r app -p monitor_password -v canary-changed
    cibadmin -M -X "<nvpair id='app-pin' value='canary-by-id'/>"
    cibsecret set app stashed canary-stashed
    stonith_admin --register manual --agent fence_talker -o passwd=canary-registered
    stonith_admin --query manual || true
    crm_resource --cleanup
    crm_resource --wait
    ;;
search)
    # Prints each secret that is found, with its place.
    find_in() { grep -aoH --label="$1" 'canary-[a-z-]*' || true; }
    crm_report -S -d -f '10 minutes ago' --dest /tmp/report >/dev/null
    test -s /tmp/report/n1/cib.xml
    find /var/log /var/lib/pacemaker/events /var/lib/corosync/events /tmp/recordings /tmp/report -type f | while read -r file; do
        case $file in *.bz2) bzcat "$file" ;; *) cat "$file" ;; esac | find_in "$file"
    done
    for command in 'crm_mon -1 -rfo' 'systole why app' 'systole why device' 'systole check' \
        'systole timeline --since @0' 'systole metrics' 'stonith_admin -H *' \
        'systole-replay print /tmp/recordings/pacemaker-based'; do
        (set -f; $command 2>&1 || true) | find_in "$command"
    done
    runuser -u norole -- env PATH="$PATH:/usr/sbin" sh -c 'cibadmin -Q; crm_mon -1 -A; systole why app
        attrd_updater -Q -n session_token; bzcat /var/lib/pacemaker/pengine/*.bz2' 2>&1 |
        find_in "a user without a role"
    runuser -u norole -- grep -rasl -D skip --exclude=secrets.sh canary- /var/lib/pacemaker /run /tmp/recordings /dev/shm || true
    ;;
join)
    # Prints the result of joining a process group as that user. Corosync looks only at the primary group.
    runuser -u norole -g haclient -- python3 -c "
import ctypes, struct
cpg, handle = ctypes.CDLL('libcpg.so.4'), ctypes.c_uint64()
assert cpg.cpg_initialize(ctypes.byref(handle), (ctypes.c_void_p * 2)()) == 1
for name in b'systole-query', b'systole-query\0', b'cib\0', b'other':
    print(cpg.cpg_join(handle, struct.pack('I128s', len(name), name)))"
    ;;
esac
