#!/bin/sh
# Neither starts nor restarts the node: it needs a configuration, and voters must restart one at a time.
set -e

getent group loggia >/dev/null || groupadd --system loggia
getent passwd loggia >/dev/null ||
	useradd --system --gid loggia --home-dir /var/lib/loggia --no-create-home --shell /usr/sbin/nologin loggia

# With setgid, the files that root creates here belong to the service's group.
install -d -m 2750 -g loggia /etc/loggia
for dir in /var/lib/loggia /var/lib/loggia-store; do
	[ -d "$dir" ] || install -d -m 700 -o loggia -g loggia "$dir"
done

if [ -d /run/systemd/system ]; then
	systemctl daemon-reload || true
	systemctl try-restart loggia-agent.service || true # it resumes wherever it was stopped
fi
if [ -e /etc/loggia/loggia.yaml ]; then
	echo "To run this version, on one node at a time: systemctl restart loggia"
elif [ ! -e /etc/loggia/agent.yaml ]; then
	echo "To run a node on this machine: loggia init --region NAME --advertise IP"
fi
