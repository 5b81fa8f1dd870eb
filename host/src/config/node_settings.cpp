#include "config/node_settings.hpp"

#include <algorithm>
#include <array>
#include <filesystem>

#include "config/config_file.hpp"
#include "config/did_you_mean.hpp"
#include "config/embedded_texts.hpp"
#include "config/member_variables.hpp"
#include "config/node_schema.hpp"
#include "config/option_path.hpp"
#include "config/repeated_sections.hpp"
#include "diagnosis/released_strategies.hpp"
#include "kvhost/memory_limit.hpp"
#include "support/backup_paths.hpp"

namespace kvhost::host {
namespace {

class SettingsReader {
 public:
  SettingsReader(const ConfigRequest& request, Diagnostics& diagnostics)
      : request_(request), diagnostics_(diagnostics) {}

  std::optional<NodeSettings> read() {
    auto root = read_root();
    if (!root) return std::nullopt;
    for (const auto& argument : request_.arguments) apply_argument(argument, *root, diagnostics_);
    if (!expand_member_variables(*root, diagnostics_)) return std::nullopt;
    check_sections(*root);
    set_directories();
    lift_authenticators(*root);
    for (const auto& section : host_sections()) read_section(section, *root);
    fill_node();
    fill_engine();
    fill_threads();
    fill_watch();
    fill_history();
    for (const auto& section : component_sections()) read_components(section, *root);
    check_backup_dir(settings_.sections.find("node")->second.at("backup_dir").place);
    return std::move(settings_);
  }

 private:
  void complain(const SourcePlace& place, std::string text) {
    diagnostics_.add(place, std::move(text));
  }

  // The file, with sections that it leaves out taken from the embedded default.
  std::optional<ConfigValue> read_root() {
    auto defaults = parse_config_text(kDefaultConfigText, kDefaultConfigName);
    if (!defaults) {
      complain({}, defaults.error().message());
      return std::nullopt;
    }
    if (!request_.file) return std::move(*defaults);
    auto root = read_config_file(*request_.file);
    if (!root) {
      SourcePlace place;
      place.source = std::make_shared<const std::string>(
          root.error().detail(KVH_DETAIL_LOCATION).value_or(*request_.file));
      diagnostics_.add(place, std::string(root.error().cause()));
      return std::nullopt;
    }
    for (const auto& section : component_sections()) {
      auto* given = root->find(section.name);
      const auto* standard = defaults->find(section.name);
      if (standard == nullptr) continue;
      if (given == nullptr) {
        root->set(section.name, standard->place, *standard);
      } else if (!section.repeated && given->type == ConfigType::kTable &&
                 given->find("plugin") == nullptr) {
        given->set("plugin", standard->place, *standard->find("plugin"));
      }
    }
    return std::move(*root);
  }

  void check_sections(const ConfigValue& root) {
    std::vector<std::string> known;
    for (const auto& section : host_sections()) known.push_back(section.name);
    for (const auto& section : component_sections()) {
      if (section.name != kAuthenticatorSection) known.push_back(section.name);
    }
    for (const auto& member : root.members) {
      if (std::find(known.begin(), known.end(), member.key) != known.end()) continue;
      if (member.value.type != ConfigType::kTable && member.value.type != ConfigType::kArray) {
        complain(member.place, member.key + ": this key is outside any section. Put it under one " +
                                   "of the sections " + quoted_list(known) + ".");
        continue;
      }
      auto meant = nearest_name(member.key, known);
      for (const auto& section : component_sections()) {
        if (section.repeated && section.name == meant) meant = "[" + section.name + "]";
      }
      complain(member.place, "[" + member.key + "]: unknown section." +
                                 (meant.empty() ? " Known sections are " + quoted_list(known) + "."
                                                : " Did you mean [" + meant + "]?"));
    }
  }

  void set_directories() {
    std::error_code ignored;
    const auto working = std::filesystem::current_path(ignored);
    settings_.command_line_directory = working.string();
    settings_.base_directory = working.string();
    if (request_.file) {
      settings_.base_directory =
          (working / *request_.file).lexically_normal().parent_path().string();
    }
  }

  // They are a section of components, and not options of [security].
  static void lift_authenticators(ConfigValue& root) {
    auto* const security = root.find("security");
    if (security == nullptr || security->find("authenticator") == nullptr) return;
    ConfigValue list = std::move(*security->find("authenticator"));
    std::erase_if(security->members,
                  [](const ConfigMember& member) { return member.key == "authenticator"; });
    const SourcePlace place = list.place;
    root.set(kAuthenticatorSection, place, std::move(list));
  }

