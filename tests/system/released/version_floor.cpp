// A service that writes the key "floor" in a batch with a version floor, which has format 4. The
// only shipped plugin that writes such batches is sharding, and it does not run on leader-follower.
#define KVHOST_PLUGIN_REQUIRES_MINOR 1
#include <kvhost/abi/shard.h>

#include <kvhost/plugin.hpp>
#include <memory>
#include <string>

namespace {

class VersionFloor final : public kvhost::Service {
 public:
  static constexpr auto kArguments =
      kvhost::options(kvhost::integer("above", 1).doc("the version floor"));
  static constexpr std::array kCommands = {
      kvhost::ServiceCommand("put", "write the key above the floor", kArguments)};

  static kvhost::Result<std::unique_ptr<VersionFloor>> create(kvhost::Context& context,
                                                              const kvhost::Config& /*config*/) {
    KVHOST_TRY_ASSIGN(const auto store, kvhost::Store::from(context));
    return std::make_unique<VersionFloor>(*store.table()->shard);
  }
  explicit VersionFloor(const kvh_shard& shard) : shard_(shard) {}

  kvhost::Result<std::string> run(std::string_view /*command*/,
                                  const kvhost::Config& arguments) override {
    kvh_op put{};
    put.type = KVH_OP_PUT;
    put.key = kvhost::detail::to_bytes("floor");
    put.value = kvhost::detail::to_bytes("format 4");
    const kvh_result_sink ignore{[](void*, const kvh_result*) noexcept {}, nullptr};
    kvh_error error = kvhost::detail::make_error();
    const int32_t code =
        shard_.commit(shard_.self, &put, 1, sizeof(put), nullptr, 0, sizeof(kvh_condition),
                      static_cast<uint64_t>(arguments.integer("above")), ignore, &error);
    if (code != KVH_OK) return kvhost::detail::read_status(code, &error);
    return std::string("{}");
  }

 private:
  const kvh_shard& shard_;
};

}  // namespace

KVHOST_PLUGIN("org.example.version-floor", "1.0.0",
              kvhost::service<VersionFloor>("version-floor", "writes a batch of format 4"));
