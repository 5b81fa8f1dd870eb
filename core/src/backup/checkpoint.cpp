#include "backup/checkpoint.hpp"

#include <vector>

#include "file/file_tree.hpp"
#include "version/file_names.hpp"

namespace kvhost::engine {

namespace {

struct State {
  VersionPtr version;
  VersionState kept;
};

// A Version and what the MANIFEST keeps beside it, of the same moment.
State pin_state(const VersionSet& versions) {
  while (true) {
    const uint64_t generation = versions.generation();
    State state{versions.current(), versions.state()};
    if (versions.generation() == generation) return state;
  }
}

Status fill(FileSystem& files, const VersionSet& versions, const std::string& directory) {
  const State state = pin_state(versions);
  KVHOST_TRY(files.create_directories(tables_path(directory)));
  Status linked;
  state.version->for_each_file([&](const SortedRun&, const TableFilePtr& file) {
    if (!linked.is_ok()) return;
    linked = link_or_copy(files, table_path(versions.directory(), file->number()),
                          table_path(directory, file->number()));
  });
  KVHOST_TRY(std::move(linked));
  VersionState kept = state.kept;
  // The copy begins a log of its own.
  kept.log_start = {};
  kept.log_durable = {};
  return write_database_manifest(files, directory, *state.version, kept);
}

}  // namespace

Status write_checkpoint(FileSystem& files, const VersionSet& versions,
                        const std::string& directory) {
  KVHOST_TRY_ASSIGN(const bool exists, files.exists(directory));
  if (exists) {
    return {StatusCode::CONFLICT,
            "the checkpoint directory already exists: " + directory + "; choose another name"};
  }
  const std::string partial = unfinished_path(directory);
  KVHOST_TRY(remove_file_tree(files, partial));

  const auto make = [&]() -> Status {
    KVHOST_TRY(fill(files, versions, partial));
    KVHOST_TRY(files.sync_directory(partial));
    KVHOST_TRY(files.rename(partial, directory));
    return files.sync_directory(parent_directory(directory));
  };
  Status made = make();
  if (!made) {
    static_cast<void>(remove_file_tree(files, partial));
    return made.with_context("checkpoint " + directory);
  }
  return Status::ok();
}

}  // namespace kvhost::engine
