#include "kvhost/datadir/strategy_record.hpp"

#include <sys/stat.h>

#include <algorithm>
#include <span>
#include <sstream>

#include "kvhost/engine/write_batch.hpp"
#include "support/line_text.hpp"

namespace kvhost::host {
namespace {

constexpr std::string_view kHead = "kvhost-strategy 1\n";
constexpr std::string_view kName = "STRATEGY";
constexpr uint64_t kMaxBytes = 1 << 20;

std::string encode(const StrategyRecord& record) {
  return std::string(kHead) + record.strategy + (record.is_clean ? " clean\n" : " open\n");
}

}  // namespace

Result<std::string> read_small_file(engine::FileSystem& files, const std::string& path) {
  KVHOST_TRY_ASSIGN(const auto file, files.open_for_reading(path));
  KVHOST_TRY_ASSIGN(const uint64_t size, file->size());
  std::string text(std::min(size, kMaxBytes), '\0');
  KVHOST_TRY_ASSIGN(const std::size_t count, file->read_at(0, text));
  text.resize(count);
  return text;
}

Status replace_file(engine::FileSystem& files, const std::string& data_dir, std::string_view name,
                    const std::string& text) {
  const std::string path = data_dir + "/" + std::string(name);
  const std::string temporary = path + ".tmp";
  KVHOST_TRY_ASSIGN(const bool leftover, files.exists(temporary));
  if (leftover) KVHOST_TRY(files.remove(temporary));
  KVHOST_TRY_ASSIGN(const auto file, files.create(temporary));
  // A strategy's options may hold secrets. Some file systems have no permissions.
  if (name == kSectionFile) static_cast<void>(::chmod(temporary.c_str(), S_IRUSR | S_IWUSR));
  KVHOST_TRY(file->append(text));
  KVHOST_TRY(file->sync());
  KVHOST_TRY(file->close());
  KVHOST_TRY(files.rename(temporary, path));
  return files.sync_directory(data_dir);
}

Result<std::optional<StrategyRecord>> read_strategy_record(engine::FileSystem& files,
                                                           const std::string& data_dir) {
  const std::string path = data_dir + "/" + std::string(kName);
  KVHOST_TRY_ASSIGN(const bool exists, files.exists(path));
  if (!exists) return std::optional<StrategyRecord>();
  KVHOST_TRY_ASSIGN(const std::string text, read_small_file(files, path));
  const std::size_t space = text.find(' ', kHead.size());
  StrategyRecord record;
  if (text.starts_with(kHead) && space != std::string::npos) {
    record.strategy = text.substr(kHead.size(), space - kHead.size());
    record.is_clean = text.substr(space) == " clean\n";
    const bool is_name = std::all_of(record.strategy.begin(), record.strategy.end(),
                                     [](char c) { return c > ' ' && c <= '~'; });
    if (is_name && encode(record) == text) return std::optional(record);
  }
  return Status(
      StatusCode::CORRUPTION,
      path + ": expected the name of a strategy and \"open\" or \"clean\", found \"" +
          support::printable(text.substr(0, 100)) +
          "\". Replace the file's contents with the two lines \"kvhost-strategy 1\" and \"NAME "
          "open\", where NAME is the replication strategy that the node last used");
}

Status write_strategy_record(engine::FileSystem& files, const std::string& data_dir,
                             const StrategyRecord& record) {
  return replace_file(files, data_dir, kName, encode(record));
}

Status write_seed_marker(engine::FileSystem& files, const std::string& data_dir) {
  return replace_file(files, data_dir, kSeedFile, "kvhost-seed 1\n");
}

uint64_t read_feature_level(engine::FileSystem& files, const std::string& data_dir) {
  std::istringstream file(read_small_file(files, data_dir + "/LEVEL").value_or(std::string()));
  std::string head;
  uint64_t level = 0;
  return std::getline(file, head) && head == "kvhost-level 1" && file >> level ? level : 1;
}

Status write_feature_level(engine::FileSystem& files, const std::string& data_dir, uint64_t level) {
  return replace_file(files, data_dir, "LEVEL", "kvhost-level 1\n" + std::to_string(level) + "\n");
}

std::vector<std::string> log_folders(engine::FileSystem& files, const std::string& data_dir,
                                     const std::string& strategy) {
  std::vector<std::string> folders;
  for (const std::string& name : {std::string("journals"), strategy}) {
    // Never the engine's folders, nor anything beyond the data directory, whatever the record says.
    const bool is_plain = !name.empty() && name.find_first_of("/.") == std::string::npos;
    const bool is_engines = name == "tables" || name == "wal" || name.starts_with("state-");
    if (is_plain && !is_engines && files.exists(data_dir + "/" + name).value_or(false)) {
      folders.push_back(data_dir + "/" + name);
    }
  }
  return folders;
}

Status check_strategy_change(const std::optional<StrategyRecord>& record,
                             const std::string& strategy) {
  if (!record || record->strategy == strategy || record->is_clean) return {};
  return {StatusCode::CONFIG_ERROR,
          "[replication] plugin: cannot change from \"" + record->strategy + "\" to \"" + strategy +
              "\", because the node was not shut down cleanly. Some writes may exist only in the "
              "log of " +
              record->strategy + ". Start the node with plugin = \"" + record->strategy +
              "\", stop it with SIGTERM, then change the strategy. While it runs, you can instead "
              "edit the file and run `kvctl cluster change-strategy`"};
}

Status begin_strategy(engine::FileSystem& files, engine::Engine& engine,
                      const std::string& data_dir, const std::string& strategy) {
  if (!engine.applied_position().strategy.empty()) {
    const engine::WriteBatch batch;
    const engine::OrderedBatch ordered{engine.now_ms(), batch.bytes()};
    KVHOST_TRY(engine.apply({}, std::span(&ordered, 1)).status());
    KVHOST_TRY(engine.flush());
    if (!engine.durable_position().strategy.empty()) {
      return {StatusCode::INTERNAL, "cannot reset the replication position"};
    }
  }
  return remove_strategy_files(files, data_dir, strategy);
}

std::vector<std::string> strategy_files(engine::FileSystem& files, const std::string& data_dir,
                                        const std::string& strategy) {
  std::vector<std::string> paths = log_folders(files, data_dir, strategy);
  for (const char* const name : {"LEVEL", kSectionFile, kChangeFile, kChangedFile}) {
    paths.push_back(data_dir + "/" + name);
  }
  return paths;
}

Status remove_strategy_files(engine::FileSystem& files, const std::string& data_dir,
                             const std::string& strategy) {
  return remove_paths(files, strategy_files(files, data_dir, strategy));
}

Status remove_paths(engine::FileSystem& files, const std::vector<std::string>& paths) {
  for (const std::string& path : paths) {
    KVHOST_TRY_ASSIGN(const bool exists, files.exists(path));
    const bool is_link = files.is_symbolic_link(path).value_or(false);
    if (!exists && !is_link) continue;
    auto inside = files.list(path);
    if (is_link || !inside) {
      KVHOST_TRY(files.remove(path));
      continue;
    }
    for (std::string& name : *inside) name.insert(0, path + "/");
    KVHOST_TRY(remove_paths(files, *inside));
    KVHOST_TRY(files.remove_directory(path));
  }
  return {};
}

}  // namespace kvhost::host
