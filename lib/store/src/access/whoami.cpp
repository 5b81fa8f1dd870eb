#include "access/whoami.hpp"

#include <boost/json.hpp>

#include "support/line_text.hpp"

namespace kvhost::host {

boost::json::object whoami_json(const Principal* principal) {
  namespace json = boost::json;
  static const Permissions kEverything({&Permissions::root()});
  const Permissions& permissions = principal == nullptr ? kEverything : principal->permissions;
  // json_string() replaces bytes that are not UTF-8.
  const auto text = [](std::string_view bytes) { return json::parse(support::json_string(bytes)); };
  json::array rights;
  for (uint32_t bit = 1; bit != 0; bit <<= 1) {
    const std::string_view name = name_of_right(permissions.rights() & bit);
    if (right_named(name) != 0) rights.emplace_back(name);
  }
  json::array grants;
  for (const Grant& grant : permissions.grants()) {
    grants.push_back(json::object{{"space", grant.space},
                                  {"prefix", text(grant.prefix)},
                                  {"access", grant.may_write ? "write" : "read"}});
  }
  return {{"user", principal == nullptr ? json::value() : text(principal->identity.user)},
          {"rights", std::move(rights)},
          {"grants", std::move(grants)}};
}

}  // namespace kvhost::host
