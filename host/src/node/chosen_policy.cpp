#include "node/chosen_policy.hpp"

#include <memory>
#include <utility>

#include "config/config_file.hpp"

namespace kvhost::host {
namespace {

Result<ConfigValue> parse_given_options(const std::string& text, const std::string& origin) {
  const std::size_t first = text.find_first_not_of(" \t\n");
  const bool is_inline = first != std::string::npos && text[first] == '{';
  auto parsed = parse_config_text(is_inline ? "options = " + text : text, origin);
  if (!parsed) return Status(StatusCode::INVALID_ARGUMENT, parsed.error().message());
  if (!is_inline) return std::move(*parsed);
  auto* const table = parsed->find("options");
  if (parsed->members.size() == 1 && table != nullptr && table->type == ConfigType::kTable) {
    return std::move(*table);
  }
  return Status(StatusCode::INVALID_ARGUMENT,
                origin + ": expected lines of TOML or one inline table, found \"" + text + "\"");
}

}  // namespace

bool is_configured_policy(const NodeSettings& settings, const std::string& name) {
  const std::string& configured = settings.compaction.plugin;
  return name == configured || configured.ends_with('/' + name) || name.ends_with('/' + configured);
}

Result<ComponentSettings> chosen_policy(const NodeSettings& settings, const std::string& name,
                                        const std::string& options, const std::string& origin,
                                        const std::string& options_origin) {
  ComponentSettings chosen;
  chosen.section = "[compaction]";
  chosen.place.source = std::make_shared<const std::string>(origin);
  if (is_configured_policy(settings, name)) chosen = settings.compaction;
  chosen.plugin = name;
  if (!options.empty()) {
    KVHOST_TRY_ASSIGN(chosen.options, parse_given_options(options, options_origin));
    chosen.options_place = chosen.options->place;
  }
  return chosen;
}

}  // namespace kvhost::host
