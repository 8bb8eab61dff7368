#!/usr/bin/env bash
# Runs the contract tests of the SQL store against a server, and prints a report.
set -uo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/.."

usage() {
  cat <<'EOT'
Usage: scripts/try-cockroach.sh postgres://USER:PASSWORD@HOST:PORT/DATABASE[?sslmode=…]

Tests the SQL store on your CockroachDB (or PostgreSQL) and prints a report that you can send to us. It has versions, counts
and failures, but no password and no host.

Each test creates a schema 'armazem_test_…' and drops it, so the user needs the right to create schemas in that database.
Other schemas are not touched. Use a test cluster all the same.
EOT
}

url=${1:-}
case $url in
  -h|--help) usage; exit 0 ;;
  *://*:*@*:*/*) [ $# -eq 1 ] || { usage >&2; exit 2; } ;;
  *) usage >&2; exit 2 ;;
esac

cmake --preset release >/dev/null || exit
cmake --build --preset release --target armazem postgres_contract_test postgres_changes_test postgres_feed_test >&2 || exit

output=$(mktemp)
trap 'rm -f "$output"' EXIT
# The other tests are for PostgreSQL alone.
for program in postgres_contract_test postgres_changes_test postgres_feed_test; do
  echo "Running $program …" >&2
  ARMAZEM_TEST_POSTGRES=$url "build/release/bin/$program" --gtest_color=no --gtest_filter='PostgresServer.*:Stores/*/postgres' >>"$output" 2>&1
  echo "exit code of $program: $?" >>"$output"
done

report() {
  echo "program:  $(build/release/bin/armazem --version)"
  echo "server:   $(sed -n 's/^server: //p' "$output")"
  echo "client:   $(uname -sm), $(date -u +%F)"
  grep '^exit code' "$output"
  echo "passed:   $(grep -c '^\[       OK \]' "$output")"
  # Each failed test ends with a line that has its time. The summary repeats the names.
  echo "failed:   $(grep -c '^\[  FAILED  \].* ms)$' "$output")"
  awk '/^\[ RUN/ { text = ""; lines = 0; next }
       /^\[  FAILED  \].* ms\)$/ { print "\n" $0 "\n" text }
       lines++ < 20 { text = text "  " $0 "\n" }' "$output"
}

# As the URL has them, and as messages do.
decoded() { printf '%b' "${1//%/\\x}"; }
text=$(report)
login=${url#*://}; login=${login%@*}; hosts=${url##*@}; hosts=${hosts%%/*}
secrets=("${login#*:}" "$hosts")
IFS=, read -ra each <<<"$hosts"
for host in "${each[@]}"; do secrets+=("${host%:*}"); done
for secret in "${secrets[@]}"; do
  [ -z "$secret" ] || text=${text//"$secret"/***}
  secret=$(decoded "$secret")
  [ -z "$secret" ] || text=${text//"$secret"/***}
done
printf '%s\n' "$text"
grep -q '^failed:   0$' <<<"$text" && ! grep -q '^passed:   0$' <<<"$text" && ! grep -q '^exit code.*: [^0]' <<<"$text"