  void read_section(const SectionSchema& section, const ConfigValue& root) {
    const auto* table = root.find(section.name);
    if (table != nullptr && table->type != ConfigType::kTable) {
      complain(table->place,
               "[" + section.name + "]: expected a table, found " + table->describe() + ".");
      table = nullptr;
    }
    const ValueContext context{"[" + section.name + "]", settings_.base_directory,
                               settings_.command_line_directory};
    settings_.sections.insert_or_assign(
        section.name,
        validate_options(section.options, table, context,
                         table == nullptr ? SourcePlace() : table->place, diagnostics_));
  }

  // In the database's own folders a checkpoint would be taken for something that nobody needs.
  void check_backup_dir(const SourcePlace& place) {
    if (support::has_url_part(settings_.backup_dir)) {
      complain(place, "[node] backup_dir: expected a local directory, found a URL; for a remote, "
                      "set the option remote of the service backup.");
    }
    const auto inside =
        std::filesystem::path(settings_.backup_dir).lexically_relative(settings_.data_dir);
    if (settings_.backup_dir.empty() || inside.empty()) return;
    const std::string first = *inside.begin();
    constexpr std::array<std::string_view, 4> kOwn = {".", "tables", "wal", "journals"};
    // A change of strategy deletes the folder with the strategy's name.
    const std::string& plugin = settings_.replication.plugin;  // NAME or PLUGIN_ID/NAME
    const bool is_log = support::released_strategy(first).has_folder ||
                        (!settings_.replication.is_none() &&
                         first == plugin.substr(plugin.rfind('/') + 1));
    if (!is_log && std::find(kOwn.begin(), kOwn.end(), first) == kOwn.end()) return;
    complain(place, "[node] backup_dir: " + settings_.backup_dir +
                        " is the database's own directory; choose a directory outside data_dir.");
  }

  void fill_node() {
    auto& node = settings_.sections.find("node")->second;
    settings_.id = node.string("id");
    if (settings_.id.empty()) {
      complain(node.at("id").place, "[node] id: expected a name, found an empty string.");
    }
    settings_.data_dir = node.string("data_dir");
    if (settings_.data_dir.empty()) {
      complain(node.at("data_dir").place,
               "[node] data_dir: expected a directory, found an empty string.");
    }
    settings_.backup_dir = node.string("backup_dir");
    OptionValue path = node.at("plugin_path");
    const auto& base =
        path.place.command_line ? settings_.command_line_directory : settings_.base_directory;
    for (auto& directory : path.strings) {
      const auto found =
          resolve_path(directory.empty() ? "." : directory, base, path.place, diagnostics_);
      if (!found) complain(path.place, "[node] plugin_path: " + found.error().message() + ".");
      directory = found.value_or(directory);
    }
    settings_.plugin_path = path.strings;
    node.put("plugin_path", std::move(path));
    settings_.request_timeout = node.duration("request_timeout");
    settings_.drain_timeout = node.duration("drain_timeout");
    settings_.handover_timeout = node.duration("handover_timeout");
    settings_.max_clock_leap = node.duration("max_clock_leap");
    settings_.log_level = log_level_of(node.string("log_level"));
    settings_.log_format =
        node.string("log_format") == "json" ? LogFormat::kJson : LogFormat::kText;
    settings_.security =
        read_security_settings(settings_.sections.find("security")->second, diagnostics_);
  }

