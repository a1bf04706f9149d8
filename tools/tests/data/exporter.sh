#!/bin/sh
# Stands in for thalweg-export: prints its path, its parent process and each argument on a line.
printf '%s\n' "$0" "$PPID" "$@"
exit 7
