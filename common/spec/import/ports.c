/* `ports` and `expose`: the port that requests go to, and what is published. */
#include <string.h>

#include "common/json.h"
#include "common/spec/import/importer.h"

struct port {
  const struct tree_node *at;
  const char *address;  /* "": all of the host's */
  long host, container; /* the first of each; host 0: Docker chooses one */
  long count;           /* of ports from both on */
  bool udp, on_its_node;
};

/* Programs on these ports decide by the client's address, as a mail server does whom it relays for. A proxy's would be trusted. */
static bool needs_client_address(const struct port *p) {
  static const long ports[] = {21, 22, 25, 53, 110, 143, 465, 587, 853, 993, 995};
  for (size_t i = 0; i < sizeof ports / sizeof *ports; i++)
    if (p->container == ports[i] || p->host == ports[i])
      return true;
  return false;
}

static bool read_port(struct mapping *m, const struct tree_node *item, struct port *p) {
  const char *address = take_text(m, item, "host_ip"), *protocol = take_text(m, item, "protocol"), *mode = take_text(m, item, "mode");
  long last = 0, last_host = 0;
  *p = (struct port){.at = item, .udp = strcmp(protocol, "udp") == 0, .on_its_node = mode && strcmp(mode, "host") == 0};
  p->address = address && strcmp(address, "0.0.0.0") != 0 && strcmp(address, "::") != 0 ? address : "";
  compose_port_range(take_text(m, item, "target"), &p->container, &last);
  compose_port_range(take_text(m, item, "published"), &p->host, &last_host);
  p->count = last - p->container + 1;
  take_all(m, item, "name app_protocol");
  if (last_host - p->host + 1 > p->count)
    note_changed(m, item, "ports", say(m, "Docker picks any port from this range, but orca always uses %ld", p->host), "specify a single port");
  if (strcmp(protocol, "sctp") == 0)
    note_left_out(m, item, "ports", "SCTP ports cannot be published", "use `network_mode: host`");
  return strcmp(protocol, "sctp") != 0;
}

static bool is_web(const struct port *p) {
  return !p->udp && !*p->address && p->count == 1 && (p->host == 80 || p->host == 443);
}

static bool has_domain(const struct mapping *m) {
  const struct tree_node *own = tree_get(m->service, "x-orca");
  return json_object_get(m->out, "domains") || tree_get(own, "domain") || tree_get(own, "domains");
}

/* The one that port 80 leads to, else the first. For Compose, which does not ask that any is open, a first of several only if a domain needs one. */
static long main_port(struct mapping *m, const struct port *ports, size_t count) {
  long first = 0, n, last;
  bool several = false;
  for (const struct port *p = ports; p < ports + count; p++) {
    if (is_web(p) && p->host == 80)
      return p->container;
    several |= !p->udp && first && first != p->container;
    first = first || p->udp || p->count > 1 ? first : p->container;
  }
  tree_each(e, tree_get(m->service, "expose")) {
    const char *text = e->value->text;
    if (strstr(text, "/udp") || !compose_port_range(tree_copy(&m->im->tree, text, strcspn(text, "/")), &n, &last) || n != last)
      continue;
    several |= first && first != n;
    first = first ? first : n;
  }
  if (!first && has_domain(m) && !tree_get(tree_get(m->service, "x-orca"), "port")) {
    note_changed(m, m->service, "ports", "the domain routes to port 80 because no port is specified", "specify the port in `expose`");
    return 80;
  }
  return several && m->im->of_compose && !has_domain(m) ? 0 : first;
}

static const char *range_text(const struct mapping *m, long first, long count) {
  return count > 1 ? say(m, "%ld-%ld", first, first + count - 1) : say(m, "%ld", first);
}

static json_t *port_text(const struct mapping *m, const struct port *p, const char *address) {
  address = strchr(address, ':') ? say(m, "[%s]:", address) : *address ? say(m, "%s:", address) : "";
  return json_sprintf("%s%s:%s%s", address, range_text(m, p->host, p->count), range_text(m, p->container, p->count), p->udp ? "/udp" : "");
}

/* Every node's proxy takes it where that changes nothing for the program: then rollouts refuse no connection. Several
 * instances on one node can't share a port of it, so for them the proxies always do, as Swarm's routing mesh does. */
static bool is_balanced(const struct mapping *m, const struct port *p) {
  if (*p->address || p->on_its_node)
    return false;
  return json_int(m->out, "replicas") > 1 || (m->im->of_compose && !p->udp && p->count == 1 && !needs_client_address(p));
}

static void publish(struct mapping *m, const struct port *p) {
  bool balanced = is_balanced(m, p) || is_web(p);
  const char *single = balanced ? "node_port" : "host_port";
  m->at = p->at;
  if (!p->host) {
    if (is_first_time(m->im, say(m, "free port %s", m->there)))
      note_changed(
          m, p->at, "ports",
          say(m, "port %ld is not published on a random host port, and is reachable only from other services and through domains", p->container),
          "to publish it, specify a host port, as in 8080:80");
  } else if (is_web(p) && has_domain(m)) {
    if (p->container != json_int(m->out, "port"))
      note_changed(m, p->at, "ports", say(m, "orca's reverse proxy serves the domain on port %ld and manages its certificate", p->host),
                   "remove this port");
  } else if (!m->im->of_compose && !is_web(p) && !p->udp && !*p->address && p->count == 1 && p->container == json_int(m->out, "port") &&
             !json_object_get(m->out, single)) {
    put(m, single, json_integer(p->host));
  } else if (balanced) {
    put_item_once(m, "node_ports", port_text(m, p, ""));
  } else {
    put_item_once(m, "extra_ports", port_text(m, p, *p->address || !m->im->of_compose ? p->address : "0.0.0.0"));
  }
}

/* A file on top of another may repeat a port of a range. */
static bool is_in_range(const struct port *p, const struct port *range) {
  return range->count > p->count && p->udp == range->udp && strcmp(p->address, range->address) == 0 && p->host >= range->host &&
         p->host + p->count <= range->host + range->count && p->host - p->container == range->host - range->container;
}

void map_ports(struct mapping *m) {
  const struct tree_node *list = take(m, m->service, "ports");
  size_t count = 0;
  if (tree_count(list) > SPEC_PORTS_MAX) {
    note_refused(m, list, "ports", "too many ports", "use port ranges");
    return;
  }
  struct port *ports = tree_alloc(&m->im->tree, tree_count(list) * sizeof *ports);
  tree_each(e, list) count += read_port(m, e->value, &ports[count]);
  take(m, m->service, "expose"); /* services reach each other on every port */
  m->at = list ? list : m->at;
  long port = json_object_get(m->out, "port") ? 0 : main_port(m, ports, count);
  put(m, "port", port ? json_integer(port) : NULL);
  for (size_t i = 0; i < count && !tree_is(tree_get(m->service, "network_mode"), "host"); i++) {
    bool repeated = false;
    for (size_t k = 0; k < count; k++)
      repeated |= is_in_range(&ports[i], &ports[k]);
    if (!repeated)
      publish(m, &ports[i]);
  }
  json_t *domains = json_object_get(m->out, "domains");
  if (json_array_size(domains) == 1) {
    json_object_set(m->out, "domain", json_array_get(domains, 0));
    json_object_set(m->places, "domain", json_object_get(m->places, "domains[0]"));
    json_object_del(m->out, "domains");
  }
}
