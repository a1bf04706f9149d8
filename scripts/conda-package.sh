#!/usr/bin/env bash
# Gets a program that Debian lacks from conda-forge, for the checks that run it, and prints its path.
#
#   helm=$(scripts/conda-package.sh kubernetes-helm helm)       ends with 1, and says why, if it cannot be had
#
# Installs the package into the cache with micromamba, mamba or conda, and links the program into target/programs, which
# slow-tests.sh puts on PATH. Uses the program on PATH instead if no version is named, or if the installation fails.
set -euo pipefail
cd "$(dirname "$0")/.."

if [ $# != 2 ]; then echo "usage: $0 PACKAGE[=VERSION] PROGRAM" >&2; exit 2; fi
package=$1 program=$2
did_not() {
    command -v "$program" && exit 0
    echo "$program: cannot be had: $1" >&2
    exit 1
}

[[ $package != *=* ]] && command -v "$program" && exit 0
cache=$(scripts/cache-folder.sh)/conda
folder=$cache/$package
mkdir -p "$cache" target/programs
# The lints and the tests may ask for a package at the same time.
if command -v flock >/dev/null; then
    exec 9>"$cache/lock"
    flock 9
fi
if [ ! -e "$folder/installed" ]; then
    installer=$(command -v micromamba || command -v mamba || command -v conda) ||
        did_not "put it on PATH, or install micromamba, which gets conda-forge's package $package"
    echo "$program: installing conda-forge's $package into $folder" >&2
    rm -rf "$folder"
    log=$(CONDA_PKGS_DIRS=$cache/downloads "$installer" create --yes --prefix "$folder" \
        --override-channels --channel conda-forge "$package" 2>&1) || did_not "$(tail -n 5 <<<"$log")"
    touch "$folder/installed"
fi
[ -x "$folder/bin/$program" ] || did_not "the package $package has no such program"
ln -sf "$folder/bin/$program" target/programs/
echo "$folder/bin/$program"
