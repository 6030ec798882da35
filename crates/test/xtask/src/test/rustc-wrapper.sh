#!/bin/bash
# Shortens the build for the tests, in ways that a cargo profile cannot express.
# It needs bash, because dash drops variables such as CARGO_BIN_EXE_ipc-probe.

# Huge pages speed up rustc's allocator.
export MALLOC_CONF="${MALLOC_CONF-thp:always,metadata_thp:always}"

args=() incremental='' name='' suffix='' directory=''
while (($#)); do
    case "$1 ${2-}" in
    "-C incremental="*) incremental=$2 && shift 2 && continue ;;
    "-C extra-filename="*) suffix=${2#*=} ;;
    "--crate-name "*) name=$2 ;;
    "--out-dir "*) directory=$2 ;;
    esac
    args+=("$1")
    shift
done

# Incremental data and many codegen units make a crate's first build a third slower.
if [[ $incremental && -e $directory/$name$suffix.d ]]; then
    args+=(-C "$incremental")
elif [[ $directory ]]; then
    args+=(-C "codegen-units=$(nproc)")
fi

# Test binaries build in half the time without optimization. Their dependencies stay optimized.
case "${CARGO_PKG_NAME-}: ${args[*]} " in
sim:* | services:*) ;; # Their tests would lose more time than their build saves.
*" --test "*) args+=(-C opt-level=0) ;;
lab:*"--crate-type bin "* | host:*"--crate-type bin "*) args+=(-C opt-level=0) ;; # Test programs.
xtask:*) args+=(-C opt-level=0) ;; # xtask is running already, so nothing uses this copy.
esac
exec "${args[@]}"
