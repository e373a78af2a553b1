/* Whether the services of a deploy go together, and with those that are deployed already. Names, domains and ports are looked up in an index, so that
 * the time grows with the services and not with their pairs. */
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/alloc.h"
#include "common/bus/pb.h"
#include "common/json.h"
#include "common/spec/roles.h"
#include "common/spec/rules/spec_files.h"
#include "common/spec/rules/spec_inherit.h"
#include "common/spec/spec_set.h"
#include "common/text_elide.h"

#define FULL_NAME_MAX 160

struct named { /* a name "PROJECT/NAME", or a domain in its ASCII form, and who has it */
  char *name;
  size_t service;
};
struct index {
  struct named *list; /* by name, then by service */
  size_t count, size;
};

struct checker {
  struct index names, domains;
  size_t *with_ports, with_port_count; /* services that take ports of nodes */
  size_t *with_roles, with_role_count;
  const struct spec_set *set;
  Model__ServiceSpec *const *others;
  size_t count; /* of both together: the set's come first */
  struct spec_faults *faults;
  size_t at; /* the service that faults are about */
};

static const Model__ServiceSpec *service(const struct checker *c, size_t i) {
  return i < c->set->service_count ? c->set->services[i] : c->others[i - c->set->service_count];
}

/* ---- the index ---- */

static int by_name(const void *a, const void *b) {
  const struct named *x = a, *y = b;
  int order = strcmp(x->name, y->name);
  return order ? order : (x->service > y->service) - (x->service < y->service);
}

static void add_name(struct index *index, const char *name, size_t at) {
  ARRAY_PUSH(index->list, index->count, index->size) = (struct named){xstrdup(name), at};
}

/* The first entry of the name, or the place where it would be. */
static size_t lower(const struct index *index, const char *name) {
  size_t lo = 0, hi = index->count;
  while (lo < hi) {
    size_t mid = lo + (hi - lo) / 2;
    if (strcmp(index->list[mid].name, name) < 0)
      lo = mid + 1;
    else
      hi = mid;
  }
  return lo;
}

/* The nth service with the name; SIZE_MAX: there are no more. */
static size_t nth(const struct index *index, size_t first, const char *name, size_t n) {
  return first + n < index->count && strcmp(index->list[first + n].name, name) == 0 ? index->list[first + n].service : SIZE_MAX;
}

static void free_index(struct index *index) {
  for (size_t i = 0; i < index->count; i++)
    free(index->list[i].name);
  free(index->list);
}

static bool takes_ports(const Model__ServiceSpec *s) {
  return s->has_host_port || s->n_extra_ports || s->has_node_port || s->n_node_ports || strcmp(PB_STR(s->network), "host") == 0;
}

static void full_name(const char *project, size_t project_len, const char *name, char out[FULL_NAME_MAX]) {
  snprintf(out, FULL_NAME_MAX, "%.*s/%s", (int)project_len, project, name);
}

static void build_index(struct checker *c) {
  char name[FULL_NAME_MAX];
  c->with_ports = xcalloc(c->count, sizeof *c->with_ports);
  c->with_roles = xcalloc(c->count, sizeof *c->with_roles);
  for (size_t i = 0; i < c->count; i++) {
    const Model__ServiceSpec *s = service(c, i);
    full_name(PB_STR(s->project), strlen(PB_STR(s->project)), PB_STR(s->name), name);
    add_name(&c->names, name, i);
    for (size_t k = 0; k < s->n_domains; k++) {
      struct spec_domain domain;
      spec_domain_forms(s->domains[k], &domain);
      add_name(&c->domains, domain.ascii, i);
    }
    if (takes_ports(s))
      c->with_ports[c->with_port_count++] = i;
    if (s->n_roles)
      c->with_roles[c->with_role_count++] = i;
  }
  if (c->names.count)
    qsort(c->names.list, c->names.count, sizeof *c->names.list, by_name);
  if (c->domains.count)
    qsort(c->domains.list, c->domains.count, sizeof *c->domains.list, by_name);
}

static void free_checker(struct checker *c) {
  free_index(&c->names);
  free_index(&c->domains);
  free(c->with_ports);
  free(c->with_roles);
}

/* ---- faults ---- */

