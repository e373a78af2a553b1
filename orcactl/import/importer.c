#include "orcactl/import/importer.h"

#include <string.h>

void import_project_free(struct import_project *project) {
  json_t *const parts[] = {project->services, project->jobs, project->notes, project->secrets, project->files, project->volumes, project->policy};
  for (size_t i = 0; i < sizeof parts / sizeof *parts; i++)
    json_decref(parts[i]);
  *project = (struct import_project){0};
}

void importer_start(struct importer *im, const struct import_source *source, const struct import_options *options, struct import_project *out,
                    struct err *err) {
  *im = (struct importer){.source = source, .options = options, .out = out, .there = "", .folder = ".", .err = err, .dotenv = json_object()};
  *out = (struct import_project){.services = json_array(),
                                 .jobs = json_array(),
                                 .notes = json_array(),
                                 .secrets = json_object(),
                                 .files = json_array(),
                                 .volumes = json_array(),
                                 .policy = json_object()};
}

int importer_end(struct importer *im, int rc) {
  if (im->tree.failed)
    rc = err_set(im->err, ERR_MEMORY, "no memory, or the files are too large");
  if (rc < 0)
    import_project_free(im->out);
  json_decref(im->dotenv);
  tree_free(&im->tree);
  return rc;
}

const char *import_name(struct tree *tree, const char *name) {
  char out[64];
  size_t len = 0;
  for (const char *p = name; *p && len < sizeof out - 1; p++) {
    char c = *p >= 'A' && *p <= 'Z' ? (char)(*p - 'A' + 'a') : *p;
    bool plain = (c >= 'a' && c <= 'z') || (c >= '0' && c <= '9');
    if (plain || (len && out[len - 1] != '-'))
      out[len++] = plain ? c : '-';
  }
  while (len && out[len - 1] == '-')
    len--;
  return len ? tree_copy(tree, out, len) : "service";
}

void importer_name(struct importer *im, const char *there) {
  const char *name = import_name(&im->tree, im->options->project ? im->options->project : there);
  char plain[64]; /* Compose takes small letters, digits, - and _, and drops the rest */
  size_t len = 0;
  for (const char *p = there; *p && len < sizeof plain; p++) {
    char c = *p >= 'A' && *p <= 'Z' ? (char)(*p - 'A' + 'a') : *p;
    if ((c >= 'a' && c <= 'z') || (c >= '0' && c <= '9') || (len && (c == '-' || c == '_')))
      plain[len++] = c;
  }
  im->there = tree_copy(&im->tree, plain, len);
  strncpy(im->out->name, name, sizeof im->out->name - 1);
}

void import_note(struct importer *im, const struct tree_node *at, const char *service, const char *key, const char *meaning, const char *advice) {
  json_t *one = json_pack("{s:s, s:i, s:s, s:s, s:s, s:s}", "file", at && at->file ? at->file->name : "", "line", at ? (int)at->line : 0, "service",
                          service, "key", key, "meaning", meaning, "advice", advice);
  if (!one || json_array_append_new(im->out->notes, one) < 0)
    im->tree.failed = true;
}

void note(const struct mapping *m, const struct tree_node *at, const char *key, const char *meaning, const char *advice) {
  import_note(m->im, at, m->there, key, meaning, advice);
}
