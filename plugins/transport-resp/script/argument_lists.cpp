// Builds KEYS and ARGV in linear time.
//
// Lua 5.1 hashes at most 32 bytes of a string, and compares each new string with all others in its
// bucket. Long arguments that differ only in an id would thus take quadratic time. While large
// lists are built, each long string is therefore kept out of its bucket. See decision 0027.
#include <algorithm>
#include <unordered_map>
#include <utility>

#include "kvhost/assert.hpp"
#include "script/script_run.hpp"

namespace kvhost::resp {
namespace {

constexpr std::size_t kLongestHashedBytes = 31;
// Fewer strings than this take a few milliseconds even if they all collide.
constexpr std::ptrdiff_t kManyLongWords = 1000;

// The first fields of TString, global_State and lua_State, which Lua's public headers omit.
static_assert(LUA_VERSION_NUM == 501);
struct LuaString {
  LuaString* next;
  uint8_t type, marked, reserved;
  unsigned hash;
  std::size_t size;
};
struct LuaStringTable {
  LuaString** buckets;
  uint32_t count;
  int bucket_count;
};
struct LuaThread {
  void* next;
  uint8_t type, marked, status;
  void* top;
  void* base;
  LuaStringTable* strings;
};

bool is_long(std::string_view word) { return word.size() > kLongestHashedBytes; }

// While this exists:
// 1. Lua does not collect, because it would not visit the strings that are set aside.
// 2. Only push() creates strings, because Lua would not find those strings and would duplicate one.
class StringsAside {
 public:
  explicit StringsAside(lua_State* lua) : lua_(lua), run_(ScriptRun::of(lua)) {
    // The arguments of earlier scripts may still fill the buckets.
    lua_gc(lua, LUA_GCCOLLECT, 0);
    lua_gc(lua, LUA_GCSTOP, 0);
    collector_ = std::exchange(run_.collector, nullptr);
  }
  ~StringsAside() {
    while (aside_ != nullptr) {
      LuaString* const string = std::exchange(aside_, aside_->next);
      string->next = std::exchange(bucket_of(*string), string);
    }
    run_.collector = collector_;
    lua_gc(lua_, LUA_GCRESTART, 0);
  }
  StringsAside(const StringsAside&) = delete;
  StringsAside& operator=(const StringsAside&) = delete;

  // The caller stores the string in the table at the stack index `list`, under `index`.
  void push(std::string_view word, int list, int index) {
    const auto [place, is_new] = places_.try_emplace(word, list, index);
    if (!is_new) return lua_rawgeti(lua_, place->second.first, place->second.second);
    push_text(lua_, word);
    auto* const string =
        reinterpret_cast<LuaString*>(const_cast<char*>(lua_tostring(lua_, -1))) - 1;
    KVHOST_ASSERT(string->type == LUA_TSTRING && string->size == word.size(),
                  "strings have the layout of Lua 5.1");
    // A string that Lua already had can be further down, and stays there.
    if (bucket_of(*string) != string) return;
    bucket_of(*string) = string->next;
    string->next = std::exchange(aside_, string);
  }

 private:
  LuaString*& bucket_of(const LuaString& string) const {
    const LuaStringTable& table = *reinterpret_cast<LuaThread*>(lua_)->strings;
    return table.buckets[string.hash % static_cast<unsigned>(table.bucket_count)];
  }

  lua_State* const lua_;
  ScriptRun& run_;
  lua_State* collector_ = nullptr;
  LuaString* aside_ = nullptr;
  std::unordered_map<std::string_view, std::pair<int, int>> places_;
};

void push_list(lua_State* lua, Arguments words, StringsAside* aside) {
  lua_createtable(lua, static_cast<int>(words.size()), 0);
  const int list = lua_gettop(lua);
  int index = 0;
  for (const std::string_view word : words) {
    ++index;
    aside != nullptr&& is_long(word) ? aside->push(word, list, index) : push_text(lua, word);
    lua_rawseti(lua, list, index);
  }
}

}  // namespace

void set_argument_lists(lua_State* lua, Arguments keys, Arguments arguments) {
  if (std::ranges::count_if(keys, &is_long) + std::ranges::count_if(arguments, &is_long) <
      kManyLongWords) {
    push_list(lua, keys, nullptr);
    push_list(lua, arguments, nullptr);
  } else {
    set_argument_lists(lua, {}, {});
    StringsAside aside(lua);
    push_list(lua, keys, &aside);
    push_list(lua, arguments, &aside);
  }
  lua_setglobal(lua, "ARGV");
  lua_setglobal(lua, "KEYS");
}

}  // namespace kvhost::resp
