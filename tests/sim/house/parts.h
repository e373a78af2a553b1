/* The daemons as the simulation starts and ends them. Each is linked with its archive by itself, since the daemons have functions of the same names;
 * only the names of this file are visible outside (house_DAEMON_…). What a daemon would do with files, Docker or threads is replaced there.
 *
 * open: as the daemon's main.c, with a loop, a configuration and a bus. close: frees everything; the caller has silenced the bus if it was killed. */
#ifndef ORCA_TESTS_SIM_HOUSE_PARTS_H
#define ORCA_TESTS_SIM_HOUSE_PARTS_H

#include "common/bus/bus.h"
#include "common/daemon/daemon.h"

struct engine;

struct house_place {
  struct daemon *daemon;
  struct bus *bus;
  struct engine *engine;
};

void *house_agent_open(const struct house_place *place);
void house_agent_close(void *agent);
/* When it last knew its containers, but not what is assigned to it. */
int64_t house_agent_was_alone(const void *agent);
void house_agent_describe(const void *agent); /* its instances, in the trace */
/* Whether a container of this placement is to end, as far as the agent has heard. */
bool house_agent_ends(const void *agent, const char *instance, uint64_t epoch);
/* The copy, as a container of a move or a backup gets it; one to write to is created. NULL: the agent has no such task, or Docker is down. */
struct engine_volume *house_agent_mount(void *agent, const char *copy, bool write);

void *house_apiserver_open(const struct house_place *place);
void house_apiserver_close(void *apiserver);
/* A request of a person with all rights. done: with the answer's status, 0 when the apiserver ended before it. body: JSON or NULL. */
typedef void house_answer_fn(void *arg, int status, const char *body);
void house_apiserver_ask(void *apiserver, const char *method, const char *path, const char *body, house_answer_fn *done, void *arg);

void *house_scheduler_open(const struct house_place *place);
void house_scheduler_close(void *scheduler);

void *house_keeper_open(const struct house_place *place);
void house_keeper_close(void *keeper);

void *house_proxy_open(const struct house_place *place);
void house_proxy_close(void *proxy);
int house_proxy_count(const void *proxy, const char *host);     /* instances that its newest table has; -1: it does not know the host */
bool house_proxy_uses(const void *proxy, const char *instance); /* it has requests in progress there */
/* A client's request: the instance that gets it, and the version of the table that says so. NULL: there is none. Borrowed until time goes on. */
const char *house_proxy_request(void *proxy, const char *host, uint64_t *ret_version);

#endif
