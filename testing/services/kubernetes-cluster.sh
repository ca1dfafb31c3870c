#!/usr/bin/env bash
# Runs a command beside a Kubernetes cluster of one node. It must be the first process of new network, mount, pid, cgroup,
# uts and ipc namespaces, so that the cluster reaches nothing and ends with it. kubernetes.sh starts it.
#
#   kubernetes-cluster.sh DIR COMMAND...
set -euo pipefail
[[ $$ == 1 ]] || { echo "run testing/services/kubernetes.sh instead" >&2; exit 2; }
dir=$1 ip=10.244.0.1
cd "$dir"
export KUBECONFIG=$dir/kubeconfig
daemon() { { "${@:2}" || touch ended; } >"$1.out" 2>&1 </dev/null & }
await() {
  until $1 &>/dev/null; do
    [[ ! -e ended ]] && ((SECONDS < 600)) || { tail -n 5 ./*.out; echo "FAIL: $1"; exit 1; }
    sleep 1
  done
}

# A kubelet would change these settings for the whole machine, so it gets plain files.
for path in /proc/sys/*; do [[ $path == */net ]] || mount --bind -o ro "$path" "$path"; done
for setting in vm/{overcommit_memory,panic_on_oom} kernel/{panic,panic_on_oops,keys/root_max{keys,bytes}}; do
  cat "/proc/sys/$setting" >"${setting##*/}"
  mount --bind "${setting##*/}" "/proc/sys/$setting"
done
mkdir -p lib log dev cni
mount --bind lib /var/lib
mount --bind log /var/log
mount -t tmpfs tmpfs /run
mount -t tmpfs tmpfs dev
cp -a /dev/{null,zero,full,random,urandom,tty,fd,stdin,stdout,stderr} dev
mkdir dev/{pts,shm}
ln -s pts/ptmx dev/ptmx
ln -s null dev/kmsg
mount --move dev /dev
mount -t devpts -o newinstance,ptmxmode=666 devpts /dev/pts
hierarchy=$(stat -fc %T /sys/fs/cgroup)
mount -t sysfs -o ro sysfs /sys
if [[ $hierarchy == cgroup2fs ]]; then
  mount -t cgroup2 cgroup2 /sys/fs/cgroup
  mkdir /sys/fs/cgroup/init
  for pid in $(</sys/fs/cgroup/cgroup.procs); do echo "$pid" >/sys/fs/cgroup/init/cgroup.procs; done
else
  mount -t tmpfs tmpfs /sys/fs/cgroup
  for controllers in $(cut -d: -f2 /proc/self/cgroup); do
    mount --mkdir -t cgroup -o "${controllers/#name=/none,name=}" cgroup "/sys/fs/cgroup/${controllers#name=}"
  done
fi
mount --make-rshared /
hostname node

ip link set lo up
ip link add pods address 02:00:00:00:00:01 up type bridge
ip address add $ip/24 dev pods
ip route add 10.96.0.0/16 dev pods
echo 1 | tee /proc/sys/net/ipv4/ip_forward >/proc/sys/net/bridge/bridge-nf-call-iptables

openssl req -x509 -newkey rsa:2048 -nodes -keyout key.pem -out cert.pem -subj /CN=test -addext subjectAltName=IP:$ip 2>/dev/null
token=$(openssl rand -hex 16)
echo "$token,admin,admin,system:masters" >tokens.csv
cat >kubeconfig <<EOF
{apiVersion: v1, kind: Config, current-context: test, contexts: [{name: test, context: {cluster: test, user: admin}}],
 clusters: [{name: test, cluster: {server: "https://$ip:6443", certificate-authority: $dir/cert.pem}}],
 users: [{name: admin, user: {token: "$token"}}]}
EOF
daemon etcd etcd --data-dir etcd --unsafe-no-fsync
daemon apiserver kube-apiserver --etcd-servers http://127.0.0.1:2379 --advertise-address $ip --token-auth-file tokens.csv \
  --tls-cert-file cert.pem --tls-private-key-file key.pem --service-cluster-ip-range 10.96.0.0/16 \
  --service-account-issuer https://$ip:6443 --service-account-key-file key.pem --service-account-signing-key-file key.pem \
  --kubelet-preferred-address-types InternalIP

