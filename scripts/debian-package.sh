#!/usr/bin/env bash
# Gets programs from a Debian package for the tests that run them.
#
#   scripts/debian-package.sh prometheus prometheus promtool         fails (exit 1) when it cannot be had
#   scripts/debian-package.sh --if-available kcat kcat               says so, and ends with exit 0
#
# Uses the programs on PATH. Otherwise unpacks the package, with the libraries that it lacks, into target/PACKAGE, and
# leaves a script for each program in target/programs, which slow-tests.sh puts on PATH. Nothing is installed, because that may
# need other rights or start a service.
set -euo pipefail
cd "$(dirname "$0")/.."

absent=1
if [ "${1:-}" = --if-available ]; then absent=0; shift; fi
if [ $# -lt 2 ]; then echo "usage: $0 [--if-available] PACKAGE PROGRAM..." >&2; exit 2; fi
package=$1; shift
did_not() { echo "$package: cannot be had: $1"; exit "$absent"; }

if command -v "$@" > /dev/null && [ "$(command -v "$@" | wc -l)" = $# ]; then
    echo "$package: $(command -v "$1")"
    exit 0
fi
folder=$PWD/target/$package
# The libraries of a package are in usr/lib or a folder below it.
runs() {
    local libraries
    libraries=$(find "$folder/usr/lib" -type d 2> /dev/null | tr '\n' ':')
    for program; do
        [ -x "$folder/usr/bin/$program" ] || return 1
        LD_LIBRARY_PATH=$libraries ldd "$folder/usr/bin/$program" 2> /dev/null | grep "not found" && return 1
        mkdir -p target/programs
        printf '#!/usr/bin/env bash\nLD_LIBRARY_PATH=%q exec %q "$@"\n' "$libraries" "$folder/usr/bin/$program" \
            > "target/programs/$program"
        chmod +x "target/programs/$program"
    done
    return 0
}
if runs "$@"; then
    echo "$package: $folder/usr/bin/$1"
    exit 0
fi
command -v apt-get dpkg-deb > /dev/null || did_not "this is no Debian; put $* on PATH"

work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
chmod 755 "$work"
if [ "$(id -u)" = 0 ]; then
    echo "$package: apt-get update"
    apt-get update -qq > "$work/log" 2>&1 || did_not "apt-get update failed: $(tail -1 "$work/log")"
fi
echo "$package: apt-get install --download-only $package"
apt-get -qq -y -o Debug::NoLocking=1 -o Dir::Cache::archives="$work" install --download-only --no-install-recommends \
    "$package" > "$work/log" 2>&1 || did_not "the download failed: $(tail -1 "$work/log")"
mkdir -p "$folder"
for archive in "$work"/*.deb; do
    dpkg-deb --extract "$archive" "$folder" || did_not "$(basename "$archive") cannot be unpacked"
done
runs "$@" || did_not "it does not run here"
echo "$package: unpacked into $folder"
