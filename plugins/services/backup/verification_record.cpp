#include "verification_record.hpp"

#include <boost/json.hpp>
#include <filesystem>
#include <type_traits>

#include "kvhost/read_file.hpp"
#include "remote/listing.hpp"
#include "remote/scratch.hpp"

namespace kvhost::backup {
namespace {

template <typename Record, typename Visit>
void visit_record(Record& record, Visit visit) {
  visit("started_ms", record.started_ms);
  visit("verified_ms", record.verified_ms);
  visit("repaired_files", record.repaired_files);
  visit("last_repair", record.last_repair);
  visit("pending", record.pending);
  visit("corrupt", record.corrupt);
  visit("unreadable", record.unreadable);
}

}  // namespace

Result<VerificationRecord> VerificationRecord::load(const std::string& path) {
  VerificationRecord record;
  if (std::error_code error; !std::filesystem::exists(path, error) && !error) return record;
  KVHOST_TRY_ASSIGN(const std::string text, read_file(path, kMaxListBytes));
  try {
    const boost::json::value json = boost::json::parse(text);
    visit_record(record, [&](const char* name, auto& member) {
      member = boost::json::value_to<std::remove_reference_t<decltype(member)>>(json.at(name));
    });
  } catch (const std::exception&) {
    return Status(StatusCode::CORRUPTION, path + " is truncated or corrupt");
  }
  return record;
}

// It does not sync, because the loss of a record only repeats work.
Status VerificationRecord::save(const std::string& path) const {
  boost::json::object json;
  visit_record(*this, [&](const char* name, const auto& member) {
    json[name] = boost::json::value_from(member);
  });
  return with_file_errors([&] {
    const Scratch folder(std::filesystem::path(path).parent_path());
    std::filesystem::rename(folder.write("record", boost::json::serialize(json)), path);
    return Status();
  });
}

}  // namespace kvhost::backup
