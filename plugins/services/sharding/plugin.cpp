// The service sharding: makes a raft group a shard of a cluster, and moves slots between shards.
#define KVHOST_PLUGIN_REQUIRES_MINOR 2
#include "kvhost/plugin.hpp"

#include <boost/json.hpp>

#include "coordinator.hpp"
#include "kvhost/base64.hpp"
#include "kvhost/client/tls.hpp"
#include "node_sections.hpp"
#include "store_group.hpp"

namespace kvhost::sharding {
namespace {

namespace json = boost::json;

constexpr std::chrono::milliseconds kReportInterval{250};
constexpr std::chrono::milliseconds kMoverInterval{50};
constexpr std::chrono::milliseconds kLookoutInterval{50};
constexpr std::chrono::milliseconds kUsersInterval{500};

class ShardingService final : public Service {
 public:
  static constexpr auto kOptions = kServiceOptions;
  static constexpr Option kRate =
      size("rate", "0B").doc("how much to copy per second; 0B means the option move_rate");
  static constexpr auto kMove =
      options(string("slots").required().doc("such as 0-4095"),
              string("to").required().doc("the id of the target shard"), kRate);
  static constexpr auto kRebalance =
      options(string("without").doc("the id of a shard that is to keep no slots"), kRate);
  static constexpr auto kAdd =
      options(string("endpoint").required().doc("the tcp address of one of the group's nodes"));
  static constexpr auto kRemove = options(string("shard").required().doc("the shard's id"));
  static constexpr auto kReplace =
      options(string("shard").required().doc("the shard's id"),
              string("endpoint").required().doc("the tcp address of one of the successor's nodes"),
              boolean("accept_data_loss", false).doc("allow a successor that is empty"),
              boolean("dry_run", false).doc("only report what would become of the slots"));
  static constexpr auto kPeer = options(string("op").required().doc("the kind of message"),
                                        string("body").required().doc("the message, in base64"));
  static constexpr std::array kCommands = {
      ServiceCommand("move", "start moving slots to a shard", kMove),
      ServiceCommand("rebalance", "start moves that give all shards equal shares", kRebalance),
      ServiceCommand("cancel", "cancel the moves that have not committed"),
      ServiceCommand("add", "add an empty group as a shard without slots", kAdd),
      ServiceCommand("remove", "remove a shard that has no slots", kRemove),
      ServiceCommand("replace", "let a restored or empty group take a shard's place", kReplace),
      ServiceCommand("take-users", "replace this shard's diverged users with the first shard's"),
      ServiceCommand("peer", "used by other shards", kPeer)};

  static Result<std::unique_ptr<ShardingService>> create(Context& context, const Config& config) {
    KVHOST_TRY_ASSIGN(const Store store, Store::from(context));
    KVHOST_TRY_ASSIGN(Settings settings, Settings::read(config));
    // NOLINTNEXTLINE(bugprone-sizeof-expression): the member is a pointer
    if (!KVH_HAS(store.table(), kvh_store, shard) ||
        !KVH_HAS(store.table()->shard, kvh_shard, set_hold)) {
      return Status(StatusCode::NOT_SUPPORTED, "this host's store does not support shards");
    }
    KVHOST_TRY(check_planned_node(settings, store));
    const kvh_shard& table = *store.table()->shard;
    kvh_error error = detail::make_error();
    KVHOST_TRY(detail::read_status(table.enable(table.self, detail::to_bytes(settings.shard),
                                                settings.serves_all() ? 1 : 0, &error),
                                   &error));
    return std::make_unique<ShardingService>(context, std::move(settings), store);
  }

  ShardingService(const Context& context, Settings settings, Store store)
      : settings_(std::move(settings)),
        table_(*store.table()->shard),
        group_(settings_, store, context.node().data_dir),
        reporting_(context.log()),
        watching_(context.log()),
        moving_(context.log()),
        copying_users_(context.log()),
        coordinator_(context, settings_, group_, moving_, is_starting(store)),
        slots_(gauge(context, "kvhost_shard_slots", "The slots that this node's shard serves.")),
        stage_(gauge(context, "kvhost_shard_moving", "1 while the shard takes part in a move.")),
        problem_(gauge(context, "kvhost_shard_problem",
                       "1 while the shard is suspended, or cannot report to the first shard or "
                       "continue a move.")) {}

  Status start() override {
    KVHOST_TRY(group_.open());
    if (Status checked = coordinator_.check_configuration(); !checked.is_ok()) {
      group_.close();
      return checked;
    }
    reporting_.start(kReportInterval, [this] {
      publish();
      return coordinator_.report();
    });
    watching_.start(kLookoutInterval, [this] { return coordinator_.look_out(); });
    moving_.start(kMoverInterval, [this] { return coordinator_.move(); });
    copying_users_.start(kUsersInterval, [this] { return coordinator_.copy_users(); });
    return {};
  }

