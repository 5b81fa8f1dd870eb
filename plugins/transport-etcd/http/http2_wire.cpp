#include "http/http2_wire.hpp"

#include <nghttp2/nghttp2.h>

#include <algorithm>
#include <array>
#include <new>

#include "kvhost/assert.hpp"

// It came with nghttp2 1.67, and the library at run time may be newer or older than its header.
// NOLINTNEXTLINE(readability-redundant-declaration)
extern "C" [[gnu::weak]] void nghttp2_option_set_glitch_rate_limit(nghttp2_option* option,
                                                                   uint64_t burst, uint64_t rate);

namespace kvhost::etcd {
namespace {

constexpr uint32_t kStreamWindowBytes = 256 << 10;
constexpr int32_t kConnectionWindowBytes = 1 << 20;
constexpr uint64_t kNarrowAboveBytes = 2 << 20;
constexpr uint64_t kWidenBelowBytes = 256 << 10;
// The library's default of 33 resets a second is too low, because clients end each watch with one.
constexpr uint64_t kResetBurst = 10'000;
constexpr uint64_t kResetsPerSecond = 5'000;
// The library counts a DATA frame on a stream that we have reset as a glitch, and closes the
// connection after too many. A refused request may still have a whole window of them on its way.
constexpr uint64_t kGlitchesPerReset = 64;
// HTTP/2 counts this much for each header, besides its name and value.
constexpr std::size_t kHeaderOverheadBytes = 32;
constexpr std::array<uint8_t, 8> kDrainPing = {'d', 'r', 'a', 'i', 'n'};

std::string_view text_of(const uint8_t* bytes, std::size_t size) {
  return {reinterpret_cast<const char*>(bytes), size};
}

// The library copies the header and does not change it.
nghttp2_nv header_of(std::string_view name, std::string_view value) {
  const auto bytes = [](std::string_view text) {
    return reinterpret_cast<uint8_t*>(const_cast<char*>(text.data()));
  };
  return {bytes(name), bytes(value), name.size(), value.size(), NGHTTP2_NV_FLAG_NONE};
}

void add_trailers(const Exchange& exchange, std::vector<nghttp2_nv>& headers) {
  for (const auto& [name, value] : exchange.trailers) headers.push_back(header_of(name, value));
}

// The other errors concern a stream that the client has just closed.
void check_memory(int result) {
  if (result == NGHTTP2_ERR_NOMEM) throw std::bad_alloc();
}

}  // namespace

struct Http2Wire::Callbacks {
  // No exception may pass through the library.
  template <auto Callback, typename... Arguments>
  static auto guarded(nghttp2_session* /*session*/, Arguments... arguments, void* wire) noexcept
      -> decltype(Callback(std::declval<Http2Wire&>(), arguments...)) {
    try {
      return Callback(*static_cast<Http2Wire*>(wire), arguments...);
    } catch (const std::bad_alloc&) {
      return NGHTTP2_ERR_CALLBACK_FAILURE;
    }
  }

  static int begin_head(Http2Wire& wire, const nghttp2_frame* /*frame*/) {
    wire.head_ = {};
    wire.head_bytes_ = 0;
    return 0;
  }

  static int add_header(Http2Wire& wire, const nghttp2_frame* frame, const uint8_t* name,
                        std::size_t name_size, const uint8_t* value, std::size_t value_size,
                        uint8_t /*flags*/) {
    wire.head_bytes_ += name_size + value_size + kHeaderOverheadBytes;
    if (wire.head_bytes_ > kMaxHeadBytes) {
      nghttp2_submit_rst_stream(wire.session_, 0, frame->hd.stream_id, NGHTTP2_ENHANCE_YOUR_CALM);
      return NGHTTP2_ERR_TEMPORAL_CALLBACK_FAILURE;
    }
    wire.head_.add(text_of(name, name_size), text_of(value, value_size));
    return 0;
  }

