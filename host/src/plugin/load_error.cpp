#include "plugin/load_error.hpp"

#include <algorithm>

namespace kvhost::host {

const std::vector<LoadErrorInfo>& load_errors() {
  using enum StatusCode;
  static const std::vector<LoadErrorInfo> all = {
      {LoadCause::kUnknownName, "plugin-unknown", CONFIG_ERROR,
       "No plugin file provides a component of that name and kind.",
       "Install the plugin in one of the searched directories, or add its directory to [node] "
       "plugin_path, which a running node reads on SIGHUP"},
      {LoadCause::kWrongKind, "plugin-wrong-kind", CONFIG_ERROR,
       "The name belongs to a component of a different kind.",
       "Name a component of the kind that this section requires"},
      {LoadCause::kAmbiguous, "plugin-ambiguous", CONFIG_ERROR,
       "Two plugin files provide a component of that name.",
       "Remove one file, remove its directory from [node] plugin_path, or qualify the name with "
       "the plugin's id"},
      {LoadCause::kUnreadable, "plugin-unreadable", IO_ERROR, "The file cannot be read.",
       "Check that the file exists and that this user can read it"},
      {LoadCause::kNotElf, "plugin-not-elf", PLUGIN_INCOMPATIBLE,
       "The file is not an ELF shared library.", "Use the .so file produced by the plugin's build"},
      {LoadCause::kOtherMachine, "plugin-other-machine", PLUGIN_INCOMPATIBLE,
       "The file was built for a different architecture.",
       "Use a build of the plugin for this machine"},
      {LoadCause::kDamaged, "plugin-damaged", PLUGIN_INCOMPATIBLE,
       "The file is truncated or corrupt.", "Reinstall the plugin"},
      {LoadCause::kNoSections, "plugin-no-sections", PLUGIN_INCOMPATIBLE,
       "The file's section headers were removed.",
       "Do not run sstrip or a packer on plugins; strip is fine"},
      {LoadCause::kNoManifest, "plugin-no-manifest", NOT_SUPPORTED,
       "The file is a shared library but not a kvhost plugin: it has no manifest.",
       "Declare the plugin with KVHOST_PLUGIN, and check that objcopy did not remove its manifest "
       "section"},
      {LoadCause::kBadManifest, "plugin-bad-manifest", PLUGIN_INCOMPATIBLE,
       "The manifest cannot be read.",
       "Generate the manifest with KVHOST_PLUGIN, or write it as described in kvhost/abi/plugin.h"},
      {LoadCause::kOtherAbi, "plugin-other-abi", PLUGIN_INCOMPATIBLE,
       "The plugin was built for another major version of the plugin ABI.",
       "Use a build of the plugin for the ABI of this host"},
      {LoadCause::kNewerAbi, "plugin-newer-abi", PLUGIN_INCOMPATIBLE,
       "The plugin needs a newer minor version of the plugin ABI.",
       "Use a newer kvhost, or an older plugin"},
      {LoadCause::kUntrustedFile, "plugin-untrusted", FORBIDDEN,
       "The file can be modified by someone other than root and the current user.",
       "A plugin runs with the full privileges of this process: fix the owner and mode of the file "
       "and its directory"},
      {LoadCause::kMissingLibrary, "plugin-missing-library", PLUGIN_INCOMPATIBLE,
       "A library that the plugin needs is not installed.",
       "Install the library, or link it into the plugin"},
      {LoadCause::kLinkFailed, "plugin-link-failed", PLUGIN_INCOMPATIBLE,
       "The dynamic loader cannot load the file.",
       "Build the plugin with kvhost_add_plugin(), which resolves every symbol at link time"},
      {LoadCause::kNoTable, "plugin-no-table", PLUGIN_INCOMPATIBLE,
       "The entry function returned NULL.", "This is a bug in the plugin; report it to the author"},
      {LoadCause::kContradiction, "plugin-contradiction", PLUGIN_ERROR,
       "The plugin's descriptor (kvh_plugin) does not match its manifest, or cannot be read.",
       "This is a bug in the plugin; report it to the author"},
      {LoadCause::kMissingSlot, "plugin-missing-slot", PLUGIN_ERROR,
       "A function that this kind of component requires is missing.",
       "This is a bug in the plugin; report it to the author"},
      {LoadCause::kBadOptions, "plugin-bad-options", PLUGIN_ERROR,
       "An option's declaration is invalid.",
       "This is a bug in the plugin; report it to the author"},
  };
  return all;
}

const LoadErrorInfo& load_error_info(LoadCause cause) {
  const auto& all = load_errors();
  return *std::find_if(all.begin(), all.end(),
                       [&](const LoadErrorInfo& info) { return info.cause == cause; });
}

Status load_error(LoadCause cause, std::string what, std::string next) {
  const LoadErrorInfo& info = load_error_info(cause);
  if (next.empty()) next = info.next;
  return {info.status, std::move(what) + ". " + next + " [" + std::string(info.code) + "]"};
}

std::string load_errors_page() {
  std::string page =
      "# Why a plugin is not loaded\n\n"
      "Generated from host/src/plugin/load_error.cpp; a test fails when it is out of date.\n\n"
      "Each message names the file and, if known, the plugin's id and version. It then says what "
      "the plugin needs, what the host provides and what to do, and ends with the code in "
      "brackets. If no plugin provides a name, the message lists every directory searched. `kvhost "
      "--list-plugins` and `kvctl plugin list --all` show the state of every plugin file, and "
      "`kvctl plugin inspect FILE` shows one. A node whose configuration names a plugin that "
      "cannot be loaded exits with code 78.\n\n"
      "| code | meaning | what to do |\n"
      "|---|---|---|\n";
  for (const auto& info : load_errors()) {
    page += "| `" + std::string(info.code) + "` | " + std::string(info.meaning) + " | " +
            std::string(info.next) + ". |\n";
  }
  return page;
}

}  // namespace kvhost::host
