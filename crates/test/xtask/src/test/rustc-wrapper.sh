#!/bin/bash
# Compiles test binaries without optimization, which halves their build time. A cargo profile
# cannot do that without also compiling their dependencies again.
# It needs bash, because dash drops variables such as CARGO_BIN_EXE_ipc-probe.
case "${CARGO_PKG_NAME-}: $* " in
sim:* | services:*) exec "$@" ;; # Their tests would lose more time than their build saves.
*" --test "*) exec "$@" -C opt-level=0 ;;
*) exec "$@" ;;
esac
