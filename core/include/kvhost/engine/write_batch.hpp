// A list of changes that happen all together or not at all, with the conditions they hang on.
//
// Threads:   a value; one thread at a time.
// Lifetime:  owns its bytes.
// Format:    docs/formats/batch.md; the same bytes travel to replicas.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "kvhost/result.hpp"

namespace kvhost::engine {

// When a put's record expires.
struct Expiry {
  enum class Kind : uint8_t {
    kNone = 0,     // never; an old ttl is removed
    kAfter = 1,    // value_ms after the batch's now_ms
    kAt = 2,       // value_ms since the Unix epoch
    kKeepOld = 3,  // as the record that is replaced
  };
  Kind kind = Kind::kNone;
  uint64_t value_ms = 0;

  static Expiry never() { return {}; }
  static Expiry after_ms(uint64_t ttl_ms) { return {Kind::kAfter, ttl_ms}; }
  static Expiry at_ms(uint64_t unix_ms) { return {Kind::kAt, unix_ms}; }
  static Expiry keep_old() { return {Kind::kKeepOld, 0}; }
};

enum class OpType : uint8_t {
  kPut = 1,
  kDelete = 2,
  kDeleteRange = 3,
  kIncrement = 4,
  kExpire = 5,
  kEraseVersion = 7,
  kTrack = 8
};
enum class ConditionType : uint8_t {
  kAbsent = 1,
  kVersion = 2,
  kValue = 3,
  kPresent = 4,
  kVersionFloor = 5,  // always holds; see WriteBatch::raise_versions()
  kCompare = 6,
  kTracked = 7
};

// See KVH_IF_COMPARE. The numbers are stored, and equal those of the plugin ABI.
struct Comparison {
  enum class Field : uint8_t { kRevision, kCreated, kChanges, kLease, kValue };
  enum class Relation : uint8_t { kEqual, kNotEqual, kLess, kGreater };

  Field field = Field::kRevision;
  Relation relation = Relation::kEqual;
  bool is_negated = false;
  bool is_range = false;
  std::optional<std::string_view> end{};  // of a range; none = to the end of the space
};

// For WriteBatch::track().
inline constexpr uint64_t kUntrack = UINT64_MAX;

// What an operation's result shall tell; each costs a read of the old record.
inline constexpr uint8_t kWantExisted = 1;
// Of a put that is the batch's last operation: the record's value is the given one and then, for
// each operation before it, one byte OpResult::existed and eight bytes OpResult::number,
// little-endian. So what a batch came to is stored with it, on every replica.
inline constexpr uint8_t kAppendAnswers = 2;
// Of an increment that was added with WriteBatch::try_increment().
inline constexpr uint8_t kFailsAlone = 4;

// The failure of an increment by `by`. `found` is the old number if the sum overflows, and
// otherwise the size of the value that is not a number.
Status increment_failure(bool overflows, int64_t found, int64_t by);

// One operation as a reader of a batch sees it; views borrow the batch.
struct BatchOp {
  OpType type = OpType::kPut;
  uint8_t flags = 0;
  uint32_t space = 0;
  std::string_view key;    // kDeleteRange: the start, inclusive
  std::string_view value;  // kDeleteRange: the end, exclusive; ignored when has_end is false
  bool has_end = true;     // kDeleteRange without an end reaches to the end of the space
  Expiry expiry;
  int64_t by = 0;        // kIncrement
  int64_t lease = 0;     // kPut; 0 = none
  uint64_t version = 0;  // kEraseVersion, kTrack
};

struct BatchCondition {
  ConditionType type = ConditionType::kAbsent;
  uint32_t space = 0;
  std::string_view key;
  uint64_t version = 0;
  std::string_view value;
  Comparison comparison{};  // kCompare
};

class WriteBatch {
 public:
  WriteBatch();

