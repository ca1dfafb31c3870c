# Paths are relative to the staging directory of packaging/build.sh.
name: loggia
arch: ${ARCH}
version: ${VERSION}
section: admin
maintainer: ${MAINTAINER}
license: Apache-2.0
description: |-
  Self-hosted compute gallery
  Stores versioned VM images, replicates them between regions and verifies
  every download. This package has the server, the host agent and the
  command-line client.
recommends: [ca-certificates]
overrides:
  deb: {depends: [passwd]}
  rpm: {depends: [/usr/sbin/useradd]}
rpm:
  buildhost: loggia
contents:
  - {src: archive/loggia, dst: /usr/bin/loggia}
  - {src: linux/loggia.service, dst: /usr/lib/systemd/system/loggia.service}
  - {src: linux/loggia-agent.service, dst: /usr/lib/systemd/system/loggia-agent.service}
  - {src: linux/loggia.example.yaml, dst: /etc/loggia/loggia.example.yaml, type: config}
  - {src: archive/completions/loggia.bash, dst: /usr/share/bash-completion/completions/loggia}
  - {src: archive/completions/loggia.fish, dst: /usr/share/fish/vendor_completions.d/loggia.fish}
  - {src: archive/completions/loggia.zsh, dst: /usr/share/zsh/vendor-completions/_loggia, packager: deb}
  - {src: archive/completions/loggia.zsh, dst: /usr/share/zsh/site-functions/_loggia, packager: rpm}
  - {src: archive/man/*, dst: /usr/share/man/man1/}
  - {src: doc, dst: /usr/share/doc/loggia, type: tree}
scripts:
  postinstall: linux/postinstall.sh
  preremove: linux/preremove.sh
  postremove: linux/postremove.sh
