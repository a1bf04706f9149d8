#!/usr/bin/env bash
# Runs a command of Cargo for another target, with target/cross as its build folder.
#
#   scripts/cross/cargo.sh aarch64-apple-darwin clippy --workspace
#
# Installs the tools of requirements.txt into target/cross. Uses the target's standard library if `rustup target add` has
# installed it. Otherwise compiles the library from its sources, which come from rustup's component rust-src or from conda-forge.
set -euo pipefail
cd "$(dirname "$0")/../.."

if [ $# -lt 2 ]; then echo "usage: $0 TRIPLE COMMAND [ARGUMENT...]" >&2; exit 2; fi
triple=$1 command=$2
shift 2
folder=$PWD/target/cross

cannot_have() {
    echo "cross: cannot get $1: $2" >&2
    exit 1
}

provide_zig() {
    local tools=$folder/zig wanted=scripts/cross/requirements.txt log
    if ! cmp -s "$wanted" "$tools/installed"; then
        command -v python3 >/dev/null || cannot_have Zig "install Python 3, with its module venv"
        echo "cross: installing the tools of $wanted into target/cross" >&2
        log=$(python3 -m venv --clear "$tools" 2>&1 && "$tools/bin/pip" install --quiet -r "$wanted" 2>&1) ||
            cannot_have Zig "$(tail -n 5 <<<"$log")"
        cp "$wanted" "$tools/installed"
    fi
    export PATH=$tools/bin:$PATH XDG_CACHE_HOME=$folder/cache
}

provide_library_sources() {
    local library=lib/rustlib/src/rust/library version sources installer log
    [ ! -d "$(rustc --print sysroot)/$library" ] || return 0
    version=$(rustc --version | cut -d ' ' -f 2)
    sources=$folder/rust-src-$version
    if [ ! -e "$sources/installed" ]; then
        installer=$(command -v micromamba || command -v mamba || command -v conda) ||
            cannot_have "Rust's standard library for $triple" "run \`rustup target add $triple\`, or install micromamba"
        echo "cross: installing conda-forge's rust-src $version into target/cross" >&2
        rm -rf "$sources"
        log=$(CONDA_PKGS_DIRS=$folder/downloads "$installer" create --yes --prefix "$sources" \
            --override-channels --channel conda-forge "rust-src=$version" 2>&1) ||
            cannot_have "rust-src $version" "$(tail -n 5 <<<"$log"); or run \`rustup target add $triple\`"
        touch "$sources/installed"
    fi
    # Cargo has no other way to find the sources outside of the toolchain's folder.
    export __CARGO_TESTS_ONLY_SRC_ROOT=$sources/$library
}

command -v cargo >/dev/null || cannot_have Cargo "install Rust"
provide_zig
options=(--locked --target "$triple" --target-dir "$folder")
if [ ! -d "$(rustc --print sysroot)/lib/rustlib/$triple" ]; then
    provide_library_sources
    # The option is unstable, and the variable makes a stable Cargo accept it.
    options+=(-Z build-std)
    export RUSTC_BOOTSTRAP=1
fi
exec cargo-zigbuild "$command" "${options[@]}" "$@"
