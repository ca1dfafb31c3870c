"""Serves Glance's API on a free loopback port, with SQLite and a file store in the current directory.

There is no Keystone: a request's token is its project. The port is written to the file "port" once the API is ready.
"""
import os
import socketserver
import sys
from wsgiref import simple_server

here = os.getcwd()
with open(f"{sys.prefix}/etc/glance/glance-api-paste.ini") as f:
    pipelines = f.read().replace(" authtoken ", " ")
with open("glance-api-paste.ini", "w") as f:
    f.write(pipelines)
with open("glance-api.conf", "w") as f:
    f.write(f"""[DEFAULT]
enabled_backends = file:file
enabled_import_methods = []
[database]
connection = sqlite:///{here}/glance.db
[paste_deploy]
flavor = keystone
config_file = {here}/glance-api-paste.ini
[glance_store]
default_backend = file
[file]
filesystem_store_datadir = {here}/images
[os_glance_staging_store]
filesystem_store_datadir = {here}/staging
[os_glance_tasks_store]
filesystem_store_datadir = {here}/tasks
""")
os.environ["OS_GLANCE_CONFIG_DIR"] = here

from glance.db.sqlalchemy import api, models  # noqa: E402
from glance.wsgi.api import application  # noqa: E402

models.register_models(api.get_engine())


def authenticated(environ, start_response):
    environ.update(
        HTTP_X_IDENTITY_STATUS="Confirmed",
        HTTP_X_USER_ID="tester",
        HTTP_X_PROJECT_ID=environ.get("HTTP_X_AUTH_TOKEN", ""),
        HTTP_X_ROLES="member,reader",
    )
    return application(environ, start_response)


class Server(socketserver.ThreadingMixIn, simple_server.WSGIServer):
    daemon_threads = True


server = simple_server.make_server("127.0.0.1", 0, authenticated, Server)
with open("port.tmp", "w") as f:
    f.write(str(server.server_port))
os.rename("port.tmp", "port")
server.serve_forever()
