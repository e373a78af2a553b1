/* ${env.X}, ${secrets.X} and $${ in strings. */
#include "common/spec/keys/spec_keys.h"
#include "common/spec/spec_set.h"

#include <stdlib.h>
#include <string.h>

#include "common/bus/pb.h"

#define VALUE_MAX (256u << 10)

int spec_unescape(const char *value, struct buf *to, struct err *err) {
  for (const char *p = value; *p; p++) {
    if (p[0] == '$' && p[1] == '$' && p[2] == '{') {
      buf_add_str(to, "${");
      p += 2;
    } else if (p[0] == '$' && p[1] == '{') {
      return err_set(err, ERR_UNPROCESSABLE, "unresolved ${ reference");
    } else {
      buf_add_byte(to, (uint8_t)*p);
    }
  }
  return buf_failed(to) ? err_set(err, ERR_MEMORY, "out of memory") : 0;
}

void spec_unescape_text(char *text) {
  char *to = text;
  for (const char *from = text; *from; *to++ = *from++)
    if (strncmp(from, "$${", 3) == 0)
      from++;
  *to = 0;
}

static void unescape_keys(const struct spec_table *table, ProtobufCMessage *msg);

static void unescape_key(const struct spec_key *key, const ProtobufCFieldDescriptor *fd, ProtobufCMessage *msg) {
  void *at = spec_field(msg, fd);
  bool list = fd->label == PROTOBUF_C_LABEL_REPEATED;
  size_t count = list ? *(const size_t *)((const char *)msg + fd->quantifier_offset) : 1;
  if (fd->type == PROTOBUF_C_TYPE_STRING) {
    char **texts = list ? *(char ***)at : (char **)at;
    for (size_t i = 0; i < count; i++)
      spec_unescape_text(texts[i]);
  } else if (fd->type == PROTOBUF_C_TYPE_MESSAGE) {
    ProtobufCMessage **messages = list ? *(ProtobufCMessage ***)at : (ProtobufCMessage **)at;
    for (size_t i = 0; i < count; i++) {
      if (key->kind == SPEC_MAP)
        spec_unescape_text(((Model__Pair *)messages[i])->value);
      else if (key->table)
        unescape_keys(key->table, messages[i]);
    }
  }
}

static void unescape_keys(const struct spec_table *table, ProtobufCMessage *msg) {
  for (size_t i = 0; i < table->count; i++) {
    const struct spec_key *key = &table->keys[i];
    ProtobufCMessage *owner = key->within ? *spec_within(msg, key->within) : msg;
    if (!spec_key_field(key) || !owner || key->flags & (SPEC_SHORT | SPEC_NO_REFS | SPEC_SECRETS))
      continue;
    const ProtobufCFieldDescriptor *fd = spec_key_descriptor(owner->descriptor, key);
    if (spec_field_present(owner, fd))
      unescape_key(key, fd, owner);
  }
}

Model__ServiceSpec *spec_unescaped_copy(const Model__ServiceSpec *spec) {
  Model__ServiceSpec *copy = (Model__ServiceSpec *)pb_clone(&spec->base);
  unescape_keys(&spec_service_table, &copy->base);
  return copy;
}

void spec_unescape_probe(Model__Probe *probe) {
  unescape_keys(spec_find_key(&spec_service_table, "readiness")->table, &probe->base);
}

void spec_unescape_rules(Model__ProxyRules *rules) {
  unescape_keys(&spec_proxy_table, &rules->base);
}

struct resolver {
  struct toml_doc *doc;
  struct spec_reader *reader;
  const char *(*lookup)(const char *name);
};

/* What a variable holds is text, not references: its ${ becomes $${, also where it only arises with what follows. */
static void add_literal(struct buf *to, const char *text, char next) {
  for (const char *p = text; *p; p++) {
    char after = p[1] ? p[1] : next;
    if (*p == '$' && after == '{')
      buf_add_byte(to, '$');
    buf_add_byte(to, (uint8_t)*p);
  }
}

