#!/usr/bin/env bash
# Checks the artifacts of one Linux target in bin/dist without installing them. Run it with make test-dist.
set -euo pipefail
trap 'echo "packaging/check.sh:$LINENO failed: $BASH_COMMAND" >&2' ERR
cd "$(dirname "$0")/.."
helm=$(scripts/conda.sh kubernetes-helm=4.2.0)/helm
repo=$PWD dist=$PWD/bin/dist work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
(cd "$dist" && sha256sum --quiet -c SHA256SUMS)
cd "$work"

dpkg-deb -x "$dist"/*.deb deb
loggia=$work/deb/usr/bin/loggia
version=$("$loggia" --version | awk '{print $NF}')
"$loggia" config validate deb/etc/loggia/loggia.example.yaml --data "$work/data" --bootstrap true
bash -n deb/usr/share/bash-completion/completions/loggia
zgrep -q advertise deb/usr/share/man/man1/loggia-init.1.gz
tar -xOf "$dist"/*.tar.gz --wildcards '*/loggia' | cmp - "$loggia"
rpm -qp --dbpath "$work/rpmdb" --dump "$dist"/*.rpm >rpm.files
grep -q "^/usr/bin/loggia .* $(sha256sum <"$loggia" | cut -d' ' -f1) " rpm.files

# The relative links of the README lead to files in the archive and in the package.
mkdir archive
tar -xf "$dist"/*.tar.gz -C archive --strip-components 1
for link in $(grep -oP '\]\(\K[^():#]+(?=[#)])' "$repo/README.md"); do
  ls {archive,deb/usr/share/doc/loggia}/"$link" >/dev/null
done
ls {archive,deb/usr/share/doc/loggia}/html/{index.html,searchindex*.js,docs/operations/recovery.html} >/dev/null

mkdir image
tar -xf "$dist"/*_oci.tar -C image
umoci unpack --rootless --image "image:$version" bundle
cmp bundle/rootfs/usr/bin/loggia "$loggia"

# Each artifact has the notices. They and the SBOM cover every module that the binary names.
notices=deb/usr/share/doc/loggia/THIRD_PARTY_NOTICES
tar -xOf "$dist"/*.tar.gz --wildcards '*/THIRD_PARTY_NOTICES' | cmp - $notices
grep -q "^${notices#deb} .* $(sha256sum <$notices | cut -d' ' -f1) " rpm.files
cmp "bundle/rootfs${notices#deb}" $notices
jq -r '.metadata.component.hashes[].content, (.components[] | .name + "@" + .version)' "$dist"/*.cdx.json >sbom
grep -qx "$(sha256sum <"$loggia" | cut -d' ' -f1)" sbom
modules=$("${GO:-go}" version -m "$loggia" | awk '$1 == "dep" { print $2 "@" $3 }' | grep .)
for module in $modules; do
  grep -qxF "$module" sbom
  grep -qF "$module" $notices
  grep -qF "======== ${module%@*}/" $notices
done
jq -e 'all(.metadata.component, .components[]; any(.licenses[]?; .license.id or .expression))' "$dist"/*.cdx.json >/dev/null
for line in '= Go/LICENSE =' '/minio-go/v7/NOTICE =' '/hashicorp/raft@.* (MPL-2.0)$'; do grep -q "$line" $notices; done

# A dependency that only Windows links is refused without a license, with an unknown one and with one that is not allowed.
mkdir -p program/dependency
printf 'module program\ngo 1.27\nrequire example.org/dependency v1.0.0\nreplace example.org/dependency => ./dependency\n' >program/go.mod
echo 'package main; import _ "example.org/dependency"' >program/main_windows.go
echo 'module example.org/dependency' >program/dependency/go.mod
echo 'package dependency' >program/dependency/code.go
program_notices() (cd program && GOOS=windows "$repo/packaging/notices.sh" .)
for license in "" "$repo/SECURITY.md" /usr/share/common-licenses/GPL-3; do
  [[ -z $license ]] || cp "$license" program/dependency/LICENSE
  if program_notices &>refusal; then
    echo "notices.sh accepts a dependency with the license '$license'" >&2
    exit 1
  fi
  echo -n "refused as expected: "
  grep example.org/dependency refusal | tail -n 1
done
cp "$repo/LICENSE" program/dependency
program_notices >accepted
grep -q '= example.org/dependency/LICENSE =' accepted

# A copy of the source in another directory, with other file times and modes, gives the same bytes.
epoch=${SOURCE_DATE_EPOCH:-$(git -C "$repo" log -1 --format=%ct)}
(
  umask 077
  mkdir copy
  tar -c -C "$repo" --exclude=./{.git,bin,web/node_modules} . | tar -x -C copy --touch --no-same-permissions
  TZ=Asia/Tokyo make -s -C copy dist TARGETS="linux/$("${GO:-go}" env GOHOSTARCH)" VERSION="$version" SOURCE_DATE_EPOCH="$epoch" >/dev/null
)
diff "$dist/SHA256SUMS" copy/bin/dist/SHA256SUMS

chart=$dist/loggia-$version.tgz
values=(--set 'image.repository=localhost/loggia,bootstrap=west,regions.west.zone=1,regions.east.replicas=1')
"$helm" lint --quiet --strict "$chart" "${values[@]}"
"$helm" template loggia "$chart" "${values[@]}" >rendered.yaml
[[ $(grep -c '^kind: StatefulSet' rendered.yaml) == 2 && $(grep -c 'bootstrap: true' rendered.yaml) == 1 ]]
grep -q '^kind: PodDisruptionBudget' rendered.yaml
sed -n '/loggia-west-0.yaml: |/,/^---/s/^    //p' rendered.yaml >pod.yaml
"$loggia" config validate pod.yaml --data "$work/data" --gossip-advertise 127.0.0.1:7946
"$helm" template loggia "$chart" "${values[@]}" --set config.log.level=debug,config.memory.limit=1GiB \
  --set regions.west.persistence.size=7Gi,regions.west.affinity.nodeAffinity.marker=1 \
  --set 'regions.west.advertise[0].address=west0.example.org:443,regions.west.advertise[0].gossip=192.0.2.10:7946' >rendered.yaml
for once in 'storage: 7Gi' 'storage: 100Gi' nodeAffinity podAntiAffinity --gossip-advertise 'advertise: west0.example.org:443'; do
  [[ $(grep -c -- "$once" rendered.yaml) == 1 ]]
done
sed -n '/loggia-west-0.yaml: |/,/^---/s/^    //p' rendered.yaml >pod.yaml
"$loggia" config validate pod.yaml --data "$work/data"
"$helm" template loggia "$chart" "${values[@]}" --set-json \
  'regions.west.stores=[{"kind": "s3", "s3": {"bucket": "vm_images", "sse": "aws:kms", "sse_kms_key_id": "alias/a"}}]' >encrypted.yaml
grep -q 'sse_kms_key_id: alias/a' encrypted.yaml
for invalid in regions.east.replicas=2 bootstrap=north regoins.a=1 config.region=a config.log.levle=debug config.memroy.limit=1G \
  config.checks.repair=often config.collection.period=daily 'regions.west.stores[0].knid=s3' 'regions.west.advertise[0].address=a:1'; do
  if "$helm" template loggia "$chart" "${values[@]}" --set $invalid &>/dev/null; then
    echo "the chart accepts $invalid" >&2
    exit 1
  fi
done

# Run 3 regions with the deb's binary.
[[ -s deb/usr/share/doc/loggia/docs/README.md ]]
cp "$repo/packaging/three-regions.sh" regions.sh
env -i HOME="$work" PATH="${loggia%/*}:$PATH" timeout 180 \
  sh -ec 'trap "kill \$nodes 2>/dev/null" EXIT; . ./regions.sh; trap - EXIT' &>regions.log || { tail -n 30 ./*.log && false; }
[[ -s pulled.raw ]]
echo "ok: archive, deb, rpm, image, chart, notices and SBOM of $version, the same from two directories"
