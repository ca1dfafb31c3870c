# Sourced by generate.sh after releases.sh: what cluster version 12 added, an agent's files and exported gallery files.
# Needs qemu-io.

create_hosts() {
	local version nbd
	mkdir host exports
	cp release/signing.pub host
	"$loggia" apply -f - <<<'galleries: {h: {images: {os: {osType: Linux}, empty: {osType: Linux, channels: {next: {}}}}}}'
	"$loggia" host add berlin-1 --scope h --label site=berlin >host/agent.yaml
	"$loggia" host add unused --scope h/os >/dev/null
	cat >>host/agent.yaml <<EOF
state: state
images:
  - {follow: h/os/stable, keep: 2, verify_key: signing.pub, directory: {path: images}}
  - {follow: h/os/latest, name: newest, directory: {path: images, format: qcow2}}
EOF
	chmod 600 host/agent.yaml

	# The agent ends with 1.1.0 as current. It has kept 1.0.0 and withdrawn 1.2.0.
	for version in 1.0.0 1.2.0 1.1.0; do
		{ echo "host $version"; awk 'BEGIN { for (n = 0; n < 300000; n++) printf "%06d\n", n / 2000 }'; } >host.raw
		truncate -s 2M host.raw
		"$loggia" publish host.raw "h/os/$version" --as-is
		"$loggia" sign "h/os/$version" --key signing.pem
		"$loggia" channel set h/os/stable $version
		[ $version != 1.1.0 ] || "$loggia" version revoke h/os/1.2.0 --reason 'loses data'
		"$loggia" agent --config host/agent.yaml --once
	done

	"$loggia" nbd h/os/1.1.0 --socket "$work/nbd.sock" --record &
	nbd=$!
	until [ -S nbd.sock ]; do kill -0 $nbd; sleep 0.5; done
	qemu-io -r -f raw -c 'read 0 2M' "nbd+unix://?socket=$work/nbd.sock"
	kill $nbd
	wait $nbd

	"$loggia" feed create one-image --gallery h --image os >/dev/null
	"$loggia" apply -f - <<<'principals: {builders: {kind: Group}, alice: {kind: User, groups: [builders]}, former: {disabled: true}}'
	"$loggia" acl role create Cleaner --actions 'Microsoft.Compute/galleries/images/versions/delete'
	"$loggia" acl role assign Cleaner former --scope h
	"$loggia" acl role assign Reader alice --scope h/os
}

# save_hosts STAGE adds the release's responses to responses.json, and copies the agent's directory and the exports.
save_hosts() {
	local path
	"$loggia" agent --config host/agent.yaml --once
	for path in /v1/hosts/berlin-1 /v1/hosts/unused; do
		api GET $path | jq --arg path $path '{($path): del(.state, .lastContact)}'
	done >responses.new
	for path in /v1/galleries/h/images/os/versions/1.1.0/boot-hints /v1/galleries/h/images/empty/channels; do
		api GET $path | jq -e --arg path $path 'select(.value != []) | {($path): .}'
	done >>responses.new
	jq -s add responses.new "$1/responses.json" >responses.json
	mv responses.json "$1"

	"$loggia" export >exports/all.yaml
	"$loggia" export h >exports/one-gallery.yaml
	echo "$work/host" >"$1/host.path"
	cp -a host exports "$1"
}
