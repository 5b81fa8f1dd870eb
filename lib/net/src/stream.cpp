#include "stream.hpp"

#include <algorithm>
#include <array>
#include <cerrno>
#include <string>

#include "kvhost/listen.hpp"

namespace kvhost::net {
namespace {

constexpr std::size_t kRecordBytes = 16 << 10;
constexpr char kHandshakeRecord = 0x16;

}  // namespace

// The socket is registered again, because its events since the accept had no reader.
void Stream::watch(Reactor::Reader& reader) {
  const auto protocol = socket_.local_endpoint().protocol();
  ScopedFd descriptor(socket_.release());
  registration_ = reactor_.watch(reader, [&] {
    socket_.assign(protocol, descriptor.get());
    descriptor.release();
  });
  socket_.non_blocking(true);
}

std::size_t Stream::read_plain(std::span<char> into, error_code& failure) {
  const auto [count, is_drained] = read_tcp(descriptor(), into);
  if (count > 0) {
    // A reset can share its event with the last bytes, and only a further read reports it.
    is_readable_ = has_failed_ || !is_drained;
    return static_cast<std::size_t>(count);
  }
  if (count == 0) {
    failure = boost::asio::error::eof;
  } else if (errno == EAGAIN) {
    // Linux also returns EAGAIN for a read that starts at urgent data while a signal is pending.
    is_readable_ = is_ready(POLLIN);
  } else if (errno != EINTR) {
    failure.assign(errno, boost::system::system_category());
  }
  return 0;
}

Result<Stream::Handshake> Stream::handshake(const tls::Context& context,
                                            const std::string& protocols) {
  std::array<char, kRecordBytes> bytes;
  error_code failure;
  const std::size_t count = read_plain(bytes, failure);
  if (failure) return Handshake::kAbandoned;
  if (tls_ == nullptr) {
    if (count == 0) return Handshake::kNeedsInput;
    if (bytes[0] != kHandshakeRecord) return Handshake::kPlainText;
    tls_ = std::make_unique<tls::Session>(context);
    if (!protocols.empty()) tls_->offer_protocols(protocols);
  }
  tls_->feed({bytes.data(), count});
  const Result<bool> is_done = tls_->handshake();
  const bool is_flushed = flush_ciphertext(failure);
  if (!is_done) return is_done.error();
  if (failure) return Handshake::kAbandoned;
  if (!is_flushed) return Handshake::kNeedsRoom;
  // The first request may have arrived together with the end of the handshake.
  has_plaintext_ = *is_done;
  return *is_done ? Handshake::kDone : Handshake::kNeedsInput;
}

std::size_t Stream::decrypt(std::span<char> buffer, std::size_t received, error_code& failure) {
  if (failure) return 0;
  try {
    tls_->feed({buffer.data(), received});
    const Result<std::size_t> count = tls_->decrypt(buffer);
    if (count) {
      has_plaintext_ = *count == buffer.size() || tls_->is_at_end();
      if (*count == 0 && tls_->is_at_end()) failure = boost::asio::error::eof;
      return *count;
    }
  } catch (const std::bad_alloc&) {
    // The connection is aborted, as for invalid input.
  }
  failure = boost::asio::error::connection_aborted;
  return 0;
}

bool Stream::flush_ciphertext(error_code& failure) {
  failure.clear();
  if (tls_->output().empty()) return true;
  const boost::asio::const_buffer pending(tls_->output().data(), tls_->output().size());
  tls_->consume_output(write_plain({&pending, 1}, failure));
  return tls_->output().empty();
}

// Plaintext counts as written only when all of its record has left. Until then the caller keeps it
// queued, so its timeouts and its wait before closing cover the ciphertext too.
std::size_t Stream::write_encrypted(std::span<const boost::asio::const_buffer> buffers,
                                    error_code& failure) {
  std::size_t written = 0;
  std::array<char, kRecordBytes> record;
  auto next = buffers.begin();
  std::size_t offset = unflushed_bytes_;  // from the start of `next`
  while (flush_ciphertext(failure)) {
    written += std::exchange(unflushed_bytes_, 0);
    std::size_t size = 0;
    while (next != buffers.end() && size < record.size()) {
      const std::size_t count =
          boost::asio::buffer_copy(boost::asio::buffer(record) + size, *next + offset);
      size += count;
      offset += count;
      if (offset >= next->size()) offset -= next++->size();
    }
    if (size == 0) break;
    if (!tls_->encrypt({record.data(), size}).is_ok()) {
      failure = boost::asio::error::connection_aborted;
      break;
    }
    unflushed_bytes_ = size;
  }
  return written;
}

void Stream::end_output() {
  error_code ignored;
  if (tls_ != nullptr) {
    tls_->end_output();
    flush_ciphertext(ignored);
  }
  socket_.shutdown(Socket::shutdown_send, ignored);
}

}  // namespace kvhost::net
