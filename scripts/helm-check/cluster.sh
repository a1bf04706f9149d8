# shellcheck shell=bash
# Kubernetes without nodes, for helm-check.sh: its servers, and a stand-in for the kubelet.

thalweg=$(realpath "${THALWEG:-target/debug/thalweg}")
work=$(mktemp -d)
export KUBECONFIG=$work/kubeconfig KUBECACHEDIR=$work/cache

fail() {
    echo "failed: $1; the logs stay in $work" >&2
    exit 1
}

# expect <text> <command>...: the command prints exactly this text.
expect() {
    local found
    found=$("${@:2}")
    [ "$found" = "$1" ] || fail "\`${*:2}\` prints '$found' instead of '$1'"
}

# await <text> <command>...: the same, within three minutes.
await() {
    local end=$((SECONDS + 180))
    until [ "$("${@:2}" 2>/dev/null)" = "$1" ] || [ $SECONDS -ge $end ]; do sleep 0.5; done
    expect "$@"
}

# field <object> <JSONPath>
field() { kubectl get "$1" --output "jsonpath={$2}"; }

# The ports are free, because the network is the script's own.
start_kubernetes() {
    ip link set lo up
    openssl genrsa -out "$work/key" 2048 2>/dev/null
    echo token,admin,1,system:masters >"$work/tokens"
    etcd --data-dir "$work/etcd" >"$work/etcd.log" 2>&1 &
    kube-apiserver --etcd-servers http://127.0.0.1:2379 --bind-address 127.0.0.1 --advertise-address 127.0.0.1 \
        --endpoint-reconciler-type none --service-cluster-ip-range 10.96.0.0/16 --cert-dir "$work/certificates" \
        --token-auth-file "$work/tokens" --service-account-issuer https://localhost \
        --service-account-key-file "$work/key" --service-account-signing-key-file "$work/key" >"$work/api-server.log" 2>&1 &
    {
        kubectl config set-cluster check --server https://127.0.0.1:6443 --insecure-skip-tls-verify
        kubectl config set-credentials admin --token token
        kubectl config set-context check --cluster check --user admin
        kubectl config use-context check
    } >/dev/null
    await ok kubectl get --raw /readyz
    kube-controller-manager --kubeconfig "$KUBECONFIG" --secure-port 0 --leader-elect=false \
        --controllers statefulset,job,serviceaccount,garbagecollector >"$work/controllers.log" 2>&1 &
}

use_namespace() {
    kubectl create namespace "$1" >/dev/null
    kubectl config set-context check --namespace "$1" >/dev/null
    await default field serviceaccount/default .metadata.name
}

# report <pod> <status as JSON>
report() { kubectl patch pod "$1" --subresource status --patch "{\"status\":$2}" >/dev/null; }

report_ready() {
    local pod
    for pod; do report "$pod" '{"phase":"Running","conditions":[{"type":"Ready","status":"True"}]}'; done
}

job_pods() {
    kubectl get pods --selector app.kubernetes.io/component=drain --field-selector status.phase=Pending --output name
}

count_job_pods() { job_pods | wc -l; }

# Waits for the pod of the drain job, and prints its name.
job_pod() {
    await 1 count_job_pods
    basename "$(job_pods)"
}

# run_job <pod>: runs the pod's command with its values from ConfigMaps. No broker runs, so a job that needs a broker fails.
run_job() {
    local name map key args variables=("XDG_CONFIG_HOME=$work/job")
    mkdir -p "$work/job/thalweg"
    field "pod/$1" .metadata.annotations.thalweg/contexts |
        sed -e 's/^broker = .*/broker = "127.0.0.1:9092"/' -e "s|/etc/thalweg/|$work/|" >"$work/job/thalweg/contexts.toml"
    while read -r name map key; do
        [ -z "$map" ] || variables+=("$name=$(field "configmap/$map" ".data.$key")")
    done < <(field "pod/$1" 'range .spec.containers[0].env[*]}{.name} {.valueFrom.configMapKeyRef.name} {.valueFrom.configMapKeyRef.key}{"\n"}{end')
    read -ra args <<<"$(field "pod/$1" '.spec.containers[0].args[*]')"
    env -i "${variables[@]}" "$thalweg" "${args[@]/#--timeout=*/--timeout=1s}" >"$work/job.log" 2>&1
}
