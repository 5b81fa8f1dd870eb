// Turns the likely mistakes in a component's class into one-line compile errors.
//
// Threads:   compile time only.
#pragma once

#include <algorithm>
#include <concepts>
#include <memory>
#include <span>
#include <string_view>
#include <type_traits>

#include "kvhost/config.hpp"
#include "kvhost/context.hpp"
#include "kvhost/detail/options_probe.hpp"
#include "kvhost/options.hpp"

namespace kvhost::detail {

// Lower-case letters, digits, '-' and the characters in `also`.
constexpr bool is_name(std::string_view name, std::string_view also = {}) {
  return !name.empty() && std::all_of(name.begin(), name.end(), [also](char c) {
    return (c >= 'a' && c <= 'z') || (c >= '0' && c <= '9') || c == '-' ||
           also.find(c) != std::string_view::npos;
  });
}
constexpr bool is_short_name(std::string_view name, std::string_view also = {}) {
  return name.size() <= 64 && is_name(name, also);
}

template <typename T>
concept DeclaresOptions = requires {
  T::kOptions.items;
};
template <typename T>
concept SeesOptionsProbe = std::same_as<decltype(T::kOptions), const NotDeclared>;

// The options of the first of these classes that declares any.
template <typename First, typename... Rest>
constexpr std::span<const Option> first_options() {
  if constexpr (DeclaresOptions<First>) {
    return First::kOptions.items;
  } else if constexpr (sizeof...(Rest) != 0) {
    return first_options<Rest...>();
  } else {
    return {};
  }
}

template <typename... Bases>
struct BaseList {
  static constexpr bool kHasProbe = (SeesOptionsProbe<Bases> || ...);
  static constexpr bool kHasOptions = (DeclaresOptions<Bases> || ...);
  template <typename T>
  static constexpr std::span<const Option> options_of() {
    return first_options<T, Bases...>();
  }
};
template <typename T>
struct BasesOf {
  using List = BaseList<KVHOST_BASES_OF(T)>;
};

template <typename T>
constexpr std::span<const Option> options_of() {
  return BasesOf<T>::List::template options_of<T>();
}

template <typename Predicate>
constexpr bool all_options(std::span<const Option> options, Predicate holds) {
  return std::all_of(options.begin(), options.end(), [holds](const Option& option) {
    return holds(option) && all_options({option.nested, option.nested_count}, holds);
  });
}

template <typename T>
concept HasCreate = requires(Context& context, Config config, std::unique_ptr<T> object) {
  object = std::move(*T::create(context, std::move(config)));  // NOLINT(*-move-const-arg)
  T::create(context, std::move(config)).error();               // NOLINT(*-move-const-arg)
};

// Returns whether the thunks for T will compile.
template <typename T>
constexpr bool check_component() {
  using Bases = typename BasesOf<T>::List;
  static_assert(HasCreate<T>,
                "kvhost: a component needs a public `static kvhost::Result<std::unique_ptr<T>> "
                "create(kvhost::Context&, const kvhost::Config&)`");
  static_assert(
      !Bases::kHasProbe || SeesOptionsProbe<T> || DeclaresOptions<T> || Bases::kHasOptions,
      "kvhost: kOptions must be a public `static constexpr auto` made by kvhost::options()");
  constexpr bool kHasGoodNames =
      all_options(options_of<T>(), [](const Option& option) { return is_name(option.path, "_."); });
  static_assert(kHasGoodNames, "kvhost: an option's name may contain only a-z, 0-9, _, - and .");
  constexpr bool kHasWholeBounds =
      all_options(options_of<T>(), [](const Option& option) { return !option.has_cut_bound; });
  static_assert(kHasWholeBounds,
                "kvhost: write a fractional bound as a string: .min(\"1.1\"), not .min(1.1)");
  return HasCreate<T>;
}

}  // namespace kvhost::detail
