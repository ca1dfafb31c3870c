#!/bin/sh
set -e

# Unless this is an upgrade, dpkg passes "remove" and rpm passes 0.
case $1 in
remove | 0)
	if [ -d /run/systemd/system ]; then
		systemctl disable --now loggia.service loggia-agent.service || true
	fi
	;;
esac
