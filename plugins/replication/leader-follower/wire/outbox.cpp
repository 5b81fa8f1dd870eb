#include "wire/outbox.hpp"

#include <algorithm>
#include <utility>
#include <variant>
#include <vector>

#include "kvhost/assert.hpp"
#include "wire/frame.hpp"
#include "wire/message_codec.hpp"

namespace kvhost::leader_follower {
namespace {

constexpr std::size_t kKeptBufferBytes = std::size_t{4} << 20;

// The protocol is safe under any order of messages. Entries, forwarded writes and the parts of a
// checkpoint nevertheless keep theirs, because the receiver would reject or misorder them.
bool may_overtake(const Message& message) {
  if (const auto* append = std::get_if<Append>(&message)) return append->may_overtake;
  if (const auto* forward = std::get_if<Forward>(&message)) {
    return forward->kind != ForwardKind::kPropose;
  }
  return std::holds_alternative<AppendReply>(message) ||
         std::holds_alternative<ForwardReply>(message) ||
         std::holds_alternative<GrantAsk>(message) || std::holds_alternative<GrantReply>(message) ||
         std::holds_alternative<PositionAsk>(message) ||
         std::holds_alternative<PositionReply>(message);
}

// Removes and returns the end of `buffer`. A large end takes the allocation instead of being
// copied.
std::string cut_off(std::string& buffer, std::size_t start) {
  if (buffer.size() - start > Outbox::kPieceBytes) {
    std::string end = std::exchange(buffer, buffer.substr(0, start));
    end.erase(0, start);
    return end;
  }
  std::string end = buffer.substr(start);
  buffer.resize(start);
  return end;
}

}  // namespace

void Outbox::use_pieces() {
  KVHOST_INVARIANT(backlog_.empty(), "a link changes its framing in the middle of a frame");
  uses_pieces_ = true;
}

void Outbox::add(const Message& message) {
  const std::size_t start = front_.size();
  FrameWriter frame(front_, type_of(message));
  std::vector<Splice> splices;
  encode(message, front_, &splices);
  frame.finish(splices);
  place(start, splices, may_overtake(message));
}

void Outbox::add_frame(uint8_t type, std::string_view payload) {
  const std::size_t start = front_.size();
  FrameWriter frame(front_, type);
  front_.append(payload);
  frame.finish();
  place(start, {}, /*is_urgent=*/true);
}

void Outbox::place(std::size_t start, std::span<Splice> splices, bool is_urgent) {
  const bool stays_in_front = is_urgent && uses_pieces_
                                  ? front_.size() - start <= kPieceBytes
                                  : backlog_.empty() && front_.size() <= kPieceBytes;
  if (stays_in_front && splices.empty()) return;
  const Slice own = Slice::of(cut_off(front_, start));
  std::size_t at = 0;
  for (Splice& splice : splices) {
    const std::size_t end = splice.at - start;
    largest_slice_bytes_ = std::max<uint64_t>(largest_slice_bytes_, splice.slice.bytes.size());
    add_to_backlog({own.owner, own.bytes.substr(at, end - at)});
    add_to_backlog(std::move(splice.slice));
    at = end;
  }
  add_to_backlog({own.owner, own.bytes.substr(at)});
}

void Outbox::add_to_backlog(Slice slice) {
  if (slice.bytes.empty()) return;
  backlog_bytes_ += slice.bytes.size();
  backlog_.push_back(std::move(slice));
}

std::string_view Outbox::begin_write() {
  KVHOST_INVARIANT(!is_writing() && bytes() != 0, "a link writes twice, or writes nothing");
  writing_.swap(front_);
  if (backlog_.empty()) return writing_;
  if (uses_pieces_) {
    FrameWriter piece(writing_, kPieceFrame);
    take_from_backlog();
    piece.finish();
  } else {
    take_from_backlog();
  }
  return writing_;
}

void Outbox::end_write() {
  writing_.clear();
  if (writing_.capacity() > kKeptBufferBytes) writing_.shrink_to_fit();
}

void Outbox::take_from_backlog() {
  for (std::size_t left = kPieceBytes; left != 0 && !backlog_.empty();) {
    std::string_view& next = backlog_.front().bytes;
    const std::size_t count = std::min(left, next.size());
    writing_.append(next.substr(0, count));
    next.remove_prefix(count);
    left -= count;
    backlog_bytes_ -= count;
    if (next.empty()) backlog_.pop_front();
  }
}

}  // namespace kvhost::leader_follower
