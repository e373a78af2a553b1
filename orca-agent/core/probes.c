#include "orca-agent/core/probes.h"

#include <stdlib.h>
#include <string.h>

#include "common/alloc.h"
#include "common/bus/pb.h"
#include "common/json.h"
#include "common/loop.h"
#include "common/spec/spec.h"

#define PORT_INTERVAL_SECS 1u
#define PORT_TIMEOUT_SECS 3u
#define PORTS_MAX 32u
#define RANGE_PORTS 4u /* the first ones of a range stand for it */
#define DEPLOY_TIMEOUT_MS UINT64_C(300000)
/* Docker's defaults for a HEALTHCHECK. */
#define HEALTHCHECK_SECS 30
#define HEALTHCHECK_RETRIES 3

static bool from_image(const char *label) {
  return *label == '{';
}

static void add_port(uint32_t ports[PORTS_MAX], size_t *count, uint32_t port) {
  for (size_t n = 0; n < *count; n++)
    if (ports[n] == port)
      return;
  if (port && *count < PORTS_MAX)
    ports[(*count)++] = port;
}

static void add_mapped(uint32_t ports[PORTS_MAX], size_t *count, Model__PortMap *const *maps, size_t map_count) {
  for (size_t n = 0; n < map_count; n++)
    for (uint32_t k = 0; maps[n]->protocol == MODEL__PROTOCOL__TCP && k < PB_GET(maps[n], count, 1) && k < RANGE_PORTS; k++)
      add_port(ports, count, maps[n]->container_port + k);
}

/* Those of which one has to be open. Returns how many there are. */
static size_t awaited_ports(const struct agent_instance *i, const Model__ServiceSpec *spec, uint32_t ports[PORTS_MAX]) {
  size_t count = 0;
  add_port(ports, &count, PB_GET(spec, port, 0));
  if (count || !spec->has_wait_for_ports_ms)
    return count;
  add_mapped(ports, &count, spec->node_ports, spec->n_node_ports);
  add_mapped(ports, &count, spec->extra_ports, spec->n_extra_ports);
  for (size_t n = 0; n < AGENT_EXPOSED_MAX; n++)
    add_port(ports, &count, i->c.exposed[n]);
  return count;
}

/* Jobs have no probes: only the exit code counts. */
static enum agent_probe_source source_of(const struct agent_instance *i, const Model__ServiceSpec *spec) {
  if (!spec || spec->job)
    return AGENT_PROBES_NONE;
  if (spec->readiness || spec->startup)
    return AGENT_PROBES_SPEC;
  if (!spec->liveness && from_image(i->c.health))
    return AGENT_PROBES_IMAGE;
  uint32_t ports[PORTS_MAX];
  if (i->c.health[0] && awaited_ports(i, spec, ports))
    return AGENT_PROBES_PORT;
  return spec->liveness ? AGENT_PROBES_SPEC : AGENT_PROBES_NONE;
}

bool agent_has_startup(const struct agent_instance *i) {
  const Model__ServiceSpec *spec = agent_instance_spec(i);
  return source_of(i, spec) == AGENT_PROBES_PORT || (spec && spec->startup);
}

bool agent_has_readiness(const struct agent_instance *i) {
  const Model__ServiceSpec *spec = agent_instance_spec(i);
  return source_of(i, spec) == AGENT_PROBES_IMAGE || (spec && spec->readiness);
}

bool agent_has_probes(const struct agent_instance *i) {
  return source_of(i, agent_instance_spec(i)) != AGENT_PROBES_NONE;
}

/* ---- the image's HEALTHCHECK ---- */

/* Nanoseconds as whole seconds, rounded up; 0 means Docker's default. */
static json_int_t seconds(const json_t *healthcheck, const char *key, json_int_t otherwise) {
  json_int_t ns = json_int(healthcheck, key);
  return ns > 0 ? (ns - 1) / NS_PER_SEC + 1 : otherwise;
}

