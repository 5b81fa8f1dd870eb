// cluster recover: makes a stopped member's data directory the seed of a new cluster.
#include <filesystem>

#include "cluster/commands.hpp"
#include "kvhost/engine/verify.hpp"
#include "kvhost/shell_text.hpp"
#include "offline/data_owner.hpp"
#include "offline/offline_node.hpp"

namespace kvhost::kvctl {

namespace {

// No other member could copy a seed whose tables are corrupt.
Status check_survivor(const OfflineNode& node) {
  KVHOST_TRY(node.marker_failure);
  // The tables of a running node change while they are read.
  if (node.lock == nullptr) {
    KVHOST_TRY(engine::posix_file_system().lock(node.database + "/LOCK").status());
  }
  const auto report = engine::verify_database(engine::posix_file_system(), node.database);
  if (!report) return with_format_advice(report.error());
  if (!report->damage.empty()) return {StatusCode::CORRUPTION, report->damage.front().problem};
  // Applying the log opens the database first, which changes its files.
  const Status log = node.log ? node.log->check().status() : Status();
  return log.code() == StatusCode::ENCRYPTION_KEY_MISSING ? log : Status();
}

}  // namespace

Status run_cluster_recover(Invocation& call) {
  const std::string& data_dir = call.arguments[0];
  KVHOST_TRY_ASSIGN(const auto node, OfflineNode::open(call, data_dir));
  if (std::error_code failure; !node.log && std::filesystem::exists(data_dir + "/SEED", failure)) {
    call.print(data_dir + " is already the seed of a new cluster.", {{"directory", data_dir}});
    return {};
  }
  if (!node.log) {
    return {StatusCode::INVALID_ARGUMENT,
            data_dir + " is not the data directory of a cluster member"};
  }
  const Status intact = check_survivor(node);
  const auto replayed = intact ? node.log->apply_to(node.database, /*must_be_whole=*/true)
                               : Result<host::ReplicaLog::Replayed>(intact);
  Status done = replayed.status();
  if (done && replayed->last_index == 0) {
    done = {StatusCode::INVALID_ARGUMENT,
            data_dir + " has never joined a cluster; run this command on a node that has the data"};
  }
  if (done) done = host::make_seed(data_dir, node.log->strategy());
  if (done.code() != StatusCode::LOCKED && intact.code() != StatusCode::ENCRYPTION_KEY_MISSING) {
    KVHOST_TRY(give_to_owner_of(data_dir, data_dir));
  }
  if (done.code() == StatusCode::CORRUPTION) {
    return {done.code(),
            "the node's data is corrupt; to start a new cluster from what is left, run `kvctl "
            "repair --in-place " +
                shell_path(data_dir) + "` and this command again: " + done.message()};
  }
  KVHOST_TRY(done);
  call.print(
      data_dir +
          " is now the seed (first node) of a new cluster and holds the writes up to log index " +
          std::to_string(replayed->last_index) +
          ". Later writes are lost. Delete the nodes that will not return from `peers`. "
          "Start this node, then start the others with empty data directories.",
      {{"directory", data_dir}, {"last_index", replayed->last_index}});
  return {};
}

}  // namespace kvhost::kvctl
