#!/usr/bin/env bash
# Checks that thalweg-client and thalweg-test compile without their default features, and that the client is light then.
set -euo pipefail
cd "$(dirname "$0")/.."

cargo=${CARGO:-cargo}
packages_max=60

packages=$($cargo tree -p thalweg-client --no-default-features -e normal,build --prefix none | cut -d ' ' -f 1,2 | sort -u | wc -l)
if ((packages > packages_max)); then
    echo "client-features: thalweg-client needs $packages packages without features, more than $packages_max; make the new dependency optional" >&2
    exit 1
fi

$cargo check --quiet -p thalweg-client --no-default-features
$cargo check --quiet -p thalweg-client --no-default-features --features tls
$cargo check --quiet -p thalweg-client --no-default-features --features json
$cargo check --quiet -p thalweg-test --no-default-features
echo "client-features: thalweg-client needs $packages packages without features"
