#!/usr/bin/env bash
# cached_link.sh CACHE COMMAND…: runs a link that keeps its generated code in the folder CACHE, for the next link.
set -eu
cache=$1
shift

mkdir -p "$cache"
exec 9>"$cache/lock"
flock 9
# GCC trusts the files that an interrupted link has left, and the next link would then fail or hang.
[ -e "$cache/complete" ] || rm -rf "$cache/code"
rm -f "$cache/complete"
mkdir -p "$cache/code"
# The working directory is part of what the cache compares.
PWD=/proc/self/cwd "$@" "-flto=${CMAKE_BUILD_PARALLEL_LEVEL:-auto}" "-flto-incremental=$cache/code" -flto-incremental-cache-size=300
touch "$cache/complete"
