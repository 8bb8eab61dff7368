#!/usr/bin/env bash
# Makes everything that belongs to a release, in build/release/VERSION, and the tag.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/.."
. scripts/options.sh
. scripts/source_copy.sh

usage() {
  cat <<'EOT'
Usage: scripts/release.sh [--dry-run]

Builds the release that CMakeLists.txt names, in build/release/VERSION: the Debian package for this system, an archive
for other Linux systems, the container images, a list of libraries (SBOM), release notes from CHANGELOG.md, and
checksums. Then it creates the tag vVERSION, unless this commit has it. Nothing is published.

A new tag needs each step of ./test.sh all to have passed on this commit, in this folder. The compiler's profile must
fit the sources: scripts/profile.sh records a new one.

  --dry-run  also work with uncommitted changes, a stale profile, no date in CHANGELOG.md or no Docker, and create no tag
EOT
}

dry_run=""
case ${1:-} in
  "") ;;
  --dry-run) dry_run=1 ;;
  -h|--help) usage; exit 0 ;;
  *) unknown_option scripts/release.sh "$1" --dry-run --help ;;
esac

# Ends a release, but not a dry run.
problem() { echo "release.sh: $1" >&2; [ -n "$dry_run" ] || exit 1; }

. scripts/packages.sh
need_packages build package
version=$(sed -n 's/^project(armazem VERSION \([0-9.]*\).*/\1/p' CMakeLists.txt)
tag=v$version
commit=$(git rev-parse HEAD || true)  # A dry run needs no repository.
[ -z "$(git status --porcelain)" ] || problem "There are uncommitted changes."
grep -qE "^## \[$version\] - [0-9]{4}-[0-9]{2}-[0-9]{2}$" CHANGELOG.md ||
  problem "CHANGELOG.md needs the date of this release: ## [$version] - $(date +%F)"
tagged=$(git rev-parse -q --verify "refs/tags/$tag^{commit}" || true)
[ -z "$tagged" ] || [ "$tagged" = "$commit" ] || problem "The tag $tag exists, and names another commit."
[ -n "$dry_run$tagged" ] || grep -qsxF "$commit" build/steps/passed-commit ||
  problem "./test.sh all has not passed on this commit, or a step was absent."
has_docker=1
docker info >/dev/null 2>&1 || { has_docker=""; problem "No container image: Docker is not running."; }

repository=$PWD into=$PWD/build/release/$version
if [ -z "$dry_run" ]; then
  rm -rf build/tagged
  copy_the_sources build/tagged "$commit"
  unset GIT_DIR GIT_WORK_TREE GIT_INDEX_FILE
  cd build/tagged
fi
require_profile=ON
[ -z "$dry_run" ] || require_profile=OFF
cmake --preset package --fresh "-DARMAZEM_REQUIRE_PROFILE=$require_profile" >/dev/null
cmake --build --preset package
rm -rf "$into"
mkdir -p "$into"

# The tools below must see the libraries that a user has: our C++ library, and Debian's others.
LD_LIBRARY_PATH=$PWD/build/package/lib/armazem/gcc:/usr/lib/$(dpkg-architecture --query DEB_HOST_MULTIARCH)
export LD_LIBRARY_PATH
(cd build/package && cpack -B "$into")
rm -rf "$into/_CPack_Packages"
scripts/sbom.py "$version" build/package/bin/armazem build/package/bin/armazem-bench >"$into/armazem.cdx.json"
scripts/portable_archive.py "$version" "$into" build/package/bin/armazem build/package/bin/armazem-bench
# The section of this version, without its heading.
awk -v heading="## [$version]" '/^## / { wanted = index($0, heading) == 1; next } wanted' CHANGELOG.md >"$into/notes.md"
if [ -n "$has_docker" ]; then
  arguments=(--build-arg "VERSION=$version" --build-arg "COMMIT=${commit:0:12}" --build-arg "REQUIRE_PROFILE=$require_profile")
  docker build -f deploy/Dockerfile -t "armazem:$version" "${arguments[@]}" .
  docker save "armazem:$version" | gzip >"$into/armazem-$version-image.tar.gz"
  docker build -f deploy/Dockerfile --target redis -t "armazem-redis:$version" "${arguments[@]}" .
  docker save "armazem-redis:$version" | gzip >"$into/armazem-redis-$version-image.tar.gz"
fi
(cd "$into" && sha256sum -- * >SHA256SUMS)
ls -l "$into"

if [ -n "$dry_run" ]; then echo "Dry run: no tag."
elif [ -n "$tagged" ]; then echo "This commit has the tag $tag already."
else
  git -C "$repository" tag -a "$tag" "$commit" -F "$into/notes.md" --cleanup=verbatim
  echo "Created the tag $tag. To publish it: git push origin $tag"
fi
