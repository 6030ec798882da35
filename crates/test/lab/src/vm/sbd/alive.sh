#!/bin/sh
# A minimal LSB service for `lab sbd`, which does no work.
case $1 in
start) : > /run/alive ;;
stop) rm -f /run/alive ;;
status) [ -e /run/alive ] || exit 3 ;;
*) exit 3 ;;
esac
