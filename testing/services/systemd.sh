#!/usr/bin/env bash
# Boots four Debian machines under systemd-nspawn, in a network of their own. Three run a node and the fourth an agent,
# installed from the last release's deb with the manual's commands. The fourth also runs the image under podman.
. "$(dirname "$0")/lib.sh"
((EUID == 0)) || fail "this needs root"
"$repo/scripts/setup.sh" systemd
old=0.11.0 new=1.2.3 net=loggia-systemd-$$ installation=guide/03-installation.md

step "build the root file system and the packages"
root=$cache/systemd/bookworm-1
if [[ ! -d $root ]]; then
  mkdir -p "${root%/*}" && rm -rf --one-file-system "$root.new"
  mmdebstrap --quiet --variant=apt --dpkgopt=force-unsafe-io bookworm "$root.new" \
    --include=systemd,systemd-sysv,dbus,ca-certificates,openssl,curl,mount,podman,crun,containernetworking-plugins,iptables
  mv "$root.new" "$root"
fi
old_dist=$(dist $old "$("$repo/scripts/release-source.sh")")
new_dist=$(dist $new)

# on N COMMANDS runs shell commands as root on machine N, in a directory that all machines share.
on() {
  local init
  init=$(pgrep -x systemd -P "${pids[m$1]}") &&
    setsid -w nsenter -t "$init" -a -r -w env -i HOME=/root PATH=/usr/sbin:/usr/bin bash -ec "cd /share; $2" </dev/null
}

# machine N [NSPAWN FLAGS] becomes machine N. It gets cgroups below the caller's, so that its limits still apply.
machine() {
  local cgroup dir=$work/m$1
  for cgroup in "${cgroups[@]}"; do
    mkdir -p "$cgroup/$net-$1" && echo $BASHPID >"$cgroup/$net-$1/cgroup.procs"
  done
  SYSTEMD_NSPAWN_API_VFS_WRITABLE=network exec unshare -m sh -ec '
    mount -t overlay overlay -o "lowerdir=$0,upperdir=$1/upper,workdir=$1/work" "$1/root"; shift; exec "$@"' "$root" "$dir" \
    systemd-nspawn -D "$dir/root" -M "$net-$1" --boot --register=no --keep-unit --link-journal=no --resolv-conf=off \
    --console=read-only --network-namespace-path="/run/netns/$net-$1" --rlimit="RLIMIT_NOFILE=1024:$(ulimit -Hn)" \
    --bind="$work/share:/share" --bind-ro="$old_dist:/old" --bind-ro="$new_dist:/new" "${@:2}"
}

booted() { [[ $(on "$1" 'systemctl is-system-running' || true) =~ ^(running|degraded)$ ]]; }
boot() {
  local n
  for n in 1 2 3; do spawn "m$n" machine $n; done
  spawn m4 machine 4 --capability=all --system-call-filter='add_key keyctl bpf' --bind="$work/containers:/var/lib/containers"
  for n in 1 2 3 4; do eventually 180 booted $n; done
}

main_pid() { on "$1" "systemctl show -P MainPID $2"; }
restarted() { [[ $(main_pid "$1" "$2") != @(0|"$3") ]] && on "$1" "systemctl is-active $2"; }
healthy() { on 1 'loggia doctor' && [[ $(on 1 'loggia members' | grep -c "voter.*alive\|alive.*voter") == 3 ]]; }
holds() { on 4 "cmp /srv/images/debian-stable.raw $1.raw"; }

# release VERSION publishes a version to all regions, and waits until the host has it.
release() {
  head -c 2M /dev/urandom >"$work/share/$1.raw"
  on 1 "loggia publish $1.raw golden/debian/$1 --as-is --regions west,east,south; loggia channel set golden/debian/stable $1" >/dev/null
  [[ $1 == 1.0.0 ]] || eventually 120 holds "$1"
}