static json_t *command_of(const json_t *config, const json_t *test) {
  const char *form = json_string_value(json_array_get(test, 0));
  json_t *command = json_array();
  if (form && strcmp(form, "CMD") == 0) {
    for (size_t n = 1; n < json_array_size(test); n++)
      json_array_append(command, json_array_get(test, n));
  } else if (form && strcmp(form, "CMD-SHELL") == 0 && json_array_size(test) == 2) {
    const json_t *shell = json_object_get(config, "Shell");
    if (json_array_size(shell)) {
      json_array_extend(command, (json_t *)(uintptr_t)shell);
    } else {
      json_array_append_new(command, json_string("/bin/sh"));
      json_array_append_new(command, json_string("-c"));
    }
    json_array_append(command, json_array_get(test, 1));
  }
  return command;
}

void agent_health_label(const json_t *image, char out[AGENT_HEALTH_MAX]) {
  const json_t *config = json_object_get(image, "Config"), *healthcheck = json_object_get(config, "Healthcheck");
  json_t *command = command_of(config, json_object_get(healthcheck, "Test"));
  json_int_t retries = json_int(healthcheck, "Retries");
  snprintf(out, AGENT_HEALTH_MAX, "%s", AGENT_HEALTH_PORT);
  if (json_array_size(command)) {
    json_t *label = json_pack("{s:O, s:I, s:I, s:I, s:I}", "test", command, "interval", seconds(healthcheck, "Interval", HEALTHCHECK_SECS), "timeout",
                              seconds(healthcheck, "Timeout", HEALTHCHECK_SECS), "retries", retries > 0 ? retries : HEALTHCHECK_RETRIES, "start",
                              seconds(healthcheck, "StartPeriod", 0));
    char *text = label ? json_dumps(label, JSON_COMPACT) : NULL;
    if (text && strlen(text) < AGENT_HEALTH_MAX)
      memcpy(out, text, strlen(text) + 1);
    free(text);
    json_decref(label);
  }
  json_decref(command);
}

static uint32_t bounded(const json_t *label, const char *key, uint32_t max) {
  json_int_t value = json_int(label, key);
  return value < 1 ? 1 : value > max ? max : (uint32_t)value;
}

/* The label is untrusted input: returns NULL when it is malformed. */
static Model__Probe *image_probe(const char *text, uint32_t *start_secs) {
  json_t *label = json_loads(text, 0, NULL), *test = json_object_get(label, "test");
  Model__Probe *probe = json_array_size(test) ? pb_new(&model__probe__descriptor) : NULL;
  if (probe) {
    probe->exec = xcalloc(json_array_size(test), sizeof *probe->exec);
    for (size_t n = 0; n < json_array_size(test); n++) {
      const char *arg = json_string_value(json_array_get(test, n));
      probe->exec[probe->n_exec++] = xstrdup(arg ? arg : "");
    }
    PB_SET(probe, interval_secs, bounded(label, "interval", 86400));
    PB_SET(probe, timeout_secs, bounded(label, "timeout", 3600));
    PB_SET(probe, failure_threshold, bounded(label, "retries", 1000));
    *start_secs = bounded(label, "start", 86400);
  }
  json_decref(label);
  return probe;
}

/* ---- all probes ---- */

static bool speaks_https(const Model__ServiceSpec *spec) {
  return spec && spec->proxy && spec->proxy->protocol == MODEL__PROXY_PROTOCOL__PROXY_HTTPS;
}

bool agent_probes_use_tls(const struct agent_instance *i) {
  return speaks_https(agent_instance_spec(i));
}

/* Applications that check the Host header know their domain, not the address of their container. */
static void add_host(Model__Probe *probe, const Model__ServiceSpec *spec) {
  if (!probe->path || !spec->n_domains)
    return;
  for (size_t n = 0; n < probe->n_headers; n++)
    if (strcasecmp(PB_STR(probe->headers[n]->key), "host") == 0)
      return;
  const char *domain = spec->domains[0];
  for (size_t n = 1; n < spec->n_domains && *domain == '*'; n++)
    domain = spec->domains[n];
  Model__Pair *host = pb_new(&model__pair__descriptor);
  host->key = xstrdup("Host");
  char ascii[SPEC_DOMAIN_MAX];
  if (spec_domain_ascii(domain, ascii))
    domain = ascii;
  host->value = *domain == '*' ? xasprintf("health%s", domain + 1) : xstrdup(domain); /* any name below a wildcard will do */
  probe->headers = xreallocarray(probe->headers, probe->n_headers + 1, sizeof *probe->headers);
  probe->headers[probe->n_headers++] = host;
}

