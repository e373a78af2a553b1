#include "common/spec/rules/spec_files.h"

#include <fnmatch.h>
#include <stdlib.h>
#include <string.h>

#include "common/alloc.h"
#include "common/bus/pb.h"
#include "common/cleanup.h"
#include "common/crypto/crypto.h"
#include "common/file_source.h"
#include "common/spec/rules/spec_wasm.h"
#include "common/spec/seed/seed_manifest.h"
#include "common/spec/volume_record.h"

#define SUBPATH_MAX 1024

bool spec_file_list(const Model__ServiceSpec *spec, size_t n, struct spec_file_list *ret) {
  if (!spec)
    return false;
  if (n < spec->n_volumes) {
    *ret = (struct spec_file_list){spec->volumes[n]->seed_files, spec->volumes[n]->n_seed_files, false};
    return true;
  }
  const Model__Mount *mount = spec_mount(spec, n - spec->n_volumes);
  if (mount)
    *ret = (struct spec_file_list){mount->files, mount->n_files, mount == spec_wasm_mount(spec)};
  return mount != NULL;
}

bool spec_file_is_part(const struct spec_file_list *list, size_t n) {
  return list->is_module || list->files[n]->has_part || (n + 1 < list->count && list->files[n + 1]->has_part);
}

static bool has_file(const Model__ServiceSpec *spec, const char *sha256, bool as_part) {
  struct spec_file_list list;
  for (size_t n = 0; spec_file_list(spec, n, &list); n++)
    for (size_t i = 0; i < list.count; i++)
      if (list.files[i]->sha256 && strcmp(list.files[i]->sha256, sha256) == 0 && (!as_part || spec_file_is_part(&list, i)))
        return true;
  return false;
}

bool spec_mounts_file(const Model__ServiceSpec *spec, const char *sha256) {
  return has_file(spec, sha256, false);
}

bool spec_has_part(const Model__ServiceSpec *spec, const char *sha256) {
  return has_file(spec, sha256, true);
}

json_t *spec_set_parts(const struct spec_set *set) {
  struct spec_file_list list;
  json_t *parts = allocated(json_object());
  for (size_t s = 0; s < set->service_count; s++)
    for (size_t n = 0; spec_file_list(set->services[s], n, &list); n++)
      for (size_t i = 0; i < list.count; i++)
        if (spec_file_is_part(&list, i))
          json_object_set_new(parts, PB_STR(list.files[i]->sha256), json_true());
  return parts;
}

bool spec_file_is_sensitive(const char *path) {
  static const char *const patterns[] = {"*.env",   ".env.*", "*.key",  "*key.pem", "*.p12",      "*.pfx",
                                         ".pgpass", ".netrc", "id_rsa", "id_ecdsa", "id_ed25519", "acme.json"};
  static const char *const exempt[] = {"*.example", "*.sample", "*.dist", "*.template", "*pubkey.pem"};
  const char *slash = strrchr(path, '/');

  for (size_t i = 0; i < sizeof exempt / sizeof *exempt; i++)
    if (fnmatch(exempt[i], slash ? slash + 1 : path, FNM_CASEFOLD) == 0)
      return false;

  for (size_t i = 0; i < sizeof patterns / sizeof *patterns; i++)
    if (fnmatch(patterns[i], slash ? slash + 1 : path, FNM_CASEFOLD) == 0)
      return true;
  return false;
}

/* ---- seeds ---- */

const char *spec_seed_remedy(const char *reason) {
  if (strstr(reason, SPEC_SEED_MISSING))
    return "Run `orcactl deploy` from a checkout that has them";
  return "Run `orcactl deploy` where the directory is; --use-local PATH or --use-volume PATH resolves a conflict";
}

bool spec_seed_is_absent(const Model__Volume *volume) {
  return volume->n_seed_files == 1 && !volume->seed_files[0]->has_mode;
}

bool spec_seeds_differ(const Model__Volume *a, const Model__Volume *b) {
  if (!a->seed || !b->seed)
    return false;
  char *x = path_join(".", a->seed), *y = path_join(".", b->seed);
  bool differ = strcmp(x, y) != 0;
  free(x);
  free(y);
  return differ;
}

static bool can_have_seed(const Model__Volume *v) {
  return !v->copy_from && spec_volume_storage(v) == MODEL__VOLUME_STORAGE__STORAGE_DOCKER;
}

/* Returns false when the two can't have the same seed. */
static bool share_seed(Model__Volume *a, Model__Volume *b) {
  Model__Volume *from = a->seed ? a : b, *to = a->seed ? b : a;
  if (!from->seed || to->seed)
    return !spec_seeds_differ(a, b);
  if (!can_have_seed(to))
    return false;
  to->seed = xstrdup(from->seed);
  free(to->seed_version);
  to->seed_version = xstrdup(from->seed_version);
  for (size_t i = 0; i < from->n_seed_files; i++)
    spec_repeated_add(&to->base, "seed_files", pb_clone(&from->seed_files[i]->base));
  return true;
}

/* Returns the volume of `a` whose seed differs in `b`; NULL: none. */
static const Model__Volume *share_seeds(const Model__ServiceSpec *a, const Model__ServiceSpec *b) {
  for (size_t i = 0; i < a->n_volumes; i++)
    for (size_t k = 0; k < b->n_volumes; k++)
      if (strcmp(PB_STR(a->volumes[i]->source), PB_STR(b->volumes[k]->source)) == 0 && !share_seed(a->volumes[i], b->volumes[k]))
        return a->volumes[i];
  return NULL;
}

