/* kvhost.authenticator/1: turns credentials into a user and its roles. Since ABI 1.1.
 *
 * An authenticator decides only who a client is. The store decides what the client may do.
 *
 * Reload:   on SIGHUP the host creates and starts a new instance, and stops the old one only if
 *           that succeeds. So read files in `create`. The host never calls `reconfigure`.
 * Lifetime: `stop` returns after every `done` has been called.
 * Secrets:  must not appear in an error, a log line or a stamp.
 */
#ifndef KVHOST_ABI_AUTHENTICATOR_H
#define KVHOST_ABI_AUTHENTICATOR_H

#include "kvhost/abi/types.h"

#ifdef __cplusplus
extern "C" {
#endif

#define KVH_KIND_AUTHENTICATOR "kvhost.authenticator/1"

/* The host refuses longer credentials itself. */
#define KVH_MAX_USER_BYTES 256u
#define KVH_MAX_SECRET_BYTES 16384u

/* Each member may be empty. `user` and `secret` are arbitrary bytes from the client. */
typedef struct kvh_credentials {
  uint32_t size;
  uint32_t reserved;
  kvh_bytes user;
  kvh_bytes secret;           /* a token or a password */
  kvh_bytes certificate_name; /* the common name of the client's verified certificate */
} kvh_credentials;

typedef struct kvh_identity {
  uint32_t size;
  uint32_t reserved;
  kvh_bytes user; /* 1 to KVH_MAX_USER_BYTES bytes, without control characters */
  const kvh_bytes* roles;
  uint64_t role_count;
  uint64_t expires_at_ms; /* Unix time; 0 = never */
  kvh_bytes stamp;        /* lets `refresh` recognize the credentials that were checked */
} kvh_identity;

/* The identity is borrowed until fn returns. */
typedef struct kvh_identity_sink {
  void (*fn)(void* ctx, const kvh_identity* identity) KVH_NOEXCEPT;
  void* ctx;
} kvh_identity_sink;

typedef struct kvh_authenticator {
  uint32_t size;
  uint32_t reserved;
  /* [any thread; must not block] Follows KVH_PENDING, and ends with one of these:
   *   KVH_OK               after sending the identity to the sink.
   *   KVH_NOT_SUPPORTED    if it does not know these credentials.
   *   KVH_UNAUTHENTICATED  if they are wrong. The client sees the error's text. To name the account
   *                        in the audit log, send an identity with only `user` first.
   *   another code         if it cannot decide now.
   * After any failure, the host asks the next authenticator. Answer a certificate without a secret
   * inside the call, because clients send requests as soon as they have connected. */
  int32_t (*authenticate)(void* self, const kvh_credentials* credentials, kvh_identity_sink sink,
                          kvh_done done, kvh_error* error) KVH_NOEXCEPT;
  /* [one call at a time; must not block] Optional. After a reload, or for a ticket, gets an
   * identity that some instance returned. If that login is still valid, it sends the current one to
   * the sink and returns KVH_OK. Without this slot, a reload ends all logins of this plugin. */
  int32_t (*refresh)(void* self, const kvh_identity* earlier, kvh_identity_sink sink) KVH_NOEXCEPT;
  /* [control thread] Optional. Sends a digest of its users. Nodes compare their digests, so that
   * `kvctl cluster status` can show when their users differ. */
  int32_t (*fingerprint)(void* self, kvh_bytes_sink sink) KVH_NOEXCEPT;
  /* Since ABI 1.2. [control thread, before `start`] Optional. Sends `user` and `roles` of every
   * user that it knows in advance, so that the host can warn about roles that are not defined. */
  int32_t (*list_users)(void* self, kvh_identity_sink sink) KVH_NOEXCEPT;
} kvh_authenticator;

#ifdef __cplusplus
}
#endif

#endif /* KVHOST_ABI_AUTHENTICATOR_H */
