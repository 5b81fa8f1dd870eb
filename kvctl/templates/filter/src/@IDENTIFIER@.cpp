// A filter that refuses large values. Replace check_write() with your own rule.
#define KVHOST_PLUGIN_REQUIRES_MINOR 3
#include <kvhost/plugin.hpp>
#include <memory>
#include <string>

namespace {

class @CLASS@ final : public kvhost::WriteFilter {
 public:
  static constexpr auto kOptions = kvhost::options(
      kvhost::size("max_value_size", "1MiB").reloadable().doc("the largest value to accept"));

  // If a reload changes an option, the host creates a new instance.
  static kvhost::Result<std::unique_ptr<@CLASS@>> create(kvhost::Context& /*context*/,
                                                         const kvhost::Config& config) {
    auto made = std::make_unique<@CLASS@>();
    made->max_value_bytes_ = config.bytes("max_value_size");
    return made;
  }

  // This runs on several I/O threads concurrently, so it must not block or call the store.
  kvhost::Status check_write(const kvhost::FilteredWrite& write) override {
    for (const kvhost::FilteredOp op : write) {
      if (!op.is_put() || op.value.size() <= max_value_bytes_) continue;
      return {kvhost::StatusCode::INVALID_ARGUMENT,
              "a value has " + std::to_string(op.value.size()) + " bytes, and max_value_size is " +
                  std::to_string(max_value_bytes_)};
    }
    return {};
  }

 private:
  uint64_t max_value_bytes_ = 0;
};

}  // namespace

KVHOST_PLUGIN("org.example.@NAME@", "0.1.0",
              kvhost::filter<@CLASS@>("@NAME@", "refuses large values"));
