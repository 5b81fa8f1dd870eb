# shellcheck shell=bash
# Samples the figures that scripts/soak watches, and decides whether they grow. Source this file.

# The node deletes files while they are counted. du and find then fail, but still count the rest, so
# only their output matters.
kib_of() { du -sk "$1" 2>/dev/null | cut -f 1 || true; }

# sample_figures PID DATA_DIR REMOTE_DIR: prints one sample as JSON. It fails if the process or its
# data directory is gone.
sample_figures() {
  local rss files disk remote descriptors=("/proc/$1/fd/"*)
  rss=$(awk '/^VmRSS:/ { print $2 }' "/proc/$1/status") || return
  files=$(find "$2" -type f 2>/dev/null | wc -l) || true
  disk=$(kib_of "$2")
  remote=$(kib_of "$3")
  [[ -n $rss && -n $disk ]] || return
  printf '{"second":%d,"remote_kib":%d,"rss_kib":%d,"fds":%d,"files":%d,"disk_kib":%d}\n' \
    "$SECONDS" "${remote:-0}" "$rss" "${#descriptors[@]}" "$files" "$disk"
}

# These print the level of a figure at the beginning and at the end of the given values.
means_of_thirds() {
  local values=("$@") third=$(($# / 3)) first=0 last=0 i
  for ((i = 0; i < third; i++)); do
    first=$((first + values[i])) last=$((last + values[-1 - i]))
  done
  echo "$((first / third)) $((last / third))"
}
lowest() { printf '%s\n' "$@" | sort -n | sed -n 1p; }
minima_of_halves() { echo "$(lowest "${@:1:$# / 2}") $(lowest "${@:$# / 2 + 1}")"; }

# evaluate_figure NAME LEVELS SLACK WARM_UP_SECONDS SAMPLE…
# After its warm-up, a figure is flat if its level at the end is at most a quarter and the slack above
# that at the beginning. The samples must cover the length of the warm-up once more.
evaluate_figure() {
  local name=$1 levels=$2 slack=$3 warm_up=$4 sample second=0 values=() first last verdict=flat
  for sample in "${@:5}"; do
    [[ $sample =~ \"second\":([0-9]+).*\"$name\":([0-9]+) ]] || return
    second=${BASH_REMATCH[1]}
    if ((second >= warm_up)); then values+=("${BASH_REMATCH[2]}"); fi
  done
  if ((${#values[@]} < 3 || second < 2 * warm_up)); then
    echo "not evaluated $name: the run is too short; it needs $((2 * warm_up)) s and three samples after $warm_up s"
    return
  fi
  read -r first last < <("$levels" "${values[@]}")
  if ((last > first * 5 / 4 + slack)); then verdict=grew; fi
  echo "$verdict $name: $first → $last"
}

# The node's settings, on which the warm-ups depend.
history_seconds=30
backup_interval_seconds=60
kept_backups=2

# Reads samples, and prints a line for each figure that begins with "flat", "grew" or "not evaluated".
evaluate_figures() {
  local samples
  mapfile -t samples
  evaluate_figure rss_kib means_of_thirds 32768 0 "${samples[@]}" &&
    evaluate_figure fds means_of_thirds 16 0 "${samples[@]}" &&
    evaluate_figure files means_of_thirds 16 "$history_seconds" "${samples[@]}" &&
    evaluate_figure disk_kib means_of_thirds 65536 "$history_seconds" "${samples[@]}" || return
  # The remote fills until the first backup and its history are pruned, which may take one more
  # interval. From then on it rises until each pruning, which a kill can delay, so only its lowest
  # values show what stays.
  evaluate_figure remote_kib minima_of_halves 262144 $(((kept_backups + 1) * backup_interval_seconds)) "${samples[@]}"
}

# wait_until_pruned DATA_DIR REMOTE_DIR SECONDS
# Call this when every kept backup was made after the load. The remote then needs no more than one
# copy of the data for each. This finds a pruning that has stopped too late to raise the minima.
wait_until_pruned() {
  local deadline=$((SECONDS + $3))
  until (($(kib_of "$2") <= kept_backups * $(kib_of "$1") + 65536)); do
    ((SECONDS < deadline)) || return
    sleep 1
  done
}
