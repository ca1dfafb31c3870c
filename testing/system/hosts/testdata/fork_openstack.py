"""Runs the real openstack client without most of its start-up time, which the scenario would pay 1,000 times.

    fork_openstack.py serve SOCKET          imports the client, and forks a process for each command
    fork_openstack.py run SOCKET ARG...     runs a command there, with this process's environment and standard streams
"""
import marshal
import os
import socket
import sys

mode, path = sys.argv[1:3]
sock = socket.socket(socket.AF_UNIX, socket.SOCK_SEQPACKET)
if mode == "run":
    sock.connect(path)
    socket.send_fds(sock, [marshal.dumps((sys.argv[3:], dict(os.environ), os.getcwd()))], [0, 1, 2])
    sys.exit(int(sock.recv(16) or 1))

import gc
import logging
import signal

import openstack.connection  # noqa: F401
from openstackclient import shell

# Printing help loads the plugins and fills the client's caches, without any request.
try:
    shell.main(["server", "list", "--help"])
except SystemExit:
    pass
logging.getLogger().handlers.clear()
gc.freeze()
signal.signal(signal.SIGCHLD, signal.SIG_IGN)
sock.bind(path + ".tmp")
sock.listen()
os.rename(path + ".tmp", path)
while True:
    connection, _ = sock.accept()
    if os.fork() == 0:
        signal.signal(signal.SIGCHLD, signal.SIG_DFL)
        request, streams, _, _ = socket.recv_fds(connection, 1 << 16, 3)
        args, environment, directory = marshal.loads(request)
        for number, stream in enumerate(streams):
            os.dup2(stream, number)
        os.chdir(directory)
        os.environ.clear()
        os.environ.update(environment)
        sys.argv = ["openstack", *args]
        try:
            status = shell.main(args)
        except SystemExit as e:
            status = e.code
        sys.stdout.flush()
        sys.stderr.flush()
        connection.send(str(status or 0).encode())
        os._exit(0)
    connection.close()
