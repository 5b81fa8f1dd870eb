// Sends a built-in workload of `kvctl compaction compare` to a node, in real time.
//   kvhost_play_workload ENDPOINT WORKLOAD BYTES SECONDS
// It prints the size of the keys and values that it has sent.
#include <iostream>
#include <string>
#include <vector>

#include "compaction/workloads.hpp"
#include "invocation.hpp"
#include "kvhost/engine/clock.hpp"

namespace kvhost::kvctl {
namespace {

client::WriteBatch for_client(const engine::WriteBatch& batch, uint64_t& data_bytes) {
  client::WriteBatch sent;
  for (auto reader = batch.reader(); reader.next().value_or(false);) {
    const engine::BatchOp op = reader.op().value_or(engine::BatchOp());
    data_bytes += op.key.size() + op.value.size();
    if (op.type == engine::OpType::kDelete) {
      sent.erase(op.key);
    } else if (op.expiry.kind == engine::Expiry::Kind::kAt) {
      sent.put_until(op.key, op.value, op.expiry.value_ms);
    } else {
      sent.put(op.key, op.value);
    }
  }
  return sent;
}

Status play(const std::vector<std::string>& arguments) {
  client::ClientOptions options;
  options.endpoints = {arguments.at(0)};
  KVHOST_TRY_ASSIGN(auto node, client::Client::connect(options));
  client::CallOptions patient;
  patient.timeout = std::chrono::minutes(1);
  const auto began = std::chrono::steady_clock::now();
  const Workload workload =
      built_in_workload(arguments.at(1), std::stoull(arguments.at(2)),
                        engine::system_clock().wall_ms(), 1000 * std::stoull(arguments.at(3)), 1);
  uint64_t data_bytes = 0;
  KVHOST_TRY(workload.play([&](uint64_t time_ms, const engine::WriteBatch& batch) {
    pause_until(began + std::chrono::milliseconds(time_ms - workload.start_ms));
    return node.write(for_client(batch, data_bytes), patient).status();
  }));
  std::cout << data_bytes << '\n';
  return {};
}

}  // namespace
}  // namespace kvhost::kvctl

int main(int count, char** arguments) {
  const kvhost::Status played = kvhost::kvctl::play({arguments + 1, arguments + count});
  if (!played) std::cerr << played.to_string() << '\n';
  return played ? 0 : 1;
}
