# shellcheck shell=bash
# Gives a release its own copy of the sources, which no later edit can reach. Sourced by scripts/release.sh.

# copy_the_sources FOLDER COMMIT: the new FOLDER becomes a repository at COMMIT. It borrows the history of this one.
copy_the_sources() (
  set -e
  local copy=$PWD/$1
  path_of() { git rev-parse --path-format=absolute --git-path "$1"; }
  in_the_copy() { env -u GIT_DIR -u GIT_WORK_TREE -u GIT_INDEX_FILE git -C "$copy" "$@"; }

  mkdir -p "$copy"
  in_the_copy init -q
  path_of objects >"$copy/.git/objects/info/alternates"
  [ ! -e "$(path_of shallow)" ] || cp "$(path_of shallow)" "$copy/.git"
  in_the_copy update-ref --no-deref HEAD "$2"
  in_the_copy read-tree --reset -u "$2"
)
