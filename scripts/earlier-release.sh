#!/usr/bin/env bash
# Prints the path of the binary of an earlier release. The first call builds the release
# from the repository's history into the folder of cache-folder.sh.
# OLD_THALWEG names a binary that is built already.
#
#     earlier-release.sh [--if-available] [VERSION]
#
# The default is the previous release, 0.6.0: only it may share a cluster with this build. VERSION
# can also be 0.5.0, 0.4.0, 0.3.0, 0.2.0 or 0.1.0, to record what these releases store.
# With --if-available, a checkout without that history is no error, and nothing is printed.
set -euo pipefail
cd "$(dirname "$0")/.."

is_optional=false
if [ "${1:-}" = --if-available ]; then
    is_optional=true
    shift
fi
case ${1:-0.6.0} in
    0.6.0 | b7f419962) commit=b7f419962494b4db34587aa9f64a9c5777483979 ;;
    0.5.0 | 62e16ec35) commit=62e16ec3590303f9a95e0553bd03cc2c44fc35c7 ;;
    0.4.0 | ea5fe660) commit=ea5fe660d58a6072bb312cc487b42b5f6613305f ;;
    0.3.0 | a6bb28d0) commit=a6bb28d01bb6f7c64aeed1440cc7125d53c21cd8 ;;
    0.2.0 | de7bcb07) commit=de7bcb072985a60c8a6ef944e47086bb09df497a ;;
    0.1.0 | c85a3c2d) commit=c85a3c2d4726e46d9d550b361c74bf2a30932df1 ;;
    *)
        echo "unknown release $1; expected 0.6.0, 0.5.0, 0.4.0, 0.3.0, 0.2.0 or 0.1.0" >&2
        exit 2
        ;;
esac
folder=$(scripts/cache-folder.sh)/release-${commit:0:8}

if [ -n "${OLD_THALWEG:-}" ]; then
    realpath --canonicalize-existing "$OLD_THALWEG"
    exit
fi
# CI begins the build in the background, and its tests of upgrades wait here.
if command -v flock >/dev/null; then
    exec 9>"$folder.lock"
    flock --wait 3600 9 || { echo "another build has held $folder.lock for an hour; end it" >&2; exit 1; }
fi
if [ ! -x "$folder/thalweg" ]; then
    if ! git cat-file -e "$commit^{commit}" 2>/dev/null; then
        echo "DID NOT RUN: this checkout lacks commit ${commit:0:8}; run 'git fetch --unshallow', or name a binary of it in OLD_THALWEG" >&2
        [ "$is_optional" = true ]
        exit
    fi
    echo "building commit ${commit:0:8}, once" >&2
    rm -rf "$folder"
    mkdir -p "$folder/source" "$folder/build/debug"
    git archive "$commit" | tar -x -C "$folder/source"
    # A target folder of its own: Cargo would take this checkout's packages for the old ones, which have the same names.
    # The folder begins with the dependencies that this checkout has compiled.
    built=${CARGO_TARGET_DIR:-target}/debug
    [ ! -d "$built/build" ] || tar -c --format posix -C "$built" --exclude 'build/thalweg*' build | tar -x -C "$folder/build/debug"
    CARGO_INCREMENTAL=0 CARGO_PROFILE_DEV_DEBUG=false "${CARGO:-cargo}" build --quiet --locked --package thalweg \
        --manifest-path "$folder/source/Cargo.toml" --target-dir "$folder/build" >&2
    mv "$folder/build/debug/thalweg" "$folder/thalweg"
    rm -rf "$folder/source" "$folder/build"
fi
echo "$folder/thalweg"
