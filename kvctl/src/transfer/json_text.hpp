// Finds the parts of JSON text without converting them, so that a large file is read one object at
// a time and numbers keep their digits. Boost.JSON validates the parts.
//
// Threads:   one.
// Errors:    none. Invalid text gives parts that do not parse.
#pragma once

#include <cstddef>
#include <string>
#include <string_view>
#include <vector>

#include "transfer/text_input.hpp"

namespace kvhost::kvctl {

struct JsonMember {
  std::string name;   // with its quotes
  std::string value;  // without white space outside strings
};

// The members of an object, whose text may be incomplete.
std::vector<JsonMember> split_members(std::string_view object);

// Collects the text of one object. If the input has no object, it collects the rest of the line.
class ObjectText {
 public:
  // Takes bytes up to the object's end, or until has_reached(most_bytes). With `stops_at_list`,
  // it also stops before the array of a member "items" or "kvs", and returns that name.
  std::string_view take(TextInput& input, std::size_t most_bytes, bool stops_at_list);
  // Whether the text holds this much data, apart from escapes and white space.
  bool has_reached(std::size_t most_bytes) const;
  // The text with up to `most_bytes` of the object's remainder, which stays in the input.
  std::string with_preview(TextInput& input, std::size_t most_bytes) const;
  // Stands in for the array before which take() has stopped, if the caller has read that array.
  void add_empty_list();
  const std::string& text() const { return text_; }

 private:
  bool add(int byte);

  std::string text_;
  std::size_t string_start_ = 0;  // of the latest string
  std::size_t syntax_bytes_ = 0;  // in escapes and white space
  std::size_t depth_ = 0;         // in braces
  char last_ = 0;                 // the latest byte outside strings that is not white space
  bool is_in_string_ = false;
  bool is_escaped_ = false;
  bool has_ended_ = false;
};

}  // namespace kvhost::kvctl
