// What a write came to, whoever ordered it.
//
// Threads:   a value.
#pragma once

#include <cstdint>
#include <vector>

#include "kvhost/abi/store.h"
#include "kvhost/engine/engine.hpp"
#include "kvhost/status.hpp"

namespace kvhost::host {

struct WriteOutcome {
  Status status;
  uint64_t version = 0;
  uint64_t index = 0;
  uint64_t now_ms = 0;
  std::vector<kvh_op_result> items;
  std::vector<kvh_failed_condition> failed;
  uint64_t preceding = 0;  // see kvh_result

  // The batch has been evaluated, and has taken effect unless a condition failed.
  bool has_result() const {
    return status.is_ok() || status.code() == StatusCode::CONDITION_FAILED;
  }

  static WriteOutcome of(const Status& failure) { return {failure, 0, 0, 0, {}, {}}; }
  static WriteOutcome of(const engine::WriteResult& result);
  // Does not throw for lack of memory, because the write may have happened.
  static WriteOutcome of_engine(const Result<engine::WriteResult>& result);
  static WriteOutcome of(Status status, const kvh_result* result);
  // Borrows this.
  kvh_result to_abi() const;
  // Fills the sink, if this is an outcome that has one.
  void tell(kvh_result_sink sink) const;
};

}  // namespace kvhost::host
