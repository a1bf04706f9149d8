#!/usr/bin/env bash
# Checks the Helm chart, the Compose file and GitHub's workflows with their own tools. Changes no file, and needs neither a cluster
# nor a container engine.
#
# A check whose tool cannot be had is left out, and says so. In CI, all must run.
set -euo pipefail
cd "$(dirname "$0")/.."

status=0

# check <path> <package of conda-forge> <program> <argument>...: goes on after a failure, so that one run shows all findings.
check() {
    local program output
    [ -e "$1" ] || return 0
    if ! program=$(scripts/conda-package.sh "$2" "$3"); then
        echo "lint: $1 was not checked" >&2
        [ -z "${CI:-}" ] || status=1
    elif output=$("$program" "${@:4}" 2>&1); then
        echo "lint: $3 accepts $1"
    else
        printf '%s\nlint: %s refuses %s\n' "$output" "$3" "$1" >&2
        status=1
    fi
}

check deploy/helm/thalweg kubernetes-helm=4.2.0 helm lint --strict deploy/helm/thalweg
check deploy/compose/compose.yaml docker-compose=5.5.1 docker-compose --file deploy/compose/compose.yaml config --quiet
check .github/workflows actionlint=1.7.12 actionlint
exit "$status"
