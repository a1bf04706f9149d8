#!/usr/bin/env bash
# prepare.sh python|java|spring|go|node
#
# Copies a project of examples/ into the cache, downloads its dependencies if their list has changed, and prints the
# folder. Lints and tests use this copy, so that they leave nothing in the clone.
# shellcheck disable=SC2317,SC2329 # the functions are called by name
set -euo pipefail
cd "$(dirname "$0")/../.."

fail() {
    echo "examples: $1" >&2
    exit 2
}

install_python() {
    python3 -m venv --clear .venv &&
        .venv/bin/pip install --quiet --disable-pip-version-check --no-compile -r requirements.txt -c constraints.txt
}

# The sources are not there yet, so that only a download can fail.
install_java() { mvn --quiet --batch-mode --update-snapshots test-compile; }

install_spring() { install_java; }

install_go() { go mod download; }

install_node() { npm ci --ignore-scripts --no-audit --no-fund; }

language=${1:-}
case $language in
    python) program=python3 lists=(requirements.txt constraints.txt) ;;
    java | spring) program=mvn lists=(pom.xml) ;;
    go) program=go lists=(go.mod go.sum) ;;
    node) program=npm lists=(package.json package-lock.json) ;;
    *) fail "there is no project '$language'; expected python, java, spring, go or node" ;;
esac
command -v "$program" >/dev/null || fail "examples/$language needs $program"

project=$PWD/examples/$language
copy=$(scripts/cache-folder.sh)/examples/$language
mkdir -p "$copy"
cd "$copy"
find . -mindepth 1 -maxdepth 1 ! -name .venv ! -name node_modules ! -name .installed -exec rm -rf {} +
for list in "${lists[@]}"; do cp "$project/$list" .; done

if ! cat "${lists[@]}" | cmp -s - .installed; then
    echo "examples: installing the dependencies of examples/$language" >&2
    rm -f .installed
    for attempt in 1 2 3; do
        if "install_$language" >install.txt 2>&1; then break; fi
        [ "$attempt" != 3 ] || fail "cannot install the dependencies of examples/$language: $(tail -n 20 install.txt)"
        sleep 5
    done
    # Maven and Go keep the downloads in caches of their own, which may be emptied at any time.
    case $language in python | node) cat "${lists[@]}" >.installed ;; esac
fi

tar -C "$project" --exclude .venv --exclude node_modules --exclude target -cf - . | tar -xf -
echo "$copy"
