#include "offline/verify_report.hpp"

#include <algorithm>

#include "text.hpp"

namespace kvhost::kvctl {

namespace json = boost::json;

Status add_report(engine::VerifyReport& all, const std::string& path,
                  const Result<engine::VerifyReport>& one) {
  if (one.status().code() == StatusCode::ENCRYPTION_KEY_MISSING) return one.error();
  if (!one) {
    all.damage.push_back({path, one.error().message()});
    return {};
  }
  all.manifest_records += one->manifest_records;
  all.tables += one->tables;
  all.table_bytes += one->table_bytes;
  all.records += one->records;
  all.range_tombstones += one->range_tombstones;
  all.last_sequence = std::max(all.last_sequence, one->last_sequence);
  all.damage.insert(all.damage.end(), one->damage.begin(), one->damage.end());
  all.notes.insert(all.notes.end(), one->notes.begin(), one->notes.end());
  return {};
}

Status show_report(Invocation& call, const engine::VerifyReport& report, const std::string& what) {
  json::object facts{{"whole", report.is_whole()},
                     {"manifest_records", report.manifest_records},
                     {"tables", report.tables},
                     {"table_bytes", report.table_bytes},
                     {"records", report.records},
                     {"range_tombstones", report.range_tombstones},
                     {"log_records", report.log_records},
                     {"torn_log_bytes", report.torn_log_bytes},
                     {"last_sequence", report.last_sequence}};
  if (call.format == Format::kJson) {
    json::array damage;
    for (const auto& one : report.damage) {
      damage.push_back(json::object{{"file", one.file}, {"problem", one.problem}});
    }
    facts["damage"] = std::move(damage);
    json::array notes;
    for (const auto& note : report.notes) notes.emplace_back(note);
    facts["notes"] = std::move(notes);
    call.streams.out << json::serialize(facts) << '\n';
  } else {
    call.streams.out << flat_text(facts);
    for (const auto& one : report.damage) {
      call.streams.out << "corrupt: " << one.file << "\n  " << one_line(one.problem) << '\n';
    }
    for (const auto& note : report.notes) call.streams.out << "note: " << one_line(note) << '\n';
  }
  if (report.is_whole()) return {};
  return {StatusCode::CORRUPTION,
          what + ": " + std::to_string(report.damage.size()) +
              (report.damage.size() == 1 ? " problem found" : " problems found")};
}

}  // namespace kvhost::kvctl
