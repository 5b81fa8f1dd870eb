// An engine whose keys and values are easy to find in its files, and the searches for them.
#pragma once

#include <chrono>
#include <map>
#include <set>
#include <string>
#include <thread>

#include "base/coding.hpp"
#include "file/whole_file.hpp"
#include "unit/encryption/fixture_key.hpp"
#include "unit/engine/engine_story.hpp"

#define REQUIRE_OK(status) REQUIRE((status).to_string() == "ok")

namespace kvhost::engine::testing {

using Files = std::map<std::string, std::string>;  // the bytes of each path
using Keys = std::set<KeyId>;

// Every key and every value of a KeyStory contains it.
inline constexpr std::string_view kSecret = "secret";
inline constexpr uint64_t kKeyStoryRetentionMs = 3'600'000;

inline KeyId second_key() { return *add_key(std::string(32, '2')); }

struct KeyChange {
  std::string name;
  KeyId from = kPlaintext;
  KeyId to = kPlaintext;
};

inline std::vector<KeyChange> key_changes() {
  return {{"turning on", kPlaintext, fixture_key()},
          {"rotating", fixture_key(), second_key()},
          {"turning off", fixture_key(), kPlaintext}};
}

inline Options searchable_options(bool has_history = true) {
  Options options = small_options();
  options.compression = ::kvhost::Codec::kNone;
  options.wal_segment_size = 8192;
  options.block_size = 512;
  if (has_history) options.history_retention = std::chrono::milliseconds(kKeyStoryRetentionMs);
  return options;
}

// Leaves out the files that disappear meanwhile.
inline Files files_in(FileSystem& disk, const std::string& directory) {
  Files found;
  std::vector<std::string> pending = {directory};
  while (!pending.empty()) {
    const std::string path = pending.back();
    pending.pop_back();
    if (const auto names = disk.list(path)) {
      for (const std::string& name : *names) pending.emplace_back(path).append("/").append(name);
    } else if (const auto bytes = read_whole_file(disk, path, UINT32_MAX)) {
      found[path] = *bytes;
    }
  }
  return found;
}

// Returns the paths of the files that contain `text`, each followed by a space.
inline std::string containing(const Files& files, std::string_view text) {
  std::string paths;
  for (const auto& [path, bytes] : files) {
    if (bytes.find(text) != std::string::npos) paths.append(path).append(" ");
  }
  return paths;
}

// Returns the paths of the files whose header has `key`, each followed by a space.
inline std::string having_key(FileSystem& disk, const std::string& directory, KeyId key) {
  std::string paths;
  for (const auto& [path, bytes] : files_in(disk, directory)) {
    const auto header = read_file_header(disk, path).value_or(std::nullopt);
    if (header && header->key == key) paths.append(path).append(" ");
  }
  return paths;
}

template <typename Condition>
bool eventually(const Condition& holds) {
  const auto deadline = std::chrono::steady_clock::now() + std::chrono::seconds(20);
  while (!holds()) {
    if (std::chrono::steady_clock::now() > deadline) return false;
    std::this_thread::sleep_for(std::chrono::milliseconds(1));
  }
  return true;
}

class KeyStory : public Story {
 public:
  explicit KeyStory(KeyId key, const Options& options = searchable_options()) : Story(options) {
    REQUIRE_OK(engine().set_key(key));
  }

  // Writes a new key, and remembers it if the write is acknowledged.
  Status try_add(std::string_view word = kSecret) {
    const std::string number = std::to_string(1000 + writes_++);
    const std::string key = std::string(word) + "-key-" + number;
    const std::string value = std::string(word) + "-value-" + number + std::string(200, 'v');
    WriteBatch batch;
    batch.put(0, key, value);
    KVHOST_TRY(engine().write({}, batch).status());
    acknowledged[key] = value;
    return {};
  }
  void add(int count, std::string_view word = kSecret) {
    for (int i = 0; i < count; ++i) REQUIRE_OK(try_add(word));
  }
  // Leaves data in two tables, a spare segment, the WAL, the MANIFEST and the history.
  void fill() {
    add(20);
    compact();
    add(30);
    erase_range("secret-a", "secret-b");
    flush();
    add(3);
    REQUIRE_OK(engine().wait_until_idle());
  }

  void check_contents(Engine& database) const {
    for (const auto& [key, value] : acknowledged) {
      const auto found = database.get({}, 0, key);
      if (!found || !found->found() || found->value.view() != value) {
        FAIL(key << " is lost: " << found.status().to_string());
      }
    }
  }
  void check_contents() { check_contents(engine()); }

  std::unique_ptr<Engine> open_copy(const std::string& directory) {
    Environment environment;
    environment.file_system = &disk;
    environment.clock = &clock;
    auto opened = Engine::open(directory, options(), environment);
    REQUIRE_OK(opened.status());
    return std::move(*opened);
  }

  // Waits until all files have `key`, except the history's, which only expire.
  void wait_for_rewrites(KeyId key) {
    REQUIRE_OK(engine().wait_until_idle());
    // A recent read can keep a replaced table on the disk for a moment.
    REQUIRE(eventually([&] {
      KeyUsage usage = *engine().key_usage();
      usage.history.clear();
      return usage.keys() == Keys{key};
    }));
  }
  // Also lets the history expire.
  void finish_change() {
    const Keys wanted = {engine().encryption().write_key};
    wait_for_rewrites(*wanted.begin());
    REQUIRE(eventually([&] {
      clock.advance_ms(kKeyStoryRetentionMs);
      return engine().key_usage()->keys() == wanted;
    }));
  }

  std::map<std::string, std::string> acknowledged;

 private:
  int writes_ = 0;
};

}  // namespace kvhost::engine::testing
