# Runs both jobs of .ci/run, which together have all tests and lints.
name: CI

on:
  push:
    branches: [main]
  pull_request:

permissions:
  contents: read

concurrency:
  group: ci-${{ github.ref }}
  cancel-in-progress: ${{ github.event_name == 'pull_request' }}

jobs:
  verify:
    strategy:
      fail-fast: false
      matrix:
        job: [quick, slow]
    runs-on: ubuntu-24.04
    timeout-minutes: 120
    steps:
      - uses: actions/checkout@v7
        with:
          # The test of upgrades builds the earlier release from the history.
          fetch-depth: 0
          persist-credentials: false
      - name: Install the Rust of Cargo.toml
        run: |
          rust=$(sed -n 's/^rust-version = "\(.*\)"$/\1/p' Cargo.toml)
          rustup toolchain install "$rust" --profile minimal --component clippy,rustfmt
          rustup default "$rust"
      # With an earlier Go, the lints would leave out `go vet`.
      - uses: actions/setup-go@v7
        with:
          go-version-file: examples/go/go.mod
          cache: false
      - uses: actions/setup-python@v7
        with:
          python-version-file: .python-version
      - uses: actions/setup-node@v7
        with:
          node-version-file: scripts/lint/package.json
      - uses: actions/setup-java@v6
        with:
          distribution: temurin
          java-version: 25
      - name: Install Maven 3.10
        env:
          VERSION: 3.10.3
        run: |
          curl --fail --silent --show-error --output "$RUNNER_TEMP/maven.tar.gz" \
            "https://repo.maven.apache.org/maven2/org/apache/maven/apache-maven/$VERSION/apache-maven-$VERSION-bin.tar.gz"
          tar -xzf "$RUNNER_TEMP/maven.tar.gz" -C "$RUNNER_TEMP"
          echo "$RUNNER_TEMP/apache-maven-$VERSION/bin" >>"$GITHUB_PATH"
      - name: Install GCC 16
        run: |
          sudo add-apt-repository --yes ppa:ubuntu-toolchain-r/test
          sudo apt-get install --yes g++-16
          for name in cc gcc; do sudo ln -sf /usr/bin/gcc-16 "/usr/local/bin/$name"; done
          for name in c++ g++; do sudo ln -sf /usr/bin/g++-16 "/usr/local/bin/$name"; done
      - uses: actions/cache@v6
        with:
          path: ~/.cache/thalweg
          key: ci-${{ matrix.job }}-${{ hashFiles('Cargo.lock', 'Cargo.toml', 'scripts/**') }}
          restore-keys: ci-${{ matrix.job }}-
      # In CI no test may be left out, and some need loop devices and network namespaces.
      - name: Run the job, as root
        run: sudo --preserve-env env "PATH=$PATH" "HOME=$HOME" .ci/run ${{ matrix.job }}
      - name: Let the runner's user save the cache
        run: sudo chown -R "$USER" ~/.cache/thalweg
