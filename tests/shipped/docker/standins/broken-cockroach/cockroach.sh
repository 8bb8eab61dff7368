#!/bin/sh
if [ "$1" = cert ]; then
  sleep 5  # so that an HAProxy that starts at the same time misses the file
  exec cp /cockroach/ca.crt /certs/ca.crt
fi
echo 'this CPU is too old' >&2
exit 1
