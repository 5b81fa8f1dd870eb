// A key provider with one file for each key. Replace fetch_key() with a call to your key service.
#define KVHOST_PLUGIN_REQUIRES_MINOR 5
#include <kvhost/base64.hpp>
#include <kvhost/plugin.hpp>
#include <kvhost/read_file.hpp>
#include <memory>
#include <string>
#include <vector>

namespace {

// Returns the raw bytes. An error must never contain the key, not even a malformed one.
kvhost::Result<std::string> fetch_key(const std::string& path) {
  KVHOST_TRY_ASSIGN(const std::string text, kvhost::read_secret_file(path));
  const auto key = kvhost::decode_base64(text);
  if (key && key->size() == KVH_ENCRYPTION_KEY_BYTES) return *key;
  return kvhost::Status(kvhost::StatusCode::CONFIG_ERROR, path + ": expected 32 bytes in base64");
}

class @CLASS@ final : public kvhost::KeyProvider {
 public:
  static constexpr auto kOptions = kvhost::options(
      kvhost::file_path("current").required().doc("the file with the key for new data"),
      kvhost::file_path("previous").doc("the file with the key that older data still has"));

  // --check-config calls this too, so only validate the options here.
  static kvhost::Result<std::unique_ptr<@CLASS@>> create(kvhost::Context& /*context*/,
                                                         const kvhost::Config& config) {
    auto made = std::make_unique<@CLASS@>();
    made->paths_.push_back(config.string("current"));
    if (config.is_set("previous")) made->paths_.push_back(config.string("previous"));
    return made;
  }

  // The host calls this at startup and at every reload. It may block for about 30 s.
  kvhost::Result<std::vector<std::string>> load() override {
    std::vector<std::string> keys;
    for (const std::string& path : paths_) {
      KVHOST_TRY_ASSIGN(const std::string key, fetch_key(path));
      keys.push_back(key);
    }
    return keys;
  }

 private:
  std::vector<std::string> paths_;  // the preferred key first
};

}  // namespace

KVHOST_PLUGIN("org.example.@NAME@", "0.1.0",
              kvhost::key_provider<@CLASS@>("@NAME@", "reads each key from its own file"));
