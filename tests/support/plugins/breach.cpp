// Offers the strategy in the file BREACH_OF under another name, and breaks the one rule of the
// strategy contract that BREACH names.
#include <dlfcn.h>

#include <cstdlib>
#include <string_view>
#include <vector>

#include "kvhost/abi/plugin.h"
#include "kvhost/abi/replication.h"

namespace {

decltype(kvh_component::create) original_create = nullptr;
const kvh_replication* original = nullptr;
const kvh_state_machine* host_machine = nullptr;

bool breaks(std::string_view rule) {
  const char* const named = std::getenv("BREACH");
  return named != nullptr && rule == named;
}

std::string_view text_of(kvh_bytes bytes) { return {bytes.data, bytes.size}; }

// Hides the TLS options from the strategy.
int32_t create(const kvh_host* host, const kvh_config* given, void** self,
               kvh_error* error) noexcept {
  static const auto get = given->get;
  kvh_config config = *given;
  config.get = [](void* values, kvh_bytes path, kvh_value* out) noexcept {
    const int32_t code = get(values, path, out);
    if (text_of(path).starts_with("tls_")) out->string = {};
    return code;
  };
  return original_create(host, &config, self, error);
}

int32_t apply(void* self, const kvh_position* first, const kvh_ordered_batch* batches,
              uint64_t count, uint64_t stride, kvh_results_sink sink, kvh_error* error) noexcept {
  const kvh_position constant{7, first->term, first->index};
  return host_machine->apply(self, &constant, batches, count, stride, sink, error);
}

int32_t attach(void* self, const kvh_state_machine* given, kvh_error* error) noexcept {
  static kvh_state_machine machine;
  host_machine = given;
  machine = *given;
  if (breaks("members")) machine.set_members = nullptr;
  if (breaks("reports")) machine.peer_report = nullptr;
  if (breaks("role")) machine.role_changed = [](void*, uint32_t, kvh_bytes) noexcept {};
  if (breaks("incarnation")) machine.apply = &apply;
  if (breaks("base")) machine.facts = nullptr;
  return original->attach(self, &machine, error);
}

uint64_t traits(void* self) noexcept {
  return (original->traits(self) | (breaks("elects") ? KVH_TRAIT_ELECTS : 0)) &
         ~uint64_t{breaks("peers-trait") ? KVH_TRAIT_PEERS : 0};
}

int32_t view(void* self, kvh_view_sink sink) noexcept {
  const auto change = [](void* ctx, const kvh_view* given) noexcept {
    kvh_view changed = *given;
    if (breaks("last-batch")) changed.last_batch_index = 0;
    if (breaks("view-peers")) changed.peer_count = 0;
    if (breaks("view-size")) changed.size = 8;
    const auto& outer = *static_cast<kvh_view_sink*>(ctx);
    outer.fn(outer.ctx, &changed);
  };
  return original->view(self, {change, &sink});
}

int32_t command(void* self, const kvh_call* call, kvh_bytes name, kvh_bytes arguments,
                kvh_bytes_sink sink, kvh_done done, kvh_error* error) noexcept {
  if (breaks(text_of(name))) return KVH_OK;
  return original->command(self, call, name, arguments, sink, done, error);
}

struct Wrapper {
  explicit Wrapper(const kvh_plugin& wrapped) : plugin(wrapped), component(*wrapped.components) {
    original = static_cast<const kvh_replication*>(component.table);
    table = *original;
    table.traits = &traits;
    table.attach = &attach;
    table.command = &command;
    table.view = breaks("view") ? nullptr : &view;
    // The contract lets a strategy with a view do without it.
    table.status = nullptr;
    if (breaks("replay")) table.replay_log = nullptr;
    options.assign(component.options, component.options + component.option_count);
    for (kvh_option& option : options) {
      if (breaks("option") && text_of(option.path) == "tls_key") option.type = KVH_OPTION_STRING;
    }
    original_create = component.create;
    if (breaks("tls")) component.create = &create;
    component.name = {"breach", 6};
    component.table = &table;
    component.options = options.data();
    plugin.id = {"test.breach", 11};
    plugin.version = {"1.0.0", 5};
    plugin.abi_minor_required = 3;
    plugin.components = &component;
    plugin.component_count = 1;
  }

  kvh_plugin plugin;
  kvh_component component;
  kvh_replication table{};
  std::vector<kvh_option> options;
};

__attribute__((section(KVH_MANIFEST_SECTION), used)) constexpr char kManifest[] =
    "kvhost-plugin 1\nid=test.breach\nversion=1.0.0\nabi=1.3\n"
    "component=kvhost.replication/1 breach\n";

}  // namespace

extern "C" const kvh_plugin* kvhost_plugin_v1(void) {
  const char* const file = std::getenv("BREACH_OF");
  void* const library = file == nullptr ? nullptr : ::dlopen(file, RTLD_NOW);
  if (library == nullptr) return nullptr;
  static const Wrapper wrapper(
      *reinterpret_cast<decltype(&kvhost_plugin_v1)>(::dlsym(library, KVH_ENTRY_SYMBOL))());
  return &wrapper.plugin;
}
