# Sourced by generate.sh after hosts.sh: what cluster version 13 added.

create_rollouts() {
	local version
	for version in 1.0.0 2.0.0; do "$loggia" publish host.raw "w/os/$version" --as-is; done
	"$loggia" channel set w/os/stable 1.0.0
	"$loggia" host join-token --scope w --label ring=shop --uses 2 --ttl 7d >join.token
	"$loggia" agent join --token-file join.token --name shop --follow w/os/stable --config "$work/shop/agent.yaml" \
		--driver directory --set path=images --set state=state
	"$loggia" agent --config shop/agent.yaml --once
	"$loggia" host pin shop w/os 1.0.0
	"$loggia" rollout start w/os/stable 2.0.0 --waves ring=canary,100% --max-failed 2 --soak 30m
	"$loggia" rollout pause w/os/stable
}

# save_rollouts STAGE adds the release's responses to responses.json.
save_rollouts() {
	local path
	for path in /v1/hosts/shop /v1/host-join-tokens /v1/galleries/w/images/os/channels/stable/rollout; do
		api GET $path | jq --arg path $path '{($path): (if .lastContact then del(.state, .lastContact) else . end)}'
	done | jq -s add - "$1/responses.json" >responses.json
	mv responses.json "$1"
}
