// One component of each kind, which makes the mistake that its option names. A test arms the
// mistake by creating the file `trigger`, and ends a hang by removing it.
#define KVHOST_PLUGIN_REQUIRES_MINOR 5
#include <poll.h>
#include <unistd.h>

#include <array>
#include <atomic>
#include <cstdlib>
#include <mutex>
#include <numeric>
#include <stdexcept>
#include <thread>

#include "kvhost/base64.hpp"
#include "kvhost/pipelined_connection.hpp"
#include "kvhost/plugin.hpp"

namespace kvhost {
namespace {

int* volatile no_data = nullptr;

class Mistake {
 public:
  explicit Mistake(const Config& config)
      : name_(config.string("mistake")), trigger_(config.string("trigger")) {}

  bool is(std::string_view name) const {
    return name == name_ && ::access(trigger_.c_str(), F_OK) == 0;
  }
  // Throws, hangs or crashes.
  [[gnu::no_sanitize_undefined, gnu::noinline]] void make() const {
    if (is("throws")) throw std::runtime_error("as requested");
    if (is("crashes")) *no_data = 1;
    while (is("hangs")) std::this_thread::sleep_for(std::chrono::milliseconds(50));
    while (is("spins")) continue;
  }
  // This is not a mistake in a call that may block, where no signal may end the wait.
  void wait_in(const std::string& call) const {
    while (is("waits in " + call)) {
      if (::poll(nullptr, 0, 200) != 0) std::abort();
    }
  }
  template <typename Done>
  void complete(const Done& done) const {
    if (!is("never")) done();
    if (is("twice")) done();
  }

 private:
  std::string name_;
  std::string trigger_;
};

constexpr auto kMistake = string("mistake").required().doc("what it does wrong");
constexpr auto kTrigger = string("trigger").required().doc("the file that arms the mistake");

template <typename Self, typename Kind>
class Careless : public Kind {
 public:
  static constexpr auto kOptions = options(kMistake, kTrigger);
  static Result<std::unique_ptr<Self>> create(Context& context, const Config& config) {
    while (Mistake(config).is("hangs in create")) {
      std::this_thread::sleep_for(std::chrono::milliseconds(50));
    }
    Mistake(config).wait_in("create");
    return std::make_unique<Self>(context, config);
  }
  Careless(const Context& context, const Config& config) : context_(context), mistake_(config) {}
  ~Careless() override { mistake_.wait_in("its destructor"); }

 protected:
  const Context context_;
  const Mistake mistake_;
};

// For the kinds whose only asynchronous call is the drain.
template <typename Self, typename Kind>
class CarelessDrain : public Careless<Self, Kind> {
 public:
  using Careless<Self, Kind>::Careless;
  // NOLINTNEXTLINE(modernize-use-override): only some of the kinds declare it.
  void drain(Deadline, std::function<void()> drained) { this->mistake_.complete(drained); }
};

class CarelessPolicy final : public CarelessDrain<CarelessPolicy, CompactionPolicy> {
 public:
  using CarelessDrain::CarelessDrain;
  Result<Plan> plan(const TreeView&, std::span<const TreeEvent>, Deadline) override {
    mistake_.make();
    return Plan();
  }
};

class CarelessFilter final : public CarelessDrain<CarelessFilter, WriteFilter> {
 public:
  using CarelessDrain::CarelessDrain;
  Status check_write(const FilteredWrite&) override {
    const std::lock_guard lock(mutex_);
    mistake_.make();
    return {};
  }
  std::vector<FilterLimit> limits() const override {
    const std::lock_guard lock(mutex_);
    return {};
  }

 private:
  mutable std::mutex mutex_;
};

class CarelessService final : public CarelessDrain<CarelessService, Service> {
 public:
  static constexpr std::array kCommands = {ServiceCommand("later", "make it in a callback")};
  using CarelessDrain::CarelessDrain;
  Result<std::string> run(std::string_view, const Config&) override {
    if (mistake_.is("throws")) {
      KVHOST_TRY(context_.executor().post(KVH_LANE_BACKGROUND, [this] { mistake_.make(); }));
    } else {
      context_.timer().after(
          {}, [](void* self) noexcept { static_cast<CarelessService*>(self)->mistake_.make(); },
          this);
    }
    return std::string("{}");
  }
};

class CarelessExporter final : public CarelessDrain<CarelessExporter, Exporter> {
 public:
  using CarelessDrain::CarelessDrain;
  Status attach(Registry registry) override {
    thread_ = std::jthread([this, registry](const std::stop_token& stop) {
      while (!stop.stop_requested()) {
        static_cast<void>(registry.for_each([this](const auto&) { mistake_.make(); }));
        std::this_thread::sleep_for(std::chrono::milliseconds(200));
      }
    });
    return {};
  }
  void stop(Deadline) override { thread_ = {}; }

