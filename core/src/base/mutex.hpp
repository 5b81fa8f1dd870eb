// The engine locks with the SDK's annotated mutex.
#pragma once

#include "kvhost/detail/mutex.hpp"

namespace kvhost::engine {

using kvhost::detail::CondVar;
using kvhost::detail::Mutex;
using kvhost::detail::MutexLock;

}  // namespace kvhost::engine
