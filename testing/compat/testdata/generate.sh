#!/bin/bash
# Writes the golden fixture of a release: generate.sh RELEASED_BINARY NAME.tar.gz
# Needs curl, jq, qemu-io and five free ports from PORT on. Never regenerate a committed fixture.
#
# The archive holds two stages of one throwaway cluster, keys included. Each has data/, store/, a backup,
# the CLI's list of versions and the SHA-256 of their images:
#   log/       a Raft log that starts at bootstrap
#   snapshot/  a Raft snapshot (written by "operator restore") and the log entries after it
# A release also gets the resources of features.sh from cluster version 10 on, of releases.sh from 11, of hosts.sh
# from 12, of rollouts.sh from 13, of copies.sh from 14, of catalogs.sh from 15, and of takeover.sh from 16.
set -euo pipefail
loggia=$(realpath "$1") archive=$(realpath "$2") port=${PORT:-24710} pid= vendor= releases= east=
vendor_url=http://127.0.0.1:$((port + 2))
here=$(dirname "$(realpath "$0")") work=$(mktemp -d)
trap '[ -z "$pid$vendor$east" ] || kill $pid $vendor $east; rm -rf "$work"' EXIT
cd "$work"
export LOGGIA_NO_PROMPT=1 XDG_CACHE_HOME=$work/home XDG_CONFIG_HOME=$work/home XDG_STATE_HOME=$work/home
export LOGGIA_ADDRESS=https://127.0.0.1:$port LOGGIA_CACERT=$work/data/ca.crt LOGGIA_TOKEN
cat >loggia.yaml <<EOF
data: $work/data
region: west
listen: 127.0.0.1:$port
gossip: {listen: '127.0.0.1:$((port + 1))'}
cluster: {bootstrap: true}
collection: {grace: 1s}
stores: [{name: main, kind: filesystem, path: $work/store, reserve: 1MiB}]
EOF
if "$loggia" mirror --help >/dev/null 2>&1; then
	releases=true
	echo "imports: {allow: ['$vendor_url'], networks: [127.0.0.1/32]}" >>loggia.yaml
fi
if "$loggia" encryption-set --help >/dev/null 2>&1; then
	head -c 32 /dev/urandom | base64 >region.key
	echo "encryption: {key_file: $work/region.key}" >>loggia.yaml
fi

start() {
	"$loggia" server --config loggia.yaml 2>>server.log &
	pid=$!
	until curl -sf --noproxy '*' --cacert "$LOGGIA_CACERT" "$LOGGIA_ADDRESS/readyz" && [ -s data/admin.token ]; do
		kill -0 "$pid"
		sleep 0.5
	done
	LOGGIA_TOKEN=$(<data/admin.token)
}

publish() {
	{ seq 2000; echo "$1"; } >disk.raw
	truncate -s 1M disk.raw
	echo shared >>disk.raw
	truncate -s 2M disk.raw
	"$loggia" publish disk.raw "g/i/$1" --tag "build=$1"
	sha256sum <disk.raw | cut -c-64 >"sha256/$1"
}

save() {
	mkdir "$1"
	"$loggia" version list g/i -o json >"$1/versions.json"
	[ -z "$features" ] || save_features "$1"
	[ -z "$releases" ] || save_releases "$1"
	[ -z "$hosts" ] || save_hosts "$1"
	[ -z "$rollouts" ] || save_rollouts "$1"
	[ -z "$catalogs" ] || await_catalog
	"$loggia" operator backup "$1/backup"
	kill "$pid"
	wait "$pid"
	pid=
	[ -z "$catalogs" ] || save_catalog "$1"
	cp -r data store sha256 reader.token revoked.token "$1"
}

mkdir sha256
start
"$loggia" acl bootstrap >/dev/null
for version in 1.0.0 1.0.1 1.0.2; do publish $version; done
"$loggia" version delete g/i/1.0.1
rm sha256/1.0.1
"$loggia" upload disk.raw --name base
"$loggia" app publish loggia.yaml g/agent/1.0.0 --install true --remove true
"$loggia" gallery delete g && exit 1 # a rejected command is part of the log too
"$loggia" limit set 800Mbit/s --from west
"$loggia" members join-token --region east >/dev/null
reader=$("$loggia" acl principal create reader -o json | jq -er .clientId)
"$loggia" acl role assign Reader "$reader"
"$loggia" token create reader --principal "$reader" -o json | jq -er '.secret // .token' >reader.token
"$loggia" token create revoked -o json >revoked.json
jq -er '.secret // .token' revoked.json >revoked.token
"$loggia" token delete "$(jq -er .id revoked.json)"
features=$("$loggia" status -o json | jq 'select(.clusterVersion >= 10) | true')
if [ -n "$features" ]; then
	. "$here/features.sh"
	cp region.key data/encryption.key # where the tests look for it
	create_features
fi
if [ -n "$releases" ]; then
	. "$here/releases.sh"
	create_releases
fi
hosts=$("$loggia" status -o json | jq 'select(.clusterVersion >= 12) | true')
if [ -n "$hosts" ]; then
	. "$here/hosts.sh"
	create_hosts
fi
rollouts=$("$loggia" status -o json | jq 'select(.clusterVersion >= 13) | true')
if [ -n "$rollouts" ]; then
	. "$here/rollouts.sh"
	create_rollouts
fi
copies=$("$loggia" status -o json | jq 'select(.clusterVersion >= 14) | true')
if [ -n "$copies" ]; then
	. "$here/copies.sh"
	remove_copies
fi
catalogs=$("$loggia" status -o json | jq 'select(.clusterVersion >= 15) | true')
[ -z "$catalogs" ] || . "$here/catalogs.sh"
takeover=$("$loggia" status -o json | jq 'select(.clusterVersion >= 16) | true')
if [ -n "$takeover" ]; then
	. "$here/takeover.sh"
	publish_revoked
fi
"$loggia" operator collect --region west
save log

rm -r data
unheld=$("$loggia" operator restore --help | sed -n 's/^ *--hold-downloads .*/--hold-downloads=false/p')
"$loggia" operator restore log/backup --config loggia.yaml $unheld
cp log/data/admin.token data
[ -z "$features" ] || cp log/data/encryption.key data
start
publish 2.0.0
[ -z "$copies" ] || add_repository
[ -z "$takeover" ] || take_over
save snapshot

tar --owner=0 --group=0 --sort=name -czf "$archive" log snapshot
