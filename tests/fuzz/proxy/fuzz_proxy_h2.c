/* HTTP/2 from a client: frames and HPACK, up to the answer of a service that has no instance. Nothing that a client sends may stop the worker, and
 * everything that a connection took is given back at its end. */
#include <arpa/inet.h>
#include <fcntl.h>
#include <sys/socket.h>
#include <unistd.h>

#include "common/bus/pb.h"
#include "orca-proxy/h2/h2.h"
#include "tests/fuzz/fuzz.h"

static uint32_t give_service(void *arg, const char *name) {
  (void)arg;
  (void)name;
  return 0;
}

static uint32_t give_slot(void *arg, const char *instance, const char *address, uint32_t port, uint64_t *incarnation) {
  (void)arg;
  (void)instance;
  (void)address;
  (void)port;
  *incarnation = 1;
  return 0;
}

static void idle(void *arg, unsigned worker, uint32_t slot) {
  (void)arg;
  (void)worker;
  (void)slot;
}

static struct table *make_table(void) {
  static char project[] = "p", service[] = "a", host[] = "x";
  char *domains[] = {host};
  Node__Route route = NODE__ROUTE__INIT;
  const Node__Route *routes[] = {&route};
  struct table_ids ids = {give_service, give_slot, NULL, NULL, NULL};
  unsigned skipped;
  route.project = project;
  route.service = service;
  route.domains = domains;
  route.n_domains = 1;
  return table_build(routes, 1, NULL, 0, &ids, &skipped);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
  static const char preface[] = "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n\0\0\0\4\0\0\0\0\0";
  static _Atomic uint32_t waiting[WORKER_SERVICES_MAX];
  static struct table *table;
  struct worker_shared shared = {.node = "n", .events = {.idle = idle}, .clients_max = 10, .waiting = waiting};
  struct sockaddr_in peer = {.sin_family = AF_INET, .sin_addr.s_addr = htonl(0xc0000201)};
  struct err err;
  int pair[2];
  char out[65536];
  if (!table)
    table = make_table();
  struct worker *w = worker_new(&shared, 0, NULL, 0, &err);
  if (!table || !w || size > 65536 || socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0, pair) < 0) {
    worker_free(w);
    return 0;
  }
  w->table = table;
  client_accept(w, pair[1], (const struct sockaddr *)&peer, FRONT_HTTP);
  struct client *c = w->idle.idle_prev;
  if (h2_begin(w, c) && write(pair[0], preface, sizeof preface - 1) > 0 && (!size || write(pair[0], data, size) > 0))
    for (int i = 0; i < 16 && !c->sock.closed; i++) {
      c->sock.readable = c->sock.writable = true;
      client_run(w, c);
      h2_flush(w);
      while (read(pair[0], out, sizeof out) > 0)
        ;
    }
  client_close(w, c);
  h2_flush(w);
  if (w->block_count != w->free_block_count || w->waiting_count)
    abort();
  worker_free(w);
  close(pair[0]);
  return 0;
}
