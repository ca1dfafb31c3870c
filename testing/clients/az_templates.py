"""Template deployments through the unmodified Azure CLI. TestClientsTemplates sets the environment."""
import contextlib, io, json, os, pathlib, shlex

from azure.cli.core import get_default_cli

ENV = os.environ
FIXTURES = pathlib.Path(__file__).resolve().parents[2] / "api/azure/testdata/templates"


def az(line, error=None):
    print("az", line.split(" -")[0], flush=True)
    cli, out, messages = get_default_cli(), io.StringIO(), io.StringIO()
    with contextlib.redirect_stdout(messages):
        try:
            code = cli.invoke(shlex.split(line) + ["-o", "json"], out_file=out)
        except SystemExit as e:
            code = e.code
    if error:
        failure = cli.result.error
        assert code and error in f"{failure} {failure.__context__}", failure
        return None
    assert code == 0
    return json.loads(out.getvalue()) if out.getvalue() else messages.getvalue()


def deployment(line, error=None):
    return az(f"deployment group {line} -g default", error)


az(f"cloud register -n loggia --endpoint-resource-manager {ENV['LOGGIA_ADDRESS']}")
az("cloud set -n loggia")
az(f"login --service-principal -u {ENV['LOGGIA_CLIENT_ID']} -p={ENV['LOGGIA_CLIENT_SECRET']} --tenant adfs")

saved = pathlib.Path(ENV["STORY_DIR"], "windows.json")
saved.write_text((FIXTURES / "handwritten.json").read_text() + "// end", encoding="utf-8-sig", newline="\r\n")
assert "5 to create" in deployment(f"what-if -f {saved}")
result = deployment(f"create -f {saved}")["properties"]
assert result["outputs"]["description"]["value"] == "[not an expression]" and len(result["outputResources"]) == 5, result
both = f"""-f {saved} -p regions='["a","b"]'"""
assert "1 to modify, 4 no change" in deployment(f"what-if {both}")
deployment(f"create {both}")
operations = az("deployment operation group list -g default -n windows")
assert [o["properties"]["provisioningState"] for o in operations] == ["Succeeded"] * 5, operations
assert "[[not an expression]" in deployment("export -n windows")

bicep = f"""-f {FIXTURES}/main.json -p name=compiled images='[{{"name":"one"}}]' reader= tags={{}} lock='{{"level":"CanNotDelete"}}'"""
assert deployment(f"create {bicep}")["properties"]["outputs"]["states"]["value"] == ["Linux Succeeded"]
assert "5 to delete" in deployment(f"what-if --mode Complete {both}")
deployment(f"create --mode Complete {both}", "DeploymentFailed")  # because of the lock
deployment(f"""validate -f {saved} -p regions='["mars"]'""", "InvalidTemplate")
deployment("delete -n windows")
deployment("show -n windows", "DeploymentNotFound")
assert [d["name"] for d in deployment("list")] == ["main"]

team = f"-l a -f {FIXTURES.parents[3]}/docs/examples/templates/subscription.json -p team=web"
assert "2 to create" in az(f"deployment sub what-if {team}")
az(f"deployment sub validate {team}")
assert len(az(f"deployment sub create {team}")["properties"]["outputResources"]) == 2
assert "2 no change" in az(f"deployment sub what-if {team}")
assert len(az("deployment operation sub list -n subscription")) == 3
assert [(d["name"], d["location"]) for d in az("deployment sub list")] == [("subscription", "a")]
az("deployment sub delete -n subscription")

exported = pathlib.Path(ENV["STORY_DIR"], "exported.json")
exported.write_text(json.dumps(az("group export -g default --include-parameter-default-value")))
changes = deployment(f"what-if --no-pretty-print --mode Complete -f {exported}")["changes"]
assert {c["changeType"] for c in changes} == {"NoChange"}, changes
assert len(changes) == len(az("resource list -g default"))
