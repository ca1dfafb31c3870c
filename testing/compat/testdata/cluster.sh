#!/bin/bash
# Writes the fixture of a release's stopped cluster: cluster.sh RELEASED_BINARY NAME-cluster.tar.gz
# Needs curl, jq, and the ports 21443 and 21444 on 127.0.0.1 to 127.0.0.3. Never regenerate a committed fixture.
#
# The archive holds cluster/, with the data/ and store/ of 3 voters in west/, east/ and south/. Beside them are a backup,
# the CLI's list of versions and the SHA-256 of their images. South has missed the last version.
set -euo pipefail
loggia=$(realpath "$1") archive=$(realpath "$2") work=$(mktemp -d) regions=(west east south) pids=()
trap '[ ${#pids[@]} = 0 ] || kill "${pids[@]}"; rm -rf "$work"' EXIT
mkdir -p "$work/cluster/sha256"
cd "$work/cluster"
export LOGGIA_NO_PROMPT=1 XDG_CACHE_HOME=$work/home XDG_CONFIG_HOME=$work/home XDG_STATE_HOME=$work/home
export LOGGIA_ADDRESS=https://127.0.0.1:21443 LOGGIA_CACERT=$PWD/west/data/ca.crt LOGGIA_TOKEN

for i in 0 1 2; do
	region=${regions[i]} ip=127.0.0.$((i + 1)) cluster='bootstrap: true'
	if [ $i != 0 ]; then
		"$loggia" members join-token --region "$region" --seat voter >"$work/token"
		cluster="join: ['127.0.0.1:21443'], token_file: $work/token"
	fi
	mkdir "$region"
	cat >"$work/$region.yaml" <<EOF
data: $PWD/$region/data
region: $region
listen: $ip:21443
gossip: {listen: '$ip:21444'}
cluster: {$cluster}
stores: [{name: main, kind: filesystem, path: $PWD/$region/store, reserve: 1MiB}]
EOF
	"$loggia" server --config "$work/$region.yaml" 2>>"$work/server.log" &
	pids+=($!)
	until curl -sf --noproxy '*' --cacert "$LOGGIA_CACERT" "https://$ip:21443/readyz" && [ -s west/data/admin.token ]; do
		kill -0 "${pids[i]}"
		sleep 0.5
	done
	LOGGIA_TOKEN=$(<west/data/admin.token)
done
until [ "$("$loggia" operator raft list-peers -o json | grep -c '"voter": true')" = 3 ]; do sleep 1; done

publish() {
	{ seq 2000; echo "$1"; } >"$work/disk.raw"
	truncate -s 1M "$work/disk.raw"
	"$loggia" publish "$work/disk.raw" "g/i/$1" --regions west,east,south --wait "$2"
	sha256sum <"$work/disk.raw" | cut -c-64 >"sha256/$1"
}

stop() {
	kill "${pids[$1]}"
	wait "${pids[$1]}"
	unset "pids[$1]"
}

publish 1.0.0 all
publish 1.0.1 all
stop 2
publish 1.0.2 2
"$loggia" version list g/i -o json >versions.json
"$loggia" operator backup backup
stop 1
stop 0
tar --owner=0 --group=0 --sort=name -czf "$archive" -C "$work" cluster
