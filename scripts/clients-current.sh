#!/usr/bin/env bash
# Installs the current Azure clients, at the versions in testing/clients/current, into a folder outside the repository.
# Needs conda (see conda.sh), a JDK and Maven. A client whose versions have not changed is not installed again.
#
#   clients-current.sh FOLDER
set -euo pipefail
mkdir -p "$1"
folder=$(cd "$1" && pwd) pins=$(cd "$(dirname "$0")/../testing/clients/current" && pwd)

python=$("$(dirname "$0")/conda.sh" "python=$(<"$(dirname "$0")/../.python-version")")/python

# uv resolves the CLI's 150 packages in seconds, and does not byte-compile them.
uv=$folder/uv/bin/uv
if [[ ! -x $uv ]]; then
  "$python" -m venv "$folder/uv"
  "$folder/uv/bin/pip" install --quiet --no-compile uv==0.14.1
fi

# The Python clients need conflicting versions of the SDK, so each has its own environment.
for client in az sdk ansible; do
  env=$folder/$client
  cmp -s "$pins/$client.txt" "$env/installed.txt" && continue
  echo "installing $client into $env"
  "$uv" venv --quiet --clear --python "$python" "$env"
  install=("$uv" pip install --quiet --python "$env/bin/python" -r "$pins/$client.txt")
  "${install[@]}"
  if [[ $client == ansible ]]; then # the collection pins the SDK packages that it needs
    "${install[@]}" -r "$env"/lib/python*/site-packages/ansible_collections/azure/azcollection/requirements.txt
  fi
  cp "$pins/$client.txt" "$env/installed.txt"
done

if ! cmp -s "$pins/java/pom.xml" "$folder/java/installed.xml"; then
  echo "installing the Java SDK into $folder/java"
  rm -rf "$folder/java"
  mvn --batch-mode --quiet --file "$pins/java/pom.xml" -Dmaven.repo.local="$folder/maven" -DoutputDirectory="$folder/java" \
    org.apache.maven.plugins:maven-dependency-plugin:3.11.0:copy-dependencies
  cp "$pins/java/pom.xml" "$folder/java/installed.xml"
fi
