// A service that watches a prefix and counts its changes. Replace count() with your own work.
#define KVHOST_PLUGIN_REQUIRES_MINOR 1
#include <atomic>
#include <kvhost/plugin.hpp>
#include <kvhost/watch.hpp>
#include <memory>
#include <optional>
#include <string>

namespace {

class @CLASS@ final : public kvhost::Service {
 public:
  static constexpr auto kOptions =
      kvhost::options(kvhost::string("prefix").doc("the prefix of the keys to watch"));
  static constexpr auto kArguments =
      kvhost::options(kvhost::boolean("reset", false).doc("start again at 0"));
  static constexpr std::array kCommands = {
      kvhost::ServiceCommand("changes", "show the number of changes", kArguments)};

  static kvhost::Result<std::unique_ptr<@CLASS@>> create(kvhost::Context& context,
                                                         const kvhost::Config& config) {
    KVHOST_TRY_ASSIGN(const auto store, kvhost::Store::from(context));
    return std::make_unique<@CLASS@>(store, context.log(), config.string("prefix"));
  }
  @CLASS@(kvhost::Store store, kvhost::Log log, std::string prefix)
      : store_(store), log_(log), prefix_(std::move(prefix)) {}

  kvhost::Status start() override {
    KVHOST_TRY_ASSIGN(call_.session, store_.open_session("@NAME@", ""));
    watch_.emplace(store_, [this](std::span<const kvhost::EventView> events) { count(events); });
    const auto end = kvhost::prefix_end(prefix_);
    const kvhost::Status opened = watch_->open(call_, {{prefix_, end}});
    if (!opened.is_ok()) stop({});
    return opened;
  }
  void stop(kvhost::Deadline /*deadline*/) override {
    // This waits for a running callback, which still uses watch_.
    store_.close_session(call_.session);
    watch_.reset();
  }
  // This runs on a thread of the host, may block, and returns a JSON object.
  kvhost::Result<std::string> run(std::string_view /*command*/,
                                  const kvhost::Config& arguments) override {
    const uint64_t changes = arguments.boolean("reset") ? changes_.exchange(0) : changes_.load();
    return "{\"changes\":" + std::to_string(changes) + "}";
  }

 private:
  // This must not block. For slow work, use kvhost::BufferedWatch and a thread of your own.
  void count(std::span<const kvhost::EventView> events) {
    using enum kvhost::EventType;
    for (const kvhost::EventView& event : events) {
      if (event.type == kPut || event.type == kDelete || event.type == kDeleteRange) ++changes_;
      // To continue after the end, open a new watch from the last version that you processed.
      if (event.type == kEnd) log_.warning("the watch ended: " + event.status().message());
      watch_->add_credit(event.cost());
    }
  }

  const kvhost::Store store_;
  const kvhost::Log log_;
  const std::string prefix_;
  kvhost::Call call_;
  std::atomic<uint64_t> changes_{0};
  std::optional<kvhost::Watch> watch_;
};

}  // namespace

KVHOST_PLUGIN("org.example.@NAME@", "0.1.0",
              kvhost::service<@CLASS@>("@NAME@", "counts the changes to keys with a prefix"));
