# shellcheck shell=bash
# Gives a long run its own copy of the sources, which no later edit can reach. Sourced by test.sh and scripts/release.sh.

# copy_the_sources FOLDER COMMIT [TREE]: FOLDER becomes a repository at COMMIT, with exactly the files of TREE. That
# defaults to the present sources, with those that are not committed. Only FOLDER/build stays from an earlier copy.
# It prints the id of the tree, and only reads this repository, whose history the copy borrows.
copy_the_sources() (
  set -e
  local copy=$PWD/$1 tree=${3:-}
  path_of() { git rev-parse --path-format=absolute --git-path "$1"; }
  in_the_copy() { env -u GIT_DIR -u GIT_WORK_TREE -u GIT_INDEX_FILE git -C "$copy" "$@"; }

  mkdir -p "$copy"
  find "$copy/" -mindepth 1 -maxdepth 1 ! -name build -exec rm -rf {} +
  in_the_copy init -q
  path_of objects >"$copy/.git/objects/info/alternates"
  [ ! -e "$(path_of shallow)" ] || cp "$(path_of shallow)" "$copy/.git"
  if [ -z "$tree" ]; then
    cp -p "$(path_of index)" "$copy/.git/sources"
    tree=$(export GIT_INDEX_FILE=$copy/.git/sources GIT_OBJECT_DIRECTORY=$copy/.git/objects; git add -A && git write-tree)
  fi
  in_the_copy update-ref --no-deref HEAD "$2"
  in_the_copy read-tree --reset -u "$tree"
  in_the_copy write-tree
)
