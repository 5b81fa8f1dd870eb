#include "format/merging_iterator.hpp"

#include <cstdint>
#include <utility>

#include "base/assert.hpp"
#include "format/batch_room.hpp"

namespace kvhost::engine {
namespace {

// No source: nowhere, for ever.
class EmptyIterator final : public RecordIterator {
 public:
  void seek_to_first() override {}
  void seek_to_last() override {}
  void seek(std::string_view, SequenceNumber) override {}
  void seek_for_prev(std::string_view, SequenceNumber) override {}
  void next() override { KVHOST_ASSERT(false, "next() was called on an empty iterator"); }
  void prev() override { KVHOST_ASSERT(false, "prev() was called on an empty iterator"); }
  Status status() const override { return {}; }
};

// A tree of losers (Knuth, The Art of Computer Programming, 5.4.1): inner node i keeps the source
// that lost the match there, so that a step replays one path of log2(n) matches against known
// opponents. A match compares two numbers, without a branch on who wins, which nobody could
// predict; keys are touched only when those are equal.
//
// A source that wins again and again is asked how many of its records come before the best of the
// others: for so many steps no match is played at all. Likewise a batch of a source that lies
// before all others is passed on as it is.
class MergingIterator final : public RecordIterator {
 public:
  explicit MergingIterator(std::vector<std::unique_ptr<RecordIterator>> sources)
      : sources_(std::move(sources)),
        waiting_(sources_.size()),
        losers_(sources_.size()),
        bracket_(2 * sources_.size()) {}

  Status status() const override { return status_; }

  void seek_to_first() override {
    for (auto& source : sources_) source->seek_to_first();
    restart(/*forward=*/true);
  }
  void seek_to_last() override {
    for (auto& source : sources_) source->seek_to_last();
    restart(/*forward=*/false);
  }
  void seek(std::string_view key, SequenceNumber sequence) override {
    for (auto& source : sources_) source->prepare_seek(key);
    for (auto& source : sources_) source->prefetch_seek();
    for (auto& source : sources_) source->finish_seek(key, sequence);
    restart(/*forward=*/true);
    count_seek();
  }
  void seek_for_prev(std::string_view key, SequenceNumber sequence) override {
    for (auto& source : sources_) source->seek_for_prev(key, sequence);
    restart(/*forward=*/false);
    count_seek();
  }

  void next() override {
    if (sure_steps_ > 0) {
      --sure_steps_;
      RecordIterator& winner = *sources_[winner_];
      winner.next();
      current_ = &winner.record();
      return;
    }
    if (!forward_) turn(/*forward=*/true);
    sources_[winner_]->next();
    replay();
  }
  void prev() override {
    if (forward_) turn(/*forward=*/false);
    sources_[winner_]->prev();
    replay();
  }

  std::span<const Record> next_batch() override {
    if (!forward_) turn(/*forward=*/true);
    if (winner_ == kNobody || !status_.is_ok()) return {};
    // The winner's first record was the last one shown.
    std::span<const Record>& shown = waiting_[winner_];
    shown = shown.size() > 1 ? shown.subspan(1) : sources_[winner_]->next_batch();
    winner_ = play_path(enter(winner_, shown)).source;
    if (waiting_[winner_].empty() || !status_.is_ok()) {
      winner_ = kNobody;
      return {};
    }
    const std::span<const Record> lead = waiting_[winner_];
    const std::span<const Record> second = waiting_[second_best()];
    if (!second.empty() && !is_below(lead.back(), second.front())) return merge_waiting();
    waiting_[winner_] = lead.last(1);
    return lead;
  }

 private:
  static constexpr uint32_t kNobody = UINT32_MAX;
  // All readers share the counters of a source, so one seek in so many is told, for all of them.
  static constexpr uint32_t kSeeksPerNote = 16;
  // Wins in a row after which a source is asked for its lead.
  static constexpr uint32_t kWinsBeforeLead = 3;

  // A source with its record's place in the walk as a number: the smaller one comes first.
  struct Player {
    uint64_t rank = UINT64_MAX;
    uint32_t source = kNobody;
  };

  // Puts every other source on the far side of the current record, so that the walk can go on the
  // other way. The current source stays.
  void turn(bool forward) {
    const uint32_t stays = winner_;
    const Record here = sources_[stays]->record();
    for (uint32_t i = 0; i < sources_.size(); ++i) {
      if (i == stays) continue;
      RecordIterator& source = *sources_[i];
      if (forward) {
        source.seek(here.key, here.sequence);
        // Equal records of sources listed earlier were passed already.
        if (i < stays && is_at(source, here)) source.next();
      } else {
        source.seek_for_prev(here.key, here.sequence);
        if (i > stays && is_at(source, here)) source.prev();
      }
    }
    restart(forward);
    KVHOST_ASSERT(!status_.is_ok() || winner_ == stays,
                  "the merging iterator lost its position when it changed direction");
    winner_ = stays;
  }

  // Every source was looked into, and one had what was wanted.
  void count_seek() {
    thread_local uint32_t seeks = 0;
    if (++seeks % kSeeksPerNote != 0) return;
    for (uint32_t i = 0; i < sources_.size(); ++i) {
      if (i != winner_) sources_[i]->note_vain_seeks(kSeeksPerNote);
    }
  }

  static bool is_at(const RecordIterator& source, const Record& record) {
    return source.valid() && source.record().sequence == record.sequence &&
           source.record().key == record.key;
  }

