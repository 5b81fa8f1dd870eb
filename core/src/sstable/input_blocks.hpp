// The data blocks that the inputs of a merge are reading. A large value has a block of its own,
// which the merge builds again byte for byte. The TableBuilder finds that block here, and copies
// its stored bytes instead of compressing the value again.
//
// Threads:   one, which both reads and writes.
// Lifetime:  each iterator keeps its Block in the list while it lives.
#pragma once

#include <list>
#include <string_view>

#include "format/codec.hpp"

namespace kvhost::engine {

struct InputBlocks {
  struct Block {
    std::string_view payload;  // empty if the iterator has none to offer
    std::string_view stored;
    Codec table_codec = Codec::kNone;
  };

  // Returns the stored bytes of this payload in a table with this codec, or an empty view.
  std::string_view find(std::string_view payload, Codec table_codec) const {
    for (const Block& block : blocks) {
      if (block.table_codec == table_codec && block.payload == payload) return block.stored;
    }
    return {};
  }

  std::list<Block> blocks;
};

}  // namespace kvhost::engine