/* Services and jobs are two lists there. */
static size_t place_in_body(const struct checker *c) {
  size_t n = 0;
  for (size_t i = 0; i < c->at; i++)
    n += !c->set->services[i]->job == !c->set->services[c->at]->job;
  return n;
}

static void set_fault(void *arg, const char *key, const char *fmt, ...) __attribute__((format(printf, 3, 4)));
static void set_fault(void *arg, const char *key, const char *fmt, ...) {
  struct checker *c = arg;
  char no_file[] = "";
  const struct spec_place nowhere = {.file = no_file};
  const struct spec_place *place = c->set->place_count == c->set->service_count ? &c->set->places[c->at] : &nowhere;
  const Model__ServiceSpec *s = c->set->services[c->at];
  char path[256], message[640];
  va_list ap;
  va_start(ap, fmt);
  text_vformat_elided(message, sizeof message, fmt, ap);
  va_end(ap);
  if (*place->file)
    snprintf(path, sizeof path, "%s/%s.%s", s->project, s->name, key);
  else
    snprintf(path, sizeof path, "%s[%zu].%s", s->job ? "jobs" : "services", place_in_body(c), key);
  const json_t *of_key = spec_key_place(place->keys, key);
  if (of_key)
    spec_fault_add(c->faults, json_text(of_key, "file"), (unsigned)json_int(of_key, "line"), 0, path, "%s", message);
  else
    spec_fault_add(c->faults, place->file, place->line, place->column, path, "%s", message);
}

static bool same_service(const Model__ServiceSpec *a, const char *project, size_t project_len, const char *name) {
  const char *p = PB_STR(a->project);
  return strlen(p) == project_len && memcmp(p, project, project_len) == 0 && strcmp(PB_STR(a->name), name) == 0;
}

/* NAME in the project of `from`, or PROJECT/NAME. SIZE_MAX when there is none. */
static size_t find(const struct checker *c, const Model__ServiceSpec *from, const char *ref) {
  const char *slash = strchr(ref, '/'), *project = slash ? ref : PB_STR(from->project);
  size_t len = slash ? (size_t)(slash - ref) : strlen(project);
  char name[FULL_NAME_MAX];
  full_name(project, len, slash ? slash + 1 : ref, name);
  return nth(&c->names, lower(&c->names, name), name, 0);
}

/* The nth service with the name of the one that faults are about. */
static size_t namesake(const struct checker *c, size_t n) {
  const Model__ServiceSpec *s = service(c, c->at);
  char name[FULL_NAME_MAX];
  full_name(PB_STR(s->project), strlen(PB_STR(s->project)), PB_STR(s->name), name);
  return nth(&c->names, lower(&c->names, name), name, n);
}

/* Twice in the set itself. */
static bool check_twice(struct checker *c) {
  const Model__ServiceSpec *s = service(c, c->at);
  size_t i = namesake(c, 0);
  char where[160] = "";
  if (i >= c->at)
    return false;
  if (c->set->place_count == c->set->service_count && *c->set->places[i].file)
    snprintf(where, sizeof where, ", first at %.100s:%u:%u", c->set->places[i].file, c->set->places[i].line, c->set->places[i].column);
  set_fault(c, "name", "%s/%s is defined twice%s%s", s->project, s->name, !service(c, i)->job == !s->job ? "" : ", as a service and as a job", where);
  return true;
}

static const char *dependency_key(const Model__ServiceSpec *s, size_t n) {
  return n < s->n_depends_on ? "depends_on" : "starts_after";
}

static bool is_scheduled(const Model__ServiceSpec *s) {
  return s->job && *PB_STR(s->job->schedule);
}

