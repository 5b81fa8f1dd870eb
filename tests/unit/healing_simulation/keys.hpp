// The shipped MemberKeys of one process, with a model of the host's change of the write key.
#pragma once

#include <boost/json.hpp>
#include <string>

#include "replica/member_keys.hpp"

namespace kvhost::simulation {

class Strategy;

class Keys {
 public:
  explicit Keys(Strategy& own) : own_(own) {}

  // Reloads the machine's keys, and changes the write key if that is due.
  void step();
  boost::json::value with_keys(boost::json::value report) const;
  Status take_report(const std::string& id, const boost::json::value& report);

 private:
  Strategy& own_;
  host::MemberKeys members_;
};

}  // namespace kvhost::simulation
