// The service sharding: makes a raft group a shard of a cluster, and moves slots between shards.
#define KVHOST_PLUGIN_REQUIRES_MINOR 1
#include "kvhost/plugin.hpp"

#include <boost/json.hpp>

#include "importer.hpp"
#include "kvhost/base64.hpp"
#include "membership.hpp"
#include "mover.hpp"
#include "store_group.hpp"

namespace kvhost::sharding {
namespace {

namespace json = boost::json;

constexpr std::chrono::milliseconds kReportInterval{250};
constexpr std::chrono::milliseconds kMoverInterval{50};
constexpr std::chrono::milliseconds kOrderTimeout{30'000};

template <typename Request, typename Handle>
Result<std::string> answer_peer(std::string_view op, std::string_view body, Handle handle) {
  KVHOST_TRY_ASSIGN(Request request, decode_shard_record<Request>(body, op));
  KVHOST_TRY_ASSIGN(const auto reply, handle(std::move(request)));
  return R"({"body":")" + encode_base64(encode_shard_record(reply)) + R"("})";
}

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
  static constexpr auto kPeer = options(string("op").required().doc("the kind of message"),
                                        string("body").required().doc("the message, in base64"));
  static constexpr std::array kCommands = {
      ServiceCommand("move", "start moving slots to a shard", kMove),
      ServiceCommand("rebalance", "start moves that give all shards equal shares", kRebalance),
      ServiceCommand("cancel", "cancel the moves that have not committed"),
      ServiceCommand("add", "add an empty group as a shard without slots", kAdd),
      ServiceCommand("remove", "remove a shard that has no slots", kRemove),
      ServiceCommand("peer", "used by other shards", kPeer)};

  static Result<std::unique_ptr<ShardingService>> create(Context& context, const Config& config) {
    KVHOST_TRY_ASSIGN(const Store store, Store::from(context));
    KVHOST_TRY_ASSIGN(Settings settings, Settings::read(config));
    // NOLINTNEXTLINE(bugprone-sizeof-expression): the member is a pointer
    if (!KVH_HAS(store.table(), kvh_store, shard)) {
      return Status(StatusCode::NOT_SUPPORTED, "this host's store does not support shards");
    }
    const kvh_shard& table = *store.table()->shard;
    const bool serves_all = settings.is_first() && settings.initial_shards.empty();
    kvh_error error = detail::make_error();
    KVHOST_TRY(detail::read_status(
        table.enable(table.self, detail::to_bytes(settings.shard), serves_all ? 1 : 0, &error),
        &error));
    return std::make_unique<ShardingService>(context, std::move(settings), store);
  }

  ShardingService(const Context& context, Settings settings, Store store)
      : settings_(std::move(settings)),
        table_(*store.table()->shard),
        group_(settings_, store, context.node().data_dir),
        membership_(context, settings_, group_, directory_),
        reporting_(context.log()),
        moving_(context.log()),
        mover_(context, settings_, group_, moving_, is_leader_),
        slots_(gauge(context, "kvhost_shard_slots", "The slots that this node's shard serves.")),
        stage_(gauge(context, "kvhost_shard_moving", "1 while the shard takes part in a move.")),
        problem_(gauge(context, "kvhost_shard_problem",
                       "1 while the shard cannot report to the first shard or continue a move.")) {}

  Status start() override {
    KVHOST_TRY(group_.open());
    if (Status checked = membership_.check_configuration(); !checked.is_ok()) {
      group_.close();
      return checked;
    }
    reporting_.start(kReportInterval, [this] {
      publish();
      return membership_.step(is_leader_);
    });
    moving_.start(kMoverInterval, [this] { return mover_.step(); });
    return {};
  }

  void on_leadership(bool is_leader) override {
    is_leader_ = is_leader;
    reporting_.wake();
  }

  void drain(Deadline /*deadline*/, std::function<void()> drained) override {
    reporting_.interrupt();
    moving_.interrupt();
    drained();
  }

  void stop(Deadline /*deadline*/) override {
    for (Worker* const worker : {&reporting_, &moving_}) worker->interrupt();
    for (Worker* const worker : {&reporting_, &moving_}) worker->join();
    table_.set_note(table_.self, {});
    group_.close();
  }

  Result<std::string> run(std::string_view command, const Config& arguments) override {
    if (command == "peer") {
      return run_peer(arguments.string("op"), decode_base64(arguments.string("body")).value_or(""));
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
    KVHOST_TRY_ASSIGN(const ShardMap map, execute(order));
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
  Series gauge(const Context& context, std::string_view name, std::string_view help) const {
    return context.metrics().gauge(name, help, {"shard"}).series({settings_.shard});
  }

  Result<ShardMap> execute(const Order& order) const {
    if (settings_.is_first()) return directory_.execute(order);
    return Link(settings_)
        .call<ShardMap>(settings_.first_shard, "order", order, kOrderTimeout);
  }

  Result<std::string> run_peer(const std::string& op, std::string_view body) const {
    if (op == "describe") {
      return answer_peer<bool>(op, body, [&](bool) { return membership_.describe(); });
    }
    if (op == "report") {
      return answer_peer<Report>(op, body,
                                 [&](const Report& one) { return directory_.take_report(one); });
    }
    if (op == "order") {
      return answer_peer<Order>(op, body,
                                [&](const Order& one) { return directory_.execute(one); });
    }
    if (op != "import" && op != "restart" && op != "copy" && op != "seal" && op != "activate") {
      return Status(StatusCode::NOT_SUPPORTED, "this node does not know the message; upgrade it");
    }
    // Clients are redirected to the leader, so the leader must be the first to know of an
    // activation.
    if (!is_leader_) return Status(StatusCode::NOT_LEADER, "no node that answers is its leader");
    return answer_peer<ImportStep>(
        op, body, [&](ImportStep step) { return run_import_step(group_, op, std::move(step)); });
  }

  // Updates the metrics and the info section "shards".
  void publish() const {
    std::string problem = moving_.problem();
    if (problem.empty()) problem = reporting_.problem();
    problem_.set(problem.empty() ? 0 : 1);
    if (const auto own = group_.ownership(ReadLevel::kLocal)) {
      slots_.set(own->record.served().count());
      stage_.set(own->record.stage == MoveStage::kIdle ? 0 : 1);
    }
    const auto [copied, total] = mover_.progress();
    const std::string note = json::serialize(
        json::object{{"problem", problem}, {"copied_keys", copied}, {"total_keys", total}});
    table_.set_note(table_.self, detail::to_bytes(note));
  }

  const Settings settings_;
  const kvh_shard& table_;
  StoreGroup group_;
  const Directory directory_{settings_, group_};
  Membership membership_;
  std::atomic<bool> is_leader_{false};
  Worker reporting_;
  Worker moving_;
  Mover mover_;
  const Series slots_;
  const Series stage_;
  const Series problem_;
};

}  // namespace
}  // namespace kvhost::sharding

KVHOST_PLUGIN("org.kvhost.service-sharding", KVHOST_VERSION,
              kvhost::service<kvhost::sharding::ShardingService>(
                  "sharding", "makes a raft group one shard of a larger cluster"));