static Model__Probe *copy(const Model__ServiceSpec *spec, const Model__Probe *from) {
  if (!from)
    return NULL;
  Model__Probe *probe = (Model__Probe *)pb_clone(&from->base);
  spec_unescape_probe(probe);
  spec_fill_probe(probe, PB_GET(spec, port, 0));
  add_host(probe, spec);
  if (probe->path && probe->port == spec->port && speaks_https(spec))
    PB_SET(probe, tls, true);
  return probe;
}

Model__Probe *agent_probe_filled(const struct agent_instance *i, const Model__Probe *named) {
  Model__Probe *probe = copy(agent_instance_spec(i), named);
  probe->has_interval_secs = named->has_interval_secs; /* those of a role are not those of readiness */
  probe->has_failure_threshold = named->has_failure_threshold;
  return probe;
}

/* There is no liveness probe by default: a container that never listens keeps running, but its rollout fails and it gets no requests. */
static Model__Probe *port_probe(const struct agent_instance *i, const Model__ServiceSpec *spec, uint64_t limit_ms) {
  Model__Probe *probe = pb_new(&model__probe__descriptor);
  uint64_t tries = limit_ms / 1000 / PORT_INTERVAL_SECS + 1;
  uint32_t ports[PORTS_MAX] = {0};
  size_t count = awaited_ports(i, spec, ports);
  bool live = spec->liveness && !spec->has_wait_for_ports_ms;
  PB_SET(probe, tcp, 1);
  PB_SET(probe, port, ports[0]);
  if (count > 1) {
    probe->n_other_ports = count - 1;
    probe->other_ports = xmemdup(ports + 1, (count - 1) * sizeof *ports);
  }
  if (spec->has_wait_for_ports_ms)
    PB_SET(probe, passes_after_ms, spec->wait_for_ports_ms);
  PB_SET(probe, interval_secs, PORT_INTERVAL_SECS);
  PB_SET(probe, timeout_secs, PORT_TIMEOUT_SECS);
  PB_SET(probe, failure_threshold, live && tries < UINT32_MAX ? (uint32_t)tries : UINT32_MAX);
  return probe;
}

int agent_probes_of(const struct agent_instance *i, struct agent_probes *ret) {
  const Model__ServiceSpec *spec = agent_instance_spec(i);
  *ret = (struct agent_probes){.source = source_of(i, spec)};
  if (ret->source == AGENT_PROBES_NONE)
    return 0;
  uint32_t start_secs = 0;
  uint64_t limit = spec->deploy ? PB_GET(spec->deploy, timeout_ms, DEPLOY_TIMEOUT_MS) : DEPLOY_TIMEOUT_MS;
  if (ret->source == AGENT_PROBES_IMAGE) {
    if (!(ret->readiness = image_probe(i->c.health, &start_secs)))
      return -1;
    ret->liveness = (Model__Probe *)pb_clone(&ret->readiness->base);
  } else {
    ret->startup = ret->source == AGENT_PROBES_PORT ? port_probe(i, spec, limit) : copy(spec, spec->startup);
    ret->readiness = copy(spec, spec->readiness);
    ret->liveness = copy(spec, spec->liveness);
  }
  if (!spec->startup)
    ret->start_limit_ms = limit > start_secs * UINT64_C(1000) ? limit : start_secs * UINT64_C(1000);
  return 0;
}

void agent_probes_fini(struct agent_probes *probes) {
  Model__Probe *const all[] = {probes->startup, probes->readiness, probes->liveness};
  for (size_t n = 0; n < sizeof all / sizeof *all; n++)
    pb_free(all[n]);
  *probes = (struct agent_probes){0};
}
