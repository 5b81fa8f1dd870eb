#include "server/cluster_view.hpp"

#include <algorithm>
#include <boost/json/parse.hpp>
#include <boost/json/value.hpp>
#include <cctype>
#include <charconv>

#include "kvhost/address.hpp"
#include "kvhost/status.hpp"

namespace kvhost::etcd {
namespace {

namespace json = boost::json;

// Reads members that may be absent, or of another type.
class Field {
 public:
  explicit Field(const json::value* value) : value_(value) {}

  Field operator[](std::string_view name) const {
    const json::object* const object = value_ == nullptr ? nullptr : value_->if_object();
    return Field(object == nullptr ? nullptr : object->if_contains(name));
  }
  bool exists() const { return value_ != nullptr; }
  bool is_true() const { return exists() && value_->is_bool() && value_->get_bool(); }
  std::string text() const {
    return exists() && value_->is_string() ? std::string(value_->get_string()) : std::string();
  }
  uint64_t number() const {
    boost::system::error_code failure;
    return exists() ? value_->to_number<uint64_t>(failure) : 0;
  }
  std::vector<Field> items() const {
    std::vector<Field> all;
    if (!exists() || !value_->is_array()) return all;
    for (const json::value& item : value_->get_array()) all.emplace_back(&item);
    return all;
  }

 private:
  const json::value* value_;
};

MemberView member_of(const Field& peer, const Field& all_endpoints, bool uses_tls) {
  MemberView member{peer["id"].text(), peer["address"].text(), {}, peer["vote"].text() != "counts"};
  const Field endpoints = all_endpoints[member.name];
  const Field alternate = endpoints[uses_tls ? "etcd-tls" : "etcd-plain"];
  member.client_address = replace_wildcard(
      (alternate.exists() ? alternate : endpoints["etcd"]).text(), member.peer_address);
  return member;
}

}  // namespace

// FNV-1a. Some clients read ids as signed numbers, so the top bit is 0.
uint64_t id_of(std::string_view name) {
  uint64_t hash = 0xcbf29ce484222325;
  for (const char c : name) hash = (hash ^ static_cast<uint8_t>(c)) * 0x100000001b3;
  return std::max<uint64_t>(hash & INT64_MAX, 1);
}

ClusterView ClusterView::parse(std::string_view status, bool uses_tls) {
  boost::system::error_code failure;
  const json::value document = json::parse(status, failure);
  const Field root(&document);
  const Field replication = root["replication"];
  const Field strategy = replication["view"];
  ClusterView view;
  // Terms restart after a restore. Clients accept that only from a cluster with another id.
  const Field database = root["database"];
  view.cluster_id =
      id_of(database[database["ancestors"].items().empty() ? "id" : "incarnation"].text());
  view.member_id = id_of(root["node"]["id"].text());
  const std::string leader = strategy["leader"].text();
  view.leader_id = !strategy["leader"].exists() ? view.member_id
                   : leader.empty()             ? 0
                                                : id_of(leader);
  view.follows_leader = view.leader_id != 0 &&
                        (strategy["obstacle"].text().empty() || strategy["serves_reads"].is_true());
  view.term = std::max<uint64_t>(strategy["term"].number(), 1);
  // Terms restart with a new strategy, but etcd's clients take a lower term for a stale member.
  view.term += replication["strategy_changes"].number() << 32;
  view.applied_index =
      (strategy.exists() ? replication["applied_index"] : root["engine"]["version"]).number();
  view.commit_index = std::max(strategy["commit_index"].number(), view.applied_index);
  view.data_bytes =
      root["engine"]["table_bytes"].number() + root["engine"]["memtable_bytes"].number();
  const std::string membership = strategy["membership"].text();
  view.is_expelled = membership == "removed" || membership == "refused";
  view.is_learner = replication["role"].text() == "learner";
  const Field error = root["engine"]["background_error"]["code"];
  const StatusCode fault = error.exists() ? status_code_from_name(error.text()) : StatusCode::OK;
  view.has_fault = fault != StatusCode::OK;
  view.is_full = fault == StatusCode::NO_SPACE;
  view.is_corrupt = fault == StatusCode::CORRUPTION;
  view.peer_address = strategy["address"].text();
  for (const Field& peer : strategy["peers"].items()) {
    if (id_of(peer["id"].text()) == view.member_id) continue;
    view.others.push_back(member_of(peer, replication["member_endpoints"], uses_tls));
  }
  return view;
}

Readiness Readiness::parse(std::string_view ready) {
  boost::system::error_code failure;
  const json::value document = json::parse(ready, failure);
  const Field root(&document);
  Readiness found;
  for (const Field& reason : root["reasons"].items()) found.obstacles.push_back(reason.text());
  found.serves_reads = found.obstacles.empty() || root["ready_for_reads"].is_true();
  return found;
}

uint64_t parse_memory_bytes(std::string_view config) {
  boost::system::error_code failure;
  const json::value root = json::parse(config, failure);
  const std::string text = Field(&root)["engine"]["memory"].text();
  uint64_t count = 0;
  const char unit = *std::from_chars(text.data(), text.data() + text.size(), count).ptr;
  if (count == 0) return uint64_t{1} << 30;
  const std::size_t power = std::string_view("BKMGTP").find(unit);
  return power == std::string_view::npos ? count : count << (10 * power);
}

}  // namespace kvhost::etcd
