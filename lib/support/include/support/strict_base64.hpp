// Base64 decoders that accept less than the SDK's decode_base64().
//
// Threads:   any.
// Errors:    both return nothing for a text that they do not accept.
#pragma once

#include <optional>
#include <string>
#include <string_view>

namespace kvhost::support {

// Requires the padding, which detects most truncated texts.
std::optional<std::string> decode_padded_base64(std::string_view text);
// Accepts only what the encoder writes, with all of its padding or none.
std::optional<std::string> decode_canonical_base64(std::string_view text);

}  // namespace kvhost::support
