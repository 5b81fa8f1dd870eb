// Encodes and decodes the records of sharding. A record lists its fields once, for both directions:
//
//   template <typename Codec> void fields(Codec& codec) { codec(id, slots); }
//
// Threads:   values.
// Format:    docs/protocols/sharding.md
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "kvhost/byte_reader.hpp"
#include "kvhost/byte_writer.hpp"
#include "kvhost/slots.hpp"

namespace kvhost {
namespace detail {

inline constexpr uint8_t kShardRecordFormat = 1;

class RecordEncoder {
 public:
  explicit RecordEncoder(std::string& bytes) : writer_(bytes) {}

  template <typename... Fields>
  void operator()(const Fields&... all) {
    (write(all), ...);
  }
  template <typename Enum>
  void enumerator(Enum value, Enum /*last*/) {
    writer_.u8(static_cast<uint8_t>(value));
  }

 private:
  void write(bool value) { writer_.u8(value ? 1 : 0); }
  void write(uint64_t value) { writer_.u64(value); }
  void write(const std::string& text) { writer_.counted32(text); }
  void write(const SlotSet& slots) { write(slots.to_string()); }
  void write(const std::map<std::string, std::string>& pairs) {
    writer_.u32(static_cast<uint32_t>(pairs.size()));
    for (const auto& [name, value] : pairs) (*this)(name, value);
  }
  template <typename Item>
  void write(const std::optional<Item>& item) {
    write(item.has_value());
    if (item) write(*item);
  }
  template <typename Item>
  void write(const std::vector<Item>& items) {
    writer_.u32(static_cast<uint32_t>(items.size()));
    for (const Item& item : items) write(item);
  }
  // fields() serves both directions, so it cannot be const. The encoder only reads.
  template <typename Record>
  void write(const Record& record) {
    const_cast<Record&>(record).fields(*this);
  }

  ByteWriter writer_;
};

class RecordDecoder {
 public:
  explicit RecordDecoder(ByteReader& reader) : reader_(reader) {}

  template <typename... Fields>
  void operator()(Fields&... all) {
    (read(all), ...);
  }
  template <typename Enum>
  void enumerator(Enum& value, Enum last) {
    const uint8_t number = reader_.u8("choice");
    if (number > static_cast<uint8_t>(last)) return reader_.refuse("choice", "unknown number");
    value = static_cast<Enum>(number);
  }

 private:
  void read(bool& value) { value = reader_.flag("flag"); }
  void read(uint64_t& value) { value = reader_.u64("number"); }
  void read(std::string& text) { text = reader_.counted32("text"); }
  void read(SlotSet& slots) {
    const std::string_view text = reader_.counted32("slots");
    const Result<SlotSet> parsed = text.empty() ? SlotSet() : SlotSet::parse(text);
    if (!parsed) return reader_.refuse("slots", parsed.error().message());
    slots = *parsed;
  }
  void read(std::map<std::string, std::string>& pairs) {
    for (uint32_t left = reader_.count("pairs", 8); left != 0 && reader_.ok(); --left) {
      read(pairs[reader_.text("name")]);
    }
  }
  template <typename Item>
  void read(std::optional<Item>& item) {
    if (reader_.flag("presence")) read(item.emplace());
  }
  template <typename Item>
  void read(std::vector<Item>& items) {
    for (uint32_t left = reader_.count("items", 1); left != 0 && reader_.ok(); --left) {
      read(items.emplace_back());
    }
  }
  template <typename Record>
  void read(Record& record) {
    record.fields(*this);
  }

  ByteReader& reader_;
};

}  // namespace detail

template <typename Record>
std::string encode_shard_record(const Record& record) {
  std::string bytes(1, static_cast<char>(detail::kShardRecordFormat));
  detail::RecordEncoder encoder(bytes);
  encoder(record);
  return bytes;
}

// `name` describes the record in an error.
template <typename Record>
Result<Record> decode_shard_record(std::string_view bytes, std::string_view name) {
  ByteReader reader(bytes);
  const uint8_t format = reader.u8("format");
  if (reader.ok() && format != detail::kShardRecordFormat) {
    return Status(StatusCode::FORMAT_UNSUPPORTED, std::string(name) +
                                                      ": expected format 1, found " +
                                                      std::to_string(format) + "; upgrade kvhost");
  }
  Record record;
  detail::RecordDecoder decoder(reader);
  decoder(record);
  KVHOST_TRY(reader.finish(name));
  return record;
}

}  // namespace kvhost
