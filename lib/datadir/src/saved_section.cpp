#include "kvhost/datadir/saved_section.hpp"

#include <algorithm>
#include <future>
#include <memory>
#include <utility>

#include "diagnosis/json_path.hpp"
#include "kvhost/datadir/change_record.hpp"
#include "kvhost/datadir/peer_probe.hpp"
#include "kvhost/datadir/strategy_record.hpp"
#include "request/pending_call.hpp"

namespace kvhost::host {
namespace {

bool reaches_quorum_promptly(Ordering& ordering) {
  if ((ordering.traits() & KVH_TRAIT_LINEARIZABLE) == 0) return false;
  constexpr std::chrono::nanoseconds kPromptly = std::chrono::milliseconds(100);
  kvh_call call = internal_call(monotonic_ns() + static_cast<uint64_t>(kPromptly.count()));
  call.read_level = KVH_READ_LINEARIZABLE;
  const auto answer = std::make_shared<std::promise<bool>>();
  auto passed = answer->get_future();
  ordering.read_barrier(call, [answer](const Result<ReadBarrier>& barrier) {
    answer->set_value(barrier.has_value());
  });
  return passed.wait_for(kPromptly) == std::future_status::ready && passed.get();
}

// Returns an empty text if the operator has followed the procedure for a stopped cluster.
Result<std::string> reason_to_stay(const boost::json::value& saved, bool is_clean, bool may_found) {
  using namespace std::string_literals;
  if (!is_clean) return "its log may hold writes that it has not applied"s;
  if (!may_found) return "bootstrap = \"existing\" forbids it to found a new cluster"s;
  const bool is_last = std::ranges::all_of(
      support::array_at(saved, {"peers"}),
      [](const auto& peer) { return has_peer_stopped(support::prose_of(peer)); });
  if (!is_last) return "other members may still be running"s;
  if (support::member_of(saved, {"was_follower"}) == nullptr) return ""s;
  // The leader may convert, so its followers must not continue the old cluster without it.
  return Status(StatusCode::CONFIG_ERROR,
                "[replication] names another strategy, but this node stopped before its leader and "
                "may lack later writes. If the leader has changed its strategy, move this node's "
                "data aside. Otherwise start all members with their previous section, edit it "
                "again, and run `kvctl cluster change-strategy`. To use this copy nevertheless, "
                "delete the file SECTION in its data directory");
}

}  // namespace

SavedSection::SavedSection(engine::FileSystem& files, std::string data_dir,
                           RunningStrategy strategy, std::function<SectionText()> running)
    : files_(files),
      data_dir_(std::move(data_dir)),
      strategy_(strategy),
      running_(std::move(running)) {}

Status SavedSection::write(bool is_stopping) {
  Ordering& ordering = strategy_.ordering;
  if ((ordering.traits() & KVH_TRAIT_OWN_LOG) == 0) return {};
  const support::ClusterView view = ordering.view();
  if (view.membership == "waiting" || ordering.facts().applied_index == 0) return {};
  std::vector<std::string> peers;
  for (const auto& peer : view.peers) {
    if (!is_stopping || peer.connected.value_or(true)) peers.push_back(peer.address);
  }
  // A strategy notices late that a peer has gone. Running peers are not probed, as they would log
  // it.
  if (is_stopping && !peers.empty() && !reaches_quorum_promptly(ordering)) {
    std::erase_if(peers, has_peer_stopped);
  }
  std::ranges::sort(peers);
  std::string text;
  if (view.membership == "member" && !view.peers.empty()) {
    const SectionText section = running_();
    boost::json::object fields{{"format", 1},
                               {"strategy", ordering.name()},
                               {"plugin", section.plugin},
                               {"options", section.options},
                               {"peers", boost::json::value_from(peers)}};
    if (is_stopping && !peers.empty() && !strategy_.leads()) fields["was_follower"] = true;
    text = boost::json::serialize(fields) + "\n";
  }
  if (text == saved_) return {};
  KVHOST_TRY(text.empty() ? remove_paths(files_, {data_dir_ + "/" + kSectionFile})
                          : replace_file(files_, data_dir_, kSectionFile, text));
  saved_ = std::move(text);
  return {};
}

Status unusable_section(const std::string& strategy, const Status& why) {
  return {StatusCode::CONFIG_ERROR,
          "this node belongs to a " + strategy +
              " cluster. Start it with its previous [replication] section, edit the file again, "
              "and run `kvctl cluster change-strategy`. The saved section cannot be used: " +
              why.message()};
}

Result<std::optional<KeptSection>> section_to_keep(engine::FileSystem& files,
                                                   const std::string& data_dir,
                                                   const std::string& named, bool may_found) {
  const std::optional<KeptSection> none;
  // A record that cannot be read is reported when the data is opened.
  const auto record =
      read_strategy_record(files, data_dir).value_or(std::optional<StrategyRecord>());
  if (!record || record->strategy == named) return none;
  KVHOST_TRY_ASSIGN(const auto change, read_change_record(files, data_dir));
  if (change && change->phase != ChangePhase::kConfirmed) return none;

  const auto saved = read_json_record(files, data_dir + "/" + kSectionFile);
  if (!saved) return unusable_section(record->strategy, saved.error());
  const auto* const options = support::member_of(*saved, {"options"});
  if (options == nullptr || support::text_at(*saved, {"strategy"}) != record->strategy) return none;
  KeptSection kept{record->strategy,
                   {support::text_at(*saved, {"plugin"}), *options},
                   "a change of the strategy is in progress"};
  if (!change) {
    KVHOST_TRY_ASSIGN(kept.reason, reason_to_stay(*saved, record->is_clean, may_found));
  }
  return kept.reason.empty() ? none : kept;
}

}  // namespace kvhost::host
