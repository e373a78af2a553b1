/* ${secrets.X} and secret_files: which secrets a spec names, and what becomes of a value that names some. */
#include <stdlib.h>
#include <string.h>

#include "common/alloc.h"
#include "common/spec/ids.h"
#include "common/spec/roles.h"
#include "common/spec/spec.h"

#define SECRET_REF "${secrets."

/* The next reference of the text, past escaped ones: where it begins; *ret_end is behind its }. NULL: none is left. */
static const char *next_ref(const char *text, const char **ret_name, size_t *ret_len, const char **ret_end) {
  for (const char *p = text; (p = strstr(p, "${")); p += 2) {
    if (p > text && p[-1] == '$')
      continue;
    if (strncmp(p, SECRET_REF, sizeof SECRET_REF - 1) != 0)
      continue;
    const char *name = p + sizeof SECRET_REF - 1, *end = strchr(name, '}');
    if (!end || !spec_secret_name_valid(name, (size_t)(end - name)))
      continue;
    *ret_name = name;
    *ret_len = (size_t)(end - name);
    *ret_end = end + 1;
    return p;
  }
  return NULL;
}

int spec_template_secrets(const char *text, size_t len, spec_secret_name_fn *each, void *arg) {
  char *copy = xstrndup(text, len), name[SPEC_SECRET_NAME_MAX + 1];
  const char *found, *end;
  size_t name_len;
  int rc = 0;
  for (const char *at = copy; rc == 0 && next_ref(at, &found, &name_len, &end); at = end) {
    memcpy(name, found, name_len);
    name[name_len] = 0;
    rc = each(arg, name, true);
  }
  free(copy);
  return rc;
}

static int names_in_texts(char *const *texts, size_t count, spec_secret_name_fn *each, void *arg) {
  char name[SPEC_SECRET_NAME_MAX + 1];
  for (size_t i = 0; i < count; i++) {
    const char *at = texts[i], *found, *end;
    size_t len;
    while (at && next_ref(at, &found, &len, &end)) {
      memcpy(name, found, len);
      name[len] = 0;
      if (each(arg, name, false) < 0)
        return -1;
      at = end;
    }
  }
  return 0;
}

static int names_in_env(Model__Pair *const *env, size_t count, spec_secret_name_fn *each, void *arg) {
  for (size_t i = 0; i < count; i++)
    if (names_in_texts(&env[i]->value, 1, each, arg) < 0)
      return -1;
  return 0;
}

static int names_of_files(char *const *names, size_t count, spec_secret_name_fn *each, void *arg) {
  for (size_t i = 0; i < count; i++)
    if (spec_secret_name_valid(names[i], strlen(names[i])) && each(arg, names[i], true) < 0)
      return -1;
  return 0;
}

int spec_probe_secret_names(const Model__ServiceSpec *spec, spec_secret_name_fn *each, void *arg) {
  const Model__Probe *const probes[] = {spec->readiness, spec->startup, spec->liveness};
  for (size_t i = 0; i < sizeof probes / sizeof *probes; i++)
    if (probes[i] && names_in_texts(probes[i]->exec, probes[i]->n_exec, each, arg) < 0)
      return -1;
  const Model__Probe *named;
  for (size_t i = 0; (named = spec_named_probe(spec, i)); i++)
    if (names_in_texts(named->exec, named->n_exec, each, arg) < 0)
      return -1;
  return 0;
}

int spec_secret_names(const Model__ServiceSpec *spec, spec_secret_name_fn *each, void *arg) {
  if (names_in_env(spec->env, spec->n_env, each, arg) < 0 || names_in_texts(spec->entrypoint, spec->n_entrypoint, each, arg) < 0 ||
      names_in_texts(spec->command, spec->n_command, each, arg) < 0 || spec_probe_secret_names(spec, each, arg) < 0)
    return -1;
  for (size_t i = 0; i < spec->n_containers; i++) {
    const Model__Sidecar *c = spec->containers[i];
    if (names_in_env(c->env, c->n_env, each, arg) < 0 || names_in_texts(c->entrypoint, c->n_entrypoint, each, arg) < 0 ||
        names_in_texts(c->command, c->n_command, each, arg) < 0 || names_of_files(c->secret_files, c->n_secret_files, each, arg) < 0)
      return -1;
  }
  const Model__Mount *mount;
  for (size_t i = 0; (mount = spec_mount(spec, i)); i++)
    for (size_t k = 0; k < mount->n_template_secrets; k++)
      if (each(arg, mount->template_secrets[k], true) < 0)
        return -1;
  return names_of_files(spec->secret_files, spec->n_secret_files, each, arg);
}

