#include "watch/change_source.hpp"

#include <charconv>
#include <string_view>

namespace kvhost::host {

uint64_t floor_version_of(const Status& failure) {
  const std::string_view text = failure.detail(KVH_DETAIL_FLOOR_VERSION).value_or("0");
  uint64_t version = 0;
  std::from_chars(text.data(), text.data() + text.size(), version);
  return version;
}

Status ChangeSource::read(uint64_t version, engine::ChangeHistory::Page& page,
                          bool may_block) const {
  Status read = memory_->read(version, page);
  if (read.is_ok()) return read;
  if (has_files_ && may_block) read = engine_->read_history(version, page);
  if (read.is_ok()) return read;
  const uint64_t in_files = floor_version_of(read);
  page.version = memory_->oldest_version();
  if (in_files > version && in_files < page.version) page.version = in_files;
  return read;
}

}  // namespace kvhost::host
