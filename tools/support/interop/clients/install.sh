# Installs the clients in the versions that the files of each language pin. To be sourced by ../clients.sh.

# install <runtime>: sets `missing` where it fails.
install() {
    local tools=()
    case $1 in
        java) fetch_kafka || return 1 ;;
        python) tools=(python3) ;;
        node) tools=(node npm) ;;
        go) tools=(go) ;;
        rust) tools=(cargo cc make) ;;
    esac
    for tool in "${tools[@]}"; do
        command -v "$tool" >/dev/null || { missing="no $tool"; return 1; }
    done
    if ! "install_$1" >"$installed/$1.txt" 2>&1; then
        missing="cannot be installed: $(tail -1 "$installed/$1.txt")"
        return 1
    fi
}

install_java() {
    javac -d "$installed/java" -cp "$kafka_jars/*" "$sources"/java/*.java
}

install_python() {
    cmp -s "$sources/python/requirements.txt" "$installed/python/.complete" && return
    python3 -m venv --clear "$installed/python" &&
        "$installed/python/bin/python" -m pip install --quiet --requirement "$sources/python/requirements.txt" &&
        cp "$sources/python/requirements.txt" "$installed/python/.complete"
}

install_node() {
    # Node looks for packages beside the program.
    mkdir -p "$installed/node"
    cp "$sources"/node/*.mjs "$installed/node/"
    cmp -s "$sources/node/package.json" "$installed/node/.complete" && return
    cp "$sources/node/package.json" "$installed/node/" && npm install --silent --prefix "$installed/node" &&
        cp "$sources/node/package.json" "$installed/node/.complete"
}

install_go() {
    (cd "$sources/go" && nice go build -o "$installed/go/" .)
}

install_rust() {
    CARGO_TARGET_DIR=$installed/rust nice cargo build --quiet --locked --manifest-path "$sources/rust/Cargo.toml"
}

install_kcat() {
    scripts/debian-package.sh kcat kcat
}

# program_of <runtime>: sets `program`, which runs the steps of its clients.
program_of() {
    case $1 in
        java) program=("${kafka_java[@]}" -cp "$kafka_jars/*:$installed/java" Client) ;;
        python) program=("$installed/python/bin/python" "$sources/python/main.py") ;;
        node) program=(node "$installed/node/main.mjs") ;;
        go) program=("$installed/go/kafka-clients") ;;
        rust) program=("$installed/rust/debug/kafka-clients") ;;
        kcat) program=("$sources/kcat.sh") ;;
    esac
}

# version_of <package>: as its language's file pins it.
version_of() {
    case $1 in
        kafka-clients) echo "$kafka_version" ;;
        kcat) "$sources/kcat.sh" kcat version ;;
        *)
            grep -hoP "\Q$1\E\W+(version\W+|v)?\K[0-9][0-9.]*" \
                "$sources"/{python/requirements.txt,node/package.json,go/go.mod,rust/Cargo.toml}
            ;;
    esac
}
