#include "kvhost/health/health_report.hpp"

#include <array>
#include <boost/json.hpp>
#include <random>
#include <stdexcept>

namespace kvhost::host {
namespace {

namespace json = boost::json;

// In the order of their bits in "flags".
constexpr std::array kReportFlags = {
    &HealthReport::hangs,           &HealthReport::leads,        &HealthReport::is_withdrawn,
    &HealthReport::may_be_lossy,    &HealthReport::is_comparing, &HealthReport::wants_comparison,
    &HealthReport::wants_repetition};

// The readers throw if a value is missing or has another type.
uint64_t number_in(const json::value& value) { return value.to_number<uint64_t>(); }
std::string string_in(const json::value& value) { return std::string(value.as_string()); }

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
    report.rejoin = {rejoin->at(0).as_bool(), rejoin->at(1).as_bool(), string_in(rejoin->at(2)),
                     string_in(rejoin->at(3)), number_in(rejoin->at(4))};
  }
  for (const json::value& answer : fields.at("answers").as_array()) {
    report.answers.push_back({number_in(answer.at(0)), answer.at(1).as_bool(),
                              answer.at(2).as_bool(), string_in(answer.at(3))});
  }
  const json::value& compared = fields.at("compared");
  report.compared = {number_in(compared.at(0)), number_in(compared.at(1))};
  report.comparison_ms = number_in(compared.at(2));
  return report;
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
  if (pulse) {
    json::array runs;
    for (const PulseRun& run : pulse->runs) runs.emplace_back(json::array{run.id, run.first});
    fields["pulse"] = json::array{pulse->directory, pulse->joined_at, pulse->count, runs};
  }
  if (rejoin) {
    fields["rejoin"] = json::array{rejoin->has_moved_files, rejoin->is_learner, rejoin->address,
                                   rejoin->instance, rejoin->cluster};
  }
  json::array& list = fields["answers"].emplace_array();
  for (const RejoinAnswer& answer : answers) {
    list.emplace_back(
        json::array{answer.process, answer.is_agreed, answer.is_learner, answer.text});
  }
  return fields;
}

Result<HealthReport> HealthReport::from_json(const json::value& fields) {
  try {
    return report_in(fields.as_object());
  } catch (const std::exception&) {
    return Status(StatusCode::PROTOCOL_ERROR, "the report about its disk cannot be decoded");
  }
}

uint64_t random_health_id() {
  std::random_device device;
  return std::uniform_int_distribution<uint64_t>(1, (uint64_t{1} << 48) - 1)(device);
}

}  // namespace kvhost::host
