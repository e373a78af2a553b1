#include "tests/sim/house/acknowledged.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/bus/pb.h"
#include "common/spec/ids.h"
#include "proto/model.pb-c.h"
#include "tests/sim/house/cluster.h"
#include "tests/sim/house/house.h"
#include "tests/sim/house/store.h"
#include "tests/sim/house/time.h"

#define PROJECT "ledger"
#define SERVICE "entry"
/* A version is the tag of the service's image. There are few, so that a change often leads back to what a late master still has. */
#define ABSENT 0u
#define VERSIONS 3u

static struct {
  unsigned left;           /* changes of the series */
  bool open;               /* a request has no answer yet */
  unsigned wanted, before; /* of that request: its version, and the store's when it was sent */
  unsigned acknowledged;
  unsigned unsure; /* a bit for each version whose request failed: it may be stored at any later time */
  struct loop_timer next;
} a;

/* NULL: there is no such record. The caller frees it. */
static void *read_record(const char *key, const ProtobufCMessageDescriptor *type) {
  struct err err;
  const struct store_record *r = store_find(key);
  return r ? pb_unpack(type, r->value, r->len, &err) : NULL;
}

static unsigned stored_version(void) {
  char key[KEY_MAX];
  key_service(key, KEY_SERVICES, PROJECT, SERVICE);
  Model__Service *service = read_record(key, &model__service__descriptor);
  if (!service)
    return ABSENT;
  key_numbered(key, KEY_REVISIONS, PROJECT, SERVICE, service->revision);
  Model__Revision *revision = read_record(key, &model__revision__descriptor);
  unsigned version = revision ? (unsigned)strtoul(strchr(revision->spec->image, ':') + 1, NULL, 10) : ABSENT;
  pb_free(revision);
  pb_free(service);
  return version;
}

static void check_kept(void) {
  unsigned stored = stored_version();
  if (stored != a.acknowledged && !(a.unsure & 1u << stored))
    house_fault("version %u of " SERVICE " was acknowledged, and the store has version %u", a.acknowledged, stored);
}

static void on_answer(void *arg, int status, const char *body) {
  (void)arg;
  house_say("  answer for version %u: %d %.200s", a.wanted, status, body);
  a.open = false;
  if (status == 200 || (status == 404 && a.wanted == ABSENT)) {
    unsigned stored = stored_version();
    if (stored != a.wanted && a.before != a.wanted)
      house_fault("version %u of " SERVICE " was answered with %d, and the store has version %u", a.wanted, status, stored);
    if (a.before != a.wanted) /* transactions of earlier requests conflict with this change */
      a.unsure = 0;
    a.acknowledged = a.wanted;
  } else if (status == 0 || status == 503 || status == 504) {
    a.unsure |= 1u << a.wanted;
  } else {
    house_fault("version %u of " SERVICE " was answered with %d %.200s", a.wanted, status, body);
  }
  if (a.left)
    loop_timer_in(time_world(), &a.next, 0);
}

static void send_next(void *arg) {
  void *apiserver = cluster.nodes[sim_random(cluster.masters)].processes[APISERVER].part;
  char body[160];
  (void)arg;
  check_kept();
  a.left = apiserver ? a.left - 1 : 0;
  if (!apiserver)
    return;
  a.open = true;
  a.before = stored_version();
  a.wanted = (unsigned)sim_random(VERSIONS);
  house_say("version %u of " SERVICE, a.wanted);
  snprintf(body, sizeof body, "{\"services\":[{\"name\":\"" SERVICE "\",\"project\":\"" PROJECT "\",\"image\":\"entry:%u\",\"replicas\":0}]}",
           a.wanted);
  if (a.wanted == ABSENT)
    house_apiserver_ask(apiserver, "DELETE", "/api/v1/services/" SERVICE "?purge=true", NULL, on_answer, NULL);
  else
    house_apiserver_ask(apiserver, "POST", "/api/v1/deploy", body, on_answer, NULL);
}

void acknowledged_begin(void) {
  a = (typeof(a)){.next = {.cb = send_next}};
}

void acknowledged_send(void) {
  a.left = 2 + (unsigned)sim_random(4);
  if (!a.open)
    loop_timer_in(time_world(), &a.next, 0);
}

void acknowledged_restored(void) {
  a.acknowledged = stored_version();
}

void acknowledged_end(void) {
  a.left = 0;
  loop_timer_cancel(time_world(), &a.next);
  if (!a.open)
    check_kept();
}