shut_down() {
  local n cgroup
  for n in 1 2 3 4; do
    [[ -z ${pids[m$n]-} ]] || { kill -KILL $(pgrep -x systemd -P "${pids[m$n]}") 2>/dev/null; halt "m$n"; }
    ip netns delete "$net-$n"
    for cgroup in "${cgroups[@]}"; do find "$cgroup/$net-$n" -depth -type d -delete; done
  done
  ip netns delete "$net"
}

step "boot the machines"
cgroups=()
while IFS=: read -r _ controllers path; do
  case $controllers in
    name=systemd) cgroups+=("/sys/fs/cgroup/systemd$path") ;;
    "") if mounted=$(findmnt -nft cgroup2 -o TARGET); then cgroups+=("$mounted$path"); fi ;;
  esac
done </proc/self/cgroup
mkdir "$work/share" "$work/containers"
ip netns add "$net"
defer shut_down
ip -n "$net" link add br0 up type bridge
for n in 1 2 3 4; do
  mkdir -p "$work/m$n"/{root,upper,work}
  ip netns add "$net-$n"
  ip -n "$net" link add "m$n" up master br0 type veth peer name eth0 netns "$net-$n"
  ip -n "$net-$n" -batch - <<<"address add 192.0.2.${n}0/24 dev eth0"$'\nlink set eth0 up\nlink set lo up'
done
boot

