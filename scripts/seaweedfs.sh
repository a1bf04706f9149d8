#!/usr/bin/env bash
# Runs a command beside a real S3 server: SeaweedFS on loopback, with an empty bucket, static keys and no telemetry.
#
#   scripts/seaweedfs.sh COMMAND [ARGUMENT...]
#
# The command gets THALWEG_TEST_S3_URL, THALWEG_TEST_S3_ENDPOINT and THALWEG_TEST_S3_CREDENTIALS_FILE. The server and its data
# end with the command.
set -euo pipefail

if [ $# = 0 ]; then echo "usage: $0 COMMAND [ARGUMENT...]" >&2; exit 2; fi
weed=$("$(dirname "$0")/conda-package.sh" seaweedfs=4.18 weed)
folder=$(mktemp -d)
server=
# shellcheck disable=SC2317,SC2329 # the trap calls it
stop() {
    if [ -n "$server" ]; then
        kill -KILL "$server" || true
        wait "$server" || true
    fi
    rm -rf "$folder"
} 2>/dev/null
trap stop EXIT

read -r -a ports < <(python3 -c '
import socket
sockets = [socket.create_server(("127.0.0.1", 0)) for _ in range(8)]
print(*(it.getsockname()[1] for it in sockets))')
export THALWEG_TEST_S3_URL=s3://tiered/test THALWEG_TEST_S3_ENDPOINT=http://127.0.0.1:${ports[6]}
export THALWEG_TEST_S3_CREDENTIALS_FILE=$folder/credentials
printf 'AWS_ACCESS_KEY_ID=test-id\nAWS_SECRET_ACCESS_KEY=test-secret\n' >"$THALWEG_TEST_S3_CREDENTIALS_FILE"
cat >"$folder/s3.json" <<'END'
{"identities": [{"name": "test", "actions": ["Admin"], "credentials": [{"accessKey": "test-id", "secretKey": "test-secret"}]}]}
END

"$weed" server -dir="$folder" -ip=127.0.0.1 -ip.bind=127.0.0.1 -master.telemetry=false \
    -master.port="${ports[0]}" -master.port.grpc="${ports[1]}" -master.volumeSizeLimitMB=1024 \
    -volume.port="${ports[2]}" -volume.port.grpc="${ports[3]}" -volume.max=100 \
    -filer.port="${ports[4]}" -filer.port.grpc="${ports[5]}" -filer.localSocket="$folder/filer.sock" \
    -s3 -s3.ip.bind=127.0.0.1 -s3.port="${ports[6]}" -s3.port.grpc="${ports[7]}" -s3.port.iceberg=0 \
    -s3.config="$folder/s3.json" -s3.localSocket="$folder/s3.sock" >"$folder/log" 2>&1 &
server=$!

deadline=$((SECONDS + 120))
until curl --silent --fail --noproxy '*' --max-time 10 --output /dev/null --request PUT --user test-id:test-secret \
    --aws-sigv4 aws:amz:us-east-1:s3 --header 'x-amz-content-sha256: UNSIGNED-PAYLOAD' "$THALWEG_TEST_S3_ENDPOINT/tiered"; do
    if [ "$SECONDS" -ge "$deadline" ] || ! kill -0 "$server" 2>/dev/null; then
        echo "SeaweedFS did not start; its log ends with:" >&2
        tail -n 20 "$folder/log" >&2
        exit 1
    fi
    sleep 0.2
done
# A new server needs 15 seconds to add the bucket's volumes. Meanwhile it would hold writes, and
# later apply even those that their senders have given up.
curl --silent --show-error --fail --noproxy '*' --max-time 120 --output /dev/null \
    "http://127.0.0.1:${ports[0]}/vol/grow?collection=tiered&count=7"
"$@"
