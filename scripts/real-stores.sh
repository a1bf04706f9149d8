#!/usr/bin/env bash
# Runs the drill, each way back of tiered storage and an erasure against real servers on loopback: MinIO for S3, and Azurite for Azure.
#
#   scripts/real-stores.sh                   both
#   STORES=azurite scripts/real-stores.sh    only these
#
# Installs MinIO from conda-forge, and Azurite from npm. The servers and their data end with the script.
set -euo pipefail
cd "$(dirname "$0")/.."

azurite_version=3.38.0
folder=$(mktemp -d)
server=
stop() {
    if [ -n "$server" ]; then
        kill -KILL "$server" || true
        wait "$server" || true
    fi
    server=
} 2>/dev/null
trap 'stop; rm -rf "$folder"' EXIT
export THALWEG_TEST_S3_URL THALWEG_TEST_S3_ENDPOINT THALWEG_TEST_S3_CREDENTIALS_FILE=$folder/credentials

free_port() { python3 -c 'import socket; print(socket.create_server(("127.0.0.1", 0)).getsockname()[1])'; }

# create_bucket <URL> <option of curl>...: repeats the request until the server runs.
create_bucket() {
    local deadline=$((SECONDS + 120))
    until curl --silent --fail --noproxy '*' --max-time 10 --output /dev/null --request PUT "$@"; do
        if [ "$SECONDS" -ge "$deadline" ] || ! kill -0 "$server" 2>/dev/null; then
            echo "the server did not start; its log ends with:" >&2
            tail -n 20 "$folder/log" >&2
            exit 1
        fi
        sleep 0.2
    done
}

# The bucket has Object Lock, so it demands checksums.
start_minio() {
    local minio port
    minio=$(scripts/conda-package.sh minio-server=2025.01.20.14.49.07 minio)
    port=$(free_port)
    THALWEG_TEST_S3_URL=s3://tiered/test THALWEG_TEST_S3_ENDPOINT=http://127.0.0.1:$port
    printf 'AWS_ACCESS_KEY_ID=test-id\nAWS_SECRET_ACCESS_KEY=test-secret\n' >"$folder/credentials"
    MINIO_ROOT_USER=test-id MINIO_ROOT_PASSWORD=test-secret MINIO_UPDATE=off MINIO_BROWSER=off \
        "$minio" server --certs-dir "$folder/certs" --address "127.0.0.1:$port" "$folder/minio" >"$folder/log" 2>&1 &
    server=$!
    create_bucket "$THALWEG_TEST_S3_ENDPOINT/tiered" --user test-id:test-secret --aws-sigv4 aws:amz:us-east-1:s3 \
        --header 'x-amz-content-sha256: UNSIGNED-PAYLOAD' --header 'x-amz-bucket-object-lock-enabled: true'
}

start_azurite() {
    local modules port date signature key=test-secret version=2023-11-03
    modules=$(scripts/cache-folder.sh)/azurite-$azurite_version
    [ -x "$modules/node_modules/.bin/azurite-blob" ] ||
        npm install --prefix "$modules" --silent --ignore-scripts --no-audit --no-fund "azurite@$azurite_version"
    port=$(free_port)
    THALWEG_TEST_S3_URL=az://tiered/test THALWEG_TEST_S3_ENDPOINT=http://127.0.0.1:$port/account
    printf 'AZURE_STORAGE_ACCOUNT_NAME=account\nAZURE_STORAGE_ACCOUNT_KEY=%s\n' "$(printf %s "$key" | base64)" >"$folder/credentials"
    AZURITE_ACCOUNTS=account:$(printf %s "$key" | base64) "$modules/node_modules/.bin/azurite-blob" --inMemoryPersistence \
        --disableTelemetry --skipApiVersionCheck --blobHost 127.0.0.1 --blobPort "$port" >"$folder/log" 2>&1 &
    server=$!
    date=$(LC_ALL=C date -u '+%a, %d %b %Y %H:%M:%S GMT')
    signature=$(printf 'PUT\n\n\n\n\n\n\n\n\n\n\n\nx-ms-date:%s\nx-ms-version:%s\n/account/account/tiered\nrestype:container' \
        "$date" "$version" | openssl dgst -sha256 -hmac "$key" -binary | base64)
    create_bucket "$THALWEG_TEST_S3_ENDPOINT/tiered?restype=container" --header "x-ms-date: $date" \
        --header "x-ms-version: $version" --header "Authorization: SharedKey account:$signature"
}

for store in ${STORES:-minio azurite}; do
    case $store in
        minio) start_minio ;;
        azurite) start_azurite ;;
        *) echo "STORES: expected minio or azurite, but got $store" >&2; exit 2 ;;
    esac
    echo "== $store"
    "${CARGO:-cargo}" test --workspace --exclude thalweg-export --all-features --test tools -- --ignored remote::ways_back erasure::no_mark_stays_with_a_bucket
    stop
done
