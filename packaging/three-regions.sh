# Starts 3 regions with loggia init, publishes in one and pulls from another. check.sh sources it in an empty directory.
# shellcheck shell=sh

loggia init --region west --dir west --advertise 127.0.0.1:7451 --gossip-port 7951
loggia server --config west/loggia.yaml 2> west.log & nodes=$!
until [ -s west/data/admin.token ]; do sleep 1; done
loggia context add trial --address 127.0.0.1:7451 --cacert west/data/ca.crt --token-file west/data/admin.token
loggia context use trial
until loggia doctor > /dev/null 2>&1; do sleep 1; done

loggia members join-token --region east --seat voter > east.token
loggia members join-token --region south --seat voter > south.token
loggia init --region east --dir east --advertise 127.0.0.1:7452 --gossip-port 7952 --join 127.0.0.1:7451 --token-file east.token
loggia init --region south --dir south --advertise 127.0.0.1:7453 --gossip-port 7953 --join 127.0.0.1:7451 --token-file south.token
loggia server --config east/loggia.yaml 2> east.log & nodes="$nodes $!"
loggia server --config south/loggia.yaml 2> south.log & nodes="$nodes $!"
until [ "$(loggia store list | grep -cw ok)" = 3 ] && loggia doctor; do sleep 1; done

head -c 8388608 /dev/urandom > disk.raw
loggia publish disk.raw golden/debian/1.0.0 --regions west,east,south
loggia pull golden/debian/latest -o pulled.raw --context trial --address 127.0.0.1:7453
cmp disk.raw pulled.raw

echo $nodes | xargs kill
wait
loggia context remove trial
