// A filter that accepts only valid JSON under a prefix.
#define KVHOST_PLUGIN_REQUIRES_MINOR 3
#include <boost/json/src.hpp>
#include <kvhost/plugin.hpp>

namespace {

class JsonOnly final : public kvhost::WriteFilter {
 public:
  static constexpr auto kOptions = kvhost::options(
      kvhost::string("prefix").required().reloadable().doc("the keys whose values must be JSON"));

  static kvhost::Result<std::unique_ptr<JsonOnly>> create(kvhost::Context& /*context*/,
                                                          const kvhost::Config& config) {
    auto made = std::make_unique<JsonOnly>();
    made->prefix_ = config.string("prefix");
    return made;
  }

  // An increment stores a number, which is valid JSON, so only puts need a check.
  kvhost::Status check_write(const kvhost::FilteredWrite& write) override {
    for (const kvhost::FilteredOp op : write) {
      if (!op.is_put() || !op.key.starts_with(prefix_)) continue;
      boost::json::parse_options options;
      options.max_depth = 128;
      boost::system::error_code failure;
      boost::json::parse({op.value.data(), op.value.size()}, failure, {}, options);
      if (!failure) continue;
      return {kvhost::StatusCode::INVALID_ARGUMENT,
              "a value under \"" + prefix_ + "\" must be JSON: " + failure.message()};
    }
    return {};
  }

 private:
  std::string prefix_;
};

}  // namespace

KVHOST_PLUGIN("org.example.json-only", "1.0.0",
              kvhost::filter<JsonOnly>("json-only", "accepts only JSON under a prefix"));
