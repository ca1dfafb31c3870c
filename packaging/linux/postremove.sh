#!/bin/sh
# Data, keys and the user that owns them stay, even after a purge: they may be the only copy.
set -e

if [ "$1" = purge ]; then
	rm -f /etc/loggia/loggia.yaml
	for dir in /etc/loggia /var/lib/loggia /var/lib/loggia-store; do
		[ ! -d "$dir" ] || rmdir "$dir" 2>/dev/null || echo "Keeping $dir, which is not empty."
	done
fi
if [ -d /run/systemd/system ]; then
	systemctl daemon-reload || true
fi