  static int end_frame(Http2Wire& wire, const nghttp2_frame* frame) {
    const nghttp2_frame_hd& header = frame->hd;
    if (header.type == NGHTTP2_PING && (header.flags & NGHTTP2_FLAG_ACK) != 0 &&
        wire.drain_calls_ == 1 && frame->ping.opaque_data[0] == kDrainPing[0]) {
      wire.is_drain_confirmed_ = true;
    }
    if (header.type == NGHTTP2_SETTINGS && (header.flags & NGHTTP2_FLAG_ACK) != 0) {
      --wire.unconfirmed_settings_;
      wire.reopen_connection_window(0);
      for (const auto& [id, stream] : wire.streams_) wire.reopen_window(*stream.exchange);
    }
    if (header.type != NGHTTP2_HEADERS && header.type != NGHTTP2_DATA) return 0;
    // The library accepts streams until the GOAWAY has left, and only then refuses them. The client
    // repeats such a call elsewhere, so starting it here would execute it twice.
    if (header.stream_id > wire.last_stream_id_) return 0;
    if (header.type == NGHTTP2_HEADERS && frame->headers.cat == NGHTTP2_HCAT_REQUEST) {
      Stream& stream =
          wire.streams_.emplace(header.stream_id, Stream{wire.make_exchange_()}).first->second;
      stream.exchange->head = std::move(wire.head_);
      stream.exchange->stream_id = header.stream_id;
    }
    if (const Stream* const stream = wire.find(header.stream_id)) {
      stream->exchange->is_input_complete = (header.flags & NGHTTP2_FLAG_END_STREAM) != 0;
      stream->exchange->on_change();
      wire.reopen_window(*stream->exchange);
    }
    return 0;
  }

  static int add_data(Http2Wire& wire, uint8_t /*flags*/, int32_t id, const uint8_t* bytes,
                      std::size_t size) {
    wire.reopen_connection_window(size);
    Stream* const stream = wire.find(id);
    if (stream == nullptr || stream->exchange->is_output_complete) return 0;
    stream->exchange->input.tail() += text_of(bytes, size);
    return 0;
  }

  static int note_sent(Http2Wire& wire, const nghttp2_frame* frame) {
    const nghttp2_frame_hd& header = frame->hd;
    // A ping that is submitted together with the GOAWAY would overtake it.
    if (header.type == NGHTTP2_GOAWAY && wire.drain_calls_ == 1) {
      check_memory(nghttp2_submit_ping(wire.session_, 0, kDrainPing.data()));
    }
    // Without the reset, a stream would stay open until the client ends its request.
    if ((header.type == NGHTTP2_HEADERS || header.type == NGHTTP2_DATA) &&
        (header.flags & NGHTTP2_FLAG_END_STREAM) != 0 &&
        nghttp2_session_get_stream_remote_close(wire.session_, header.stream_id) == 0) {
      check_memory(nghttp2_submit_rst_stream(wire.session_, 0, header.stream_id, NGHTTP2_NO_ERROR));
    }
    return 0;
  }

  static int close_stream(Http2Wire& wire, int32_t id, uint32_t /*error*/) {
    if (const auto closed = wire.streams_.extract(id)) {
      closed.mapped().exchange->is_closed = true;
      closed.mapped().exchange->on_change();
    }
    return 0;
  }

  static ssize_t take_output(Http2Wire& wire, int32_t id, uint8_t* into, std::size_t capacity,
                             uint32_t* flags, nghttp2_data_source* source) {
    Exchange& exchange = *static_cast<Exchange*>(source->ptr);
    const std::size_t count = exchange.output.view().copy(reinterpret_cast<char*>(into), capacity);
    exchange.output.consume(count);
    if (count != 0) exchange.on_change();
    if (!exchange.output.empty() || !exchange.is_output_complete) {
      return count == 0 ? ssize_t{NGHTTP2_ERR_DEFERRED} : static_cast<ssize_t>(count);
    }
    *flags |= NGHTTP2_DATA_FLAG_EOF;
    if (!exchange.trailers.empty()) {
      *flags |= NGHTTP2_DATA_FLAG_NO_END_STREAM;
      std::vector<nghttp2_nv> trailers;
      add_trailers(exchange, trailers);
      check_memory(nghttp2_submit_trailer(wire.session_, id, trailers.data(), trailers.size()));
    }
    return static_cast<ssize_t>(count);
  }

