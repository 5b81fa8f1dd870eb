// The Cursor over an iterator of RocksDB.
//
// Threads:   one.
// Lifetime:  owns the iterator; ends before its database.
// Errors:    an iterator that has failed ends the process when the cursor goes.
#pragma once

#include <memory>
#include <string_view>

#include "database.hpp"

namespace kvbench {

template <typename Iterator>
class PeerCursor final : public Cursor {
 public:
  explicit PeerCursor(Iterator* iterator) : iterator_(iterator) {}
  ~PeerCursor() override {
    if (!iterator_->status().ok()) give_up("iterator: " + iterator_->status().ToString());
  }
  void seek_to_first() override {
    iterator_->SeekToFirst();
    moved();
  }
  void seek_to_last() override {
    iterator_->SeekToLast();
    moved();
  }
  void seek(std::string_view key) override {
    iterator_->Seek({key.data(), key.size()});
    moved();
  }
  void next() override {
    iterator_->Next();
    moved();
  }
  void prev() override {
    iterator_->Prev();
    moved();
  }

 private:
  void moved() { show(*iterator_, iterator_->Valid()); }

  std::unique_ptr<Iterator> iterator_;
};

}  // namespace kvbench
