"""Direct and community sharing through the unmodified Azure CLI. TestClientsSharing sets the environment."""
import filecmp, io, json, os, shlex, subprocess

from azure.cli.core import get_default_cli

ENV = os.environ


def az(line):
    print("az", line.split(" -")[0], flush=True)
    out = io.StringIO()
    assert get_default_cli().invoke(shlex.split(line) + ["-o", "json"], out_file=out) == 0
    return json.loads(out.getvalue() or "null")


def publisher(line):
    return az(f"sig {line} -g default -r prod --subscription {ENV['PUBLISHER_SUBSCRIPTION']}")


def consumer(line):
    return az(f"sig {line} --location b")


def assert_same(shown, listed):
    """Compares the properties that both have: the CLI may show and list with different api-versions."""
    common = {"uniqueId", "name"} | (shown.keys() & listed.keys())
    assert all(shown[key] == listed[key] for key in common), (shown, listed)


def browse_and_pull(kind, gallery):
    [listed] = consumer(f"list-{kind}")
    gallery += " " + listed["name"]
    assert consumer(f"show-{kind} {gallery}")["uniqueId"] == listed["uniqueId"]
    [image] = consumer(f"image-definition list-{kind} {gallery}")
    assert image["osType"] == "Linux", image
    assert_same(consumer(f"image-definition show-{kind} {gallery} -i debian"), image)
    [version] = consumer(f"image-version list-{kind} {gallery} -i debian")
    assert version["uniqueId"] == listed["uniqueId"] + "/Images/debian/Versions/1.0.0", version
    assert_same(consumer(f"image-version show-{kind} {gallery} -i debian -e latest"), version)
    pulled = f"{ENV['STORY_DISK']}.{kind}.raw"
    subprocess.run([ENV["STORY_LOGGIA"], "pull", version["uniqueId"], "-o", pulled], check=True)
    assert filecmp.cmp(ENV["STORY_DISK"], pulled, shallow=False)
    return listed


az(f"cloud register -n loggia --endpoint-resource-manager {ENV['LOGGIA_ADDRESS']}")
az("cloud set -n loggia")
for who in "PUBLISHER", "CONSUMER":
    az(f"login --service-principal -u {ENV[who + '_ID']} --password={ENV[who + '_SECRET']} --tenant adfs")
az(f"account set -s {ENV['CONSUMER_SUBSCRIPTION']}")

publisher("update --permissions Groups")
publisher(f"share add --subscription-ids {ENV['CONSUMER_SUBSCRIPTION']} --tenant-ids {ENV['CONSUMER_TENANT']}")
assert len(publisher("show --select Permissions")["sharingProfile"]["groups"]) == 2
shared = browse_and_pull("shared", "--gallery-unique-name")
publisher(f"share remove --subscription-ids {ENV['CONSUMER_SUBSCRIPTION']}")
assert not consumer("list-shared")
assert consumer("list-shared --shared-to tenant") == [shared]
publisher("share reset")

publisher("update --permissions Community --publisher-uri https://example.org --publisher-email a@example.org"
          " --eula terms --public-name-prefix contoso")
publisher("share enable-community")
public = browse_and_pull("community", "--public-gallery-name")
assert public["communityMetadata"]["publisherContact"] == "a@example.org", public
