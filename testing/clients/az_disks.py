"""A managed disk's round trip and usages, with the unmodified Azure CLI and the storage and compute SDKs."""
import io, json, os, shlex, time

from azure.cli.core import get_default_cli
from azure.core.credentials import AccessToken
from azure.core.exceptions import HttpResponseError
from azure.mgmt.compute import ComputeManagementClient
from azure.storage.blob import BlobClient

E = os.environ
BASE = E["LOGGIA_ADDRESS"]


def az(line):
    out, cli = io.StringIO(), get_default_cli()
    assert cli.invoke(shlex.split(line) + ["-o", "json"], out_file=out) == 0, line
    return json.loads(out.getvalue() or "null")


def blob(disk, level):
    grant = az(f"disk grant-access -g default -n {disk} --access-level {level} --duration-in-seconds 3600")
    url = grant.get("accessSAS") or grant["accessSas"]  # az 2.45 prints the second spelling
    return BlobClient.from_blob_url(url, max_single_get_size=1 << 20)


class Token:
    def get_token(self, *_, **__):
        return AccessToken(E["STORY_TOKEN"], int(time.time()) + 3600)


# Debian's az 2.45 crashes in `az image create` and `az vm list-usage` before it sends a request.
compute = ComputeManagementClient(Token(), E["LOGGIA_SUBSCRIPTION"], base_url=BASE, polling_interval=1)
with open(E["STORY_VHD"], "rb") as f:
    vhd = f.read()

az(f"cloud register -n loggia --endpoint-resource-manager {BASE}")
az("cloud set -n loggia")
az(f"login --service-principal -u {E['LOGGIA_CLIENT_ID']} --password={E['LOGGIA_CLIENT_SECRET']} --tenant adfs")

# The client talks to region a, and the disk is in b.
disk = az(f"disk create -g default -n up -l b --for-upload --upload-size-bytes {len(vhd)} --os-type Linux --hyper-v-generation V2")
assert disk["diskState"] == "ReadyToUpload", disk
upload = blob("up", "Write")
assert upload.get_blob_properties().size == len(vhd)
upload.upload_page(b"x" * 512, 3 << 20, 512)
upload.upload_blob(vhd, blob_type="PageBlob", overwrite=True, max_concurrency=4, validate_content=True)
upload.upload_page(b"x" * 512, 7 << 20, 512)
upload.clear_page(7 << 20, 512)
az("disk revoke-access -g default -n up")
try:
    upload.upload_page(b"x" * 512, 0, 512)
    raise AssertionError("a revoked URL accepted a page")
except HttpResponseError as e:
    assert (e.status_code, e.error_code) == (403, "AuthenticationFailed"), e
assert az("disk update -g default -n up --set tags.k=v")["diskState"] == "Unattached"

data = az("disk create -g default -n data -l b --size-gb 32")
image = compute.images.begin_create_or_update("default", "golden", {"location": "b", "storage_profile": {
    "os_disk": {"os_type": "Linux", "os_state": "Generalized", "managed_disk": {"id": disk["id"]}},
    "data_disks": [{"lun": 0, "managed_disk": {"id": data["id"]}}]}}).result()
az(f"sig image-version create -g default -r g -i i -e 1.0.0 -l b --os-snapshot {disk['id']}")
version = az(f"sig image-version create -g default -r g -i i -e 2.0.0 -l b --managed-image {image.id} --target-regions a b")
az("disk delete -g default -n up -y")

az(f"disk create -g default -n down -l a --gallery-image-reference {version['id'].replace('2.0.0', 'latest')}")
exported = blob("down", "Read").download_blob().readall()
assert exported[:-512] == vhd[:-512] and exported[-512:].startswith(b"conectix"), "the exported disk differs"

usages = {u.name.value: (u.current_value, u.limit) for u in compute.usage.list("b")}
assert (usages["GalleryImageVersions"], usages["Disks"][0], usages["Images"][0]) == ((2, 10000), 1, 1), usages
