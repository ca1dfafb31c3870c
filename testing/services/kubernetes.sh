#!/usr/bin/env bash
# Runs the commands of docs/platforms/kubernetes.md under Pod Security "restricted". Needs root.
#
# It starts a cluster in namespaces of its own. To use an existing one, set KUBE_CONTEXT, and IMAGE_REPOSITORY to where
# skopeo may push the images. This machine must then reach the IPs of Services, and the default storage class must offer
# ReadWriteMany and expansion. The script creates one namespace there and deletes it.
#
# With ONLY_SECRETS=1, it ends after "Replace all secrets".
. "$(dirname "$0")/lib.sh"
page=platforms/kubernetes.md

if [[ -z ${PACKAGES:-} ]]; then
  "$repo/scripts/setup.sh" kubernetes
  for package in kubernetes-{server,client}=1.34.3 kubernetes-helm=4.2.0 etcd=3.4.16 coredns=1.8.4; do
    PATH=$("$repo/scripts/conda.sh" $package):$PATH
  done
  export PACKAGES=$work/packages
  mkdir "$PACKAGES" "$work/images"
  builds=("$(dist 1.2.3)")
  [[ -n ${ONLY_SECRETS:-} ]] || builds+=("$(dist 0.11.0 "$("$repo/scripts/release-source.sh")")")
  for build in "${builds[@]}"; do
    cp "$build"/*.tgz "$PACKAGES"
    ln -s "$build"/*_oci.tar "$work/images"
  done
  step "built the packages"
fi

# own_cluster runs this script again beside a new cluster.
own_cluster() {
  local runtime=$cache/containerd group groups=() settings
  if [[ ! -d $runtime ]]; then # unpacked, because installing containerd would start it
    (cd "$work" && { apt-get -qq download containerd runc || { apt-get -qq update && apt-get -qq download containerd runc; }; })
    for deb in "$work"/*.deb; do dpkg-deb -x "$deb" "$work/runtime"; done
    mv "$work/runtime" "$runtime"
  fi
  # With cgroup v1, the cluster gets a child of each cgroup of this script, whose limits then keep applying.
  if [[ -e /sys/fs/cgroup/cgroup.procs ]]; then
    groups=("/sys/fs/cgroup/loggia-$$")
  else
    mapfile -t groups < <(sed -nE "s#^[0-9]+:(name=)?([^:]+):(.*)#/sys/fs/cgroup/\2\3/loggia-$$#p" /proc/self/cgroup)
  fi
  for group in "${groups[@]}"; do
    mkdir "$group"
    defer "(eventually 30 find '$group' -type d -delete)"
    if [[ $group == */cpuset/* ]]; then cp "$group"/../cpuset.{cpus,mems} "$group"; fi
  done
  sysctls() { sysctl vm.overcommit_memory vm.panic_on_oom kernel.panic kernel.panic_on_oops kernel.keys net.ipv4.ip_forward; }
  settings=$(sysctls)
  (
    for group in "${groups[@]}"; do echo $BASHPID >"$group/cgroup.procs"; done
    unset {HTTP,HTTPS,ALL}_PROXY {http,https,all}_proxy
    PATH=$runtime/usr/bin:$runtime/usr/sbin:$PATH HOME=$work TMPDIR=$work \
      KUBE_CONTEXT=test IMAGE_REPOSITORY=localhost/loggia \
      exec unshare --net --mount --pid --cgroup --uts --ipc --fork --kill-child --mount-proc \
      "$repo/testing/services/kubernetes-cluster.sh" "$work" "$repo/testing/services/kubernetes.sh"
  ) &
  pids[cluster]=$!
  defer halt cluster KILL
  wait $! || exit
  [[ $(sysctls) == "$settings" ]] || fail "the machine's settings changed: $(sysctls)"
}
if [[ -z ${KUBE_CONTEXT:-} ]]; then
  own_cluster
  exit
fi
for image in "$work"/images/*_oci.tar; do
  if [[ -e $image ]]; then skopeo copy --all "oci-archive:$image" "docker://${IMAGE_REPOSITORY:?}:$(cut -d_ -f2 <<<"${image##*/}")"; fi
