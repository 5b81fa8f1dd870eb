#include "config/option_path.hpp"

#include <filesystem>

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

}  // namespace kvhost::host
