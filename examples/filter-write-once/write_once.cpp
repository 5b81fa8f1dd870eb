// write_once.cpp
#define KVHOST_PLUGIN_REQUIRES_MINOR 4
#include <kvhost/plugin.hpp>

namespace {

class WriteOnce final : public kvhost::WriteFilter {
 public:
  static constexpr auto kOptions = kvhost::options(
      kvhost::string("prefix").required().reloadable().doc("the keys that are written only once"));

  static kvhost::Result<std::unique_ptr<WriteOnce>> create(kvhost::Context& /*context*/,
                                                           const kvhost::Config& config) {
    auto made = std::make_unique<WriteOnce>();
    made->prefix_ = config.string("prefix");
    return made;
  }

  kvhost::Status check_write(const kvhost::FilteredWrite& write) override {
    for (const kvhost::FilteredOp op : write) {
      if (!op.touches(prefix_)) continue;
      // No filter sees a key expire or lose its lease, so a protected key must have neither.
      const bool lasts = op.ttl_ms == 0 && op.expires_at_ms == 0 && (op.flags & KVH_OP_LEASED) == 0;
      if (lasts && write.only_creates(op)) continue;
      return {kvhost::StatusCode::INVALID_ARGUMENT,
              "a key under \"" + prefix_ + "\" can only be created, if absent and without a TTL"};
    }
    return {};
  }

 private:
  std::string prefix_;
};

}  // namespace

KVHOST_PLUGIN("org.example.write-once", "1.0.0",
              kvhost::filter<WriteOnce>("write-once", "protects keys from changes and deletes",
                                        KVH_COMPONENT_SEES_DELETES));
