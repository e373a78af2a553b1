#include "orca-store/member/store_int.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

#include "common/alloc.h"
#include "common/bus/pb.h"
#include "common/crypto/crypto.h"
#include "common/packages/version.h"
#include "orca-store/member/mark.h"
#include "orca-store/member/reserve.h"

void store_fatal(struct store *s, const struct err *err) {
  s->stopping = true;
  s->ops->fatal(s->arg, err);
}

void store_note_fault(struct store *s, struct err *err) {
  if (err->code == ERR_NO_SPACE) {
    if (*s->self.name)
      err_context(err, "master %s", s->self.name);
    store_members_hand_over(s);
    if (!s->fault[0])
      s->ops->note(s->arg, "writes are refused", err->msg);
    snprintf(s->fault, sizeof s->fault, "writes are refused: %.200s", err->msg);
  } else if (err->code == ERR_NONE && s->fault[0]) {
    s->fault[0] = 0;
    s->ops->note(s->arg, "writes are accepted again", "space is available");
  }
}

void store_set_timer(struct store *s, struct loop_timer *timer, int64_t at) {
  if (at == INT64_MAX)
    loop_timer_cancel(s->loop, timer);
  else
    loop_timer_at(s->loop, timer, at);
}

struct kv *store_kv(struct store *s) {
  return s->kv;
}

void store_check(struct store *s, const struct err *err) {
  if (err->code == ERR_CORRUPT)
    store_fatal(s, err);
}

bool store_is_leader(const struct store *s) {
  return raft_role(s->raft) == RAFT_LEADER;
}

const struct raft_members *store_members(const struct store *s, uint64_t *ret_index) {
  if (ret_index)
    *ret_index = raft_members_index(s->raft);
  return raft_members(s->raft);
}

bool store_has_members(const struct store *s, uint64_t id) {
  return raft_has_members(s->raft, id);
}

uint64_t store_id(const struct store *s) {
  return s->self.id;
}

uint64_t store_leader(const struct store *s) {
  return raft_leader(s->raft);
}

void store_leadership(struct store *s, Store__StatusReply *r) {
  const struct raft_member *leader = raft_members_find(raft_members(s->raft), raft_leader(s->raft));
  r->leader_node = leader ? PB_BORROW(leader->name) : NULL;
  if (store_is_leader(s))
    r->leader_node = s->node;

  PB_SET(r, leader, store_is_leader(s));
  PB_SET(r, term, raft_term(s->raft));
}

void store_status(struct store *s, Store__StatusReply *r) {
  const struct kv_state *st = kv_state(s->kv);
  uint64_t size, used;
  kv_sizes(s->kv, &size, &used);
  r->node = s->node;
  r->version = (char *)(uintptr_t)orca_version;
  store_leadership(s, r);
  PB_SET(r, commit_index, raft_commit(s->raft));
  PB_SET(r, applied_index, st->applied_index);
  PB_SET(r, last_index, raft_last_index(s->raft));
  PB_SET(r, last_term, raft_term_at(s->raft, raft_last_index(s->raft)));
  PB_SET(r, revision, st->revision);
  PB_SET(r, compact_revision, st->compact_revision);
  PB_SET(r, db_size, size);
  PB_SET(r, db_used, used);
  PB_SET(r, log_size, dlog_bytes(s->log));
  PB_SET(r, keys, st->keys);
  if (s->fault[0])
    r->fault = s->fault;
}

/* Free the intake first: refused requests may still access their leases. */
static void close_all(struct store *s) {
  store_intake_fini(s);
  store_apply_fini(s);
  store_leader_fini(s);
  store_members_fini(s);
  store_step_fini(s);
  store_messages_fini(s);
  raft_free(s->raft);
  kv_close(s->kv);
  dlog_close(s->log);
  buf_free(&s->scratch);
  free(s->dir);
  free(s->node);
  free(s);
}

static int set_paths(struct store *s, struct err *err) {
  int a = snprintf(s->log_dir, sizeof s->log_dir, "%s/log", s->dir), b = snprintf(s->kv_dir, sizeof s->kv_dir, "%s/kv", s->dir),
      c = snprintf(s->snap_dir, sizeof s->snap_dir, "%s/snapshots", s->dir);
  if (a < 0 || b < 0 || c < 0 || (size_t)c >= sizeof s->snap_dir - 64)
    return err_set(err, ERR_INVALID, "path too long: %s", s->dir);
  if (mkdir(s->dir, 0700) < 0 && errno != EEXIST)
    return err_errno(err, errno, "%s", s->dir);
  return 0;
}

struct store *store_open(const struct store_options *o, struct err *err) {
  struct store *s = xcalloc(1, sizeof *s);
  *s = (struct store){.loop = o->loop,
                      .ops = o->ops,
                      .arg = o->arg,
                      .dir = xstrdup(o->dir),
                      .node = xstrdup(o->node),
                      .map_size = o->map_size,
                      .scratch = BUF_INIT(RAFT_ENTRY_MAX)};
  s->messages.data = BUF_INIT(64 << 20);
  snprintf(s->self.address, sizeof s->self.address, "%s", o->address);
  snprintf(s->self.key, sizeof s->self.key, "%s", o->key ? o->key : "");
  snprintf(s->self.name, sizeof s->self.name, "%s", o->node);
  store_intake_init(s);
  store_step_init(s);
  store_members_init(s);
  store_apply_init(s);
  store_snapshots_init(s, o->snapshot_entries, o->snapshot_bytes);
  uint8_t hash[32];
  crypto_sha256(o->cluster_id, strlen(o->cluster_id), hash);
  memcpy(s->cluster_id, hash, sizeof s->cluster_id);
  store_leader_init(s);
  if (set_paths(s, err) < 0)
    goto failed;
  reserve_release(s->dir);
  if (store_recover(s, o->joins, err) < 0 || store_step_start(s, err) < 0)
    goto failed;
  reserve_keep(s->dir);
  return s;
failed:
  close_all(s);
  return NULL;
}

int store_close(struct store *s, struct err *err) {
  if (!s)
    return 0;
  bool clean = !s->stopping;
  s->stopping = true;
  int rc = 0;
  struct raft_stable stable;
  uint64_t ticket;
  store_snapshots_stop(s);
  store_step_stop(s);
  if (clean)
    rc = dlog_sync(s->log, &stable, &ticket, err) < 0 || kv_sync(s->kv, err) < 0 || mark_write(s->dir, true, err) < 0 ? -1 : 0;
  close_all(s);
  return rc;
}