static void check_names(struct checker *c) {
  const Model__ServiceSpec *s = service(c, c->at);
  if (check_twice(c))
    return;
  /* What is deployed already and does not go with this: its kind cannot change under it. */
  for (size_t n = 0, i; (i = namesake(c, n)) != SIZE_MAX; n++)
    if (i >= c->set->service_count && !service(c, i)->job != !s->job) {
      set_fault(c, "name", "%s/%s is already deployed as a %s: remove it first, or choose another name", s->project, s->name,
                service(c, i)->job ? "job" : "service");
      return;
    }
  for (size_t i = 0; spec_dependency(s, i); i++) {
    const char *name = spec_dependency(s, i);
    size_t to = find(c, s, name);
    if (to == SIZE_MAX)
      set_fault(c, dependency_key(s, i), "service %s does not exist", name);
    else if (i < s->n_depends_on && is_scheduled(service(c, to)))
      set_fault(c, "depends_on", "%s is a scheduled job: only services and unscheduled jobs can be dependencies", name);
  }
  for (size_t i = c->set->service_count; i < c->count && is_scheduled(s); i++)
    for (size_t k = 0; k < service(c, i)->n_depends_on; k++)
      if (find(c, service(c, i), service(c, i)->depends_on[k]) == c->at && strcmp(PB_STR(service(c, i)->project), PB_STR(s->project)) == 0)
        set_fault(c, "schedule", "%s lists this job in `depends_on`, but a scheduled job cannot be a dependency", service(c, i)->name);
}

/* Where a chain of anchors comes back to the service that it begins at. */
static void check_anchor(struct checker *c) {
  const Model__ServiceSpec *s = service(c, c->at);
  struct buf chain = BUF_INIT(512);
  if (!*PB_STR(s->anchor))
    return;
  size_t to = find(c, s, s->anchor);
  if (to == SIZE_MAX)
    set_fault(c, "anchor", "service %s does not exist", s->anchor);
  else if (service(c, to)->job)
    set_fault(c, "anchor", "%s is a job: an anchor must be a service", s->anchor);
  buf_printf(&chain, "%s/%s", PB_STR(s->project), PB_STR(s->name));
  for (size_t steps = 0; to != SIZE_MAX && steps < c->count; steps++) {
    const Model__ServiceSpec *next = service(c, to);
    buf_printf(&chain, " → %s/%s", PB_STR(next->project), PB_STR(next->name));
    if (to == c->at) {
      set_fault(c, "anchor", "dependency cycle: %s", buf_str(&chain));
      break;
    }
    to = *PB_STR(next->anchor) ? find(c, next, next->anchor) : SIZE_MAX;
  }
  buf_free(&chain);
}

/* Circles: depth first, by hand, since a chain may be as long as there are services. state: 0 unseen, 1 on the way, 2 done. */
struct visit {
  size_t service, next;
};

static void report_circle(struct checker *c, const struct visit *stack, size_t depth, size_t back_to) {
  struct buf text = BUF_INIT(512);
  size_t from = 0;
  while (stack[from].service != back_to)
    from++;
  for (size_t i = from; i < depth; i++)
    buf_printf(&text, "%s/%s → ", service(c, stack[i].service)->project, service(c, stack[i].service)->name);
  buf_printf(&text, "%s/%s", service(c, back_to)->project, service(c, back_to)->name);
  for (size_t i = from; i < depth; i++) {
    if (stack[i].service < c->set->service_count) { /* said once, at a service that this deploy brings */
      size_t saved = c->at;
      c->at = stack[i].service;
      set_fault(c, dependency_key(service(c, c->at), stack[i].next - 1), "dependency cycle: %s", buf_str(&text));
      c->at = saved;
      break;
    }
  }
  buf_free(&text);
}

static void check_circles(struct checker *c) {
  uint8_t *state = xcalloc(c->count, 1);
  struct visit *stack = xcalloc(c->count, sizeof *stack);
  for (size_t start = 0; start < c->set->service_count; start++) {
    if (state[start])
      continue;
    size_t depth = 0;
    stack[depth++] = (struct visit){start, 0};
    state[start] = 1;
    while (depth) {
      struct visit *top = &stack[depth - 1];
      const Model__ServiceSpec *s = service(c, top->service);
      if (!spec_dependency(s, top->next)) {
        state[top->service] = 2;
        depth--;
        continue;
      }
      size_t to = find(c, s, spec_dependency(s, top->next++));
      if (to == SIZE_MAX || state[to] == 2)
        continue;
      if (state[to] == 1) {
        report_circle(c, stack, depth, to);
        continue;
      }
      state[to] = 1;
      stack[depth++] = (struct visit){to, 0};
    }
  }
  free(state);
  free(stack);
}

static const char *route(const Model__ServiceSpec *s, size_t i) {
  return s->n_routes ? s->routes[i] : "/*";
}