void spec_share_seeds(struct spec_reader *r, const struct toml_value *table, struct spec_set *set) {
  const Model__ServiceSpec *spec = set->services[set->service_count - 1];
  for (size_t i = set->service_count; spec->n_volumes && i-- > 0;) {
    const Model__ServiceSpec *other = set->services[i];
    const Model__Volume *volume = other->n_volumes && strcmp(other->project, spec->project) == 0 ? share_seeds(spec, other) : NULL;
    if (volume) {
      spec_fault(r, toml_get(table, "volumes") ? toml_get(table, "volumes") : table, SPEC_SEEDS_DIFFER, PB_STR(volume->source), other->name);
      return;
    }
  }
}

bool spec_seed_is_streamed(const Model__Volume *volume) {
  return volume->seed && !volume->n_seed_files;
}

char *spec_seed_version(const Model__Volume *volume) {
  if (volume->seed_version && (!volume->n_seed_files || spec_seed_is_absent(volume)))
    return xstrdup(volume->seed_version);
  if (!volume->n_seed_files)
    return xstrdup(SPEC_SEED_INITIAL);

  Model__SeedState files = MODEL__SEED_STATE__INIT;
  files.files = volume->seed_files;
  files.n_files = volume->n_seed_files;
  AUTO_BUF struct buf packed = BUF_INIT(SIZE_MAX / 2);
  if (pb_pack(&files.base, &packed) < 0)
    out_of_memory();

  uint8_t digest[32];
  char hex[65];
  crypto_sha256(buf_str(&packed), packed.len, digest);
  crypto_hex(digest, sizeof digest, hex);
  return xstrdup(seed_versions_share_files(hex, PB_STR(volume->seed_version)) ? volume->seed_version : hex);
}

const char *spec_check_seed_version(const char *text) {
  return strcmp(text, SPEC_SEED_INITIAL) == 0 ? NULL : spec_check_sha256(text);
}

const char *spec_needs_seeds(const Model__ServiceSpec *spec) {
  struct spec_file_list list;
  for (size_t i = 0; i < spec->n_volumes; i++)
    if (spec->volumes[i]->seed || spec->volumes[i]->subpath || spec->volumes[i]->nocopy)
      return "volumes";
  for (size_t c = 0; c < spec->n_containers; c++)
    for (size_t i = 0; i < spec->containers[c]->n_volumes; i++)
      if (spec->containers[c]->volumes[i]->subpath)
        return "containers";
  for (size_t n = 0; spec_file_list(spec, n, &list); n++)
    for (size_t i = 0; i < list.count; i++)
      if (!list.files[i]->sha256 || list.files[i]->has_part)
        return "mounts";
  return NULL;
}

/* ---- checks ---- */

const char *spec_check_seed(const char *text) {
  if (*text == '/')
    return "must be a subdirectory of the infra directory, like services/shop/config: use `mounts` for a host path";
  return spec_check_mount_source(text);
}

const char *spec_check_subpath(const char *text) {
  if (!*text || strlen(text) >= SUBPATH_MAX)
    return "must be a subdirectory of the volume, like \"public\", and shorter than 1024 bytes";
  return spec_check_below(text);
}

void spec_finish_file(struct spec_reader *r, const struct toml_value *table, void *target) {
  const Model__MountFile *file = target;
  int kinds = (toml_get(table, "sha256") != NULL) + (toml_get(table, "link") != NULL) + PB_GET(file, folder, false);
  if (kinds != 1)
    spec_fault(r, table, kinds ? "must have only one of `sha256`, `link` and `folder`" : "`sha256` is missing");
  else if (file->has_part && !toml_get(table, "sha256"))
    spec_fault(r, table, "`part` requires `sha256`");
  else if (file->link && !*PB_STR(file->path))
    spec_fault(r, table, "`link` requires `path`");
}

void spec_finish_mount_file(struct spec_reader *r, const struct toml_value *table, void *target) {
  spec_finish_file(r, table, target);
  if (PB_GET((const Model__MountFile *)target, mode, 0) > 0777)
    spec_fault(r, table, "`mode` must be between 0 and 511");
}

void spec_finish_volume(struct spec_reader *r, const struct toml_value *table, void *target) {
  const Model__Volume *v = target;
  const struct toml_value *seed = toml_get(table, "seed");
  if (!seed && v->n_seed_files)
    spec_fault(r, table, "`seed_files` requires `seed`");
  else if (v->seed_version && !seed)
    spec_fault(r, table, "`seed_version` is generated by orcactl for volumes with a `seed`: remove it");
  else if (seed && v->copy_from)
    spec_fault(r, seed, "`seed` cannot be combined with `copy_from`: set only one of them");
  else if (seed && spec_volume_storage(v) != MODEL__VOLUME_STORAGE__STORAGE_DOCKER)
    spec_fault(r, seed,
               "`seed` cannot be combined with `driver`, `options` or `shared`, because the storage may already contain data: use `orcactl cp`");
  else if (v->n_seed_files && (*PB_STR(v->seed_files[0]->path) || !v->seed_files[0]->folder))
    spec_fault(r, table, "`seed_files` must start with the directory itself: { folder = true, mode = 493 }");
}
