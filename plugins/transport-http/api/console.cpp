// Serves the files of the web console.
#include <algorithm>

#include "api/console_files.hpp"
#include "api/handlers.hpp"

namespace kvhost::http {
namespace {

// Trusted Types make the browser refuse every attempt to turn a string into markup or code.
constexpr const char* kConsolePolicy =
    "default-src 'none'; script-src 'self'; style-src 'self'; connect-src 'self'; img-src 'self'; "
    "base-uri 'none'; form-action 'none'; frame-ancestors 'none'; "
    "require-trusted-types-for 'script'; trusted-types 'none'";

std::string_view media_type_of(std::string_view name) {
  if (name.ends_with(".js")) return "text/javascript; charset=utf-8";
  if (name.ends_with(".css")) return "text/css; charset=utf-8";
  return name.ends_with(".svg") ? "image/svg+xml" : "text/html; charset=utf-8";
}

}  // namespace

void show_console_file(const ExchangePtr& exchange) {
  const std::string_view asked = exchange->key();
  const auto files = console_files();
  const auto file =
      std::ranges::find(files, asked.empty() ? "index.html" : asked, &ConsoleFile::name);
  if (file == files.end()) {
    return exchange->fail({StatusCode::UNKNOWN_ROUTE, "the console has no such file"});
  }
  Response response;
  response.content_type = media_type_of(file->name);
  response.body = file->content;
  response.add("Content-Security-Policy", kConsolePolicy);
  response.add("X-Content-Type-Options", "nosniff");
  response.add("Referrer-Policy", "no-referrer");
  exchange->respond(std::move(response));
}

}  // namespace kvhost::http