  static void install(nghttp2_session_callbacks* all) {
    using Frame = const nghttp2_frame*;
    using Bytes = const uint8_t*;
    nghttp2_session_callbacks_set_on_begin_headers_callback(all, &guarded<&begin_head, Frame>);
    nghttp2_session_callbacks_set_on_header_callback(
        all, &guarded<&add_header, Frame, Bytes, std::size_t, Bytes, std::size_t, uint8_t>);
    nghttp2_session_callbacks_set_on_frame_recv_callback(all, &guarded<&end_frame, Frame>);
    nghttp2_session_callbacks_set_on_data_chunk_recv_callback(
        all, &guarded<&add_data, uint8_t, int32_t, Bytes, std::size_t>);
    nghttp2_session_callbacks_set_on_frame_send_callback(all, &guarded<&note_sent, Frame>);
    nghttp2_session_callbacks_set_on_stream_close_callback(
        all, &guarded<&close_stream, int32_t, uint32_t>);
  }
};

Http2Wire::Http2Wire(MakeExchange make_exchange, uint32_t max_streams)
    : make_exchange_(std::move(make_exchange)) {
  nghttp2_session_callbacks* callbacks = nullptr;
  nghttp2_option* options = nullptr;
  if (nghttp2_session_callbacks_new(&callbacks) == 0 && nghttp2_option_new(&options) == 0) {
    Callbacks::install(callbacks);
    nghttp2_option_set_no_auto_window_update(options, 1);
    // Some of etcd's clients send an :authority that is not a host name, which these checks would
    // refuse. Nothing here relies on them: frames delimit the body, and no header is passed on.
    nghttp2_option_set_no_http_messaging(options, 1);
    nghttp2_option_set_no_closed_streams(options, 1);
    nghttp2_option_set_stream_reset_rate_limit(options, kResetBurst, kResetsPerSecond);
    if (nghttp2_option_set_glitch_rate_limit != nullptr) {
      nghttp2_option_set_glitch_rate_limit(options, kGlitchesPerReset * kResetBurst,
                                           kGlitchesPerReset * kResetsPerSecond);
    }
    if (nghttp2_session_server_new2(&session_, callbacks, this, options) != 0) session_ = nullptr;
  }
  nghttp2_option_del(options);
  nghttp2_session_callbacks_del(callbacks);
  if (session_ == nullptr) throw std::bad_alloc();
  const std::array<nghttp2_settings_entry, 3> settings = {
      {{NGHTTP2_SETTINGS_MAX_CONCURRENT_STREAMS, max_streams},
       {NGHTTP2_SETTINGS_INITIAL_WINDOW_SIZE, kStreamWindowBytes},
       {NGHTTP2_SETTINGS_MAX_HEADER_LIST_SIZE, kMaxHeadBytes}}};
  is_broken_ = nghttp2_submit_settings(session_, 0, settings.data(), settings.size()) != 0 ||
               nghttp2_session_set_local_window_size(session_, 0, 0, kConnectionWindowBytes) != 0;
}

Http2Wire::~Http2Wire() {
  nghttp2_session_del(session_);
  for (const auto& [id, stream] : streams_) {
    stream.exchange->is_closed = true;
    stream.exchange->on_change();
  }
}

Http2Wire::Stream* Http2Wire::find(int32_t id) {
  const auto found = streams_.find(id);
  return found == streams_.end() ? nullptr : &found->second;
}

std::size_t Http2Wire::receive(std::string_view bytes) {
  const auto* const data = reinterpret_cast<const uint8_t*>(bytes.data());
  is_broken_ = is_broken_ || nghttp2_session_mem_recv(session_, data, bytes.size()) < 0;
  // gRPC's C core sends its waiting requests after the answer to the ping, in the same write.
  if (is_drain_confirmed_ && drain_calls_ == 1) drain();
  return bytes.size();
}

void Http2Wire::set_backlog(uint64_t bytes) {
  const bool is_narrow = bytes > (is_narrow_ ? kWidenBelowBytes : kNarrowAboveBytes);
  if (is_broken_ || is_narrow == is_narrow_ || (is_narrow_ && unconfirmed_settings_ != 0)) return;
  is_narrow_ = is_narrow;
  const nghttp2_settings_entry window{NGHTTP2_SETTINGS_INITIAL_WINDOW_SIZE,
                                      is_narrow ? uint32_t{kFreeInputBytes} : kStreamWindowBytes};
  check_memory(nghttp2_submit_settings(session_, 0, &window, 1));
  ++unconfirmed_settings_;
}

// The library enforces narrow windows only after the client has confirmed them.
void Http2Wire::reopen_connection_window(std::size_t bytes) {
  withheld_bytes_ += bytes;
  if (is_narrow_ && unconfirmed_settings_ != 0) return;
  check_memory(nghttp2_session_consume_connection(session_, std::exchange(withheld_bytes_, 0)));
}

void Http2Wire::reopen_window(const Exchange& exchange) {
  // A confirmation of the settings changes all windows, and this is called again then.
  if (unconfirmed_settings_ != 0 || exchange.is_input_complete || exchange.is_output_complete ||
      exchange.input.size() >= exchange.wanted_input_bytes) {
    return;
  }
  const int32_t id = exchange.stream_id;
  const auto wanted = static_cast<int32_t>(std::clamp<std::size_t>(
      exchange.wanted_input_bytes - exchange.input.size(),
      is_narrow_ ? kFreeInputBytes : kStreamWindowBytes, kStreamWindowBytes));
  // It is negative if the window was narrowed after the client had used it.
  const int32_t open = nghttp2_session_get_stream_effective_local_window_size(session_, id) -
                       nghttp2_session_get_stream_effective_recv_data_length(session_, id);
  if (open > wanted / 2) return;
  check_memory(nghttp2_submit_window_update(session_, 0, id, wanted - open));
}

void Http2Wire::update(Exchange& exchange) {
  Stream* const stream = find(exchange.stream_id);
  KVHOST_ASSERT(stream != nullptr, "a closed exchange is updated");
  if (is_broken_) return;
  reopen_window(exchange);
  if (exchange.status == 0) return;
  if (!std::exchange(stream->has_response, true)) return submit_response(exchange);
  check_memory(nghttp2_session_resume_data(session_, exchange.stream_id));
}

void Http2Wire::submit_response(Exchange& exchange) {
  const std::string status = std::to_string(exchange.status);
  std::vector<nghttp2_nv> headers = {header_of(":status", status),
                                     header_of("content-type", exchange.content_type)};
  if (!exchange.head.is_grpc) headers.push_back(header_of("cache-control", "no-store"));
  if (!exchange.retry_after.empty())
    headers.push_back(header_of("retry-after", exchange.retry_after));
  if (exchange.head.method == "HEAD") exchange.output = {};
  const bool has_body = !exchange.is_output_complete || !exchange.output.empty();
  if (!has_body) add_trailers(exchange, headers);
  const nghttp2_data_provider body{
      {.ptr = &exchange},
      &Callbacks::guarded<&Callbacks::take_output, int32_t, uint8_t*, std::size_t, uint32_t*,
                          nghttp2_data_source*>};
  check_memory(nghttp2_submit_response(session_, exchange.stream_id, headers.data(), headers.size(),
                                       has_body ? &body : nullptr));
}

void Http2Wire::produce(std::string& out, std::size_t limit) {
  while (!is_broken_ && out.size() < limit) {
    const uint8_t* bytes = nullptr;
    const ssize_t count = nghttp2_session_mem_send(session_, &bytes);
    is_broken_ = count < 0;
    if (count <= 0) return;
    out += text_of(bytes, static_cast<std::size_t>(count));
  }
}

// The first GOAWAY still admits the requests that are on their way. They have all arrived when the
// client answers the ping that follows it.
void Http2Wire::drain() {
  if (is_broken_) return;
  if (++drain_calls_ == 1) {
    check_memory(nghttp2_submit_shutdown_notice(session_));
  } else if (drain_calls_ == 2) {
    last_stream_id_ = nghttp2_session_get_last_proc_stream_id(session_);
    check_memory(nghttp2_submit_goaway(session_, 0, last_stream_id_, NGHTTP2_NO_ERROR, nullptr, 0));
  }
}

void Http2Wire::probe() {
  if (!is_broken_) check_memory(nghttp2_submit_ping(session_, 0, nullptr));
}

bool Http2Wire::is_finished() const {
  return is_broken_ ||
         (nghttp2_session_want_read(session_) == 0 && nghttp2_session_want_write(session_) == 0);
}

}  // namespace kvhost::etcd