int spec_value_secrets(const struct spec_value *value, spec_secret_name_fn *each, void *arg) {
  if (value->reaches == REACH_SECRET || value->reaches == REACH_BUILD_SECRET)
    return each(arg, value->text, true);
  return value->reaches == REACH_SECRETS_IN_TEXT ? spec_template_secrets(value->text, strlen(value->text), each, arg) : 0;
}

static int names_in_message(const ProtobufCMessage *message, spec_secret_name_fn *each, void *arg) {
  int rc = 0;
  for (unsigned i = 0; rc == 0 && i < message->descriptor->n_fields; i++) {
    const ProtobufCFieldDescriptor *f = &message->descriptor->fields[i];
    const uint8_t *at = (const uint8_t *)message + f->offset;
    bool many = f->label == PROTOBUF_C_LABEL_REPEATED;
    size_t count = many ? *(const size_t *)(const void *)((const uint8_t *)message + f->quantifier_offset) : 1;
    if (f->type != PROTOBUF_C_TYPE_STRING && f->type != PROTOBUF_C_TYPE_MESSAGE)
      continue;
    const void *const *values = many ? *(const void *const *const *)(const void *)at : (const void *const *)(const void *)at;
    for (size_t k = 0; rc == 0 && k < count; k++) {
      if (values[k] && f->type == PROTOBUF_C_TYPE_STRING)
        rc = spec_template_secrets(values[k], strlen(values[k]), each, arg);
      else if (values[k])
        rc = names_in_message(values[k], each, arg);
    }
  }
  return rc;
}

int spec_cluster_secret_names(const Model__ClusterSpec *cluster, spec_secret_name_fn *each, void *arg) {
  return names_in_message(&cluster->base, each, arg);
}

static int one_is_enough(void *arg, const char *name, bool file) {
  (void)arg;
  (void)name;
  (void)file;
  return -1;
}

bool spec_names_secrets(const Model__ServiceSpec *spec) {
  return spec_secret_names(spec, one_is_enough, NULL) < 0;
}

static int add_secret(const char *name, size_t len, spec_secret_value_fn *lookup, void *arg, struct buf *to, struct err *err) {
  char text[SPEC_SECRET_NAME_MAX + 1];
  const uint8_t *value;
  size_t value_len;
  memcpy(text, name, len);
  text[len] = 0;
  if (!lookup(arg, text, &value, &value_len))
    return err_set(err, ERR_UNPROCESSABLE, "secret %s is missing", text);
  if (memchr(value, 0, value_len))
    return err_set(err, ERR_UNPROCESSABLE, "secret %s contains a NUL byte, so it can only be used in secret_files", text);
  buf_add(to, value, value_len);
  return 0;
}

int spec_resolve_secrets(const char *value, spec_secret_value_fn *lookup, void *arg, struct buf *to, struct err *err) {
  const char *name, *end;
  size_t len;
  for (const char *p = value; *p;) {
    if (p[0] == '$' && p[1] == '$' && p[2] == '{') {
      buf_add_str(to, "${");
      p += 3;
    } else if (p[0] == '$' && p[1] == '{') {
      if (next_ref(p, &name, &len, &end) != p)
        return err_set(err, ERR_UNPROCESSABLE, "unresolved ${ reference");
      if (add_secret(name, len, lookup, arg, to, err) < 0)
        return -1;
      p = end;
    } else {
      buf_add_byte(to, (uint8_t)*p++);
    }
  }
  return buf_failed(to) ? err_set(err, ERR_TOO_LARGE, "too long after secret substitution") : 0;
}

int spec_fill_template(const char *text, spec_secret_value_fn *lookup, void *arg, struct buf *to, struct err *err) {
  const char *name, *end;
  size_t len;
  for (const char *p = text; *p;) {
    if (strncmp(p, "$" SECRET_REF, sizeof SECRET_REF) == 0) {
      buf_add_str(to, SECRET_REF);
      p += sizeof SECRET_REF;
    } else if (strncmp(p, SECRET_REF, sizeof SECRET_REF - 1) == 0 && next_ref(p, &name, &len, &end) == p) {
      if (add_secret(name, len, lookup, arg, to, err) < 0)
        return -1;
      p = end;
    } else {
      buf_add_byte(to, (uint8_t)*p++);
    }
  }
  return buf_failed(to) ? err_set(err, ERR_TOO_LARGE, "too long after secret substitution") : 0;
}
