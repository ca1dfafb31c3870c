#!/usr/bin/env bash
# Runs Loggia on Debian's Ceph, with the commands of docs/platforms/ceph.md. It uses 30 loopback ports from BASE_PORT.
. "$(dirname "$0")/lib.sh"
port=${BASE_PORT:-26100}
page=platforms/ceph.md

step "unpack Ceph" # installing it would start services
"$repo/scripts/setup.sh" test
root=$cache/ceph
if [[ ! -d $root ]]; then
  download() {
    apt-get -s install --no-install-recommends ceph-mon ceph-osd ceph-mgr radosgw ceph-common |
      awk '/^Inst/ { print $2 }' | xargs -r apt-get -qq download 2>/dev/null
  }
  mkdir -p "$work/debs" "$root.new"
  (cd "$work/debs" && { download || { apt-get -qq update && download; }; })
  find "$work/debs" -name '*.deb' -exec dpkg-deb -x {} "$root.new" \;
  mv "$root.new" "$root"
fi
cd "$work"
mkdir -p bin run mon osd mgr rgw
ln -s "$LOGGIA" bin/loggia
prefix=$root/usr
[[ -x $prefix/bin/radosgw ]] || prefix=/usr
lib=$(dirname "$(find "$prefix/lib" -maxdepth 2 -name rados-classes)")
for program in ceph ceph-mon ceph-osd ceph-mgr monmaptool rados radosgw radosgw-admin rbd; do
  path=$root/usr/bin/$program
  [[ -x $path ]] || path=/usr/bin/$program
  [[ $program != ceph ]] || path="/usr/bin/python3 $path"
  printf '#!/bin/sh\nPATH=/usr/bin:/bin CEPH_CONF=%s LD_LIBRARY_PATH=%s PYTHONPATH=%s exec %s "$@"\n' "$work/ceph.conf" \
    "$lib:$lib/ceph:$root/lib/${lib##*/}" "$root/usr/lib/python3/dist-packages" "$path" >"bin/$program"
  chmod +x "bin/$program"
done
PATH=$work/bin:$PATH

step "start Ceph"
openssl req -x509 -newkey rsa:2048 -nodes -days 2 -subj /CN=rgw -addext subjectAltName=IP:127.0.0.1 -keyout rgw.key -out rgw.crt 2>/dev/null
fsid=$(</proc/sys/kernel/random/uuid) mon="[v2:127.0.0.1:$port]"
cat >ceph.conf <<CONF
[global]
fsid = $fsid
mon_host = $mon
public_addr = 127.0.0.1
cluster_addr = 127.0.0.1
ms_bind_msgr1 = false
ms_bind_port_min = $((port + 10))
ms_bind_port_max = $((port + 29))
ms_mon_client_mode = crc
auth_cluster_required = none
auth_service_required = none
auth_client_required = none
run_dir = $work/run
crash_dir = $work/run
admin_socket =
log_file =
mon_cluster_log_to_file = false
plugin_dir = $lib/ceph
erasure_code_dir = $lib/ceph/erasure-code
osd_class_dir = $lib/rados-classes
mgr_module_path = $prefix/share/ceph/mgr
mgr_initial_modules = iostat
mgr_disabled_modules = telemetry
mon_data = $work/mon
mgr_data = $work/mgr
osd_data = $work/osd
rgw_data = $work/rgw
mon_data_avail_crit = 1
osd_objectstore = memstore
memstore_device_bytes = 2147483648
osd_crush_chooseleaf_type = 0
osd_pool_default_size = 1
osd_pool_default_pg_num = 4
osd_pool_default_pg_autoscale_mode = off
rgw_frontends = beast ssl_endpoint=127.0.0.1:$((port + 1)) ssl_certificate=$work/rgw.crt ssl_private_key=$work/rgw.key
CONF
monmaptool --create --addv a "$mon" --fsid "$fsid" monmap >/dev/null
ceph-mon --mkfs -i a --monmap monmap
spawn mon ceph-mon -f -i a --public-addrv "$mon"
timeout 120 ceph osd new "$fsid" >/dev/null
ceph-osd -i 0 --mkfs --osd-uuid "$fsid" 2>>osd.log
spawn osd ceph-osd -f -i 0
spawn mgr ceph-mgr -f -i x # pool quotas need its statistics
spawn rgw radosgw -f -n client.rgw
export RGW_ENDPOINT=https://127.0.0.1:$((port + 1)) RGW_CA_FILE=$work/rgw.crt RGW_ACCESS_KEY=loggiatest RGW_SECRET_KEY=loggiatestsecret
eventually 240 curl -fsS -m 10 --cacert rgw.crt "$RGW_ENDPOINT"

