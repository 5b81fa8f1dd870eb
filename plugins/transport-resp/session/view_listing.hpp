// Runs KEYS, SCAN, DBSIZE, RANDOMKEY and INFO inside a transaction or a script. They read a pinned
// state page by page, and the keys of the flight's view replace those of that state. So they hold
// only one page besides their result.
//
// Threads:   the session's loop, except where a function says otherwise.
// Lifetime:  the view must not change until the listing has ended.
// Errors:    the store's failures are returned. An error of the command itself is its reply.
#pragma once

#include <cstdint>

#include "command/command.hpp"
#include "command/key_view.hpp"
#include "kvhost/task.hpp"

namespace kvhost::resp {

struct ViewListing {
  Session& session;
  const Command& command;
  Arguments words;
  const KeyView& view;
  uint64_t snapshot = 0;
  uint64_t max_reply_bytes = UINT64_MAX;  // of a list of keys
};

kvhost::Task list_view(ViewListing request, ReplyWriter reply);
// For a script thread, which waits while the loop runs the listing.
Status list_view_and_wait(const ViewListing& request, ReplyWriter reply);

}  // namespace kvhost::resp
