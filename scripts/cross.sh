#!/usr/bin/env bash
# Checks Thalweg for macOS and for arm64, as far as Linux on x86_64 can. docs/reference/tested.md says what that proves.
#
#   macos       clippy for aarch64-apple-darwin, with tests and benchmarks; nothing is linked or run
#   arm64       builds the static binary, unoptimised, and runs `thalweg demo` under qemu-user
#   fallbacks   runs the storage tests, all unit tests and both demos here, without the file calls that only Linux has
#
# Arguments select steps; the default is all three. The emulated demo needs two idle cores, and Linux 6.7 or Debian's
# qemu-user-binfmt. The last step sets STORAGE_FALLBACKS=1, which only a test build obeys.
set -euo pipefail
cd "$(dirname "$0")/.."

check_macos() {
    scripts/cross/cargo.sh aarch64-apple-darwin clippy --workspace --exclude thalweg-export --all-features --all-targets --keep-going -- -D warnings
}

# The demo starts its own binary again, so the kernel must hand arm64 programs to qemu. The rule for that is registered in a
# user namespace, and ends with the command.
emulated() {
    local qemu rule
    local magic='\x7fELF\x02\x01\x01\x00\x00\x00\x00\x00\x00\x00\x00\x00\x02\x00\xb7\x00'
    local mask='\xff\xff\xff\xff\xff\xff\xff\x00\xff\xff\xff\xff\xff\xff\xff\xff\xfe\xff\xff\xff'
    scripts/debian-package.sh qemu-user qemu-aarch64
    qemu=$(PATH=$PATH:$PWD/target/programs command -v qemu-aarch64)
    rule=":arm64:M::$magic:$mask:$qemu:"
    # shellcheck disable=SC2016 # expanded by the inner shell
    unshare --user --map-root-user --mount bash -c '
        rules=/proc/sys/fs/binfmt_misc
        if ! mount -t binfmt_misc none $rules; then
            echo "cross: cannot register qemu: use Linux 6.7 or later, or install qemu-user-binfmt" >&2
            exit 1
        fi
        printf %s "$0" >$rules/register && exec "$@"' "$rule" "$@"
}

check_arm64() {
    local binary
    binary=$(packaging/portable-binary.sh --unoptimised aarch64-unknown-linux-musl)
    if "$binary" --version 2>/dev/null; then "$binary" demo; else emulated "$binary" demo; fi
}

check_fallbacks() (
    export STORAGE_FALLBACKS=1
    # The same options as `make test`, so that nothing is compiled twice.
    "${CARGO:-cargo}" test --workspace --exclude thalweg-export --all-features --lib --test storage
    make demo demo-cluster
)

[ $# -gt 0 ] || set -- macos arm64 fallbacks
for step; do
    case $step in
        macos) check_macos ;;
        arm64) check_arm64 ;;
        fallbacks) check_fallbacks ;;
        *) echo "usage: $0 [macos] [arm64] [fallbacks]" >&2; exit 2 ;;
    esac
    echo "cross: $step passed"
done