  void fill_engine() {
    auto& given = settings_.sections.find("engine")->second;
    auto& engine = settings_.engine;
    engine.memory = given.bytes("memory");
    engine.memtable_size = given.bytes("memtable_size");
    OptionValue memtable = given.at("memtable_size");
    if (OptionValue memory = given.at("memory"); !memory.given) {
      // The process may use twice the budget. A memtable size that was set must still fit.
      const uint64_t least = memtable.given ? 2 * engine.memtable_size : uint64_t{16} << 20;
      engine.memory =
          std::min(engine.memory, std::max(least, cgroup_memory_limit() / 3 >> 20 << 20));
      memory.integer = static_cast<int64_t>(engine.memory);
      given.put("memory", memory);
    }
    if (!memtable.given) {
      engine.memtable_size = std::min(engine.memtable_size, engine.memory / 4);
      memtable.integer = static_cast<int64_t>(engine.memtable_size);
      given.put("memtable_size", memtable);
    } else if (engine.memtable_size > engine.memory / 2) {
      complain(memtable.place, "[engine] memtable_size: must be at most half of memory, which is " +
                                   std::to_string(engine.memory >> 20) +
                                   "MiB. Raise memory or lower memtable_size.");
    }
    const auto& sync = given.string("wal_sync");
    engine.wal_sync = sync == "always"     ? engine::WalSync::kAlways
                      : sync == "interval" ? engine::WalSync::kInterval
                                           : engine::WalSync::kNever;
    engine.wal_sync_interval =
        std::chrono::duration_cast<std::chrono::milliseconds>(given.duration("wal_sync_interval"));
    engine.wal_segment_size = given.bytes("wal_segment_size");
    const auto& codec = given.string("compression");
    engine.compression = codec == "lz4"    ? Codec::kLz4
                         : codec == "zstd" ? Codec::kZstd
                                           : Codec::kNone;
    engine.table_format = static_cast<uint32_t>(given.integer("table_format"));
    engine.max_key_size = given.bytes("max_key_size");
    engine.max_value_size = given.bytes("max_value_size");
    // A batch can hold two largest pairs, and always one. The log's longest record has 1 GiB.
    constexpr uint64_t kLargestBatch = uint64_t{1022} << 20;
    engine.max_batch_size = std::clamp(2 * (engine.max_key_size + engine.max_value_size),
                                       engine.max_batch_size, kLargestBatch);
  }

  void fill_threads() {
    const auto choose = [this](const char* section, const char* key, uint32_t derived) {
      auto& values = settings_.sections.find(section)->second;
      if (OptionValue value = values.at(key); !value.given) {
        value.integer = derived;
        values.put(key, value);
      }
      return static_cast<uint32_t>(values.integer(key));
    };
    const ThreadDefaults derived = thread_defaults(request_.machine, settings_.engine.memory);
    settings_.io_threads = choose("node", "io_threads", derived.io_threads);
    settings_.read_threads = choose("node", "read_threads", derived.read_threads);
    settings_.waiting_read_threads = derived.waiting_read_threads;
    settings_.engine.compaction_workers =
        choose("engine", "compaction_workers", derived.compaction_workers);
  }

  void fill_watch() {
    auto& given = settings_.sections.find("watch")->second;
    OptionValue history = given.at("history");
    const auto memory = static_cast<int64_t>(settings_.engine.memory);
    if (!history.given) {
      history.integer = std::min(history.integer, memory / 16);
      given.put("history", history);
    } else if (history.integer > memory / 4 || (history.integer != 0 && history.integer < 4096)) {
      complain(history.place,
               "[watch] history: must be 0B, or between 4KiB and a quarter of [engine] memory, "
               "which is " +
                   std::to_string(memory >> 20) + "MiB.");
    }
    settings_.history_bytes = static_cast<uint64_t>(history.integer);
  }

  void fill_history() {
    const auto& given = settings_.sections.find("history")->second;
    settings_.engine.history_retention =
        std::chrono::ceil<std::chrono::milliseconds>(given.duration("retention"));
    settings_.engine.history_max_bytes = given.bytes("max_size");
  }

  std::vector<ComponentSettings>& list_of(const ComponentSection& section) {
    if (section.name == kAuthenticatorSection) return settings_.authenticators;
    if (section.name == "service") return settings_.services;
    if (section.name == "filter") return settings_.filters;
    return section.name == "metrics" ? settings_.exporters : settings_.transports;
  }

  void read_components(const ComponentSection& section, const ConfigValue& root) {
    const auto* found = root.find(section.name);
    if (found == nullptr) return;
    if (section.repeated || (section.name == "metrics" && found->type == ConfigType::kArray)) {
      if (found->type != ConfigType::kArray) {
        complain(found->place, "[" + section.name + "]: write [[" + section.name +
                                   "]], in double brackets, once for each " +
                                   section.name.substr(section.name.rfind('.') + 1) + ".");
        return;
      }
      for (const auto& item : found->items) {
        if (auto component = read_component(section, item)) {
          list_of(section).push_back(std::move(*component));
        }
      }
      return;
    }
    ConfigValue table = *found;
    read_own_options(section, table);
    auto component = read_component(section, table);
    if (!component) return;
    if (section.name == "compaction") settings_.compaction = std::move(*component);
    if (section.name == "replication") settings_.replication = std::move(*component);
    if (section.name == kEncryptionSection) settings_.key_provider = std::move(*component);
    if (section.name == "metrics") settings_.exporters.push_back(std::move(*component));
  }

