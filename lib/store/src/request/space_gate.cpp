#include "request/space_gate.hpp"

#include <cstddef>
#include <utility>

#include "request/request_checks.hpp"

namespace kvhost::host {
namespace {

// What one batch may put into the key spaces of services and of request ids on a full disk.
constexpr std::size_t kMostPrivateBytes = std::size_t{256} << 10;

bool adds_data(const engine::WriteBatch& batch) {
  std::size_t private_bytes = 0;
  engine::WriteBatch::Reader reader = batch.reader();
  for (auto more = reader.next(); more && *more; more = reader.next()) {
    const auto& op = reader.op();
    if (!op || (op->type != engine::OpType::kPut && op->type != engine::OpType::kIncrement &&
                op->type != engine::OpType::kExpire)) {
      continue;
    }
    if (op->space < kClientSpaces) return true;
    private_bytes += op->key.size() + op->value.size();
  }
  return private_bytes > kMostPrivateBytes;
}

}  // namespace

Status SpaceGate::refusal(engine::Engine& engine) const {
  Status refusal = engine.background_error();
  if (refusal.is_ok() && is_cluster_full_.load(std::memory_order_relaxed)) {
    const std::lock_guard lock(mutex_);
    refusal = cluster_refusal_;
  }
  return refusal;
}

Status SpaceGate::admit(engine::Engine& engine, const engine::WriteBatch& batch) const {
  const Status cause = refusal(engine);
  // The engine and the strategy answer for every other fault themselves.
  return cause.code() == StatusCode::NO_SPACE && adds_data(batch) ? cause : Status();
}

void SpaceGate::set_cluster_refusal(Status refusal) {
  const std::lock_guard lock(mutex_);
  is_cluster_full_ = !refusal.is_ok();
  cluster_refusal_ = std::move(refusal);
}

}  // namespace kvhost::host
