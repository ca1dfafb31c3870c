#!/usr/bin/env bash
# Builds Loggia, installs what a benchmark needs, and runs it. make bench calls this script and sets its variables.
# Usage: bench.sh NAME [FLAG...]
set -euo pipefail
cd "$(dirname "$0")/.."
name=$1
shift

benchmarks='throughput  publish, replicate and pull compared with zstd and a plain copy (the default)
peers       the same compared with other tools (STORE=minio, versitygw or filesystem)
links       transfers over long and slow links, compared with s5cmd
formats     xz, qcow2 and VMDK files, compared with qemu-img, xz and curl
delta       bytes, time and memory of delta compression
shapes      deltas of one update on ext4, XFS, NTFS, btrfs, EROFS and squashfs, compared with rsync and zstd
updates     bytes and CPU time of an update on each path, compared with rsync and casync
feeds       downloads from a feed, compared with docker-registry
crowd       1,000 slow readers, the disk cache and 10 stores, compared with nginx
fleet       1,000 simulated agents on three nodes, and the deltas for 20 real ones
boot        a Debian boot over NBD, compared with a local file
memory      peak memory with disks of 1 GiB to 1 TiB, with 12 GB of data, and with 8 replications
clone       new disk space and time of a seeded pull on XFS
many        CPU time and memory at 1,000 and 10,000 versions
large       jobs beside a store of 50 GB to 5 TB, and with a disk of 1 TB, on scale models
aging       reads of the newest version after 30, 100 and 365 builds, and the price of defragmentation
regions     CPU time per region at 10, 40 and 100 regions'

if [[ $name == list ]]; then
  echo "$benchmarks"
  exit
elif ! cut -d' ' -f1 <<<"$benchmarks" | grep -xF -- "$name" >/dev/null; then
  printf "bench: no benchmark '%s'; choose NAME from:\n%s\n" "$name" "$benchmarks" >&2
  exit 2
fi

run() { "$GO" run "./testing/bench/$name" -loggia "$LOGGIA" "$@"; }

# compare builds the last release, and passes it to the benchmark as the baseline, unless the flags have their own.
compare() {
  if [[ " $* " =~ \ --?baseline[=\ ] ]]; then
    run "$@"
    return
  fi
  local release
  release=$(scripts/release-source.sh)
  "$GO" -C "$release" build -o "$LOGGIA-release" ./cmd/loggia
  run -baseline "$LOGGIA-release" "$@"
}

make --no-print-directory build
paths=(-images "$LOGGIA_IMAGES" -out "$BENCH_OUT/$name")

case $name in
throughput)
  scripts/setup.sh demo
  scripts/images.sh - v1 v2 v2b sparse
  compare -images "$LOGGIA_IMAGES" "$@"
  "$GO" run ./testing/bench/arm -loggia "$LOGGIA"
  "$GO" test -tags full -run '^$' -bench . -benchmem ./transfer/...
  ;;
peers)
  scripts/setup.sh demo peers
  "$GO" run ./scripts/s3install
  "$GO" run ./testing/bench/peers -install "$@"
  scripts/images.sh - v1 v2 v2b rand sparse
  compare "${paths[@]}" -store "${STORE:-minio}" "$@"
  ;;
links)
  s5cmd=$(scripts/conda.sh s5cmd=2.3.0)/s5cmd
  if [[ $* != *-links* || $* == *debian* ]]; then
    scripts/setup.sh demo
    scripts/images.sh - v1
  fi
  compare -s5cmd "$s5cmd" -image "$LOGGIA_IMAGES/v1.raw" -out "$BENCH_OUT/$name" "$@"
  ;;
formats)
  scripts/setup.sh demo test
  "$GO" run ./scripts/s3install minio
  scripts/images.sh - v1
  compare "${paths[@]}" "$@"
  ;;
delta)
  scripts/setup.sh demo
  scripts/images.sh - v1 v2 v2b
  compare "${paths[@]}" "$@"
  ;;
shapes)
  scripts/setup.sh shapes
  scripts/shapes.sh "$LOGGIA_IMAGES/shapes"
  name=delta
  compare "${paths[@]}" -rows shapes,uploads "$@"
  ;;
updates)
  scripts/setup.sh demo updates
  [[ $* != *-s3* ]] || "$GO" run ./scripts/s3install
  [[ $* == *-updates* && $* != *debian* ]] || scripts/images.sh - v1 v2b
  run "${paths[@]}" "$@"
  ;;
feeds)
  scripts/setup.sh demo test
  scripts/images.sh - v1
  clients=$(scripts/feed-clients.sh)
  compare -image "$LOGGIA_IMAGES/v1.raw" -clients "$clients" "$@"
  ;;
crowd)
  scripts/setup.sh test
  "$GO" run ./scripts/s3install
  PATH=$PATH:$LOGGIA_TOOLS run -out "$BENCH_OUT/$name" "$@"
  ;;
fleet)
  if [[ $* != *-mib* && $* != *'-real 0'* ]]; then # only real agents use the Debian images
    scripts/setup.sh demo
    scripts/images.sh - v1 v2 v2b
  fi
  compare "${paths[@]}" "$@"
  ;;
boot)
  scripts/setup.sh demo boot
  scripts/images.sh - boot
  compare -image "$LOGGIA_IMAGES/boot.raw" "$@"
  ;;
memory)
  scripts/setup.sh demo
  [[ $* == *-rows* && $* != *data* ]] || scripts/images.sh - v1 v2
  run "${paths[@]}" "$@"
  ;;
clone)
  scripts/setup.sh demo test
  scripts/images.sh - v1 v2 v2b
  compare "${paths[@]}" "$@"
  ;;
aging)
  "$GO" run ./scripts/s3install versitygw
  run -out "$BENCH_OUT/$name" "$@"
  ;;
many) compare "$@" ;;
large | regions) compare -out "$BENCH_OUT/$name" "$@" ;;
esac