static void resolve_string(struct resolver *s, struct toml_value *v) {
  struct buf out = BUF_INIT(VALUE_MAX);
  bool ok = true;
  for (const char *p = v->string.data; *p;) {
    bool escaped = p > v->string.data && p[-1] == '$';
    const char *end = !escaped && strncmp(p, "${env.", 6) == 0 ? strchr(p, '}') : NULL;
    char name[256];
    if (!end || (size_t)(end - p) - 6 >= sizeof name) {
      buf_add_byte(&out, (uint8_t)*p++);
      continue;
    }
    memcpy(name, p + 6, (size_t)(end - p) - 6);
    name[end - p - 6] = 0;
    const char *found = s->lookup(name);
    if (found) {
      add_literal(&out, found, end[1]);
    } else {
      spec_fault(s->reader, v, "environment variable %s is not set", name);
      ok = false;
    }
    p = end + 1;
  }
  if (buf_failed(&out)) {
    spec_fault(s->reader, v, "exceeds %u bytes after variable substitution", VALUE_MAX);
  } else if (ok) {
    v->string = toml_new_string(s->doc, buf_str(&out), out.len)->string;
  }
  buf_free(&out);
}

static void resolve(struct resolver *s, struct toml_value *v) {
  size_t mark = s->reader->path.len;
  if (v->type == TOML_STRING) {
    resolve_string(s, v);
  } else if (v->type == TOML_ARRAY) {
    for (size_t i = 0; i < v->array.count; i++) {
      spec_path_push(s->reader, "[%zu]", i);
      resolve(s, v->array.items[i]);
      spec_path_pop(s->reader, mark);
    }
  } else if (v->type == TOML_TABLE) {
    for (size_t i = 0; i < v->table.count; i++) {
      spec_path_push(s->reader, "%s%s", mark ? "." : "", v->table.entries[i].key);
      resolve(s, v->table.entries[i].value);
      spec_path_pop(s->reader, mark);
    }
  }
}

/* A message through its tree: references filled in, then read again, so that what they stand for is checked like what is written. */
static ProtobufCMessage *resolved(struct spec_reader *r, const struct spec_table *table, const ProtobufCMessage *msg,
                                  const char *(*lookup)(const char *)) {
  struct resolver s = {.doc = toml_doc_new(), .reader = r, .lookup = lookup};
  struct toml_value *tree = spec_write_table(s.doc, table, msg);
  ProtobufCMessage *copy = pb_new(table->desc);
  size_t before = r->faults->count;
  resolve(&s, tree);
  if (r->faults->count == before)
    spec_read_table(r, table, tree, copy);
  toml_free(s.doc);
  return copy;
}

int spec_resolve_env(struct spec_set *set, const char *(*lookup)(const char *name), struct spec_faults *faults) {
  size_t first = faults->count;
  for (size_t i = 0; i <= set->service_count; i++) {
    bool cluster = i == set->service_count;
    if (cluster && !set->cluster)
      break;
    struct spec_reader r = {.faults = faults,
                            .file = cluster                                  ? "cluster.toml"
                                    : set->place_count == set->service_count ? set->places[i].file
                                                                             : "",
                            .path = BUF_INIT(1024)};
    if (!cluster)
      spec_path_push(&r, "%s/%s", set->services[i]->project, set->services[i]->name);
    size_t before = faults->count;
    ProtobufCMessage **at = cluster ? (ProtobufCMessage **)&set->cluster : (ProtobufCMessage **)&set->services[i];
    ProtobufCMessage *copy = resolved(&r, cluster ? &spec_cluster_file : spec_table_of(set->services[i]), *at, lookup);
    if (faults->count == before) {
      if (cluster)
        spec_hash_tokens(&r, (Model__ClusterSpec *)copy);
      ProtobufCMessage *old = *at;
      *at = copy;
      copy = old;
    }
    pb_free(copy);
    buf_free(&r.path);
  }
  return faults->count == first ? 0 : -1;
}
