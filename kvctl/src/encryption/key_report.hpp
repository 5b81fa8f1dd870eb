// Works out who needs which encryption key, from the answers of the members and the backups.
//
// Threads:   one.
#pragma once

#include <map>
#include <string>
#include <vector>

#include "cluster/cluster_view.hpp"

namespace kvhost::kvctl {

// The keys of the backups in one directory or remote.
struct PlaceKeys {
  std::map<std::string, std::vector<std::string>> backups;  // by name
  std::vector<std::string> history;                         // of its history files, if known
};

struct BackupKeys {
  std::map<std::string, PlaceKeys> places;
  std::vector<std::string> problems;  // why some backups are missing from `places`
};

struct KeyNeeds {
  bool is_current = false;           // a member prefers it for new data
  std::vector<std::string> members;  // that need it
  std::vector<std::string> waiting;  // the members that prefer it, but write with another
  std::map<std::string, std::vector<std::string>> backups;  // their names, by place
  std::vector<std::string> histories;  // the places whose history files have it
};

struct KeyReport {
  std::map<std::string, KeyNeeds> keys;  // by id, or support::kPlaintextName
  // Why there may be members that need more keys. While there is a reason, no key is known to be
  // unused.
  std::vector<std::string> doubts;
};

KeyReport report_keys(const std::vector<Member>& members, const BackupKeys& backups);

}  // namespace kvhost::kvctl
