# Sourced by generate.sh: the catalog that a store has from cluster version 15 on.

rescue_list() { "$loggia" rescue list --store store --key-file data/encryption.key -o json; }

# await_catalog waits until the store's catalog is complete, has the newest version of g/i, and has stopped changing.
await_catalog() {
	local newest before= now
	newest=g/i/$("$loggia" version list g/i -o json | jq -er '.[-1].name')
	while now=$(find store -path '*/catalog/*' -type f | sort); [ "$now" != "$before" ] ||
		! rescue_list | jq -e --arg name "$newest" '.catalogs[0].complete and any(.versions[]; .name == $name)' >/dev/null; do
		before=$now
		sleep 5
	done
}

# save_catalog STAGE writes what the release's own rescue command lists to rescue.json. The node has stopped.
save_catalog() { rescue_list >"$1/rescue.json"; }
