#include "common/spec/templates/catalogues/catalogue_format.h"

#include "common/alloc.h"
#include "common/cleanup.h"
#include "common/yaml/yaml_read.h"

static const struct catalogue_format *const formats[] = {&dokploy_format, &coolify_format};

static const struct catalogue_format *open_catalogue(struct folder_source *folder, const char *path, struct err *err) {
  if (folder_source_open(folder, path, true, err) < 0)
    return NULL;

  for (size_t i = 0; i < sizeof formats / sizeof *formats; i++)
    if (file_source_kind(&folder->source, formats[i]->folder) == FILE_KIND_FOLDER)
      return formats[i];

  err_set(err, ERR_INVALID, "the repository has no %s directory (Dokploy) or %s directory (Coolify)", dokploy_format.folder, coolify_format.folder);
  return NULL;
}

json_t *catalogue_list_directory(const char *path, struct err *err) {
  AUTO(folder_source_close) struct folder_source folder = {.fd = -1};
  const struct catalogue_format *format = open_catalogue(&folder, path, err);
  char **entries = NULL;
  size_t count = 0;
  if (!format || folder.source.list(&folder.source, format->folder, &entries, &count, err) < 0)
    return NULL;

  json_t *templates = allocated(json_array());
  for (size_t i = 0; i < count; i++) {
    json_t *one = format->describe(&folder.source, entries[i]);
    if (one)
      json_array_append_new(templates, one);
  }
  free_strings(entries, count);
  return templates;
}

int catalogue_read_directory(const char *path, const char *name, struct template_use *use, struct err *err) {
  *use = (struct template_use){
      .domain = use->domain, .compose = BUF_INIT(YAML_FILE_MAX), .files = json_object(), .domains = json_array(), .generated = json_object()};

  AUTO(folder_source_close) struct folder_source folder = {.fd = -1};
  const struct catalogue_format *format = open_catalogue(&folder, path, err);
  return format ? format->read(&folder.source, name, use, err) : -1;
}

void template_use_free(struct template_use *use) {
  buf_free(&use->compose);
  json_decref(use->files);
  json_decref(use->domains);
  json_decref(use->generated);
}

char *template_domain(const struct template_use *use, const char *word) {
  char *domain = word ? xasprintf("%s.%s", word, use->domain) : xstrdup(use->domain);
  for (char *c = domain; *c; c++)
    *c = *c >= 'A' && *c <= 'Z' ? (char)(*c - 'A' + 'a') : *c == '_' ? '-' : *c;
  return domain;
}
