/* What [policy] of the cluster allows a service. */
#include "common/spec/spec_set.h"

#include <stdarg.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/alloc.h"
#include "common/bus/pb.h"
#include "common/json.h"
#include "common/spec/rules/spec_options.h"
#include "common/text_elide.h"

#define DRIVERS "allow_volume_drivers"
#define REMEDY_MAX 300 /* bytes of a list in a message */

/* One thing that a spec needs of [policy]. Its parts are borrowed for the visit. */
struct demand {
  const char *key;        /* of the spec */
  const char *subject;    /* what is refused, for the message; "": the key itself */
  const char *policy_key; /* NULL: no policy allows it */
  const char *entry;      /* what that list must have; "": the key is a flag */
};
struct demands {
  void (*visit)(void *arg, const struct demand *demand);
  void *arg;
  const Model__Volume *judged; /* the last one: a volume is judged once, with all of its options */
};

/* ---- what a spec needs ---- */

static const char *option(const Model__Volume *v, const char *name) {
  for (size_t i = 0; i < v->n_options; i++)
    if (strcmp(PB_STR(v->options[i]->key), name) == 0)
      return PB_STR(v->options[i]->value);
  return "";
}

static bool has_word(const char *list, const char *word) {
  size_t len = strlen(word);
  for (const char *s = list; *s; s += *s == ',') {
    size_t n = strcspn(s, ",");
    if (n == len && memcmp(s, word, n) == 0)
      return true;
    s += n;
  }
  return false;
}

/* Docker's local driver hands type, device and o to mount(2): with them a volume can be any path or device of the host. What is known to stay off
 * it passes; a plain bind passes where the path is allowed; everything else is refused. Mount flags count for more than the type: with
 * MS_BIND the kernel ignores it. */
static bool is_mountable(const Model__Volume *v, const char **ret_path) {
  const char *type = option(v, "type"), *device = option(v, "device"), *o = option(v, "o");
  for (size_t i = 0; i < v->n_options; i++) { /* Docker takes the names in any case; two spellings of one would slip past us */
    const char *key = PB_STR(v->options[i]->key);
    for (const char *name = key; *name; name++)
      if (*name >= 'A' && *name <= 'Z')
        return false;
  }
  bool bind = has_word(o, "bind") || has_word(o, "rbind") || strcmp(type, "none") == 0 || strcmp(type, "bind") == 0;
  if (has_word(o, "move") || has_word(o, "remount"))
    return false;
  if (bind) { /* two slashes would pass for a network share, whose links nobody checks */
    *ret_path = device;
    return strncmp(device, "//", 2) != 0;
  }
  if (!*type)
    return !*device;
  if (strcmp(type, "tmpfs") == 0)
    return true;
  if (strcmp(type, "nfs") == 0 || strcmp(type, "nfs4") == 0)
    return *device != '/';
  return strcmp(type, "cifs") == 0 && device[0] == '/' && device[1] == '/';
}

const char *spec_volume_driver(const Model__Volume *v) {
  const char *type = option(v, "type");
  if (*PB_STR(v->driver) && strcmp(v->driver, "local") != 0)
    return v->driver;
  return strncmp(type, "nfs", 3) == 0 ? "nfs" : strcmp(type, "cifs") == 0 ? "cifs" : "local";
}

static void demand(const struct demands *d, const char *key, const char *subject, const char *policy_key, const char *entry) {
  d->visit(d->arg, &(struct demand){key, subject, policy_key, entry});
}

static void demand_volume_path(const struct demands *d, const char *subject, const char *path) {
  demand(d, "volumes", subject, spec_path_below(path, "/") ? "allow_host_paths" : NULL, path);
}

static void demands_of_volume(struct demands *d, const Model__Volume *v) {
  const char *path = NULL, *subject = PB_STR(v->source);
  if (v == d->judged)
    return;
  d->judged = v;
  if (*PB_STR(v->driver) && strcmp(v->driver, "local") != 0) {
    for (size_t i = 0; i < v->n_options; i++)
      if (PB_STR(v->options[i]->value)[0] == '/')
        demand_volume_path(d, subject, v->options[i]->value);
  } else if (!is_mountable(v, &path)) {
    demand(d, "volumes", subject, NULL, "");
  } else if (path) {
    demand_volume_path(d, subject, path);
  }
}

static bool is_privileged(const ProtobufCMessage *table) {
  return table->descriptor == &model__sidecar__descriptor ? ((const Model__Sidecar *)table)->privileged
                                                          : ((const Model__ServiceSpec *)table)->privileged;
}

