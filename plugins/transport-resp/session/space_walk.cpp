#include "session/space_walk.hpp"

#include "kvhost/detail/boundary.hpp"

namespace kvhost::resp {

namespace {

constexpr uint64_t kPageBytes = uint64_t{1} << 20;

}  // namespace

Status SpaceWalk::open(const Range& range, uint64_t snapshot) {
  space_ = range.space;
  kvh_call call = flight_.call_in(space_);
  call.snapshot = snapshot;
  kvh_range raw{sizeof(kvh_range),
                KVH_RANGE_KEYS_ONLY | KVH_RANGE_GRANTED_ONLY,
                detail::to_bytes(range.start),
                {nullptr, 0}};
  if (range.end) {
    raw.end = detail::to_bytes(*range.end);
  } else {
    raw.flags |= KVH_RANGE_TO_END;
  }
  if (range.is_reverse) raw.flags |= KVH_RANGE_REVERSE;
  kvh_error error = detail::make_error();
  const kvh_store& store = flight_.session().server().store;
  const int32_t code = store.cursor_open(store.self, &call, &raw, &cursor_, &error);
  if (code != KVH_OK) cursor_ = 0;
  return detail::read_status(code, &error);
}

Flight::Wait SpaceWalk::next(uint64_t max_rows) {
  rows_.clear();
  return flight_.call(&kvh_store::cursor_next, space_, cursor_, max_rows, kPageBytes,
                      kvh_entry_sink{&on_rows, this});
}

Flight::Wait SpaceWalk::estimate(KeyspaceCount& count) {
  const kvh_range all{sizeof(all), KVH_RANGE_TO_END | KVH_RANGE_GRANTED_ONLY, {}, {}};
  const auto take = [](void* ctx, const kvh_key_count* found) noexcept {
    *static_cast<KeyspaceCount*>(ctx) = {found->keys, found->keys_with_ttl};
  };
  return flight_.call(&kvh_store::estimate_keys, space_, &all, kvh_key_count_sink{take, &count});
}

SpaceWalk::~SpaceWalk() {
  const kvh_store& store = flight_.session().server().store;
  if (cursor_ != 0) store.cursor_close(store.self, flight_.session().store_session(), cursor_);
}

int32_t SpaceWalk::on_rows(void* ctx, const kvh_entry* entries, uint64_t count,
                           uint64_t stride) KVH_NOEXCEPT {
  auto& self = *static_cast<SpaceWalk*>(ctx);
  return self.flight_.in_sink([&] {
    for (uint64_t i = 0; i < count; ++i) {
      const kvh_entry& entry = detail::strided(entries, stride, i);
      self.rows_.push_back({std::string(detail::to_view(entry.key)), entry.expires_at_ms != 0});
    }
  });
}

}  // namespace kvhost::resp