  // Takes the host's own keys out of a component's section.
  void read_own_options(const ComponentSection& section, ConfigValue& table) {
    if (section.own_options.empty()) return;
    ConfigValue own = table;
    const auto is_own = [&section](const ConfigMember& member) {
      return find_option(section.own_options, member.key) != nullptr;
    };
    std::erase_if(own.members, [&](const ConfigMember& member) { return !is_own(member); });
    std::erase_if(table.members, is_own);
    const ValueContext context{"[" + section.name + "]", settings_.base_directory,
                               settings_.command_line_directory};
    OptionValues values =
        validate_options(section.own_options, &own, context, table.place, diagnostics_);
    if (section.name == "compaction") {
      settings_.engine.allow_lossy_drop = values.boolean("allow_lossy_drop");
    }
    settings_.sections.insert_or_assign(section.name, std::move(values));
  }

  std::optional<ComponentSettings> read_component(const ComponentSection& section,
                                                  const ConfigValue& table) {
    ComponentSettings component;
    component.section = section.repeated ? "[[" + section.name + "]]" : "[" + section.name + "]";
    if (table.type != ConfigType::kTable) {
      complain(table.place,
               component.section + ": expected a table, found " + table.describe() + ".");
      return std::nullopt;
    }
    for (const auto& member : table.members) {
      if (member.key == "plugin") {
        component.plugin = member.value.text;
        component.place = member.value.place;
        if (member.value.type != ConfigType::kString || component.plugin.empty()) {
          complain(member.value.place, component.section +
                                           " plugin: expected the name of a component, found " +
                                           member.value.describe() + "." +
                                           unnamed_plugin_advice(section.name));
          return std::nullopt;
        }
      } else if (member.key == "options") {
        component.options = member.value;
        component.options_place = member.place;
        if (member.value.type != ConfigType::kTable) {
          complain(member.value.place, component.section + " options: expected a table, found " +
                                           member.value.describe() + ".");
          component.options.reset();
        }
      } else {
        complain(
            member.place,
            component.section + " " + member.key +
                ": unknown key. Known keys are plugin" +
                (section.name == kEncryptionSection ? ", enabled" : "") +
                " and options; the plugin's options go in [" + section.name + ".options].");
      }
    }
    if (component.plugin.empty()) {
      complain(table.place, component.section +
                                " plugin: missing; expected the name of a component." +
                                unnamed_plugin_advice(section.name));
      return std::nullopt;
    }
    check_none(section, component);
    return component;
  }

  void check_none(const ComponentSection& section, const ComponentSettings& component) {
    if (!component.is_none()) return;
    if (section.name == kEncryptionSection) {
      complain(component.place,
               "[encryption] plugin: \"none\" is not allowed here. To turn encryption off, keep "
               "the provider and set enabled = false.");
    } else if (!section.may_be_none) {
      complain(component.place,
               component.section +
                   " plugin: \"none\" is not allowed here; expected the name of a component.");
    } else if (component.options && !component.options->members.empty()) {
      complain(component.options_place, "[" + section.name +
                                            ".options]: plugin = \"none\" takes no options. Name a "
                                            "plugin, or remove the options.");
    }
  }

  static engine::LogLevel log_level_of(const std::string& name) {
    if (name == "debug") return engine::LogLevel::kDebug;
    if (name == "warning") return engine::LogLevel::kWarning;
    if (name == "error") return engine::LogLevel::kError;
    return engine::LogLevel::kInfo;
  }

  const ConfigRequest& request_;
  Diagnostics& diagnostics_;
  NodeSettings settings_;
};

}  // namespace

ValueContext NodeSettings::context_of(const ComponentSettings& component) const {
  std::string name = component.section;
  std::erase_if(name, [](char c) { return c == '[' || c == ']'; });
  return {"[" + name + ".options] (\"" + component.plugin + "\")", base_directory,
          command_line_directory};
}

bool NodeSettings::is_encryption_enabled() const {
  return key_provider && sections.at(kEncryptionSection).boolean("enabled");
}

void NodeSettings::copy_encryption_from(const NodeSettings& other) {
  key_provider = other.key_provider;
  sections.erase(kEncryptionSection);
  if (key_provider) sections.emplace(kEncryptionSection, other.sections.at(kEncryptionSection));
}

std::optional<NodeSettings> read_node_settings(const ConfigRequest& request,
                                               Diagnostics& diagnostics) {
  return SettingsReader(request, diagnostics).read();
}

}  // namespace kvhost::host
