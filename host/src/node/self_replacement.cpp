#include "node/self_replacement.hpp"

#include <utility>

#include "kvhost/datadir/strategy_record.hpp"
#include "node/node.hpp"
#include "node/start_extension.hpp"

namespace kvhost::host {
namespace {

constexpr const char* kReplicaIsCorrupt = "replica-is-corrupt";

}  // namespace

Status mark_if_replaceable(const Status& status, uint64_t traits) {
  const bool is_replaceable =
      status.code() == StatusCode::CORRUPTION && (traits & KVH_TRAIT_HEALS) != 0;
  return is_replaceable ? status.with_reason(kReplicaIsCorrupt) : status;
}

std::string configured_obstacle(const NodeSettings& settings, uint64_t traits,
                                bool names_other_strategy) {
  if (!settings.sections.at("node").boolean("auto_replace")) return "[node] auto_replace is false";
  if ((traits & KVH_TRAIT_HEALS) == 0) return "its replication strategy does not support that";
  return names_other_strategy ? "its configuration names another replication strategy" : "";
}

SelfReplacement::~SelfReplacement() { clean_up(); }

Status SelfReplacement::resume(NodeParts& parts) {
  // Files on another disk are copied, which can take long.
  std::optional<StartExtension> extension;
  const std::string marker = parts.settings.data_dir + "/" + kRejoinFile;
  if (engine::posix_file_system().exists(marker).value_or(false)) extension.emplace();
  KVHOST_TRY_ASSIGN(parts.rejoin.marker,
                    resume_rejoin(engine::posix_file_system(), parts.settings.data_dir));
  return {};
}

Result<std::unique_ptr<Node>> SelfReplacement::start(NodeParts parts, Log& log,
                                                     ControlQueue& control) {
  const ConfigRequest request = parts.request;
  const std::string data_dir = parts.settings.data_dir;
  const bool names_other_strategy = parts.configured_strategy.has_value();
  auto started = Node::start(std::move(parts), log, control);
  if (started || started.error().reason() != kReplicaIsCorrupt) return started;

  Diagnostics diagnostics;
  auto again = prepare_node(request, diagnostics);
  if (!again || !diagnostics.empty() || again->settings.data_dir != data_dir) return started;
  const std::optional<PlannedComponent>& strategy = again->plan.replication;
  if (!strategy) return started;
  auto& files = engine::posix_file_system();
  const OptionValue* const peers = strategy->values.find("peers");
  const bool has_peers = peers != nullptr && !peers->tables.empty();
  KVHOST_TRY_ASSIGN(lock_, files.lock(data_dir + "/LOCK"));
  KVHOST_TRY_ASSIGN(
      again->rejoin,
      start_on_scratch(files,
                       {data_dir, strategy->component.name, started.error().message(),
                        configured_obstacle(again->settings, KVH_TRAIT_HEALS, names_other_strategy),
                        has_peers}));
  scratch_ = again->settings.data_dir = data_dir + "/" + kScratchDirectory;
  return Node::start(std::move(*again), log, control);
}

void SelfReplacement::clean_up() {
  // The next start removes what is left.
  if (lock_ != nullptr && !scratch_.empty()) {
    static_cast<void>(remove_paths(engine::posix_file_system(), {scratch_}));
  }
  lock_.reset();
}

}  // namespace kvhost::host
