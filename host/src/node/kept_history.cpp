#include "node/kept_history.hpp"

#include "kvhost/engine/kept_history.hpp"
#include "kvhost/engine/state_directory.hpp"
#include "kvhost/size_text.hpp"

namespace kvhost::host {

Status keep_unconfigured_history(const NodeSettings& settings, engine::Options& options,
                                 ComponentLog& log) {
  const auto& section = settings.sections.at("history");
  if (section.at("retention").given) return {};
  auto& files = engine::posix_file_system();
  KVHOST_TRY_ASSIGN(const auto active, engine::active_state_directory(files, settings.data_dir));
  KVHOST_TRY_ASSIGN(const bool has_history, engine::keep_stored_history(files, active, options));
  if (!has_history) return {};
  if (section.at("max_size").given) options.history_max_bytes = settings.engine.history_max_bytes;
  log.warning(settings.data_dir +
              " has a history, but no retention is set, so the node keeps changes of any age, up "
              "to " +
              rounded_size_text(options.history_max_bytes) +
              ". Set [history] retention in the file that --config names, or pass --set "
              "history.retention=DURATION, and restart the node. 0s deletes the history.");
  return {};
}

}  // namespace kvhost::host
