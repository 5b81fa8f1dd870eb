#include "node/saved_section.hpp"

#include <netdb.h>
#include <sys/socket.h>

#include <algorithm>
#include <memory>
#include <utility>

#include "config/embedded_texts.hpp"
#include "kvhost/listen.hpp"
#include "node/change_record.hpp"
#include "node/strategy_record.hpp"
#include "support/json_path.hpp"

namespace kvhost::host {
namespace {

// Wraps a value from the command line, where bare words and relative paths mean something else.
constexpr const char* kSetMark = "--set";

boost::json::value saved_form(const ConfigValue& value) {
  boost::json::value saved(value.text.c_str());
  if (value.type == ConfigType::kInteger) saved = value.integer;
  if (value.type == ConfigType::kNumber) saved = value.number;
  if (value.type == ConfigType::kBoolean) saved = value.boolean;
  if (value.type == ConfigType::kArray) saved.emplace_array();
  if (value.type == ConfigType::kTable) saved.emplace_object();
  for (const ConfigValue& item : value.items) saved.as_array().push_back(saved_form(item));
  for (const ConfigMember& one : value.members) saved.as_object()[one.key] = saved_form(one.value);
  if (!value.place.command_line) return saved;
  return boost::json::object{{kSetMark, std::move(saved)}, {"text", value.text}};
}

ConfigValue restored_form(const boost::json::value& saved, const SourcePlace& place) {
  ConfigValue value;
  value.place = place;
  if (const auto* const wrapped = support::member_of(saved, {kSetMark})) {
    value = restored_form(*wrapped, place);
    value.place.command_line = true;
    value.text = support::text_at(saved, {"text"});
  } else if (const auto* const members = saved.if_object()) {
    for (const auto& one : *members) value.set(one.key(), place, restored_form(one.value(), place));
  } else if (const auto* const items = saved.if_array()) {
    value.type = ConfigType::kArray;
    for (const auto& item : *items) value.items.push_back(restored_form(item, place));
  } else if (saved.is_int64()) {
    value.type = ConfigType::kInteger;
    value.integer = saved.get_int64();
  } else if (saved.is_double()) {
    value.type = ConfigType::kNumber;
    value.number = saved.get_double();
  } else if (saved.is_bool()) {
    value.type = ConfigType::kBoolean;
    value.boolean = saved.get_bool();
  } else {
    value.type = ConfigType::kString;
    value.text = support::prose_of(saved);
  }
  return value;
}

// Returns an empty text if the operator has followed the procedure for a stopped cluster.
Result<std::string> reason_to_stay(const NodePlan& plan, const boost::json::value& saved,
                                   bool is_clean) {
  using namespace std::string_literals;
  if (!is_clean) return "its log may hold writes that it has not applied"s;
  const OptionValue* const bootstrap =
      plan.replication ? plan.replication->values.find("bootstrap") : nullptr;
  if (bootstrap != nullptr && bootstrap->string == "existing") {
    return "bootstrap = \"existing\" forbids it to found a new cluster"s;
  }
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

bool has_peer_stopped(const std::string& peer) {
  const auto address = Address::parse(peer);
  addrinfo hints{};
  hints.ai_socktype = SOCK_STREAM;
  addrinfo* found = nullptr;
  if (!address || ::getaddrinfo(address->host.c_str(), std::to_string(address->port).c_str(),
                                &hints, &found) != 0) {
    return false;
  }
  const std::unique_ptr<addrinfo, detail::AddressListEnd> list(found);
  for (const addrinfo* at = found; at != nullptr; at = at->ai_next) {
    const ScopedFd socket(::socket(at->ai_family, SOCK_STREAM | SOCK_CLOEXEC, 0));
    const timeval patience{1, 0};
    ::setsockopt(socket.get(), SOL_SOCKET, SO_SNDTIMEO, &patience, sizeof patience);
    if (::connect(socket.get(), at->ai_addr, at->ai_addrlen) == 0 || errno != ECONNREFUSED) {
      return false;
    }
  }
  return true;
}

std::string encode_section(const std::string& strategy, const ComponentSettings& section,
                           const std::vector<std::string>& peers, bool was_follower) {
  boost::json::object fields{{"format", 1},
                             {"strategy", strategy},
                             {"plugin", section.plugin},
                             {"options", saved_form(section.options.value_or(ConfigValue()))},
                             {"peers", boost::json::value_from(peers)}};
  if (was_follower) fields["was_follower"] = true;
  return boost::json::serialize(fields) + "\n";
}

bool names_a_strategy(const ComponentSettings& section) {
  return !section.place.source || *section.place.source != kDefaultConfigName;
}

Status prefer_saved_section(NodeParts& parts, Diagnostics& diagnostics) {
  NodeSettings& settings = parts.settings;
  const std::string named =
      parts.plan.replication ? parts.plan.replication->component.name : kNoStrategy;
  // A record that cannot be read is reported when the data is opened.
  const auto record = read_strategy_record(engine::posix_file_system(), settings.data_dir)
                          .value_or(std::optional<StrategyRecord>());
  if (!record || record->strategy == named || !names_a_strategy(settings.replication)) return {};
  KVHOST_TRY_ASSIGN(const auto change, read_change_record(settings.data_dir));
  if (change && change->phase != ChangePhase::kConfirmed) return {};

  const std::string path = settings.data_dir + "/" + kSectionFile;
  const auto unusable = [&](const Status& why) {
    return Status(StatusCode::CONFIG_ERROR,
                  "this node belongs to a " + record->strategy +
                      " cluster. Start it with its previous [replication] section, edit the file "
                      "again, and run `kvctl cluster change-strategy`. The saved section cannot be "
                      "used: " +
                      why.message());
  };
  const auto saved = read_json_record(path);
  if (!saved) return unusable(saved.error());
  const auto* const options = support::member_of(*saved, {"options"});
  if (options == nullptr || support::text_at(*saved, {"strategy"}) != record->strategy) return {};
  std::string reason = "a change of the strategy is in progress";
  if (!change) {
    KVHOST_TRY_ASSIGN(reason, reason_to_stay(parts.plan, *saved, record->is_clean));
  }
  if (reason.empty()) return {};

  diagnostics.warn(settings.replication.place,
                   "[replication] names " + named + ", but this node keeps running " +
                       record->strategy + ", because " + reason +
                       ". Run `kvctl cluster change-strategy` to change the whole cluster. To take "
                       "only this node out of it, stop the node and delete " +
                       path + ".");
  const SourcePlace place{std::make_shared<const std::string>(path)};
  settings.replication = {"[replication]", support::text_at(*saved, {"plugin"}), place,
                          restored_form(*options, place), place};
  // The plugin that the file names must not be listed as running.
  parts.registry = PluginRegistry::scan(PluginRegistry::search_path(settings.plugin_path));
  parts.plan.replication =
      plan_component(settings, settings.replication, parts.registry, diagnostics);
  return diagnostics.empty() ? Status() : unusable(diagnostics.to_status());
}

}  // namespace kvhost::host
