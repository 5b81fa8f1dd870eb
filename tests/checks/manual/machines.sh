# shellcheck shell=bash
# Stand-ins for the machines node1, node2 and so on, each with kvhost's package, so that a page can
# show what an operator types. The machine nodeN is a background job with N in its environment, and
# has the address 127.0.0.N. A page can override the two defaults below for each machine.
config_of=() # node.toml
data_of=()   # dataN

job_of() {
  local job
  for job in $(jobs -pr); do
    if grep -qsxz "N=$1" "/proc/$job/environ"; then echo "$job"; fi
  done
}

# systemctl VERB kvhost, on the machine $machine.
systemctl() {
  local job
  [[ ${*: -1} == kvhost ]]
  case $* in
    start* | 'enable --now'*)
      N=$machine kvhost --config "${config_of[machine]:-node.toml}" >"node$machine.out" \
        2>>"node$machine.log" &
      job=$!
      # The unit has the type notify.
      until grep -qsx ready "node$machine.out"; do
        kill -0 "$job"
        sleep 0.1
      done
      ;;
    stop* | 'disable --now'*)
      job=$(job_of "$machine")
      kill "$job"
      wait "$job"
      rm -f "node$machine.out"
      ;;
    restart*)
      systemctl stop kvhost
      systemctl start kvhost
      ;;
    *) return 64 ;;
  esac
}

# ssh nodeN [sudo] COMMAND…
ssh() {
  local machine=${1#node} words
  shift
  if [[ $1 == sudo ]]; then shift; fi
  words=("${@/#\/var\/lib\/kvhost\/data/${data_of[machine]:-data$machine}}")
  "${words[@]/#\/mnt\/backups/offsite}"
}

# Resolves the names of the machines.
kvctl() {
  local word words=()
  for word; do
    if [[ $word =~ ^node([0-9])(:[0-9]+)$ ]]; then word=127.0.0.${BASH_REMATCH[1]}${BASH_REMATCH[2]}; fi
    words+=("$word")
  done
  local endpoints=${KVCTL_ENDPOINT:-127.0.0.1:9090}
  KVCTL_ENDPOINT=${endpoints//node/127.0.0.} command kvctl "${words[@]}"
}

wait_ready() {
  local number
  for number; do
    until kvctl --endpoint "node$number:9090" health &>/dev/null; do sleep 0.2; done
  done
}
