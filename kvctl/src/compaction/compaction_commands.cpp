// compaction compare: reads the options, and runs a trial for each policy in a child process.
#include <algorithm>
#include <bit>
#include <boost/algorithm/string/join.hpp>
#include <boost/algorithm/string/predicate.hpp>
#include <cstring>
#include <filesystem>
#include <fstream>

#include "backup/place.hpp"
#include "command_table.hpp"
#include "compaction/archived_workload.hpp"
#include "compaction/policy_arguments.hpp"
#include "encryption/offline_keys.hpp"
#include "kvhost/size_text.hpp"
#include "support/units.hpp"
#include "text.hpp"

namespace kvhost::kvctl {
namespace {

constexpr uint64_t kDefaultMemtables = 64;
// The default scale shrinks the writes to this size, as far as the memtable allows.
constexpr uint64_t kQuickBytes = uint64_t{256} << 20;
// In smaller files, the fixed parts would distort the figures.
constexpr uint64_t kLeastMemtableBytes = uint64_t{1} << 20;
// A fixed midnight, so that time windows begin at the same writes in every run.
constexpr uint64_t kStartMs = uint64_t{20'000} * 86'400'000;

Result<std::optional<uint64_t>> size_option(Invocation& call) {
  const auto text = call.option("size");
  if (!text) return std::optional<uint64_t>();
  const Result<int64_t> size = support::parse_size(*text);
  if (!size) return call.usage("--size: " + size.error().message());
  if (*size <= 0) return call.usage("--size: expected a positive size, such as 4GiB");
  return std::optional(static_cast<uint64_t>(*size));
}

Result<uint64_t> scale_option(Invocation& call, uint64_t memtable_bytes, uint64_t size) {
  const uint64_t most = std::max<uint64_t>(memtable_bytes / kLeastMemtableBytes, 1);
  KVHOST_TRY_ASSIGN(const auto given, call.integer_option("scale"));
  if (!given) return std::min(std::bit_ceil(size / kQuickBytes), std::bit_floor(most));
  if (*given >= 1 && static_cast<uint64_t>(*given) <= most) return static_cast<uint64_t>(*given);
  return call.usage("--scale: expected 1 to " + std::to_string(most) +
                    ", which leaves a memtable of at least 1 MiB");
}

Status choose_built_in_workload(Invocation& call, TrialSetting& setting, Comparison& comparison) {
  for (const std::string option : {"database", "shard", "incarnation"}) {
    if (call.has(option)) return call.usage("--" + option + " needs --backup");
  }
  const std::string name = call.option("workload").value_or("mix");
  if (std::ranges::count(kWorkloadNames, name) == 0) {
    const std::vector<std::string> names(kWorkloadNames.begin(), kWorkloadNames.end());
    return call.usage("--workload: expected one of " + boost::join(names, ", "));
  }
  KVHOST_TRY_ASSIGN(const auto given_size, size_option(call));
  KVHOST_TRY_ASSIGN(const auto seed, call.integer_option("seed"));
  KVHOST_TRY_ASSIGN(const auto given_duration, call.duration_option("duration"));
  const std::chrono::milliseconds duration = given_duration.value_or(std::chrono::days(1));
  if (duration < std::chrono::seconds(1) || duration > std::chrono::days(3650)) {
    return call.usage("--duration: expected 1s to 3650d");
  }
  const auto duration_ms = static_cast<uint64_t>(duration.count());
  const uint64_t size = given_size.value_or(kDefaultMemtables * setting.options.memtable_size);
  KVHOST_TRY_ASSIGN(setting.scale, scale_option(call, setting.options.memtable_size, size));
  setting.workload = built_in_workload(name, std::max<uint64_t>(size / setting.scale, 1), kStartMs,
                                       duration_ms, static_cast<uint64_t>(seed.value_or(1)));
  comparison.workload = "The workload " + name + ": " + rounded_size_text(size) + " of writes in " +
                        rounded_time_text(duration_ms) + ", with seed " +
                        std::to_string(seed.value_or(1)) + ".";
  return {};
}

Status choose_archived_workload(Invocation& call, Workspace& workspace, TrialSetting& setting,
                                Comparison& comparison) {
  for (const std::string option : {"workload", "seed", "duration", "scale"}) {
    if (call.has(option)) return call.usage("--" + option + " and --backup exclude each other");
  }
  KVHOST_TRY_ASSIGN(const auto size, size_option(call));
  KVHOST_TRY_ASSIGN(ArchivedWorkload archived,
                    archived_workload(call, workspace, call.option("backup").value_or(""),
                                      size.value_or(UINT64_MAX)));
  setting.workload = std::move(archived.workload);
  comparison.workload = std::move(archived.description);
  comparison.notes = std::move(archived.notes);
  if (!size) {
    comparison.way_to_more_writes =
        "Run `kvctl service backup copy-history` to include the latest writes, or wait for more.";
  }
  if (setting.options.history_retention.count() == 0) {
    comparison.notes.emplace_back(
        "The figures leave out the old values that [history] retention keeps. Pass the node's file "
        "with --config.");
  }
  return {};
}

class PolicyTrials {
 public:
  PolicyTrials(Workspace& workspace, const host::OfflinePolicies& plugins)
      : workspace_(workspace),
        plugins_(plugins),
        directory_(workspace.path() + "/data"),
        plugin_directory_(workspace.path() + "/plugins") {}

  // Finds an error in a name or an option before the long work begins.
  Status check(const ComparedPolicy& policy) {
    const auto only_start = [&](ChildState& state) -> Result<boost::json::value> {
      KVHOST_TRY(start(policy, state));
      return boost::json::value();
    };
    return workspace_.run("", 0, only_start).status();
  }

  Result<Measurement> measure(const ComparedPolicy& policy, const TrialSetting& setting,
                              const std::string& title) {
    const auto trial = [&](ChildState& state) -> Result<boost::json::value> {
      KVHOST_TRY(start(policy, state));
      const auto progress = [&](uint64_t bytes, uint64_t writes) {
        state.done = bytes;
        state.entries = writes;
      };
      KVHOST_TRY_ASSIGN(const Measurement measured,
                        run_trial(setting, started_, policy.choice.name, directory_, progress));
      return boost::json::value_from(measured);
    };
    const auto result = workspace_.run(title, setting.workload.bytes, trial);
    std::filesystem::remove_all(directory_);
    std::filesystem::remove_all(plugin_directory_);
    if (!result) return result.error();
    return boost::json::value_to<Measurement>(*result);
  }

 private:
  Status start(const ComparedPolicy& policy, ChildState& state) {
    state.is_starting_plugin = true;
    const auto started = plugins_.start(policy.choice, plugin_directory_);
    state.is_starting_plugin = false;
    if (started) started_ = *started;
    if (started || started.error().code() == StatusCode::CONFIG_ERROR) return started.status();
    return {StatusCode::PLUGIN_ERROR, "not started: " + started.error().message()};
  }

  Workspace& workspace_;
  const host::OfflinePolicies& plugins_;
  const std::string directory_;
  const std::string plugin_directory_;
  // Set only in a child, which ends without destroying it: a policy may hang in its destructor.
  std::shared_ptr<CompactionPolicy> started_;
};

bool is_fault_of_policy(const Status& failure) {
  return failure.code() == StatusCode::PLUGIN_ERROR || failure.code() == StatusCode::INTERNAL ||
         failure.code() == StatusCode::CONFIG_ERROR;
}

Result<Comparison> compare(Invocation& call) {
  KVHOST_TRY_ASSIGN(const auto plugins, host::OfflinePolicies::read(call.option("config")));
  Comparison comparison;
  KVHOST_TRY_ASSIGN(comparison.policies, policies_to_compare(call, plugins));
  TrialSetting setting{plugins.engine_options(), 1, {}};
  KVHOST_TRY(call.has("backup") ? add_configured_keys(call)
                                : choose_built_in_workload(call, setting, comparison));

  Workspace workspace(call, call.option("dir").value_or(large_temporary_folder(call.streams)));
  PolicyTrials trials(workspace, plugins);
  for (ComparedPolicy& policy : comparison.policies) {
    const Status started = trials.check(policy);
    if (started) continue;
    const bool is_mistyped = started.code() == StatusCode::CONFIG_ERROR && !call.arguments.empty();
    if (is_mistyped || !is_fault_of_policy(started)) return started;
    policy.failure = started.code() == StatusCode::CONFIG_ERROR ? "not run: " + started.message()
                                                                : started.message();
  }
  if (call.has("backup")) {
    KVHOST_TRY(choose_archived_workload(call, workspace, setting, comparison));
  }
  if (const Status found = plugins.check_configured_policy(); !found && call.has("config")) {
    call.streams.err << "kvctl: --config: " << found.message() << '\n';
  }
  comparison.scale = setting.scale;
  comparison.memtable_bytes = setting.options.memtable_size;
  if (setting.scale != 1) {
    comparison.notes.push_back("Scaled 1:" + std::to_string(setting.scale) +
                               ": the policies and the table see every byte as " +
                               std::to_string(setting.scale) + ". --scale 1 turns this off.");
  }
  KVHOST_TRY(workspace.check_space(setting.space_needed()));

  std::size_t number = 0;
  for (ComparedPolicy& policy : comparison.policies) {
    const std::string title = std::to_string(++number) + "/" +
                              std::to_string(comparison.policies.size()) + " " +
                              one_line(policy.label);
    if (!policy.failure.empty()) continue;
    if (!call.streams.err_is_terminal) call.streams.err << "kvctl: running " << title << '\n';
    const Result<Measurement> measured = trials.measure(policy, setting, title);
    if (!measured && !is_fault_of_policy(measured.error())) return measured.error();
    if (measured) policy.measured = *measured;
    policy.failure = measured.status().message();
  }
  return comparison;
}

// It finds a wrong path before the long work, and leaves no file behind.
Status check_plot_path(Invocation& call, const std::string& path) {
  namespace fs = std::filesystem;
  if (!boost::iends_with(path, ".svg")) return call.usage("--plot: expected a file named *.svg");
  std::error_code ignored;
  const bool existed = fs::exists(fs::symlink_status(path, ignored));
  if (!std::ofstream(path, std::ios::app)) {
    return {StatusCode::IO_ERROR, "cannot write " + path + ": " + std::strerror(errno)};
  }
  if (!existed) fs::remove(path, ignored);
  return {};
}

Status run_compare(Invocation& call) {
  const auto plot = call.option("plot");
  if (plot) KVHOST_TRY(check_plot_path(call, *plot));
  KVHOST_TRY_ASSIGN(const Comparison comparison,
                    backup::with_file_errors([&] { return compare(call); }));
  if (call.format == Format::kJson) {
    call.show(comparison_json(comparison));
  } else {
    call.streams.out << comparison_text(comparison);
  }
  if (plot && !(std::ofstream(*plot) << comparison_svg(comparison)).flush()) {
    const std::string cause = std::strerror(errno);
    std::error_code ignored;
    std::filesystem::remove(*plot, ignored);
    return {StatusCode::IO_ERROR, "cannot write " + *plot + ": " + cause};
  }
  const auto failed = std::ranges::count_if(
      comparison.policies, [](const ComparedPolicy& policy) { return !policy.measured; });
  if (failed == 0) return {};
  return Status(StatusCode::PLUGIN_ERROR,
                std::to_string(failed) + " of " +
                    count_text(comparison.policies.size(), "policy", "policies") +
                    " did not complete the workload")
      .with_reason(kPolicyFailed);
}

}  // namespace

std::vector<CommandSpec> compaction_commands() {
  return {
      {"node",
       "compaction compare",
       "[POLICY…]",
       "measure compaction policies on the same writes",
       0,
       SIZE_MAX,
       {{"workload", "NAME", "overwrites, appends, sessions, queue or mix (the default)"},
        {"size", "SIZE", "how much to write; the default is 64 memtables, or the whole history"},
        {"duration", "DURATION", "the simulated time that the writes take; the default is 1d"},
        {"seed", "N", "the seed of the workload; the default is 1"},
        {"scale", "N", "let each byte stand for N; by default, about 256 MiB are really written"},
        {"config", "FILE",
         "take the engine's options, the plugin path and the keys for --backup from a node's file"},
        {"backup", "BACKUP", "replay the history in the backup service's directory or remote"},
        {"shard", "SHARD", "the shard to replay, if BACKUP holds several"},
        {"database", "ID", "the database to replay, if BACKUP holds several"},
        {"incarnation", "ID", "the incarnation to replay; the default has the newest write"},
        {"dir", "DIR", "where to put the temporary files; the default is $TMPDIR or /var/tmp"},
        {"plot", "FILE", "draw the space and the writes over time into this SVG file"}},
       &run_compare,
       "A POLICY is a name or a plugin file, and may have options, as in 'tiered { fanout = 8 }'. "
       "FILE.so:NAME chooses one policy of a file. Without arguments, it compares all installed "
       "policies. It fails if a policy crashes, hangs or is quarantined, after it has run the "
       "others."},
  };
}

}  // namespace kvhost::kvctl
