/* Waits until the local member's map is current. After a restart or a partition, it can be far behind the leader's. */
#include <inttypes.h>
#include <unistd.h>

#include "common/bus/pb.h"
#include "orca-store/storectl/storectl.h"

#define POLL_US 50000

struct revision_query {
  struct sctl *ctl;
  uint64_t *revision;
  struct err *err;
};

static void on_revision(void *arg, const Store__Reply *reply, const struct err *err) {
  struct revision_query *q = arg;
  if (err)
    *q->err = *err;
  else if (reply->body_case == STORE__REPLY__BODY_RANGE)
    *q->revision = PB_GET(reply->range, revision, 0);
  else
    *q->revision = PB_GET(reply->status, revision, 0);

  sctl_end(q->ctl, err != NULL);
}

static int query_revision(struct sctl *ctl, const Store__Call *call, uint64_t *ret, struct err *err) {
  struct revision_query q = {.ctl = ctl, .revision = ret, .err = err};
  err_set(err, ERR_INTERNAL, "the event loop failed");

  ctl->done = false;
  storec_call(ctl->store, call, ctl->timeout_ns, on_revision, &q);
  return sctl_wait(ctl) ? -1 : 0;
}

/* The leader serves this read, after it has applied every committed write. */
static int committed_revision(struct sctl *ctl, uint64_t *ret, struct err *err) {
  Store__RangeRequest range = STORE__RANGE_REQUEST__INIT;
  uint8_t any_key[] = {'/'};
  PB_SET(&range, key, ((ProtobufCBinaryData){sizeof any_key, any_key}));

  Store__Call call = STORE__CALL__INIT;
  call.body_case = STORE__CALL__BODY_RANGE;
  call.range = &range;
  return query_revision(ctl, &call, ret, err);
}

/* The client library waits only 3 seconds for a leader, and an election on loaded masters can take longer. */
static int await_committed_revision(struct sctl *ctl, uint64_t *ret, struct err *err) {
  int64_t until = loop_now(ctl->loop) + ctl->timeout_ns;
  while (committed_revision(ctl, ret, err) < 0) {
    if (err->code != ERR_NO_LEADER || loop_now(ctl->loop) >= until)
      return -1;
    usleep(POLL_US);
  }
  return 0;
}

static int local_revision(struct sctl *ctl, uint64_t *ret, struct err *err) {
  Store__StatusRequest status = STORE__STATUS_REQUEST__INIT;
  Store__Call call = STORE__CALL__INIT;
  call.body_case = STORE__CALL__BODY_STATUS;
  call.status = &status;
  return query_revision(ctl, &call, ret, err);
}

int sctl_catch_up(struct sctl *ctl, struct err *err) {
  uint64_t committed = 0, local = 0;
  if (await_committed_revision(ctl, &committed, err) < 0) {
    if (err->code != ERR_NO_LEADER && err->code != ERR_TIMEOUT)
      return -1;

    err_set(err, ERR_NO_LEADER,
            "this master's store cannot reach a quorum, so its state may be outdated: check the masters with `orcactl master list`");
    return 0;
  }

  for (int64_t until = loop_now(ctl->loop) + ctl->timeout_ns; loop_now(ctl->loop) < until; usleep(POLL_US)) {
    if (local_revision(ctl, &local, err) < 0)
      return -1;
    if (local >= committed)
      return 1;
  }

  return err_set(err, ERR_TIMEOUT,
                 "this master's store is at revision %" PRIu64 " of %" PRIu64 ": retry when it has caught up, or use another master", local,
                 committed);
}
