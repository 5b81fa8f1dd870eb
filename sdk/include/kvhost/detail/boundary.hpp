// Crossing the boundary: bytes, errors, sinks; exceptions become words.
#pragma once

#include <cstring>
#include <exception>
#include <new>
#include <string>
#include <string_view>

#include "kvhost/abi/types.h"
#include "kvhost/detail/faults.hpp"
#include "kvhost/detail/released_errors.hpp"
#include "kvhost/result.hpp"

namespace kvhost::detail {

constexpr kvh_bytes to_bytes(std::string_view text) { return {text.data(), text.size()}; }
constexpr std::string_view to_view(kvh_bytes bytes) {
  return bytes.size == 0 ? std::string_view() : std::string_view(bytes.data, bytes.size);
}

inline kvh_error make_error() {
  kvh_error error;
  error.size = sizeof(kvh_error);
  error.code = KVH_OK;
  error.text_size = 0;
  error.reserved = 0;
  error.details_size = 0;
  return error;
}

// Fills `error`, which may be null, and returns the code.
inline int32_t write_error(kvh_error* error, int32_t code, std::string_view text) noexcept {
  if (error == nullptr) return code;
  const std::size_t length =
      text.size() < KVH_ERROR_TEXT_CAPACITY ? text.size() : KVH_ERROR_TEXT_CAPACITY;
  error->code = code;
  error->text_size = static_cast<uint32_t>(length);
  if (length != 0) std::memcpy(error->text, text.data(), length);
  if (KVH_COVERS(error, kvh_error, details)) error->details_size = 0;
  return code;
}

inline int32_t write_status(kvh_error* error, const Status& status) noexcept {
  if (status.is_ok()) return KVH_OK;
  const int32_t code = write_error(error, static_cast<int32_t>(status.code()), status.message());
  for (const StatusDetail& one : status.details()) {
    kvh_error_add_detail(error, one.name.c_str(), one.value.c_str());
  }
  return code;
}

// Returns `status` with the details of `error`, which may be null.
inline Status read_details(Status status, const kvh_error* error) {
  const kvh_bytes all = kvh_error_details(error);
  for (const char* at = all.data; at != all.data + all.size;) {
    const std::string_view name = at;
    const std::string_view value = at + name.size() + 1;
    status = status.with(name, value);
    at += name.size() + value.size() + 2;
  }
  return with_released_details(std::move(status));
}

// The Status of a code and the words beside it, if any.
inline Status read_status(int32_t code, const kvh_error* error) {
  if (code == KVH_OK) return {};
  std::string text;
  if (error != nullptr && error->text_size != 0) {
    const std::size_t length =
        error->text_size < KVH_ERROR_TEXT_CAPACITY ? error->text_size : KVH_ERROR_TEXT_CAPACITY;
    text.assign(error->text, length);
  }
  return read_details({static_cast<StatusCode>(code), std::move(text)}, error);
}

// Call it only inside a catch block. Without `error`, the host gets the text as a fault.
[[gnu::cold, gnu::noinline]] inline int32_t write_exception(kvh_error* error,
                                                            const char* where) noexcept {
  if (error == nullptr) report_exception(where);
  try {
    throw;
  } catch (const std::bad_alloc&) {
    return write_error(error, KVH_OUT_OF_MEMORY, "out of memory");
  } catch (const std::exception& thrown) {
    try {
      return write_error(error, KVH_PLUGIN_ERROR,
                         std::string(where) + " threw an exception: " + thrown.what());
    } catch (...) {
      return write_error(error, KVH_PLUGIN_ERROR, "the plugin threw an exception");
    }
  } catch (...) {
    return write_error(error, KVH_PLUGIN_ERROR,
                       "the plugin threw an exception that is not a std::exception");
  }
}

// Runs `body` (returning a status code) and turns a throw into PLUGIN_ERROR with its words.
template <typename Body>
int32_t guarded(kvh_error* error, const char* where, Body&& body) noexcept {
  try {
    return body();
  } catch (...) {
    return write_exception(error, where);
  }
}

// Runs what a caller wants done with a piece of output. A throw ends the output, and is kept: it is
// what the call came to, whatever the other side says of it.
template <typename Body>
int32_t kept(Status& thrown, Body&& body) noexcept {
  kvh_error error = make_error();
  const int32_t code = guarded(&error, "the callback", [&]() -> int32_t {
    body();
    return KVH_OK;
  });
  if (code == KVH_OK || !thrown.is_ok()) return code;
  report_fault({error.text, error.text_size});
  try {
    thrown = read_status(code, &error);
  } catch (...) {
    thrown = Status(static_cast<StatusCode>(code), {});
  }
  return code;
}

// For slots that return no status: an exception ends here, and the host gets it as a fault.
template <typename Body>
void swallowed(Body&& body, const char* where = "a callback") noexcept {
  try {
    body();
  } catch (...) {
    report_exception(where);
  }
}

// Where element `index` lies in an array whose elements are `stride` bytes apart. Of what it points
// to, only the first `stride` bytes are the element's.
template <typename T>
const T* strided_at(const T* first, uint64_t stride, uint64_t index) {
  return reinterpret_cast<const T*>(reinterpret_cast<const char*>(first) + index * stride);
}

// The element itself. The other side may have been built when there were fewer members: those are 0
// here.
template <typename T>
T strided(const T* first, uint64_t stride, uint64_t index) {
  const T* const at = strided_at(first, stride, index);
  if (stride >= sizeof(T)) return *at;
  T element{};
  std::memcpy(static_cast<void*>(&element), at, stride);
  return element;
}

// Sends text to a bytes sink in one piece.
inline void send(kvh_bytes_sink sink, std::string_view text) noexcept {
  if (sink.fn != nullptr) sink.fn(sink.ctx, to_bytes(text));
}

// A sink that collects into a string.
inline kvh_bytes_sink string_sink(std::string& out) {
  return {[](void* ctx, kvh_bytes piece) noexcept -> int32_t {
            try {
              static_cast<std::string*>(ctx)->append(to_view(piece));
              return 0;
            } catch (...) {
              return KVH_OUT_OF_MEMORY;
            }
          },
          &out};
}

}  // namespace kvhost::detail
