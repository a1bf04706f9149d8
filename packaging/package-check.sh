#!/usr/bin/env bash
# Tries the packages of `make package` in a new Debian, which boots its own systemd in a container without a network.
# package-check/inside.sh has the steps.
#
# Needs root, debootstrap and systemd-nspawn. The first run downloads Debian into target/package-check, from DEBIAN_MIRROR if set.
set -euo pipefail
cd "$(dirname "$0")/.."
PATH=$PATH:/usr/sbin:/sbin

lacks() {
    echo "package-check: $1" >&2
    exit 2
}

[ "$(id -u)" = 0 ] || lacks "run this as root"
command -v debootstrap >/dev/null || lacks "install the package debootstrap"
command -v systemd-nspawn >/dev/null || lacks "install the package systemd-container"
version=$(packaging/version.sh)
packages=("target/dist/thalweg_${version}_$(dpkg --print-architecture).deb"
    "target/dist/thalweg-$version-$(uname -m)-unknown-linux-musl.tar.gz")
ls "${packages[@]}" >/dev/null || lacks "run 'make package' first"

folder=$PWD/target/package-check
if [ ! -d "$folder/debian" ]; then
    echo "package-check: installing Debian 12 into target/package-check"
    rm -rf "$folder"
    mkdir -p "$folder"
    debootstrap --variant=minbase --include=systemd,systemd-sysv,man-db bookworm "$folder/new" ${DEBIAN_MIRROR:+"$DEBIAN_MIRROR"} \
        >"$folder/debootstrap.txt" 2>&1 || lacks "debootstrap failed: $(tail -n 3 "$folder/debootstrap.txt")"
    mv "$folder/new" "$folder/debian"
fi

root=$(mktemp -d "$folder/run-XXXXXX")
trap 'rm -rf --one-file-system "$root"' EXIT
cp -a "$folder/debian/." "$root"
install -D --target-directory="$root/check" packaging/package-check/inside.sh "${packages[@]}"

options=(--quiet --directory="$root" --private-network --register=no --link-journal=no --console=read-only)
# Without systemd on this machine, nothing can create a unit for the container.
[ -d /run/systemd/system ] || options+=(--keep-unit)
# The container ends with the exit code of the script.
systemd-nspawn "${options[@]}" --boot -- systemd.show_status=no systemd.run=/check/inside.sh </dev/null
echo "package-check: passed"
