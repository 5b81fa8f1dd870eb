#include "node/kept_history.hpp"

#include <algorithm>
#include <chrono>
#include <string>

#include "kvhost/engine/state_directory.hpp"
#include "kvhost/size_text.hpp"

namespace kvhost::host {

Status keep_unconfigured_history(const NodeSettings& settings, engine::Options& options,
                                 ComponentLog& log) {
  const auto& section = settings.sections.at("history");
  if (section.at("retention").given) return {};
  auto& files = engine::posix_file_system();
  KVHOST_TRY_ASSIGN(const auto active, engine::active_state_directory(files, settings.data_dir));
  const std::string folder = active + "/history/";
  KVHOST_TRY_ASSIGN(const bool has_history, files.exists(folder));
  if (!has_history) return {};

  // The limits in the forgotten file are unknown, so these allow everything that is there.
  options.history_retention = std::chrono::years(10);
  if (!section.at("max_size").given) {
    KVHOST_TRY_ASSIGN(const auto names, files.list(folder));
    uint64_t bytes = 0;
    for (const std::string& name : names) {
      // The directory is not locked yet, so a node that still runs may remove a file.
      if (const auto size = files.file_size(folder + name)) bytes += *size;
    }
    options.history_max_bytes = std::max(options.history_max_bytes, bytes);
  }
  log.warning(settings.data_dir +
              " has a history, but no retention is set, so the node keeps changes of any age, up "
              "to " +
              rounded_size_text(options.history_max_bytes) +
              ". Restart it with --config, or with --set history.retention=DURATION, where 0s "
              "deletes the history.");
  return {};
}

}  // namespace kvhost::host
