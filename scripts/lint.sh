#!/usr/bin/env bash
# Checks every shell, Python, JavaScript and Go file that is tracked or new, except those in lint/exempt.txt. Changes no file.
#
#   shell        *.sh, *.bash, or a first line that names a shell    shellcheck
#   Python       *.py, *.pyi                                         ruff check, ruff format, mypy --strict
#   JavaScript   *.js for browsers; *.mjs and *.cjs for Node         eslint, tsc --checkJs --strict
#   Go           *.go                                                gofmt, go vet
#   Java         only examples/java and examples/spring              javac -Xlint:all, through Maven
#
# Java, Maven, Go and Go's modules are never downloaded. Without them, the script names the checks that it leaves out, and does
# not fail. The other examples are checked against the types of their real clients, which scripts/examples/prepare.sh installs.
#
# The tools of the other languages are installed into the cache when a file first needs them. lint/requirements.txt and
# lint/package.json pin their versions; shellcheck is the one on PATH, or else Debian's. After a change of package.json:
#
#   npm install --prefix scripts/lint --package-lock-only --omit-lockfile-registry-resolved
#
# Ends with 1 if a tool has found something, and with 2 if a tool cannot be had.
set -euo pipefail
cd "$(dirname "$0")/.."

tools=$(scripts/cache-folder.sh)/linters
status=0
shell=() python=() browser=() node=() node_example=() go=() java=()

cannot_have() {
    echo "lint: cannot get $1: $2" >&2
    exit 2
}

# check <name> <command>...: goes on after a failure, so that one run shows all findings.
check() {
    "${@:2}" || {
        echo "lint: $1 failed" >&2
        status=1
    }
}

is_shell() {
    local first pattern='^#!.*[/ ](ba|da|k)?sh([[:space:]]|$)'
    first=$(head -c 200 "$1" | tr -d '\0' | sed -n 1p)
    [[ $first =~ $pattern ]]
}

find_files() {
    local file
    local -A is_exempt
    git rev-parse --git-dir >/dev/null 2>&1 || cannot_have "the list of files" "run this in a clone, with git installed"
    while read -r file; do
        is_exempt[$file]=yes
    done < <(grep '^[^#]' scripts/lint/exempt.txt)
    while IFS= read -r -d '' file; do
        [[ -f $file && ! -L $file && -z ${is_exempt[$file]:-} ]] || continue
        case ${file##*/} in
            *.sh | *.bash) shell+=("./$file") ;;
            *.py | *.pyi) python+=("./$file") ;;
            *.js) browser+=("./$file") ;;
            *.mjs | *.cjs) if [[ $file = examples/node/* ]]; then node_example+=("./$file"); else node+=("./$file"); fi ;;
            *.java) [[ $file != examples/java/* && $file != examples/spring/* ]] || java+=("./$file") ;;
            *.go) go+=("./$file") ;;
            ?*.*) ;;
            *) if is_shell "$file"; then shell+=("./$file"); fi ;;
        esac
    done < <(git ls-files -z --cached --others --exclude-standard)
}

# provide <folder> <file with the versions> <function>: calls the function, unless the folder has these versions already.
provide() {
    cmp -s "$2" "$1/installed" && return
    echo "lint: installing the tools of $2 into $1"
    rm -rf "$1"
    mkdir -p "$1"
    "$3" "$1" >"$1/install.txt" 2>&1 || cannot_have "the tools of $2" "$(tail -n 5 "$1/install.txt")"
    cp "$2" "$1/installed"
}

# shellcheck disable=SC2317,SC2329 # called by provide
install_python_tools() {
    python3 -m venv "$1" && "$1/bin/pip" install --quiet --disable-pip-version-check -r scripts/lint/requirements.txt
}

# shellcheck disable=SC2317,SC2329 # called by provide
install_node_tools() {
    cp scripts/lint/package{,-lock}.json "$1/" && npm ci --prefix "$1" --engine-strict --ignore-scripts --no-audit --no-fund
}

check_shell() {
    local answer
    answer=$(scripts/debian-package.sh shellcheck shellcheck) || cannot_have shellcheck "$answer"
    PATH=$PATH:$PWD/target/shellcheck/usr/bin check shellcheck shellcheck --external-sources "${shell[@]}"
}

check_python() {
    local bin=$tools/python/bin file folder in_folder example mypy
    local -A folders
    command -v python3 >/dev/null || cannot_have "ruff and mypy" "install Python 3.15 or later, with its module venv"
    provide "$tools/python" scripts/lint/requirements.txt install_python_tools
    check "ruff check" "$bin/ruff" check --quiet --no-cache --config scripts/lint/ruff.toml "${python[@]}"
    check "ruff format" "$bin/ruff" format --quiet --no-cache --config scripts/lint/ruff.toml --diff "${python[@]}"
    example=$(scripts/examples/prepare.sh python)
    # One run for each folder, because mypy refuses two modules of the same name.
    for file in "${python[@]}"; do folders[${file%/*}]=yes; done
    for folder in "${!folders[@]}"; do
        in_folder=()
        for file in "${python[@]}"; do
            [ "${file%/*}" != "$folder" ] || in_folder+=("$file")
        done
        case $folder in
            ./examples/* | ./packaging/* | */interop/clients | */interop/defaults | */interop/diagnoses | */interop/trash)
                mypy=(env MYPYPATH=packaging/python "$bin/mypy" --python-executable "$example/.venv/bin/python")
                ;;
            ./benches/interfaces) mypy=(env MYPYPATH=benches/scale "$bin/mypy") ;;
            *) mypy=("$bin/mypy") ;;
        esac
        check mypy "${mypy[@]}" --strict --follow-imports silent --no-error-summary --cache-dir target/mypy "${in_folder[@]}"
    done
}

