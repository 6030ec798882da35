#!/bin/sh
# A resource agent that starts no process. Each journal grows by one byte for each action.
state=/run/tiny-$OCF_RESOURCE_INSTANCE
journal=/run/systole-lab/tiny
case $1 in
start)
    echo up >"$state"
    echo >>"$journal-starts"
    ;;
stop)
    : >"$state"
    echo >>"$journal-stops"
    ;;
monitor)
    [ "${OCF_RESKEY_CRM_meta_interval:-0}" != 0 ] || echo >>"$journal-probes"
    if [ -s "$journal-fail-$OCF_RESOURCE_INSTANCE" ]; then
        : >"$journal-fail-$OCF_RESOURCE_INSTANCE"
        : >"$state"
    fi
    [ -s "$state" ] || exit 7
    ;;
meta-data)
    echo '<resource-agent name="Tiny"><version>1.1</version><parameters/><actions/></resource-agent>'
    ;;
*) exit 3 ;;
esac
