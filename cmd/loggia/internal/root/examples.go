package root

// examples holds one command line per line. addHelp appends each to the Example of the command that it runs.
const examples = `loggia acl bootstrap
loggia acl keys replace
loggia acl principal create ci --ttl 90d
loggia acl principal create alice --kind user --issuer corp --subject 248289761001
loggia acl principal list --kind service
loggia acl principal show ci
loggia acl principal disable ci
loggia acl principal enable ci
loggia acl principal delete ci
loggia acl principal secret add ci --name pipeline --ttl 90d
loggia acl principal secret remove ci pipeline
loggia acl principal key add ci key1 public.jwk
loggia acl principal key remove ci key1
loggia acl group add publishers alice
loggia acl group remove publishers alice
loggia acl role assign Reader ci --scope prod/debian
loggia acl role assign Contributor ci --subscription staging
loggia acl role assignments --principal ci
loggia acl role list
loggia acl role unassign Reader ci --scope prod/debian
loggia acl role unassign "$ASSIGNMENT_ID"
loggia acl issuer add corp --url https://login.example.org --client-id loggia --auto-create
loggia acl issuer update corp --group-claim groups --group-prefix /
loggia acl issuer list
loggia acl issuer remove corp
loggia acl tenant create research
loggia acl tenant list
loggia acl subscription create staging --tenant research
loggia acl subscription list
loggia app create prod/agent --os-type Linux
loggia app publish agent.deb prod/agent/1.0.0 --install "dpkg -i agent" --remove "dpkg -r agent"
loggia app pull prod/agent/latest -o agent.deb
loggia app delete prod/agent
loggia dev --regions west,east --data ./cluster --env-file loggia.env
loggia gallery create prod --description "Production images"
loggia gallery list
loggia gallery show prod
loggia gallery delete prod
loggia gallery delete scratch --recursive --dry-run
loggia image create prod/debian --os-type Linux --generation V2
loggia image list prod
loggia image show prod/debian
loggia image delete prod/debian --recursive
loggia import https://images.example.org/debian.qcow2 prod/debian/1.0.0 --regions west,east
loggia limit list
loggia limit remove --from west --to east
loggia login --browser
loggia logout
loggia members
loggia members list
loggia members join-token --region east
loggia members remove "$NODE_ID"
loggia operator backup cluster.backup
loggia operator verify-backup cluster.backup
loggia operator restore cluster.backup --config /etc/loggia/loggia.yaml
loggia operator recover --data /var/lib/loggia --lost east,south
loggia operator gc --region west --dry-run
loggia operator gc status
loggia operator gc on
loggia operator gc off
loggia operator raft list-peers
loggia operator raft transfer-leader
loggia operator raft transfer-leader east
loggia operator raft promote "$NODE_ID"
loggia publish disk.qcow2 prod/debian/1.0.0 --regions west,east=2
loggia publish os.raw prod/db/2.0.0 --data-disk 0=data.raw --wait local
loggia pull prod/debian/latest -o disk.raw
loggia pull prod/debian/1.0.1 -o new.qcow2 --format qcow2 --seed old.qcow2
loggia region list
loggia region show west
loggia region remove south
loggia region distance list
loggia region distance remove west east
loggia server --config /etc/loggia/loggia.yaml
loggia token create pipeline --principal ci --ttl 30d
loggia token list
loggia token delete pipeline
loggia upload disk.vhd --name debian-base
loggia verify disk.raw prod/debian/1.0.0
loggia scrub --region west --repair
loggia version list prod/debian
loggia version show prod/debian/latest
loggia version update prod/debian/1.0.0 --regions west,east=3,south
loggia version update prod/debian/1.0.0 --add-tag tested=yes --remove-tag draft
loggia version delete prod/debian/1.0.0
loggia wait prod/debian/1.0.0 --for all --timeout 30m
loggia whoami`
