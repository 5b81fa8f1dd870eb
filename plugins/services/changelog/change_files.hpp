// A changelog's directory: numbered JSON Lines files, and the position up to which they are
// complete. See docs/formats/changelog.md.
//
// Threads:   one.
// Errors:    after an error, destroy the object. open() removes a partly written line.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "kvhost/result.hpp"

namespace kvhost::changelog {

struct Settings {
  std::string directory;
  uint32_t space = 0;
  std::vector<std::string> prefixes;  // sorted, not empty, and none begins with another
  uint64_t file_bytes = 0;
  uint64_t kept_files = 0;  // 0 keeps all
};

class ChangeFiles {
 public:
  explicit ChangeFiles(const Settings& settings) : settings_(settings) {}
  ~ChangeFiles();
  ChangeFiles(const ChangeFiles&) = delete;
  ChangeFiles& operator=(const ChangeFiles&) = delete;

  // Creates the directory and checks that it is writable.
  static Status prepare(const std::string& directory);
  // Fails with LOCKED while another instance has the directory open, whose position it then has.
  Status open();
  // Nothing if no position is stored for these prefixes.
  std::optional<uint64_t> position() const { return position_; }
  // Whether the directory has never had a record or a position.
  bool is_new() const { return is_new_; }
  // Takes whole lines.
  Status append(std::string_view lines);
  // Syncs the records and then stores the position.
  Status commit(std::optional<uint64_t> position);

 private:
  Status failure(std::string_view action, std::string_view name) const;
  std::string position_header() const;
  Status read_position();
  std::vector<uint64_t> file_numbers() const;
  Status open_file(uint64_t number);
  Status cut_partial_line();
  // Fails if the directory has gone, and starts a new file if the current one has.
  Status follow_removals();
  Status rotate();
  Status write_all(int descriptor, std::string_view bytes, std::string_view name) const;

  const Settings& settings_;
  int directory_ = -1;
  int file_ = -1;
  uint64_t number_ = 0;
  uint64_t size_ = 0;
  std::optional<uint64_t> position_;
  bool is_new_ = false;
};

}  // namespace kvhost::changelog
