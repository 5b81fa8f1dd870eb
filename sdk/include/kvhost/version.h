/* The release that this SDK belongs to. Use KVH_ABI_MINOR, not this, to test for a feature. */
#ifndef KVHOST_VERSION_H
#define KVHOST_VERSION_H

#define KVHOST_VERSION "0.6.0"

#endif /* KVHOST_VERSION_H */
