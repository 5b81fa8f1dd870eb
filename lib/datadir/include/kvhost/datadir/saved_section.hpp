// DATA_DIR/SECTION: the [replication] section with which a member of a cluster last ran. It keeps a
// member in its cluster when it restarts between the edit of its file and the change of strategy.
//
// Threads:   the control thread.
// Lifetime:  SavedSection borrows the file system, the strategy and the state.
// Errors:    CONFIG_ERROR if the saved section is needed and cannot be used.
// Format:    docs/formats/strategy-change.md
#pragma once

#include <boost/json/value.hpp>
#include <functional>
#include <optional>
#include <string>

#include "kvhost/engine/file_system.hpp"
#include "replica/state_machine.hpp"
#include "request/ordering.hpp"

namespace kvhost::host {

// A strategy that runs, and the state that it drives.
struct RunningStrategy {
  Ordering& ordering;
  StateMachine& state;

  bool leads() const { return state.role() == KVH_ROLE_LEADER; }
};

struct SectionText {
  std::string plugin;
  boost::json::value options;  // only the host interprets them
};

class SavedSection {
 public:
  // `running` returns the section that is in force.
  SavedSection(engine::FileSystem& files, std::string data_dir, RunningStrategy strategy,
               std::function<SectionText()> running);

  // Each writes or deletes the file if it has to change. The second also records which members
  // outlive this process.
  Status save() { return write(/*is_stopping=*/false); }
  Status save_at_stop() { return write(/*is_stopping=*/true); }
  // Makes the next save write the file, which may have been deleted.
  void forget() { saved_.reset(); }

 private:
  Status write(bool is_stopping);

  engine::FileSystem& files_;
  const std::string data_dir_;
  const RunningStrategy strategy_;
  const std::function<SectionText()> running_;
  std::optional<std::string> saved_;
};

struct KeptSection {
  std::string strategy;
  SectionText section;
  std::string reason;  // why the node stays in its cluster
};

// Returns the saved section if converting the data for the strategy `named` would lose writes or
// split the cluster. `may_found` is false if the new section has bootstrap = "existing".
Result<std::optional<KeptSection>> section_to_keep(engine::FileSystem& files,
                                                   const std::string& data_dir,
                                                   const std::string& named, bool may_found);
// The error of a member of a `strategy` cluster that cannot run its saved section.
Status unusable_section(const std::string& strategy, const Status& why);

}  // namespace kvhost::host
