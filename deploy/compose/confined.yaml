# Every service of compose.yaml and of the files beside this one extends one of these two.
services:
  server:
    user: "${ARMAZEM_USER:-10001:10001}"
    init: true
    restart: unless-stopped
    read_only: true
    cap_drop: [ALL]
    security_opt: ["no-new-privileges:true"]
    pids_limit: 512  # Compose refuses it together with limits under 'deploy'.
    logging: {driver: json-file, options: {max-size: 10m, max-file: "3"}}

  one-shot:
    extends: server
    restart: "no"
    cpus: 1
    mem_limit: 128M
