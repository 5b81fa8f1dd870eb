// The engine locks with the SDK's annotated mutex.
#pragma once

#include "kvhost/detail/mutex.hpp"

namespace kvhost::engine {
// NOLINTBEGIN(misc-unused-using-decls): the files that include this one use them.
using kvhost::detail::CondVar;
using kvhost::detail::Mutex;
using kvhost::detail::MutexLock;
// NOLINTEND(misc-unused-using-decls)
}  // namespace kvhost::engine
