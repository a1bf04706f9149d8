# shellcheck shell=bash
# shellcheck disable=SC2034,SC2154 # helm-check.sh reads `steps`, and cluster.sh sets `work`
# The steps of helm-check.sh. Each begins without a release.

steps=(broken_pods rolling_update same_size_rollback smaller_rollback failed_rollback kubectl_scale uninstall kept_mode)

# release <option>...: installs or upgrades the release.
release() { helm upgrade --install thalweg deploy/helm/thalweg --reset-values "$@" >"$work/notes"; }

replicas() { field statefulset/thalweg .spec.replicas; }

# The repository of each broker's image, in the order of the pods.
images() {
    kubectl get pods --selector app.kubernetes.io/component=broker --output 'jsonpath={.items[*].spec.containers[0].image}' |
        sed 's/:[^ ]*//g'
}

# after_drain <brokers before> <brokers after> <command>...: the command deletes no pod until a job that needs brokers has succeeded.
after_drain() {
    local helm pod
    "${@:3}" >/dev/null &
    helm=$!
    pod=$(job_pod)
    echo "the password of the admin" >"$work/admin.password"
    ! run_job "$pod" || fail "the job has succeeded without a broker"
    rm "$work/admin.password"
    grep -q 127.0.0.1:9092 "$work/job.log" || fail "the job has not tried to connect"
    expect "$1" replicas
    report "$pod" '{"phase":"Succeeded"}'
    wait "$helm"
    expect "$2" replicas
}

# An update stops at the first pod that is not ready. The command of the notes, which the manual repeats, replaces the others.
broken_pods() {
    local remedy
    release --set image.repository=broken
    await "broken broken broken" images
    release --set image.repository=repaired
    await "broken broken repaired" images
    read -ra remedy < <(grep -o 'delete pods .*' "$work/notes")
    grep -qF "kubectl ${remedy[*]}" docs/operating/kubernetes.md || fail "the manual lacks the command of the notes"
    kubectl "${remedy[@]}" >/dev/null
    await "repaired repaired repaired" images
}

rolling_update() {
    release --set image.repository=old
    await "old old old" images
    report_ready thalweg-{0,1,2}
    release --set image.repository=new
    await "old old new" images
    await "$(field statefulset/thalweg .metadata.generation) 2" \
        field statefulset/thalweg '.status.observedGeneration} {.status.readyReplicas'
    expect "old old new" images
    report_ready thalweg-2
    await "old new new" images
}

# The job of the older revision needs neither a broker nor a login.
same_size_rollback() {
    local helm pod
    release --set auth.enabled=false
    release --set auth.enabled=true
    helm rollback thalweg 1 >/dev/null &
    helm=$!
    pod=$(job_pod)
    run_job "$pod" || fail "the job needs a broker"
    report "$pod" '{"phase":"Succeeded"}'
    wait "$helm"
    release
}

smaller_rollback() {
    release
    release --set replicas=5
    after_drain 5 3 helm rollback thalweg 1
}

# The manual's way out of a rollback whose job does not end.
failed_rollback() {
    release
    release --set replicas=5
    ! helm rollback thalweg 1 --timeout 1s >/dev/null 2>&1 || fail "the rollback has not waited for the drain"
    kubectl delete job thalweg-drain >/dev/null
    helm rollback thalweg 2 --no-hooks >/dev/null
    expect 5 replicas
    await 0 count_job_pods
    after_drain 5 4 release --set replicas=4
}

# An upgrade also drains the brokers that kubectl has added, and takes the number back from kubectl.
kubectl_scale() {
    release
    kubectl scale statefulset thalweg --replicas 5 >/dev/null
    after_drain 5 3 release --force-conflicts
    release --set replicas=4
    expect 4 replicas
}

# The hook before a stop relies on the Service of the pods' names being gone.
uninstall() {
    release
    await "thalweg thalweg thalweg" images
    helm uninstall thalweg --wait --timeout 1m >/dev/null
    await "" kubectl get services,statefulsets,pods,configmaps,jobs --selector app.kubernetes.io/instance=thalweg --output name
    expect "data-thalweg-0 data-thalweg-1 data-thalweg-2" field pvc '.items[*].metadata.name'
    expect "thalweg-admin thalweg-cluster" field secrets '.items[*].metadata.name'
}

access_mode() {
    field statefulset/thalweg '.spec.template.spec.containers[0].args' | grep -o 'access.mode=[a-z]*' || echo none
}

# Without auth.enabled, an upgrade neither opens a cluster nor locks its clients out. Nor does a new release for old volumes.
kept_mode() {
    release --set auth.enabled=false
    expect access.mode=open access_mode
    release
    expect none access_mode
    await "thalweg thalweg thalweg" images
    helm uninstall thalweg --wait --timeout 1m >/dev/null
    release
    expect none access_mode
    release --set auth.enabled=true
    release
    expect access.mode=enforce access_mode
    helm uninstall thalweg --wait --timeout 1m >/dev/null
    release
    expect access.mode=enforce access_mode
}
