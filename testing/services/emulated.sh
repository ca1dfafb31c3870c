#!/usr/bin/env bash
# Checks that every way to compute SHA-256 stores the same data: each kernel, the arm64 build and the last release. It also
# runs the digest tests on emulated CPUs. It needs an amd64 machine, and uses 4 loopback ports from BASE_PORT.
#
#   emulated.sh [arm64|sha|avx512|avx2|scalar]...     (default: all)
. "$(dirname "$0")/lib.sh"
port=${BASE_PORT:-26300}
go=${GO:-go}
(($#)) || set -- arm64 sha avx512 avx2 scalar
"$repo/scripts/setup.sh" emulated

step "build"
"$go" -C "$repo" test -c -o "$work/digest.test" ./internal/digest
"$go" -C "$("$repo/scripts/release-source.sh")" build -o "$work/loggia-release" ./cmd/loggia
cd "$work"

step "the digest tests on CPUs without AVX, without AVX2 and without AVX-512"
prints 'kernels: \[scalar\]' qemu-x86_64-static -cpu Nehalem digest.test -test.v
prints 'kernels: \[scalar\]' qemu-x86_64-static -cpu SandyBridge digest.test -test.v
prints 'kernels: \[avx2 scalar\]' qemu-x86_64-static -cpu Haswell digest.test -test.v
refuses 'LOGGIA_HASH_KERNEL: "avx2"' env LOGGIA_HASH_KERNEL=avx2 qemu-x86_64-static -cpu Nehalem "$LOGGIA" context list

# A variant is a program that runs Loggia in one way.
variant() { printf '#!/bin/sh\nexec %s "$@"\n' "$2" >"$1" && chmod +x "$1"; }
variant release "$work/loggia-release"
variants=()
for name; do
  case $name in
  arm64)
    step "the digest tests on arm64"
    GOARCH=arm64 "$go" -C "$repo" test -c -o "$work/digest-arm64.test" ./internal/digest
    GOARCH=arm64 "$go" -C "$repo" build -o "$work/loggia-arm64" ./cmd/loggia
    prints 'kernels: \[scalar\]' qemu-aarch64-static digest-arm64.test -test.v
    variant arm64 "qemu-aarch64-static $work/loggia-arm64"
    ;;
  sha)
    step "the digest tests on a CPU with the SHA extensions"
    qemu=$("$repo/scripts/qemu-sha.sh")
    prints 'kernels: \[sha scalar\]' "$qemu" -cpu max,-avx2 digest.test -test.v
    emulator="$qemu -cpu max,-avx2"
    if grep -qw sha_ni /proc/cpuinfo; then emulator=; fi
    variant sha "env LOGGIA_HASH_KERNEL=sha $emulator $LOGGIA"
    ;;
  avx512 | avx2 | scalar)
    variant "$name" "env LOGGIA_HASH_KERNEL=$name $LOGGIA"
    if ! XDG_CONFIG_HOME=$work/xdg "./$name" context list &>/dev/null; then
      [[ $name != scalar ]] || fail "the kernel scalar does not run"
      echo "this CPU lacks the kernel $name"
      continue
    fi
    ;;
  *) fail "no variant '$name'; choose from arm64, sha, avx512, avx2 and scalar" ;;
  esac
  variants+=("$name")
done
((${#variants[@]})) || fail "no variant runs"
export XDG_CONFIG_HOME=$work/xdg XDG_STATE_HOME=$work/xdg XDG_CACHE_HOME=$work/xdg

# The disks have compressible and random data, repeated chunks and holes. The second is an update of the first.
head -c 3M /dev/urandom >random
{ head -c 4K /dev/zero; head -c 8M loggia-release; cat random; head -c 1M /dev/zero; cat random; } >disk1
{ head -c 100001 /dev/urandom; cat disk1; tail -c 4M loggia-release; } >disk2
truncate -s 80M disk1 disk2

ready() { curl -fsS -m 10 --noproxy '*' --cacert "$1" "$2/readyz"; }
# start NODE REGION PORT FLAG... runs a node of the variant NODE.
start() {
  local dir=$work/$1-$2
  "./$1" init --region "$2" --dir "$dir" --advertise "127.0.0.1:$3" --gossip-port $(($3 + 1)) --store-path "$dir-store" "${@:4}"
  sed -i "s/^listen:.*/listen: 127.0.0.1:$3/" "$dir/loggia.yaml"
  spawn "$2" "./$1" server --config "$dir/loggia.yaml"
  eventually 180 ready "$dir/data/ca.crt" "https://127.0.0.1:$3"
}
# cluster WEST EAST starts a cluster of two regions, whose nodes are of these variants.
cluster() {
  rm -rf ./*-west* ./*-east* xdg
  start "$1" west "$port"
  export LOGGIA_ADDRESS=https://127.0.0.1:$port LOGGIA_CACERT=$work/$1-west/data/ca.crt LOGGIA_TOKEN_FILE=$work/$1-west/data/admin.token
  "./$1" members join-token --region east >join.token
  start "$2" east $((port + 2)) --join "127.0.0.1:$port" --token-file "$work/join.token"
}
# exchange WRITER READER publishes and replicates with one variant, and pulls and verifies with the other.
exchange() {
  local n
  for n in 1 2; do
    "./$1" publish "disk$n" "golden/debian/$n.0.0" --as-is --regions west,east
    "./$2" verify "disk$n" "golden/debian/$n.0.0" --as-is
  done
  rm -f pulled1 pulled2
  "./$2" pull golden/debian/1.0.0 -o pulled1
  "./$2" pull golden/debian/2.0.0 -o pulled2 --seed pulled1
  cmp pulled1 disk1
  cmp pulled2 disk2
  "./$2" scrub --region west
  "./$2" scrub --region east
  halt east
  halt west
}

# The node in the east verifies the frame ids of the node in the west, and verify compares the roots of both clients.
for name in "${variants[@]}"; do
  step "$name publishes, and the last release reads"
  cluster "$name" "$name" &>>cli.log
  [[ $name == arm64 ]] || prints "sha256=$name\b" cat west.log
  exchange "$name" release &>>cli.log

  step "the last release publishes, and $name reads"
  cluster release "$name" &>>cli.log
  exchange release "$name" &>>cli.log
done
