// A connection's input and output. Both keep one small buffer between requests, so the steady state
// allocates nothing, and both give larger ones back as soon as they are empty.
//
// Threads:   one.
#pragma once

#include <algorithm>
#include <boost/asio/buffer.hpp>
#include <cstddef>
#include <cstring>
#include <list>
#include <memory>
#include <span>
#include <string>
#include <string_view>

#include "kvhost/assert.hpp"

namespace kvhost::net {

inline constexpr std::size_t kChunkBytes = 64 << 10;

class InputBuffer {
 public:
  std::string_view view() const { return {bytes_.get() + begin_, end_ - begin_}; }
  std::size_t size() const { return end_ - begin_; }
  void consume(std::size_t count) { begin_ += std::min(count, size()); }
  void commit(std::size_t count) {
    KVHOST_ASSERT(count <= capacity_ - end_, "a read has overrun the input buffer");
    end_ += count;
  }

  // Gives back what a large request has needed.
  void trim() {
    if (capacity_ > kChunkBytes) free_space();
  }
  // Never empty. It may move the bytes.
  std::span<char> free_space() {
    const std::size_t kept = size();
    std::size_t wanted = capacity_;
    // A read that filled the buffer suggests that a larger one saves system calls.
    if (end_ == capacity_)
      wanted = std::max({kFirstBytes, std::min(2 * wanted, kChunkBytes), 2 * kept});
    if (kept == 0) wanted = std::min(wanted, kChunkBytes);
    if (wanted != capacity_) {
      auto larger = std::make_unique_for_overwrite<char[]>(wanted);
      if (kept != 0) std::memcpy(larger.get(), bytes_.get() + begin_, kept);
      bytes_ = std::move(larger);
      capacity_ = wanted;
    } else if (begin_ != 0 && kept != 0) {
      std::memmove(bytes_.get(), bytes_.get() + begin_, kept);
    }
    begin_ = 0;
    end_ = kept;
    return {bytes_.get() + end_, capacity_ - end_};
  }

 private:
  static constexpr std::size_t kFirstBytes = 16 << 10;

  std::unique_ptr<char[]> bytes_;
  std::size_t capacity_ = 0;
  std::size_t begin_ = 0;
  std::size_t end_ = 0;
};

class OutputQueue {
 public:
  std::size_t size() const { return size_; }

  void append(std::string_view bytes) {
    while (!bytes.empty()) {
      if (chunks_.empty() || chunks_.back().size() == kChunkBytes) chunks_.emplace_back();
      const std::string_view part = bytes.substr(0, kChunkBytes - chunks_.back().size());
      chunks_.back().append(part);
      size_ += part.size();
      bytes.remove_prefix(part.size());
    }
  }
  // Fills `buffers` from the front of the queue, and returns how many it used.
  std::size_t gather(std::span<boost::asio::const_buffer> buffers) const {
    std::size_t count = 0;
    for (auto chunk = chunks_.begin();
         size_ != 0 && chunk != chunks_.end() && count < buffers.size(); ++chunk, ++count) {
      buffers[count] = boost::asio::buffer(*chunk) + (count == 0 ? offset_ : 0);
    }
    return count;
  }
  void consume(std::size_t count) {
    KVHOST_INVARIANT(count <= size_, "more output was sent than was queued");
    size_ -= count;
    offset_ += count;
    while (chunks_.size() > 1 && offset_ >= chunks_.front().size()) {
      offset_ -= chunks_.front().size();
      chunks_.pop_front();
    }
    if (size_ != 0 || chunks_.empty()) return;
    chunks_.front().clear();
    offset_ = 0;
  }

 private:
  std::list<std::string> chunks_;
  std::size_t offset_ = 0;  // in the first chunk
  std::size_t size_ = 0;
};

}  // namespace kvhost::net
