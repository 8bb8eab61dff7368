#!/bin/sh
# armazem-single [options of 'armazem serve']: the image's entry point for one server. Data and API keys are in
# /var/lib/armazem, which should be a volume. The first start creates a key with all permissions. It is written to the
# file api-key and not to the log, because logs are often copied to other systems.
set -eu
home=/var/lib/armazem
keys=$home/keys.jsonl

if [ ! -w "$home" ]; then
  echo "error: user $(id -u) cannot write to $home; use a named volume, or give the folder to this user." >&2
  exit 1
fi

if [ ! -e "$keys" ]; then
  umask 077
  # The file of keys gets its name last, so an interrupted start cannot leave a key that nobody knows.
  rm -f "$keys.first"
  armazem keys create --keys "$keys.first" --allow read,write,delete,metrics,admin --note 'first start' >"$home/api-key"
  sync "$home/api-key"
  mv "$keys.first" "$keys"
  echo "The API key is in $home/api-key." >&2
fi

exec armazem serve --listen 0.0.0.0 --data "$home/data" --keys "$keys" "$@"
