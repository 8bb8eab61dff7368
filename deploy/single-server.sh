#!/bin/sh
# armazem-single [options of 'armazem serve']: the image's entry point for one server. Data and API keys are in
# /var/lib/armazem, which should be a volume. Without a password, the first start creates a key with all permissions.
# It is written to the file api-key and not to the log, because logs are often copied to other systems.
set -eu
home=/var/lib/armazem
keys=$home/keys.jsonl

if [ ! -w "$home" ]; then
  echo "error: user $(id -u) cannot write to $home; use a named volume, or give the folder to this user." >&2
  exit 1
fi

if ! grep -q " ${home}[ /]" /proc/self/mounts; then
  # A writable folder from outside, such as the /data of Redis, shows that the data was meant to stay.
  while read -r _ folder type options _; do
    case $folder in / | /dev | /dev/* | /proc | /proc/* | /sys | /sys/* | /etc/* | /run/* | /tmp) continue ;; esac
    case $type:$options in tmpfs:* | *:ro | *:ro,*) continue ;; esac
    if [ -f "$folder" ] || [ -S "$folder" ]; then continue; fi
    echo "error: $folder is a volume, but the data is in $home and would end with this container." >&2
    echo "Mount a volume at $home. To take over the volume of Redis, use the image armazem-redis." >&2
    exit 1
  done </proc/self/mounts
  echo "warning: $home is no volume, so the data ends with this container." >&2
fi

access=keys
[ -z "${ARMAZEM_REDIS_PASSWORD+set}${ARMAZEM_REDIS_PASSWORD_FILE+set}" ] || access=password
[ "${ARMAZEM_WITHOUT_KEYS:-}" != true ] || access=open
for argument; do
  case $argument in
    --redis-password-file|--redis-password-file=*) access=password ;;
    --without-keys) access=open ;;
  esac
done

if [ $access = keys ] && [ ! -e "$keys" ]; then
  umask 077
  # The file of keys gets its name last, so an interrupted start cannot leave a key that nobody knows.
  rm -f "$keys.first"
  armazem keys create --keys "$keys.first" --allow read,write,delete,metrics,admin,script --note 'first start' >"$home/api-key"
  sync "$home/api-key"
  mv "$keys.first" "$keys"
  echo "The API key is in $home/api-key. To choose a password, set ARMAZEM_REDIS_PASSWORD." >&2
fi

[ $access = open ] || [ ! -e "$keys" ] || set -- --keys "$keys" "$@"
exec armazem serve --listen 0.0.0.0 --data "$home/data" "$@"
