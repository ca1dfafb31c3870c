#!/usr/bin/env bash
# Copies the README and the manual into a directory. A link to a file that is not copied, such as source code, becomes text.
# A link to a file that the repository lacks stays, so that site.sh finds it broken.
#
#   manual.sh DIRECTORY
set -euo pipefail
to=${1:?usage: manual.sh DIRECTORY}
repo=$(dirname "$0")/..
mkdir -p "$to/monitoring"
cp -r --no-preserve=mode "$repo"/{README.md,CHANGELOG.md,CONTRIBUTING.md,SECURITY.md,LICENSE,docs} "$to"
cp --no-preserve=mode "$repo"/monitoring/{alerts.yml,prometheus.yml,dashboard.json} "$to/monitoring"
# Code is matched first, so that it stays as it is.
find "$to" -name '*.md' -print0 | FROM=$repo TO=$to xargs -0 perl -0pi -e '($dir = $ARGV) =~ s{[^/]*$}{};
  $source = $ENV{FROM} . "/" . substr($dir, length $ENV{TO});
  s{```.*?```|`[^`\n]*`|\[([^][]*)\]\(([^():#\s]+)(?:#[^)\s]*)?\)}{defined $2 && !-e "$dir$2" && -e "$source$2" ? $1 : $&}gse'
