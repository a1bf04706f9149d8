#!/usr/bin/env bash
# Builds the container image of deploy/image/Dockerfile, as NAME:VERSION and NAME:latest. Pulls no image.
#
#   packaging/image.sh [--binary FILE] [--name NAME] [TRIPLE]
#
#   --binary   a static binary for Linux, with thalweg-export beside it; without the option,
#              packaging/portable-binary.sh builds both
#   --name     the name of the image (default: thalweg)
#   TRIPLE     x86_64-unknown-linux-musl or aarch64-unknown-linux-musl (default: this machine's processor)
#
#   ENGINE     docker, podman or buildah (default: the first of these that works)
#   CA_FILE    the CA certificates for the image, as PEM (default: Mozilla's, from this machine)
#
# Ends with 1 if something is missing, and with 2 for bad usage.
set -euo pipefail
root=$(cd "$(dirname "$0")/.." && pwd)
# shellcheck source=packaging/image/engine.sh
source "$root/packaging/image/engine.sh"

usage() {
    echo "usage: $0 [--binary FILE] [--name NAME] [x86_64-unknown-linux-musl | aarch64-unknown-linux-musl]" >&2
    exit 2
}

fail() {
    echo "image: $1" >&2
    exit 1
}

# The bundle of the system comes last, because it may have private CAs, which do not belong into an image for others.
print_certificates() {
    local mozilla=(/usr/share/ca-certificates/mozilla/*.crt) file
    if [ -n "${CA_FILE:-}" ]; then
        cat -- "$CA_FILE"
    elif [ -f "${mozilla[0]}" ]; then
        awk 1 "${mozilla[@]}"
    else
        for file in /etc/ssl/cert.pem /etc/pki/tls/certs/ca-bundle.crt /etc/ssl/certs/ca-certificates.crt; do
            [ -f "$file" ] || continue
            echo "image: the image trusts the CAs of $file; CA_FILE chooses others" >&2
            cat "$file"
            return
        done
    fi
}

# prepare_context <folder>: creates the folders that the Dockerfile copies.
prepare_context() {
    local system=$1/system state=$1/state
    local certificates=$system/etc/ssl/certs/ca-certificates.crt
    mkdir -p "$system/etc/ssl/certs" "$system/tmp" "$system/var/lib" "$state/thalweg"
    chmod 1777 "$system/tmp"
    chmod 775 "$state/thalweg"
    echo "thalweg:x:65532:65532:Thalweg:/var/lib/thalweg:/sbin/nologin" >"$system/etc/passwd"
    echo "thalweg:x:65532:" >"$system/etc/group"
    print_certificates >"$certificates"
    grep -q "BEGIN CERTIFICATE" "$certificates" || fail "found no CA certificates; set CA_FILE to a PEM file with them"
}

binary='' name=thalweg triple=''
while [ $# -gt 0 ]; do
    case $1 in
        --binary) [ $# -ge 2 ] || usage; binary=$2; shift ;;
        --name) [ $# -ge 2 ] || usage; name=$2; shift ;;
        x86_64-unknown-linux-musl | aarch64-unknown-linux-musl) triple=$1 ;;
        *) usage ;;
    esac
    shift
done
case ${triple:-$(uname -m)} in
    x86_64*) platform=linux/amd64 machine=62 ;;
    aarch64* | arm64) platform=linux/arm64 machine=183 ;;
    *) usage ;;
esac

engine=$(find_engine docker podman buildah)
if [ -z "$binary" ]; then
    binary=$("$root/packaging/portable-binary.sh" ${triple:+"$triple"})
    "$root/packaging/portable-binary.sh" --exporter ${triple:+"$triple"} >/dev/null
fi
exporter=$(dirname "$binary")/thalweg-export
for program in "$binary" "$exporter"; do
    [ -f "$program" ] || fail "$program is not a file"
    # An engine reports both mistakes only when the container starts, and without their cause. Byte 18 of an ELF file names its
    # processor, and the path of a loader follows the headers.
    [ "$(od -An -tu1 -j18 -N1 "$program" | tr -d ' ')" = "$machine" ] || fail "$program is not a program for $platform"
    if LC_ALL=C grep -aq '/ld-[lm]' <(head -c 4096 "$program"); then
        fail "$program needs shared libraries, and the image has none; packaging/portable-binary.sh builds a static binary"
    fi
done

umask 022
context=$(mktemp -d)
trap 'rm -rf "$context"' EXIT
prepare_context "$context"
install -m 755 "$binary" "$context/thalweg"
install -m 755 "$exporter" "$context/thalweg-export"
cp "$root/deploy/image/Dockerfile" "$context/"

version=$("$root/packaging/version.sh")
# Podman and Buildah write the format of the OCI by default, which has no health check.
BUILDAH_FORMAT=docker "$engine" build --platform "$platform" --build-arg "VERSION=$version" \
    --tag "$name:$version" --tag "$name:latest" "$context"
echo "image: built $name:$version for $platform with $engine"