static bool shared_path(const Model__ServiceSpec *a, const Model__ServiceSpec *b, const char **ret_route) {
  for (size_t k = 0; k < (a->n_routes ? a->n_routes : 1); k++)
    for (size_t l = 0; l < (b->n_routes ? b->n_routes : 1); l++)
      if (strcmp(route(a, k), route(b, l)) == 0) {
        *ret_route = route(a, k);
        return true;
      }
  return false;
}

bool spec_shares_route(const Model__ServiceSpec *a, const Model__ServiceSpec *b, const char **ret_domain, const char **ret_route) {
  for (size_t i = 0; b->n_domains && i < a->n_domains; i++) {
    struct spec_domain domain;
    spec_domain_forms(a->domains[i], &domain);
    for (size_t j = 0; j < b->n_domains; j++)
      if (spec_domain_is(&domain, b->domains[j]) && shared_path(a, b, ret_route)) {
        *ret_domain = a->domains[i];
        return true;
      }
  }
  return false;
}

/* On one node only when both are nailed to it: elsewhere placement finds two nodes. */
static uint32_t shared_port(const Model__ServiceSpec *a, const Model__ServiceSpec *b) {
  Model__Protocol protocol;
  if (!a->placement || !b->placement || !*PB_STR(a->placement->node) || strcmp(a->placement->node, PB_STR(b->placement->node)) != 0 ||
      strcmp(PB_STR(a->network), "host") == 0 || strcmp(PB_STR(b->network), "host") == 0)
    return 0;
  return spec_port_conflict(a, b, &protocol);
}

/* Of a pair in the set, the later one has the fault. */
static bool is_compared(const struct checker *c, size_t other) {
  const Model__ServiceSpec *a = service(c, c->at);
  return (other < c->at || other >= c->set->service_count) && !same_service(service(c, other), a->project, strlen(a->project), a->name);
}

static void check_domains(struct checker *c) {
  const Model__ServiceSpec *a = service(c, c->at);
  for (size_t k = 0; k < a->n_domains; k++) {
    struct spec_domain form;
    spec_domain_forms(a->domains[k], &form);
    size_t first = lower(&c->domains, form.ascii);
    for (size_t n = 0, i; (i = nth(&c->domains, first, form.ascii, n)) != SIZE_MAX; n++) {
      const Model__ServiceSpec *b = service(c, i);
      const char *domain, *path;
      if (is_compared(c, i) && spec_shares_route(a, b, &domain, &path) && domain == a->domains[k]) /* once for each service */
        set_fault(c, "domains", "%s%s already routes to %s/%s", domain, path, PB_STR(b->project), PB_STR(b->name));
    }
  }
}

static void check_roles(struct checker *c) {
  const Model__ServiceSpec *a = service(c, c->at);
  for (size_t n = 0; n < (a->n_roles ? c->count : c->with_role_count); n++) {
    size_t i = a->n_roles ? n : c->with_roles[n];
    const Model__ServiceSpec *b = service(c, i);
    const char *name;
    if (!is_compared(c, i))
      continue;
    if ((name = spec_role_taken(a, b)))
      set_fault(c, "roles", "the name %s is already used by %s/%s: choose another name", name, PB_STR(b->project), PB_STR(b->name));
    else if ((name = spec_role_taken(b, a)))
      set_fault(c, "name", "%s is already a role of %s/%s: choose another name", name, PB_STR(b->project), PB_STR(b->name));
  }
}

static void check_ports(struct checker *c) {
  const Model__ServiceSpec *a = service(c, c->at);
  for (size_t n = 0; takes_ports(a) && n < c->with_port_count; n++) {
    const Model__ServiceSpec *b = service(c, c->with_ports[n]);
    uint32_t port = is_compared(c, c->with_ports[n]) ? shared_port(a, b) : 0;
    if (port)
      set_fault(c, PB_GET(a, host_port, 0) == port ? "host_port" : "extra_ports", "port %u on %s is already used by %s/%s", port, a->placement->node,
                PB_STR(b->project), PB_STR(b->name));
  }
}

static const char *proxied_key(const Model__ServiceSpec *spec) {
  return spec->has_node_port ? "node_port" : "node_ports";
}

