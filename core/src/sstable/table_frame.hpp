// The fixed ends of a table file: the header that names the format, the footer that says where
// everything lies.
//
// Errors:    CORRUPTION, FORMAT_UNSUPPORTED; messages name path, offset, expected and found.
// Format:    docs/formats/sstable.md, "Header" and "Footer"
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "format/file_identity.hpp"
#include "kvhost/result.hpp"
#include "sstable/block_envelope.hpp"
#include "sstable/table_options.hpp"

namespace kvhost::engine {

inline constexpr std::size_t kTableHeaderBytes = 64;
inline constexpr std::size_t kTableFooterBytes = 128;

struct TableHeader {
  FileIdentity identity;
  uint32_t version = kTableFormatVersion;
  KeyId key = kPlaintext;
};

std::string encode_table_header(const FileIdentity& identity, uint32_t version,
                                KeyId key = kPlaintext);
// `bytes` are the first kTableHeaderBytes of the file.
Result<TableHeader> decode_table_header(std::string_view bytes, const std::string& path);
// The same for any bytes, which need not be a table's: it reports no corruption.
std::optional<TableHeader> intact_table_header(std::string_view bytes);

struct TableFooter {
  FileIdentity identity;
  // Size 0: there is none.
  BlockHandle filter;
  BlockHandle range_tombstones;
  BlockHandle fences;
  BlockHandle properties;
  // Where the last data block ends.
  uint64_t data_end = 0;
  uint64_t file_size = 0;
  uint32_t version = kTableFormatVersion;
  KeyId key = kPlaintext;

  std::string encode() const;
  // `bytes` are the last kTableFooterBytes of a file of `file_size` bytes.
  static Result<TableFooter> decode(std::string_view bytes, uint64_t file_size,
                                    const std::string& path);
};

}  // namespace kvhost::engine
