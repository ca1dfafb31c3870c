# Sourced by generate.sh after features.sh: one resource of each kind that cluster version 11 added.
# Needs openssl, and python3 as the vendor's web server.

base64url() { openssl base64 -A | tr '+/' '-_' | tr -d =; }

create_releases() {
	local version
	mkdir release vendor
	openssl genpkey -algorithm EC -pkeyopt ec_paramgen_curve:P-256 -out signing.pem
	openssl pkey -in signing.pem -pubout -out release/signing.pub

	# The channel "stable" names the revoked 1.2.0, so it resolves to 1.1.0.
	for version in 1.0.0 1.1.0 1.2.0; do
		{ seq 3000; echo "release $version"; } >release.raw
		truncate -s 1M release.raw
		sha256sum <release.raw | cut -c-64 >"release/$version.sha256"
		"$loggia" publish release.raw "r/os/$version"
		"$loggia" sign "r/os/$version" --key signing.pem
		"$loggia" channel set r/os/stable $version --require-key release/signing.pub
	done
	"$loggia" version revoke r/os/1.2.0 --reason 'does not boot'
	"$loggia" retention set r/os --max-versions 5 --keep-used 30d
	"$loggia" bundle create r/os/1.0.0 -o release/full.bundle
	"$loggia" bundle create r/os/1.1.0 --base r/os/1.0.0 -o release/update.bundle

	{ seq 4000; echo vendor; } >vendor/os.raw
	truncate -s 1M vendor/os.raw
	(cd vendor && sha256sum os.raw >SHA256SUMS)
	python3 -m http.server -b 127.0.0.1 -d vendor $((port + 2)) 2>/dev/null &
	vendor=$!
	until curl -sf --noproxy '*' "$vendor_url/SHA256SUMS"; do sleep 0.5; done
	"$loggia" mirror create r/vendor --url "$vendor_url/os.raw" --checksums "$vendor_url/SHA256SUMS" --interval 30d

	"$loggia" feed create releases --gallery r -o json | jq -er .secret >release/feed.secret
	until [ "$("$loggia" feed show releases -o json | jq .pendingVersions)" = 0 ]; do sleep 1; done

	openssl genpkey -algorithm RSA -out issuer.pem 2>/dev/null
	jq -n --arg n "$(openssl rsa -in issuer.pem -noout -modulus | cut -d= -f2 | basenc --base16 -d | base64url)" \
		'{keys: [{kty: "RSA", alg: "RS256", use: "sig", kid: "1", e: "AQAB", n: $n}]}' >issuer.jwks
	"$loggia" acl principal create ci --secret=false -o json | jq -er .clientId >release/ci.id
	"$loggia" acl principal federation add ci main --issuer https://ci.example --subject main --jwks issuer.jwks
}

# save_releases STAGE adds the release's responses to responses.json, and writes the feed's documents and a job token.
save_releases() {
	local path token image=/v1/galleries/r/images/os
	for path in $image/channels $image/channels/stable/history $image/versions/1.2.0 $image/versions/1.1.0/signatures \
		$image/retention /v1/galleries/r/images/vendor/mirror /v1/feeds/releases \
		"/v1/acl/principals/$(<release/ci.id)/federated-credentials"; do
		# Leave out what depends on the node's address, or on whether the cluster was restored.
		api GET "$path" | jq --arg path "$path" '{($path): del(.filesUrl, .registry, .simplestreamsUrl, .state, .nextCheck,
			(.versions | arrays))}'
	done | jq -s add - "$1/responses.json" >responses.json
	mv responses.json "$1"

	for path in /v2/releases/os/manifests/stable /feeds/files/releases/os/os-1.1.0.qcow2 \
		/feeds/files/releases/os/os-1.1.0.qcow2.sha256; do
		echo "$(LOGGIA_TOKEN=$(<release/feed.secret) api GET "$path" | sha256sum | cut -c-64) $path"
	done >release/feed.sha256

	token=$(printf '{"alg":"RS256","kid":"1"}' | base64url).$(jq -njc '(now | floor) as $now |
		{iss: "https://ci.example", sub: "main", aud: "api://AzureADTokenExchange", iat: $now, exp: ($now + 3600)}' | base64url)
	echo "$token.$(printf %s "$token" | openssl dgst -sha256 -sign issuer.pem | base64url)" >release/ci.jwt
	cp -r release "$1"
}
