// An authenticator with one fault, which a macro selects.
#include <kvhost/plugin.hpp>

namespace {

class Faulty final : public kvhost::Authenticator {
 public:
  static kvhost::Result<std::unique_ptr<Faulty>> create(kvhost::Context& /*context*/,
                                                        const kvhost::Config& /*config*/) {
    return std::make_unique<Faulty>();
  }
  void authenticate([[maybe_unused]] const kvhost::Credentials& credentials,
                    kvhost::LoginDone done) override {
#if defined(ACCEPTS_EMPTY)
    if (credentials.secret.empty()) return done.accept({"root", { "root" }});
#elif defined(QUOTES_SECRET)
    return done.refuse("wrong token " + std::string(credentials.secret));
#elif defined(FORGETS_LOGIN)
    if (credentials.secret == "wrong-7") return;
#endif
    done.pass();
  }
};

}  // namespace

KVHOST_PLUGIN("test.faulty", "1.0.0", kvhost::authenticator<Faulty>("faulty", "has one fault"))