  // Without a branch, which a compiler makes of everything plainer.
  static void exchange_if(bool is_wanted, Player& a, Player& b) {
    const uint64_t mask = 0 - uint64_t{is_wanted};
    const uint64_t rank = (a.rank ^ b.rank) & mask;
    const uint32_t source = (a.source ^ b.source) & static_cast<uint32_t>(mask);
    a.rank ^= rank;
    b.rank ^= rank;
    a.source ^= source;
    b.source ^= source;
  }

  static bool is_below(const Record& a, const Record& b) {
    return a.head == b.head ? a.key < b.key : a.head < b.head;
  }

  Player enter(uint32_t i) { return enter(i, sources_[i]->current()); }
  Player enter(uint32_t i, std::span<const Record> records) {
    waiting_[i] = records;
    if (!records.empty()) return {forward_ ? records.front().head : ~records.front().head, i};
    if (status_.is_ok()) status_ = sources_[i]->status();
    return {UINT64_MAX, i};
  }

  // True when `a` comes before `b` in the direction of the walk.
  bool beats(const Player& a, const Player& b) const {
    return a.rank == b.rank ? wins_tie(a.source, b.source) : a.rank < b.rank;
  }
  // Of players whose ranks are equal.
  bool wins_tie(uint32_t a, uint32_t b) const {
    if (a == kNobody || b == kNobody) return b == kNobody;
    const std::span<const Record> left = waiting_[a];
    const std::span<const Record> right = waiting_[b];
    if (left.empty() || right.empty()) return !left.empty() || (right.empty() && a < b);
    const int order =
        compare_internal(left[0].key, left[0].sequence, right[0].key, right[0].sequence);
    if (order != 0) return (order < 0) == forward_;
    return (a < b) == forward_;
  }

  // Plays every match anew.
  void restart(bool forward) {
    forward_ = forward;
    status_ = {};
    sure_steps_ = 0;
    wins_ = 0;
    const auto count = static_cast<uint32_t>(sources_.size());
    for (uint32_t i = 0; i < count; ++i) bracket_[count + i] = enter(i);
    for (uint32_t node = count - 1; node >= 1; --node) {
      const Player& left = bracket_[2 * node];
      const Player& right = bracket_[2 * node + 1];
      const bool left_wins = beats(left, right);
      losers_[node] = left_wins ? right : left;
      bracket_[node] = left_wins ? left : right;
    }
    settle(bracket_[1].source);
  }

  // The matches from a source that has moved to the root; returns who wins them all.
  Player play_path(Player champion) {
    for (std::size_t node = (champion.source + sources_.size()) / 2; node >= 1; node /= 2) {
      Player& loser = losers_[node];
      bool changes = loser.rank < champion.rank;
      if (loser.rank == champion.rank) [[unlikely]] {
        changes = wins_tie(loser.source, champion.source);
      }
      exchange_if(changes, loser, champion);
    }
    return champion;
  }

  // The winner has taken a step.
  void replay() {
    const uint32_t mover = winner_;
    settle(play_path(enter(mover)).source);
    wins_ = winner_ == mover ? wins_ + 1 : 0;
    if (wins_ >= kWinsBeforeLead && forward_ && valid()) take_lead();
  }

  // Ends with the last record of a source: to ask that one for more ends the life of its keys.
  std::span<const Record> merge_waiting() {
    Record* const first = batch_.data();
    Record* next = first;
    uint32_t winner = winner_;
    while (true) {
      std::span<const Record>& records = waiting_[winner];
      std::construct_at(next++, records.front());
      if (records.size() == 1 || next == first + kBatchRecords) break;
      records = records.subspan(1);
      winner = play_path({records.front().head, winner}).source;
    }
    winner_ = winner;
    return {first, next};
  }

  // It lost to the winner itself, so it is on the winner's path.
  uint32_t second_best() const {
    Player second;
    for (std::size_t node = (winner_ + sources_.size()) / 2; node >= 1; node /= 2) {
      if (beats(losers_[node], second)) second = losers_[node];
    }
    return second.source;
  }

  void take_lead() {
    const RecordIterator& winner = *sources_[winner_];
    const std::span<const Record> second = waiting_[second_best()];
    sure_steps_ = second.empty() ? winner.steps_before(std::nullopt)
                                 : winner.steps_before(second.front().key);
    wins_ = 0;
  }

  void settle(uint32_t champion) {
    const RecordIterator& source = *sources_[champion];
    winner_ = source.valid() ? champion : kNobody;
    current_ = source.valid() && status_.is_ok() ? &source.record() : nullptr;
  }

  const std::vector<std::unique_ptr<RecordIterator>> sources_;
  // By source: the record that it plays with, and the rest of its batch.
  std::vector<std::span<const Record>> waiting_;
  BatchRoom batch_;
  std::vector<Player> losers_;
  std::vector<Player> bracket_;  // of restart(): winners by node, leaves last
  uint32_t winner_ = kNobody;
  bool forward_ = true;
  uint32_t wins_ = 0;  // of winner_, in a row
  std::size_t sure_steps_ = 0;
  Status status_;
};

}  // namespace

std::unique_ptr<RecordIterator> make_merging_iterator(
    std::vector<std::unique_ptr<RecordIterator>> sources) {
  if (sources.empty()) return std::make_unique<EmptyIterator>();
  if (sources.size() == 1) return std::move(sources.front());
  return std::make_unique<MergingIterator>(std::move(sources));
}

}  // namespace kvhost::engine
