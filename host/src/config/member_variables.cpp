#include "config/member_variables.hpp"

#include "support/user_path.hpp"

namespace kvhost::host {
namespace {

bool expand_below(ConfigValue& value, const std::string& path, Diagnostics& diagnostics) {
  bool is_complete = true;
  for (ConfigValue& item : value.items) is_complete &= expand_below(item, path, diagnostics);
  for (auto& [key, place, child] : value.members) {
    const std::string name = path + key;
    if (child.type != ConfigType::kString) {
      is_complete &= expand_below(child, name + ".", diagnostics);
    } else if (name == "node.id" || key == "listen" || key == "address" || key == "advertise") {
      if (auto text = support::expand_variables(child.text)) {
        child.text = std::move(*text);
      } else {
        diagnostics.add(child.place, name + ": " + text.error().message() + ".");
        is_complete = false;
      }
    }
  }
  return is_complete;
}

}  // namespace

bool expand_member_variables(ConfigValue& root, Diagnostics& diagnostics) {
  return expand_below(root, "", diagnostics);
}

}  // namespace kvhost::host
