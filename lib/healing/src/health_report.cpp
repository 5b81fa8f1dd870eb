#include "kvhost/healing/health_report.hpp"

#include <array>
#include <boost/crc.hpp>
#include <boost/json.hpp>
#include <random>
#include <stdexcept>

namespace kvhost::host {
namespace {

namespace json = boost::json;

// In the order of their bits in "flags".
constexpr std::array kReportFlags = {&HealthReport::hangs,
                                     &HealthReport::leads,
                                     &HealthReport::is_withdrawn,
                                     &HealthReport::may_be_lossy,
                                     &HealthReport::is_comparing,
                                     &HealthReport::wants_comparison,
                                     &HealthReport::wants_repetition,
                                     &HealthReport::has_stopped,
                                     &HealthReport::is_corrupt,
                                     &HealthReport::claims_turn,
                                     &HealthReport::is_copying,
                                     &HealthReport::differs,
                                     &HealthReport::has_equal_quorum,
                                     &HealthReport::is_of_pair};
// The other fields of a member report take the rest of 1 KiB.
constexpr std::size_t kMostDiskBytes = 800;

// The readers throw if a value is missing or has another type.
uint64_t number_in(const json::value& value) { return value.to_number<uint64_t>(); }
std::string string_in(const json::value& value) { return std::string(value.as_string()); }

std::optional<uint64_t> number_at(const json::value& list, std::size_t place) {
  const json::value* const found = list.as_array().if_contains(place);
  return found == nullptr ? std::nullopt : std::optional(number_in(*found));
}

json::array mark_json(const PulseMark& mark) {
  json::array runs;
  for (const PulseRun& run : mark.runs) runs.emplace_back(json::array{run.id, run.first});
  return {mark.directory, mark.joined_at, mark.count, std::move(runs)};
}

PulseMark mark_in(const json::value& fields) {
  PulseMark mark{number_in(fields.at(0)), number_in(fields.at(1)), number_in(fields.at(2)), {}};
  for (const json::value& run : fields.at(3).as_array()) {
    mark.runs.push_back({number_in(run.at(0)), number_in(run.at(1))});
  }
  if (mark.runs.empty() || mark.runs.size() > kPulseRuns) throw std::length_error("runs");
  return mark;
}

HealthReport report_in(const json::object& fields) {
  HealthReport report;
  report.process = number_in(fields.at("process"));
  report.cluster = number_in(fields.at("cluster"));
  report.release = string_in(fields.at("release"));
  const uint64_t flags = number_in(fields.at("flags"));
  for (std::size_t bit = 0; bit < kReportFlags.size(); ++bit) {
    report.*kReportFlags[bit] = (flags >> bit & 1) != 0;
  }
  if (const json::value* const pulse = fields.if_contains("pulse")) report.pulse = mark_in(*pulse);
  for (const json::value& process : fields.at("refused").as_array()) {
    report.refused.push_back(number_in(process));
  }
  if (const json::value* const rejoin = fields.if_contains("rejoin")) {
    report.rejoin = {rejoin->at(0).as_bool(),  rejoin->at(1).as_bool(),  string_in(rejoin->at(2)),
                     string_in(rejoin->at(3)), number_in(rejoin->at(4)), number_at(*rejoin, 5)};
  }
  for (const json::value& answer : fields.at("answers").as_array()) {
    report.answers.push_back({number_in(answer.at(0)), answer.at(1).as_bool(),
                              answer.at(2).as_bool(), string_in(answer.at(3)),
                              number_at(answer, 4)});
  }
  if (const json::value* const place = fields.if_contains("place"))
    report.place = number_in(*place);
  if (const json::value* const bytes = fields.if_contains("bytes"))
    report.bytes = number_in(*bytes);
  if (const json::value* const seen = fields.if_contains("seen")) {
    for (const json::value& one : seen->as_array()) {
      report.evidence.push_back({number_in(one.at(0)), mark_in(one.at(1))});
    }
  }
  const json::value& compared = fields.at("compared");
  report.compared = {number_in(compared.at(0)), number_in(compared.at(1))};
  report.comparison_ms = number_in(compared.at(2));
  return report;
}

// A member that has got its answer or its evidence needs it no more, so the next one moves up.
void shorten(json::object& fields) {
  for (const std::size_t kept : {1, 0}) {
    for (const char* const name : {"refused", "seen", "answers"}) {
      if (json::serialize(fields).size() <= kMostDiskBytes) return;
      json::value* const list = fields.if_contains(name);
      if (list != nullptr && list->as_array().size() > kept) list->as_array().resize(kept);
    }
  }
}

}  // namespace

json::value HealthReport::to_json() const {
  uint64_t flags = 0;
  for (std::size_t bit = 0; bit < kReportFlags.size(); ++bit) {
    if (this->*kReportFlags[bit]) flags |= uint64_t{1} << bit;
  }
  json::object fields{{"process", process},
                      {"cluster", cluster},
                      {"release", release},
                      {"flags", flags},
                      {"refused", json::value_from(refused)},
                      {"compared", json::array{compared.index, compared.digest, comparison_ms}}};
  if (pulse) fields["pulse"] = mark_json(*pulse);
  if (place != 0) fields["place"] = place;
  if (bytes != 0) fields["bytes"] = bytes;
  if (!evidence.empty()) {
    json::array& seen = fields["seen"].emplace_array();
    for (const Evidence& one : evidence) {
      seen.emplace_back(json::array{one.process, mark_json(one.seen)});
    }
  }
  if (rejoin) {
    fields["rejoin"] =
        json::array{rejoin->has_moved_files, rejoin->is_learner, rejoin->address,
                    rejoin->instance,        rejoin->cluster,    rejoin->ticket.value_or(0)};
  }
  json::array& list = fields["answers"].emplace_array();
  for (const RejoinAnswer& answer : answers) {
    list.emplace_back(json::array{answer.process, answer.is_agreed, answer.is_learner, answer.text,
                                  answer.ticket.value_or(0)});
  }
  if (rejoin || !answers.empty() || !evidence.empty()) shorten(fields);
  return fields;
}

Result<HealthReport> HealthReport::from_json(const json::value& fields) {
  try {
    return report_in(fields.as_object());
  } catch (const std::exception&) {
    return Status(StatusCode::PROTOCOL_ERROR, "the report about its disk cannot be decoded");
  }
}

uint64_t health_hash(std::string_view text) {
  boost::crc_32_type crc;
  crc.process_bytes(text.data(), text.size());
  return uint64_t{1} << 32 | crc.checksum();
}

uint64_t random_health_id() {
  std::random_device device;
  return std::uniform_int_distribution<uint64_t>(1, (uint64_t{1} << 48) - 1)(device);
}

}  // namespace kvhost::host
