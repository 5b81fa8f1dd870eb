// One request as it came off the wire.
//
// Threads:   a value.
// Lifetime:  header views live as long as the request.
#pragma once

#include <algorithm>
#include <boost/beast/http/fields.hpp>
#include <boost/beast/http/message.hpp>
#include <string>
#include <string_view>
#include <utility>

#include "message/bounded_body.hpp"
#include "text/target.hpp"

namespace kvhost::http {

struct Request {
  boost::beast::http::request<BoundedBody> message;
  Target target;

  std::string_view method() const { return view(message.method_string()); }
  std::string_view raw_target() const { return view(message.target()); }
  bool is_head() const { return message.method() == boost::beast::http::verb::head; }
  // Without effects: may run beside other such requests of its connection (RFC 9112, 9.3.2).
  bool is_safe() const { return message.method() == boost::beast::http::verb::get || is_head(); }
  bool is_http_1_0() const { return message.version() == 10; }
  bool keep_alive() const { return message.keep_alive(); }
  std::string_view body() const { return message.body().bytes; }

  // Empty when the header is not there.
  std::string_view header(std::string_view name) const {
    const auto line = std::find_if(message.begin(), message.end(), IsNamed{name});
    return line == message.end() ? std::string_view() : view(line->value());
  }
  // Of a header that is a list: the values of all its lines, joined by commas.
  std::string header_list(std::string_view name) const {
    std::string list;
    std::string_view separator;
    for (const auto& line : message) {
      if (!IsNamed{name}(line)) continue;
      list.append(std::exchange(separator, ",")).append(view(line.value()));
    }
    return list;
  }
  bool has_header(std::string_view name) const { return count_header(name) != 0; }
  std::size_t count_header(std::string_view name) const {
    return static_cast<std::size_t>(std::count_if(message.begin(), message.end(), IsNamed{name}));
  }
  // The body's memory is wanted for others as soon as the store has taken it.
  void forget_body() {
    message.body() = {};
    message.body().bytes.shrink_to_fit();
  }

 private:
  // Most lookups are for absent headers. Comparing lengths finds that sooner than Beast's tree.
  struct IsNamed {
    bool operator()(const boost::beast::http::fields::value_type& line) const {
      return line.name_string().size() == name.size() &&
             boost::beast::iequals(line.name_string(), {name.data(), name.size()});
    }
    std::string_view name;
  };

  static std::string_view view(boost::beast::string_view text) {
    return {text.data(), text.size()};
  }
};

// Compares without regard to ASCII case.
inline bool equals_ignoring_case(std::string_view a, std::string_view b) {
  return boost::beast::iequals({a.data(), a.size()}, {b.data(), b.size()});
}

}  // namespace kvhost::http
