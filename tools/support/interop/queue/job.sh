#!/usr/bin/env bash
# Works on one record, as a command of `thalweg work`: job.sh WORKER. The exit status 0 accepts, 65 rejects and 1 releases.
set -euo pipefail
value=$(cat) attempt=${THALWEG_ATTEMPT:?}
plan=${value##*:}
echo "$(date +%s%3N) $1 $attempt $value"
sleep 0.02
case ${plan:(attempt < ${#plan} ? attempt : ${#plan}) - 1:1} in
    a) exit 0 ;;
    x) exit 65 ;;
    *) exit 1 ;;
esac
