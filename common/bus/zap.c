#include "common/bus/internal.h"

#include <stdio.h>
#include <string.h>

#include "common/alloc.h"

/* ZAP (RFC 27, "1.0") is answered on the loop's thread: REP on inproc://zeromq.zap.01 of the process's context. The domain names the
 * listener. A refusal is a 400: libzmq's client then gives its connection up at once, and our connectors, which never let libzmq
 * reconnect, come again with a fresh socket, so a key that becomes known later needs no 300 and no handshake time-out.
 *
 * czmq's zauth cannot be the handler: it knows keys only from a folder of certificates, and ours come from each listener's allow function. */

enum { ZAP_VERSION, ZAP_REQUEST, ZAP_DOMAIN, ZAP_ADDRESS, ZAP_ROUTING_ID, ZAP_MECHANISM, ZAP_CREDENTIALS, ZAP_PARTS };

#define ZAP_ENDPOINT "inproc://zeromq.zap.01"

static struct bus_socket handler; /* the loop of handler.bus answers for all */
static struct bus *listening;     /* the buses that have or had a listener */

static void report_refusal(struct bus *bus, const char *key) {
  bus->counters.refused_unauthorized++;
  int64_t now = loop_now(bus->loop);
  struct bus_refusal *oldest = &bus->refusals[0];
  for (size_t i = 0; i < sizeof bus->refusals / sizeof *bus->refusals; i++) {
    struct bus_refusal *r = &bus->refusals[i];
    if (strcmp(r->key, key) == 0) {
      bus_report(bus, &r->at, key, "is not on the allow-list");
      return;
    }
    if (r->at < oldest->at)
      oldest = r;
  }
  if (oldest->key[0] && now - oldest->at < 60 * NS_PER_SEC)
    return; /* many unknown clients at once: only the first ones are logged */
  memcpy(oldest->key, key, sizeof oldest->key);
  oldest->at = 0;
  bus_report(bus, &oldest->at, key, "is not on the allow-list");
}

static void encode_key(zframe_t *raw, char ret[BUS_KEY_LEN + 1]) {
  zarmour_t *armour = allocated(zarmour_new());
  zarmour_set_mode(armour, ZARMOUR_MODE_Z85);
  char *text = allocated(zarmour_encode(armour, zframe_data(raw), zframe_size(raw)));
  snprintf(ret, BUS_KEY_LEN + 1, "%s", text);
  zstr_free(&text);
  zarmour_destroy(&armour);
}

static struct bus_listener *find_listener(zframe_t *domain) {
  for (struct bus *bus = listening; bus; bus = bus->next_listening)
    for (struct bus_listener *l = bus->listeners; l; l = l->next)
      if (zframe_streq(domain, l->domain))
        return l;
  return NULL;
}

static bool allowed(zframe_t **parts, char key[BUS_KEY_LEN + 1]) {
  if (!zframe_streq(parts[ZAP_VERSION], "1.0") || !zframe_streq(parts[ZAP_MECHANISM], "CURVE") || zframe_size(parts[ZAP_CREDENTIALS]) != 32)
    return false;
  encode_key(parts[ZAP_CREDENTIALS], key);
  char who[64] = "";
  uint64_t tag = 0;
  struct bus_listener *l = find_listener(parts[ZAP_DOMAIN]);
  if (l && l->allow(l->arg, key, who, &tag))
    return true;
  report_refusal(l ? l->bus : handler.bus, key);
  return false;
}

static void answer(struct bus *bus, zframe_t *request, bool ok, const char *key) {
  const struct {
    const void *data;
    size_t len;
  } parts[] = {{"1.0", 3},
               {zframe_data(request), zframe_size(request)},
               {ok ? "200" : "400", 3},
               {ok ? "OK" : "No access", ok ? 2 : 9},
               {key, ok ? BUS_KEY_LEN : 0},
               {"", 0}};
  const size_t count = sizeof parts / sizeof *parts;
  bus_touched(bus, &handler);
  for (size_t i = 0; i < count; i++)
    if (bus_socket_send_copy(&handler, parts[i].data, parts[i].len, i + 1 < count) != 0)
      return; /* the handshake has ended */
}

bool bus_zap_readable(struct bus *bus) {
  return handler.bus == bus && bus_socket_readable(&handler);
}

bool bus_zap_pump(struct bus *bus) {
  bool worked = false;
  for (unsigned n = 0; n < BUS_BATCH && bus_zap_readable(bus); n++) {
    zframe_t *parts[ZAP_PARTS];
    unsigned count = bus_socket_receive(&handler, parts, ZAP_PARTS);
    if (!count)
      break;
    worked = true;
    char key[BUS_KEY_LEN + 1] = "";
    bool ok = count == ZAP_PARTS && allowed(parts, key);
    if (count > ZAP_REQUEST)
      answer(bus, parts[ZAP_REQUEST], ok, key);
    bus_parts_free(parts, ZAP_PARTS);
  }
  return worked;
}

static int open_handler(struct bus *bus, struct err *err) {
  if (bus_socket_open(bus, &handler, ZMQ_REP, err) < 0)
    return -1;
  int code = bus_socket_bind(&handler, ZAP_ENDPOINT);
  if (!code)
    return 0;
  bus_socket_close(bus, &handler, 0);
  return err_set(err, ERR_INTERNAL, "bind the ZAP handler: %s", bus_strerror(code));
}

/* Returns the link of `listening` that points to the bus, or the last one, which is NULL. */
static struct bus **link_to(const struct bus *bus) {
  struct bus **at = &listening;
  while (*at && *at != bus)
    at = &(*at)->next_listening;
  return at;
}

int bus_zap_open(struct bus *bus, struct err *err) {
  *link_to(bus) = bus;
  return handler.handle ? 0 : open_handler(bus, err);
}

void bus_zap_close(struct bus *bus) {
  struct bus **at = link_to(bus);
  if (*at)
    *at = bus->next_listening;
  if (!handler.handle || handler.bus != bus)
    return;
  /* Closing frees the name later, on another thread. libzmq: zsock_unbind takes only what zsock_new has made. */
  zmq_unbind(handler.handle, ZAP_ENDPOINT);
  bus_socket_close(bus, &handler, 0);
  handler.bus = NULL;
  if (listening)
    open_handler(listening, NULL); /* if this fails, the other buses refuse new peers */
}
