#include "kvhost/datadir/change_record.hpp"

#include <algorithm>
#include <array>
#include <string_view>

#include "diagnosis/json_path.hpp"
#include "kvhost/datadir/strategy_record.hpp"
#include "kvhost/engine/clock.hpp"

namespace kvhost::host {
namespace {

constexpr std::array<const char*, 3> kPhaseNames = {"confirmed", "committed", "converted"};

// `cluster recover` supersedes a change, even if it was interrupted before it deleted the record.
Result<bool> was_recovered(engine::FileSystem& files, const std::string& data_dir) {
  KVHOST_TRY_ASSIGN(const bool is_seed, files.exists(data_dir + "/" + kSeedFile));
  if (!is_seed) return false;
  KVHOST_TRY_ASSIGN(const auto record, read_strategy_record(files, data_dir));
  return record && record->strategy == kNoStrategy;
}

}  // namespace

bool ChangeRecord::includes(const std::string& node) const {
  return std::ranges::count(members, node) != 0;
}

Result<boost::json::value> read_json_record(engine::FileSystem& files, const std::string& path) {
  KVHOST_TRY_ASSIGN(const bool exists, files.exists(path));
  if (!exists) return boost::json::value();
  KVHOST_TRY_ASSIGN(const std::string text, read_small_file(files, path));
  boost::system::error_code ignored;
  boost::json::value record = boost::json::parse(text, ignored);
  const double format = support::number_at(record, {"format"});
  if (format == 1) return record;
  return Status(format > 1 ? StatusCode::FORMAT_UNSUPPORTED : StatusCode::CORRUPTION,
                path + ": expected a JSON object of format 1");
}

Result<std::optional<ChangeRecord>> read_change_record(engine::FileSystem& files,
                                                       const std::string& data_dir) {
  const std::string path = data_dir + "/" + kChangeFile;
  const Status corrupt(StatusCode::CORRUPTION,
                       path +
                           ": the record of a strategy change is corrupt. If the cluster works, "
                           "replace this node; otherwise run `kvctl cluster recover` on another "
                           "member. On a sole node, delete the file");
  const auto read = read_json_record(files, path);
  if (!read) return read.error().code() == StatusCode::CORRUPTION ? corrupt : read.error();
  const boost::json::value& fields = *read;
  if (fields.is_null()) return std::optional<ChangeRecord>();
  const auto number = [&](const char* name) -> uint64_t {
    const auto* const found = support::member_of(fields, {name});
    boost::system::error_code ignored;
    return found == nullptr ? 0 : found->to_number<uint64_t>(ignored);
  };
  const auto* const phase =
      std::find(kPhaseNames.begin(), kPhaseNames.end(), support::text_at(fields, {"phase"}));
  ChangeRecord record;
  record.id = number("id");
  record.phase = static_cast<ChangePhase>(phase - kPhaseNames.begin());
  record.strategy = support::text_at(fields, {"strategy"});
  record.leader = support::text_at(fields, {"leader"});
  for (const auto& member : support::array_at(fields, {"members"})) {
    record.members.push_back(support::prose_of(member));
  }
  record.seal_version = number("seal_version");
  if (record.id == 0 || phase == kPhaseNames.end() || !record.includes(record.leader)) {
    return corrupt;
  }
  KVHOST_TRY_ASSIGN(const bool is_superseded, was_recovered(files, data_dir));
  return is_superseded && record.seal_version != 0 ? std::nullopt : std::optional(record);
}

Status write_change_record(engine::FileSystem& files, const std::string& data_dir,
                           const ChangeRecord& record) {
  const boost::json::object fields{{"format", 1},
                                   {"id", record.id},
                                   {"phase", kPhaseNames.at(static_cast<uint8_t>(record.phase))},
                                   {"strategy", record.strategy},
                                   {"leader", record.leader},
                                   {"members", boost::json::value_from(record.members)},
                                   {"seal_version", record.seal_version}};
  return replace_file(files, data_dir, kChangeFile, boost::json::serialize(fields) + "\n");
}

Status remove_change_record(engine::FileSystem& files, const std::string& data_dir) {
  KVHOST_TRY(remove_paths(files, {data_dir + "/" + kChangeFile}));
  return files.sync_directory(data_dir);
}

Status finish_change_record(engine::FileSystem& files, const std::string& data_dir, uint64_t id) {
  const boost::json::object fields{
      {"format", 1}, {"id", id}, {"finished_ms", engine::system_clock().wall_ms()}};
  static_cast<void>(replace_file(files, data_dir, kChangedFile, serialize(fields) + "\n"));
  return remove_change_record(files, data_dir);
}

std::optional<uint64_t> change_finished_ms(engine::FileSystem& files, const std::string& data_dir,
                                           uint64_t id) {
  const auto fields = read_json_record(files, data_dir + "/" + kChangedFile);
  if (!fields || id == 0 || support::text_at(*fields, {"id"}) != std::to_string(id)) {
    return std::nullopt;
  }
  return static_cast<uint64_t>(support::number_at(*fields, {"finished_ms"}));
}

}  // namespace kvhost::host
