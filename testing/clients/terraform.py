"""Runs the Packer and Terraform examples of the manual against `loggia dev`. Usage: terraform.py LOGGIA_BINARY"""
import base64
import functools
import http.server
import json
import multiprocessing
import os
import pathlib
import random
import shlex
import shutil
import subprocess
import sys
import tempfile
import threading
import time

ROOT = pathlib.Path(__file__).resolve().parents[2]
VERSION = "azurerm_shared_image_version.debian"
DISK = "azurerm_managed_disk.debian"


def install(package):
    return pathlib.Path(subprocess.check_output([ROOT / "scripts/conda.sh", package], text=True).strip())


def run(line):
    print("$", line, flush=True)
    subprocess.run(shlex.split(line), check=True, timeout=1200)


def read(line):
    return json.loads(subprocess.check_output(shlex.split(line), timeout=300))


def assert_pulls(name, disk):
    pulled = pathlib.Path("pulled.raw")
    run(f"loggia pull {name} -o {pulled}")
    assert pulled.read_bytes() == disk.read_bytes(), f"{name} differs from its source"
    pulled.unlink()


def packer(disk):
    run(f"packer build -color=false -var image={disk} -var version=2025.01.09 .")
    assert_pulls("builds/debian/2025.01.09", disk)


def state():
    return {r["address"]: r["values"] for r in read("tofu show -json")["values"]["root_module"]["resources"]}


def configure_provider(disk):
    env = os.environ
    run(f"loggia upload {disk} --name base")
    env.update(
        ARM_METADATA_HOSTNAME=env["LOGGIA_ADDRESS"].removeprefix("https://"), SSL_CERT_FILE=env["LOGGIA_CACERT"],
        ARM_TENANT_ID=env["LOGGIA_TENANT"], ARM_SUBSCRIPTION_ID=env["LOGGIA_SUBSCRIPTION"],
        ARM_CLIENT_ID=env["LOGGIA_CLIENT_ID"], ARM_CLIENT_SECRET=env["LOGGIA_CLIENT_SECRET"],
        TF_VAR_snapshot_id=f"/subscriptions/{env['LOGGIA_SUBSCRIPTION']}/resourceGroups/default"
                           "/providers/Microsoft.Compute/snapshots/base")


def refused(line, reason):
    print("$", line, "(must fail)", flush=True)
    result = subprocess.run(shlex.split(line), capture_output=True, text=True, timeout=1200)
    assert result.returncode != 0 and reason in result.stderr, result


def soft_delete(disk, plugins):
    """Replaces a version in a gallery with soft delete, as docs/platforms/terraform.md describes."""
    def deleted():
        return sorted(v["name"] for v in read("loggia version list-deleted soft/debian -o json"))

    os.chdir(tempfile.mkdtemp(dir=disk.parent))
    shutil.copy(ROOT / "testing/clients/softdelete.tf", ".")
    run(f"tofu init -plugin-dir={plugins}")
    run("tofu apply -auto-approve")
    run("loggia gallery update soft --soft-delete")
    run("tofu plan -detailed-exitcode")

    os.environ["TF_VAR_number"] = "1.0.1"
    run("tofu apply -auto-approve")
    assert deleted() == ["1.0.0"]

    refused(f"tofu apply -auto-approve -replace={VERSION}", "a soft-deleted version has this name")
    assert deleted() == ["1.0.0", "1.0.1"]
    run("loggia version purge soft/debian/1.0.1")
    run("tofu apply -auto-approve")
    run("tofu plan -detailed-exitcode")
    assert_pulls("soft/debian/1.0.1", disk)

    run("tofu apply -auto-approve -var description=two")
    assert read("loggia gallery show soft -o json")["softDelete"], "an update of the gallery turned soft delete off"
    refused("tofu destroy -auto-approve", "CannotDeleteResource")
    run("loggia gallery update soft --soft-delete=false")
    run("tofu destroy -auto-approve")


def serve_job_token(directory, issuer, subject):
    """Writes the documents of an OIDC provider, and a job's token as GitHub Actions serves it, to a served directory."""
    def encode(data):
        return base64.urlsafe_b64encode(data if isinstance(data, bytes) else json.dumps(data).encode()).decode().rstrip("=")

    key = directory.parent / "issuer.pem"
    if not key.exists():
        run(f"openssl genrsa -out {key} 2048")
    modulus = subprocess.check_output(["openssl", "rsa", "-in", key, "-noout", "-modulus"], text=True).split("=")[1]
    claims = {"iss": issuer, "sub": subject, "aud": "api://AzureADTokenExchange", "exp": int(time.time()) + 3600}
    signed = encode({"alg": "RS256"}) + "." + encode(claims)
    signature = subprocess.check_output(["openssl", "dgst", "-sha256", "-sign", key], input=signed.encode())
    (directory / ".well-known").mkdir(exist_ok=True)
    for name, document in {
        ".well-known/openid-configuration": {"issuer": issuer, "jwks_uri": issuer + "/jwks"},
        "jwks": {"keys": [{"kty": "RSA", "e": "AQAB", "n": encode(bytes.fromhex(modulus))}]},
        "token": {"value": signed + "." + encode(signature)},
    }.items():
        (directory / name).write_text(json.dumps(document))


