// GET /{key}?wait=: responds when the key no longer has the version in If-None-Match.
#include <algorithm>
#include <charconv>
#include <chrono>

#include "api/handlers.hpp"
#include "api/preconditions.hpp"
#include "kvhost/watch.hpp"
#include "session/store_call.hpp"

namespace kvhost::http {
namespace {

Result<TimePoint> end_of_wait(const Exchange& exchange) {
  const std::string_view text = exchange.request().target.parameter("wait").value_or("");
  double seconds = -1;
  const std::string_view unit(std::from_chars(text.begin(), text.end(), seconds).ptr, text.end());
  if (unit == "ms") seconds /= 1000;
  if (unit == "m") seconds *= 60;
  if (unit == "h") seconds *= 3600;
  const bool is_unit = unit.empty() || unit == "ms" || unit == "s" || unit == "m" || unit == "h";
  if (!is_unit || !(seconds >= 0 && seconds <= 3600)) {
    return Status(StatusCode::INVALID_ARGUMENT,
                  "the parameter \"wait\" must be a duration of at most 1h, such as 30s or 500ms");
  }
  if (!exchange.request().has_header("If-None-Match")) {
    return Status(
        StatusCode::INVALID_ARGUMENT,
        "the parameter \"wait\" requires the header If-None-Match with the key's ETag, or "
        "with \"0\" for a key that does not exist yet");
  }
  const TimePoint end = exchange.service().loop.now() + std::chrono::ceil<TimePoint::duration>(
                                                            std::chrono::duration<double>(seconds));
  const uint64_t deadline_ns = exchange.call().deadline_ns;
  return deadline_ns == 0 ? end : std::min(end, TimePoint(std::chrono::nanoseconds(deadline_ns)));
}

// The watch opens before the first read, so no change can fall between them.
class KeyWait final : public Waiter, public std::enable_shared_from_this<KeyWait> {
 public:
  KeyWait(Exchange& exchange, TimePoint until)
      : until_(until), watch_(exchange.service().store, &mark_change, exchange.waker()) {}

  Status open(const Exchange& exchange) {
    const std::string end = exchange.key() + '\0';
    return watch_.open(exchange.call(), {{exchange.key(), end}});
  }
  void read(const ExchangePtr& exchange) {
    is_reading_ = true;
    store_read(exchange, exchange->key(),
               [self = shared_from_this()](const ExchangePtr& done, const Status& status,
                                           OwnedEntry entry) {
                 status.is_ok() ? self->evaluate(done, std::move(entry)) : done->fail(status);
               });
  }
  void on_wake(const ExchangePtr& exchange) override {
    // evaluate() takes the events that arrive during a read.
    if (is_reading_) return;
    const BufferedWatch::Taken taken = watch_.take();
    watch_.add_credit(taken.cost);
    const StatusCode end = taken.end.code();
    const TimePoint now = exchange->service().loop.now();
    if (end == StatusCode::COMPACTED) until_ = now;
    if (!taken.bytes.empty() || now >= expires_at_ || end == StatusCode::COMPACTED) {
      return read(exchange);
    }
    if (end != StatusCode::OK && end != StatusCode::DRAINING) return exchange->fail(taken.end);
    if (end == StatusCode::DRAINING || now >= until_) return respond_with_entry(*exchange, known_);
    exchange->wake_at(std::min(until_, expires_at_));
  }
  void on_drain() override { watch_.drain(); }

 private:
  static void mark_change(const EventView& event, std::string& out) {
    if (event.type != EventType::kBegin && event.type != EventType::kProgress) out = "changed";
  }
  void evaluate(const ExchangePtr& exchange, OwnedEntry entry) {
    is_reading_ = false;
    const Request& request = exchange->request();
    const TimePoint now = exchange->service().loop.now();
    const bool is_known =
        entry.found ? is_known_version(request, entry.version)
                    : request.header_list("If-None-Match") != "*" && is_known_version(request, 0);
    if (!is_known || now >= until_) return respond_with_entry(*exchange, std::move(entry));
    known_ = {entry.found, {}, entry.version, 0};
    // Expiry sends no event.
    expires_at_ =
        entry.ttl_ms == 0
            ? TimePoint::max()
            : now + std::chrono::milliseconds(std::min<uint64_t>(entry.ttl_ms, 86'400'000));
    on_wake(exchange);
  }

  TimePoint until_;
  TimePoint expires_at_;
  OwnedEntry known_;
  bool is_reading_ = false;
  BufferedWatch watch_;
};

}  // namespace

void wait_for_key(const ExchangePtr& exchange) {
  const auto until = end_of_wait(*exchange);
  if (!until) return exchange->fail(until.error());
  const auto wait = std::make_shared<KeyWait>(*exchange, *until);
  if (const Status opened = wait->open(*exchange); !opened.is_ok()) return exchange->fail(opened);
  exchange->wait(wait);
  wait->read(exchange);
}

}  // namespace kvhost::http
