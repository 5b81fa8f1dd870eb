#include "node/self_replacement.hpp"

#include <algorithm>
#include <utility>

#include "kvhost/datadir/peer_probe.hpp"
#include "kvhost/datadir/strategy_record.hpp"
#include "node/node.hpp"
#include "node/start_extension.hpp"

namespace kvhost::host {
namespace {

constexpr const char* kReplicaIsCorrupt = "replica-is-corrupt";

std::string peers_obstacle(const OptionValues& options) {
  const OptionValue* const peers = options.find("peers");
  if (peers == nullptr || peers->tables.empty()) return "it has no peers";
  const auto has_stopped = [](const OptionValues& peer) {
    const OptionValue* const address = peer.find("address");
    return address != nullptr && has_peer_stopped(address->string);
  };
  return std::ranges::all_of(peers->tables, has_stopped)
             ? "none of its peers is running; start them, and then this node"
             : "";
}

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
  const std::string& cause = started.error().message();
  std::string obstacle =
      configured_obstacle(again->settings, KVH_TRAIT_HEALS, names_other_strategy);
  if (obstacle.empty() && read_feature_level(files, data_dir) < kHealingLevel) {
    obstacle = "its cluster is not known to have feature level " + std::to_string(kHealingLevel);
  }
  if (obstacle.empty()) obstacle = replacement_obstacle(files, data_dir, strategy->component.name);
  if (obstacle.empty()) obstacle = peers_obstacle(strategy->values);
  if (!obstacle.empty()) return replacement_refusal(cause, obstacle);

  KVHOST_TRY_ASSIGN(lock_, files.lock(data_dir + "/LOCK"));
  const auto pulse = PulseFile::open(files, data_dir);
  if (!pulse) return replacement_refusal(cause, pulse.error().message());
  scratch_ = again->settings.data_dir = data_dir + "/" + kScratchDirectory;
  again->rejoin = {cause, pulse->found().value_or(PulseMemory()).cluster, std::nullopt};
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
