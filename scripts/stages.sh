# shellcheck shell=bash
# Scripts source this file to time their stages.

stage_times=()

format_seconds() { printf '%d:%02d' $(($1 / 60)) $(($1 % 60)); }

# stage NAME COMMAND...: runs the command, notes its time, and returns its status.
stage() {
  local name=$1 began=$SECONDS status=0
  "${@:2}" || status=$?
  [ "$status" = 0 ] || name+=" (failed)"
  stage_times+=("$name $(format_seconds $((SECONDS - began)))")
  return "$status"
}

# Prints the stages that have not been printed yet. This also happens when the script exits.
print_stages() {
  [ ${#stage_times[@]} = 0 ] || echo "${0##*/}: $(printf '%s, ' "${stage_times[@]}")in all $(format_seconds $SECONDS) (min:s)"
  stage_times=()
}
trap print_stages EXIT
