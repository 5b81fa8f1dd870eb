#include "data_set.hpp"

#include <charconv>

namespace kvbench {
namespace {

// So large that a compressor hardly ever sees the same passage twice.
constexpr std::size_t kPoolBytes = 4 << 20;
constexpr std::size_t kNumberDigits = 9;
// A value begins with its version: {"rev":12,
constexpr std::string_view kValueStart = "{\"rev\":";

// Pronounceable words. The early ones are short, and the text uses them most.
std::vector<std::string> make_words(std::mt19937_64& random) {
  constexpr std::string_view kConsonants = "tnshrdlcmwfgpbtnsr";
  constexpr std::string_view kVowels = "eeaaoiiu";
  std::vector<std::string> words(20'000);
  for (std::size_t rank = 0; rank < words.size(); ++rank) {
    const std::size_t letters = (rank < 30    ? 2
                                 : rank < 300 ? 4
                                              : 5) +
                                random() % (rank < 300 ? 3 : 6);
    for (std::size_t i = 0; i < letters; ++i) {
      const std::string_view from = (i + rank) % 2 == 0 ? kConsonants : kVowels;
      words[rank] += from[random() % from.size()];
    }
  }
  return words;
}

std::string make_pool(DataKind kind, const std::vector<std::string>& words, std::mt19937_64& random,
                      std::size_t bytes) {
  constexpr std::array kStates = {"pending", "paid", "shipped", "delivered", "cancelled"};
  Chooser ranks(words.size(), true, 1);
  std::string pool;
  while (pool.size() < bytes) {
    if (kind == DataKind::kText) {
      pool.append(words[ranks.rank()]).append(random() % 12 == 0 ? ". " : " ");
      continue;
    }
    pool.append(R"("user":")").append(words[random() % words.size()]);
    pool.append(R"(","status":")").append(kStates.at(random() % kStates.size()));
    pool.append(R"(","amount":)").append(std::to_string(random() % 100'000));
    pool.append(R"(,"updated_at":)").append(std::to_string(1'767'000'000 + random() % 1'000'000));
    pool.append(R"(,"tag":")").append(words[ranks.rank()]).append("\",");
  }
  return pool;
}

}  // namespace

DataSet::DataSet(DataKind kind, std::size_t value_bytes, bool is_checked)
    : kind_(kind), is_checked_(is_checked), synthetic_(value_bytes, is_checked) {
  if (kind == DataKind::kSynthetic) return;
  std::mt19937_64 random(42);
  words_ = make_words(random);
  pool_ = make_pool(kind, words_, random, kPoolBytes + 2 * value_bytes);
}

uint64_t DataSet::missing_number(uint64_t index) const {
  return kind_ == DataKind::kSynthetic ? number(index) ^ 1 : index + 500'000'000;
}

// A quarter each: paths, UUIDs, a tenant with an id, and time series. All end in the number.
RecordKey DataSet::key(uint64_t number) const {
  RecordKey key;
  if (kind_ == DataKind::kSynthetic) return key.add(Key(number).view());
  const uint64_t hash = scramble(number + 1);
  const auto word = [&](int shift, uint64_t choices) -> const std::string& {
    return words_[300 + (hash >> shift) % choices];
  };
  if (hash % 4 == 0) {
    key.add("/srv/projects/")
        .add(word(8, 60))
        .add("/src/")
        .add(word(20, 12))
        .add("/")
        .add(word(32, 25))
        .add("/file-");
  } else if (hash % 4 == 1) {
    const Key high(scramble(hash));
    const Key low(hash);
    key.add("session:")
        .add(high.view().substr(0, 8))
        .add("-")
        .add(high.view().substr(8, 4))
        .add("-4");
    key.add(high.view().substr(12, 3))
        .add("-a")
        .add(low.view().substr(0, 3))
        .add("-")
        .add(low.view().substr(3, 3));
  } else if (hash % 4 == 2) {
    key.add("tenants/").add(word(8, 500)).add("-inc/customers/orders/");
  } else {
    key.add("metrics/host-")
        .add_digits((hash >> 8) % 200, 3)
        .add(".internal/")
        .add(word(24, 10))
        .add("_total/1767");
  }
  return key.add_digits(number, kNumberDigits);
}

uint64_t DataSet::number_of(std::string_view key) const {
  if (kind_ == DataKind::kSynthetic) return Key::number_of(key);
  uint64_t number = 0;
  for (const char digit : key.substr(key.size() - kNumberDigits))
    number = number * 10 + (digit - '0');
  return number;
}

uint64_t DataSet::record_bytes() const {
  constexpr uint64_t kSamples = 10'000;
  uint64_t bytes = 0;
  std::string value;
  for (uint64_t index = 0; index < kSamples; ++index) {
    make(number(index), 1, value);
    bytes += key(number(index)).view().size() + value.size();
  }
  return bytes / kSamples;
}

std::string_view DataSet::body(uint64_t number, uint64_t version) const {
  const uint64_t hash = scramble(number * 31 + version);
  const uint64_t mean = synthetic_.length();
  return {pool_.data() + hash % kPoolBytes, mean / 4 + ((hash >> 32) * (3 * mean / 2) >> 32)};
}

void DataSet::make(uint64_t number, uint64_t version, std::string& out) const {
  if (kind_ == DataKind::kSynthetic) return synthetic_.make(number, version, out);
  out.assign(kValueStart).append(std::to_string(version)).append(",").append(body(number, version));
}

uint64_t DataSet::version_of(std::string_view value) const {
  if (kind_ == DataKind::kSynthetic) return synthetic_.version_of(value);
  uint64_t version = 0;
  std::from_chars(value.data() + kValueStart.size(), value.data() + value.size(), version);
  return version;
}

bool DataSet::is_value_of(std::string_view value, uint64_t number) const {
  if (kind_ == DataKind::kSynthetic || !is_checked_) return synthetic_.is_value_of(value, number);
  if (!value.starts_with(kValueStart)) return false;
  const std::string_view found = value.substr(value.find(',') + 1);
  const std::string_view expected = body(number, version_of(value));
  // Reading the pool for every row would cost a third of a short scan.
  return number % 16 == 0 ? found == expected : found.size() == expected.size();
}

}  // namespace kvbench
