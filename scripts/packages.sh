# Required packages by purpose, with their names in Debian 12. Sourced by start.sh, test.sh and bench/run.sh.
#
# need_packages PURPOSE… installs missing packages, or lists them on systems without apt.

build_packages="libc6-dev binutils ninja-build pkg-config git ca-certificates gzip
  libboost1.81-dev libboost-json1.81-dev librocksdb-dev libssl-dev zlib1g-dev
  prometheus-cpp-dev libspdlog-dev libfmt-dev libcli11-dev libtomlplusplus-dev
  libpq-dev libhiredis-dev librabbitmq-dev liblua5.1-0-dev libjemalloc-dev libcurl4-openssl-dev libzstd-dev liblzf-dev
  libisal-dev"
fast_build_packages="ccache mold"
# For ./test.sh without arguments. Its cluster has a single PostgreSQL server, so it needs neither Patroni nor etcd.
quick_test_packages="libgtest-dev libgmock-dev python3 python3-pytest python3-pytest-xdist curl openssl strace patch libfaketime
  python3-pika rabbitmq-server redis-server postgresql haproxy nginx-light"
test_packages="$quick_test_packages chromium-headless-shell groff-base zsh fish pgbouncer apache2-utils python3-requests
  libspring-web-java libjackson2-databind-java python3-venv zstd"
fuzz_packages="clang-22 libclang-rt-22-dev llvm-22"  # llvm-22 puts the names of functions into reports.
# For tests/lint/lint.py. Its other tools are too old in Debian 12, and come from PyPI and npm.
lint_packages="clang-22 clang-format-22 clang-tidy-22 clang-tools-22 libgtest-dev libgmock-dev shellcheck git python3 python3-venv"
# For the Debian package and the portable archive, and for their tests.
package_packages="dpkg-dev file patchelf python3"
package_test_packages="debootstrap lintian ruby-sidekiq iproute2 keepalived"
# Shared libraries that the program needs at run time (of build_packages).
runtime_packages="libboost-json1.81.0 librocksdb7.8 libssl3 zlib1g libprometheus-cpp-core1.0 libspdlog1.10 libfmt9 libpq5
  libhiredis0.14 librabbitmq4 libtomlplusplus3 libjemalloc2 libcurl4 libzstd1 liblzf1 libisal2 ca-certificates"
# The servers of ./start.sh --cluster, and Python to start them.
cluster_packages="python3 rabbitmq-server redis-server postgresql patroni python3-psycopg2 python3-etcd etcd-server
  haproxy nginx-light pgbackrest curl"
# For the tests of deploy/: promtool. If the system's Go is too old for the manifests, Go comes from PyPI
# (tests/shipped/deploy/manifests.py).
deploy_packages="prometheus python3-yaml python3-venv"

# The system in containers, and replacements for images if there is no registry (tests/shipped/docker).
docker_packages="docker.io iptables"
docker_test_packages="python3 debootstrap binutils ruby-sidekiq"
# The load test with JMeter. JMeter itself comes from Maven Central (load/jmeter.sh). maven installs Java, too.
load_packages="python3 maven wrk"
# The fault campaign drops packets and uses its own namespaces.
faults_packages="nftables iproute2 util-linux libfaketime e2fsprogs"
# tests/cluster/machines makes machines of namespaces, and captures their packets.
machines_packages="iproute2 util-linux procps tcpdump nftables keepalived ruby-sidekiq"

