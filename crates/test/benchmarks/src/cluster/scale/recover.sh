#!/bin/sh
# Fails the next monitor of r0, and prints the milliseconds until the next start.
set -eu
journal=/run/systole-lab/tiny
starts=$(wc -c <$journal-starts)
echo >$journal-fail-r0
while [ "$(wc -c <$journal-starts)" = "$starts" ]; do
    sleep 1
done
echo $((($(date -r $journal-starts +%s%N) - $(date -r $journal-fail-r0 +%s%N)) / 1000000))
