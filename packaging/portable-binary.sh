#!/usr/bin/env bash
# Builds `thalweg` as a static, stripped binary that runs on every Linux distribution, and prints its path.
#
#   binary=$(packaging/portable-binary.sh)                          for the processor of this machine
#   binary=$(packaging/portable-binary.sh aarch64-unknown-linux-musl)
#
# With --exporter first, it builds `thalweg-export` instead, into the same folder.
# It is optimised, unless --unoptimised comes before the target.
# cross/cargo.sh gets the tools, and ends with 1 if it cannot.
# It needs Python 3 to install Zig, which links with musl. Memory comes from mimalloc, and Rust sets the size of stacks, so
# musl's slower allocator and small stacks do not apply.
set -euo pipefail
cd "$(dirname "$0")/.."

program=thalweg profile=release output=release
if [ "${1:-}" = --exporter ]; then program=thalweg-export; shift; fi
if [ "${1:-}" = --unoptimised ]; then profile=dev output=debug; shift; fi
triple=${1:-$(uname -m | sed s/arm64/aarch64/)-unknown-linux-musl}
if [ $# -gt 1 ] || [[ ! $triple =~ ^(x86_64|aarch64)-unknown-linux-musl$ ]]; then
    echo "usage: $0 [--exporter] [--unoptimised] [x86_64-unknown-linux-musl | aarch64-unknown-linux-musl]" >&2
    exit 2
fi

# Link-time optimisation keeps each function once, which makes the binary smaller.
export CARGO_PROFILE_RELEASE_LTO=fat
# Zig supplies musl and its start-up code. A position-independent binary is loaded at a random address.
scripts/cross/cargo.sh "$triple" rustc --profile "$profile" --package "$program" --bin "$program" -- \
    -C link-self-contained=no -C link-arg=-pie -C strip=symbols >&2
binary=$PWD/target/cross/$triple/$output/$program
if [ "$(uname -sm)" = "Linux ${triple%%-*}" ]; then "$binary" --version >&2; fi
echo "$binary"
