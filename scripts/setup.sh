#!/usr/bin/env bash
# Installs the Debian packages that a task needs and this machine lacks. With nothing to install it
# needs neither root nor network.
#
# "all" does not include "boot", "emulated", "hosts", "keycloak", "kubernetes", "mounts", "shapes", "systemd", "updates" or "peers", the tools that the benchmarks compare against.
#
#   setup.sh [build|dist|test-dist|test|clients|browser|windows|demo|wan|peers|boot|emulated|hosts|keycloak|kubernetes|mounts|shapes|systemd|updates|all]...     (default: all)
set -euo pipefail
PATH=$PATH:/usr/sbin:/sbin

# Each line: the task, a command or file that shows that the package is installed, and the package.
packages() {
  cat <<'LIST'
build make make
build git git
dist zip zip
dist jq jq
dist /usr/share/ca-certificates/mozilla ca-certificates
test-dist rpm rpm
test-dist umoci umoci
test gcc gcc
test /usr/include/stdio.h libc6-dev
test qemu-img qemu-utils
test /usr/share/doc/qemu-block-extra qemu-block-extra
test hello hello
test nbdcopy libnbd-bin
test fusermount3 fuse3
test curl curl
test wget wget
test jq jq
test openssl openssl
test xz xz-utils
test zstd zstd
test bzip2 bzip2
test lz4 lz4
test zip zip
test cpio cpio
test sfdisk fdisk
test mke2fs e2fsprogs
test mkfs.xfs xfsprogs
test xfs_io xfsprogs
test mkfs.btrfs btrfs-progs
test mount mount
test ip iproute2
test nsenter util-linux
test haproxy haproxy
clients az azure-cli
clients /usr/lib/python3/dist-packages/azure/mgmt/compute python3-azure
browser chromium chromium
browser curl curl
browser openssl openssl
browser haproxy haproxy
systemd systemd-nspawn systemd-container
systemd mmdebstrap mmdebstrap
systemd ip iproute2
systemd pgrep procps
systemd mount mount
windows mmdebstrap mmdebstrap
windows mount mount
demo mmdebstrap mmdebstrap
demo sfdisk fdisk
demo mke2fs e2fsprogs
demo mount mount
demo qemu-img qemu-utils
demo openssl openssl
demo zstd zstd
shapes mke2fs e2fsprogs
shapes mkfs.xfs xfsprogs
shapes mkfs.btrfs btrfs-progs
shapes mkntfs ntfs-3g
shapes wimlib-imagex wimtools
shapes veritysetup cryptsetup-bin
shapes mkfs.erofs erofs-utils
shapes mksquashfs squashfs-tools
shapes mount mount
shapes ip iproute2
shapes rsync rsync
shapes zstd zstd
boot qemu-system-x86_64 qemu-system-x86
boot /usr/share/doc/qemu-block-extra qemu-block-extra
boot syslinux syslinux
boot /usr/lib/syslinux/mbr/mbr.bin syslinux-common
boot mcopy mtools
boot pgrep procps
boot /usr/share/OVMF ovmf
hosts libvirtd libvirt-daemon
hosts virsh libvirt-clients
hosts virt-install virtinst
hosts /usr/share/OVMF ovmf
hosts xz xz-utils
keycloak java default-jre-headless
keycloak mvn maven
keycloak curl curl
keycloak jq jq
keycloak openssl openssl
kubernetes iptables iptables
kubernetes /usr/lib/cni/bridge containernetworking-plugins
kubernetes ip iproute2
kubernetes sysctl procps
kubernetes gcc gcc
kubernetes /usr/include/stdio.h libc6-dev
kubernetes /usr/share/doc/busybox-static/copyright busybox-static
kubernetes jq jq
kubernetes openssl openssl
emulated qemu-aarch64-static qemu-user-static
emulated curl curl
mounts sshfs sshfs
mounts /usr/lib/openssh/sftp-server openssh-sftp-server
mounts rclone rclone
mounts fusermount3 fuse3
mounts strace strace
mounts curl curl
peers restic restic
peers /usr/bin/aws awscli
peers casync casync
updates casync casync
updates rsync rsync
updates nbdcopy libnbd-bin
wan tc iproute2
wan nsenter util-linux
wan nft nftables
demo ip iproute2
demo nsenter util-linux
LIST
}

present() {
  case $1 in
    /*) [[ -e $1 ]] ;;
    *) command -v "$1" >/dev/null ;;
  esac
}

root() {
  if ((EUID == 0)); then "$@"; return; fi
  if ! command -v sudo >/dev/null; then
    echo "setup.sh: installing packages needs root, and there is no sudo" >&2
    exit 1
  fi
  sudo "$@"
}

tasks=" ${*:-all} "

# Installing Prometheus or nginx would start a service that listens on a port, so their programs are only unpacked.
# Debian 13 has promtool in a package of its own.
unpack_servers() (
  tools=${LOGGIA_TOOLS:-${XDG_CACHE_HOME:-$HOME/.cache}/loggia/tools/bin}
  PATH=$PATH:$tools
  for program; do
    present "$program" && continue
    if ! present apt-get; then
      echo "setup.sh: no apt-get here; put $program on the PATH" >&2
      exit 1
    fi
    echo "unpacking: $program (Debian package) into $tools"
    work=$(mktemp -d)
    (cd "$work" && { apt-get -qq download "$program" 2>/dev/null || { root apt-get -qq update && apt-get -qq download "$program"; }; })
    dpkg-deb -x "$work"/*.deb "$work/files"
    find "$work"/files/usr/*bin \( -name 'prom*' -o -name nginx \) -exec install -D -t "$tools" {} +
    rm -rf "$work"
  done
)
if [[ $tasks == *" all "* || $tasks == *" test "* ]]; then unpack_servers prometheus promtool nginx; fi
if [[ $tasks == *" browser "* ]]; then unpack_servers nginx; fi

# Debian 12 has libvirt's services in a package of their own, which is not installed. Elsewhere they come with the daemon.
if [[ $tasks == *" hosts "* ]] && ! present libvirtd && ! grep -qx VERSION_CODENAME=bookworm /etc/os-release; then
  echo "setup.sh: installing libvirt could start system services here; install libvirtd yourself, or use Debian 12" >&2
  exit 1
fi

# Debian's Node.js is too old.
if [[ $tasks == *" clients "* || $tasks == *" browser "* || $tasks == *" all "* ]] && ! node -e 'process.exit(+(parseInt(process.versions.node) < 26))'; then
  echo "setup.sh: the console's tests and Azure's SDK need Node.js 26 or later; install it from https://nodejs.org" >&2
  exit 1
fi

missing=()
while read -r task shows package; do
  [[ $tasks == *" all "* && $task != peers && $task != boot && $task != emulated && $task != hosts && $task != keycloak && $task != kubernetes && $task != mounts && $task != shapes && $task != systemd && $task != updates || $tasks == *" $task "* ]] || continue
  present "$shows" || [[ " ${missing[*]-} " == *" $package "* ]] || missing+=("$package")
done < <(packages)
((${#missing[@]})) || exit 0

echo "installing: ${missing[*]} (Debian packages)"
if ! command -v apt-get >/dev/null; then
  echo "setup.sh: no apt-get here; install them by other means" >&2
  exit 1
fi
# Package lists may be outdated or missing, so update them and retry after a failure.
install=(env DEBIAN_FRONTEND=noninteractive apt-get -qq -y -o Dpkg::Use-Pty=0 install --no-install-recommends "${missing[@]}")
root "${install[@]}" >/dev/null 2>&1 || { root apt-get -qq update && root "${install[@]}" >/dev/null; }
