"""Runs gallery.yml. A task that creates or updates must change something the first time, and nothing the second."""
import json
import os
import pathlib
import subprocess
import sys

ENV = os.environ
ENV.update(
    ARM_CLOUD_METADATA_URL=ENV["LOGGIA_ADDRESS"] + "/metadata/endpoints?api-version=2019-05-01", SSL_CERT_FILE=ENV["LOGGIA_CACERT"],
    AZURE_CLOUD_ENVIRONMENT=ENV["LOGGIA_ADDRESS"], AZURE_TENANT="adfs", AZURE_SUBSCRIPTION_ID=ENV["LOGGIA_SUBSCRIPTION"],
    AZURE_CLIENT_ID=ENV["LOGGIA_CLIENT_ID"], AZURE_SECRET=ENV["LOGGIA_CLIENT_SECRET"],
    ANSIBLE_STDOUT_CALLBACK="ansible.posix.json", ANSIBLE_PIPELINING="true", ANSIBLE_DUPLICATE_YAML_DICT_KEY="ignore")


def changes(tag):
    """Runs the tasks with this tag, and returns for each of the collection's tasks whether it changed something."""
    command = [sys.executable, "-m", "ansible", "playbook", "--tags", tag, pathlib.Path(__file__).with_name("gallery.yml")]
    run = subprocess.run(command, stdin=subprocess.DEVNULL, capture_output=True, text=True)
    assert run.returncode == 0, run.stdout[-3000:] + run.stderr
    [play] = json.loads(run.stdout)["plays"]
    changed = {task["task"]["name"]: task["hosts"]["localhost"]["changed"] for task in play["tasks"]}
    print(tag, changed, flush=True)
    return changed


for tag in "create", "update":
    first, second = changes(tag), changes(tag)
    assert first and all(first.values()), f"{tag}: a task changed nothing"
    assert not any(second.values()), f"{tag}: the second run changed something"
assert changes("read")
assert all(changes("delete").values())
