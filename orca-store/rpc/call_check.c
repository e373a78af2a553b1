#include "orca-store/rpc/call_check.h"

#include "common/bus/pb.h"
#include "common/log.h"
#include "orca-store/kv/kv.h"
#include "orca-store/rpc/watch.h"

int call_check_range(enum acl_role role, const Store__RangeRequest *r, struct err *err) {
  return kv_check_range(r, err) < 0 || acl_check_read(role, &r->key, &r->range_end, err) < 0 ? -1 : 0;
}

static int check_ops(enum acl_role role, Store__Op *const *ops, size_t n, struct err *err) {
  for (size_t i = 0; i < n; i++) {
    int rc = 0;
    if (ops[i]->op_case == STORE__OP__OP_PUT)
      rc = acl_check_write(role, &ops[i]->put->key, NULL, err);
    else if (ops[i]->op_case == STORE__OP__OP_DELETE_RANGE)
      rc = acl_check_write(role, &ops[i]->delete_range->key, &ops[i]->delete_range->range_end, err);
    else if (ops[i]->op_case == STORE__OP__OP_RANGE)
      rc = acl_check_read(role, &ops[i]->range->key, &ops[i]->range->range_end, err);
    if (rc < 0)
      return -1;
  }
  return 0;
}

int call_check_txn(enum acl_role role, const Store__TxnRequest *t, struct err *err) {
  if (kv_check_txn(t, err) < 0)
    return -1;
  for (size_t i = 0; i < t->n_compare; i++)
    if (acl_check_read(role, &t->compare[i]->key, &t->compare[i]->range_end, err) < 0)
      return -1;
  return check_ops(role, t->success, t->n_success, err) < 0 || check_ops(role, t->failure, t->n_failure, err) < 0 ? -1 : 0;
}

int call_check_watch(enum acl_role role, const Store__WatchRequest *q, struct err *err) {
  if (q->n_ranges == 0 || q->n_ranges > WATCH_MAX_RANGES)
    return err_set(err, ERR_INVALID, "watch: requires 1 to %u ranges", WATCH_MAX_RANGES);
  for (size_t i = 0; i < q->n_ranges; i++) {
    const Store__KeyRange *r = q->ranges[i];
    if (r->key.len == 0 || r->key.len > KV_MAX_KEY || r->range_end.len > KV_MAX_KEY)
      return err_set(err, ERR_INVALID, "watch: a key must be 1 to %zu bytes long", KV_MAX_KEY);
    if (acl_check_read(role, &r->key, &r->range_end, err) < 0)
      return -1;
  }
  return 0;
}

int call_need_operator(enum acl_role role, const char *what, struct err *err) {
  return acl_may_operate(role) ? 0 : err_set(err, ERR_DENIED, "%s may not %s", acl_role_name(role), what);
}

int call_check_log_level(enum acl_role role, const Store__LogLevel *q, struct err *err) {
  enum log_level level;
  if (role != ACL_APISERVER && !acl_may_operate(role))
    return err_set(err, ERR_DENIED, "%s may not set the log level", acl_role_name(role));
  return log_level_from_text(PB_STR(q->level), &level) < 0 ? err_set(err, ERR_INVALID, "level: must be trace, debug, info, warn or error") : 0;
}

void call_set_log_level(struct bus_call *call, const Store__LogLevel *q) {
  Store__Done done = STORE__DONE__INIT;
  Store__Reply reply = STORE__REPLY__INIT;
  log_follow_level(q->level);
  reply.body_case = STORE__REPLY__BODY_DONE;
  reply.done = &done;
  bus_reply(call, &reply.base);
}