static void demands_of_value(void *arg, const struct spec_value *v) {
  struct demands *d = arg;
  struct spec_need need;
  switch (v->reaches) {
  case REACH_PRIVILEGES:
    if (is_privileged(v->table))
      demand(d, "privileged", "", "allow_privileged", "");
    break;
  case REACH_NETWORK_BY_NAME:
    if (strcmp(v->text, "host") == 0)
      demand(d, "network", "\"host\"", "allow_host_network", "");
    break;
  case REACH_DEVICE: {
    char *path = xstrndup(v->text, strcspn(v->text, ":"));
    demand(d, "devices", v->text, "allow_devices", path);
    free(path);
    break;
  }
  case REACH_CAPABILITY:
    demand(d, "caps", v->text, "allow_caps", spec_cap_form(v->text, need.entry));
    break;
  case REACH_ISOLATION:
    if (spec_option_need(v, &need))
      demand(d, v->key, *v->label ? v->label : v->text, need.policy_key, need.entry);
    break;
  case REACH_PATH:
    if (*v->text == '/')
      demand(d, "mounts", v->text, "allow_host_paths", v->text);
    break;
  case REACH_VOLUME_OPTIONS:
    demands_of_volume(d, (const Model__Volume *)v->table);
    break;
  case REACH_VOLUME_DRIVER: /* judged for each volume, also one that names none */
  case REACH_NODE_PORT:     /* daemon_ports.h */
  case REACH_GPU:           /* nodes offer only those that cluster.toml lists */
  case REACH_URL:
  case REACH_MODULE:
  case REACH_NOTHING:
  case REACH_PROJECT:
  /* These depend on who deploys, which the apiserver knows. */
  case REACH_SERVICE:
  case REACH_SERVICE_BY_LABEL:
  case REACH_INTERNAL_NETWORK:
  case REACH_DOMAIN:
  case REACH_IMAGE:
  case REACH_STORED_FILE:
  case REACH_AUTH_ADDRESS:
  case REACH_DOCKER_VOLUME:
  case REACH_SECRET:
  case REACH_BUILD_SECRET:
  case REACH_SECRETS_IN_TEXT:
  case REACH_REPOSITORY:
    break;
  }
}

static void each_demand(const Model__ServiceSpec *spec, void (*visit)(void *arg, const struct demand *demand), void *arg) {
  struct demands d = {.visit = visit, .arg = arg};
  spec_walk(spec, demands_of_value, &d);
  for (size_t i = 0; i < spec->n_volumes; i++)
    demand(&d, "volumes", PB_STR(spec->volumes[i]->source), DRIVERS, spec_volume_driver(spec->volumes[i]));
}

static void add_entry(json_t *list, const char *entry) {
  json_each(item, list) {
    if (strcmp(json_string_value(item), entry) == 0)
      return;
  }
  json_array_append_new(list, json_string(entry));
}

static void collect(void *arg, const struct demand *d) {
  json_t *needed = arg;
  bool is_driver = d->policy_key && strcmp(d->policy_key, DRIVERS) == 0;
  if (!d->policy_key || (is_driver && strcmp(d->entry, "local") == 0))
    return;
  if (!json_object_get(needed, d->policy_key)) /* a list of drivers replaces the default */
    json_object_set_new(needed, d->policy_key, is_driver ? json_pack("[s]", "local") : *d->entry ? json_array() : json_true());
  if (*d->entry)
    add_entry(json_object_get(needed, d->policy_key), d->entry);
}

json_t *spec_policy_needed(const struct spec_set *set) {
  json_t *needed = allocated(json_object());
  for (size_t i = 0; i < set->service_count; i++)
    each_demand(set->services[i], collect, needed);
  return needed;
}

/* ---- what [policy] allows ---- */

static bool entry_allows(const char *policy_key, const char *allowed, const char *entry) {
  char form[SPEC_OPTION_MAX];
  if (strcmp(policy_key, "allow_host_paths") == 0 || strcmp(policy_key, "allow_devices") == 0)
    return spec_path_below(entry, allowed);
  if (strcmp(policy_key, "allow_caps") == 0)
    return strcmp(spec_cap_form(allowed, form), entry) == 0 || strcmp(form, "ALL") == 0;
  return strcmp(strcmp(policy_key, "allow_security_opts") == 0 ? spec_security_opt_form(allowed, form) : allowed, entry) == 0;
}

struct judging {
  const Model__Policy *policy; /* never NULL */
  const struct spec_set *set;
  json_t *needed; /* by the set; NULL until the first refusal */
  spec_refuse_fn *refuse;
  void *arg;
};