  void put(uint32_t space, std::string_view key, std::string_view value, Expiry expiry = {},
           uint8_t flags = 0);
  // Also makes the key a member of the lease, which is not 0. If the lease is not open, the batch's
  // outcome is KEY_ABSENT. See side_records.hpp.
  void put_leased(uint32_t space, std::string_view key, std::string_view value, int64_t lease,
                  Expiry expiry = {}, uint8_t flags = 0);
  void erase(uint32_t space, std::string_view key, uint8_t flags = 0);
  // Deletes the key if it has this version, and otherwise does nothing. In a tracked space, that
  // includes a key that has expired.
  void erase_version(uint32_t space, std::string_view key, uint64_t version);
  // Starts to track a space, or raises Engine::tracked_from() to `from`, or ends the tracking with
  // kUntrack. It must be the batch's only operation, and `space` below kTrackableSpaces. The
  // outcome is COMPACTED or INVALID_ARGUMENT if `from` is not 0 and is too old or in the future.
  void track(uint32_t space, uint64_t from);
  // Deletes the keys in [start, end); without `end`, from start to the end of the space.
  void erase_range(uint32_t space, std::string_view start, std::optional<std::string_view> end);
  // Adds to the decimal integer under `key` (absent counts as 0) and keeps its expiry.
  void increment(uint32_t space, std::string_view key, int64_t by);
  // Like increment(), but the rest of the batch takes effect even if it fails. Its OpResult then
  // has version 0, and `existed` and `number` are the first arguments of increment_failure().
  void try_increment(uint32_t space, std::string_view key, int64_t by);
  // Changes the expiry of `key` if it exists. The key keeps its value and gets a new version.
  void expire(uint32_t space, std::string_view key, Expiry expiry);

  // Conditions are judged together, before any operation, against the state that the batch meets.
  void require_absent(uint32_t space, std::string_view key);
  void require_present(uint32_t space, std::string_view key);
  void require_version(uint32_t space, std::string_view key, uint64_t version);
  void require_value(uint32_t space, std::string_view key, std::string_view value);
  // Compares with `value` for Field::kValue, and otherwise with `number`.
  void require_comparison(uint32_t space, std::string_view key, const Comparison& comparison,
                          int64_t number, std::string_view value = {});
  // The outcome is NOT_SUPPORTED unless the space is tracked. WriteResult::version is then the
  // batch's revision, which includes its side records.
  void require_tracked(uint32_t space);

  // Gives the batch's operations, and all later ones, versions above `floor`, which must be below
  // 2^55. It counts as a condition, and has no effect if the batch writes nothing.
  void raise_versions(uint64_t floor);

  // Adds the operations and conditions of `other`.
  void append(const WriteBatch& other);

  uint32_t op_count() const;
  uint32_t condition_count() const;
  bool empty() const { return op_count() == 0 && condition_count() == 0; }
  void clear();
  // Allocates space for so many bytes in all, so that a large batch is not copied as it grows.
  void reserve(std::size_t bytes) { bytes_.reserve(bytes); }

  // The encoded batch, valid until the next change.
  std::string_view bytes() const { return bytes_; }
  // Takes bytes made by bytes(), checking every length and type. CORRUPTION names the offset.
  static Result<WriteBatch> parse(std::string_view bytes);

  // Walks operations and conditions in the order they were added.
  class Reader {
   public:
    explicit Reader(std::string_view batch_bytes);
    // Exactly one of the two is set per step; false at the end. CORRUPTION on malformed bytes.
    Result<bool> next();
    const std::optional<BatchOp>& op() const { return op_; }
    const std::optional<BatchCondition>& condition() const { return condition_; }

   private:
    std::string_view rest_;
    uint64_t size_ = 0;
    uint8_t version_ = 0;
    bool has_appended_ = false;
    std::optional<BatchOp> op_;
    std::optional<BatchCondition> condition_;
  };
  Reader reader() const { return Reader(bytes_); }

 private:
  std::string bytes_;
};

}  // namespace kvhost::engine
