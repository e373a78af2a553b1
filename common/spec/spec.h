/* What people write, and what it means: the one library in common/ that knows the model.
 *
 * Everything about a key of service.toml, cluster.toml and node.toml stands in one table (spec_keys.c: path, type, range,
 * default, help, whether it is supported yet), which drives reading TOML, reading and printing the API's JSON, filling in defaults, the JSON
 * schema of the OpenAPI document, "did you mean", and the reference in docs/.
 * Strings with ${secrets.X}, ${env.X} and $${ stay as they are.
 * Threads: pure functions of their arguments (reading a directory reads files). */
#ifndef ORCA_COMMON_SPEC_SPEC_H
#define ORCA_COMMON_SPEC_SPEC_H

#include <jansson.h>
#include <stdbool.h>
#include <stddef.h>

#include "common/buf.h"
#include "common/err.h"
#include "common/spec/faults.h"
#include "common/spec/spec_reach.h"
#include "common/spec/spec_units.h"
#include "proto/model.pb-c.h"

/* ---- a whole set: what one deploy carries ---- */

#define SPEC_FILE_MAX (1 << 20)          /* bytes of one stored file; a larger one is stored in parts */
#define SPEC_FILES_MAX (8 << 20)         /* of the files in the request of a deploy; further ones are sent ahead */
#define SPEC_DEPLOY_FILES_MAX (64 << 20) /* of all files of a deploy that are not in parts */

struct spec_file { /* content that mounts refer to by hash */
  char sha256[65];
  uint8_t *content;
  size_t len;
};
struct spec_seed { /* the directory of a seed on this machine */
  char *seed;      /* Volume.seed */
  char *folder;    /* its absolute path */
};
struct spec_place { /* where a service was written */
  char *file;       /* "" for JSON */
  unsigned line, column;
  char *build_folder; /* with in_infra, or from a Compose file on this machine: the path that its [service.build] context begins at. Else NULL */
  json_t *keys;       /* likewise, from any Compose file: {KEY: {file, line}}, where keys of the spec were written */
};
void spec_place_free(struct spec_place *place);
/* {file, line} of a key like "volumes[1].target" in such `keys`, or of the nearest one above it. Borrowed; NULL: unknown. */
const json_t *spec_key_place(const json_t *keys, const char *key);
struct spec_set {
  Model__ServiceSpec **services; /* and jobs: those have ->job. Owned; as written, defaults not filled in; name and project always set */
  size_t service_count;
  struct spec_place *places; /* of the services as they were read; whoever changes their list loses the places, and faults then go without */
  size_t place_count;
  Model__ClusterSpec *cluster;  /* NULL when absent */
  Model__CommandFile *commands; /* of commands.toml; NULL when absent */
  struct spec_file *files;
  size_t file_count;
  bool files_ahead; /* of a request: files that it lacks are sent before the deploy, so a dry run does without them */
  struct spec_seed *seeds;
  size_t seed_count;
  /* Of Compose files; each may be NULL. */
  json_t *secrets;         /* {PROJECT: {NAME: VALUE}}, which the deploy sets */
  json_t *initial_secrets; /* likewise, but only where the project has no secret of that name */
  json_t *inactive;        /* {PROJECT: [SERVICE]}: the set has the whole project, except these services, whose profiles are off */
  json_t *notes;           /* what differs from Compose: import/import.h. They are not part of the JSON form */
};
void spec_set_free(struct spec_set *set);

/* Reads DIR/cluster.toml and DIR/services/PROJECT/service.toml or compose.yaml, and the files that mounts name. -1: faults has them all
 * (err sums them up, or says what could not be read at all). */
int spec_read_infra(const char *dir, struct spec_set *ret, struct spec_faults *faults, struct err *err);
/* The same for an environment: services/PROJECT/service.ENVIRONMENT.toml changes keys of the services that it names. "": none.
 * variables: {NAME: VALUE} for the projects that have a Compose file; NULL: those projects are not read. */
int spec_read_environment(const char *dir, const char *environment, const json_t *variables, struct spec_set *ret, struct spec_faults *faults,
                          struct err *err);
json_t *spec_own_variables(void); /* this process's environment, as far as it is UTF-8; the caller decrefs */
#define SPEC_ENCRYPTED_SECRETS "secrets.enc.toml"
#define SPEC_ENCRYPTED_MAX ((size_t)256 << 10)
/* The texts of services/PROJECT/secrets.enc.toml of the set's projects, as {PROJECT: TEXT}; the caller decrefs. NULL: err. */
json_t *spec_read_encrypted(const char *dir, const struct spec_set *set, struct err *err);
/* The nearest parent of `from` that has a cluster.toml; the caller frees. NULL when there is none. */
char *spec_find_infra(const char *from);

