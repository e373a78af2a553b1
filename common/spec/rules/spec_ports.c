/* Ports that a service binds on its node: how extra_ports are written, and which of two services are in each other's way. */
#include "common/spec/keys/spec_keys.h"

#include <arpa/inet.h>
#include <string.h>

#include "common/alloc.h"
#include "common/bus/pb.h"
#include "common/spec/spec.h"

#define FORM "[ADDRESS:]HOST:CONTAINER[/udp], like \"22222:22\", \"127.0.0.1:5432:5432\" or \"10000-10100:10000-10100/udp\""

/* "80" or "10000-10100". Returns what follows, NULL when it is neither. */
static const char *port_range(const char *s, uint32_t *ret_first, uint32_t *ret_count) {
  uint32_t bound[2] = {0, 0};
  for (int i = 0; i < 2; i++) {
    const char *digit = s;
    while (*s >= '0' && *s <= '9' && bound[i] < 65536)
      bound[i] = bound[i] * 10 + (uint32_t)(*s++ - '0');
    if (s == digit || bound[i] < 1 || bound[i] > 65535)
      return NULL;
    if (i == 0 && *s++ != '-') {
      s--;
      bound[1] = bound[0];
      break;
    }
  }
  if (bound[1] < bound[0])
    return NULL;
  *ret_first = bound[0];
  *ret_count = bound[1] - bound[0] + 1;
  return s;
}

/* What stands before HOST:CONTAINER: the address without its brackets, *ret_len 0 when there is none. Returns where HOST begins. */
static const char *port_address(const char *text, const char **ret, size_t *ret_len) {
  const char *end = *text == '[' ? strstr(text, "]:") : NULL;
  const char *colon = strchr(text, ':');
  *ret = text;
  *ret_len = 0;
  if (end) {
    *ret = text + 1;
    *ret_len = (size_t)(end - text) - 1;
    return end + 2;
  }
  if (!colon || !strchr(colon + 1, ':'))
    return text;
  *ret_len = (size_t)(colon - text);
  return colon + 1;
}

static bool is_address(const char *text) {
  struct in6_addr buffer;
  return inet_pton(AF_INET, text, &buffer) == 1 || inet_pton(AF_INET6, text, &buffer) == 1;
}

/* NULL, or what is wrong. map->address is allocated. */
static const char *port_map(const char *text, Model__PortMap *map) {
  const char *address, *s;
  size_t address_len;
  uint32_t host, container, host_count, container_count;
  char ip[INET6_ADDRSTRLEN] = "";
  if (!(s = port_range(port_address(text, &address, &address_len), &host, &host_count)) || *s != ':' ||
      !(s = port_range(s + 1, &container, &container_count)))
    return "must be " FORM ", with ports between 1 and 65535";
  bool udp = strcmp(s, "/udp") == 0;
  if (*s && !udp && strcmp(s, "/tcp") != 0)
    return "must be " FORM ": the protocol must be tcp or udp";
  if (host_count != container_count)
    return "must have ranges of the same length on both sides";
  if (address_len && address_len < sizeof ip)
    memcpy(ip, address, address_len);
  if (address != text && !address_len)
    return "must have an IPv6 address between the brackets";
  if (address_len && !is_address(ip))
    return "must start with an IP address (IPv6 in brackets), not a hostname such as localhost";
  PB_SET(map, host_port, host);
  PB_SET(map, container_port, container);
  map->has_protocol = udp;
  map->protocol = udp ? MODEL__PROTOCOL__UDP : MODEL__PROTOCOL__TCP;
  if (host_count > 1)
    PB_SET(map, count, host_count);
  map->address = address_len ? xstrdup(ip) : NULL;
  return NULL;
}

void spec_read_ports(struct spec_reader *r, const struct spec_key *key, const struct toml_value *value, void *target) {
  if (value->type != TOML_ARRAY) {
    spec_fault(r, value, "expected an array of strings like \"22222:22\" or \"53:53/udp\"");
    return;
  }
  for (size_t i = 0; i < value->array.count; i++) {
    size_t mark = spec_path_push(r, "[%zu]", i);
    const struct toml_value *item = value->array.items[i];
    const char *text = spec_read_string(r, key, item);
    Model__PortMap *map = text ? pb_new(&model__port_map__descriptor) : NULL;
    const char *wrong = map ? port_map(text, map) : NULL;
    if (wrong) {
      spec_fault(r, item, "%s", wrong);
      pb_free(map);
    } else if (map) {
      spec_repeated_add(target, spec_key_field(key), map);
    }
    spec_path_pop(r, mark);
  }
}

void spec_read_node_ports(struct spec_reader *r, const struct spec_key *key, const struct toml_value *value, void *target) {
  spec_read_ports(r, key, value, target);
  const Model__ServiceSpec *spec = target;
  for (size_t i = 0; i < spec->n_node_ports; i++)
    if (spec->node_ports[i]->address)
      spec_fault(r, value, "must not include an IP address: the proxy listens on all of a node's addresses");
}

static void print_range(struct buf *to, uint32_t first, uint32_t count) {
  buf_printf(to, "%u", first);
  if (count > 1)
    buf_printf(to, "-%u", first + count - 1);
}

