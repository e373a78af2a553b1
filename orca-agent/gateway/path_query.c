#include "orca-agent/gateway/path_query.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "common/alloc.h"
#include "common/bus/pb.h"
#include "common/child.h"
#include "common/crypto/crypto.h"
#include "orca-agent/tools/link_check.h"
#include "orca-agent/host_path.h"
#include "orca-agent/replies.h"
#include "orca-agent/tools/tool_run.h"

#define STATE(name) NODE__PATH_STATE__PATH_##name
#define PROBE_TIMEOUT (4 * NS_PER_SEC)

struct query {
  struct agent_context *agent;
  struct bus_call *call; /* NULL once it was cancelled */
  Node__FindPaths *request;
  Node__FoundPaths *reply;
  char container[AGENT_NAME_MAX];
  struct child probe;
};

static void examine_rest(struct query *q);

static void add_state(struct query *q, Node__PathState state) {
  q->reply->states[q->reply->n_states++] = state;
}

static void on_tested(void *arg, int exit_code, const char *error) {
  (void)error; /* the deploy reports the node as unchecked */
  if (exit_code == 0)
    add_state(arg, STATE(PRESENT));
  else
    add_state(arg, exit_code == 1 ? STATE(MISSING) : STATE(UNKNOWN));
  examine_rest(arg);
}

static const char *next_path(const struct query *q) {
  bool is_wanted = q->call && !q->agent->closing && q->reply->n_states < q->request->n_paths;
  return is_wanted ? q->request->paths[q->reply->n_states] : NULL;
}

static void on_probed(void *arg, const struct child_result *result) {
  struct query *q = arg;
  const char *path = result->late ? NULL : next_path(q);
  Model__ClusterSpec cluster = MODEL__CLUSTER_SPEC__INIT;
  cluster.policy = q->request->policy;

  char resolved[PATH_MAX];
  struct err err;
  size_t seen;
  if (path && host_path_may_be_missing(path, &cluster, resolved, &seen)) {
    if (host_path_find_link(resolved, &err) > 0) {
      tool_run(q->agent, q->container, link_check_test(q->agent->core, resolved, seen, true), on_tested, q);
      return;
    }
    add_state(q, STATE(MISSING));
  } else if (path && host_path_resolve(path, &cluster, resolved, &err) == 0) {
    add_state(q, strcmp(result->output, "empty") == 0 ? STATE(EMPTY) : STATE(PRESENT));
  } else {
    add_state(q, STATE(UNKNOWN));
  }
  examine_rest(q);
}

/* A subprocess reads each path first, so that a hung mount does not block the loop. */
static void examine_rest(struct query *q) {
  for (const char *path; (path = next_path(q));) {
    struct err err;
    const char *const argv[] = {"find", "-H", path, "-maxdepth", "0", "-type", "d", "-empty", "-printf", "empty", NULL};
    const struct subprocess_options options = {.argv = argv, .output_max = PATH_MAX};
    if (*path == '/' && child_start(&q->probe, q->agent->loop, &options, PROBE_TIMEOUT, on_probed, q, &err) == 0)
      return;

    add_state(q, STATE(UNKNOWN));
  }

  if (q->agent->closing)
    reply_error(&q->call, ERR_UNAVAILABLE, "the agent is shutting down");
  else if (q->call)
    bus_reply(q->call, NODE_REPLY(FOUND_PATHS, .found_paths = q->reply));

  pb_free(q->request);
  pb_free(q->reply);
  free(q);
}

void path_query(struct agent_context *agent, const Node__FindPaths *request, struct bus_call *call) {
  uint64_t unique;
  struct err err;
  if (crypto_random(&unique, sizeof unique, &err) < 0) {
    bus_fail(call, &err);
    return;
  }

  struct query *q = xmalloc(sizeof *q);
  *q = (struct query){.agent = agent, .request = (void *)pb_clone(&request->base), .reply = pb_new(&node__found_paths__descriptor)};
  q->reply->states = xcalloc(request->n_paths + 1, sizeof *q->reply->states);

  snprintf(q->container, sizeof q->container, "paths-%016" PRIx64, unique);

  reply_later(&q->call, call);
  examine_rest(q);
}
