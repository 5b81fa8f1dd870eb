#include "config/option_path.hpp"

#include <filesystem>

#include "kvhost/detail/path_checks.hpp"
#include "support/user_path.hpp"

namespace kvhost::host {

Result<std::string> resolve_path(const std::string& written, const std::string& base,
                                 const SourcePlace& place, Diagnostics& diagnostics) {
  if (written.empty()) return written;
  KVHOST_TRY_ASSIGN(const support::UserPath found, support::expand_path(written, base));
  if (!found.warning.empty()) diagnostics.warn(place, found.warning);
  std::string absolute = (std::filesystem::path(base) / found.path).lexically_normal().string();
  if (absolute.size() > 1 && absolute.ends_with('/')) absolute.pop_back();
  return absolute;
}

Status check_is_not_remote(const std::string& written, const std::string& resolved,
                           const SourcePlace& place, Diagnostics& diagnostics) {
  const std::size_t colon = written.find(':');
  if (colon >= written.find('/')) return {};
  if (detail::is_colon_of_time(written, colon) || written.compare(colon, 3, "://") == 0) return {};
  const std::string advice =
      "begin a local path with ./, and give a remote to the option remote of the service backup";
  if (std::error_code ignored; !std::filesystem::exists(resolved, ignored)) {
    return {StatusCode::INVALID_ARGUMENT, "it looks like a remote; " + advice};
  }
  diagnostics.warn(place,
                   written + " looks like a remote, but is used as a local folder; " + advice);
  return {};
}

}  // namespace kvhost::host