struct toml_value *spec_write_ports(struct toml_doc *doc, const struct spec_key *key, const ProtobufCMessage *msg) {
  const Model__ServiceSpec *spec = (const Model__ServiceSpec *)msg;
  bool proxied = strcmp(key->name, "node_ports") == 0;
  size_t count = proxied ? spec->n_node_ports : spec->n_extra_ports;
  struct toml_value *array = count ? toml_new(doc, TOML_ARRAY) : NULL;
  for (size_t i = 0; i < count; i++) {
    const Model__PortMap *map = proxied ? spec->node_ports[i] : spec->extra_ports[i];
    struct buf text = BUF_INIT(256);
    if (map->address)
      buf_printf(&text, strchr(map->address, ':') ? "[%s]:" : "%s:", map->address);
    print_range(&text, map->host_port, PB_GET(map, count, 1));
    buf_add_byte(&text, ':');
    print_range(&text, map->container_port, PB_GET(map, count, 1));
    if (map->protocol == MODEL__PROTOCOL__UDP)
      buf_add_str(&text, "/udp");
    toml_array_add(doc, array, toml_new_string(doc, buf_str(&text), text.len));
    buf_free(&text);
  }
  return array;
}

bool spec_port_map_valid(const Model__PortMap *map) {
  uint64_t host = PB_GET(map, host_port, 0), container = PB_GET(map, container_port, 0), count = PB_GET(map, count, 1);
  return host && container && count && host + count <= 65536 && container + count <= 65536 && (!map->address || is_address(map->address));
}

/* ---- conflicts ---- */

bool spec_node_port(const Model__ServiceSpec *spec, size_t n, Model__PortMap *ret) {
  bool on_host = strcmp(PB_STR(spec->network), "host") == 0; /* then `port` is the node's */
  const uint32_t single[] = {on_host ? PB_GET(spec, port, 0) : 0, PB_GET(spec, host_port, 0)};
  for (size_t i = 0; i < 2; i++) {
    if (!single[i] || n--)
      continue;
    *ret = (Model__PortMap)MODEL__PORT_MAP__INIT;
    PB_SET(ret, host_port, single[i]);
    return true;
  }
  if (n >= spec->n_extra_ports)
    return false;
  *ret = *spec->extra_ports[n];
  return true;
}

static bool every_address(const char *address) {
  return !address || strcmp(address, "0.0.0.0") == 0 || strcmp(address, "::") == 0;
}

/* A port without an address is on the node's own, which may be any: it is in the way of all. */
uint32_t spec_port_maps_overlap(const Model__PortMap *a, const Model__PortMap *b) {
  uint32_t a_first = PB_GET(a, host_port, 0), b_first = PB_GET(b, host_port, 0);
  uint32_t first = a_first > b_first ? a_first : b_first;
  if (a->protocol != b->protocol || !a_first || !b_first || first - a_first >= PB_GET(a, count, 1) || first - b_first >= PB_GET(b, count, 1))
    return 0;
  if (a->address && b->address && !strchr(a->address, ':') != !strchr(b->address, ':')) /* IPv4 and IPv6 */
    return 0;
  return every_address(a->address) || every_address(b->address) || strcmp(a->address, b->address) == 0 ? first : 0;
}

uint32_t spec_port_conflict(const Model__ServiceSpec *a, const Model__ServiceSpec *b, Model__Protocol *ret_protocol) {
  Model__PortMap x, y;
  for (size_t i = 0; spec_node_port(a, i, &x); i++)
    for (size_t k = 0; spec_node_port(b, k, &y); k++) {
      uint32_t port = spec_port_maps_overlap(&x, &y);
      if (port) {
        *ret_protocol = x.protocol;
        return port;
      }
    }
  return 0;
}

const char *spec_port_key(const Model__ServiceSpec *spec, uint32_t port) {
  bool on_host = strcmp(PB_STR(spec->network), "host") == 0;
  return port == PB_GET(spec, host_port, 0) ? "host_port" : on_host && port == PB_GET(spec, port, 0) ? "port" : "extra_ports";
}

bool spec_proxied_port(const Model__ServiceSpec *spec, size_t n, Model__PortMap *ret) {
  if (PB_GET(spec, node_port, 0) && n-- == 0) {
    *ret = (Model__PortMap)MODEL__PORT_MAP__INIT;
    PB_SET(ret, host_port, spec->node_port);
    PB_SET(ret, container_port, PB_GET(spec, port, 0));
    return true;
  }
  if (n >= spec->n_node_ports)
    return false;
  *ret = *spec->node_ports[n];
  return true;
}

static const char *proxied_key(const Model__ServiceSpec *spec, const Model__PortMap *map) {
  return map->host_port == PB_GET(spec, node_port, 0) && !map->protocol ? "node_port" : "node_ports";
}

/* The first port that is proxied for a and bound by b on its node. */
static uint32_t bound_conflict(const Model__ServiceSpec *a, const Model__ServiceSpec *b, const char **ret_key, const char **ret_other) {
  Model__PortMap x, y;
  for (size_t i = 0; spec_proxied_port(a, i, &x); i++)
    for (size_t k = 0; spec_node_port(b, k, &y); k++) {
      uint32_t port = spec_port_maps_overlap(&x, &y);
      if (!port)
        continue;
      *ret_key = proxied_key(a, &x);
      *ret_other = spec_port_key(b, y.host_port);
      return port;
    }
  return 0;
}

uint32_t spec_proxied_port_conflict(const Model__ServiceSpec *a, const Model__ServiceSpec *b, const char **ret_key, const char **ret_other) {
  Model__PortMap x, y;
  for (size_t i = 0; spec_proxied_port(a, i, &x); i++)
    for (size_t k = a == b ? i + 1 : 0; spec_proxied_port(b, k, &y); k++) {
      uint32_t port = spec_port_maps_overlap(&x, &y);
      if (!port)
        continue;
      *ret_key = proxied_key(a, &x);
      *ret_other = proxied_key(b, &y);
      return port;
    }
  uint32_t port = bound_conflict(a, b, ret_key, ret_other);
  return port || a == b ? port : bound_conflict(b, a, ret_other, ret_key);
}