# run TEXT [SED_SCRIPT] runs the manual's code block that contains TEXT.
run() { manual $page "$1" | sed -e "${2:-}" | bash -eo pipefail; }
run 'user create' "s/\$/ --access-key $RGW_ACCESS_KEY --secret-key $RGW_SECRET_KEY/" >/dev/null
for bucket in images contract; do
  curl -fsS --cacert rgw.crt --aws-sigv4 aws:amz:us-east-1:s3 -u "$RGW_ACCESS_KEY:$RGW_SECRET_KEY" \
    -H 'x-amz-content-sha256: UNSIGNED-PAYLOAD' -X PUT "$RGW_ENDPOINT/$bucket"
done

step "a cluster's life cycle"
(umask 077 && printf '[default]\naws_access_key_id = %s\naws_secret_access_key = %s\n' "$RGW_ACCESS_KEY" "$RGW_SECRET_KEY" >s3.credentials)
run 'loggia init' "s#https://rgw.example#$RGW_ENDPOINT --dir node --advertise 127.0.0.1:$((port + 2)) --gossip-port $((port + 3))#" >/dev/null
echo 'collection: {grace: 1s}' >>node/loggia.yaml
export LOGGIA_ADDRESS=https://127.0.0.1:$((port + 2)) LOGGIA_CACERT=$work/node/data/ca.crt
loggia() { XDG_CONFIG_HOME=$work/xdg XDG_STATE_HOME=$work/xdg XDG_CACHE_HOME=$work/xdg timeout 240 "$LOGGIA" "$@" </dev/null; }
start() {
  spawn node "$LOGGIA" server --config node/loggia.yaml
  eventually 180 curl -fsS -m 10 --cacert "$LOGGIA_CACERT" "$LOGGIA_ADDRESS/readyz"
}
pulls() { rm -f pulled && loggia pull "golden/debian/$1.0.0" -o pulled "${@:2}" 2>>cli.log && cmp pulled "disk$1"; }
publish() { loggia publish "disk$1" "golden/debian/$1.0.0"; }
state() { prints "main .* $1 .*${2:-}" loggia store list; }
objects() { radosgw-admin bucket list --bucket images | jq length; }
for n in 1 2 3 4 5; do head -c 12M /dev/urandom >"disk$n"; done
start
LOGGIA_TOKEN=$(<node/data/admin.token)
export LOGGIA_TOKEN
for n in 1 2 3; do publish $n &>>cli.log; done
pulls 1 --links=never
pulls 2 --links=always
before=$(objects)
loggia version delete golden/debian/3.0.0 &>>cli.log
collects() { loggia operator gc --region west && (($(objects) < before)); }
eventually 120 collects
loggia verify --region west &>>cli.log

step "a bucket quota"
run 'quota set' 's/2T/1M/'
refuses QuotaExceeded publish 4
eventually 60 state full QuotaExceeded
halt node
start
pulls 1
run 'quota set'
eventually 120 state ok
publish 4 &>>cli.log

step "a full pool"
data=default.rgw.buckets.data
ceph osd pool set-quota $data max_bytes 1000000 2>>cli.log
eventually 180 prints full_quota ceph osd pool ls detail
refuses 'writes get no response' publish 5
eventually 60 state read-only 'no response'
halt node
start
pulls 4
state read-only 'no response'
ceph osd pool set-quota $data max_bytes 0 2>>cli.log
eventually 240 state ok
publish 5 &>>cli.log
pulls 5

step "an RBD pool"
ceph osd pool create vms 2>>cli.log
rbd pool init vms
holds() { rbd export --no-progress "vms/$1" - | cmp - "disk$2"; }
agent() { loggia agent --config agent.yaml --once &>>agent.log; }
release() { loggia channel set golden/debian/stable "$1.0.0" &>>cli.log && agent; }
manual $page 'rbd snap purge' >rbd-images
chmod +x rbd-images
{ loggia host add ceph-1 --scope golden 2>>cli.log && echo 'state: agent' && manual $page 'follow:'; } >agent.yaml
chmod 600 agent.yaml
release 1
run 'loggia pull' 2>>cli.log
holds debian 1
run 'rbd clone'
release 2
release 4
release 5
prints '^debian-1.0.0$' rbd ls vms # its clone keeps it
refuses 'No such file' rbd info vms/debian-2.0.0
run 'rbd clone' s/vm-1/vm-5/
loggia channel set golden/debian/stable 4.0.0 &>>cli.log
loggia version revoke golden/debian/5.0.0 --reason test &>>cli.log
agent
prints '^vms/debian-4.0.0@ready$' rados -p vms get debian-stable -
refuses 'No such file' rbd clone --rbd-default-clone-format 2 vms/debian-5.0.0@ready vms/late
holds vm-1 1
holds vm-5 5

step "the store contract"
(cd "$repo" && go test -tags full,clients -count=1 -run '^TestCeph$' ./blobstore/s3)
