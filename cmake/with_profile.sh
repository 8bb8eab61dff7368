#!/usr/bin/env bash
# with_profile.sh use|generate BUILD SOURCES WAY COMMAND…: runs a compiler in the folder BUILD, from which the relative
# path WAY leads to SOURCES. With `use`, the warnings about counts that do not fit go into OBJECT.misfits.
set -u
mode=$1 build=$2 sources=$3 way=$4
shift 4

command=() object="" previous="" has_ccache=""
for argument; do
  if [[ $argument =~ ^(-I|-fmacro-prefix-map=)?"$build"(/(.*))?$ ]]; then argument=${BASH_REMATCH[1]}${BASH_REMATCH[3]:-.}
  elif [[ $argument =~ ^(-I|-fmacro-prefix-map=)?"$sources"(/.*)?$ ]]; then argument=${BASH_REMATCH[1]}$way${BASH_REMATCH[2]}
  fi
  case $argument in
    CCACHE_BASEDIR=*) has_ccache=1 ;;
    # ccache 4.7 does not know these options, and would keep no result. It still compares an option that it skips.
    -fprofile-partial-training|-fprofile-update=*) [ -z "$has_ccache" ] || command+=(--ccache-skip) ;;
  esac
  [ "$previous" != -o ] || object=$argument
  command+=("$argument")
  previous=$argument
done

# GCC writes its working directory into each object. With this name for it, all checkouts get the same objects, and a
# program that records a profile puts the counts into its own working directory.
export PWD=/proc/self/cwd
[ "$mode" = use ] || exec "${command[@]}"

# GCC and ccache look for the counts beside the object. ccache keeps no result if that file is missing.
counts=${object%.*}.gcda
if [ -f "profile/$counts" ]; then cp "profile/$counts" "$counts"; else : >"$counts"; fi || exit

said=$(LC_ALL=C.UTF-8 LANGUAGE="" "${command[@]}" 2>&1)
status=$?
# GCC warns for each kind of counter of a changed function, and every function has arcs.
grep -E 'Wmissing-profile|counter [^ ]*arcs.*Wcoverage-mismatch' <<<"$said" >"$object.misfits"
# A stale profile causes thousands of warnings, and the build ends with their sum. The preset release shows all others.
[ "$status" = 0 ] || printf '%s\n' "$said" >&2
exit "$status"
