// A filter whose answer the written value chooses, if the key begins with the option `prefix`.
#include <atomic>
#include <chrono>
#include <cstdlib>
#include <filesystem>
#include <stdexcept>
#include <thread>

#include "kvhost/plugin.hpp"

namespace {

using kvhost::Status;
using kvhost::StatusCode;

class Fickle final : public kvhost::WriteFilter {
 public:
  static constexpr auto kOptions = kvhost::options(
      kvhost::string("prefix").doc("the keys that it looks at"),
      kvhost::string("label").doc("appears in its refusals"),
      kvhost::string("always").doc("the answer to every write, instead of its value"),
      kvhost::boolean("fails_to_start", false).doc("start returns an error"));

  static kvhost::Result<std::unique_ptr<Fickle>> create(kvhost::Context& context,
                                                        const kvhost::Config& config) {
    auto made = std::make_unique<Fickle>();
    made->log_ = context.log();
    made->prefix_ = config.string("prefix");
    made->label_ = config.string("label");
    made->always_ = config.string("always");
    made->fails_to_start_ = config.boolean("fails_to_start");
    return made;
  }
  Status start() override {
    if (fails_to_start_) return {StatusCode::IO_ERROR, "it fails to start"};
    is_running_ = true;
    return {};
  }
  void stop(kvhost::Deadline /*deadline*/) override {
    is_running_ = false;
    log_.info("stopped " + label_);
  }

  Status check_write(const kvhost::FilteredWrite& write) override {
    Status verdict;
    for (const kvhost::FilteredOp op : write) {
      if (!verdict.is_ok() || !op.key.starts_with(prefix_)) continue;
      verdict = answer(always_.empty() ? op.value : always_, write, op);
    }
    if (!is_running_) std::abort();
    return verdict;
  }

 private:
  Status answer(std::string_view wish, const kvhost::FilteredWrite& write,
                const kvhost::FilteredOp& op) const {
    if (wish == "throw") throw std::runtime_error("as requested");
    if (wish == "unknown") return {static_cast<StatusCode>(999), "?"};
    if (wish == "pending") return {static_cast<StatusCode>(KVH_PENDING), "?"};
    if (wish == "condition") return {StatusCode::CONDITION_FAILED, "?"};
    if (wish == "silent") return {StatusCode::NO_SPACE, ""};
    if (wish == "binary") return {StatusCode::INVALID_ARGUMENT, "a\r\n+OK\xff"};
    if (wish == "slow") std::this_thread::sleep_for(std::chrono::milliseconds(2));
    if (wish.starts_with("wait-for:")) {
      log_.info("waiting in " + label_);
      for (int i = 0; i < 18'000 && !std::filesystem::exists(wish.substr(9)); ++i) {
        std::this_thread::sleep_for(std::chrono::milliseconds(10));
      }
    }
    if (wish != "refuse") return {};
    return {StatusCode::INVALID_ARGUMENT,
            label_ + " saw user=" + std::string(write.user()) +
                (write.has_role("orders") ? " role=orders" : "") + " transport=" +
                std::string(write.transport()) + " space=" + std::to_string(op.space) +
                " conditions=" + std::to_string(write.condition_count())};
  }

  kvhost::Log log_;
  std::string prefix_;
  std::string label_;
  std::string always_;
  bool fails_to_start_ = false;
  std::atomic<bool> is_running_{false};
};

}  // namespace

KVHOST_PLUGIN("org.test.fickle", "1.0.0", kvhost::filter<Fickle>("fickle", "answers as asked"));
