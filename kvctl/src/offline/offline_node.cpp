#include "offline/offline_node.hpp"

#include "encryption/offline_keys.hpp"
#include "kvhost/engine/state_directory.hpp"

namespace kvhost::kvctl {

Result<OfflineNode> OfflineNode::open(const Invocation& call, const std::string& data_dir) {
  auto& files = engine::posix_file_system();
  KVHOST_TRY(add_configured_keys(call));
  OfflineNode node;
  KVHOST_TRY_ASSIGN(node.database, engine::likely_state_directory(files, data_dir));
  // Taking the lock would create its file before the engine has looked at the keys.
  if (!files.exists(node.database + "/LOCK").value_or(true)) {
    KVHOST_TRY(check_stored_keys(node.database));
  }
  if (node.database != data_dir) {
    KVHOST_TRY_ASSIGN(node.lock, files.lock(data_dir + "/LOCK"));
  }
  const auto marked = engine::active_state_directory(files, data_dir);
  node.marker_failure = marked.status();
  if (marked && *marked != node.database) {
    node.marker_failure = {
        StatusCode::CORRUPTION,
        data_dir + "/STATE is missing, or names a directory that does not exist"};
  }
  auto log = host::ReplicaLog::find(data_dir, node.database, call.option("config"));
  if (!log) return with_format_advice(log.error());
  node.log = std::move(*log);
  return node;
}

Status with_format_advice(const Status& failure) {
  if (failure.code() != StatusCode::FORMAT_UNSUPPORTED) return failure;
  return failure.with_message(
      failure.message() +
      ". Use the kvctl of the release that wrote this file. If no newer release has run here, the "
      "file is corrupt: move it aside, and run `kvctl repair`");
}

}  // namespace kvhost::kvctl
