# Sourced by scripts that download packages from Debian's backports. It keeps package lists of its own in $work, and so leaves
# the system's configuration alone. Call update, and then "${apt[@]}" download PACKAGE.
apt=(apt-get -qq -o Dir::Etc::SourceList="$work/sources.list" -o Dir::Etc::SourceParts=- -o Dir::State::Lists="$work/lists"
  -o Dir::Cache="$work/cache" -o APT::Sandbox::User="$(id -un)"
  -o Dir::State::status=/dev/null) # otherwise apt would choose an installed security update, which these lists lack
update() {
  local release mirror
  release=$(. /etc/os-release && echo "$VERSION_CODENAME")
  # shellcheck disable=SC2016 # apt expands the variable
  mirror=$(apt-get indextargets --no-release-info --format '$(REPO_URI)' "Release: $release" | sed -n 1p)
  printf 'deb %s %s main\n' "$mirror" "$release" "$mirror" "$release-backports" >"$work/sources.list"
  mkdir -p "$work/lists/partial" "$work/cache"
  "${apt[@]}" update
}