/* Replaces ${env.X} in every string of the set by lookup(X) (getenv, in orcactl); a missing one is a fault. $${ and ${secrets.X} stay. */
int spec_resolve_env(struct spec_set *set, const char *(*lookup)(const char *name), struct spec_faults *faults);
/* $${ → ${; ERR_UNPROCESSABLE when an unresolved ${ is left. */
int spec_unescape(const char *value, struct buf *to, struct err *err);
/* A copy in which each $${ is ${, for whoever carries the spec out; the caller frees. NULL: out of memory. Values of env and arguments stay as they
 * are: spec_resolve_secrets() reads those. */
Model__ServiceSpec *spec_unescaped_copy(const Model__ServiceSpec *spec);
void spec_unescape_probe(Model__Probe *probe); /* the same, in place */
void spec_unescape_rules(Model__ProxyRules *rules);
void spec_unescape_text(char *text); /* the same for one string */

/* ---- secrets ---- */

typedef int spec_secret_name_fn(void *arg, const char *name, bool file);
/* Each ${secrets.X} of env, arguments and probes, its sidecars' too, then secret_files; one that is named twice comes twice. -1 from `each` ends it.
 */
int spec_secret_names(const Model__ServiceSpec *spec, spec_secret_name_fn *each, void *arg);
int spec_probe_secret_names(const Model__ServiceSpec *spec, spec_secret_name_fn *each, void *arg); /* those of probes alone */
bool spec_names_secrets(const Model__ServiceSpec *spec);
/* Each secret that one value of spec_walk() names: with those of builds and of the proxy's rules, which no container gets. */
int spec_value_secrets(const struct spec_value *value, spec_secret_name_fn *each, void *arg);
/* Each ${secrets.X} of cluster.toml: secrets without a project. */
int spec_cluster_secret_names(const Model__ClusterSpec *cluster, spec_secret_name_fn *each, void *arg);
/* Each ${secrets.X} of a file that is a template. */
int spec_template_secrets(const char *text, size_t len, spec_secret_name_fn *each, void *arg);
typedef bool spec_secret_value_fn(void *arg, const char *name, const uint8_t **value, size_t *len);
/* A value of env as the container gets it: ${secrets.X} filled in, $${ → ${. The caller wipes `to`. Errors never quote a value. */
int spec_resolve_secrets(const char *value, spec_secret_value_fn *lookup, void *arg, struct buf *to, struct err *err);

/* The same for a template, where other ${…} are the program's own: only ${secrets.X} is filled in, and $${secrets.X} is a literal one. */
int spec_fill_template(const char *text, spec_secret_value_fn *lookup, void *arg, struct buf *to, struct err *err);

/* Of "ADDRESS:PORT" or "[ADDRESS]:PORT", as [api] listen has it: the address without brackets; false when there is none, or it doesn't fit. */
bool spec_listen_host(const char *listen, char *out, size_t size);
bool spec_listen_is_loopback(const char *listen); /* there the apiserver itself listens; elsewhere the proxies do, over TLS */

/* One [[service]] document (for tests and fuzzing): text of a service.toml. */
int spec_parse_services(const char *file, const char *text, size_t len, const char *project, struct spec_set *ret, struct spec_faults *faults);
int spec_parse_cluster(const char *file, const char *text, size_t len, Model__ClusterSpec **ret, struct spec_faults *faults);

/* The API's form: {"services":[…],"jobs":[…],"cluster":{…},"files":{"SHA256":"base64"}}; keys and units as in TOML (durations
 * and sizes may be strings or numbers as there). Same table, same checks; faults carry the path. */
int spec_set_from_json(const json_t *json, struct spec_set *ret, struct spec_faults *faults);
json_t *spec_set_to_json(const struct spec_set *set);         /* what orcactl sends */
json_t *spec_service_to_json(const Model__ServiceSpec *spec); /* of a service or a job: keys as in TOML */
json_t *spec_services_by_id(const struct spec_set *set);      /* {"PROJECT/NAME": SPEC} */
json_t *spec_cluster_to_json(const Model__ClusterSpec *cluster);
int spec_cluster_to_toml(const Model__ClusterSpec *cluster, struct buf *to);
int spec_service_to_toml(const Model__ServiceSpec *spec, struct buf *to); /* print → parse gives the same message */

/* The text of a TOML file with the object's keys as they are. -1: no memory. */
int spec_json_to_toml(const json_t *json, struct buf *to);