/* The proxies listen on every node: it does not matter where the services run. */
static void check_node_ports(struct checker *c) {
  const Model__ServiceSpec *a = service(c, c->at);
  unsigned ports[2] = {0, 0}; /* TCP, UDP */
  Model__PortMap map;
  for (size_t k = 0; takes_ports(a) && k < c->with_port_count; k++) {
    size_t i = c->with_ports[k];
    const Model__ServiceSpec *b = service(c, i);
    const char *key, *other;
    if (a != b && ((i > c->at && i < c->set->service_count) || same_service(b, a->project, strlen(a->project), a->name)))
      continue;
    for (size_t n = 0; spec_proxied_port(b, n, &map); n++)
      ports[map.protocol == MODEL__PROTOCOL__UDP] += PB_GET(&map, count, 1);
    uint32_t port = spec_proxied_port_conflict(a, b, &key, &other);
    if (port && a == b)
      set_fault(c, key, "port %u is also used by this service's `%s`: choose another port", port, other);
    else if (port && !spec_name_valid(PB_STR(b->project))) /* the caller may not see its name */
      set_fault(c, key, "port %u is already used by a service in another project: choose another port", port);
    else if (port)
      set_fault(c, key, "port %u is already used on every node by `%s` of %s/%s: choose another port%s", port, other, PB_STR(b->project),
                PB_STR(b->name), strcmp(key, "node_ports") == 0 ? ", or use `domain` for HTTP and HTTPS" : "");
  }
  if (spec_proxied_port(a, 0, &map) && ports[0] > SPEC_NODE_PORTS_MAX)
    set_fault(c, proxied_key(a), "the cluster exceeds the limit of %d TCP node ports: use `domain` or `host_ports` instead", SPEC_NODE_PORTS_MAX);
  if (a->n_node_ports && ports[1] > SPEC_UDP_NODE_PORTS_MAX)
    set_fault(c, "node_ports", "the cluster exceeds the limit of %d UDP node ports: use `host_ports` instead", SPEC_UDP_NODE_PORTS_MAX);
}

void spec_check_names(const struct spec_set *set, struct spec_faults *faults) {
  struct checker c = {.set = set, .count = set->service_count, .faults = faults};
  build_index(&c);
  for (c.at = 0; c.at < set->service_count; c.at++)
    check_twice(&c);
  free_checker(&c);
}

/* Those of the set were compared when it was read. */
static void check_seeds(struct checker *c) {
  const Model__ServiceSpec *s = service(c, c->at);
  for (size_t v = 0; v < s->n_volumes; v++)
    for (size_t i = c->set->service_count; s->volumes[v]->seed && i < c->count; i++) {
      const Model__ServiceSpec *other = service(c, i);
      for (size_t k = 0; k < other->n_volumes && strcmp(other->project, s->project) == 0; k++)
        if (strcmp(other->volumes[k]->source, s->volumes[v]->source) == 0 && spec_seeds_differ(s->volumes[v], other->volumes[k])) {
          set_fault(c, "volumes", SPEC_SEEDS_DIFFER, s->volumes[v]->source, other->name);
          return;
        }
    }
}

static void check_parent(struct checker *c) {
  const Model__ServiceSpec *s = service(c, c->at);
  if (!spec_inherits(s))
    return;

  size_t parent = find(c, s, s->inherit);
  if (parent == SIZE_MAX)
    set_fault(c, "inherit", "service %s does not exist in project %s", s->inherit, s->project);
  else if (spec_parent_problem(service(c, parent)))
    set_fault(c, "inherit", "%s %s: name a container service that has its own image", s->inherit, spec_parent_problem(service(c, parent)));
}

void spec_check_set(const struct spec_set *set, Model__ServiceSpec *const *others, size_t other_count, const Model__ClusterSpec *cluster,
                    struct spec_faults *faults) {
  struct checker c = {.set = set, .others = others, .count = set->service_count + other_count, .faults = faults};
  json_t *needed = NULL;
  build_index(&c);
  for (c.at = 0; c.at < set->service_count; c.at++) {
    check_names(&c);
    check_anchor(&c);
    check_parent(&c);
    check_domains(&c);
    check_roles(&c);
    check_ports(&c);
    check_node_ports(&c);
    spec_each_refusal(set, c.at, cluster, &needed, set_fault, &c);
    check_seeds(&c);
  }
  json_decref(needed);
  check_circles(&c);
  free_checker(&c);
}
