// GET /v1/watch: the changes of a range, as server-sent events or as JSON lines.
#include <charconv>

#include "api/admission.hpp"
#include "api/handlers.hpp"
#include "api/range_query.hpp"
#include "kvhost/watch.hpp"
#include "session/service.hpp"

namespace kvhost::http {
namespace {

// A browser reconnects with the original URL, so the header overrides the parameter.
Result<std::optional<uint64_t>> start_version(const Request& request) {
  std::string_view source = "the header Last-Event-ID";
  std::string_view text = request.header("Last-Event-ID");
  if (text.empty()) {
    source = "the parameter \"from\"";
    text = request.target.parameter("from").value_or("");
  }
  if (text.empty()) return std::optional<uint64_t>();
  uint64_t version = 0;
  const auto parsed = std::from_chars(text.begin(), text.end(), version);
  if (parsed.ec != std::errc() || parsed.ptr != text.end() || version == KVH_WATCH_NOW) {
    return Status(StatusCode::INVALID_ARGUMENT,
                  std::string(source) + " must be a version, which is a non-negative integer");
  }
  return std::optional(version);
}

class EventStream final : public Waiter {
 public:
  EventStream(Exchange& exchange, bool reports_start)
      : is_lines_(accepted_type(exchange.request(), {kNdjson, kEventStream}) == kNdjson),
        reports_start_(reports_start),
        watch_(
            exchange.service().store,
            [this](const EventView& event, std::string& out) { encode(event, out); },
            exchange.waker()) {}

  Status open(const Call& call, const WatchRequest& request) { return watch_.open(call, request); }

  void on_wake(const ExchangePtr& exchange) override {
    const BufferedWatch::Taken taken = watch_.take();
    ProblemExtras extras;
    if (taken.end.code() == StatusCode::COMPACTED) {
      extras.members["oldest_version"] = taken.version;
    }
    if (!taken.has_begun) return exchange->fail(taken.end, extras);
    if (!std::exchange(has_head_, true)) exchange->begin_stream(head());
    exchange->send(taken.bytes);
    if (taken.end.is_ok() && !exchange->request().is_head()) {
      owed_credit_ += taken.cost;
      // The exchange does not call this after it has released its waiter.
      return exchange->when_writable([this] { watch_.add_credit(std::exchange(owed_credit_, 0)); });
    }
    if (!taken.end.is_ok()) {
      const std::string last = R"({"type":"error","error":)" + problem(taken.end, extras).body;
      exchange->send(is_lines_ ? last + "}\n" : "data: " + last + "}\n\n");
    }
    exchange->finish_stream();
  }
  void on_drain() override { watch_.drain(); }

 private:
  Response head() const {
    Response response;
    response.content_type = is_lines_ ? kNdjson : kEventStream;
    response.add("Vary", "Accept");
    // Otherwise nginx holds events back until its buffer is full.
    response.add("X-Accel-Buffering", "no");
    return response;
  }
  void encode(const EventView& event, std::string& out) const {
    if (event.type == EventType::kBegin && !reports_start_) return;
    if (!is_lines_) {
      if (event.is_last_of_batch) out.append("id: ").append(std::to_string(event.version)) += '\n';
      out += "data: ";
    }
    append_event_json(out, event);
    out += is_lines_ ? "\n" : "\n\n";
  }

  const bool is_lines_;
  const bool reports_start_;
  bool has_head_ = false;
  uint64_t owed_credit_ = 0;
  BufferedWatch watch_;
};

}  // namespace

void watch_range(const ExchangePtr& exchange) {
  const auto query = RangeQuery::parse(exchange->request().target);
  if (!query) return exchange->fail(query.error());
  const auto from = start_version(exchange->request());
  if (!from) return exchange->fail(from.error());
  auto stream = std::make_shared<EventStream>(*exchange, !from->has_value());
  const Status opened = stream->open(
      exchange->call(), {.range = query->range(), .from = *from, .previous = query->previous});
  opened.is_ok() ? exchange->wait(std::move(stream)) : exchange->fail(opened);
}

}  // namespace kvhost::http
