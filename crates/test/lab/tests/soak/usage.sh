#!/bin/sh
# Prints what a node uses, as lines of "METRIC SUBJECT VALUE". Sizes are in KiB.
# usage: usage.sh capped | state | running DAEMON...
set -eu
cd /var/lib

# These take the arguments of find.
size() {
    find "$@" -printf '%s\n' | awk '{ sum += $1 } END { printf "%d", sum / 1024 }'
}

count() {
    find "$@" | wc -l
}

status_field() {
    awk -v name="$2:" '$1 == name { print $2 }' "/proc/$1/status"
}

case $1 in
capped)
    for directory in corosync/recording pacemaker/blackbox/*; do
        if [ -d "$directory" ]; then
            echo "recording $directory $(size "$directory" -type f)"
        fi
    done
    echo "events all $(size corosync pacemaker -type f -path '*/events/*')"
    echo "archives cib $(count pacemaker -name 'cib-*.raw')"
    for series in pe-input pe-warn pe-error; do
        echo "inputs $series $(count pacemaker -name "$series-*.bz2")"
    done
    ;;
state)
    set -- corosync pacemaker ! -name '*.flr' ! -path '*/events/*' ! -name 'cib-*.raw*' ! -name 'pe-*.bz2'
    echo "space /var/lib $(size "$@")"
    echo "files /var/lib $(count "$@")"
    ;;
running)
    shift
    for daemon; do
        pid=$(pgrep --oldest --full "^([^ ]*/)?$daemon( |\$)")
        echo "memory $daemon:$pid $(status_field "$pid" RssAnon)"
        echo "threads $daemon:$pid $(status_field "$pid" Threads)"
        echo "descriptors $daemon:$pid $(count "/proc/$pid/fd" -mindepth 1)"
    done
    for directory in /run /dev/shm; do
        echo "space $directory $(size "$directory" -xdev ! -name 'PostgreSQL.*')"
        echo "files $directory $(count "$directory" -xdev ! -name 'lab-unfinished.*')"
    done
    echo "log /var/log $(size /var/log/corosync* /var/log/pacemaker* -type f)"
    ;;
*) exit 2 ;;
esac
