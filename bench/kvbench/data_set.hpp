// The records of a run as functions of their number, so that every engine gets the same bytes and
// every read can be checked.
//
// Threads:   any, once constructed.
#pragma once

#include <array>
#include <cstdint>
#include <string>
#include <string_view>

#include "generator.hpp"

namespace kvbench {

enum class DataKind : uint8_t {
  kSynthetic,  // 16 hexadecimal digits, and values of one length
  kJson,       // realistic keys, and JSON objects
  kText,       // realistic keys, and prose
};

class RecordKey {
 public:
  std::string_view view() const { return {bytes_.data(), size_}; }
  RecordKey& add(std::string_view text) {
    size_ += text.copy(bytes_.data() + size_, text.size());
    return *this;
  }
  RecordKey& add_digits(uint64_t number, std::size_t count) {
    size_ += count;
    for (std::size_t i = 1; i <= count; ++i, number /= 10)
      bytes_[size_ - i] = static_cast<char>('0' + number % 10);
    return *this;
  }

 private:
  std::array<char, 96> bytes_{};
  std::size_t size_ = 0;
};

class DataSet {
 public:
  // Realistic values have between a quarter and seven quarters of `value_bytes`.
  DataSet(DataKind kind, std::size_t value_bytes, bool is_checked = true);

  // The number of the record that is loaded in this position.
  uint64_t number(uint64_t index, bool is_sequential = false) const {
    return key_number(index, is_sequential || kind_ != DataKind::kSynthetic);
  }
  // The number of a record that is never written, whose key lies among the others.
  uint64_t missing_number(uint64_t index) const;
  RecordKey key(uint64_t number) const;
  uint64_t number_of(std::string_view key) const;
  // The average size of a key and its value.
  uint64_t record_bytes() const;

  // As in Values.
  void make(uint64_t number, uint64_t version, std::string& out) const;
  uint64_t version_of(std::string_view value) const;
  bool is_value_of(std::string_view value, uint64_t number) const;

 private:
  std::string_view body(uint64_t number, uint64_t version) const;

  const DataKind kind_;
  const bool is_checked_;
  const Values synthetic_;
  std::vector<std::string> words_;
  std::string pool_;
};

}  // namespace kvbench
