#include "encryption/table_cipher.hpp"

#include <algorithm>
#include <utility>

namespace kvhost::engine {
namespace {

class DecryptingFile final : public RandomAccessFile {
 public:
  DecryptingFile(std::shared_ptr<RandomAccessFile> file, const TableCipher& cipher)
      : file_(std::move(file)), cipher_(cipher) {}

  Result<std::size_t> read_at(uint64_t offset, std::span<char> out) const override {
    Result<std::size_t> count = file_->read_at(offset, out);
    if (count) cipher_.apply(offset, out.first(*count));
    return count;
  }
  bool read_at_once(uint64_t offset, std::span<char> out) const override {
    if (!file_->read_at_once(offset, out)) return false;
    cipher_.apply(offset, out);
    return true;
  }
  Result<uint64_t> size() const override { return file_->size(); }
  void will_need(uint64_t offset, uint64_t length) const override {
    file_->will_need(offset, length);
  }

 private:
  const std::shared_ptr<RandomAccessFile> file_;
  const TableCipher cipher_;
};

}  // namespace

TableCipher::TableCipher(const Cipher& cipher, const FileIdentity& identity, uint64_t begin,
                         uint64_t end)
    : cipher_(cipher), begin_(begin), end_(end) {
  // The counter is the identity's 16 bytes, as the header stores them.
  for (std::size_t i = 0; i < sizeof(uint64_t); ++i) {
    start_[i] = static_cast<unsigned char>(identity.high >> (8 * i));
    start_[sizeof(uint64_t) + i] = static_cast<unsigned char>(identity.low >> (8 * i));
  }
}

void TableCipher::apply(uint64_t offset, std::span<char> bytes) const {
  const uint64_t from = std::max(offset, begin_);
  const uint64_t to = std::min(offset + bytes.size(), end_);
  if (from >= to) return;
  char* const part = bytes.data() + (from - offset);
  cipher_.apply(start_, from, {part, to - from}, part);
}

std::shared_ptr<RandomAccessFile> decrypting_file(std::shared_ptr<RandomAccessFile> file,
                                                  const TableCipher& cipher) {
  return std::make_shared<DecryptingFile>(std::move(file), cipher);
}

}  // namespace kvhost::engine
