// A small file with two slots that are overwritten in turn, so that a crash tears at most one, and
// a full disk prevents no write.
//
// Threads:   one.
// Lifetime:  borrows the file system.
// Errors:    FORMAT_UNSUPPORTED, and those of the file system. A torn or corrupt slot is left out.
// Format:    docs/formats/pulse.md
#pragma once

#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "kvhost/engine/file_system.hpp"

namespace kvhost::host {

class SlotFile {
 public:
  // Whether a payload of this size lacks the space for a node id and the numbers that go with it.
  static bool is_full(std::size_t payload_bytes, std::string_view id);

  // `magic` has eight bytes.
  SlotFile(engine::FileSystem& files, std::string folder, const char* name, const char* magic)
      : files_(&files), folder_(std::move(folder)), name_(name), magic_(magic) {}

  std::string path() const { return folder_ + "/" + name_; }
  // The payloads of the intact slots.
  Result<std::vector<std::string>> read() const;
  // These two are durable. create() fills both slots.
  Status create(std::string_view payload);
  Status write(uint64_t count, std::string_view payload);

 private:
  std::string slot_of(std::string_view payload) const;
  Status overwrite(uint64_t count, const std::string& slot);

  engine::FileSystem* files_;
  std::string folder_;
  const char* name_;
  std::string_view magic_;
  std::unique_ptr<engine::PositionedFile> file_;
};

}  // namespace kvhost::host
