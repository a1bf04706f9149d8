#!/usr/bin/env bash
# Takes the Helm chart through its bad days, with Kubernetes' real API server and controllers: a release whose pods are all broken,
# rollbacks, `kubectl scale` and an uninstall. Each step has a namespace of its own.
#
#   scripts/helm-check.sh [STEP...]       THALWEG names the program; the default is target/debug/thalweg
#
# The cluster has no nodes, so this script reports the states of pods as a kubelet would. The tests in tools/tests/cluster/kubernetes
# run the pods' processes. Everything runs in new namespaces for network and processes, and ends with the script.
set -euo pipefail
cd "$(dirname "$0")/.."
PATH=$PWD/target/programs:$PATH:/usr/sbin:/sbin

if [ $$ != 1 ]; then
    {
        scripts/conda-package.sh kubernetes-helm=4.2.0 helm
        scripts/conda-package.sh etcd=3.4.16 etcd
        scripts/conda-package.sh kubernetes-client=1.34.3 kubectl
        scripts/conda-package.sh kubernetes-server=1.34.3 kube-apiserver
        scripts/conda-package.sh kubernetes-server=1.34.3 kube-controller-manager
    } >/dev/null
    options=(--net --pid --fork --kill-child --mount-proc)
    [ "$(id -u)" = 0 ] || options+=(--map-root-user)
    exec unshare "${options[@]}" scripts/helm-check.sh "$@"
fi

# shellcheck source=scripts/helm-check/cluster.sh
. scripts/helm-check/cluster.sh
# shellcheck source=scripts/helm-check/steps.sh
. scripts/helm-check/steps.sh

[ $# != 0 ] || set -- "${steps[@]}"
for step; do
    [[ " ${steps[*]} " = *" $step "* ]] || { echo "no step is called $step; there are: ${steps[*]}" >&2 && exit 2; }
done
start_kubernetes
for step; do
    echo "== $step"
    use_namespace "${step//_/-}"
    "$step"
done
rm -rf "$work"
echo "$# passed, 0 failed"