done

cd "$work"
cp "$PACKAGES"/*.tgz .
(umask 077 && kubectl config view --flatten --minify --context "$KUBE_CONTEXT" >kubeconfig)
unset "${!LOGGIA_@}"
export KUBECONFIG=$work/kubeconfig KUBECACHEDIR=$work/cache XDG_{CACHE,CONFIG,STATE,DATA}_HOME=$work/home
namespace=loggia-test-$RANDOM
kubectl create namespace $namespace >/dev/null
defer kubectl delete namespace $namespace --wait=false
defer '((code == 0)) || { kubectl get pods,pvc; kubectl logs --prefix --tail 15 -l app.kubernetes.io/name=loggia; }'
kubectl label namespace $namespace pod-security.kubernetes.io/enforce=restricted >/dev/null
kubectl config set-context --current --namespace $namespace >/dev/null

# block TEXT [SED] prints a code block of the manual, and follow runs it.
block() { manual $page "$1" | sed "s#registry.example.org/loggia#$IMAGE_REPOSITORY#; s/\.default\./.$namespace./; ${2:-}"; }
follow() {
  local commands
  commands=$(block "$@")
  eval "$commands" >>commands.log
}
ready() { for pod; do eventually 300 kubectl wait --for=condition=Ready "pod/loggia-$pod"; done; }
upgrade() { helm upgrade loggia loggia-1.2.3.tgz -f values.yaml "$@"; }
members() { [[ $(in_pod loggia-south-0 members | grep -c alive) == "$1" ]]; }

# loggia is the CLI on a machine that resolves the names of the Services.
loggia() { unshare --mount sh -c 'mount --bind "$0" /etc/hosts && exec "$@"' "$work/hosts" "$LOGGIA" "$@"; }
resolve() { { echo 127.0.0.1 localhost; kubectl get services --no-headers | awk '$3 != "None" { print $3, $1 }'; } >hosts; }
at() { loggia "${@:2}" --address "$1" --cacert ca.crt --token-file admin.token; }
pulls() { rm -f "pulled.$1"; at "loggia-$1:7443" pull prod/debian/1.0.0 -o "pulled.$1" && cmp "pulled.$1" disk.raw; } 2>>commands.log >&2

# install VERSION [VALUES] follows the installation. East keeps its store on a shared volume, so that it can have two pods.
install() {
  block '# values.yaml' 's#east: {replicas: 1#&, stores: [{name: main, kind: filesystem, path: /shared/'"$1-$SECONDS"'}]#' >values.yaml
  block 'secretName: loggia-keys' 's#^extraVolumes: .#&{name: shared, persistentVolumeClaim: {claimName: shared}}, #
    s#^extraVolumeMounts: .#&{name: shared, mountPath: /shared}, #' >>values.yaml
  echo "${2:-}" >>values.yaml
  rm -rf tokens
  for text in 'helm install' 'mkdir tokens' 'bootstrap=""' 'ca export'; do follow "$text" "s/1\.2\.3/$1/"; done
  ready east-0 south-0
  resolve
  follow 'port-forward' 's/--token-file/--force &/'
  pids[forward]=$!
  eventually 60 prints south loggia members
  halt forward
  eventually 60 prints '^south/main +ok' in_pod loggia-west-0 store list
  eventually 60 at loggia-west:7443 publish disk.raw prod/debian/1.0.0 --regions west,east,south
  step "installed $1"
}
uninstall() {
  helm uninstall loggia --wait
  kubectl delete pvc -l app.kubernetes.io/name=loggia
  kubectl delete secret loggia-join
} >>commands.log

# workload ADDRESSES publishes, pulls and writes until the file "stop" exists. Each command gets one try.
workload() {
  local name=load$RANDOM n=0
  until [[ -e stop ]]; do
    head -c 2M /dev/urandom >$name.raw
    at "$1" publish $name.raw $name/i/1.0.$((++n)) --regions west,east,south
    at "$1" pull $name/i/1.0.$n -o - | cmp - $name.raw
    at "$1" gallery create $name.$n
    at "$1" gallery delete $name.$n --yes
  done
  [[ $(at "$1" version list $name/i --quiet | wc -l) == "$n" ]]
  echo "$((4 * n)) commands through $1" >>counts
}
# restart_under_load CLIENTS POD... replaces the pods in turn. Each word of CLIENTS is the addresses of one workload.
restart_under_load() {
  local clients=$1 addresses pod began
  rm -f stop counts
  for addresses in $clients; do spawn "$addresses" workload "$addresses"; done
  for pod in "${@:2}"; do
    follow 'config validate' "s/west-0/$pod/g"
    began=$SECONDS
    follow 'kubectl delete pod loggia-west-0 &&' "s/west-0/$pod/g"
    step "replaced $pod in $((SECONDS - began)) s"
  done
  touch stop
  for addresses in $clients; do
    wait "${pids[$addresses]}" || fail "a command through $addresses failed"
  done
  step "none failed: $(paste -sd, counts)"
}
# prepare_recovery [SED] stops west and writes the recovery pod.
prepare_recovery() {
  follow 'replicas=0'
  block 'kind: Pod' "${1:-}" >recover.yaml
}

recover_with_new_secrets() {
  block 'kind: Pod' "s#args: .*#$(block '--new-secrets, --yes')#" >recover.yaml
  follow 'kubectl logs'
}
restore_with_new_secrets() {
  block 'kind: Pod' "s#args: .*#$(block 'operator, restore' 's/]/, --new-secrets]/')#" >recover.yaml
  follow 'mv data data.old' '1!d'
  follow 'kubectl attach'
  follow 'mv data data.old' 1d
}
# stolen TEXT runs commands of the page on stolen secrets through a Service.
stolen() {
  page=operations/stolen.md LOGGIA_ADDRESS=loggia-west:7443 LOGGIA_CACERT=ca.crt LOGGIA_TOKEN_FILE=admin.token \
    follow "$1" "s#/backup/#$way-#; s/prod-2/prod-$way/"
}
# Each region has an encrypted version of its own, which is lost with its store.
has_own_version() { at "loggia-$1:7443" pull "prod/$1/1.0.0" -o - | cmp - disk.raw; }
# replace_secrets recover|restore REGION... ends by deleting the old directories of the regions.
replace_secrets() {
  local way=$1 region
  follow 'operator backup'
  cp admin.token old.token
  cp ca.crt old.crt
  follow 'instance=loggia --replicas=0'
  "${way}_with_new_secrets"
  follow 'delete pod loggia-recover'
  follow 'for pod in'
  follow 'kubectl replace'
  rm -r tokens
  for text in 'mkdir tokens' 'ca export' 'loggia-east loggia-south --replicas=1'; do follow "$text"; done
  ready east-0 south-0
  eventually 60 members 3
  refuses 'token' loggia members --address loggia-west:7443 --cacert ca.crt --token-file old.token
  eventually 60 prints 'downloads resume' at loggia-south:7443 status
  for text in 'bundle.crt' 'ca retire' 'encryption-set rotate' 'downloads resume'; do stolen "$text"; done
  cp new.crt ca.crt
  refuses 'certificate' loggia members --address loggia-west:7443 --cacert old.crt --token-file admin.token
  for region in "${@:2}"; do follow 'rm -r data.old' "s/south/$region/"; done
  for region in west east south; do eventually 120 has_own_version $region; done
  step "replaced all secrets with operator $way"
}

kubectl create -f - >/dev/null <<<'{"apiVersion": "v1", "kind": "PersistentVolumeClaim", "metadata": {"name": "shared"},
  "spec": {"accessModes": ["ReadWriteMany"], "resources": {"requests": {"storage": "10Gi"}}}}'
head -c 8M /dev/urandom >disk.raw
follow 'in_pod()'
follow 'on_volume()'
follow 'generic loggia-keys'

install 1.2.3 'readinessPath: /pullz'
at loggia-west:7443 encryption-set create prod >>commands.log
at loggia-west:7443 publish disk.raw prod/shared/1.0.0 --regions west,south --encryption-set prod >>commands.log
for region in west east south; do
  at loggia-$region:7443 encryption-set create $region >>commands.log
  at loggia-$region:7443 publish disk.raw prod/$region/1.0.0 --regions $region --encryption-set $region >>commands.log
done
replace_secrets recover east south
replace_secrets restore west
[[ -z ${ONLY_SECRETS:-} ]] || exit 0
uninstall

install 0.11.0
upgrade >>commands.log
restart_under_load loggia-east:7443,loggia-south:7443,loggia-west:7443 east-0 south-0 west-0
[[ $(in_pod loggia-south-0 members | grep -c 1.2.3) == 3 ]]
pulls west
step "upgraded from 0.11.0"
uninstall

install 1.2.3
east_replicas() { sed -i -E "s/(east: \{replicas:) [0-9]/\1 $1/" values.yaml; }
east_replicas 2
follow '--seat standby'
eventually 60 members 4
restart_under_load "loggia-east:7443 loggia-west:7443" west-0 east-0 east-1 south-0

east_replicas 1
follow 'members remove loggia-east-1' '/delete pvc/d'
refuses 'data-loggia-east-1 is left' upgrade --set regions.east.replicas=2
follow 'members remove loggia-east-1' '/delete pvc/!d'
east_replicas 2
follow '--seat standby'
eventually 60 members 4
east_replicas 1
follow 'members remove loggia-east-1'
step "scaled down and up"

sed -i 's/west: {replicas: 1/&, persistence: {size: 200Gi}/' values.yaml
refuses 'Grow a volume' upgrade
follow 'patch pvc'
upgrade >>commands.log
refuses 'Grow a volume' upgrade --set regions.west.persistence.size=100Gi
prints 200Gi kubectl get statefulset loggia-west -o 'jsonpath={.spec.volumeClaimTemplates[0].spec.resources}'
pulls west
step "grew a volume"

follow 'members remove loggia-west-0'
follow 'delete pvc data-loggia-west-0 --wait'
eventually 120 prints '^west/main +unavailable' in_pod loggia-south-0 store list
follow 'store remove'
eventually 180 pulls west
eventually 60 members 3
step "replaced the first pod's volume"

follow 'operator backup'
kubectl scale statefulset loggia-east loggia-south --replicas=0 >>commands.log
kubectl delete pvc data-loggia-{east,south}-0 >>commands.log
prepare_recovery
follow 'kubectl logs'
follow 'delete pod loggia-recover'
eventually 60 at loggia-west:7443 gallery create recovered
follow 'downloads resume'
eventually 120 pulls west
step "recovered from one node"

uninstall
follow 'helm install' 's/ --set bootstrap=west//; /kubectl wait/d'
resolve
eventually 120 prints Bound kubectl get pvc data-loggia-west-0
prepare_recovery "s#args: .*#$(block 'operator, restore')#"
follow 'kubectl attach'
follow 'delete pod loggia-recover' '/kubectl wait/d'
eventually 120 in_pod loggia-west-0 members
follow 'downloads resume'
rm -r tokens
follow 'mkdir tokens'
ready east-0
eventually 180 pulls east
eventually 180 in_pod loggia-west-0 store remove west/main --lost
eventually 180 pulls west
refuses 'does not exist' at loggia-west:7443 gallery show recovered
step "restored a backup"
