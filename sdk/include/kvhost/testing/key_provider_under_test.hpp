// Plays the host for a key provider.
//
//   KeyProviderUnderTest provider(std::move(*Component::create(*descriptor, host, options)));
//   const auto keys = provider.load();
//
// Threads:   as Component.
// Errors:    the provider's own, or PLUGIN_ERROR for keys that the host would reject.
#pragma once

#include <string>
#include <utility>
#include <vector>

#include "kvhost/detail/load_keys.hpp"
#include "kvhost/testing/component.hpp"

namespace kvhost::testing {

class KeyProviderUnderTest {
 public:
  explicit KeyProviderUnderTest(Component component) : component_(std::move(component)) {}
  Component& component() { return component_; }

  // Returns the raw keys, the preferred one first.
  Result<std::vector<std::string>> load() {
    return detail::load_keys(component_.table<kvh_keys>(), component_.self());
  }

 private:
  Component component_;
};

}  // namespace kvhost::testing
