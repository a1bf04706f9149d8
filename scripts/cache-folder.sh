#!/usr/bin/env bash
# Prints the folder for builds and tools that outlast a checkout. The folder may be deleted between
# runs.
set -euo pipefail
folder=${XDG_CACHE_HOME:-$HOME/.cache}/thalweg
mkdir -p "$folder"
echo "$folder"
