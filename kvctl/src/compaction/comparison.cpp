#include "compaction/comparison.hpp"

#include <algorithm>
#include <array>
#include <boost/algorithm/string/join.hpp>
#include <filesystem>
#include <iomanip>
#include <sstream>

#include "kvhost/size_text.hpp"
#include "text.hpp"

namespace kvhost::kvctl {
namespace {

// With fewer flushes, some policies do not merge at all.
constexpr uint64_t kLeastFlushes = 8;

std::string decimal_text(double number, int decimals) {
  std::ostringstream text;
  text << std::fixed << std::setprecision(decimals) << number;
  return text.str();
}

struct Column {
  const char* heading;
  const char* field;
  const char* merit;
  double (*value)(const Measurement&);
  std::string (*text)(const Measurement&);
};

constexpr std::array<Column, 5> kColumns{{
    {"WRITTEN/BYTE", "write_amplification", "the fewest writes",
     [](const Measurement& m) { return m.write_amplification; },
     [](const Measurement& m) { return decimal_text(m.write_amplification, 2); }},
    {"PEAK SPACE", "peak_bytes", "the lowest peak",
     [](const Measurement& m) { return static_cast<double>(m.peak_bytes); },
     [](const Measurement& m) { return rounded_size_text(m.peak_bytes); }},
    {"FINAL SPACE", "final_bytes", "the least final space",
     [](const Measurement& m) { return static_cast<double>(m.final_bytes); },
     [](const Measurement& m) { return rounded_size_text(m.final_bytes); }},
    {"RUNS", "mean_runs", "the fewest runs", [](const Measurement& m) { return m.mean_runs; },
     [](const Measurement& m) { return decimal_text(m.mean_runs, 1); }},
    {"EXPIRED FOR", "expiry_lag_ms", "the quickest removal of expired data",
     [](const Measurement& m) { return static_cast<double>(m.expiry_lag_ms); },
     [](const Measurement& m) {
       if (m.expiry_lag_ms == 0) return std::string("-");
       return (m.expiry_lag_is_lower_bound ? ">" : "") + rounded_time_text(m.expiry_lag_ms);
     }},
}};

std::optional<uint64_t> flushes_of(const Comparison& comparison) {
  for (const ComparedPolicy& policy : comparison.policies) {
    if (policy.measured) return policy.measured->flushes;
  }
  return std::nullopt;
}

bool has_enough_writes(const Comparison& comparison) {
  return flushes_of(comparison).value_or(kLeastFlushes) >= kLeastFlushes;
}

// Figures within 1 % are equal, and a column in which all are equal has no best.
bool is_best(const Comparison& comparison, const ComparedPolicy& policy, const Column& column) {
  if (!policy.measured || !policy.measured->is_ranked) return false;
  const bool is_lag = &column == &kColumns.back();
  if (!has_enough_writes(comparison) || (is_lag && policy.measured->expiry_lag_is_lower_bound)) {
    return false;
  }
  const double own = column.value(*policy.measured);
  bool beats_another = false;
  for (const ComparedPolicy& other : comparison.policies) {
    if (!other.measured || !other.measured->is_ranked) continue;
    if (own > 1.01 * column.value(*other.measured)) return false;
    beats_another |= column.value(*other.measured) > 1.01 * own;
  }
  return beats_another;
}

std::string use_command(const host::PolicyChoice& choice) {
  return "kvctl compaction use " + shell_word(choice.name) +
         (choice.options.empty() ? "" : " --options " + shell_word(choice.options));
}

std::string table_text(const Comparison& comparison) {
  std::vector<std::vector<std::string>> rows{{"POLICY"}};
  for (const Column& column : kColumns) rows[0].emplace_back(column.heading);
  for (const ComparedPolicy& policy : comparison.policies) {
    std::vector<std::string>& row = rows.emplace_back(1, one_line(policy.label));
    if (!policy.measured) {
      row.push_back(policy.failure.substr(0, policy.failure.find(':')));
      continue;
    }
    for (const Column& column : kColumns) {
      row.push_back(column.text(*policy.measured) +
                    (is_best(comparison, policy, column) ? " *" : ""));
    }
  }
  return table(rows);
}

std::string advice_text(const Comparison& comparison) {
  if (!has_enough_writes(comparison)) {
    return "There are too few writes to judge: they filled " +
           count_text(flushes_of(comparison).value_or(0), "memtable") + " of " +
           rounded_size_text(comparison.memtable_bytes) + ", and a comparison needs " +
           std::to_string(kLeastFlushes) + ".\n" + comparison.way_to_more_writes + '\n';
  }
  std::string best;
  std::string all;
  for (const ComparedPolicy& policy : comparison.policies) {
    if (!policy.measured || !policy.measured->is_ranked) continue;
    std::string command;
    if (!policy.choice.file.empty()) {
      const std::string folder =
          std::filesystem::absolute(policy.choice.file).lexically_normal().parent_path();
      command = "  # First add " + one_line(folder) +
                " to [node] plugin_path, and send the node SIGHUP.\n";
    }
    command += "  " + use_command(policy.choice);
    std::vector<std::string> merits;
    for (const Column& column : kColumns) {
      if (is_best(comparison, policy, column)) merits.emplace_back(column.merit);
    }
    if (!merits.empty()) best += "For " + boost::join(merits, ", ") + ":\n" + command + '\n';
    all += command + '\n';
  }
  if (all.empty()) return {};
  return (best.empty() ? "To switch a node:\n" + all : "* marks the best of a column.\n" + best) +
         "Merges took no time here. On a node, they can fall behind and stall writes.\n";
}

}  // namespace

std::string rounded_time_text(uint64_t ms) {
  const double seconds = static_cast<double>(ms) / 1000;
  if (seconds < 120) return decimal_text(seconds, seconds < 10 ? 1 : 0) + " s";
  if (seconds < 7200) return decimal_text(seconds / 60, 0) + " min";
  if (seconds < 2 * 86400) return decimal_text(seconds / 3600, 1) + " h";
  return decimal_text(seconds / 86400, 1) + " d";
}

std::string comparison_text(const Comparison& comparison) {
  std::string text = one_line(comparison.workload) + '\n';
  for (const std::string& note : comparison.notes) text += one_line(note) + '\n';
  text += '\n' + table_text(comparison) + '\n';
  for (const ComparedPolicy& policy : comparison.policies) {
    for (const std::string& line :
         policy.measured ? policy.measured->warnings : std::vector{policy.failure}) {
      text += one_line(policy.label + ": " + line) + '\n';
    }
  }
  return text + advice_text(comparison);
}

boost::json::object comparison_json(const Comparison& comparison) {
  const auto readable = [](const std::string& text) { return one_line(text); };
  boost::json::array policies;
  for (const ComparedPolicy& policy : comparison.policies) {
    boost::json::object row{{"policy", readable(policy.label)}};
    if (policy.measured) {
      Measurement measured = *policy.measured;
      std::ranges::transform(measured.warnings, measured.warnings.begin(), readable);
      row["use"] = use_command(policy.choice);
      boost::json::array& best = row["best"].emplace_array();
      for (const Column& column : kColumns) {
        if (is_best(comparison, policy, column)) best.emplace_back(column.field);
      }
      const boost::json::value figures = boost::json::value_from(measured);
      row.insert(figures.as_object().begin(), figures.as_object().end());
    } else {
      row["failure"] = readable(policy.failure);
    }
    policies.emplace_back(std::move(row));
  }
  boost::json::array notes;
  for (const std::string& note : comparison.notes) notes.emplace_back(readable(note));
  return {{"workload", readable(comparison.workload)},
          {"notes", std::move(notes)},
          {"scale", comparison.scale},
          {"has_enough_writes", has_enough_writes(comparison)},
          {"policies", std::move(policies)}};
}

}  // namespace kvhost::kvctl