/* Faults that only show between services, or against the cluster: duplicate names, cycles of depends_on, a port twice on one node,
 * [policy] refusals. `others`: what is deployed already and not part of set. */
void spec_check_set(const struct spec_set *set, Model__ServiceSpec *const *others, size_t other_count, const Model__ClusterSpec *cluster,
                    struct spec_faults *faults);
/* [policy] alone, as the agent checks it again: NULL cluster allows nothing special. 0, or -1 and ERR_DENIED with the key's name. */
int spec_check_policy(const Model__ServiceSpec *spec, const Model__ClusterSpec *cluster, struct err *err);
/* The keys of [policy] that the set needs, in the form of cluster.toml: {"allow_caps": ["NET_RAW"], "allow_privileged": true}. Empty when it needs
 * none. The caller decrefs. */
json_t *spec_policy_needed(const struct spec_set *set);
/* What [policy] allow_volume_drivers must name for it: its driver, or `nfs` or `cifs` where `local` reaches other hosts. Borrowed. */
const char *spec_volume_driver(const Model__Volume *volume);
#define SPEC_VOLUME_REFUSED "driver %s for %s is denied by [policy]: allow_volume_drivers does not list it"

/* ---- domains ---- */

#define SPEC_DOMAIN_MAX 256
/* As the proxy and DNS know it: "bücher.example" → "xn--bcher-kva.example"; *. stays. false: it is none. */
bool spec_domain_ascii(const char *domain, char out[SPEC_DOMAIN_MAX]);
/* The name of the API, orca.DOMAIN, as DNS knows it. false: [cluster] domain is not set. cluster may be NULL. */
bool spec_api_domain(const Model__ClusterSpec *cluster, char out[SPEC_DOMAIN_MAX]);
/* Both forms of a domain, to compare it with many as they are stored. Borrows `domain`. */
struct spec_domain {
  const char *ascii, *text;
  char buffers[2][SPEC_DOMAIN_MAX];
};
void spec_domain_forms(const char *domain, struct spec_domain *ret);
bool spec_domain_is(const struct spec_domain *domain, const char *other);
bool spec_domain_is_below(const struct spec_domain *domain, const char *wildcard); /* false when `wildcard` is none */

/* A domain and path that both have. A name below the other's wildcard is another domain. */
bool spec_shares_route(const Model__ServiceSpec *a, const Model__ServiceSpec *b, const char **ret_domain, const char **ret_route);
/* What came out of the store, or from a master: every key once more as when it is written, and no ${env.X} left. 0, or -1 and ERR_UNPROCESSABLE
 * with the key's name. */
int spec_check_stored(const Model__ServiceSpec *spec, struct err *err);
/* Both: before anything of a spec is carried out that was not just read. */
int spec_check_all(const Model__ServiceSpec *spec, const Model__ClusterSpec *cluster, struct err *err);

/* The cluster's settings after a deploy of `sent`: its sections, and those of `stored` (may be NULL) that it has not. The caller frees; NULL: err. */
Model__ClusterSpec *spec_merge_cluster(const Model__ClusterSpec *stored, const Model__ClusterSpec *sent, struct err *err);

/* ---- ports on the node ---- */

#define SPEC_PORTS_MAX 2000 /* published by one service; Docker's proxy for each takes some megabytes */

/* The n-th port, or range, that the spec binds on its node: `port` with network = "host", host_port, extra_ports. It borrows from the spec. false:
 * there are no more. */
bool spec_node_port(const Model__ServiceSpec *spec, size_t n, Model__PortMap *ret);
/* The first port that both bind, or 0. Ports on different addresses do not meet; one without an address meets them all. */
uint32_t spec_port_maps_overlap(const Model__PortMap *a, const Model__PortMap *b);
uint32_t spec_port_conflict(const Model__ServiceSpec *a, const Model__ServiceSpec *b, Model__Protocol *ret_protocol);
bool spec_port_map_valid(const Model__PortMap *map);
/* The key that binds a port of the node which spec_node_port() has returned. */
const char *spec_port_key(const Model__ServiceSpec *spec, uint32_t port);

/* The n-th port, or range, on which every node's proxy takes connections or datagrams for the service: `node_port`, then `node_ports`. It borrows
 * from the spec. false: there are no more. */
bool spec_proxied_port(const Model__ServiceSpec *spec, size_t n, Model__PortMap *ret);
#define SPEC_NODE_PORTS_MAX 500 /* of TCP, in a cluster: each proxy has a socket for each */
#define SPEC_UDP_NODE_PORTS_MAX 2000
/* The port that the proxies have for one and that the other has too, bound on its node or at the proxies, on whatever node it runs, or 0. a and b may
 * be the same. *ret_key, *ret_other: the keys of a and b that name it. */