step "install $old"
install='apt-get install -y ./loggia_*_linux_amd64.deb'
for n in 1 2 3 4; do on $n "cd /old; $install" >>"$work/apt.log" 2>&1; done
on 1 "$(manual $installation 'loggia init --region west')" >/dev/null
token=$(manual $installation 'loggia members join-token') join=$(manual $installation 'loggia init --region east')
on 1 "$token; ${token//east/south}"
on 2 "$join" >/dev/null
join=${join//east/south}
on 3 "${join//192.0.2.20/192.0.2.30}" >/dev/null
eventually 120 healthy
release 1.0.0
on 1 "$(manual reference/hosts.md 'loggia host add')"
manual reference/hosts.md 'state: /var/lib/loggia-agent' >>"$work/share/host.yaml"
on 4 "$(manual reference/hosts.md 'install -m 600')"
holds 1.0.0

step "upgrade: the agent restarts by itself, and the nodes one at a time"
agent=$(main_pid 4 loggia-agent) file=$(on 4 'stat -Lc %i /srv/images/debian-stable.raw')
on 4 "cd /new; $install" >>"$work/apt.log" 2>&1
restarted 4 loggia-agent "$agent" >/dev/null
eventually 60 prints "$new" on 1 'loggia host show berlin-1'
prints "^$file$" on 4 'stat -Lc %i /srv/images/debian-stable.raw'
for n in 1 2 3; do
  node=$(main_pid $n loggia)
  on $n "cd /new; $install" >>"$work/apt.log" 2>&1
  prints "^$node$" main_pid $n loggia
  on $n 'systemctl restart loggia'
  eventually 60 on $n "curl -sf --cacert /var/lib/loggia/ca.crt https://192.0.2.${n}0:7443/readyz"
done
eventually 120 healthy
prints '^3$' on 1 "loggia members | grep -cF $new"
release 1.1.0

step "backups"
prints 'no node has a destination' on 1 'loggia doctor'
on 1 "$(manual $installation 'backups: {directory')"
eventually 120 on 1 'ls /srv/loggia-backups/*.backup'
eventually 120 healthy

step "crash"
for signal in KILL SEGV; do
  for unit in "2 loggia" "4 loggia-agent"; do
    pid=$(main_pid $unit)
    on "${unit% *}" "systemctl kill --kill-whom=main -s $signal ${unit#* }"
    eventually 90 restarted $unit "$pid"
  done
done
eventually 120 healthy

step "reload the node"
node=$(main_pid 3 loggia)
on 3 'cp /etc/loggia/loggia.yaml good.yaml; echo "log: {level: debug}" >>/etc/loggia/loggia.yaml; systemctl reload loggia'
eventually 30 prints 'configuration reloaded.*debug' on 3 'journalctl -u loggia'
on 3 'echo "unknown: key" >>/etc/loggia/loggia.yaml'
refuses 'failed' on 3 'systemctl reload loggia'
prints "^$node$" main_pid 3 loggia
refuses 'failed' on 3 'systemctl restart loggia'
prints '^failed$' on 3 'systemctl show -P ActiveState loggia' # and not about to restart
on 3 'cat good.yaml >/etc/loggia/loggia.yaml'

step "a key file must be readable for the service"
on 3 "$(manual operations/encryption.md 'openssl rand')"
on 3 "echo '$(manual operations/encryption.md 'key_file: /etc/loggia')' >>/etc/loggia/loggia.yaml; chmod g-r /etc/loggia/encryption.key"
refuses 'permission denied' on 3 'loggia config validate /etc/loggia/loggia.yaml'
on 3 "rm /etc/loggia/encryption.key; $(manual operations/encryption.md 'openssl rand')"
on 3 'loggia config validate /etc/loggia/loggia.yaml; systemctl start loggia' >/dev/null
eventually 120 healthy

step "reload the agent"
agent=$(main_pid 4 loggia-agent)
on 4 'echo "  - {follow: golden/debian/latest, directory: {path: /srv/latest}}" >>/etc/loggia/agent.yaml; systemctl reload loggia-agent'
eventually 60 on 4 'cmp /srv/latest/debian-latest.raw 1.1.0.raw'
prints "^$agent$" main_pid 4 loggia-agent

step "reboot"
for n in 1 2 3 4; do on $n 'systemctl poweroff --no-block' || true; done # the command may end with the machine
for n in 1 2 3 4; do wait "${pids[m$n]}"; done
boot
eventually 180 healthy
release 1.2.0

step "purge"
for n in 3 4; do
  on $n 'apt-get purge -y loggia' >>"$work/apt.log" 2>&1
  on $n 'for unit in loggia loggia-agent; do test "$(systemctl show -P ActiveState $unit)" = inactive; done
    test -z "$(find /etc/systemd -name "loggia*")"; test ! -e /etc/loggia/loggia.yaml'
done
on 3 'test -s /etc/loggia/encryption.key; test -d /var/lib/loggia/raft; test -n "$(ls /var/lib/loggia-store)"'
holds 1.2.0

step "set up $new from nothing, with the commands that join-token shows at a terminal"
for n in 1 2 3 4; do
  on $n "! dpkg -s loggia || apt-get purge -y loggia; rm -rf /etc/loggia /var/lib/loggia* /srv/images ~/.config/loggia
    cd /new; $install" >>"$work/apt.log" 2>&1
done
shown() { on 1 "script -qec '$1' /dev/null" | tr -d '\r' | grep '^  echo '; }
on 1 "$(manual $installation 'loggia init --region west')" >/dev/null
on 2 "$(shown 'loggia members join-token --region east --seat voter')" >/dev/null
on 3 "$(shown 'loggia members join-token --region south --seat voter')" >/dev/null
eventually 120 healthy
release 1.0.0
on 4 "$(shown 'loggia host join-token --scope golden --region east')" >/dev/null
eventually 120 holds 1.0.0
prints '"region": "east"' on 1 'loggia host list -o json'

step "run the image under podman"
on 4 "printf '[containers]\ncgroups = \"disabled\"\ndefault_ulimits = []\n' >/etc/containers/containers.conf; ln -s /new/*_oci.tar ."
on 4 "timeout 180 bash -ec '$(manual platforms/kubernetes.md 'podman load')'" >>"$work/podman.log" 2>&1
on 4 'loggia publish 1.0.0.raw g/i/1.0.0 --as-is; podman restart loggia' >>"$work/podman.log" 2>&1
eventually 60 on 4 'loggia pull g/i/1.0.0 -o pulled.raw; cmp pulled.raw 1.0.0.raw'