def oidc(served, issuer, plugins):
    """Logs in with use_oidc and no secret, as docs/platforms/ci.md describes."""
    saved = dict(os.environ)
    os.chdir(tempfile.mkdtemp(dir=served.parent))
    shutil.copy(ROOT / "testing/clients/oidc.tf", ".")
    run(f"loggia acl principal federation add {saved['ARM_CLIENT_ID']} ci --issuer {issuer} --subject main")
    del os.environ["ARM_CLIENT_SECRET"]
    os.environ.update(ACTIONS_ID_TOKEN_REQUEST_URL=issuer + "/token", ACTIONS_ID_TOKEN_REQUEST_TOKEN="job")
    run(f"tofu init -plugin-dir={plugins}")
    serve_job_token(served, issuer, "other")
    refused("tofu plan", "AADSTS700213")
    serve_job_token(served, issuer, "main")
    run("tofu apply -auto-approve")
    assert read("loggia gallery show federated -o json")["location"] == "west"

    del os.environ["ACTIONS_ID_TOKEN_REQUEST_URL"], os.environ["ACTIONS_ID_TOKEN_REQUEST_TOKEN"]
    os.environ["ARM_OIDC_TOKEN"] = json.loads((served / "token").read_text())["value"]
    run("tofu plan -detailed-exitcode")
    run("loggia gallery delete federated")
    os.environ.clear()
    os.environ.update(saved)


def terraform(disk, plugins):
    env = os.environ
    run(f"tofu init -plugin-dir={plugins}")
    run("tofu apply -auto-approve")
    run("tofu plan -detailed-exitcode")
    assert read("tofu output -json public_name").startswith("golden-")
    assert_pulls("golden/debian/2022.06.08", disk)
    refused("loggia version delete golden/debian/2022.06.08", "lock")
    assert state()[DISK]["disk_size_gb"] == 1

    env.update(TF_VAR_replicas="1", TF_VAR_stage="production")
    run("tofu plan -out=change")
    actions = {c["address"]: c["change"]["actions"] for c in read("tofu show -json change")["resource_changes"]}
    updated = [VERSION, DISK, "azurerm_gallery_application_version.agent", "azurerm_resource_group_template_deployment.team"]
    assert actions == {name: ["update" if name in updated else "no-op"] for name in [*actions, *updated]}, actions
    run("tofu apply change")
    run("tofu plan -detailed-exitcode")

    # The provider does not read a snapshot's source_uri back, so it would replace an imported snapshot.
    ids = {name: values["id"] for name, values in state().items() if name != "azurerm_snapshot.debian"}
    run("tofu state rm " + " ".join(ids))
    imports = pathlib.Path("imports.tf")
    imports.write_text("".join(f'import {{\n to = {name}\n id = "{id}"\n}}\n' for name, id in ids.items()))
    run("tofu plan -out=import")
    changes = read("tofu show -json import")["resource_changes"]
    assert all(c["change"]["actions"] == ["no-op"] for c in changes), "the import would change resources"
    run("tofu apply import")
    imports.unlink()

    run("tofu destroy -auto-approve")
    assert [g["name"] for g in read("loggia resource-group list -o json")] == ["default"]


def main(work):
    tools = [work / "bin", install("opentofu=1.11.5"), install("packer=1.15.1")]
    plugins = install("terraform-provider-azurerm=4.74.0").parent / "plugins"
    tools[0].mkdir()
    shutil.copy(sys.argv[1], tools[0] / "loggia")
    shutil.copytree(ROOT / "docs/examples", work / "examples")
    disk = work / "disk.raw"
    disk.write_bytes(bytes(4096) + random.Random(1).randbytes((4 << 20) - 4096))
    (work / "packages").mkdir()
    (work / "packages/agent").write_text('echo "$1"\n')
    packages = http.server.ThreadingHTTPServer(
        ("127.0.0.1", 0), functools.partial(http.server.SimpleHTTPRequestHandler, directory=work / "packages"))
    threading.Thread(target=packages.serve_forever, daemon=True).start()
    origin = f"http://127.0.0.1:{packages.server_port}"

    # The tools get no credentials or settings of the user, and make no update checks.
    path = os.pathsep.join([*map(str, tools), os.environ["PATH"]])
    os.environ.clear()
    os.environ.update(PATH=path, HOME=str(work), CHECKPOINT_DISABLE="1", ARM_DISABLE_TERRAFORM_PARTNER_ID="true",
                      TF_INPUT="0", TF_IN_AUTOMATION="1", TF_CLI_ARGS="-no-color", TF_VAR_package_url=origin + "/agent")
    cluster = subprocess.Popen(["loggia", "dev", "--regions", "west,east", "--port", "0", "--data", work / "data",
                                "--env-file", work / "env", "--imports-allow", origin])
    try:
        while not (work / "env").exists():
            assert cluster.poll() is None, "loggia dev exited"
            time.sleep(0.2)
        os.environ.update(word.split("=", 1) for word in shlex.split((work / "env").read_text()) if word != "export")
        os.chdir(work / "examples/packer")
        packer(disk)
        configure_provider(disk)
        oidc(work / "packages", origin, plugins)
        # The provider mostly sleeps, so the two configurations run at the same time.
        other = multiprocessing.get_context("fork").Process(target=soft_delete, args=(disk, plugins))
        other.start()
        try:
            os.chdir(work / "examples/terraform")
            terraform(disk, plugins)
        finally:
            other.join()
        assert other.exitcode == 0, "the soft delete test failed"
    finally:
        cluster.terminate()
        cluster.wait()
    print("PASS")


with tempfile.TemporaryDirectory(prefix="loggia-terraform-") as directory:
    main(pathlib.Path(directory))
