#include "server/server.hpp"

#include <unistd.h>

#include <csignal>
#include <fstream>
#include <random>

#include "command/table.hpp"
#include "kvhost/memory_limit.hpp"
#include "kvhost/transport_address.hpp"

namespace kvhost::resp {

namespace {

// 40 hexadecimal digits, as clients expect of a run id.
std::string random_run_id() {
  std::random_device random;
  std::string id;
  while (id.size() < 40) id.push_back("0123456789abcdef"[random() % 16]);
  return id;
}

}  // namespace

uint64_t resident_bytes() {
  std::ifstream file("/proc/self/statm");
  uint64_t total = 0;
  uint64_t resident = 0;
  file >> total >> resident;
  return resident * static_cast<uint64_t>(::sysconf(_SC_PAGESIZE));
}

Server::Server(const Context& context, const kvh_store& table, const RespOptions& options)
    : store(table),
      node(context.node()),
      log(context.log()),
      run_id(random_run_id()),
      has_debug(options.enable_debug_command),
      is_sentinel_port(options.kind == PortKind::kSentinel),
      metrics(context.metrics()),
      calls(all_commands().size()),
      rejected_calls(all_commands().size()),
      failed_calls(all_commands().size()),
      sentinel(Store(&table), options.kind, node.uses_tls, options.sentinel_name),
      node_status(table, context.executor(), sentinel),
      // The node takes SIGTERM as the wish to drain and leave.
      shut_down([] { ::kill(::getpid(), SIGTERM); }) {
  settings.max_bulk_bytes = node.max_value_bytes;
  settings.max_request_bytes = largest_request_bytes();
  apply(options);
}

std::optional<MasterLink> Server::replicated_master() const {
  const SentinelView::Cluster known = sentinel.cluster_if_replica();
  if (known == nullptr) return std::nullopt;
  if (const SentinelMember* const master = known->master()) {
    return MasterLink{master->address, known->follows_master()};
  }
  // A leader before 0.5.0 does not report its ports.
  const std::string host = known->last_leader ? "" : known->leader_hint_host;
  return MasterLink{{host, port}, !host.empty()};
}

Status Server::for_client(const Status& failure) const {
  switch (failure.code()) {
    case StatusCode::NOT_LEADER:
    case StatusCode::NO_QUORUM:
    case StatusCode::STARTING:
    case StatusCode::DRAINING:
    case StatusCode::DEADLINE_EXCEEDED:
      return is_sharded() ? Status(StatusCode::WRONG_SHARD, failure.message()) : failure;
    case StatusCode::WRONG_SHARD:
      return redirect_for(failure, "resp", node.uses_tls);
    default:
      return failure;
  }
}

void Server::judge_memory() {
  const uint64_t limit = settings.max_memory;
  is_out_of_memory = limit != 0 && resident_bytes() > limit;
}

void Server::look(uint64_t now_ns) {
  if (settings.max_memory != 0) judge_memory();
  command_rate.look(now_ns, counters.commands.load(std::memory_order_relaxed));
  input_rate.look(now_ns, counters.input_bytes.load(std::memory_order_relaxed));
  output_rate.look(now_ns, counters.output_bytes.load(std::memory_order_relaxed));
  node_status.look(now_ns);
}

void Server::apply(const RespOptions& options) {
  settings.max_clients = options.max_connections;
  settings.output_limit = options.output_limit;
  // In a container, the rest of the node leaves a third of the memory, and a reply is held more
  // than twice while it is passed on.
  settings.keys_limit = options.keys_limit != 0 ? options.keys_limit : process_memory_limit() / 8;
  settings.has_own_keys_limit = options.keys_limit != 0;
  settings.input_limit = options.input_limit;
  settings.idle_timeout_ns = static_cast<uint64_t>(options.idle_timeout.count());
  settings.slowlog_us =
      std::chrono::duration_cast<std::chrono::microseconds>(options.slowlog_slower_than).count();
  settings.slowlog_length = options.slowlog_max_len;
  settings.is_sentinel = options.enable_sentinel;
  settings.allows_scripts = options.enable_scripts;
  settings.script_instructions = options.script_instruction_limit;
  settings.script_loop_time = options.script_loop_time;
  settings.script_memory_bytes = options.script_memory_limit;
}

}  // namespace kvhost::resp
