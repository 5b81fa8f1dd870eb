// Loads the keys of @NAME@ as the host would.
#include <fstream>
#include <kvhost/base64.hpp>
#include <kvhost/testing.hpp>

using namespace kvhost::testing;

namespace {

struct Trial {
  void write(const std::string& name, const std::string& key) const {
    std::ofstream(folder.path() + "/" + name) << kvhost::encode_base64(key) << '\n';
  }

  TemporaryFolder folder;
  FakeHost host;
  KeyProviderUnderTest provider{std::move(*Component::create(
      *find_component(kvhost_plugin_v1(), "@NAME@"), host,
      {{"current", folder.path() + "/new"}, {"previous", folder.path() + "/old"}}))};
};

}  // namespace

KVHOST_TEST(the_current_key_comes_first) {
  Trial trial;
  const std::vector<std::string> expected = {std::string(32, 'n'), std::string(32, 'o')};
  trial.write("new", expected[0]);
  trial.write("old", expected[1]);
  const auto keys = trial.provider.load();
  KVHOST_CHECK(keys && *keys == expected);
}

KVHOST_TEST(one_missing_key_fails_the_load) {
  Trial trial;
  trial.write("new", std::string(32, 'n'));
  KVHOST_CHECK(!trial.provider.load());
}

KVHOST_TEST_MAIN()
