# Sourced by generate.sh: the commands and fields of cluster version 16. The restore itself records the lineage.

publish_revoked() {
	"$loggia" publish copy.raw t/os/1.0.0 --as-is
	"$loggia" version revoke t/os/1.0.0 --reason 'does not boot'
}

# take_over creates a version that is revoked from the start, and dismisses the store's later changes.
take_over() {
	"$loggia" version delete t/os/1.0.0
	"$loggia" rescue import t --store log/store --key-file data/encryption.key
	api POST /v1/takeover/dismiss "$("$loggia" store list -o json | jq -c '{stores: map(.id)}')"
}
