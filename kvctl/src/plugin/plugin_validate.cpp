// plugin validate: every check that fits, each in a process of its own.
#include <cstdio>
#include <filesystem>
#include <fstream>

#include "kvhost/host/option_file.hpp"
#include "kvhost/host/plugin_file.hpp"
#include "kvhost/net/net_service.hpp"
#include "kvhost/size_text.hpp"
#include "kvhost/testing/temporary_folder.hpp"
#include "plugin/commands.hpp"
#include "plugin/isolated_check.hpp"
#include "text.hpp"

namespace kvhost::kvctl {

namespace fs = std::filesystem;
namespace json = boost::json;

namespace {

// The check that runs no code: who links to the plugin sees one name, and what it needs is here.
CheckResult check_file(const host::PluginFile& file, const std::string& component) {
  CheckResult result;
  result.component = component;
  result.check = "file";
  result.promise =
      "the file exports one symbol, needs only installed libraries, and matches this plugin ABI";
  const auto is_entry = [](const std::string& name) { return name == KVH_ENTRY_SYMBOL; };
  const auto other = std::ranges::find_if_not(file.exports, is_entry);
  if (std::ranges::none_of(file.exports, is_entry)) {
    result.failures.emplace_back("the file does not export " KVH_ENTRY_SYMBOL
                                 "; define it with KVHOST_PLUGIN");
  } else if (other != file.exports.end()) {
    result.failures.push_back("the file exports " +
                              count_text(file.exports.size() - 1, "other symbol") + ", such as " +
                              other->substr(0, 60) +
                              "; expected only " KVH_ENTRY_SYMBOL
                              ": use kvhost_add_plugin(), or link with "
                              "-Wl,--version-script=PREFIX/share/kvhost/plugin.version");
  }
  for (const Status& status :
       {host::check_needed_libraries(file), host::check_plugin_abi(file.manifest)}) {
    if (!status.is_ok()) result.failures.push_back(status.message());
  }
  return result;
}

std::string_view verdict(const CheckResult& result) {
  if (!result.failures.empty()) return "FAILED";
  return result.skipped.empty() ? "passed" : "skipped";
}

void tell(const CheckResult& result, Invocation& call) {
  if (call.format != Format::kText) return;
  std::string line = std::string(verdict(result)) + "  " + result.component + "/" + result.check +
                     ": " + result.promise;
  if (!result.note.empty()) line += " (" + result.note + ")";
  if (!result.skipped.empty()) line += " (" + result.skipped + ")";
  for (const auto& failure : result.failures) line += "\n        " + failure;
  call.streams.out << line << '\n' << std::flush;
}

json::array as_json(const std::vector<CheckResult>& results) {
  json::array list;
  for (const auto& result : results) {
    json::array failures;
    for (const auto& failure : result.failures) failures.emplace_back(failure);
    list.push_back(json::object{{"component", result.component},
                                {"check", result.check},
                                {"result", verdict(result)},
                                {"failures", std::move(failures)},
                                {"note", result.note.empty() ? result.skipped : result.note}});
  }
  return list;
}

bool is_wanted(Invocation& call, const char* option, std::string_view name) {
  return !call.has(option) || *call.option(option) == name;
}

}  // namespace

Status run_plugin_validate(Invocation& call) {
  const std::string& path = call.arguments[0];
  KVHOST_TRY_ASSIGN(const auto seed, call.integer_option("seed"));
  const auto file = host::read_plugin_file(path);
  if (!file) return file.error().with_context(path);
  conformance::Subject subject;
  std::error_code failure;
  subject.file = fs::absolute(path, failure).string();
  subject.id = file->manifest.id;
  subject.version = file->manifest.version;
  subject.seed = static_cast<uint64_t>(seed.value_or(1));
  subject.make_net = [&subject](const kvh_host* host) {
    const auto service = std::make_shared<net::NetService>(uint64_t{256} << 20);
    return std::shared_ptr<const kvh_net>(service, service->table_for(subject.name, Context(host)));
  };
  if (call.has("options")) {
    KVHOST_TRY_ASSIGN(subject.options, host::read_option_file(*call.option("options")));
  }
  if (const auto samples = call.option("samples")) {
    KVHOST_TRY_ASSIGN(const host::OptionTexts texts, host::read_option_file(*samples));
    auto parsed = conformance::parse_samples(texts);
    if (!parsed) return parsed.error().with_context(*samples);
    subject.samples = std::move(*parsed);
  }
  const testing::TemporaryFolder scratch;
  subject.scratch_directory = scratch.path();
  std::vector<CheckResult> results;
  const auto add = [&](CheckResult result) {
    tell(result, call);
    results.push_back(std::move(result));
  };
  for (const auto& component : file->manifest.components) {
    if (!is_wanted(call, "component", component.name)) continue;
    subject.kind = component.kind;
    subject.name = component.name;
    if (is_wanted(call, "check", "file")) add(check_file(*file, component.name));
    for (const auto& check : conformance::all_checks()) {
      if (!check.kind.empty() && check.kind != component.kind) continue;
      if (is_wanted(call, "check", check.name)) add(run_isolated(check, subject));
    }
  }
  if (results.empty()) return call.usage("no check or component has that name");
  std::size_t failed = 0;
  std::size_t skipped = 0;
  for (const auto& result : results) {
    failed += result.failures.empty() ? 0 : 1;
    skipped += result.failures.empty() && !result.skipped.empty() ? 1 : 0;
  }
  if (call.has("junit")) {
    std::ofstream out(*call.option("junit"), std::ios::binary);
    out << junit_text(subject.id, results);
    out.close();
    if (!out) return {StatusCode::IO_ERROR, *call.option("junit") + ": cannot be written"};
  }
  std::string verdict_text = std::to_string(results.size() - failed - skipped) + " of " +
                             count_text(results.size(), "check") + " passed";
  if (skipped != 0) verdict_text += ", " + std::to_string(skipped) + " skipped";
  verdict_text += ", seed " + std::to_string(subject.seed);
  call.print(verdict_text, {{"seed", subject.seed}, {"checks", as_json(results)}});
  if (failed == 0) return {};
  return {StatusCode::PLUGIN_ERROR, path + " (" + file->manifest.name_and_version() +
                                        "): " + count_text(failed, "check") +
                                        " failed. Rerun a check with --seed " +
                                        std::to_string(subject.seed) + " --check NAME"};
}

}  // namespace kvhost::kvctl