static bool is_allowed(const Model__Policy *policy, const ProtobufCFieldDescriptor *fd, const struct demand *d) {
  const void *at = spec_field(&policy->base, fd);
  if (!spec_field_present(&policy->base, fd))
    return strcmp(d->policy_key, DRIVERS) == 0; /* then the apiserver decides, which knows what was deployed before the key existed */
  if (fd->label != PROTOBUF_C_LABEL_REPEATED)
    return *(const protobuf_c_boolean *)at;
  size_t count = *(const size_t *)(const void *)((const char *)policy + fd->quantifier_offset);
  for (size_t i = 0; i < count; i++)
    if (entry_allows(d->policy_key, (*(char *const *const *)at)[i], d->entry))
      return true;
  return false;
}

/* A new line has all that the set needs of the key. One that exists is not shown: the caller may have no right to read it. */
static void print_remedy(struct judging *j, const ProtobufCFieldDescriptor *fd, const struct demand *d, struct buf *to) {
  if (*d->entry && spec_field_present(&j->policy->base, fd)) {
    buf_printf(to, "add \"%s\" to it in cluster.toml", d->entry);
    return;
  }
  j->needed = j->needed ? j->needed : spec_policy_needed(j->set);
  char *value = json_dumps(json_object_get(j->needed, d->policy_key), JSON_ENCODE_ANY);
  buf_printf(to, "add to [policy] in cluster.toml: %s = ", d->policy_key);
  if (value && strlen(value) <= REMEDY_MAX)
    buf_add_str(to, value);
  else
    buf_printf(to, "[\"%s\"]", d->entry);
  free(value);
}

static void judge(void *arg, const struct demand *d) {
  struct judging *j = arg;
  const ProtobufCFieldDescriptor *fd =
      d->policy_key ? protobuf_c_message_descriptor_get_field_by_name(&model__policy__descriptor, d->policy_key) : NULL;
  struct buf remedy = BUF_INIT(8192);
  if (fd && is_allowed(j->policy, fd, d))
    return;
  if (fd)
    print_remedy(j, fd, d, &remedy);
  if (fd && strcmp(d->policy_key, DRIVERS) == 0)
    j->refuse(j->arg, d->key, SPEC_VOLUME_REFUSED "; %s", d->entry, d->subject, buf_str(&remedy));
  else if (strcmp(d->key, "volumes") == 0)
    j->refuse(j->arg, d->key, "the options for %s are denied by [policy]: they use a host path that is not in allow_host_paths%s%s", d->subject,
              fd ? "; " : " (use `mounts` for a bind mount)", buf_str(&remedy));
  else
    j->refuse(j->arg, d->key, "%s%sdenied by [policy]: %s %s; %s", d->subject, *d->subject ? " is " : "", d->policy_key,
              *d->entry ? "does not list it" : "is not set", buf_str(&remedy));
  buf_free(&remedy);
}

void spec_each_refusal(const struct spec_set *set, size_t n, const Model__ClusterSpec *cluster, json_t **needed, spec_refuse_fn *refuse, void *arg) {
  static const Model__Policy none = MODEL__POLICY__INIT;
  struct judging j = {.policy = cluster && cluster->policy ? cluster->policy : &none, .set = set, .needed = *needed, .refuse = refuse, .arg = arg};
  each_demand(set->services[n], judge, &j);
  *needed = j.needed;
}

struct first_refusal {
  struct err *err;
  bool any;
};

static void refuse_err(void *arg, const char *key, const char *fmt, ...) __attribute__((format(printf, 3, 4)));
static void refuse_err(void *arg, const char *key, const char *fmt, ...) {
  struct first_refusal *first = arg;
  char message[400];
  va_list ap;
  if (first->any)
    return;
  first->any = true;
  va_start(ap, fmt);
  text_vformat_elided(message, sizeof message, fmt, ap);
  va_end(ap);
  err_set(first->err, ERR_DENIED, "%s: %s", key, message);
}

int spec_check_policy(const Model__ServiceSpec *spec, const Model__ClusterSpec *cluster, struct err *err) {
  struct first_refusal first = {.err = err};
  Model__ServiceSpec *one = PB_BORROW(spec);
  json_t *needed = NULL;
  spec_each_refusal(&(struct spec_set){.services = &one, .service_count = 1}, 0, cluster, &needed, refuse_err, &first);
  json_decref(needed);
  return first.any ? -1 : 0;
}
