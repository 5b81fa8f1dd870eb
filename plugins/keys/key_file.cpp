// The key provider `key-file`: base64 keys from a file outside the data directory.
#define KVHOST_PLUGIN_REQUIRES_MINOR 5
#include <sys/stat.h>

#include <filesystem>
#include <memory>
#include <utility>

#include "key_lines.hpp"
#include "kvhost/plugin.hpp"
#include "kvhost/read_file.hpp"

namespace kvhost::keys {
namespace {

namespace fs = std::filesystem;

// Resolves the symbolic links in the part of the path that exists.
fs::path resolved(const fs::path& path) {
  std::error_code failure;
  const fs::path real = fs::weakly_canonical(path, failure);
  return failure ? path.lexically_normal() : real;
}

// A link in the directory counts too, because a node that replaces its data moves the link away.
bool is_inside(const fs::path& file, const fs::path& directory) {
  const std::string prefix = resolved(directory) / "";
  return resolved(file).string().starts_with(prefix) ||
         (resolved(file.parent_path()) / "").string().starts_with(prefix);
}

class KeyFile final : public KeyProvider {
 public:
  static constexpr auto kOptions =
      kvhost::options(kvhost::file_path("path").required().reloadable().doc(
          "the file with one base64 key on each line, the preferred key first. It must be outside "
          "the data directory"));

  static Result<std::unique_ptr<KeyFile>> create(Context& context, const Config& config) {
    std::string path = config.string("path");
    if (path.empty()) return config.fail("path", "expected a file, found an empty string");
    const std::string data_dir = context.node().data_dir;
    if (!data_dir.empty() && is_inside(path, data_dir)) {
      return config.fail("path", path + " is inside the data directory " + data_dir +
                                     ", so a copy of the data would include its keys. Move the "
                                     "file to another directory");
    }
    return std::make_unique<KeyFile>(context.log(), std::move(path));
  }

  KeyFile(Log log, std::string path) : log_(log), path_(std::move(path)) {}

  Result<std::vector<std::string>> load() override {
    KVHOST_TRY_ASSIGN(const std::string text, read_file(path_, kMaxTextBytes));
    // The group may read it: the package's service and a Kubernetes pod get access that way.
    struct stat facts {};
    if (::stat(path_.c_str(), &facts) == 0 && (facts.st_mode & S_IROTH) != 0) {
      log_.warning("every user can read the key file " + path_ + "; restrict it with `chmod o-r`");
    }
    return parse_key_lines(text, path_);
  }

 private:
  const Log log_;
  const std::string path_;
};

}  // namespace
}  // namespace kvhost::keys

KVHOST_PLUGIN("org.kvhost.key-file", KVHOST_VERSION,
              kvhost::key_provider<kvhost::keys::KeyFile>("key-file",
                                                          "reads the encryption keys from a file"))
