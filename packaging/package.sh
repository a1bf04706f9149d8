#!/usr/bin/env bash
# Makes a tarball, a Debian package and a Python wheel of the portable `thalweg` and `thalweg-export`, and their checksums, in target/dist.
#
#   packaging/package.sh                               for this machine's processor
#   packaging/package.sh aarch64-unknown-linux-musl    for this target
#   packaging/package.sh --binary FILE [TRIPLE]        with a binary that is built already, and thalweg-export beside it
#
# Man pages and completions are printed by a binary that runs here. For another processor that is a second build, unless THALWEG
# names a binary of the same commit. Needs Linux, git, dpkg-deb, and what packaging/portable-binary.sh needs.
set -euo pipefail
umask 022

fail() {
    echo "package: $2" >&2
    exit "$1"
}

binary=
if [ "${1:-}" = --binary ] && [ $# -ge 2 ]; then
    [ -f "$2" ] || fail 2 "there is no file $2"
    binary=$(realpath "$2")
    shift 2
fi
generator=${THALWEG:+$(realpath "$THALWEG")}
cd "$(dirname "$0")/.."

native=$(uname -m)-unknown-linux-musl
target=${1:-$native}
case $#:$target in
    [01]:x86_64-unknown-linux-musl) architecture=amd64 elf_machine=3e ;;
    [01]:aarch64-unknown-linux-musl) architecture=arm64 elf_machine=b7 ;;
    *) fail 2 "usage: $0 [--binary FILE] [x86_64-unknown-linux-musl | aarch64-unknown-linux-musl]" ;;
esac
command -v dpkg-deb >/dev/null || fail 1 "dpkg-deb is not on PATH; install your distribution's package dpkg"

version=$(packaging/version.sh)
# Files have the time of the commit, so that the same binary gives the same packages.
SOURCE_DATE_EPOCH=$(git log -1 --format=%ct)
export SOURCE_DATE_EPOCH

if [ -z "$binary" ]; then
    binary=$(packaging/portable-binary.sh "$target")
    packaging/portable-binary.sh --exporter "$target" >/dev/null
fi
exporter=$(dirname "$binary")/thalweg-export
for program in "$binary" "$exporter"; do
    [ -f "$program" ] || fail 2 "there is no file $program"
    [ "$(od -An -tx1 -j18 -N1 "$program")" = " $elf_machine" ] || fail 2 "$program is no program for $target"
done
[ "$target" != "$native" ] || generator=$binary
[ -n "$generator" ] || generator=$(packaging/portable-binary.sh)
release=$("$generator" --version)
[ "${release%+*}" = "thalweg $version" ] || fail 2 "$generator is $release, but the workspace is $version"

dist=$PWD/target/dist
mkdir -p "$dist"
work=$(mktemp -d "$dist/work-XXXXXX")
trap 'rm -rf "$work"' EXIT

licences=$work/third-party-licences
python3 packaging/licences.py "$target" >"$licences"

# put FILE: writes standard input to a file, and creates its folder.
put() { install -D --mode=644 /dev/stdin "$1"; }

# stage FOLDER PREFIX ZSH: the files below an installation's PREFIX. ZSH is the folder in which zsh looks there.
stage() {
    local doc=$1/share/doc/thalweg unit
    install -D --mode=755 "$binary" "$1/bin/thalweg"
    install --mode=755 "$exporter" "$1/bin/thalweg-export"
    for unit in thalweg.service thalweg-migrate.service thalweg-export.service; do
        sed "s|/usr/bin/thalweg|$2/bin/thalweg|" "packaging/$unit" | put "$1/lib/systemd/system/$unit"
    done
    "$generator" man "$1/share/man/man1"
    gzip -9n "$1"/share/man/man1/*
    "$generator" completions bash | put "$1/share/bash-completion/completions/thalweg"
    "$generator" completions fish | put "$1/share/fish/vendor_completions.d/thalweg.fish"
    # Zsh runs the file at the first Tab. Without the call, that Tab would only register the function.
    { "$generator" completions zsh && echo '_clap_dynamic_completer_thalweg "$@"'; } | put "$1/share/zsh/$3/_thalweg"
    put "$doc/copyright" <LICENSE
    gzip -9n <"$licences" | put "$doc/third-party-licences.gz"
    gzip -9n <CHANGELOG.md | put "$doc/changelog.gz"
    install -D --mode=644 --target-directory="$doc/examples" config/{broker,cluster}.toml packaging/{migrate,export}.env
}

make_tarball() {
    local name=thalweg-$version-$target
    stage "$work/$name" /usr/local site-functions
    put "$work/$name/share/doc/thalweg/examples/service.toml" <packaging/broker.toml
    tar --create --directory="$work" --sort=name --owner=0 --group=0 --numeric-owner --mtime="@$SOURCE_DATE_EPOCH" "$name" |
        gzip -9n >"$work/$name.tar.gz"
}

make_debian_package() {
    local root=$work/debian control
    stage "$root/usr" /usr vendor-completions
    put "$root/etc/thalweg/broker.toml" <packaging/broker.toml
    put "$root/etc/needrestart/conf.d/thalweg.conf" <packaging/debian/needrestart.conf
    control=$(<packaging/debian/control)
    control=${control/@VERSION@/"$version"}
    control=${control/@ARCHITECTURE@/"$architecture"}
    control=${control/@MAINTAINER@/"$(git log -1 --format='%cn <%ce>')"}
    control=${control/@SIZE@/"$(du --summarize --apparent-size -k "$root" | cut -f 1)"}
    put "$root/DEBIAN/control" <<<"$control"
    put "$root/DEBIAN/conffiles" <packaging/debian/conffiles
    (cd "$root" && find usr -type f | LC_ALL=C sort | xargs md5sum) | put "$root/DEBIAN/md5sums"
    install --mode=755 packaging/debian/{postinst,prerm,postrm} "$root/DEBIAN"
    # Ubuntu's default is zstd, which Debian 11 cannot unpack.
    dpkg-deb --root-owner-group -Zxz --build "$root" "$work/thalweg_${version}_$architecture.deb" >/dev/null
}

make_tarball
make_debian_package
python3 packaging/python/build_wheel.py --compress --licences "$licences" --exporter "$exporter" "$binary" "$work" >/dev/null
# The packages for the other processor stay, unless they are of another version.
find "$dist" -maxdepth 1 -type f -name 'thalweg[-_]*' ! -name "thalweg[-_]${version}[-_]*" -delete
mv "$work"/*.tar.gz "$work"/*.deb "$work"/*.whl "$dist"
(cd "$dist" && sha256sum thalweg[-_]* >SHA256SUMS)
echo "package: $release is in target/dist:"
cat "$dist/SHA256SUMS"
