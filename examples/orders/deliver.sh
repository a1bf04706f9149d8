#!/bin/sh
# Posts a job of `thalweg work` to the URL in the first argument.
status=$(curl --silent --show-error --max-time 20 --output /dev/null --write-out '%{http_code}' \
    --header "Idempotency-Key: $THALWEG_TOPIC-$THALWEG_PARTITION-$THALWEG_OFFSET" \
    --header 'Content-Type: application/json' --data-binary @- "$1") || exit 1
case $status in
    2??) exit 0 ;;
    400 | 413 | 422) code=65 ;; # The endpoint refuses this job, so no further attempt can help.
    *) code=1 ;;
esac
echo "the endpoint responded with $status" >&2
exit "$code"
