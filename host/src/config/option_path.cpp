#include "config/option_path.hpp"

#include <cctype>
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

Status check_is_not_remote(const std::string& written, const std::string& resolved,
                           const SourcePlace& place, Diagnostics& diagnostics) {
  const std::size_t colon = written.find(':');
  if (colon >= written.find('/') || written.starts_with('.')) return {};
  const auto is_digit = [&](std::size_t at) {
    return at < written.size() && std::isdigit(static_cast<unsigned char>(written[at])) != 0;
  };
  const bool is_time_of_day = is_digit(colon - 2) && is_digit(colon - 1) && is_digit(colon + 1);
  if (is_time_of_day || written.compare(colon, 3, "://") == 0) return {};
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
