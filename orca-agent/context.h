/* What every subsystem of the agent may use: the loop, Docker, the core's state and the node's report. It leads to no other subsystem. A subsystem
 * that needs one gets it in its own context, which subsystems.c fills in. Threads: the loop's. */
#ifndef ORCA_AGENT_CONTEXT_H
#define ORCA_AGENT_CONTEXT_H

#include "common/buf.h"
#include "common/bus/bus.h"
#include "common/daemon/daemon.h"
#include "common/http/http.h"
#include "orca-agent/core/core.h"
#include "orca-agent/docker/docker.h"
#include "orca-agent/docker/docker_helper.h"
#include "orca-agent/docker/docker_parse.h"
#include "orca-agent/files.h"
#include "orca-agent/report.h"

struct agent_context {
  struct daemon *daemon;
  struct loop *loop;
  struct bus *bus;
  struct http_client *http;
  struct files *files;
  bool closing; /* calls in progress end with an error, and nothing new may start */

  struct docker *docker;
  struct docker_helpers login_helpers;
  struct docker_self self;
  char docker_version[64], docker_error[256];

  const struct agent_core *core; /* only agent_event() changes it */
  void (*deliver)(void *host, const struct agent_event *ev);
  void *host;

  Model__NodeStatus node;                /* owns its strings; set report.node_dirty after a change */
  struct fault_log *fault_logs;          /* private to node/fault_log.c */
  struct earlier_faults *earlier_faults; /* private to node/earlier_faults.c */
  struct report report;
};

/* Passes an event to the core and carries out its actions. Must not be called from within a core step. */
void agent_event(struct agent_context *agent, const struct agent_event *ev);
/* Passes AGENT_EV_DONE for the action. */
void agent_done(struct agent_context *agent, const struct agent_action *act, enum err_code code, const char *text);
/* Returns whether the container's name belongs to an instance of this agent. `agent` is a struct agent_context. */
bool agent_knows(void *agent, const char *container);
struct agent_now agent_now(const struct agent_context *agent);

/* Receives credentials from a master, or NULL if it has none or no master responds. The texts are wiped after the call. */
typedef void agent_login_fn(void *arg, const char *user, const char *password);

#endif
