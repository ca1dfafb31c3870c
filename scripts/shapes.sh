#!/usr/bin/env bash
# Builds the disks of the shapes benchmark: the same update of Debian packages, on the file systems and with the methods
# that people use. Each shape becomes NAME.old and NAME.new. An existing pair is kept. It needs root, loop devices and FUSE.
#
#   shapes.sh OUTDIR
set -euo pipefail
PATH=$PATH:/usr/sbin:/sbin
((EUID == 0)) || exec sudo "$0" "$@"
mkdir -p "$1"
out=$(realpath "$1")

# The update goes from the oldest to the newest version that this machine's apt offers.
updated=(libssl3 openssl python3.11-minimal libpython3.11-stdlib openssh-client openssh-server)
unchanged=(libc6 git systemd libperl5.36 perl-modules-5.36 coreutils bash util-linux libstdc++6)
uuid=6f1e7d0c-0000-4000-8000-000000000001

unpack() { # DIRECTORY PACKAGE...
  local deb
  apt-get -qq -o APT::Sandbox::User=root download "${@:2}"
  for deb in *.deb; do dpkg-deb -x "$deb" "$1" && rm "$deb"; done
}

# trees: makes the directories before and after, and update, which has the files that differ.
trees() {
  local p oldest=()
  [[ ! -d before ]] || return 0
  for p in "${updated[@]}"; do oldest+=("$p=$(apt-cache madison "$p" | awk '/Packages/ { v = $3 } END { print v }')"); done
  unpack before "${unchanged[@]}" "${oldest[@]}"
  unpack newest "${updated[@]}"
  find before newest -type l -delete # NTFS has no such links
  rsync -rcm --compare-dest="$PWD/before" newest/ update
  [[ -n $(find update -type f) ]] || { echo "shapes: apt offers no update of ${updated[*]}; add the security source" >&2; exit 1; }
  cp -a before after
  apply after
  du -sb before update | tee "$out/sizes" >&2
}

# apply ROOT: like a package manager, writes all new files before it removes the old ones.
apply() { rsync -rIW --fsync --delay-updates update/ "$1"; }
fill() { cp -r before/. "$1"; }
apply_and_trim() { apply "$1" && sync -f "$1" && fstrim "$1"; }
archive_and_delete() { apply "$1" && tar -c after | gzip -1 >"$1/archive" && sync -f "$1" && rm "$1/archive"; }

mounted() { # DISK FUNCTION MOUNT-OPTION...
  mount -o loop "${@:3}" "$1" mnt
  "$2" mnt
  umount mnt
}

in_place() { # FUNCTION MOUNT-OPTION...: fills the file system in old, and changes a copy
  mounted old fill "${@:2}"
  cp --sparse=always old new
  mounted new "$@"
}

ext4() { mke2fs -q -F -t ext4 -b 4096 -U $uuid -E "hash_seed=$uuid,lazy_itable_init=0" "$@" >/dev/null; }
ntfs() { mkntfs -q -F -Q -s 512 -p 0 -H 0 -S 0 "$1" 2>/dev/null; }

# These take a directory and a disk.
rebuilt() { "$1" before old && "$1" after new; }
from_wim() { wimlib-imagex capture "$1" wim --compress=none --quiet && ntfs "$2" && wimlib-imagex apply wim "$2" --quiet && rm wim; }
erofs() { rm "$2" && mkfs.erofs --quiet -zlz4 -T0 -U $uuid "$2" "$1"; }
squashfs() { mksquashfs "$1" "$2" -quiet -no-progress -noappend -comp zstd -Xcompression-level 3 -all-time 0 -mkfs-time 0; }
gzipped() { tar -C "$1" --sort=name --mtime=@0 -c . | gzip -n "${@:3}" >"$2" && truncate -s %512 "$2"; }
rsyncable() { gzipped "$@" --rsyncable; }
luks() {
  rm "$2" && ext4 -O ^has_journal -d "$1" "$2" 240M && truncate -s +16M "$2"
  printf secret | cryptsetup reencrypt -q --encrypt --reduce-device-size 16M --pbkdf pbkdf2 --pbkdf-force-iterations 1000 --key-file - "$2"
}
slot() { # also takes the offset in MiB
  ext4 -O ^has_journal -d "$1" slot 240M
  veritysetup format --salt=00 --uuid=$uuid --data-blocks=$((240 << 8)) --hash-offset=$((240 << 20)) slot slot >/dev/null
  dd if=slot of="$2" bs=1M seek="$3" conv=notrunc,sparse status=none
  rm slot
}

build() {
  truncate -s 512M old new
  case $1 in
    ext4-trimmed) ext4 old; in_place apply_and_trim ;;
    ext4) ext4 old; in_place apply ;;
    xfs) mkfs.xfs -q old; in_place apply ;;
    ntfs) ntfs old; in_place apply -t ntfs-3g ;;
    btrfs) mkfs.btrfs -q old >/dev/null; in_place apply -o compress=zstd,nodiscard ;;
    slots) slot before old 1; cp --sparse=always old new; slot after new 257 ;;
    wim) rebuilt from_wim ;;
    erofs | squashfs | gzipped | rsyncable | luks) rebuilt "$1" ;;
    archive) ext4 old; in_place archive_and_delete ;;
  esac
}

work=$(mktemp -d "$out/.build-XXXXXX")
trap '! mountpoint -q "$work/mnt" || umount "$work/mnt"; rm -rf --one-file-system "$work"' EXIT
cd "$work"
mkdir mnt
for shape in ext4-trimmed ext4 xfs ntfs btrfs slots wim erofs squashfs archive gzipped rsyncable luks; do
  [[ ! -f $out/$shape.new ]] || continue
  echo "shapes: building $shape" >&2
  trees
  build "$shape"
  mv old "$out/$shape.old"
  mv new "$out/$shape.new"
done
