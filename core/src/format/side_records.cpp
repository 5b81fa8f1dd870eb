#include "kvhost/engine/side_records.hpp"

#include <algorithm>

#include "base/coding.hpp"

namespace kvhost::engine {
namespace {

constexpr std::size_t kLeaseKeyBytes = 1 + sizeof(int64_t);

void append_big_endian(std::string& out, uint64_t number, std::size_t bytes) {
  while (bytes-- > 0) out.push_back(static_cast<char>(number >> (8 * bytes)));
}

uint64_t big_endian(std::string_view bytes) {
  uint64_t number = 0;
  for (const char byte : bytes) number = number << 8 | static_cast<uint8_t>(byte);
  return number;
}

std::string_view after(std::string_view bytes, std::size_t offset) {
  return bytes.substr(std::min(offset, bytes.size()));
}

}  // namespace

std::vector<uint32_t> side_spaces() {
  std::vector<uint32_t> spaces = {kLeaseSpace, kTrackingSpace};
  for (uint32_t space = 0; space < kTrackableSpaces; ++space) {
    spaces.push_back(facts_space(space));
    spaces.push_back(expiry_space(space));
  }
  return spaces;
}

Status not_tracked_error(uint32_t space) {
  const std::string number = std::to_string(space);
  return Status(StatusCode::NOT_SUPPORTED,
                "key space " + number + " is not tracked; run `kvctl track --space " + number + "`")
      .with_reason(KVH_REASON_NOT_TRACKED);
}

std::string encode_key_facts(uint64_t version, const kvh_key_facts& facts) {
  std::string record;
  for (const uint64_t number : {version, facts.revision - version, facts.revision - facts.created,
                                facts.changes, static_cast<uint64_t>(facts.lease)}) {
    append_varint64(record, number);
  }
  return record;
}

kvh_key_facts key_facts(uint64_t version, std::string_view record) {
  Decoder from(record);
  const bool is_own = from.varint64() == version;
  kvh_key_facts facts{};
  facts.revision = version + from.varint64();
  facts.created = facts.revision - from.varint64();
  facts.changes = from.varint64();
  facts.lease = static_cast<int64_t>(from.varint64());
  return is_own && from.ok() ? facts : kvh_key_facts{version, version, 1, 0};
}

uint64_t version_in(std::string_view side_record) {
  Decoder from(side_record);
  const uint64_t version = from.varint64();
  return from.ok() ? version : 0;
}

std::string lease_key(LeaseRecord kind, int64_t lease) {
  std::string key(1, static_cast<char>(kind));
  append_big_endian(key, static_cast<uint64_t>(lease), sizeof(lease));
  return key;
}

int64_t lease_of(std::string_view lease_key) {
  return static_cast<int64_t>(big_endian(after(lease_key, 1).substr(0, sizeof(int64_t))));
}

std::string member_key(int64_t lease, uint32_t space, std::string_view key) {
  std::string member = lease_key(LeaseRecord::kMember, lease);
  append_big_endian(member, space, sizeof(space));
  return member.append(key);
}

Member member_of(std::string_view member_key) {
  const std::string_view rest = after(member_key, kLeaseKeyBytes);
  return {static_cast<uint32_t>(big_endian(rest.substr(0, sizeof(uint32_t)))),
          after(rest, sizeof(uint32_t))};
}

std::string expiry_key(uint64_t expires_at_ms, std::string_view key) {
  std::string entry;
  append_big_endian(entry, expires_at_ms, sizeof(expires_at_ms));
  return entry.append(key);
}

std::string_view expiring_key_of(std::string_view expiry_key) {
  return after(expiry_key, sizeof(uint64_t));
}

}  // namespace kvhost::engine
