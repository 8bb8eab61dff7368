# shellcheck shell=bash
# Where the server will listen, and whether it can. Sourced by start.sh, before anything is installed or built.

# setting_in FILE NAME DEFAULT: prints a setting of a configuration file. The server reports a file that is invalid.
setting_in() {
  local line pattern="^[[:space:]]*$2[[:space:]]*=[[:space:]]*[\"']?([[:xdigit:].:]+)([\"'#[:space:]]|\$)"
  if [ -f "$1" ] && [ -r "$1" ]; then
    while IFS= read -r line || [ -n "$line" ]; do
      if [[ $line =~ $pattern ]]; then echo "${BASH_REMATCH[1]}"; return; fi
    done <"$1"
  fi
  echo "$3"
}

# listeners_of TABLE PORT: prints the addresses that listen on this port, as the kernel's table spells them.
listeners_of() {
  [ ! -r "$1" ] || awk -v port="$(printf %04X "$2")" '$4 == "0A" && split($2, own, ":") && own[2] "" == port { print own[1] }' "$1"
}

# port_is_taken ADDRESS PORT: true only if the server would certainly fail. It reports the other cases itself.
port_is_taken() {
  local wanted=none listener
  if [[ $1 =~ ^([0-9]+)\.([0-9]+)\.([0-9]+)\.([0-9]+)$ ]]; then
    wanted=$(printf %02X $((10#${BASH_REMATCH[4]})) $((10#${BASH_REMATCH[3]})) $((10#${BASH_REMATCH[2]})) $((10#${BASH_REMATCH[1]})))
    for listener in $(listeners_of /proc/net/tcp "$2"); do
      if [[ $listener == "$wanted" || $listener == 00000000 || $wanted == 00000000 ]]; then return 0; fi
    done
  fi
  for listener in $(listeners_of /proc/net/tcp6 "$2"); do
    case $1,$listener in
      ::,* | *:*,00000000000000000000000000000000 | ::1,00000000000000000000000001000000) return 0 ;;
      *,0000000000000000FFFF0000"$wanted") return 0 ;;
      # The table does not say whether a listener on :: also takes IPv4.
      127.0.0.1,00000000000000000000000000000000 | 0.0.0.0,00000000000000000000000000000000)
        if timeout 5 bash -c "exec 3<>/dev/tcp/127.0.0.1/$2" 2>/dev/null; then return 0; fi ;;
    esac
  done
  return 1
}

# require_port ADDRESS PORT OPTION: ends the script if this is no port, or a taken one.
require_port() {
  [[ $2 =~ ^[0-9]{1,5}$ && $((10#$2)) -le 65535 ]] || { echo "start.sh: ${3#--} '$2' is out of range. Use 1 to 65535." >&2; exit 2; }
  if port_is_taken "$1" "$((10#$2))"; then
    echo "error: port $2 is taken by another program; stop that program, or choose another port with $3 N." >&2
    exit 1
  fi
}
