#!/usr/bin/env bash
# Logs in through a real Keycloak, and encrypts with a real Vault, by the commands of the manual. curl plays the browser.
# Listens on 127.0.0.1, at BASE_PORT and the 4 ports after it.
. "$(dirname "$0")/lib.sh"
version=26.5.6 sha256=fa3dd5df90b9ac006712c2f0991be4e8a6cb30ac538e0439ce2f45fc40f4c692
port=${BASE_PORT:-26300}
home=$cache/keycloak-$version keycloak=https://127.0.0.1:$port realm=corp
export JAVA_OPTS="-Xmx768m -XX:TieredStopAtLevel=1 -XX:+UseSerialGC"

step "install Keycloak $version and Vault"
"$repo/scripts/setup.sh" keycloak
PATH=$("$repo/scripts/conda.sh" vault=1.21):$PATH
cd "$work"
if [[ ! -e $home/.built ]]; then
  mvn --batch-mode --quiet -Dmaven.repo.local="$cache/maven" -DoutputDirectory="$work" \
    -Dartifact="org.keycloak:keycloak-quarkus-dist:$version:tar.gz" org.apache.maven.plugins:maven-dependency-plugin:3.11.0:copy
  sha256sum --check --quiet <<<"$sha256  keycloak-quarkus-dist-$version.tar.gz"
  rm -rf "$home"
  tar -C "$cache" -xzf "keycloak-quarkus-dist-$version.tar.gz"
  "$home/bin/kc.sh" build --db=dev-mem >build.log 2>&1
  touch "$home/.built"
fi

unset "${!LOGGIA_@}" "${!VAULT_@}" "${!KC_@}"
export HOME=$work XDG_CONFIG_HOME=$work/config XDG_CACHE_HOME=$work/cache XDG_STATE_HOME=$work/state no_proxy=127.0.0.1
loggia() { "$LOGGIA" "$@" </dev/null; }
exits() { local code=0; "${@:2}" || code=$?; ((code == $1)); }

step "start Keycloak"
openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 1 -subj /CN=keycloak \
  -addext subjectAltName=IP:127.0.0.1 -keyout keycloak.key -out keycloak.crt 2>/dev/null
password=$(openssl rand -hex 16)
spawn keycloak env KC_BOOTSTRAP_ADMIN_USERNAME=admin KC_BOOTSTRAP_ADMIN_PASSWORD="$password" "$home/bin/kc.sh" start --optimized \
  --cache=local --http-host=127.0.0.1 --https-port="$port" --hostname="$keycloak" \
  --https-certificate-file="$work/keycloak.crt" --https-certificate-key-file="$work/keycloak.key"
defer '[[ -z ${pids[keycloak]:-} ]] || halt keycloak' # SIGKILL would end only kc.sh, and leave Java on the port
spawn dev "$LOGGIA" dev --port 0 --regions north,east --data "$work/dev" --env-file "$work/env"
eventually 120 test -s env
. ./env
unset LOGGIA_CLIENT_ID LOGGIA_CLIENT_SECRET
# People use a node that does not lead, so that a login's writes cross the cluster.
node=https://$(loggia members -o json | jq -er 'map(select(.leader | not))[0].address')
cat keycloak.crt "$LOGGIA_CACERT" >cas.crt
web() { curl -fsS --max-time 120 --cacert cas.crt "$@"; }
eventually 900 web "$keycloak/realms/master"

# admin METHOD PATH [JSON] calls Keycloak's admin API.
admin() {
  local token
  token=$(web "$keycloak/realms/master/protocol/openid-connect/token" -d grant_type=password -d client_id=admin-cli \
    -d username=admin -d password="$password" | jq -er .access_token)
  web -X "$1" "$keycloak/admin/realms$2" -H "Authorization: Bearer $token" -H 'Content-Type: application/json' ${3:+-d "$3"}
}
account() { # NAME GROUP
  admin POST "/$realm/users" "$(jq -n --arg name "$1" --arg group "$2" --arg password "$password" '{username: $name, enabled: true,
    firstName: $name, lastName: "Example", email: "\($name)@example.org", groups: [$group],
    credentials: [{type: "password", value: $password}]}')"
}
admin POST "" '{"realm": "corp", "enabled": true, "groups": [{"name": "builders"}, {"name": "guests", "subGroups": [{"name": "builders"}]}]}'
admin POST /corp/clients "$(manual operations/oidc.md protocolMappers | sed "s|https://HOST:PORT|$node|")"
account alice /builders
account bob /guests/builders

