#!/usr/bin/env bash
# Makes a release in this clone: sets the version, commits, builds the packages, and tags the commit. It pushes nothing.
#
#   packaging/release.sh 0.5.0
#
# The tag comes last, so after a failure the same command continues. See docs/internals/releasing.md.
set -euo pipefail
cd "$(dirname "$0")/.."

refuse() {
    echo "release: $1" >&2
    exit 2
}

[ $# = 1 ] || refuse "usage: $0 MAJOR.MINOR.PATCH"
version=$1 tag=v$1 current=$(packaging/version.sh)
[[ $version =~ ^[0-9]+\.[0-9]+\.[0-9]+$ ]] || refuse "expected a version such as $current, not '$version'"
printf '%s\n' "$current" "$version" | sort --check=quiet --version-sort || refuse "$version is lower than $current"
[ -z "$(git tag --list "$tag")" ] || refuse "the tag $tag exists; choose a higher version"
[ -z "$(git status --porcelain)" ] || refuse "this clone has changes; commit or remove them"
newest=$(grep --max-count=1 '^## ' CHANGELOG.md)
case $newest in
    "## $version ("*) ;;
    "## Unreleased") ! grep --quiet "^## $version " CHANGELOG.md || refuse "CHANGELOG.md has $version already" ;;
    *) refuse "CHANGELOG.md must begin with '## Unreleased' or '## $version (DATE)', not with '$newest'" ;;
esac

python3 -B scripts/client-api/check.py --release
packaging/version.sh "$version"
sed -i "s/^## Unreleased$/## $version ($(date --utc +%F))/" CHANGELOG.md
git diff --quiet || git commit --quiet --all --message "release: make the workspace $version"
for target in x86_64-unknown-linux-musl aarch64-unknown-linux-musl; do
    packaging/package.sh "$target"
done
git tag --annotate --message "Thalweg $version" "$tag"
echo "release: tagged $tag. To publish it: git push --follow-tags"
