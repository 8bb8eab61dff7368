#!/usr/bin/env bash
# Installs the build tools that are too old in Debian, from conda-forge.
set -euo pipefail

if [ $# -ne 1 ] || [[ $1 == -* ]]; then
  cat >&2 <<'EOT'
Usage: scripts/toolchain.sh FOLDER

Installs GCC 16, CMake 4.4 and Node.js 26 from conda-forge into FOLDER/gcc, FOLDER/cmake and FOLDER/node, with their
commands in FOLDER/bin. It needs micromamba (https://mamba.readthedocs.io). The compiler uses Debian's C library and headers.
EOT
  exit 2
fi
if ! command -v micromamba >/dev/null; then
  echo "toolchain.sh: micromamba is not installed. See https://mamba.readthedocs.io/en/latest/installation/micromamba-installation.html" >&2
  exit 1
fi

mkdir -p "$1/bin"
root=$(cd "$1" && pwd)
machine=$(uname -m)
platform=linux-${machine/x86_64/64}
triple=$machine-conda-linux-gnu

from_conda_forge() { micromamba create --yes --quiet --override-channels --channel conda-forge --prefix "$root/$1" "${@:2}"; }

# The dependencies would add another C library, which does not fit Debian's other libraries.
from_conda_forge gcc --no-deps {gcc_impl,gxx_impl,libgcc-devel,libstdcxx-devel}_"$platform"=16 {libgcc,libstdcxx,libsanitizer}=16 \
  {binutils_impl,ld_impl}_"$platform"
from_conda_forge cmake cmake=4.4
from_conda_forge node nodejs=26

# These specs find Debian's folders for this processor. Those of conda-forge would write FOLDER into each program.
specs=$(dirname "$("$root/gcc/bin/$triple-gcc" -print-libgcc-file-name)")/specs
rm -f "$specs"
built_in=$("$root/gcc/bin/$triple-gcc" -dumpspecs)
printf '%s\n\n*multilib:\n.:../lib:%s-linux-gnu ;\n\n' "$built_in" "$machine" >"$specs"

for name in cc c++ gcc g++; do
  rm -f "$root/bin/$name"
  printf '#!/bin/sh\nexec %q --sysroot=/ "$@"\n' "$root/gcc/bin/$triple-$name" >"$root/bin/$name"
  chmod 755 "$root/bin/$name"
done
ln -sf "$root"/cmake/bin/{cmake,cpack,ctest} "$root"/node/bin/{node,npm,npx} "$root/bin"
printf 'To use these tools:\n  export PATH=%q:"%s"\n' "$root/bin" "\$PATH"
