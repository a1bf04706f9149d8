#!/usr/bin/env bash
# Prints the version of the workspace, or sets it in every file that has it.
#
#   packaging/version.sh          prints it, such as 0.2.0
#   packaging/version.sh 0.5.0    sets it; packaging/release.sh does that for you
set -euo pipefail
cd "$(dirname "$0")/.."

if [ $# = 0 ]; then
    sed -n 's/^version = "\(.*\)"$/\1/p' Cargo.toml
    exit
fi
number='(0|[1-9][0-9]*)'
if [ $# != 1 ] || [[ ! $1 =~ ^$number\.$number\.$number$ ]]; then
    echo "usage: $0 [MAJOR.MINOR.PATCH]" >&2
    exit 2
fi

# edit FILE EXPRESSION, without `sed -i`, which differs between Linux and macOS.
edit() {
    local text
    text=$(sed -E "$2" "$1")
    printf '%s\n' "$text" >"$1"
}

edit Cargo.toml "s/^((thalweg-[a-z-]+ = \{ )?version = )\"[^\"]*\"/\1\"$1\"/"
edit deploy/helm/thalweg/Chart.yaml "s/^version: .*/version: $1/; s/^appVersion: .*/appVersion: \"$1\"/"
for manifest in Cargo.toml benches/rust-client/Cargo.toml tools/support/fuzz/Cargo.toml; do
    "${CARGO:-cargo}" update --quiet --workspace --manifest-path "$manifest"
done
