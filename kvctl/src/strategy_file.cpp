#include "strategy_file.hpp"

#include <string_view>

#include "text.hpp"

namespace kvhost::kvctl {

namespace {

constexpr std::string_view kHead = "kvhost-strategy 1\n";
constexpr std::string_view kOpen = " open\n";
constexpr std::string_view kClean = " clean\n";
constexpr std::size_t kMaxBytes = 4096;

}  // namespace

Result<std::optional<StrategyFile>> read_strategy_file(engine::FileSystem& files,
                                                       const std::string& data_dir) {
  const std::string path = data_dir + "/STRATEGY";
  KVHOST_TRY_ASSIGN(const bool is_there, files.exists(path));
  if (!is_there) return std::optional<StrategyFile>();
  KVHOST_TRY_ASSIGN(const auto file, files.open_for_reading(path));
  std::string text(kMaxBytes, '\0');
  KVHOST_TRY_ASSIGN(const std::size_t count, file->read_at(0, text));
  text.resize(count);
  const bool is_open = text.ends_with(kOpen);
  const std::size_t tail = is_open ? kOpen.size() : kClean.size();
  if (!text.starts_with(kHead) || (!is_open && !text.ends_with(kClean)) ||
      text.size() <= kHead.size() + tail) {
    return Status(StatusCode::CORRUPTION,
                  path + ": expected the name of a strategy and \"open\" or \"clean\", found \"" +
                      printable(text.substr(0, 100)) +
                      "\"; to fix the file, write the two lines \"kvhost-strategy 1\" and \"NAME "
                      "open\" into it, where NAME is the strategy that the node last used");
  }
  StrategyFile found;
  found.strategy = text.substr(kHead.size(), text.size() - kHead.size() - tail);
  found.is_open = is_open;
  return std::optional(std::move(found));
}

}  // namespace kvhost::kvctl
