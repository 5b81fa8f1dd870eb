/* kvhost.replication/1: a strategy orders batches, makes them durable on the nodes it needs, and says
 * when a read may be served. state_machine/1 is the host's side: it applies what was ordered.
 *
 * A batch's bytes are opaque to the strategy; batches are applied in order of their index, each
 * exactly once per state.
 *
 * The brackets at a slot name the thread that calls it and the state in which it is called:
 *   control    the host's control thread, which also calls create, start and stop
 *   any        any thread, and several at the same time
 *   applier    any thread, but only one of the slots with this mark runs at a time
 *   created    from the return of create until destroy
 *   attached   from the return of attach until stop returns
 * The strategy may call the state machine from the beginning of attach until its stop returns.
 *
 * These option names are reserved, because the host and its tools read them. A strategy need not
 * declare them, but if it does, they have these types and meanings:
 *   bootstrap   a choice of "new" (the default) and "existing". With "existing", an empty node never
 *               founds a cluster by itself.
 *   listen      an address, on which the node listens for its peers
 *   address     a string or an address, at which the peers reach the node
 *   forward     a boolean: whether followers forward requests to the leader
 *   tls_ca, tls_cert, tls_key
 *               paths of the PEM files for TLS between peers. The host checks their validity, and
 *               the strategy checks in create that the certificate has the names that it needs. */
#ifndef KVHOST_ABI_REPLICATION_H
#define KVHOST_ABI_REPLICATION_H

#include "kvhost/abi/journal.h"
#include "kvhost/abi/store.h"
#include "kvhost/abi/types.h"