uint32_t spec_proxied_port_conflict(const Model__ServiceSpec *a, const Model__ServiceSpec *b, const char **ret_key, const char **ret_other);

/* ---- networks ---- */

struct cidr;
#define SPEC_EGRESS_HOST 256
/* An entry of [service.egress] allow. *ret_port: 0: all ports. *ret_range: of a name, all zeroes; host: the name. false: it is none. */
bool spec_egress_parse(const char *text, char host[SPEC_EGRESS_HOST], uint32_t *ret_port, struct cidr *ret_range);

/* Whether a named volume or a writable host path keeps its instances on the node that has it. */
bool spec_volumes_bind(const Model__ServiceSpec *spec);

/* ---- meaning ---- */

/* In place; every documented default. resources, deploy, placement and proxy are there after it; placement.spread stays absent (the node
 * itself), as do memory, cpu and pids without a limit. */
void spec_fill_defaults(Model__ServiceSpec *spec);
/* The job that runs the service's release command: its image, environment and volumes, without ports, domains and probes. The caller frees. NULL:
 * there is no release command, or no memory. */
Model__ServiceSpec *spec_release_job(const Model__ServiceSpec *spec);
/* A copy without the keys that only a service can have, and with default job rules. The caller frees it. */
Model__ServiceSpec *spec_as_job(const Model__ServiceSpec *spec);
/* The n-th of [[service.containers]] as a service that runs its container alone: without ports, domains and probes. The caller frees. NULL: no
 * memory. */
/* The nth mount of the service and, after its own, of its sidecars. NULL: there are no more. */
const Model__Mount *spec_mount(const Model__ServiceSpec *spec, size_t n);
/* One of them has the file. */
bool spec_mounts_file(const Model__ServiceSpec *spec, const char *sha256);
Model__ServiceSpec *spec_sidecar(const Model__ServiceSpec *spec, size_t n);
void spec_fill_probe(Model__Probe *probe, uint32_t port);
/* Hex SHA-256 of what makes a revision: the spec with defaults filled in, without replicas, [service.proxy] and [service.build]. */
void spec_hash(const Model__ServiceSpec *spec, char out[65]);
bool spec_same_revision(const Model__ServiceSpec *a, const Model__ServiceSpec *b);
bool spec_same_rules(const Model__ServiceSpec *a, const Model__ServiceSpec *b); /* [service.proxy] and [service.build], as written */
/* A unified diff in TOML form, for plans: empty when they are the same. */
int spec_diff(const Model__ServiceSpec *from, const Model__ServiceSpec *to, struct buf *out);
int spec_diff_cluster(const Model__ClusterSpec *from, const Model__ClusterSpec *to, struct buf *out); /* from may be NULL */
/* What happens when its container ends: a job's is never started again, whatever else is written. */
Model__RestartPolicy spec_restart(const Model__ServiceSpec *spec);
/* The n-th name of `depends_on` and, after those, of `starts_after`. NULL: there are no more. */
const char *spec_dependency(const Model__ServiceSpec *spec, size_t n);
/* Whether it has a domain or a port: then it serves nobody once its program has ended. */
bool spec_serves(const Model__ServiceSpec *spec);
/* Whether its image is still to be built. */
bool spec_awaits_build(const Model__ServiceSpec *spec);
/* Returns whether instances are replaced stop-first, for example because of a host port, a named volume or a database on a bind mount. */
bool spec_binds_node_resource(const Model__ServiceSpec *spec);
/* The same without recognized databases. Validation uses this, so that better recognition never invalidates a stored spec. */
bool spec_declares_node_resource(const Model__ServiceSpec *spec);

bool spec_volume_name_valid(const char *name);

/* Defaults of [backup] and [service.backup], which are not filled in. */
#define SPEC_BACKUP_SCHEDULE "0 0 3 * * *"
#define SPEC_BACKUP_RETENTION_DAYS 14u
#define SPEC_BACKUP_KEEP_MIN 3u
#define SPEC_BACKUP_HOOK_TIMEOUT_MS (UINT64_C(600) * 1000)
#define SPEC_LOG_FILE_SIZE (UINT64_C(50) << 20)
#define SPEC_LOG_FILES_KEPT 5u

/* ---- schema and reference, from the table ---- */

json_t *spec_json_schema_service(void); /* JSON Schema of one service as the API takes it */
json_t *spec_json_schema_job(void);
json_t *spec_json_schema_cluster(void);
int spec_reference_markdown(struct buf *to); /* docs/reference/configuration.md */

#endif