# Debian 12's default Boost is too old, so we name a newer version. Later releases have a new enough default and no
# boost1.81. Names of shared libraries contain versions; these are Debian 13's.
if [ "$(. /etc/os-release 2>/dev/null; echo "${VERSION_CODENAME:-}")" != bookworm ]; then
  build_packages=${build_packages//1.81-dev/-dev}
  runtime_packages="libboost-json1.83.0 librocksdb9.10 libssl3t64 zlib1g libprometheus-cpp-core1.0 libspdlog1.15 libfmt10 libpq5
    libhiredis1.1.0 librabbitmq4 libtomlplusplus3 libjemalloc2 libcurl4t64 libzstd1 liblzf1 libisal2 ca-certificates"
fi

is_installed() { [ "$(dpkg-query -W -f '${db:Status-Status}' "$1" 2>/dev/null)" = installed ]; }

missing_of() {
  local package
  for package in "$@"; do is_installed "$package" || printf '%s ' "$package"; done
}

as_root() { if [ "$(id -u)" -eq 0 ]; then "$@"; else sudo "$@"; fi; }

# is_at_least VERSION FOUND
is_at_least() { [ -n "$2" ] && [ "$(printf '%s\n' "$1" "$2" | sort -V | head -n 1)" = "$1" ]; }

# Debian has neither, so this can only say how to get them.
require_toolchain() {
  local gcc cmake
  gcc=$("${CXX:-c++}" -dumpfullversion 2>/dev/null) || true
  cmake=$(cmake --version 2>/dev/null | sed -n 's/^cmake version //p') || true
  is_at_least 16 "$gcc" && is_at_least 4.4 "$cmake" && return 0
  cat >&2 <<EOT
The build needs GCC 16 and CMake 4.4. This system has GCC ${gcc:-(none)} and CMake ${cmake:-(none)}.
To get both from conda-forge, install micromamba (https://mamba.readthedocs.io), run these, and try again:

  scripts/toolchain.sh ~/armazem-tools
  export PATH=~/armazem-tools/bin:\$PATH

Or build with Docker, which needs neither: docker build -f deploy/Dockerfile -t armazem .
EOT
  return 1
}

# Debian 12 has only Compose 1.29.
need_compose() {
  [ -z "${ARMAZEM_SKIP_INSTALL:-}" ] && ! docker compose version >/dev/null 2>&1 || return 0
  local folder
  folder=$(mktemp -d)
  micromamba create --yes --quiet --override-channels --channel conda-forge --prefix "$folder/compose" docker-compose >&2 &&
    as_root install -D "$folder/compose/bin/docker-compose" /usr/local/lib/docker/cli-plugins/docker-compose
  local status=$?
  rm -rf "$folder"
  return $status
}

need_packages() {
  if [[ " $* " == *" build "* && -z ${ARMAZEM_SKIP_INSTALL:-} ]]; then require_toolchain || return 1; fi
  need_debian_packages "$@" || return 1
  if [[ " $* " == *" docker "* ]]; then need_compose; fi
}

need_debian_packages() {
  local wanted="" purpose missing
  for purpose in "$@"; do
    case $purpose in
      build) wanted+=" $build_packages $fast_build_packages"; command -v npm >/dev/null || wanted+=" npm" ;;
      quick-test) wanted+=" $quick_test_packages" ;;
      fuzz) wanted+=" $fuzz_packages" ;;
      test) wanted+=" $test_packages"; command -v npm >/dev/null || wanted+=" npm" ;;
      lint) wanted+=" $lint_packages"; command -v npm >/dev/null || wanted+=" npm" ;;
      cluster) wanted+=" $cluster_packages" ;;
      # Docker's own packages conflict with Debian's, so keep an existing engine.
      docker)
        wanted+=" $docker_test_packages"
        command -v dockerd >/dev/null || wanted+=" $docker_packages" ;;
      load) wanted+=" $load_packages" ;;
      package) wanted+=" $package_packages" ;;
      package-test) wanted+=" $package_packages $package_test_packages" ;;
      deploy) wanted+=" $deploy_packages" ;;
      machines) wanted+=" $machines_packages" ;;
      faults) wanted+=" $faults_packages" ;;
      *) wanted+=" $purpose" ;;
    esac
  done
  if ! command -v apt-get >/dev/null; then
    echo "This is not Debian or Ubuntu. Install the equivalents of these packages and run again with ARMAZEM_SKIP_INSTALL=1:" >&2
    echo $wanted | fold -s -w 110 >&2
    [ -n "${ARMAZEM_SKIP_INSTALL:-}" ] && return 0
    return 1
  fi
  [ -n "${ARMAZEM_SKIP_INSTALL:-}" ] && return 0
  missing=$(missing_of $wanted)
  [ -z "$missing" ] && return 0
  if [ "$(id -u)" -ne 0 ] && ! command -v sudo >/dev/null; then
    echo "Packages are missing, and there is no sudo. Run this as root, and then try again:" >&2
    echo "  apt-get update && apt-get install --no-install-recommends $missing" >&2
    return 1
  fi
  as_root apt-get update -q || return 1
  echo "Installing: $missing"
  (
    services=$(services_of $missing)
    if [ -n "$services" ]; then
      trap 'release_services $services' EXIT  # It also runs after Ctrl-C.
      hold_services $services
    fi
    as_root env DEBIAN_FRONTEND=noninteractive apt-get install -y -q --no-install-recommends $missing >&2 || exit 1
  )
}

# Debian's server packages start a server after the installation and at each boot. We only need the programs. This
# concerns only packages that we install; existing services do not change.
services_of() {
  local package
  for package in "$@"; do
    case $package in
      rabbitmq-server) echo rabbitmq-server epmd ;;
      redis-server|postgresql|pgbouncer|pgbackrest|keepalived|patroni|haproxy|prometheus|prometheus-redis-exporter|rspamd) echo "$package" ;;
      etcd-server) echo etcd ;;
      nginx-light) echo nginx ;;
      docker.io) echo docker containerd ;;
    esac
  done
}

policy=/usr/sbin/policy-rc.d

# Does not touch an existing policy, such as that of container images.
hold_services() {
  [ -e $policy ] && return 0
  local patterns
  patterns=$(printf '%s*|' "$@")
  printf '#!/bin/sh\n# Put here by Armazém for the time of one installation.\ncase $1 in %s) exit 101 ;; esac\nexit 0\n' "${patterns%|}" |
    as_root install -m 755 /dev/stdin $policy
}

release_services() {
  if grep -qs 'Put here by Armazém' $policy; then as_root rm -f $policy; fi
  [ -d /run/systemd/system ] || return 0
  local service
  for service in "$@"; do as_root systemctl disable --quiet "$service" 2>/dev/null || true; done
}