cat >cni/pods.conflist <<EOF
{"cniVersion": "1.0.0", "name": "pods", "plugins": [{"type": "bridge", "bridge": "pods", "hairpinMode": true,
  "ipam": {"type": "host-local", "subnet": "10.244.0.0/24", "gateway": "$ip", "routes": [{"dst": "10.96.0.0/16"}]}}]}
EOF
cat >containerd.toml <<EOF
version = 2
disabled_plugins = ["io.containerd.internal.v1.opt"]
[plugins."io.containerd.grpc.v1.cri"]
sandbox_image = "localhost/pause:1"
restrict_oom_score_adj = true
disable_apparmor = true
cni = {bin_dir = "/usr/lib/cni", conf_dir = "$dir/cni"}
EOF
daemon containerd containerd --config containerd.toml

# One image serves as the sandbox of pods, whose program does nothing, and as the manual's busybox.
mkdir -p layer/bin
gcc -static -xc -o layer/pause - <<<'int pause(void); int main(void) { for (;;) pause(); }'
cp "$(command -v busybox)" layer/bin
"$dir/layer/bin/busybox" --install layer/bin
tar -cf layer.tar --mode=755 -C layer pause bin
jq -n --arg layer "sha256:$(sha256sum layer.tar | cut -c-64)" '{os: "linux", architecture: "amd64",
  config: {User: "65535", Entrypoint: ["/pause"], Env: ["PATH=/bin"]}, rootfs: {type: "layers", diff_ids: [$layer]}}' >config.json
echo '[{"Config": "config.json", "RepoTags": ["localhost/pause:1", "busybox:stable"], "Layers": ["layer.tar"]}]' >manifest.json
await 'ctr version'
tar -c manifest.json config.json layer.tar | ctr -n k8s.io images import - >/dev/null
for image in images/*; do ctr -n k8s.io images import "$image" >/dev/null; done

await 'kubectl get --raw /readyz'
daemon controllers kube-controller-manager --kubeconfig kubeconfig --leader-elect=false --secure-port 0 \
  --node-monitor-grace-period 5m --flex-volume-plugin-dir /var/lib/plugins
daemon scheduler kube-scheduler --kubeconfig kubeconfig --leader-elect=false --secure-port 0
# The cache times are those that kubeadm sets.
printf '.:53 {\n bind %s\n kubernetes cluster.local {\n kubeconfig %s test\n ttl 30\n }\n cache 30\n}\n' $ip "$KUBECONFIG" >Corefile
daemon coredns coredns
cat >kubelet.yaml <<EOF
---
{apiVersion: kubelet.config.k8s.io/v1beta1, kind: KubeletConfiguration, featureGates: {KubeletInUserNamespace: true},
 authentication: {anonymous: {enabled: true}, webhook: {enabled: false}}, authorization: {mode: AlwaysAllow},
 clusterDNS: [$ip], clusterDomain: cluster.local, resolvConf: "", volumePluginDir: /var/lib/plugins, syncFrequency: 10s,
 failSwapOn: false, oomScoreAdj: 0, evictionHard: {memory.available: 100Mi}, imageGCHighThresholdPercent: 100}
EOF
daemon kubelet kubelet --config kubelet.yaml --kubeconfig kubeconfig --node-ip $ip
daemon proxy kube-proxy --kubeconfig kubeconfig --cluster-cidr 10.244.0.0/24 --oom-score-adj 0 --conntrack-max-per-core 0 \
  --conntrack-tcp-timeout-established 0 --conntrack-tcp-timeout-close-wait 0

# Local volumes, because the kubelet applies no fsGroup to a hostPath.
{
  echo '{apiVersion: storage.k8s.io/v1, kind: StorageClass, provisioner: kubernetes.io/no-provisioner, allowVolumeExpansion: true,
    metadata: {name: local, annotations: {storageclass.kubernetes.io/is-default-class: "true"}}}'
  for n in {1..24}; do
    mkdir -p "/var/lib/volumes/$n/lost+found"
    echo "---
    {apiVersion: v1, kind: PersistentVolume, metadata: {name: volume$n}, spec: {capacity: {storage: 1Ti},
     accessModes: [ReadWriteOnce, ReadWriteMany], storageClassName: local, local: {path: /var/lib/volumes/$n},
     nodeAffinity: {required: {nodeSelectorTerms: [{matchExpressions: [{key: kubernetes.io/os, operator: Exists}]}]}}}}"
  done
} | sed '1i ---' | kubectl create -f - >/dev/null
await 'kubectl wait --for=condition=Ready node/node'
"${@:2}"