# sign_in USER URL [CODE] submits Keycloak's forms until none is left, and prints the last URL.
sign_in() {
  local browse=(web -L -b jar -c jar -H 'Accept: text/html' -o page -w '%{url_effective}') at action _
  rm -f jar
  at=$("${browse[@]}" "$2") || return
  for _ in code password consent; do
    action=$(grep -oP '<form[^>]* action="\K[^"]+' page | sed 's/&amp;/\&/g; s|^/|'"$keycloak"'/|;q') || break
    at=$("${browse[@]}" "$action" -d username="$1" -d password="$password" -d accept=Yes -d device_user_code="${3:-}" \
      -d code="$(grep -oP 'name="code" value="\K[^"]+' page || true)") || return
  done
  echo "$at"
}
as() { env -u LOGGIA_TOKEN XDG_CONFIG_HOME="$work/$1" LOGGIA_ADDRESS="$node" "$LOGGIA" "${@:2}" </dev/null; }

# login USER [--browser] prints what loggia login prints, and has its exit code.
login() {
  local pid code=0 prompt='^and type'
  [[ -z ${2:-} ]] || prompt=^open
  as "$1" logout
  : >login.out
  env -u LOGGIA_TOKEN XDG_CONFIG_HOME="$work/$1" LOGGIA_ADDRESS="$node" timeout 180 "$LOGGIA" login "${@:2}" >login.out 2>&1 </dev/null &
  pid=$!
  until grep -q "$prompt" login.out || ! kill -0 "$pid" 2>/dev/null; do sleep 0.2; done
  sign_in "$1" "$(sed -n 's/^open //p' login.out)" "$(sed -n 's/^and type //p' login.out)" >/dev/null || kill "$pid"
  wait "$pid" || code=$?
  cat login.out
  return "$code"
}
id_of() { as "$1" whoami -o json | jq -er .id; }
recipe() { manual operations/oidc.md "$1" | sed "s|https://login.example.org|$keycloak|; /^loggia \(login\|whoami\)/d"; }
# builds USER succeeds if a new login has the role of the group.
builds() { prints 'logged in' login "$1" --browser && as "$1" gallery list; }

step "device login, and the hint for group paths"
commands=$(recipe 'issuer add corp')
eval "$commands"
loggia acl issuer update corp --issuer-ca keycloak.crt
prints 'your group "/builders" gives you no roles' login alice
exits 4 as alice gallery list
alice=$(id_of alice)

step "browser login and groups"
commands=$(recipe group-prefix)
eval "$commands"
builds alice
as alice gallery create hers --location north
prints 'logged in' login bob --browser
exits 4 as bob gallery list

step "console login"
console() { web -b console.jar -c console.jar -H 'Loggia-Console: 1' -H "Origin: $node" -H 'Content-Type: application/json' "$node/ui/$1" "${@:2}"; }
callback=$(sign_in alice "$(console auth/oidc/start -d '{"issuer": "corp"}' | jq -er .url)")
console auth/oidc/finish -d "$(jq -n --arg url "$callback" '$url | capture("[?&]code=(?<code>[^&]+)") + capture("[?&]state=(?<state>[^&]+)")')"
prints '"hers"' console api/v1/galleries

step "key rotation"
old_key=$(admin GET /corp/keys | jq -er '.active.RS256 as $kid | .keys[] | select(.kid == $kid) | .providerId')
admin POST /corp/components '{"name": "next", "providerId": "rsa-generated", "providerType": "org.keycloak.keys.KeyProvider",
  "config": {"priority": ["200"]}}'
