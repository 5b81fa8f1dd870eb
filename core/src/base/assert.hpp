// The engine checks its invariants with the SDK's macros.
#pragma once

#include "kvhost/assert.hpp"
