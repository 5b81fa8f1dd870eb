#include "session/exchange.hpp"

#include <charconv>
#include <chrono>
#include <cmath>
#include <optional>

#include "kvhost/moment_text.hpp"
#include "kvhost/shard_map.hpp"
#include "kvhost/transport_address.hpp"
#include "session/leader_redirect.hpp"
#include "session/session.hpp"

namespace kvhost::http {
namespace {

constexpr std::size_t kMaxIdBytes = 128;
constexpr double kMaxTimeoutSeconds = 86'400;

bool is_plain_text(std::string_view text) {
  for (const char c : text) {
    if (c < 0x20 || c > 0x7e) return false;
  }
  return true;
}

Result<uint64_t> deadline_from(std::string_view seconds_text, TimePoint now) {
  double seconds = 0;
  const char* const end = seconds_text.data() + seconds_text.size();
  const auto parsed = std::from_chars(seconds_text.data(), end, seconds);
  if (parsed.ec != std::errc() || parsed.ptr != end || !std::isfinite(seconds) || seconds <= 0 ||
      seconds > kMaxTimeoutSeconds) {
    return Status(
        StatusCode::INVALID_ARGUMENT,
        "the header Request-Timeout must be a number of seconds above 0 and at most 86400");
  }
  const auto at = now.time_since_epoch() + std::chrono::duration<double>(seconds);
  return static_cast<uint64_t>(std::chrono::duration_cast<std::chrono::nanoseconds>(at).count());
}

Result<ReadLevel> read_level_from(std::optional<std::string_view> text) {
  if (!text || text->empty()) return ReadLevel::kDefault;
  if (*text == "local") return ReadLevel::kLocal;
  if (*text == "leader") return ReadLevel::kLeader;
  if (*text == "linearizable") return ReadLevel::kLinearizable;
  return Status(StatusCode::INVALID_ARGUMENT,
                "the parameter \"consistency\" must be local, leader or linearizable");
}

Result<Moment> moment_from(std::string text) {
  // A query turns the unescaped plus sign of a zone into a space.
  const std::size_t space = text.rfind(' ');
  if (space != std::string::npos && space + 6 == text.size()) text[space] = '+';
  const Result<Moment> moment = parse_moment(text);
  return moment ? moment : moment.error().with_context("the parameter \"at\"");
}

}  // namespace

class Exchange::Wake final : public Task {
 public:
  Wake(std::shared_ptr<HttpSession> session, std::weak_ptr<Exchange> exchange)
      : session_(std::move(session)), exchange_(std::move(exchange)) {}
  void run() override {
    session_->continue_with([this] {
      if (const ExchangePtr exchange = exchange_.lock()) exchange->wake();
    });
  }

 private:
  const std::shared_ptr<HttpSession> session_;
  const std::weak_ptr<Exchange> exchange_;
};

Exchange::Exchange(std::shared_ptr<HttpSession> session, Request&& request, const Route* route,
                   std::string&& capture)
    : session_(std::move(session)),
      request_(std::move(request)),
      route_(route),
      capture_(std::move(capture)) {
  const std::string_view given = request_.header("X-Request-Id");
  const bool usable = !given.empty() && given.size() <= kMaxIdBytes && is_plain_text(given);
  request_id_ = usable ? std::string(given) : service().make_request_id();
}

Service& Exchange::service() const { return session_->service(); }

Status Exchange::prepare_call() {
  const std::string_view id = request_.header("Idempotency-Key");
  if (id.size() > kMaxIdBytes) {
    return {StatusCode::INVALID_ARGUMENT, "the header Idempotency-Key is longer than 128 bytes"};
  }
  call_.request_id = id;
  call_.trace = request_.header("traceparent").substr(0, kMaxIdBytes);
  if (request_.has_header("Request-Timeout")) {
    KVHOST_TRY_ASSIGN(call_.deadline_ns,
                      deadline_from(request_.header("Request-Timeout"), service().loop.now()));
  }
  KVHOST_TRY_ASSIGN(call_.read_level, read_level_from(request_.target.parameter("consistency")));
  if (const auto at = request_.target.parameter("at")) {
    KVHOST_TRY_ASSIGN(call_.at, moment_from(std::string(*at)));
  }
  call_.session = store_session_->id();
  call_.token = service().make_token();
  return {};
}

void Exchange::respond(Response response) {
  response_ = std::move(response);
  answered_ = true;
  set_complete();
  session_->note_answer(*this);
}

void Exchange::fail(const Status& status, ProblemExtras extras) {
  std::optional<std::string> elsewhere;
  if (status.code() == StatusCode::NOT_LEADER) {
    elsewhere = leader_url(service().store, status);
  } else if (const auto owner = ShardRedirect::of(
                 redirect_for(status, "http", service().limits.uses_tls), "http")) {
    elsewhere = (service().limits.uses_tls ? "https://" : "http://") + owner->address;
  }
  if (!elsewhere) return respond(problem(status, extras));
  extras.http_status = 307;
  Response redirect = problem(status, extras);
  redirect.add("Location", *elsewhere + std::string(request_.raw_target()));
  respond(std::move(redirect));
}

void Exchange::name_shard(Response& response) const {
  const std::string shard = service().store.shard_id();
  if (shard.empty()) return;
  response.add("Kvhost-Shard", shard);
  if (response.body.ends_with('}')) {
    response.body.insert(response.body.size() - 1, R"(,"shard":")" + shard + '"');
  }
}

void Exchange::begin_stream(Response head) {
  name_shard(head);
  response_ = std::move(head);
  response_.streamed = true;
  answered_ = true;
  session_->note_answer(*this);
}

void Exchange::send(std::string_view piece) {
  if (piece.empty() || request_.is_head()) return;
  if (request_.is_http_1_0()) {
    pieces_.emplace_back(piece);
  } else {
    char size[20];
    const auto end = std::to_chars(size, size + sizeof(size), piece.size(), 16).ptr;
    std::string chunk(size, end);
    chunk.reserve(chunk.size() + piece.size() + 4);
    chunk += "\r\n";
    chunk += piece;
    chunk += "\r\n";
    pieces_.push_back(std::move(chunk));
  }
}

void Exchange::finish_stream() {
  if (!request_.is_head() && !request_.is_http_1_0()) pieces_.emplace_back("0\r\n\r\n");
  set_complete();
}

void Exchange::break_off() {
  broken_ = true;
  set_complete();
}

void Exchange::set_complete() {
  complete_ = true;
  more_ = nullptr;
  waiter_.reset();
  wakes_at_.reset();
}

std::function<void()> Exchange::waker() {
  return [session = session_, self = weak_from_this()] {
    session->service().loop.post(std::make_unique<Wake>(session, self));
  };
}

void Exchange::wake() {
  // The time that a client chose to wait is not latency.
  arrived_ = service().loop.now();
  if (const std::shared_ptr<Waiter> waiter = waiter_) waiter->on_wake(shared_from_this());
}

}  // namespace kvhost::http