 private:
  std::jthread thread_;
};

class CarelessAuthenticator final : public Careless<CarelessAuthenticator, Authenticator> {
 public:
  using Careless::Careless;
  void authenticate(const Credentials&, LoginDone done) override {
    mistake_.make();
    mistake_.complete([&] { done.pass(); });
  }
};

// Its one call is synchronous, so "twice" repeats a key and "never" returns none.
class CarelessKeys final : public Careless<CarelessKeys, KeyProvider> {
 public:
  using Careless::Careless;
  Result<std::vector<std::string>> load() override {
    mistake_.make();
    if (mistake_.is("fails")) return Status(StatusCode::CONFIG_ERROR, "the service is down");
    std::string key(KVH_ENCRYPTION_KEY_BYTES, '\0');
    std::iota(key.begin(), key.end(), '\1');
    std::vector<std::string> keys;
    mistake_.complete([&] { keys.push_back(mistake_.is("encodes") ? encode_base64(key) : key); });
    return keys;
  }
};

class CarelessStrategy final : public Careless<CarelessStrategy, Replication> {
 public:
  using Careless::Careless;
  uint64_t traits() const override { return KVH_TRAIT_LINEARIZABLE; }
  Status attach(StateMachine machine) override {
    machine_.emplace(machine);
    machine.role_changed(KVH_ROLE_LEADER, "");
    return {};
  }
  void stop(Deadline) override {}
  void propose(const kvh_call&, std::span<const std::string_view> batches,
               ProposalDone done) override {
    const std::lock_guard lock(mutex_);
    mistake_.make();
    if (mistake_.is("never")) return;
    const kvh_ordered_batch batch{machine_->now_ms(), detail::to_bytes(batches[0])};
    const Status applied =
        machine_->apply({0, 1, machine_->applied().index + 1}, {&batch, 1},
                        [&](uint64_t offset, const Status& status, const kvh_result* result) {
                          done.result(offset, status, result);
                        });
    mistake_.complete([&] { done.finish(applied); });
  }
  void read_barrier(const kvh_call&, BarrierDone done) override {
    done.grant(machine_->applied().index, machine_->now_ms());
  }

 private:
  std::optional<StateMachine> machine_;
  std::mutex mutex_;
};

// Stores each line as a key, and then answers with it. "now" makes the mistake in on_request, and
// "later" in the store's callback.
class CarelessConnection final : public PipelinedConnection {
 public:
  CarelessConnection(Store store, const Mistake& mistake)
      : PipelinedConnection(store, "careless", 4096), mistake_(mistake) {}

 private:
  std::string error_reply(const Status& status) override { return status.to_string() + "\n"; }
  std::size_t on_request(std::string_view input) override {
    const std::size_t end = input.find('\n');
    if (end == std::string_view::npos) return 0;
    const std::string line(input.substr(0, end + 1));
    if (line == "now\n") mistake_.make();
    const auto reply = start(Access::kWrite, line);
    if (!reply) return 0;
    WriteRequest request;
    request.put(line, "v");
    store().write(call(), request, [this, line, reply](const Status&, const WriteReply&) {
      if (line != "later\n") return (*reply)(line);
      mistake_.make();
      mistake_.complete([&] { (*reply)(line); });
    });
    return end + 1;
  }

  const Mistake& mistake_;
};

// Without a Reply, nothing but the host can end its client's wait.
class BareConnection final : public NetConnection {
 public:
  BareConnection(Store store, const Mistake& mistake) : store_(store), mistake_(mistake) {}
  ~BareConnection() override { store_.close_session(call_.session); }

 private:
  void on_open(const NetPeer& peer) override {
    call_.session = store_.open_session("careless", peer.address, peer.connection).value_or(0);
  }
  std::size_t on_receive(std::string_view bytes) override {
    WriteRequest request;
    request.put(bytes, "v");
    store_.write(call_, request, [this, alive = shared_from_this()](const Status&, const auto&) {
      mistake_.make();
    });
    return bytes.size();
  }

  const Store store_;
  const Mistake& mistake_;
  Call call_;
};

class CarelessTransport final : public NetTransport {
 public:
  static constexpr auto kOptions =
      options(kMistake, kTrigger, address("listen").required().doc("the address"),
              boolean("bare", false).doc("do without PipelinedConnection"));
  static Result<std::unique_ptr<CarelessTransport>> create(Context& context, const Config& config) {
    KVHOST_TRY_ASSIGN(const auto store, Store::from(context));
    return std::make_unique<CarelessTransport>(context, config, store);
  }
  CarelessTransport(const Context& context, const Config& config, Store store)
      : NetTransport(context, config.string("listen")),
        store_(store),
        mistake_(config),
        is_bare_(config.boolean("bare")) {}
  std::string info() const override {
    mistake_.wait_in("info");
    return "{}";
  }

 private:
  std::shared_ptr<NetConnection> make_connection(NetLoop&, const NetPeer&) override {
    if (is_bare_) return std::make_shared<BareConnection>(store_, mistake_);
    return std::make_shared<CarelessConnection>(store_, mistake_);
  }

  const Store store_;
  const Mistake mistake_;
  const bool is_bare_;
};

}  // namespace
}  // namespace kvhost

KVHOST_PLUGIN("org.test.careless", "1.0.0",
              kvhost::compaction<kvhost::CarelessPolicy>("careless-policy"),
              kvhost::filter<kvhost::CarelessFilter>("careless-filter"),
              kvhost::service<kvhost::CarelessService>("careless-service"),
              kvhost::exporter<kvhost::CarelessExporter>("careless-exporter"),
              kvhost::authenticator<kvhost::CarelessAuthenticator>("careless-authenticator"),
              kvhost::key_provider<kvhost::CarelessKeys>("careless-keys"),
              kvhost::replication<kvhost::CarelessStrategy>("careless-strategy"),
              kvhost::transport<kvhost::CarelessTransport>("careless-transport"));
