// Finds out whether a component has declared its options as a private member, where the SDK would
// not see them.
//
// C++ cannot distinguish a private member from a missing one. Each base class therefore has a
// public placeholder of the same name, which a private declaration hides. A class that inherits its
// options from a second base makes the name ambiguous, and only GCC can search the bases in that
// case, so other compilers get no placeholder.
//
// Threads:   compile time only.
#pragma once

#if defined(__GNUC__) && !defined(__clang__)
#define KVHOST_OPTIONS_PROBE(name) \
  static constexpr ::kvhost::detail::NotDeclared name {}
#define KVHOST_BASES_OF(type) __bases(type)...
#else
#define KVHOST_OPTIONS_PROBE(name) static_assert(true)
#define KVHOST_BASES_OF(type)
#endif

namespace kvhost::detail {

struct NotDeclared {};

}  // namespace kvhost::detail
