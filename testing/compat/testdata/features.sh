# Sourced by generate.sh: one resource of each kind that cluster version 10 added.
# Every disk here has the content of version 1.0.2 of g/i.

api() { # METHOD PATH [BODY [CURL FLAGS]]
	curl -sS --fail-with-body --noproxy '*' --cacert "$LOGGIA_CACERT" -X "$1" -H "Authorization: Bearer $LOGGIA_TOKEN" \
		-H 'Content-Type: application/json' "$LOGGIA_ADDRESS$2" ${3:+-d "$3"} "${@:4}"
}

create_features() {
	local lab
	"$loggia" resource-group create rg
	subscription=/subscriptions/$(api GET '/subscriptions?api-version=2022-12-01' | jq -er '.value[0].subscriptionId')
	group=$subscription/resourceGroups/rg compute=$group/providers/Microsoft.Compute

	"$loggia" encryption-set create keys -g rg
	"$loggia" publish disk.raw f/encrypted/1.0.0 -g rg --encryption-set keys
	"$loggia" gallery update f --soft-delete-days 30
	"$loggia" publish disk.raw f/deleted/1.0.0 -g rg
	"$loggia" version delete f/deleted/1.0.0
	"$loggia" publish disk.raw f/locked/1.0.0 -g rg
	"$loggia" lock create keep f/locked/1.0.0 --notes 'used by the build farm'
	"$loggia" retention set f/locked --max-versions 5 --max-age 90d
	"$loggia" quota set Galleries 20 --region west
	"$loggia" url f/locked/1.0.0 --ttl 7d | sed "s|$LOGGIA_ADDRESS||" >download.path

	"$loggia" acl tenant create other
	lab=$("$loggia" acl subscription create lab --tenant other -o json | jq -er .id)
	"$loggia" acl principal create consumer --tenant other >/dev/null
	"$loggia" acl role assign Reader consumer --scope "/subscriptions/$lab"
	"$loggia" token create consumer --principal consumer -o json | jq -er .secret >consumer.token
	"$loggia" publish disk.raw pub/i/1.0.0 -g rg
	"$loggia" share add pub --subscription-ids "$lab"
	echo "/subscriptions/$lab/providers/Microsoft.Compute/locations/west/sharedGalleries/${subscription##*/}-PUB/images/i/versions/1.0.0?api-version=2023-07-03" >shared.path

	cat >template.json <<EOF
{"\$schema": "https://schema.management.azure.com/schemas/2019-04-01/deploymentTemplate.json#", "contentVersion": "1.0.0.0",
 "parameters": {"password": {"type": "secureString"}, "name": {"type": "string", "defaultValue": "managed"}},
 "resources": [{"type": "Microsoft.Compute/disks", "apiVersion": "2023-04-02", "name": "[parameters('name')]", "location": "west",
   "properties": {"creationData": {"createOption": "FromImage",
     "galleryImageReference": {"id": "$compute/galleries/f/images/locked/versions/1.0.0"}}}}],
 "outputs": {"disk": {"type": "string", "value": "[parameters('name')]"}}}
EOF
	"$loggia" deploy -g rg -f template.json --name disks -p password=not-for-readers
	api POST "$compute/disks/managed/beginGetAccess?api-version=2023-04-02" '{"access":"Read","durationInSeconds":86400}' |
		jq -er .accessSAS | sed "s|$LOGGIA_ADDRESS||" >sas.path

	# More than 1,024 events, so that the activity log has an archived segment.
	api DELETE "$compute/snapshots/none-[1-1100]?api-version=2023-04-02"
	sleep 5
}

# save_features STAGE writes the release's responses to responses.json, by path, and its newest event to event.json.
save_features() {
	local path
	for path in \
		"$compute/galleries/f?api-version=2024-03-03" \
		"$compute/galleries/pub?api-version=2024-03-03&%24select=Permissions" \
		"$compute/galleries/f/images/encrypted/versions/1.0.0?api-version=2024-03-03" \
		"$compute/diskEncryptionSets/keys?api-version=2023-04-02" \
		"$compute/disks/managed?api-version=2023-04-02" \
		"$group/providers/Microsoft.Authorization/locks?api-version=2020-05-01" \
		"$group/providers/Microsoft.Resources/deployments/disks?api-version=2022-09-01" \
		/v1/galleries/f/images/locked/retention /v1/galleries/f/images/locked/versions/1.0.0/urls; do
		api GET "$path" | jq --arg path "$path" '{($path): .}'
	done | jq -s add >"$1/responses.json"
	api GET '/v1/activity?limit=1' | jq -e '.value[0]' >"$1/event.json"
	cp consumer.token download.path sas.path shared.path "$1"
}