  Status reconfigure(const Config& /*config*/) {
    return settings_.peers.tls ? client::reload_tls(*settings_.peers.tls) : Status();
  }

  void on_leadership(bool is_leader) override {
    coordinator_.set_leader(is_leader);
    reporting_.wake();
  }

  void drain(Deadline /*deadline*/, std::function<void()> drained) override {
    for (Worker* const worker : workers()) worker->interrupt();
    drained();
  }

  void stop(Deadline /*deadline*/) override {
    for (Worker* const worker : workers()) worker->interrupt();
    for (Worker* const worker : workers()) worker->join();
    table_.set_note(table_.self, {});
    group_.close();
  }

  Result<std::string> run(std::string_view command, const Config& arguments) override {
    if (command == "peer") {
      const std::string body = decode_base64(arguments.string("body")).value_or("");
      KVHOST_TRY_ASSIGN(const std::string reply, coordinator_.answer(arguments.string("op"), body));
      return boost::json::serialize(boost::json::object{{"body", encode_base64(reply)}});
    }
    if (command == "replace") return replace(arguments);
    if (command == "take-users") {
      KVHOST_TRY(coordinator_.take_users());
      return std::string("{}");
    }
    Order order{std::string(command), {}, {}, {}};
    if (command == "move") {
      KVHOST_TRY_ASSIGN(order.slots, SlotSet::parse(arguments.string("slots")));
      order.shard = arguments.string("to");
    }
    if (command == "rebalance") order.shard = arguments.string("without");
    if (command == "remove") order.shard = arguments.string("shard");
    if (command == "add") order.endpoint = arguments.string("endpoint");
    if (command == "move" || command == "rebalance")
      order.bytes_per_second = arguments.bytes("rate");
    if (order.bytes_per_second == 0) order.bytes_per_second = settings_.bytes_per_second;
    KVHOST_TRY_ASSIGN(const ShardMap map, coordinator_.execute(order));
    json::array moves;
    for (const SlotMove& move : map.moves) {
      moves.push_back(json::object{{"epoch", move.epoch},
                                   {"from", move.from},
                                   {"to", move.to},
                                   {"slots", move.slots.to_string()}});
    }
    return json::serialize(json::object{{"revision", map.revision}, {"moves", std::move(moves)}});
  }

 private:
  std::array<Worker*, 4> workers() { return {&reporting_, &watching_, &moving_, &copying_users_}; }

  Series gauge(const Context& context, std::string_view name, std::string_view help) const {
    return context.metrics().gauge(name, help, {"shard"}).series({settings_.shard});
  }

  Result<std::string> replace(const Config& arguments) {
    KVHOST_TRY_ASSIGN(const ReplacementPlan plan,
                      coordinator_.replace({arguments.string("shard"), arguments.string("endpoint"),
                                            arguments.boolean("accept_data_loss"),
                                            arguments.boolean("dry_run")}));
    return json::serialize(json::object{{"incarnation", plan.incarnation},
                                        {"stale_slots", plan.stale.to_string()},
                                        {"empty_slots", plan.empty.to_string()},
                                        {"dropped_slots", plan.dropped.to_string()}});
  }

  // Updates the metrics and the info section "shards".
  void publish() const {
    std::string problem = moving_.problem();
    if (problem.empty()) problem = reporting_.problem();
    if (problem.empty()) problem = watching_.problem();
    if (problem.empty()) problem = copying_users_.problem();
    problem_.set(problem.empty() ? 0 : 1);
    if (const auto own = group_.ownership(ReadLevel::kLocal)) {
      slots_.set(own->record.served().count());
      stage_.set(own->record.stage == MoveStage::kIdle ? 0 : 1);
    }
    const auto [copied, total] = coordinator_.progress();
    json::array advice;
    for (const Advice& one : coordinator_.advice()) {
      advice.push_back(
          json::object{{"shard", one.shard}, {"problem", one.problem}, {"command", one.command()}});
    }
    const std::string note = json::serialize(json::object{{"problem", problem},
                                                          {"copied_keys", copied},
                                                          {"total_keys", total},
                                                          {"advice", std::move(advice)}});
    table_.set_note(table_.self, detail::to_bytes(note));
  }

  const Settings settings_;
  const kvh_shard& table_;
  StoreGroup group_;
  Worker reporting_;
  Worker watching_;
  Worker moving_;
  Worker copying_users_;
  Coordinator coordinator_;
  const Series slots_;
  const Series stage_;
  const Series problem_;
};

}  // namespace
}  // namespace kvhost::sharding

KVHOST_PLUGIN("org.kvhost.service-sharding", KVHOST_VERSION,
              kvhost::service<kvhost::sharding::ShardingService>(
                  "sharding", "makes a raft group one shard of a larger cluster",
                  KVH_COMPONENT_RELOADS_FILES));
