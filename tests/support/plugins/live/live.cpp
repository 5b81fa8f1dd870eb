// A transport, a policy and a service for the tests of reloading. A test makes a new edition by
// replacing the digits of the marker in the file.
#define KVHOST_PLUGIN_REQUIRES_MINOR 1
#include <dlfcn.h>

#include <atomic>
#include <filesystem>
#include <future>
#include <stdexcept>

#include "kvhost/pipelined_connection.hpp"
#include "kvhost/plugin.hpp"
#include "kvhost/policy/range_merge.hpp"
#include "kvhost/read_file.hpp"

extern "C" int companion_number();

namespace kvhost {
namespace {

const char* volatile marker = "EDITION=000000";
std::string edition() { return marker + 8; }
Status fail_if_edition(std::string_view name) {
  return edition() == name ? Status(StatusCode::PLUGIN_ERROR, "this edition is broken") : Status();
}

// Each line is a key. The transport increments it and replies with its edition.
class CountingConnection final : public PipelinedConnection {
  using PipelinedConnection::PipelinedConnection;

  std::string error_reply(const Status& status) override {
    return "ERROR " + status.to_string() + "\n";
  }
  std::size_t on_request(std::string_view input) override {
    const std::size_t end = input.find('\n');
    if (end == std::string_view::npos) return 0;
    const auto reply = start(Access::kWrite, input.substr(0, end));
    if (!reply) return 0;
    WriteRequest request;
    request.increment(input.substr(0, end), 1);
    store().write(call(), request, [reply](const Status& status, const WriteReply&) {
      (*reply)((status.is_ok() ? edition() : status.to_string()) + "\n");
    });
    return end + 1;
  }
};

class LiveTransport final : public NetTransport {
 public:
  static constexpr auto kOptions = options(address("listen").required().doc("the address"));
  static Result<std::unique_ptr<LiveTransport>> create(Context& context, const Config& config) {
    KVHOST_TRY(fail_if_edition("CREATE"));
    KVHOST_TRY_ASSIGN(const Store store, Store::from(context));
    return std::make_unique<LiveTransport>(context, config.string("listen"), store);
  }
  LiveTransport(const Context& context, const std::string& listen, Store store)
      : NetTransport(context, listen, {100, 1024}), store_(store) {}

 private:
  std::shared_ptr<NetConnection> make_connection(NetLoop&, const NetPeer&) override {
    return std::make_shared<CountingConnection>(store_, "live", 1024);
  }
  const Store store_;
};

class LivePolicy final : public CompactionPolicy {
 public:
  static Result<std::unique_ptr<LivePolicy>> create(Context& context, const Config&) {
    auto made = std::make_unique<LivePolicy>();
    made->edition_ =
        context.metrics().gauge("kvhost_live_policy_edition", "Planned last.").series();
    return made;
  }
  Result<Plan> plan(const TreeView& tree, std::span<const TreeEvent>, Deadline) override {
    edition_.set(std::strtod(edition().c_str(), nullptr));
    policy::PlanBuilder plan(tree);
    if (tree.runs.size() > 3) policy::merge_range(plan, {}, {}, 0);
    return plan.take();
  }

 private:
  Series edition_;
};

class LiveService final : public Service {
 public:
  static constexpr auto kAdd = options(string("key").required().doc("a private key"),
                                       integer("by", 1).max(9).doc("the amount"));
  static constexpr std::array kCommands = {ServiceCommand("facts", "show what the service knows"),
                                           ServiceCommand("throw", "throw an exception"),
                                           ServiceCommand("add", "add to a counter", kAdd)};

  static Result<std::unique_ptr<LiveService>> create(Context& context, const Config&) {
    KVHOST_TRY_ASSIGN(const Store store, Store::from(context));
    return std::make_unique<LiveService>(store);
  }
  explicit LiveService(Store store) : store_(store) {}
  Status start() override {
    if (edition() == "THROWS") throw std::runtime_error("this edition is broken");
    return fail_if_edition("-START");
  }
  void on_leadership(bool is_leader) override { is_leader_ = is_leader; }
  Result<std::string> run(std::string_view command, const Config& arguments) override {
    if (command == "throw") throw std::runtime_error("thrown on request");
    if (command == "add") return add(arguments.string("key"), arguments.integer("by"));
    Dl_info self{};
    ::dladdr(reinterpret_cast<void*>(&edition), &self);
    const auto beside =
        read_file(std::filesystem::path(self.dli_fname).replace_filename("beside.txt"), 100);
    return R"({"edition":")" + edition() + R"(","beside":")" + beside.value_or("") +
           R"(","companion":)" + std::to_string(companion_number()) + R"(,"leader":)" +
           (is_leader_ ? "true}" : "false}");
  }

 private:
  Result<std::string> add(const std::string& key, int64_t by) {
    Call call;
    call.space = KVH_SERVICE_SPACE;
    KVHOST_TRY_ASSIGN(call.session, store_.open_session("live", {}));
    WriteRequest request;
    request.increment(key, by);
    const auto sum = std::make_shared<std::promise<Result<std::string>>>();
    store_.write(call, request, [sum](const Status& status, const WriteReply& reply) {
      if (!status.is_ok()) return sum->set_value(status);
      sum->set_value(R"({"sum":)" + std::to_string(reply.items.at(0).number) + "}");
    });
    Result<std::string> answer = sum->get_future().get();
    store_.close_session(call.session);
    return answer;
  }

  const Store store_;
  std::atomic<bool> is_leader_{false};
};

}  // namespace
}  // namespace kvhost

KVHOST_PLUGIN("org.example.live", "1.0.0",
              kvhost::transport<kvhost::LiveTransport>("live-lines", "counts lines"),
              kvhost::compaction<kvhost::LivePolicy>("live-merge", "merges four runs"),
              kvhost::service<kvhost::LiveService>("live", "reports its edition"));
