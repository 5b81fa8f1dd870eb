#include "plugin/plugin_descriptor.hpp"

#include <algorithm>
#include <cstddef>
#include <initializer_list>

#include "kvhost/abi/authenticator.h"
#include "kvhost/abi/compaction.h"
#include "kvhost/abi/filter.h"
#include "kvhost/abi/keys.h"
#include "kvhost/abi/metrics.h"
#include "kvhost/abi/replication.h"
#include "kvhost/abi/service.h"
#include "kvhost/abi/transport.h"
#include "kvhost/detail/component_checks.hpp"
#include "plugin/load_error.hpp"

namespace kvhost::host {
namespace {

using detail::to_view;

Status bug(std::string text) { return load_error(LoadCause::kContradiction, std::move(text)); }

Status check_texts(std::initializer_list<kvh_bytes> texts, const std::string& owner) {
  for (const kvh_bytes& text : texts) {
    if (text.size != 0 && text.data == nullptr)
      return bug(owner + " has a string with a length but a null pointer");
  }
  return {};
}

Status check_plugin(const kvh_plugin& plugin, const PluginManifest& manifest) {
  if (!KVH_COVERS(&plugin, kvh_plugin, component_stride)) {
    return bug("its descriptor has " + std::to_string(plugin.size) +
               " bytes, fewer than ABI version 1 requires");
  }
  // The manifest may have been written by hand; the table is what the code was built with.
  PluginManifest built = manifest;
  built.abi_major = plugin.abi_major;
  built.abi_minor_required = plugin.abi_minor_required;
  KVHOST_TRY(check_plugin_abi(built));
  KVHOST_TRY(check_texts({plugin.id, plugin.version}, "its table"));
  if (to_view(plugin.id) != manifest.id || to_view(plugin.version) != manifest.version) {
    return bug("its manifest says " + manifest.name_and_version() + ", but its descriptor says " +
               std::string(to_view(plugin.id)) + " " + std::string(to_view(plugin.version)));
  }
  if (plugin.component_count != 0 &&
      (plugin.components == nullptr ||
       plugin.component_stride < offsetof(kvh_component, destroy) + sizeof(void*) ||
       plugin.component_count > 1000)) {
    return bug("its list of components cannot be read");
  }
  return {};
}

// Slots that a kind cannot do without.
Status check_table(const LoadedComponent& component) {
  const auto missing = [&](const char* slot) {
    return load_error(
        LoadCause::kMissingSlot,
        "its " + component.kind + " component does not implement the required function " + slot);
  };
  if (component.table == nullptr)
    return bug("component " + component.name + " has no function table");
  if (component.kind == KVH_KIND_COMPACTION) {
    const auto* table = static_cast<const kvh_compaction*>(component.table);
    if (!KVH_HAS(table, kvh_compaction, plan)) return missing("plan");
  } else if (component.kind == KVH_KIND_TRANSPORT) {
    const auto* table = static_cast<const kvh_transport*>(component.table);
    if (!KVH_HAS(table, kvh_transport, addresses)) return missing("addresses");
  } else if (component.kind == KVH_KIND_AUTHENTICATOR) {
    const auto* table = static_cast<const kvh_authenticator*>(component.table);
    if (!KVH_HAS(table, kvh_authenticator, authenticate)) return missing("authenticate");
  } else if (component.kind == KVH_KIND_FILTER) {
    const auto* table = static_cast<const kvh_filter*>(component.table);
    if (!KVH_HAS(table, kvh_filter, check_write)) return missing("check_write");
  } else if (component.kind == KVH_KIND_KEYS) {
    const auto* table = static_cast<const kvh_keys*>(component.table);
    if (!KVH_HAS(table, kvh_keys, load)) return missing("load");
  } else if (component.kind == KVH_KIND_EXPORTER) {
    const auto* table = static_cast<const kvh_exporter*>(component.table);
    if (!KVH_HAS(table, kvh_exporter, attach)) return missing("attach");
  } else if (component.kind == KVH_KIND_REPLICATION) {
    const auto* table = static_cast<const kvh_replication*>(component.table);
    if (!KVH_HAS(table, kvh_replication, traits)) return missing("traits");
    if (!KVH_HAS(table, kvh_replication, attach)) return missing("attach");
    if (!KVH_HAS(table, kvh_replication, propose)) return missing("propose");
    if (!KVH_HAS(table, kvh_replication, read_barrier)) return missing("read_barrier");
  } else if (component.kind == KVH_KIND_SERVICE) {
    const auto* table = static_cast<const kvh_service*>(component.table);
    if (!KVH_COVERS(table, kvh_service, run)) return missing("run");
    if (table->command_count != 0 && table->run == nullptr) return missing("run");
  }
  return {};
}

Result<Schema> read_options(const kvh_option* options, uint64_t count, uint64_t stride,
                            const std::string& owner) {
  auto schema = read_schema(options, count, stride, owner);
  if (schema) return schema;
  // What to do comes from the catalogue.
  return load_error(LoadCause::kBadOptions, std::string(schema.error().cause()));
}

Status read_commands(LoadedComponent& service) {
  const auto& table = *static_cast<const kvh_service*>(service.table);
  if (table.command_count != 0 && (table.commands == nullptr || table.command_count > 1000 ||
                                   table.command_stride < sizeof(kvh_service_command))) {
    return bug("the commands of " + service.name + " cannot be read");
  }
  for (uint64_t i = 0; i < table.command_count; ++i) {
    const kvh_service_command row = detail::strided(table.commands, table.command_stride, i);
    KVHOST_TRY(check_texts({row.name, row.help}, "a command of " + service.name));
    const std::string name(to_view(row.name));
    if (!detail::is_short_name(name) ||
        std::ranges::count(service.commands, name, &ServiceCommandSchema::name) != 0) {
      return bug("the command name \"" + name + "\" is invalid or declared twice");
    }
    KVHOST_TRY_ASSIGN(Schema arguments, read_options(row.arguments, row.argument_count,
                                                     row.argument_stride, "command " + name));
    service.commands.push_back({name, std::string(to_view(row.help)), std::move(arguments)});
  }
  return {};
}

}  // namespace

std::string LoadedComponent::describe() const {
  return name + " (" + plugin_id + " " + plugin_version + ", " + file + ")";
}

Result<LoadedComponent> read_component(const kvh_plugin& plugin, const PluginManifest& manifest,
                                       const std::string& file, const ManifestComponent& wanted) {
  KVHOST_TRY(check_plugin(plugin, manifest));
  for (uint64_t i = 0; i < plugin.component_count; ++i) {
    // Where it lies: the component keeps it.
    const auto& row = *detail::strided_at(plugin.components, plugin.component_stride, i);
    if (!KVH_COVERS(&row, kvh_component, destroy) || row.create == nullptr ||
        row.destroy == nullptr) {
      return bug("component " + std::to_string(i) + " does not implement create or destroy");
    }
    KVHOST_TRY(check_texts({row.kind, row.name, row.doc}, "component " + std::to_string(i)));
    if (to_view(row.kind) != wanted.kind || to_view(row.name) != wanted.name) continue;
    LoadedComponent component;
    component.plugin_id = manifest.id;
    component.plugin_version = manifest.version;
    component.file = file;
    component.kind = wanted.kind;
    component.name = wanted.name;
    component.doc = to_view(row.doc);
    component.table = row.table;
    component.descriptor = &row;
    component.manifest = manifest;
    KVHOST_TRY_ASSIGN(component.options, read_options(row.options, row.option_count,
                                                      row.option_stride, component.name));
    KVHOST_TRY(check_table(component));
    if (component.kind == KVH_KIND_SERVICE) KVHOST_TRY(read_commands(component));
    return component;
  }
  return bug("its manifest declares " + wanted.kind + " " + wanted.name +
             ", but its descriptor does not");
}

}  // namespace kvhost::host
