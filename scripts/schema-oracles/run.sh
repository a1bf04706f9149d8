#!/usr/bin/env bash
# Compares the checks of compatibility, the printer and the encoders of protocol/schema-formats with the libraries of the formats.
#
#   scripts/schema-oracles/run.sh [FORMAT]...    avro, protobuf or json; all by default
#
# N=10000 pairs of schemas for each format; SEED chooses other pairs. ORACLE names the built example `schema_oracle`.
# Needs Java, Maven and Python. Their libraries are fetched once into target/schema-oracles.
#
# Avro for Java must have the same verdict on each pair, and a schema that it prints must keep its identity. Three cases are
# left out: it parses an endless record and some types that are defined twice, and throws at a field that is its own alias.
# With `protobuf` for Python, generated messages must keep their fields in a compatible pair, printed text must compile to its
# descriptor, and decoding and encoding must return the same bytes. With `jsonschema`, a compatible reader must accept the
# generated values, and our validator must have the same verdicts. docs/reference/schema-compatibility.md names the exceptions.
set -euo pipefail
cd "$(dirname "$0")/../.."
source tools/support/interop/dump-tool/kafka.sh

here=scripts/schema-oracles
installed=$PWD/target/schema-oracles
python=$installed/python/bin/python

fail() {
    echo "schema oracles: FAILED: $1" >&2
    exit 1
}

install_python() {
    cmp -s "$here/requirements.txt" "$installed/python/.complete" && return
    python3 -m venv --clear "$installed/python"
    "$python" -m pip install --quiet --requirement "$here/requirements.txt" || fail "pip cannot install the libraries"
    cp "$here/requirements.txt" "$installed/python/.complete"
}

[ $# -gt 0 ] || set -- avro protobuf json
fetch_jars "$here/pom.xml" "$installed/jars" || fail "$missing"
install_python
# The options are those of the Makefile, so that no package is compiled a second time.
[ -n "${ORACLE:-}" ] || "${CARGO:-cargo}" build --quiet --workspace --exclude thalweg-export --all-features --example schema_oracle --test tidy
export ORACLE=${ORACLE:-target/debug/examples/schema_oracle} CLASSPATH="$installed/jars/*" PYTHONDONTWRITEBYTECODE=1
for format in "$@"; do
    [ -f "$here/check_$format.py" ] || fail "expected avro, protobuf or json, found $format"
    "$python" "$here/check_$format.py" || fail "the libraries of $format disagree"
done
echo "schema oracles: passed"
