#!/usr/bin/env bash
# Records the profile with which the package and the image are compiled (docs/design/program.md).
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/.."
. scripts/options.sh
. scripts/packages.sh

case ${1:-} in
  "") ;;
  -h|--help)
    echo "Usage: scripts/profile.sh"
    echo
    echo "Builds a program that counts its branches, trains it, and writes the counts into cmake/profile.tar.xz. Commit that file."
    exit 0 ;;
  *) unknown_option scripts/profile.sh "$1" --help ;;
esac

need_packages build python3 xz-utils
cmake --preset training >/dev/null
cmake --build --preset training

repository=$PWD
counts=$(mktemp -d)
trap 'rm -rf "$counts"' EXIT
cd "$counts"
echo "Training"
ARMAZEM_BIN=$repository/build/training/bin/armazem PYTHONPATH=$repository/scripts:$repository/tests python3 -B -m training
# The load generator is not trained. Its files of counts only say so, and are then not reported as missing.
"$repository/build/training/bin/armazem-bench" --help >/dev/null

tar --create --sort=name --mtime=@0 --owner=0 --group=0 --numeric-owner -- * | xz -9e >"$repository/build/training/profile.tar.xz"
mv "$repository/build/training/profile.tar.xz" "$repository/cmake/profile.tar.xz"
echo "Wrote cmake/profile.tar.xz ($(du -k "$repository/cmake/profile.tar.xz" | cut -f1) kB). Commit it."
