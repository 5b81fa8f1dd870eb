// Logs the cause, the plugin and a backtrace when the node crashes or cannot stop.
//
// Threads:   install_crash_report() in main, and report_hung_plugins() on one thread.
// Errors:    none. After a crash, the process still ends by its signal, and can dump core.
#pragma once

namespace kvhost::host {

// Call it before any other handler is installed. The Go runtime and the engine then handle their
// own faults, and pass on only the others.
void install_crash_report();
// Call it before main returns. Until then, a call of exit() counts as a crash.
void allow_exit();

// Logs each call into a plugin that has not returned. The process must exit afterwards.
void report_hung_plugins();

}  // namespace kvhost::host
