#!/usr/bin/env bash
# Builds the release artifacts into bin/dist. Run it with make dist; docs/development/testing.md lists the variables.
set -euo pipefail
cd "$(dirname "$0")/.."
umask 022
export LC_ALL=C TZ=UTC

fail() {
  echo "make dist: $*" >&2
  exit 2
}

default="linux/amd64 linux/arm64 darwin/arm64 windows/amd64"
supported="$default darwin/amd64"
targets=$(tr -s ', ' '\n' <<<"${TARGETS:-$default}" | sort -u)
for target in $targets; do
  [[ " $supported " == *" $target "* ]] || fail "TARGETS: $target is not one of: $supported"
done

SOURCE_DATE_EPOCH=${SOURCE_DATE_EPOCH:-$(git log -1 --format=%ct)} ||
  fail "outside a Git checkout, set SOURCE_DATE_EPOCH and VERSION"
export SOURCE_DATE_EPOCH MAINTAINER=${MAINTAINER:-The Loggia authors}
if [[ -z ${VERSION-} ]]; then
  # An untagged commit sorts after the last release and before the next.
  last=$(git describe --tags --abbrev=0 --match 'v[0-9]*' --exclude '*-*' 2>/dev/null ||
    sed -n '/^## [0-9]/{s/^## \([0-9.]*\).*/\1/p;q}' CHANGELOG.md)
  VERSION=$(git describe --tags --exact-match --match 'v[0-9]*' 2>/dev/null) ||
    VERSION=${last%.*}.$((${last##*.} + 1))-$(date -d "@$SOURCE_DATE_EPOCH" +%Y%m%d%H%M%S).g$(git rev-parse --short=12 HEAD)
  git diff --quiet HEAD || VERSION+=-dirty
fi
export VERSION=${VERSION#v}
[[ $VERSION =~ ^[0-9]+\.[0-9]+\.[0-9]+(-[0-9A-Za-z.-]+)?$ ]] || fail "VERSION: $VERSION must look like 1.2.3 or 1.2.3-rc.1"

syft=$(scripts/conda.sh syft=1.44.0)/syft
repo=$PWD stage=$(mktemp -d)
trap 'rm -rf "$stage"' EXIT
cd "$stage"
mkdir -p out archive/completions image/blobs/sha256

compile() { # OS/ARCH
  [[ -d build/$1 ]] || GOOS=${1%/*} GOARCH=${1#*/} GOAMD64=v1 GOARM64=v8.0 \
    "$GO" -C "$repo" build -ldflags "-s -w -X main.version=$VERSION" -o "$stage/build/$1/" ./cmd/loggia
}

# copy and pack drop what differs between checkouts: modes, owners, times and order.
copy() { cp -r --no-preserve=mode "$@"; }
pack() { tar --format=gnu --sort=name --mtime="@$SOURCE_DATE_EPOCH" --owner=0 --group=0 --numeric-owner "$@"; }
digest() { echo "sha256:$(sha256sum <"$1" | cut -d' ' -f1)"; }

stage_common_files() {
  local host shell
  host=$("$GO" env GOHOSTOS)/$("$GO" env GOHOSTARCH)
  compile "$host"
  # Flag defaults come from the environment.
  env -i "build/$host/loggia" man archive/man
  gzip -9n archive/man/*
  for shell in bash zsh fish powershell; do
    env -i "build/$host/loggia" completion $shell >"archive/completions/loggia.${shell/powershell/ps1}"
  done
  "$repo/packaging/manual.sh" doc
  "$repo/packaging/site.sh" doc/html
  copy doc/* archive
  copy "$repo/LICENSE" doc/copyright
  copy "$repo"/packaging/{linux,helm} .
}

# sbom BINARY prints a CycloneDX document, without what differs between runs: a random number, the time and the file's path.
# syft reads the licenses from the module cache. It also lists repeats, and NOTICE files by their hashes.
sbom() {
  env -i HOME="$stage" SYFT_CHECK_FOR_APP_UPDATE=false SYFT_GOLANG_SEARCH_LOCAL_MOD_CACHE_LICENSES=true \
    SYFT_GOLANG_LOCAL_MOD_CACHE_DIR="$("$GO" env GOMODCACHE)" \
    "$syft" --quiet "file:$1" --source-name loggia --source-version "$VERSION" -o cyclonedx-json |
    jq 'del(.serialNumber) | .metadata.timestamp = (env.SOURCE_DATE_EPOCH | tonumber | todate)
      | (.components[] | select(.name == "loggia")).version = env.VERSION
      | (.metadata.component, (.components[] | select(.name == "loggia"))).licenses = [{license: {id: "Apache-2.0"}}]
      | (.components[] | select(.licenses)).licenses |= (map(select(.license.id or .expression)) | unique)
      | .metadata.component.hashes = (.components[] | select(.type == "file")).hashes | del(.components[] | select(.type == "file"))'
}

# add_blob TYPE FILE moves a file into the image and prints the fields of its OCI descriptor.
add_blob() {
  local sum
  sum=$(digest "$2")
  printf '"mediaType":"application/vnd.oci.image.%s","digest":"%s","size":%d' "$1" "$sum" "$(stat -c %s "$2")"
  mv "$2" "image/blobs/${sum/://}"
}

manifests=
add_image_platform() { # ARCH
  local platform="\"os\":\"linux\",\"architecture\":\"$1\"" user=65532
  mkdir -p rootfs/{usr/bin,usr/share/doc/{loggia,ca-certificates},etc/ssl/certs,tmp,var/lib} volumes/var/lib/{loggia,loggia-store}
  chmod 1777 rootfs/tmp
  cp archive/loggia rootfs/usr/bin
  copy archive/{LICENSE,THIRD_PARTY_NOTICES} rootfs/usr/share/doc/loggia
  copy /usr/share/doc/ca-certificates/copyright rootfs/usr/share/doc/ca-certificates
  # Mozilla's roots only: /etc/ssl would add the build machine's private CAs.
  awk 1 /usr/share/ca-certificates/mozilla/*.crt >rootfs/etc/ssl/certs/ca-certificates.crt
  echo "loggia:x:$user:$user::/var/lib/loggia:/sbin/nologin" >rootfs/etc/passwd
  echo "loggia:x:$user:" >rootfs/etc/group
  pack -cf layer.tar -C rootfs .
  pack -rf layer.tar --owner=$user --group=$user --mode=700 -C volumes ./var/lib/{loggia,loggia-store}
  cat >config.json <<JSON
{$platform, "created": "$(date -d "@$SOURCE_DATE_EPOCH" +%FT%TZ)",
 "rootfs": {"type": "layers", "diff_ids": ["$(digest layer.tar)"]},
 "config": {"User": "$user:$user", "Env": ["PATH=/usr/bin"], "Entrypoint": ["/usr/bin/loggia"], "Cmd": ["server"],
  "WorkingDir": "/var/lib/loggia", "ExposedPorts": {"7443/tcp": {}, "7946/tcp": {}, "7946/udp": {}},
  "Labels": {"org.opencontainers.image.version": "$VERSION", "org.opencontainers.image.licenses": "Apache-2.0"}}}
JSON
  gzip -n layer.tar
  cat >manifest.json <<JSON
{"schemaVersion": 2, "mediaType": "application/vnd.oci.image.manifest.v1+json",
 "config": {$(add_blob config.v1+json config.json)}, "layers": [{$(add_blob layer.v1.tar+gzip layer.tar.gz)}]}
JSON
  manifests+="${manifests:+,}{$(add_blob manifest.v1+json manifest.json),\"platform\":{$platform}}"
}

finish_image() {
  local header='"schemaVersion": 2, "mediaType": "application/vnd.oci.image.index.v1+json"'
  echo "{$header, \"manifests\": [$manifests]}" >platforms.json
  cat >image/index.json <<JSON
{$header, "manifests": [{$(add_blob index.v1+json platforms.json), "annotations":
 {"org.opencontainers.image.ref.name": "$VERSION", "io.containerd.image.name": "localhost/loggia:$VERSION"}}]}
JSON
  echo '{"imageLayoutVersion": "1.0.0"}' >image/oci-layout
  pack -cf "out/loggia_${VERSION}_oci.tar" -C image oci-layout index.json blobs
}

stage_common_files
for target in $targets; do
  echo "building $target"
  (cd "$repo" && GOOS=${target%/*} GOARCH=${target#*/} packaging/notices.sh ./cmd/loggia) >archive/THIRD_PARTY_NOTICES
  cp archive/THIRD_PARTY_NOTICES doc
  compile "$target"
  name=loggia_${VERSION}_${target/\//_}
  rm -f archive/loggia{,.exe}
  cp "build/$target"/* archive
  sbom "build/$target"/* >"out/$name.cdx.json"
  find archive doc linux -exec touch -d "@$SOURCE_DATE_EPOCH" {} +
  if [[ $target == windows/* ]]; then
    (cd archive && find loggia.exe LICENSE THIRD_PARTY_NOTICES ./*.md docs html monitoring completions/loggia.ps1 -type f |
      sort | zip -qX "../out/$name.zip" -@)
  else
    pack -c --transform "s/^archive/$name/" archive | gzip -n >"out/$name.tar.gz"
  fi
  if [[ $target == linux/* ]]; then
    for format in deb rpm; do
      ARCH=${target#*/} "$NFPM" package --config linux/nfpm.yaml --packager $format --target "out/$name.$format" >/dev/null
    done
    add_image_platform "${target#*/}"
  fi
done
[[ -z $manifests ]] || finish_image

sed -i -E "s/^(version|appVersion): .*/\1: $VERSION/" helm/loggia/Chart.yaml
pack -c -C helm loggia | gzip -n >"out/loggia-$VERSION.tgz"
(cd out && sha256sum loggia* | tee SHA256SUMS)

mkdir -p "$repo/bin"
rm -rf "$repo/bin/dist"
mv out "$repo/bin/dist"
