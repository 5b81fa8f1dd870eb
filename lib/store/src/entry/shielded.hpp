// Turns an exception inside a call of the store's tables into an error of that call.
//
// Threads:   any.
#pragma once

#include <exception>
#include <new>

#include "kvhost/detail/boundary.hpp"

namespace kvhost::host {

template <typename Body>
int32_t shielded(kvh_error* error, Body&& body) noexcept {
  try {
    return body();
  } catch (const std::bad_alloc&) {
    return detail::write_error(error, KVH_OUT_OF_MEMORY,
                               status_info(StatusCode::OUT_OF_MEMORY).meaning);
  } catch (const std::exception& thrown) {
    return detail::write_error(error, KVH_INTERNAL, thrown.what());
  } catch (...) {
    return detail::write_error(error, KVH_INTERNAL, status_info(StatusCode::INTERNAL).meaning);
  }
}

}  // namespace kvhost::host