check_javascript() {
    local modules=$tools/node/node_modules tsc example
    command -v npm >/dev/null || cannot_have "eslint and tsc" "install Node 26 or later, with npm"
    provide "$tools/node" scripts/lint/package-lock.json install_node_tools
    # The configuration must lie beside the modules that it imports.
    cat >"$tools/node/eslint.config.mjs" <<'END'
import js from "@eslint/js";
import globals from "globals";

export default [
    js.configs.recommended,
    { files: ["**/*.js"], languageOptions: { globals: globals.browser } },
    { files: ["**/*.mjs", "**/*.cjs"], languageOptions: { globals: globals.node } },
];
END
    check eslint "$modules/.bin/eslint" --config "$tools/node/eslint.config.mjs" --max-warnings 0 \
        "${browser[@]}" "${node[@]}" "${node_example[@]}"
    tsc=("$modules/.bin/tsc" --ignoreConfig --noEmit --allowJs --checkJs --strict --skipLibCheck --target es2025
        --module preserve --moduleDetection force)
    [ ${#browser[@]} = 0 ] || check tsc "${tsc[@]}" --lib es2025,dom "${browser[@]}"
    tsc+=(--lib es2025 --typeRoots "$modules/@types" --types node)
    [ ${#node[@]} = 0 ] || check tsc "${tsc[@]}" "${node[@]}"
    example=$(scripts/examples/prepare.sh node)
    check tsc "${tsc[@]}" "$example"/*.mjs
}

check_java() {
    local project example
    if ! command -v mvn >/dev/null || ! javac --release 25 --version >/dev/null 2>&1; then
        echo "lint: did not run javac in examples/: install Maven 3.10, and a JDK 25 or later"
        java=()
        return
    fi
    for project in java spring; do
        example=$(scripts/examples/prepare.sh "$project")
        # `--quiet` would hide the warnings.
        check javac mvn --batch-mode --file "$example" -Dorg.slf4j.simpleLogger.defaultLogLevel=warn \
            -Dmaven.compiler.failOnWarning test-compile
    done
}

# shellcheck disable=SC2317,SC2329 # called by check
is_formatted_go() {
    local changes
    changes=$(gofmt -d "$@") && [ -z "$changes" ] && return
    echo "$changes" >&2
    return 1
}

check_go() {
    local file folder module sources
    local -A folders
    local -x GOPROXY=off GOTOOLCHAIN=local
    # `go vet` compiles all imports, but needs only their types.
    local -x CGO_ENABLED=0 GOFLAGS="'-gcflags=all=-N -l -dwarf=false'"
    if ! command -v go >/dev/null || ! command -v gofmt >/dev/null; then
        echo "lint: did not run gofmt and go vet: install Go"
        go=()
        return
    fi
    check gofmt is_formatted_go "${go[@]}"
    for file in "${go[@]}"; do folders[${file%/*}]=yes; done
    for folder in "${!folders[@]}"; do
        module=$folder sources=(.)
        # A program without a module of its own is built with the module of Kafka's clients.
        [ -e "$folder/go.mod" ] || module=tools/support/interop/clients/go sources=("$PWD/${folder#./}"/*.go)
        if go -C "$module" list -deps -test "${sources[@]}" >/dev/null 2>&1; then
            check "go vet" go -C "$module" vet "${sources[@]}"
        else
            echo "lint: did not run go vet in $folder, because its imports cannot be loaded: run go -C $module mod download"
        fi
    done
}

find_files
javascript=$((${#browser[@]} + ${#node[@]} + ${#node_example[@]}))
[ ${#shell[@]} = 0 ] || check_shell
[ ${#python[@]} = 0 ] || check_python
[ "$javascript" = 0 ] || check_javascript
[ ${#go[@]} = 0 ] || check_go
[ ${#java[@]} = 0 ] || check_java
echo "lint: checked ${#shell[@]} shell, ${#python[@]} Python, $javascript JavaScript, ${#go[@]} Go and ${#java[@]} Java files"
exit "$status"
