#include "script/script_cache.hpp"

#include <openssl/sha.h>

#include <array>
#include <stdexcept>
#include <utility>

#include "kvhost/assert.hpp"
#include "wire/quoting.hpp"

namespace kvhost::resp {
namespace {

constexpr std::size_t kScriptPoolBytes = 32 << 20;

std::size_t cached_bytes(const Script& script) { return script.source.size() + 256; }

Status bad_shebang(const std::string& text) { return {StatusCode::INVALID_ARGUMENT, text}; }

Status read_script_flags(std::string_view list, Script& script) {
  while (!list.empty()) {
    const std::string_view flag = list.substr(0, list.find(','));
    list.remove_prefix(std::min(list.size(), flag.size() + 1));
    if (flag == "no-writes") {
      script.is_read_only = true;
    } else if (flag != "allow-oom" && flag != "allow-stale" && flag != "no-cluster" &&
               flag != "allow-cross-slot-keys") {
      return bad_shebang("Unexpected flag in script shebang: " + std::string(flag));
    }
  }
  return {};
}

}  // namespace

std::string sha1_hex(std::string_view bytes) {
  constexpr std::string_view kDigits = "0123456789abcdef";
  std::array<unsigned char, SHA_DIGEST_LENGTH> digest{};
  if (SHA1(reinterpret_cast<const unsigned char*>(bytes.data()), bytes.size(), digest.data()) ==
      nullptr) {
    throw std::runtime_error("OpenSSL does not provide SHA-1");
  }
  std::string text;
  for (const unsigned char byte : digest) text += {kDigits[byte >> 4], kDigits[byte & 15]};
  return text;
}

Result<std::shared_ptr<const Script>> Script::parse(std::string_view text, std::string sha) {
  Script script{std::move(sha), {}};
  if (text.starts_with("#!")) {
    const std::size_t end = text.find('\n');
    const auto words = split_words(text.substr(0, end));
    if (end == std::string_view::npos || !words) return bad_shebang("Invalid script shebang");
    if (words->front() != "#!lua")
      return bad_shebang("Unexpected engine in script shebang: " + words->front());
    for (std::size_t i = 1; i < words->size(); ++i) {
      const std::string& option = (*words)[i];
      if (!option.starts_with("flags="))
        return bad_shebang("Unknown lua shebang option: " + option);
      KVHOST_TRY(read_script_flags(std::string_view(option).substr(6), script));
    }
    text.remove_prefix(end);
    script.has_shebang = true;
  }
  script.source = text;
  return std::make_shared<const Script>(std::move(script));
}

std::shared_ptr<const Script> ScriptCache::find(std::string_view sha) {
  const std::lock_guard lock(mutex_);
  const auto found = places_.find(sha);
  if (found == places_.end()) return nullptr;
  const auto [pool, at] = found->second;
  pool->by_use.splice(pool->by_use.end(), pool->by_use, at);
  return *at;
}

void ScriptCache::add(const std::shared_ptr<const Script>& script, bool is_loaded) {
  const std::lock_guard lock(mutex_);
  Pool& pool = is_loaded ? loaded_ : evaluated_;
  if (const auto found = places_.find(script->sha); found == places_.end()) {
    // Everything that can throw comes before the pool changes.
    std::list added{script};
    places_.emplace(script->sha, Place{&pool, added.begin()});
    pool.by_use.splice(pool.by_use.end(), added);
  } else if (is_loaded && found->second.pool == &evaluated_) {
    pool.by_use.splice(pool.by_use.end(), evaluated_.by_use, found->second.at);
    found->second.pool = &pool;
    evaluated_.bytes -= cached_bytes(*script);
  } else {
    return;
  }
  for (pool.bytes += cached_bytes(*script); pool.bytes > kScriptPoolBytes;
       pool.by_use.pop_front()) {
    pool.bytes -= cached_bytes(*pool.by_use.front());
    places_.erase(pool.by_use.front()->sha);
    has_evicted_ = true;
  }
  KVHOST_INVARIANT(places_.size() == loaded_.by_use.size() + evaluated_.by_use.size(),
                   "each script is in one pool");
}

void ScriptCache::clear() {
  const std::lock_guard lock(mutex_);
  places_.clear();
  loaded_ = {};
  evaluated_ = {};
  has_evicted_ = false;
}

bool ScriptCache::has_evicted() const {
  const std::lock_guard lock(mutex_);
  return has_evicted_;
}

}  // namespace kvhost::resp
