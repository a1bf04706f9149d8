# Builds the packages for a tag of packaging/release.sh, and attaches them to a draft of the release.
name: Release

on:
  push:
    tags: ["v[0-9]+.[0-9]+.[0-9]+"]

permissions:
  contents: write

jobs:
  packages:
    runs-on: ubuntu-24.04
    timeout-minutes: 120
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - name: Compare the tag with the workspace's version
        run: test "$GITHUB_REF_NAME" = "v$(packaging/version.sh)"
      - name: Install the Rust of Cargo.toml
        run: |
          rust=$(sed -n 's/^rust-version = "\(.*\)"$/\1/p' Cargo.toml)
          rustup toolchain install "$rust" --profile minimal --target x86_64-unknown-linux-musl,aarch64-unknown-linux-musl
          rustup default "$rust"
      - uses: actions/setup-python@v7
        with:
          python-version-file: .python-version
      - name: Build the packages
        run: |
          packaging/package.sh x86_64-unknown-linux-musl
          packaging/package.sh aarch64-unknown-linux-musl
      - name: Try the packages in a new Debian
        run: |
          sudo apt-get update
          sudo apt-get install --yes debootstrap debian-archive-keyring systemd-container
          sudo packaging/package-check.sh
      - name: Draft the release, with its section of CHANGELOG.md
        env:
          GH_TOKEN: ${{ github.token }}
        run: |
          awk -v version="${GITHUB_REF_NAME#v}" '/^## / { inside = $2 == version; next } inside' CHANGELOG.md >target/notes.md
          gh release create "$GITHUB_REF_NAME" --repo "$GITHUB_REPOSITORY" --draft --verify-tag \
            --title "Thalweg ${GITHUB_REF_NAME#v}" --notes-file target/notes.md target/dist/*
