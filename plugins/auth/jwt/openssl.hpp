// Ownership of OpenSSL's objects.
//
// Threads:   any.
// Errors:    owned() throws std::bad_alloc for a null pointer.
#pragma once

#include <memory>
#include <new>
#include <string_view>

namespace kvhost::jwt {

template <typename Object, typename Ignored>
auto owned(Object* object, Ignored (*free)(Object*)) {
  if (object == nullptr) throw std::bad_alloc();
  return std::unique_ptr<Object, Ignored (*)(Object*)>(object, free);
}

inline const unsigned char* bytes_of(std::string_view text) {
  return reinterpret_cast<const unsigned char*>(text.data());
}

}  // namespace kvhost::jwt
