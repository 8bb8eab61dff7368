#!/bin/sh
# compile.sh STRICT COMMAND…: runs a compiler, and fails if it warns and STRICT is 1. Unlike -Werror, this leaves the
# compiler's options as they are. So the tests get the very objects that ./start.sh gets.
strict=$1
shift

# ccache would take an old precompiled header for an input of the new one, and then compile all its users again.
for argument; do
  case $argument in *.gch) rm -f "$argument" ;; esac
done

[ "$strict" = 1 ] || exec "$@"
said=$("$@" 2>&1)
status=$?
[ -z "$said" ] || printf '%s\n' "$said" >&2
case $said in
  *"warning:"* | *"[-W"*) echo "error: warnings are errors in this build (ARMAZEM_WERROR)" >&2; exit 1 ;;
esac
exit $status
