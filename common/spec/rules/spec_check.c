/* What [policy] of the cluster allows a service. */
#include "common/spec/spec_set.h"

#include <stdarg.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>

#include "common/bus/pb.h"

/* ---- [policy] ---- */

static bool listed(const char *what, size_t len, char *const *list, size_t count) {
  for (size_t i = 0; i < count; i++)
    if (strlen(list[i]) == len && memcmp(list[i], what, len) == 0)
      return true;
  return false;
}

/* One step over a path, past slashes and "."; 0 at its end. */
static size_t next_part(const char **s) {
  for (;;) {
    *s += strspn(*s, "/");
    size_t n = strcspn(*s, "/");
    if (n != 1 || **s != '.')
      return n;
    *s += 1;
  }
}

/* Lexically: path is dir, or lies below it. One with .. lies nowhere. */
static bool below(const char *path, const char *dir) {
  if (*path != '/' || *dir != '/')
    return false;
  for (const char *p = path;;) {
    size_t n = next_part(&p);
    if (n == 0)
      break;
    if (n == 2 && p[0] == '.' && p[1] == '.')
      return false;
    p += n;
  }
  for (;;) {
    size_t n = next_part(&path), m = next_part(&dir);
    if (m == 0)
      return true;
    if (n != m || memcmp(path, dir, n) != 0)
      return false;
    path += n;
    dir += m;
  }
}

static bool path_allowed(const char *path, const Model__Policy *policy) {
  for (size_t i = 0; i < policy->n_allow_host_paths; i++)
    if (below(path, policy->allow_host_paths[i]))
      return true;
  return false;
}

static const char *plain_cap(const char *cap) {
  return strncmp(cap, "CAP_", 4) == 0 ? cap + 4 : cap;
}

static bool cap_allowed(const char *cap, const Model__Policy *policy) {
  for (size_t i = 0; i < policy->n_allow_caps; i++)
    if (strcmp(plain_cap(cap), plain_cap(policy->allow_caps[i])) == 0)
      return true;
  return false;
}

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
static bool volume_allowed(const Model__Volume *v, const Model__Policy *policy) {
  const char *type = option(v, "type"), *device = option(v, "device"), *o = option(v, "o");
  bool local = !*PB_STR(v->driver) || strcmp(v->driver, "local") == 0;
  if (!local) {
    for (size_t i = 0; i < v->n_options; i++)
      if (PB_STR(v->options[i]->value)[0] == '/' && !path_allowed(v->options[i]->value, policy))
        return false;
    return true;
  }
  for (size_t i = 0; i < v->n_options; i++) { /* Docker takes the names in any case; two spellings of one would slip past us */
    const char *key = PB_STR(v->options[i]->key);
    for (const char *name = key; *name; name++)
      if (*name >= 'A' && *name <= 'Z')
        return false;
  }
  bool bind = has_word(o, "bind") || has_word(o, "rbind") || strcmp(type, "none") == 0 || strcmp(type, "bind") == 0;
  if (has_word(o, "move") || has_word(o, "remount"))
    return false;
  if (bind) /* two slashes would pass for a network share, whose links nobody checks */
    return strncmp(device, "//", 2) != 0 && path_allowed(device, policy);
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

struct judging {
  const Model__Policy *policy; /* never NULL */
  spec_refuse_fn *refuse;
  void *arg;
  const Model__Volume *judged; /* the last one: a volume is judged once, with all of its options */
};

static void judge_options(struct judging *j, const Model__Volume *volume) {
  if (volume != j->judged && !volume_allowed(volume, j->policy))
    j->refuse(j->arg, "volumes",
              "the options of %s are refused by [policy]: they reach a path of the host that allow_host_paths does not name "
              "(`mounts` is the way to use one)",
              PB_STR(volume->source));
  j->judged = volume;
}

static void judge(void *arg, const struct spec_value *v) {
  struct judging *j = arg;
  const Model__Policy *p = j->policy;
  switch (v->reaches) {
  case REACH_PRIVILEGES:
    if (((const Model__ServiceSpec *)v->table)->privileged && !PB_GET(p, allow_privileged, 0))
      j->refuse(j->arg, "privileged", "refused by [policy]: allow_privileged is not set");
    break;
  case REACH_NETWORK_BY_NAME:
    if (strcmp(v->text, "host") == 0 && !PB_GET(p, allow_host_network, 0))
      j->refuse(j->arg, "network", "\"host\" is refused by [policy]: allow_host_network is not set");
    break;
  case REACH_DEVICE:
    if (!listed(v->text, strcspn(v->text, ":"), p->allow_devices, p->n_allow_devices))
      j->refuse(j->arg, "devices", "%s is refused by [policy]: allow_devices does not name it", v->text);
    break;
  case REACH_CAPABILITY:
    if (!cap_allowed(v->text, p))
      j->refuse(j->arg, "caps", "%s is refused by [policy]: allow_caps does not name it", v->text);
    break;
  case REACH_PATH:
    if (*v->text == '/' && !path_allowed(v->text, p))
      j->refuse(j->arg, "mounts", "%s is refused by [policy]: allow_host_paths does not name it", v->text);
    break;
  case REACH_VOLUME_OPTIONS:
    judge_options(j, (const Model__Volume *)v->table);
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

void spec_each_refusal(const Model__ServiceSpec *spec, const Model__ClusterSpec *cluster, spec_refuse_fn *refuse, void *arg) {
  static const Model__Policy none = MODEL__POLICY__INIT;
  const Model__Policy *p = cluster && cluster->policy ? cluster->policy : &none;
  spec_walk(spec, judge, &(struct judging){.policy = p, .refuse = refuse, .arg = arg});
  for (size_t i = 0; p->n_allow_volume_drivers && i < spec->n_volumes; i++) {
    const char *driver = spec_volume_driver(spec->volumes[i]);
    if (!listed(driver, strlen(driver), p->allow_volume_drivers, p->n_allow_volume_drivers))
      refuse(arg, "volumes", SPEC_VOLUME_REFUSED, driver, PB_STR(spec->volumes[i]->source));
  }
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
  vsnprintf(message, sizeof message, fmt, ap);
  va_end(ap);
  err_set(first->err, ERR_DENIED, "%s: %s", key, message);
}

int spec_check_policy(const Model__ServiceSpec *spec, const Model__ClusterSpec *cluster, struct err *err) {
  struct first_refusal first = {.err = err};
  spec_each_refusal(spec, cluster, refuse_err, &first);
  return first.any ? -1 : 0;
}
