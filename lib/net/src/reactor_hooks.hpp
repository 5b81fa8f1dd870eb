// The macros of Asio's custom handler tracking, through which Reactor learns of readiness. Asio
// includes this header, as BOOST_ASIO_CUSTOM_HANDLER_TRACKING, and requires all of the macros.
//
// Threads:   an event is reported on the thread that runs the context, with no lock held.
#pragma once

#include <cstdint>

// Asio declares this class before it includes the header.
#ifndef BOOST_ASIO_DETAIL_HANDLER_TRACKING_HPP
namespace boost::asio {
class execution_context;
}
#endif

namespace kvhost::net {

inline constexpr unsigned kInputEvent = 1;
inline constexpr unsigned kErrorEvent = 2;

void note_registration(boost::asio::execution_context& context, uintmax_t descriptor,
                       uintmax_t registration) noexcept;
void note_events(boost::asio::execution_context& context, uintmax_t registration,
                 unsigned events) noexcept;

}  // namespace kvhost::net

// Asio passes each list of arguments in parentheses.
#define BOOST_ASIO_HANDLER_REACTOR_REGISTRATION(args) ::kvhost::net::note_registration args
#define BOOST_ASIO_HANDLER_REACTOR_EVENTS(args) ::kvhost::net::note_events args
#define BOOST_ASIO_HANDLER_REACTOR_READ_EVENT ::kvhost::net::kInputEvent
#define BOOST_ASIO_HANDLER_REACTOR_ERROR_EVENT ::kvhost::net::kErrorEvent
#define BOOST_ASIO_HANDLER_REACTOR_WRITE_EVENT 0

#define BOOST_ASIO_INHERIT_TRACKED_HANDLER
#define BOOST_ASIO_ALSO_INHERIT_TRACKED_HANDLER
#define BOOST_ASIO_HANDLER_TRACKING_INIT (void)0
#define BOOST_ASIO_HANDLER_LOCATION(args) (void)0
#define BOOST_ASIO_HANDLER_CREATION(args) (void)0
#define BOOST_ASIO_HANDLER_COMPLETION(args) (void)0
#define BOOST_ASIO_HANDLER_INVOCATION_BEGIN(args) (void)0
#define BOOST_ASIO_HANDLER_INVOCATION_END (void)0
#define BOOST_ASIO_HANDLER_OPERATION(args) (void)0
#define BOOST_ASIO_HANDLER_REACTOR_DEREGISTRATION(args) (void)0
#define BOOST_ASIO_HANDLER_REACTOR_OPERATION(args) (void)0