admin DELETE "/corp/components/$old_key"
eventually 120 builds alice # a node fetches the keys at most every 20 s

step "a changed issuer"
admin PUT /corp '{"realm": "staff"}'
realm=staff
refuses same-subjects loggia acl issuer update corp --url "$keycloak/realms/staff"
commands=$(recipe same-subjects)
eval "$commands"
builds alice
[[ $(id_of alice) == "$alice" ]] || fail "alice is another principal at the new URL"

step "a removed issuer"
issuer=$(loggia acl issuer list -o json | jq -er '.[0].id')
add=(loggia acl issuer add corp --url "$keycloak/realms/staff" --client-id loggia-cli --issuer-ca keycloak.crt --group-claim groups --group-prefix /)
prints "adopt $issuer" loggia acl issuer remove corp
prints "adopt $issuer" "${add[@]}"
refuses 'does not exist' login alice --browser
loggia acl issuer remove corp
"${add[@]}" --auto-create --adopt "$issuer"
builds alice
[[ $(id_of alice) == "$alice" ]] || fail "alice is another principal after the adoption"

step "an account that is created again"
admin DELETE "/staff/users/$(admin GET '/staff/users?username=alice' | jq -er '.[0].id')"
account alice /builders
builds alice
prints 'logs in as alice' loggia acl principal list
alice=$(id_of alice)
refuses "$alice" loggia acl principal disable alice
loggia acl principal disable "$alice"
refuses disabled login alice --browser
halt keycloak
halt dev

step "Vault's transit keys"
export VAULT_ADDR=https://127.0.0.1:$((port + 1)) VAULT_CACERT=$work/vault-ca.pem VAULT_TOKEN=$password
spawn vault vault server -dev -dev-tls -dev-tls-cert-dir="$work" -dev-no-store-token -dev-root-token-id="$password" \
  -dev-listen-address="${VAULT_ADDR#https://}"
eventually 120 vault secrets list
commands=$(manual operations/encryption.md 'vault secrets enable')
eval "$commands"
manual operations/encryption.md 'path "transit/keys' | vault policy write loggia -
vault token create -policy=loggia -field=token >vault-token

unset "${!LOGGIA_@}"
loggia init --region north --dir north --advertise "127.0.0.1:$((port + 3))" --gossip-port "$((port + 4))" >init.log 2>&1
manual operations/encryption.md token_file: | sed "s|https://vault.example.org:8200|$VAULT_ADDR|; s|/run/loggia|$work|
  s|proxy: .*|ca_file: $VAULT_CACERT|; s|^encryption:|&\n  cache_ttl: 2s|" >>north/loggia.yaml
spawn north "$LOGGIA" server --config north/loggia.yaml
eventually 120 test -s north/data/admin.token
export LOGGIA_ADDRESS=https://127.0.0.1:$((port + 3)) LOGGIA_CACERT=$work/north/data/ca.crt LOGGIA_TOKEN=$(<north/data/admin.token)
eventually 120 curl -fsS --cacert "$LOGGIA_CACERT" "$LOGGIA_ADDRESS/readyz"
head -c 4M /dev/urandom >disk.raw
commands=$(manual operations/encryption.md 'encryption-set create' | sed 's/disk.qcow2/disk.raw/; s/north,east/north/')
eval "$commands"
pulls() { rm -rf got.raw* "$XDG_CACHE_HOME" && timeout 60 "$LOGGIA" pull base/debian/1.0.0 -o got.raw && cmp got.raw disk.raw; }
pulls

step "rotate the transit key, and retire its first version"
vault write -f transit/keys/loggia-prod/rotate >/dev/null
loggia encryption-set rotate prod
vault write transit/keys/loggia-prod/config min_decryption_version=2 >/dev/null
halt north
spawn north "$LOGGIA" server --config north/loggia.yaml
eventually 120 pulls

step "revoke the token, and replace it"
vault token revoke "$(<vault-token)"
eventually 120 exits 8 pulls
vault token create -policy=loggia -field=token >vault-token
eventually 120 pulls
