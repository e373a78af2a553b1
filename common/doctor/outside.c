/* What other machines can reach on this one, beside what orca serves. */
#include <pwd.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/alloc.h"
#include "common/doctor/doctor.h"

#define LISTED_MAX 12u

/* Servers that let in whoever reaches them, or are attacked as soon as they are found. */
static const struct {
  uint16_t port;
  const char *name;
} risky[] = {{2375, "the Docker API"}, {2379, "etcd"},          {3306, "MySQL"},      {5432, "PostgreSQL"},
             {6379, "Redis"},          {9200, "Elasticsearch"}, {11211, "memcached"}, {27017, "MongoDB"}};

static bool is_local(const struct doctor_socket *s) {
  static const uint8_t loopback[16] = {[15] = 1}, mapped[12] = {[10] = 0xff, [11] = 0xff};
  if (!s->v6)
    return s->address[0] == 127;
  return memcmp(s->address, loopback, sizeof loopback) == 0 || (memcmp(s->address, mapped, sizeof mapped) == 0 && s->address[12] == 127);
}

static int by_port(const void *a, const void *b) {
  const struct doctor_socket *x = a, *y = b;
  return (x->port > y->port) - (x->port < y->port);
}

bool doctor_is_declared(const struct doctor_socket *s, const struct doctor_socket *list, size_t count, const struct doctor_port *ports,
                        size_t port_count) {
  for (size_t i = 0; i < port_count; i++)
    if (ports[i].port == s->port)
      return true;
  for (size_t i = 0; i < port_count && s->user; i++)
    for (size_t k = 0; strncmp(ports[i].who, "orca-", 5) == 0 && k < count; k++)
      if (list[k].port == ports[i].port && list[k].user == s->user)
        return true;
  return false;
}

void doctor_check_outside(struct doctor_report *r, const struct doctor_socket *sockets, size_t count, const struct doctor_port *ports,
                          size_t port_count) {
  struct doctor_socket *list = xmemdup(sockets, count * sizeof *list);
  char text[280] = "";
  unsigned others = 0;
  uint16_t last = 0;
  qsort(list, count, sizeof *list, by_port);
  for (size_t i = 0; i < count; i++) {
    const struct doctor_socket *s = &list[i];
    if (s->port == last || is_local(s) || doctor_is_declared(s, list, count, ports, port_count))
      continue;
    last = s->port;
    const struct passwd *user = getpwuid(s->user);
    size_t used = strlen(text);
    if (others++ < LISTED_MAX && used < sizeof text - 48)
      snprintf(text + used, sizeof text - used, "%s%u (%.20s)", used ? ", " : "", s->port, user ? user->pw_name : "?");
    for (size_t k = 0; k < sizeof risky / sizeof *risky; k++)
      if (risky[k].port == s->port)
        doctor_add(r, DOCTOR_WARNING, "outside", "bind it to 127.0.0.1, or block the port in the firewall",
                   "port %u (%s) is reachable from other machines", s->port, risky[k].name);
  }
  if (others)
    doctor_add(r, DOCTOR_WELL, "outside", "", "ports not managed by orca are reachable from other machines: %s%s", text,
               others > LISTED_MAX ? " …" : "");
  else
    doctor_add(r, DOCTOR_WELL, "outside", "", "only ports managed by orca are reachable from other machines");
  free(list);
}
