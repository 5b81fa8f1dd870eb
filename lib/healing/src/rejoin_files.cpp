#include "kvhost/healing/rejoin_files.hpp"

#include <algorithm>
#include <array>
#include <sstream>
#include <vector>

#include "kvhost/datadir/strategy_record.hpp"
#include "kvhost/engine/state_directory.hpp"
#include "kvhost/healing/arbiter.hpp"
#include "kvhost/healing/healing_file.hpp"
#include "kvhost/healing/pulse_file.hpp"
#include "kvhost/utf8.hpp"
#include "support/line_text.hpp"

namespace kvhost::host {
namespace {

constexpr std::string_view kRejoinHead = "kvhost-rejoin 1";
constexpr std::string_view kMoving = "moving";
constexpr std::string_view kMoved = "moved";
constexpr std::string_view kJoining = "joining";
// For the new log and the reserve.
constexpr uint64_t kSpareBytes = uint64_t{64} << 20;
// A loop of symbolic links ends here.
constexpr int kDeepestFolder = 8;

bool is_replica_file(const std::string& name, const std::string& strategy) {
  constexpr std::array kNames = {"CURRENT",  "CURRENT.tmp", "STATE",      "tables",
                                 "wal",      "history",     "journals",   "STRATEGY",
                                 "LEVEL",    kSectionFile,  kChangedFile, "strategy.old",
                                 kPulseFile, kHealingFile};
  return name == strategy || std::ranges::count(kNames, name) != 0 ||
         name.starts_with("MANIFEST-") || name.starts_with("state-") ||
         name.starts_with("transfer-");
}

Result<std::vector<std::string>> replica_files(engine::FileSystem& files,
                                               const std::string& data_dir,
                                               const std::string& strategy) {
  KVHOST_TRY_ASSIGN(std::vector<std::string> names, files.list(data_dir));
  std::erase_if(names, [&](const std::string& name) { return !is_replica_file(name, strategy); });
  return names;
}

std::string child_of(const std::string& folder, const std::string& name) {
  return folder + "/" + name;
}

// Fails for a dangling link, behind which a disk may merely not be mounted.
Result<uint64_t> tree_bytes(engine::FileSystem& files, const std::string& path, int depth) {
  const auto names = files.list(path);
  if (!names || depth == kDeepestFolder) {
    Result<uint64_t> bytes = files.file_size(path);
    // A running engine deletes files.
    const bool has_vanished = !bytes && !files.exists(path).value_or(true) &&
                              !files.is_symbolic_link(path).value_or(true);
    return has_vanished ? Result<uint64_t>(0) : bytes;
  }
  uint64_t sum = 0;
  for (const std::string& name : *names) {
    if (name == "lost+found") continue;
    KVHOST_TRY_ASSIGN(const uint64_t bytes, tree_bytes(files, child_of(path, name), depth + 1));
    sum += bytes;
  }
  return sum;
}

// Returns a link at or directly below `path` that leads to an empty directory, as a mount point is
// while its disk is not mounted.
std::string empty_link(engine::FileSystem& files, const std::string& path) {
  const auto content = [&](const std::string& folder) {
    auto names = files.list(folder);
    if (names) std::erase(*names, "lost+found");
    return names;
  };
  std::vector<std::string> paths = content(path).value_or(std::vector<std::string>());
  for (std::string& name : paths) name = child_of(path, name);
  paths.push_back(path);
  const auto found = std::ranges::find_if(paths, [&](const std::string& one) {
    if (!files.is_symbolic_link(one).value_or(false)) return false;
    const auto names = content(one);
    if (!names || !path.ends_with("/journals")) return names && names->empty();
    // The start that has just failed has created a journal there, but no META.
    return std::ranges::none_of(*names, [&](const std::string& name) {
      return name == "META" || files.exists(child_of(one, name) + "/META").value_or(false);
    });
  });
  return found == paths.end() ? "" : *found;
}

// For a file on another disk.
Status copy_durably(engine::FileSystem& files, const std::string& from, const std::string& to) {
  KVHOST_TRY_ASSIGN(const auto source, files.open_for_reading(from));
  KVHOST_TRY(remove_paths(files, {to}));
  KVHOST_TRY_ASSIGN(const auto target, files.create(to));
  std::string buffer(std::size_t{1} << 20, '\0');
  for (uint64_t offset = 0;; offset += buffer.size()) {
    KVHOST_TRY_ASSIGN(const std::size_t count, source->read_at(offset, buffer));
    KVHOST_TRY(target->append(std::string_view(buffer).substr(0, count)));
    if (count < buffer.size()) break;
  }
  KVHOST_TRY(target->sync());
  return target->close();
}

// Moves these entries of one folder into another. Symbolic links to folders and mount points stay,
// and only lose their content. A file has its new name durably before it loses the old one.
Status move_entries(engine::FileSystem& files, const std::string& from, const std::string& to,
                    const std::vector<std::string>& names) {
  KVHOST_TRY(files.create_directories(to));
  KVHOST_TRY(files.sync_directory(to.substr(0, to.rfind('/'))));
  std::vector<std::string> moved;
  for (const std::string& name : names) {
    if (name == "lost+found") continue;
    const std::string source = child_of(from, name);
    const std::string target = child_of(to, name);
    if (const auto inside = files.list(source)) {
      KVHOST_TRY(move_entries(files, source, target, *inside));
      if (!files.is_symbolic_link(source).value_or(true)) {
        static_cast<void>(files.remove_directory(source));
      }
      continue;
    }
    KVHOST_TRY(remove_paths(files, {target}));
    if (files.link(source, target)) {
      moved.push_back(source);
      continue;
    }
    // Copying is slow, so a start that is interrupted must keep its progress.
    KVHOST_TRY(copy_durably(files, source, target));
    KVHOST_TRY(files.sync_directory(to));
    KVHOST_TRY(files.remove(source));
  }
  KVHOST_TRY(files.sync_directory(to));
  KVHOST_TRY(remove_paths(files, moved));
  return files.sync_directory(from);
}

// The engine creates a database only in an empty directory, so this one gets a folder of its own.
Status create_empty_replica(engine::FileSystem& files, const std::string& data_dir,
                            const std::string& strategy) {
  KVHOST_TRY_ASSIGN(const std::string active, engine::active_state_directory(files, data_dir));
  if (active == data_dir) {
    KVHOST_TRY_ASSIGN(const std::string state, engine::next_state_directory(files, data_dir));
    KVHOST_TRY(remove_paths(files, {state}));
    engine::Options options;
    options.wal_sync = engine::WalSync::kOff;
    options.starts_at_wall_clock = false;
    engine::Environment environment;
    environment.file_system = &files;
    KVHOST_TRY_ASSIGN(const auto engine, engine::Engine::open(state, options, environment));
    KVHOST_TRY(engine->close());
    KVHOST_TRY(files.sync_directory(data_dir));
    KVHOST_TRY(engine::activate_state(files, data_dir, state));
  }
  return write_strategy_record(files, data_dir, {strategy, false});
}

std::string encode_marker(std::string_view step, const RejoinMarker& marker) {
  std::ostringstream text;
  text << kRejoinHead << '\n'
       << step << ' ' << marker.strategy << ' ' << marker.cluster << ' '
       << (marker.is_learner ? "learner " : "voter ") << marker.address << '\n';
  return text.str();
}

// The file has no checksum, so only the exact encoding counts. The strategy goes on into the file
// STRATEGY, and the address into a JSON report.
std::optional<RejoinMarker> decode_marker(const std::string& bytes, std::string& step) {
  std::istringstream text(bytes.substr(bytes.find('\n') + 1));
  std::string role;
  RejoinMarker marker;
  text >> step >> marker.strategy >> marker.cluster >> role >> marker.address;
  marker.is_learner = role == "learner";
  const bool is_step = step == kMoving || step == kMoved || step == kJoining;
  const bool is_name =
      std::ranges::all_of(marker.strategy, [](char c) { return c > ' ' && c <= '~'; });
  const bool is_valid = text && is_step && is_name && is_utf8(marker.address);
  return is_valid && encode_marker(step, marker) == bytes ? std::optional(marker) : std::nullopt;
}

Status write_marker(engine::FileSystem& files, const std::string& data_dir, std::string_view step,
                    const RejoinMarker& marker) {
  const std::string bytes = encode_marker(step, marker);
  // The address comes from the leader, and a marker that cannot be read would stop every start.
  if (std::string ignored; !decode_marker(bytes, ignored)) {
    return {StatusCode::INVALID_ARGUMENT,
            "the file REJOIN cannot hold the strategy \"" + support::printable(marker.strategy) +
                "\" with the address \"" + support::printable(marker.address) + "\""};
  }
  return replace_file(files, data_dir, kRejoinFile, bytes);
}

Result<RejoinMarker> read_marker(engine::FileSystem& files, const std::string& path,
                                 std::string& step) {
  KVHOST_TRY_ASSIGN(const std::string bytes, read_small_file(files, path));
  if (std::optional<RejoinMarker> marker = decode_marker(bytes, step)) return std::move(*marker);
  const std::string head = bytes.substr(0, bytes.find('\n'));
  return Status(head.starts_with("kvhost-rejoin ") && head != kRejoinHead
                    ? StatusCode::FORMAT_UNSUPPORTED
                    : StatusCode::CORRUPTION,
                path +
                    " is corrupt or from a newer release. Move the data directory aside, and run "
                    "`kvctl cluster replace` for this node");
}

}  // namespace

std::string replacement_obstacle(engine::FileSystem& files, const std::string& data_dir,
                                 const std::string& strategy) {
  const auto has = [&](const char* name) {
    return files.exists(child_of(data_dir, name)).value_or(true);
  };
  if (has(kDamagedDirectory)) {
    return child_of(data_dir, kDamagedDirectory) +
           " holds the files from an earlier replacement; check the disk, then delete that "
           "directory";
  }
  if (has(kSeedFile)) return "it is the seed of a new cluster";
  const auto record = read_strategy_record(files, data_dir).value_or(std::nullopt);
  if (has(kChangeFile) || (record && record->strategy != strategy)) {
    return "it is changing its replication strategy";
  }
  const auto names = replica_files(files, data_dir, strategy);
  if (!names) return names.error().message();
  uint64_t needed = kSpareBytes;
  for (const std::string& name : *names) {
    const std::string path = child_of(data_dir, name);
    const bool is_needed = name == strategy || name == "journals" || name == "tables";
    if (const std::string link = is_needed ? empty_link(files, path) : ""; !link.empty()) {
      return link + " leads to an empty directory; mount its disk, or remove the link";
    }
    const auto bytes = tree_bytes(files, path, 0);
    if (!bytes) return bytes.error().message();
    // Both the old tables and the new ones then end up on the data directory's disk.
    const bool is_elsewhere = name == "tables" && files.is_symbolic_link(path).value_or(false);
    needed += is_elsewhere ? 2 * *bytes : *bytes;
  }
  const auto free = files.free_bytes(data_dir);
  if (!free) return free.error().message();
  return space_obstacle(needed, *free);
}

Result<uint64_t> free_bytes_for_copy(engine::FileSystem& files, const std::string& data_dir) {
  KVHOST_TRY_ASSIGN(const std::string next, engine::next_state_directory(files, data_dir));
  // In this order, a file that is being written or renamed is never missed.
  KVHOST_TRY_ASSIGN(uint64_t bytes, files.free_bytes(data_dir));
  for (const std::string& folder : {next + ".tmp", next}) {
    bytes += std::min(tree_bytes(files, folder, 0).value_or(0), UINT64_MAX - bytes);
  }
  return bytes;
}

Status begin_rejoin(engine::FileSystem& files, const std::string& data_dir,
                    const RejoinMarker& marker) {
  return write_marker(files, data_dir, kMoving, marker);
}

Result<std::optional<RejoinMarker>> resume_rejoin(engine::FileSystem& files,
                                                  const std::string& data_dir) {
  const std::string path = child_of(data_dir, kRejoinFile);
  const std::string scratch = child_of(data_dir, kScratchDirectory);
  // Opening the data explains a directory that cannot be read.
  const bool has_marker = files.exists(path).value_or(false);
  if (!has_marker && !files.exists(scratch).value_or(false)) return std::optional<RejoinMarker>();
  KVHOST_TRY_ASSIGN(const auto lock, files.lock(child_of(data_dir, "LOCK")));
  KVHOST_TRY(remove_paths(files, {scratch}));
  if (!has_marker) return std::optional<RejoinMarker>();
  std::string step;
  KVHOST_TRY_ASSIGN(RejoinMarker marker, read_marker(files, path, step));
  if (step == kMoving) {
    KVHOST_TRY_ASSIGN(const auto names, replica_files(files, data_dir, marker.strategy));
    const auto active = engine::active_state_directory(files, data_dir);
    KVHOST_TRY(remove_paths(files, {child_of(active.value_or(data_dir), "RESERVE")}));
    KVHOST_TRY(move_entries(files, data_dir, child_of(data_dir, kDamagedDirectory), names));
    KVHOST_TRY(write_marker(files, data_dir, kMoved, marker));
  }
  if (step != kJoining) {
    KVHOST_TRY(create_empty_replica(files, data_dir, marker.strategy));
    KVHOST_TRY(write_marker(files, data_dir, kJoining, marker));
  }
  return std::optional(std::move(marker));
}

Status end_rejoin(engine::FileSystem& files, const std::string& data_dir) {
  KVHOST_TRY(remove_paths(files, {child_of(data_dir, kRejoinFile)}));
  return files.sync_directory(data_dir);
}

}  // namespace kvhost::host
