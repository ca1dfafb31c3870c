#!/usr/bin/env bash
# Checks the artifacts of one Linux target in bin/dist without installing them. Run it with make test-dist.
set -euo pipefail
trap 'echo "packaging/check.sh:$LINENO failed: $BASH_COMMAND" >&2' ERR
cd "$(dirname "$0")/.."
helm=$(scripts/conda.sh kubernetes-helm=4.2.0)/helm
dist=$PWD/bin/dist work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
(cd "$dist" && sha256sum --quiet -c SHA256SUMS)
cd "$work"

dpkg-deb -x "$dist"/*.deb deb
loggia=$work/deb/usr/bin/loggia
version=$("$loggia" --version | awk '{print $NF}')
"$loggia" config validate deb/etc/loggia/loggia.example.yaml --data "$work/data"
bash -n deb/usr/share/bash-completion/completions/loggia
zgrep -q advertise deb/usr/share/man/man1/loggia-init.1.gz
tar -xOf "$dist"/*.tar.gz --wildcards '*/loggia' | cmp - "$loggia"
rpm -qp --dbpath "$work/rpmdb" --dump "$dist"/*.rpm >rpm.files
grep -q "^/usr/bin/loggia .* $(sha256sum <"$loggia" | cut -d' ' -f1) " rpm.files

mkdir image
tar -xf "$dist"/*_oci.tar -C image
umoci unpack --rootless --image "image:$version" bundle
cmp bundle/rootfs/usr/bin/loggia "$loggia"

chart=$dist/loggia-$version.tgz
values=(--set 'image.repository=localhost/loggia,bootstrap=west,regions.west.zone=1,regions.east.replicas=1')
"$helm" lint --quiet --strict "$chart" "${values[@]}"
"$helm" template loggia "$chart" "${values[@]}" >rendered.yaml
[[ $(grep -c '^kind: StatefulSet' rendered.yaml) == 2 && $(grep -c 'bootstrap: true' rendered.yaml) == 1 ]]
grep -q '^kind: PodDisruptionBudget' rendered.yaml
sed -n '/loggia-west-0.yaml: |/,/^---/s/^    //p' rendered.yaml >pod.yaml
"$loggia" config validate pod.yaml --data "$work/data" --gossip-advertise 127.0.0.1:7946
for invalid in regions.east.replicas=2 bootstrap=north regoins.a=1 config.region=a; do
  if "$helm" template loggia "$chart" "${values[@]}" --set $invalid &>/dev/null; then
    echo "the chart accepts $invalid" >&2
    exit 1
  fi
done

# Follow the installation page with the deb's binary.
awk '/^```/ { on = /sh$/; next } on' deb/usr/share/doc/loggia/docs/installation.md >page.sh
env -i HOME="$work" PATH="${loggia%/*}:$PATH" timeout 180 \
  sh -ec 'trap "kill \$nodes 2>/dev/null" EXIT; . ./page.sh; trap - EXIT' &>page.log || { tail -n 30 ./*.log && false; }
[[ -s pulled.raw ]]
echo "ok: archive, deb, rpm, image and chart of $version"