#ifdef __cplusplus
extern "C" {
#endif

#define KVH_KIND_REPLICATION "kvhost.replication/1"

typedef struct kvh_ordered_batch {
  uint64_t now_ms; /* of the node that ordered it; never decreasing; 0: empty, an entry of its own */
  kvh_bytes bytes;
} kvh_ordered_batch;

typedef struct kvh_position {
  /* Identifies the cluster, and the database's id derives from it. The founder chooses a random
   * number other than 0, and all members store it. A strategy without peers may pass 0. */
  uint64_t incarnation;
  uint64_t term;
  uint64_t index;
} kvh_position;

typedef struct kvh_results_sink {
  /* `status` and `result` of the batch first_index + offset; result as for kvh_store.write. */
  void (*fn)(void* ctx, uint64_t offset, int32_t status, const kvh_result* result,
             const kvh_error* error) KVH_NOEXCEPT;
  void* ctx;
} kvh_results_sink;

#define KVH_ROLE_LEADER 1u
#define KVH_ROLE_FOLLOWER 2u
#define KVH_ROLE_CANDIDATE 3u
#define KVH_ROLE_LEARNER 4u

/* Since ABI 1.1. The caller sets `size`. */
typedef struct kvh_state_facts {
  uint32_t size;
  /* Not 0: the operator has restored or recovered this state as the seed of a new cluster. A node
   * that belongs to no cluster then forms one from this state, whatever its options say. */
  uint32_t is_seed;
  /* The feature level that every member has; it never falls. Level 1 is ABI 1.0's release. */
  uint64_t feature_level;
  /* The node's memory budget. The strategy should hold no more than a quarter of it in memory, or
   * one batch if that is larger. */
  uint64_t memory_bytes;

  /* Since ABI 1.3: the common base. The cluster is changing to this strategy, and all members start
   * with identical states; see KVH_TRAIT_COMMON_BASE. The caller sets these members to 0, which an
   * older host leaves. The strings are valid for the life of the state machine. */
  uint64_t base_incarnation;     /* of the new cluster; 0: there is no common base */
  kvh_bytes base_leader;         /* the id of the member that led before the change */
  const kvh_bytes* base_members; /* the sorted ids of all members, including this node */
  uint64_t base_member_count;

  /* Since ABI 1.4: KVH_STATE_…. The caller sets it to 0, which an older host leaves. */
  uint64_t conditions;

  /* Since ABI 1.5. The caller sets it to 0, which an older host leaves. The entries up to this index
   * are in plain text or have an old encryption key, and it is at most durable(). Until no file has
   * a trace of them, cut the log up to durable() regardless of any retention, and delete files
   * instead of reusing them. The host keeps advancing durable() meanwhile. Then confirm it in
   * kvh_view.erased_through. Read this about once a second. */
  uint64_t erase_through;
} kvh_state_facts;

/* The host has found a corrupt table. It clears this flag in install_commit, or when the table turns
 * out to be intact. */
#define KVH_STATE_CORRUPT 1u
/* This empty node takes the place of a member with the same id. The flag is constant in a run. */
#define KVH_STATE_REJOINING 2u
/* Since ABI 1.5. The log may lack entries that this node has acknowledged, so it must not seek the
 * leadership unless an operator forces it. */
#define KVH_STATE_ROLLED_BACK 4u

/* state_machine/1 */
typedef struct kvh_state_machine {
  uint32_t size;
  uint32_t reserved;
  void* self;
  /* Carries out batches first.index, first.index + 1, …; deterministic. One caller at a time; may
   * block. After KVH_CORRUPTION the state is at applied() and still serves reads: this replica's
   * copy is corrupt, and an installed checkpoint replaces it. Any other error is fatal for the node.
   * At a batch of an unknown version, the host ends the process. [applier] */
  int32_t (*apply)(void* self, const kvh_position* first, const kvh_ordered_batch* batches,
                   uint64_t count, uint64_t stride, kvh_results_sink sink,
                   kvh_error* error) KVH_NOEXCEPT;
  /* The position of the last batch that was applied; all 0 before the first. [any] */
  void (*applied)(void* self, kvh_position* out) KVH_NOEXCEPT;
  /* The position that survives a crash. The log may be cut up to here. [any] */
  void (*durable)(void* self, kvh_position* out) KVH_NOEXCEPT;
  /* Has `fn` called on any thread when durable() advances. `fn` must not block. [any] */
  void (*on_durable)(void* self, void (*fn)(void* ctx, const kvh_position* position) KVH_NOEXCEPT,
                     void* ctx) KVH_NOEXCEPT;
  /* Reports this node's KVH_ROLE_… and where clients reach the leader, which may be empty. Only a
   * leader raises the feature level and ends leases. [any] */
  void (*role_changed)(void* self, uint32_t role, kvh_bytes leader_advertise) KVH_NOEXCEPT;
  /* The stamp for the next batch or barrier. After set_members it follows the time that a majority
   * of the members have reported, and never this node's clock alone. [any] */
  uint64_t (*now_ms)(void* self) KVH_NOEXCEPT;

  /* A checkpoint to send: a copy of the state at *position that costs no copying (hard links) and stays
   * as it is until it is closed, while batches go on being applied. Its manifest, one JSON text, goes to
   * the receiver's install_begin as it is:
   *   {"format":1,"strategy":"mine","incarnation":1,"term":2,"index":345,"bytes":…,
   *    "files":[{"name":"tables/000007.sst","bytes":…,"checksum":"16 hex digits"},…]}
   * At most 4 are open at once (KVH_OVERLOADED). May block for as long as reading the state once takes.
   * KVH_CORRUPTION: a block of this replica's state is corrupt. Optional. [any] */
  int32_t (*checkpoint_open)(void* self, uint64_t* checkpoint, kvh_position* position,
                             kvh_bytes_sink manifest, kvh_error* error) KVH_NOEXCEPT;
  /* Bytes of a file of the manifest from `offset`, at most max_bytes and at most 1 MiB; none at its
   * end. May block. [any] */
  int32_t (*checkpoint_read)(void* self, uint64_t checkpoint, kvh_bytes file, uint64_t offset,
                             uint64_t max_bytes, kvh_bytes_sink sink, kvh_error* error) KVH_NOEXCEPT;
  /* Releases the checkpoint's files. [any] */
  void (*checkpoint_close)(void* self, uint64_t checkpoint) KVH_NOEXCEPT;
  /* A checkpoint received replaces the state at commit, atomically: a crash leaves the old one or the
   * new one. One install at a time (KVH_CONFLICT). Files that an earlier attempt completed, before a
   * restart too, are kept: ask install_wanted what is to be sent. This slot or install_commit also
   * fails with KVH_CONFLICT if the node holds client data and has never belonged to the sender's
   * cluster. The node is not ready until the install ends. May block. Optional. [any] */
  int32_t (*install_begin)(void* self, kvh_bytes manifest, uint64_t* install,
                           kvh_error* error) KVH_NOEXCEPT;
  /* The next piece of a file, from front to back; files in any order. A piece that is there already is
   * ignored. KVH_INVALID_ARGUMENT names the offset expected; KVH_CORRUPTION: the whole file's checksum
   * is wrong, send it again from 0. May block. [any] */
  int32_t (*install_write)(void* self, uint64_t install, kvh_bytes file, uint64_t offset,
                           kvh_bytes bytes, kvh_error* error) KVH_NOEXCEPT;
  /* Not while apply runs. At return applied() and durable() are the manifest's position; reads under
   * way end on the old state. On failure the old state goes on and the install is over;
   * KVH_CORRUPTION: a block that the sender sent is corrupt. May block. [applier] */
  int32_t (*install_commit)(void* self, uint64_t install, kvh_error* error) KVH_NOEXCEPT;
  /* Gives up; what was completed is removed. [any] */
  void (*install_abort)(void* self, uint64_t install) KVH_NOEXCEPT;
  /* A hash over the live records (keys, values, versions, expiry) of [start, end) in every space, as
   * of exactly `index` (waited for at most 10 s; 0 = now), judged at now_ms; an empty `end` is the end.
   * KVH_COMPACTED when the state is past `index`. May block. Optional. [any] */
  int32_t (*digest)(void* self, kvh_bytes start, kvh_bytes end, uint64_t index, uint64_t now_ms,
                    uint64_t out[2], kvh_error* error) KVH_NOEXCEPT;
  /* What the install still needs, as JSON: [{"name":…,"offset":…,"bytes":…},…]. Optional. [any] */
  int32_t (*install_wanted)(void* self, uint64_t install, kvh_bytes_sink sink,
                            kvh_error* error) KVH_NOEXCEPT;
  /* The newest version given to a write; 0: nothing was ever written to this state. Optional. [any] */
  uint64_t (*last_version)(void* self) KVH_NOEXCEPT;

  /* Since ABI 1.1, all optional. Any thread may call them, and only the last two block. */
  void (*facts)(void* self, kvh_state_facts* out) KVH_NOEXCEPT;
  /* What this node's peers need to know about it: its clock, feature level and size limits. The
   * bytes (at most 1 KiB) are opaque to the strategy. Send a fresh report to each peer when the link
   * comes up and at least every 2 s. A node must have the reports of the peers that elect it before
   * it calls now_ms as their leader. */
  void (*report)(void* self, kvh_bytes_sink sink) KVH_NOEXCEPT;
  /* Records the report of the node `id`; an empty one stands for a peer whose release sends none.
   * After any error, do not add the peer or send it entries. KVH_FORMAT_UNSUPPORTED: the peer is too
   * old for this cluster. KVH_CONFLICT, since ABI 1.4: its data or this node's cannot be trusted. */
  int32_t (*peer_report)(void* self, kvh_bytes id, kvh_bytes report, kvh_error* error) KVH_NOEXCEPT;
  /* The node ids of the other members, including those that are joining. Call it in attach, with the
   * configured peers if the membership is not known yet, and after every change. */
  void (*set_members)(void* self, const kvh_bytes* ids, uint64_t count) KVH_NOEXCEPT;
  /* Durably moves the versions far ahead, so that those of lost writes are not used again. Only for
   * a state from which every other member will be rebuilt. [applier] */
  int32_t (*advance_versions)(void* self, kvh_error* error) KVH_NOEXCEPT;
  /* Ends an install like install_abort, but keeps the completed files for the next install_begin. */
  void (*install_suspend)(void* self, uint64_t install) KVH_NOEXCEPT;

  /* Since ABI 1.2, optional; any thread. Reports how many bytes of writes wait in the strategy's
   * queues, such as those that other nodes have forwarded. They count against the node's budget for
   * requests, which holds back this node's clients. Leave out caches, which never drain. */
  void (*set_held)(void* self, uint64_t bytes) KVH_NOEXCEPT;

  /* Since ABI 1.4, optional; any thread. Reports that this node's log lacks entries that it has
   * acknowledged. After KVH_OK the host replaces the member; until it stops the strategy, exchange
   * only reports. After KVH_NOT_SUPPORTED the node needs an operator. */
  int32_t (*log_lost)(void* self, kvh_bytes cause) KVH_NOEXCEPT;
  /* Since ABI 1.4, optional; any thread that may wait for the disk. Shrinks the node's reserve until
   * `bytes` are free in `directory`, which is inside the data directory, unless the reserve is too
   * small for that. Other programs can take free space, so ask just before a write, and only for what
   * it needs. Returns the free bytes plus the rest of the reserve. Journals do this by themselves. */
  uint64_t (*make_room)(void* self, kvh_bytes directory, uint64_t bytes) KVH_NOEXCEPT;

  /* Since ABI 1.5, optional; any thread. A strategy with KVH_TRAIT_HEALS uses all three or none.
   *
   * Call this in every run when the log is open, before any vote or entry passes. It promises that
   * only entries which are synced in this node's log are applied. The host records the applied index,
   * and rejects all peers if the log has lost it. */
  void (*log_opened)(void* self, uint64_t last_index) KVH_NOEXCEPT;
  /* Like peer_report, for a node that this one has dialed at the address of the member `id`, even if
   * either side then refuses the other. Only such a node may take that member's place. */
  int32_t (*peer_answer)(void* self, kvh_bytes id, kvh_bytes report, kvh_error* error) KVH_NOEXCEPT;
  /* Returns 1 if a checkpoint of the member `id` may replace this node's corrupt state now, and
   * otherwise 0. Report the corruption in the view, keep voting and acknowledging, and ask again
   * about once a second, also during the copy. Catching up by a checkpoint needs no permission. */
  uint32_t (*may_rebuild_from)(void* self, kvh_bytes id) KVH_NOEXCEPT;
} kvh_state_machine;

#define KVH_TRAIT_OWN_LOG 1u        /* the strategy keeps the log: the engine's is off */
#define KVH_TRAIT_LEADER_READS 2u   /* offers the level `leader` */
#define KVH_TRAIT_LINEARIZABLE 4u   /* offers the level `linearizable` */
#define KVH_TRAIT_GROUPS 8u         /* propose() may carry the batches of several clients */
/* The remaining traits are since ABI 1.3, and an older host ignores them.
 *
 * The strategy can have several members. It calls set_members and role_changed, exchanges reports,
 * has a `view`, and uses a random incarnation. The host treats a strategy without this trait as a
 * sole leader, unless it reports peers or a role other than the leader's. */
#define KVH_TRAIT_PEERS 16u
/* A majority replaces a failed leader without an operator. Requires KVH_TRAIT_PEERS. */
#define KVH_TRAIT_ELECTS 32u
/* If attach finds no log, and kvh_state_facts has a common base, the strategy durably records the
 * base's members and incarnation as index 1, and applies that index as an empty batch with now_ms 0.
 * It needs no messages for this, ignores `bootstrap`, and sends no checkpoint. It serves once a
 * quorum runs. After a restart the base may be offered again, and an existing log then prevails.
 * Requires KVH_TRAIT_PEERS and KVH_TRAIT_OWN_LOG. */
#define KVH_TRAIT_COMMON_BASE 64u
/* Since ABI 1.4. The host may replace a member with a bad disk by itself, because the strategy
 * fulfills these duties. It requires KVH_TRAIT_PEERS, KVH_TRAIT_OWN_LOG, and the commands add and
 * remove.
 * 1. While peer_report rejects a peer, its votes, acknowledgements and entries do not count, and it
 *    gets none. A vote counts only with a report from the same run of its sender.
 * 2. Reports still travel in both directions between nodes that reject each other, and between the
 *    members and an empty node that has the id of a current or a removed member.
 * 3. With KVH_STATE_REJOINING, attach succeeds although the cluster knows this id with other data.
 *    The node waits to be added, as with bootstrap = "existing".
 * 4. Within a few seconds of KVH_STATE_CORRUPT, the node installs a checkpoint of a healthy member.
 *    If it has called log_opened, it waits for may_rebuild_from instead.
 * 5. attach returns KVH_CORRUPTION only for corrupt or missing files, and KVH_FORMAT_UNSUPPORTED for
 *    files that are too new.
 * 6. On a full disk, it calls make_room for the files that it writes without a journal. */
#define KVH_TRAIT_HEALS 128u

#define KVH_MEMBERSHIP_MEMBER 0u
#define KVH_MEMBERSHIP_WAITING 1u /* it has not opened its log, or belongs to no cluster yet */
#define KVH_MEMBERSHIP_REMOVED 2u /* it was a member, and the indexes still describe its log */
#define KVH_MEMBERSHIP_REFUSED 3u /* the cluster rejects it, and the indexes mean nothing */

#define KVH_VOTE_COUNTS 0u  /* the peer counts in quorums */
#define KVH_VOTE_JOINING 1u /* it will count when it has caught up */
#define KVH_VOTE_NEVER 2u   /* it was added as a learner */

typedef struct kvh_view_peer {
  kvh_bytes id;
  kvh_bytes address;     /* HOST:PORT, for replication */
  kvh_bytes instance;    /* what its kvh_view.instance is, unless it has lost its data */
  kvh_bytes problem;     /* why it is not connected or does not catch up; may be empty */
  uint32_t vote;         /* KVH_VOTE_… */
  uint32_t is_connected; /* not 0: this node has a working link to it */
  uint64_t match_index;  /* on the leader, the last index that the peer has stored; otherwise 0 */
} kvh_view_peer;

#define KVH_VIEW_LACKS_QUORUM 1u         /* too few members are reachable to commit a write */
#define KVH_VIEW_SERVES_READS 2u         /* the obstacle affects only writes */
#define KVH_VIEW_TRACKS_LEADER_COMMIT 4u /* leader_commit_index is maintained */

/* What a strategy knows about its cluster. Strings are UTF-8. Since ABI 1.3. */
typedef struct kvh_view {
  uint32_t size;
  uint32_t membership; /* of this node: KVH_MEMBERSHIP_… */
  uint64_t flags;      /* KVH_VIEW_… */
  kvh_bytes cluster;   /* a name that all members share; may be empty */
  kvh_bytes leader;    /* its node id. While it is empty, a node that can have peers is not ready. */
  kvh_bytes address;   /* this node's HOST:PORT, for replication */
  /* Any text that changes when this node loses its data, such as the incarnation that it has stored.
   * It lets `kvctl cluster replace` distinguish a member from an empty node with the same id. */
  kvh_bytes instance;
  uint64_t term;       /* rises with each new leader */
  uint64_t last_index; /* of this node's log */
  /* No client's batch in this node's log has a higher index. It must include every acknowledged
   * write, because a stop is clean once the state has applied this index. */
  uint64_t last_batch_index;
  uint64_t commit_index;
  /* The node is not ready while this is 0, or while its state lags behind it. */
  uint64_t leader_commit_index;
  uint64_t write_quorum; /* how many members a write needs; 0: a majority of those that count */
  kvh_bytes obstacle;    /* why this node refuses writes, which makes it not ready; or empty */
  kvh_bytes corruption;  /* the error with which apply reported a corrupt state; or empty */
  const kvh_view_peer* peers; /* all other members, connected or not */
  uint64_t peer_count;
  uint64_t peer_stride;
  /* Since ABI 1.5. It orders the leaders that have written the last entries of the members' logs, as
   * that entry's term does; 0: unknown. The log with the highest one and then the highest last_index
   * has every committed entry of the others. */
  uint64_t last_term;
  /* Since ABI 1.5. The highest kvh_state_facts.erase_through that the strategy has completed. Until
   * it confirms that index, the node reports that it needs its old encryption keys. */
  uint64_t erased_through;
} kvh_view;
typedef struct kvh_view_sink {
  void (*fn)(void* ctx, const kvh_view* view) KVH_NOEXCEPT;
  void* ctx;
} kvh_view_sink;

typedef struct kvh_barrier {
  uint32_t size;
  uint32_t reserved;
  uint64_t index;  /* serve the read from a state that has applied this index */
  uint64_t now_ms; /* judge expiry by this */
} kvh_barrier;
typedef struct kvh_barrier_sink {
  void (*fn)(void* ctx, const kvh_barrier* barrier) KVH_NOEXCEPT;
  void* ctx;
} kvh_barrier_sink;

typedef struct kvh_replication {
  uint32_t size;
  uint32_t reserved;
  /* KVH_TRAIT_…; pure. Only the read levels may change while the node runs. [any, created] */
  uint64_t (*traits)(void* self) KVH_NOEXCEPT;
  /* Replays, connects, serves. Called after the component's own start. May block. [control] */
  int32_t (*attach)(void* self, const kvh_state_machine* state_machine,
                    kvh_error* error) KVH_NOEXCEPT;
  /* Orders batches; completes when they are applied here, or refused. The strategy stamps now_ms. The
   * sink gets the result of each. Not executed: a code that promises it (NO_QUORUM, NOT_LEADER, …);
   * not known: KVH_OUTCOME_UNKNOWN. Under KVH_TRAIT_GROUPS the batches may be of several clients that
   * write at the same time: each has its own result, and `call` tells their deadline. The node is
   * not ready while a proposal or a barrier stays open long after its deadline. [any, attached] */
  int32_t (*propose)(void* self, const kvh_call* call, const kvh_bytes* batches, uint64_t count,
                     kvh_results_sink sink, kvh_done done, kvh_error* error) KVH_NOEXCEPT;
  /* Completes when a read of call->read_level may be served. The host also calls it periodically, to
   * detect a hang. [any, attached] */
  int32_t (*read_barrier)(void* self, const kvh_call* call, kvh_barrier_sink sink, kvh_done done,
                          kvh_error* error) KVH_NOEXCEPT;
  /* Where clients reach the leader; the sink is not called when it is not known. [any, created] */
  int32_t (*leader_hint)(void* self, kvh_bytes_sink sink) KVH_NOEXCEPT;
  /* One JSON object; docs/reference/metrics.md says which members become metrics:
   *   {"role":"leader","term":3,"leader":"node1","commit_index":9,"last_index":9,"quorum_failures":0,
   *    "leader_changes":1,"snapshots_sent":0,"snapshots_received":0,
   *    "peers":[{"id":"node2","address":"…","connected":true,"lag":0,"rtt_seconds":0.001}]}
   * The host derives the view of a strategy without `view` from it. [any, created] */
  int32_t (*status)(void* self, kvh_bytes_sink sink) KVH_NOEXCEPT;
  /* An operator's command. The arguments and the answer are JSON objects. Ignore unknown arguments,
   * and answer KVH_NOT_SUPPORTED (or KVH_UNKNOWN_ROUTE) to a command that you lack.
   *   add              {"node":ID,"address":"HOST:PORT","learner":false}, sent to the leader
   *   remove           {"node":ID,"keep_quorum":false}, sent to the leader. With keep_quorum, refuse
   *                    a removal that would lower the write quorum.
   *   transfer-leader  {"node":ID}, sent to the leader
   *   promote          {"node":ID,"force":false}, sent to that node, which is to lead. With force it
   *                    needs no quorum, and acknowledged writes may be lost.
   *   form             {}, sent to a waiting node, which founds a cluster with its configured peers.
   *                    Every peer must answer, at most one node may hold data, and a cluster that
   *                    has formed does not change. Since ABI 1.3.
   * Only "node" is always present; the first three refuse a command without it. Any other member
   * may receive a command, and forwards or refuses it. May block. Optional. [any, attached] */
  int32_t (*command)(void* self, const kvh_call* call, kvh_bytes name, kvh_bytes arguments,
                     kvh_bytes_sink sink, kvh_done done, kvh_error* error) KVH_NOEXCEPT;
  /* For kvctl's verify, repair and cluster recover; there is no instance. Checks all of a stopped
   * node's log without changing it, and passes the entries above state->applied() to state->apply(),
   * whether committed or not. `state` has only those two slots, and `journal` is read-only. After the
   * entries that precede a corrupt or missing part, returns KVH_CORRUPTION and names the file.
   * Since ABI 1.1. KVH_TRAIT_OWN_LOG requires it of a strategy with a view. [kvctl's main thread] */
  int32_t (*replay_log)(kvh_bytes data_dir, const kvh_journal* journal,
                        const kvh_state_machine* state, kvh_error* error) KVH_NOEXCEPT;
  /* Calls the sink once before it returns, or returns KVH_NOT_SUPPORTED if the strategy has only
   * `status`. The host asks several times a second, so do not wait for the disk or the network.
   * Since ABI 1.3. Optional without KVH_TRAIT_PEERS. [any, created] */
  int32_t (*view)(void* self, kvh_view_sink sink) KVH_NOEXCEPT;
} kvh_replication;

#ifdef __cplusplus
}
#endif

#endif /* KVHOST_ABI_REPLICATION_H */
