# shellcheck shell=bash
# Stand-ins for the machines node1, node2 and so on, each with kvhost's package, so that a page can
# show what an operator types. The machine nodeN is a background job with N in its environment, and
# has the address 127.0.0.N. A page can override the two defaults below for each machine.
config_of=() # node.toml
data_of=()   # dataN
# The machine on which commands run without ssh.
machine=1
# Further arguments of kvhost.
start_options=()
# Maps an argument that a page shows, such as a time, to the one that the test uses.
declare -A actual=()

# Runs a command with the machine's paths moved into the test's directory.
with_test_paths() {
  local word arguments=() data=${data_of[machine]:-data$machine}
  for word; do
    case $word in
      /etc/kvhost/node.toml) word=${config_of[machine]:-node.toml} ;;
      /var/lib/kvhost/data*) word=$data${word#/var/lib/kvhost/data} ;;
      /var/lib/kvhost/*) word=$(dirname "$data")${word#/var/lib/kvhost} ;;
      /mnt/backups*) word=offsite${word#/mnt/backups} ;;
      /mnt/*) word=${word#/mnt/} ;;
      ?*) word=${actual[$word]:-$word} ;;
    esac
    arguments+=("$word")
  done
  "${arguments[@]}"
}

sudo() {
  if [[ $1 == -u ]]; then shift 2; fi
  with_test_paths "$@"
}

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
      N=$machine kvhost --config "${config_of[machine]:-node.toml}" "${start_options[@]}" \
        >"node$machine.out" 2>>"node$machine.log" &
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
    reload*) kvhost --reload "$(job_of "$machine")" | grep reloaded ;;
    *) return 64 ;;
  esac
}

# ssh nodeN [sudo] COMMAND…
ssh() {
  local machine=${1#node}
  with_test_paths "${@:2}"
}

# Resolves the names of the machines.
kvctl() {
  local word words=()
  for word; do
    if [[ $word =~ ^node([0-9])(:[0-9]+)$ ]]; then word=127.0.0.${BASH_REMATCH[1]}${BASH_REMATCH[2]}; fi
    words+=("$word")
  done
  local endpoints=${KVCTL_ENDPOINT:-127.0.0.1:9090}
  KVCTL_ENDPOINT=${endpoints//node/127.0.0.} with_test_paths command kvctl "${words[@]}"
}

wait_ready() {
  local number
  for number; do
    until kvctl --endpoint "node$number:9090" health &>/dev/null; do sleep 0.2; done
  done
}

# Starts node1 with node.toml, or with the defaults if the page has not written that file yet.
start_standalone() {
  data_of[1]=data
  touch node.toml
  systemctl start kvhost
  wait_ready 1
}
