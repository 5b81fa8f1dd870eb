#include "remote/listing.hpp"

#include <fcntl.h>
#include <unistd.h>
#include <xxhash.h>

#include <algorithm>
#include <array>
#include <boost/json.hpp>
#include <cctype>
#include <cerrno>
#include <cstdio>
#include <new>
#include <sstream>
#include <system_error>

#include "kvhost/listen.hpp"

namespace kvhost::backup {
namespace {

constexpr std::string_view kFolderHeader = "kvhost backup 1\n";
constexpr std::string_view kListHeader = "kvhost backup list 1\n";

std::string hex_text(uint64_t number) {
  std::array<char, 17> text{};
  std::snprintf(text.data(), text.size(), "%016llx", static_cast<unsigned long long>(number));
  return text.data();
}

std::string checksum_line(std::string_view covered) {
  return "checksum " + checksum_text(covered) + "\n";
}

bool is_listed_name(std::string_view name) {
  const std::size_t slash = name.find('/');
  return is_plain_name(name.substr(0, slash)) && is_plain_name(name.substr(slash + 1));
}

// Throws if a member is missing or has another type.
Listing members_of_listing(const boost::json::object& json) {
  const auto text = [](const boost::json::value& value) { return std::string(value.as_string()); };
  Listing listing;
  listing.name = text(json.at("name"));
  listing.created_at_ms = json.at("created_at_ms").to_number<uint64_t>();
  listing.last_sequence = json.at("last_sequence").to_number<uint64_t>();
  listing.database = text(json.at("database"));
  listing.incarnation = text(json.at("incarnation"));
  if (json.contains("pool")) listing.pool = text(json.at("pool"));
  for (const boost::json::value& file : json.at("files").as_array()) {
    listing.files.push_back({text(file.at("name")), file.at("bytes").to_number<uint64_t>(),
                             std::stoull(text(file.at("checksum")))});
  }
  if (json.contains("keys")) {
    for (const auto& key : json.at("keys").as_array()) listing.keys.push_back(text(key));
  }
  if (!json.contains("shards")) return listing;
  for (const auto& shard : json.at("shards").as_array()) {
    listing.shards.push_back(text(shard));
    listing.members[text(shard)] = text(json.at("members").at(text(shard)));
  }
  return listing;
}

}  // namespace

std::string ListedFile::object() const { return hex_text(checksum) + "-" + std::to_string(bytes); }

uint64_t Listing::bytes() const {
  uint64_t sum = 0;
  for (const ListedFile& file : files) sum += file.bytes;
  return sum;
}

std::string Listing::fingerprint() const {
  std::string text = std::to_string(created_at_ms) + "\n";
  for (const ListedFile& file : files) text += file.object() + " " + file.name + "\n";
  return checksum_text(text);
}

Result<Listing> listing_from_json(const boost::json::value& json, const std::string& source) {
  try {
    Listing listing = members_of_listing(json.as_object());
    if (is_plain_name(listing.name) && (listing.pool.empty() || is_plain_name(listing.pool)) &&
        listing.files.empty() != listing.shards.empty() &&
        std::ranges::all_of(listing.files, is_listed_name, &ListedFile::name) &&
        std::ranges::all_of(listing.shards, is_plain_name)) {
      return listing;
    }
    return Status(StatusCode::CORRUPTION, source + ": the list is empty or has an invalid name");
  } catch (const std::exception&) {
    return Status(StatusCode::CORRUPTION, source + ": a member of the list is missing or invalid");
  }
}

std::string encode_listing(const Listing& listing) {
  boost::json::array files;
  for (const ListedFile& file : listing.files) {
    files.push_back(boost::json::object{
        {"name", file.name}, {"bytes", file.bytes}, {"checksum", std::to_string(file.checksum)}});
  }
  boost::json::object json{
      {"name", listing.name},
      {"created_at_ms", listing.created_at_ms},
      {"last_sequence", listing.last_sequence},
      {"database", listing.database},
      {"incarnation", listing.incarnation},
      {"pool", listing.pool},
      {"files", std::move(files)},
      {"shards", boost::json::array(listing.shards.begin(), listing.shards.end())}};
  if (!listing.members.empty()) json["members"] = boost::json::value_from(listing.members);
  if (!listing.keys.empty()) json["keys"] = boost::json::value_from(listing.keys);
  const std::string text = std::string(kListHeader) + boost::json::serialize(json) + "\n";
  return text + checksum_line(text);
}

Result<Listing> decode_listing(std::string_view text, const std::string& source) {
  if (text.starts_with(kFolderHeader)) {
    return Status(StatusCode::INVALID_ARGUMENT,
                  source + " belongs to a copy of a local backup; download it with `rclone copy`");
  }
  const std::string_view covered = text.substr(0, text.rfind("checksum "));
  if (text.substr(covered.size()) != checksum_line(covered) || !covered.starts_with(kListMagic)) {
    return Status(StatusCode::CORRUPTION, source + " is truncated or corrupt");
  }
  if (!covered.starts_with(kListHeader)) {
    return Status(StatusCode::FORMAT_UNSUPPORTED, source + " has a newer format than version 1");
  }
  boost::system::error_code ignored;  // the result is null, which is not a listing
  return listing_from_json(boost::json::parse(covered.substr(kListHeader.size()), ignored), source);
}

Result<Listing> decode_folder_listing(std::string_view text, const std::string& source) {
  const Status corrupt(StatusCode::CORRUPTION, source + " is truncated or corrupt");
  const std::string_view covered = text.substr(0, text.rfind("checksum "));
  if (text.substr(covered.size()) != checksum_line(covered)) return corrupt;
  if (!covered.starts_with(kFolderHeader)) {
    return Status(StatusCode::FORMAT_UNSUPPORTED, source + " has a newer format than version 1");
  }
  Listing listing;
  std::istringstream lines{std::string(covered)};
  for (std::string field, rest; lines >> field && std::getline(lines, rest);) {
    if (field != "file") continue;
    ListedFile& file = listing.files.emplace_back();
    std::istringstream(rest) >> file.bytes >> std::hex >> file.checksum >> file.name;
    if (!is_listed_name(file.name)) return corrupt;
  }
  return listing;
}

bool is_plain_name(std::string_view name) {
  return !name.empty() && name.front() != '.' && std::ranges::all_of(name, [](unsigned char c) {
    return std::isalnum(c) != 0 || c == '.' || c == '-' || c == '_';
  });
}

std::string checksum_text(std::string_view bytes) {
  return hex_text(XXH3_64bits(bytes.data(), bytes.size()));
}

ContentCheck::ContentCheck() : state_(XXH3_createState(), &XXH3_freeState) {
  if (XXH3_64bits_reset(state_.get()) != XXH_OK) throw std::bad_alloc();
}

void ContentCheck::add(std::string_view piece) {
  XXH3_64bits_update(state_.get(), piece.data(), piece.size());
  bytes_ += piece.size();
}

bool ContentCheck::matches(const ListedFile& file) const {
  return bytes_ == file.bytes && XXH3_64bits_digest(state_.get()) == file.checksum;
}

Status check_content(const std::string& path, const ListedFile& file,
                     const std::function<bool()>& is_cancelled) {
  const auto failure = [&](int error) -> Status {
    if (error == ENOENT) return {StatusCode::CORRUPTION, path + " is missing"};
    return {StatusCode::IO_ERROR,
            "cannot read " + path + ": " + std::generic_category().message(error)};
  };
  const ScopedFd in(::open(path.c_str(), O_RDONLY | O_CLOEXEC));
  if (!in.is_open()) return failure(errno);
  ContentCheck content;
  std::string piece(std::size_t{1} << 20, '\0');
  while (const ssize_t count = ::read(in.get(), piece.data(), piece.size())) {
    if (count < 0 && errno != EINTR) return failure(errno);
    if (count > 0) content.add({piece.data(), static_cast<std::size_t>(count)});
    if (is_cancelled && is_cancelled()) return {StatusCode::CANCELLED, "the check was cancelled"};
  }
  if (content.matches(file)) return {};
  return {StatusCode::CORRUPTION, path + " has a wrong size or checksum"};
}

bool has_listed_content(const std::string& path, const ListedFile& file) {
  return check_content(path, file).is_ok();
}

}  // namespace kvhost::backup
