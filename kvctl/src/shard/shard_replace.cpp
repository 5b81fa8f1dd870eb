// shard replace: shows what a replacement does to the slots, asks the operator, and waits for it.
#include <algorithm>
#include <cctype>
#include <chrono>
#include <string>

#include "json_path.hpp"
#include "kvhost/address.hpp"
#include "shard/commands.hpp"
#include "shard/shard_access.hpp"

namespace kvhost::kvctl {
namespace {

constexpr std::chrono::seconds kLongestAdmission{20};
// By then, every shard that runs has reported to the first shard.
constexpr std::chrono::seconds kReportsSettle{4};

std::string consequences_of(const boost::json::value& plan) {
  std::string text;
  for (const auto& [name, meaning] :
       {std::pair("stale_slots", "will have the new group's data, without later writes"),
        std::pair("empty_slots", "will be empty, or lack some of their keys"),
        std::pair("dropped_slots",
                  "belong to other shards, so the new group deletes their keys")}) {
    const std::string slots = text_at(plan, {name});
    if (!slots.empty()) text += "The slots " + slots + " " + meaning + ".\n";
  }
  return text;
}

Status confirm_is_stopped(Invocation& call, const std::string& shard) {
  if (call.has("yes")) return {};
  if (!call.streams.in_is_terminal) {
    return {StatusCode::CANCELLED, "nothing was changed; make sure that all nodes of the old " +
                                       shard + " are stopped, and add --yes"};
  }
  return call.confirm("Are all nodes of the old " + shard + " stopped?");
}

Result<ShardView> view_of(const Invocation& call, const Shard& group) {
  KVHOST_TRY_ASSIGN(client::Client client, connect_to_shard(call, group));
  return client.shards();
}

// Returns an empty text when the group serves, or else the other shard's problem that it waits for.
Result<std::string> await_admission(Invocation& call, const Shard& successor, uint64_t version) {
  const auto start = std::chrono::steady_clock::now();
  for (auto now = start; now < start + kLongestAdmission; now = std::chrono::steady_clock::now()) {
    const Result<ShardView> view = view_of(call, successor);
    if (view && view->version != version && !view->ownership.is_suspended &&
        !view->ownership.first_group.empty()) {
      return std::string();
    }
    if (view && now > start + kReportsSettle) {
      const bool is_first = view->ownership.group == view->ownership.first_group;
      const ShardMap map = current_map(call).value_or(ShardMap());
      for (const support::ShardAdvice& advice :
           advice_of(call, is_first || map.shards.empty() ? successor : map.shards.front())) {
        if (advice.shard != successor.id) return advice.shard + ": " + advice.problem;
      }
    }
    pause_until(now + std::chrono::milliseconds(100));
  }
  return Status(StatusCode::STARTING, "the replacement is recorded, but the new " + successor.id +
                                          " does not serve yet; see `kvctl shard status`");
}

}  // namespace

Status run_shard_replace(Invocation& call) {
  const std::string& shard = call.arguments[0];
  const auto endpoint = call.option("with");
  if (!endpoint) return call.usage("shard replace needs --with");
  if (const auto address = Address::parse(*endpoint); !address) {
    return call.usage("--with: " + address.error().message());
  }
  boost::json::object order{{"shard", shard},
                            {"endpoint", *endpoint},
                            {"accept_data_loss", call.has("accept-data-loss")},
                            {"dry_run", true}};
  KVHOST_TRY_ASSIGN(const boost::json::value preview, order_shards(call, "replace", order));
  (call.format == Format::kText ? call.streams.out : call.streams.err)
      << consequences_of(preview) << std::flush;
  KVHOST_TRY(confirm_is_stopped(call, shard));

  const Shard successor{shard, {}, {}, {{{}, {{"tcp", *endpoint}}}}};
  KVHOST_TRY_ASSIGN(const ShardView before, view_of(call, successor));
  order["dry_run"] = false;
  KVHOST_TRY_ASSIGN(boost::json::value plan, order_shards(call, "replace", order));
  if (call.format == Format::kText && consequences_of(plan) != consequences_of(preview)) {
    call.streams.out << "The shards have changed meanwhile.\n" << consequences_of(plan);
  }
  KVHOST_TRY_ASSIGN(const std::string awaited, await_admission(call, successor, before.version));
  boost::json::object& facts = plan.as_object();
  facts["serving"] = awaited.empty();
  facts["waits_for"] = awaited;
  call.print(awaited.empty() ? "OK, the group at " + *endpoint + " serves as " + shard
                             : "The replacement is recorded, but " + shard +
                                   " does not serve yet. It waits for " + awaited,
             facts);
  return {};
}

}  // namespace kvhost::kvctl
