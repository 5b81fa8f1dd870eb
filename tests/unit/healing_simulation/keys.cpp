#include "unit/healing_simulation/keys.hpp"

#include <vector>

#include "replica/feature_level.hpp"
#include "unit/healing_simulation/strategy.hpp"

namespace kvhost::simulation {

void Keys::step() {
  const std::vector<engine::KeyId>& configured = own_.machine.keys;
  if (configured.empty()) return;
  members_.configure(configured.front(), {configured.begin(), configured.end()});
  std::vector<std::string> others;
  for (const lf::Member& member : own_.replica().others()) others.push_back(member.id);
  members_.set_others(others);
  const bool is_empty = own_.state().applied.index == 0;
  engine::KeyId& write_key = own_.disk.write_key;
  if (write_key != configured.front() && (is_empty || members_.disagreement().empty())) {
    if (!is_empty) own_.world.record.count("a member changes its key");
    write_key = configured.front();
  }
  members_.set_stored({write_key, {}});
}

boost::json::value Keys::with_keys(boost::json::value report) const {
  members_.add_to_report(report.as_object());
  return report;
}

Status Keys::take_report(const std::string& id, const boost::json::value& report) {
  Status taken = members_.take_report(id, host::kEncryptionLevel, report);
  if (!taken) own_.world.record.count("a peer is rejected for its key");
  return taken;
}

}  // namespace kvhost::simulation
