# shellcheck shell=bash
# What tests/gate and tests/long share: running steps, and the table of their results.

rows=() failed_steps=()

# TITLE COMMAND...: runs a step and adds its row to the table. A failure does not end the script.
step() {
  local title="$1" began=$SECONDS result=passed log count
  shift
  printf '\n== %s\n' "$title"

  mkdir -p target
  log="$(mktemp target/step.XXXXXX)"
  if ! "$@" 2>&1 | tee "$log"; then
    result=FAILED
    failed_steps+=("$title")
  fi

  # The last line of each ./tests/run.
  count="$(awk '/^(OK|FAILED): [0-9]+ passed/ { passed += $2; failed += $4; skipped += $6; runs++ }
    END { if (runs) printf "%d passed, %d failed, %d skipped", passed, failed, skipped }' "$log")"
  rm "$log"
  rows+=("$(format_row "$title" "$result" "$count" $((SECONDS - began)))")
}

# TITLE RESULT TESTS SECONDS
format_row() {
  printf '| %-14s | %-6s | %-31s | %4d:%02d |' "$1" "$2" "$3" $(($4 / 60)) $(($4 % 60))
}

# Prints the table, and fails if a step has.
report() {
  local result=passed
  [ ${#failed_steps[@]} = 0 ] || result=FAILED

  printf '\n| %-14s | %-6s | %-31s | %7s |\n' Part Result Tests min:s
  echo "|----------------|--------|---------------------------------|--------:|"
  printf '%s\n' "${rows[@]}" "$(format_row total "$result" "" $SECONDS)"
  [ "$result" = passed ]
}

# NAME CHOICE...: ends the script unless NAME is one of the CHOICEs.
check_part() {
  [[ " ${*:2} " = *" $1 "* ]] || { echo "There is no part $1. Choose from: ${*:2}" >&2 && exit 2; }
}

# OPTION PATH...: runs tests of the target `it`, where each PATH is a whole module or a test. OPTION is --long or --long-only.
run_paths() {
  local option="$1" path all matches names=()
  all="$(tests/run "$option" --test it --list)" || return

  for path in "${@:2}"; do
    matches="$(grep -E "^$path(::|$)" <<<"$all")" || { echo "There is no such test or module: $path" >&2 && return 1; }
    while read -r path; do names+=("$path"); done <<<"$matches"
  done
  tests/run "$option" --test it --exact "${names[@]}"
}

# COUNT: simulates that many clusters. A fifth have late writes, and two fifths slow starts and late activations.
simulate_clusters() {
  local fifth=$(($1 / 5)) status=0 command=(tests/run --long --test sim --exact many_seeds)
  RAPPORT_SIM_SEEDS="0..$((2 * fifth))" "${command[@]}" || status=1
  RAPPORT_SIM_SEEDS="0..$fifth" RAPPORT_SIM_SLOW_WRITES=1 "${command[@]}" || status=1
  RAPPORT_SIM_SEEDS="0..$((2 * fifth))" RAPPORT_SIM_SLOW_LOADS=1 "${command[@]}" || status=1
  return $status
}

# COMMAND...: gives it the previous release's binary.
with_previous_release() {
  local binary
  binary="$(tests/previous-release)" || return
  RAPPORT_TEST_OLDER_BIN="$binary" "$@"
}
