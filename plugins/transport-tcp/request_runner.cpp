#include "request_runner.hpp"

#include <string>
#include <utility>

#include "kvhost/detail/boundary.hpp"
#include "wire/handshake.hpp"

namespace kvhost::tcp {

RequestRunner::RequestRunner(std::shared_ptr<ReplyBox> box, TcpMetrics& metrics,
                             uint64_t max_frame_bytes, std::size_t max_watches)
    : box_(std::move(box)),
      metrics_(metrics),
      max_frame_bytes_(max_frame_bytes),
      watches_(*box_, metrics, max_frame_bytes, max_watches) {}

std::optional<std::string_view> RequestRunner::run(const Frame& frame, uint64_t arrived_ns) {
  if (!idle_) idle_ = std::make_unique<StoreCall>(box_, metrics_, max_frame_bytes_);
  now_ns_ = arrived_ns;
  idle_->restart(frame.opcode, frame.request_id, now_ns_);
  Status decoded = decoder_.decode(frame);
  // A host without the feature would mistake the moment for a snapshot.
  if (decoded.is_ok() && decoder_.request().context.at &&
      (box_->features() & kFeatureHistory) == 0) {
    decoded = {StatusCode::NOT_SUPPORTED, "a moment needs feature bit 2 in the handshake"};
  }
  const bool uses_leases =
      decoder_.request().has_leased_puts || frame.opcode == static_cast<uint16_t>(Opcode::kLease);
  if (uses_leases && !KVH_HAS(&box_->store(), kvh_store, lease)) {
    decoded = {StatusCode::NOT_SUPPORTED, "leases need plugin ABI 1.2; upgrade kvhost"};
  }
  if (!decoded.is_ok()) {
    idle_->finish_error(decoded);
    return idle_->frame();
  }
  const auto opcode = static_cast<Opcode>(frame.opcode);
  if (opcode >= Opcode::kWatchOpen && opcode <= Opcode::kWatchClose) {
    watches_.run(opcode, frame.request_id, decoder_.request());
    return std::nullopt;
  }
  if (!start(*idle_, opcode, frame.request_id)) {
    // While it is pending it owns itself, and may be gone already.
    (void)idle_.release();
    return std::nullopt;
  }
  return idle_->frame();
}

kvh_call RequestRunner::circumstances(uint64_t id, uint64_t now_ns) const {
  const RequestContext& context = decoder_.request().context;
  kvh_call call{};
  call.size = sizeof(call);
  call.space = context.space;
  call.read_level = context.read_level;
  call.session = box_->session();
  if (context.deadline_ms != 0) {
    call.deadline_ns = now_ns + uint64_t{context.deadline_ms} * 1'000'000;
  }
  call.token = id;
  call.snapshot = context.at ? context.at->value : context.snapshot;
  if (context.at) call.flags |= context.at->is_time() ? KVH_CALL_AT_TIME : KVH_CALL_AT_VERSION;
  call.request_id = detail::to_bytes(context.idempotency_id);
  call.trace = detail::to_bytes(context.trace);
  return call;
}

bool RequestRunner::start(StoreCall& call, Opcode opcode, uint64_t id) {
  const kvh_call around = circumstances(id, now_ns_);
  const DecodedRequest& request = decoder_.request();
  switch (opcode) {
    case Opcode::kRead:
      return call.read(around, request);
    case Opcode::kWrite:
      return call.write(around, request);
    case Opcode::kScan:
    case Opcode::kResolve:
      return call.scan(around, request);
    case Opcode::kCursorNext:
      return call.cursor_next(around, request);
    case Opcode::kCount:
      return call.count(around, request);
    case Opcode::kLease:
      return call.lease(around, request);
    case Opcode::kCommand:
      return call.command(around, request);
    case Opcode::kAuthenticate:
      return call.log_in(around, request);
    default:
      return finish_quick(call, opcode);
  }
}

bool RequestRunner::finish_quick(StoreCall& call, Opcode opcode) {
  const kvh_store& store = box_->store();
  const DecodedRequest& request = decoder_.request();
  const uint64_t session = box_->session();
  const kvh_call around = circumstances(0, now_ns_);
  kvh_error error = detail::make_error();
  std::string text;
  uint64_t handle = 0;
  int32_t code = KVH_OK;
  // The store calls behind these opcodes cannot report a missing login.
  if (opcode == Opcode::kPing || opcode == Opcode::kCancel || opcode == Opcode::kSnapshotClose ||
      opcode == Opcode::kCursorClose || opcode == Opcode::kShardView) {
    const std::string_view name =
        kRequestOpcodes[request_index(static_cast<uint16_t>(opcode))].name;
    if (const Status allowed = Store(&store).authorize(session, 0, name); !allowed.is_ok()) {
      call.finish_error(allowed);
      return true;
    }
  }
  switch (opcode) {
    case Opcode::kPing:
      text = request.text;
      break;
    case Opcode::kCancel:
      store.cancel(store.self, session, request.handle);
      watches_.cancel(request.handle);
      break;
    case Opcode::kSnapshotOpen:
      code = store.snapshot_open(store.self, &around, &handle, &error);
      break;
    case Opcode::kSnapshotClose:
      store.snapshot_close(store.self, session, request.handle);
      break;
    case Opcode::kCursorOpen: {
      const kvh_range range = request.range.to_abi();
      code = store.cursor_open(store.self, &around, &range, &handle, &error);
      break;
    }
    case Opcode::kCursorClose:
      store.cursor_close(store.self, session, request.handle);
      break;
    case Opcode::kInfo:
      code = store.session_info(store.self, session, detail::to_bytes(request.name),
                                detail::string_sink(text), &error);
      break;
    case Opcode::kShardView: {
      Result<std::string> view = Store(&store).shard_view(session);
      code = detail::write_status(&error, view.status());
      if (view) text = std::move(*view);
      break;
    }
    default:
      code = detail::write_error(&error, KVH_INTERNAL, "the opcode has no handler");
  }
  if (code != KVH_OK) {
    call.finish_error(detail::read_status(code, &error));
  } else if (handle != 0) {
    call.finish_handle(handle);
  } else {
    call.finish_text(text);
  }
  return true;
}

}  // namespace kvhost::tcp
