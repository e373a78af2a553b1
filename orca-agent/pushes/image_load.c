#include "orca-agent/pushes/image_load.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/alloc.h"
#include "common/bus/pb.h"
#include "common/crypto/crypto.h"
#include "common/image_config.h"
#include "common/image_ref.h"
#include "common/json.h"
#include "common/log.h"
#include "common/tar.h"
#include "orca-agent/docker/docker_lines.h"
#include "orca-agent/docker/image_copies.h"
#include "orca-agent/pushes/layer_files.h"
#include "orca-agent/replies.h"

#define PIECE ((size_t)256 << 10)
#define LOAD_TIMEOUT (1800 * NS_PER_SEC)
#define INSPECT_TIMEOUT (30 * NS_PER_SEC)
#define HEX(digest) ((digest) + sizeof "sha256:" - 1)

struct load {
  struct agent_context *agent;
  struct bus_call *call; /* NULL once it was cancelled */
  struct docker_call *docker;
  char project[64], tag[200], error[300];
  char id[IMAGE_ID_SIZE]; /* the digest of its configuration */
  struct image_config config;
  struct docker_lines lines;
  struct buf out; /* the next bytes of the archive */
  size_t next;    /* the layer after the open one */
  int fd;         /* of that one; -1: none */
  uint64_t left, padding, size;
  bool ended; /* the archive */
};

static void load_free(struct load *l) {
  if (l->fd >= 0)
    close(l->fd);
  docker_lines_fini(&l->lines);
  buf_free(&l->out);
  free(l);
}

static void fail(struct load *l, enum err_code code, const char *why) {
  reply_error(&l->call, code, "failed to load the image: %s", why);
  docker_cancel(l->docker);
  load_free(l);
}

/* ---- the archive ---- */

static void add_zeros(struct buf *out, size_t count) {
  static const uint8_t zeros[2 * TAR_BLOCK];
  buf_add(out, zeros, count);
}

static void add_header(struct buf *out, const char *name, uint64_t size) {
  char header[TAR_BLOCK];
  tar_write_header(name, 0644, size, header);
  buf_add(out, header, sizeof header);
}

static void add_file(struct buf *out, const char *name, const void *content, size_t len) {
  add_header(out, name, len);
  buf_add(out, content, len);
  add_zeros(out, tar_padding(len));
}

static void add_manifest(struct load *l, const ProtobufCBinaryData *config) {
  char name[80];
  json_t *layers = json_array();
  image_id_of(config->data, config->len, l->id);
  snprintf(name, sizeof name, "%.64s.json", HEX(l->id));
  for (size_t n = 0; n < l->config.layer_count; n++)
    json_array_append_new(layers, json_string(HEX(l->config.layers[n])));
  json_t *manifest = json_pack("[{s:s, s:[s], s:o}]", "Config", name, "RepoTags", l->tag, "Layers", layers);
  char *text = allocated(json_dumps(manifest, JSON_COMPACT));
  add_file(&l->out, "manifest.json", text, strlen(text));
  add_file(&l->out, name, config->data, config->len);
  free(text);
  json_decref(manifest);
}

static bool is_repeated(const struct image_config *config, size_t n) {
  for (size_t before = 0; before < n; before++)
    if (strcmp(config->layers[before], config->layers[n]) == 0)
      return true;
  return false;
}

/* Docker does not read a layer that it has already, also one of another project: so each must be here, checked. */
static int check_layers(const struct load *l, struct err *err) {
  char path[PATH_MAX];
  for (size_t n = 0; n < l->config.layer_count; n++) {
    if (layer_file_path(files_dir(l->agent->files), l->project, l->config.layers[n], path, err) < 0)
      return -1;
    if (!layer_file_touch(path))
      return err_set(err, ERR_CONFLICT, "layer %s was not sent: push the image again", l->config.layers[n]);
  }
  return 0;
}

static int open_layer(struct load *l, struct err *err) {
  char path[PATH_MAX];
  struct stat file;
  while (l->next < l->config.layer_count && is_repeated(&l->config, l->next))
    l->next++;
  if ((l->ended = l->next == l->config.layer_count)) {
    add_zeros(&l->out, 2 * TAR_BLOCK);
    return 0;
  }
  const char *layer = l->config.layers[l->next++];
  if (layer_file_path(files_dir(l->agent->files), l->project, layer, path, err) < 0)
    return -1;
  if ((l->fd = open(path, O_RDONLY | O_CLOEXEC)) < 0 || fstat(l->fd, &file) < 0)
    return err_errno(err, errno, "%.300s", path);
  l->left = (uint64_t)file.st_size;
  l->size += l->left;
  l->padding = tar_padding(l->left);
  add_header(&l->out, HEX(layer), l->left);
  return 0;
}

static int read_layer(struct load *l, struct err *err) {
  ssize_t n = l->left ? buf_read(&l->out, l->fd, l->left < PIECE ? (size_t)l->left : PIECE) : 0;
  if (l->left && n <= 0)
    return err_set(err, ERR_IO, "failed to read a layer file");
  if ((l->left -= (uint64_t)n))
    return 0;
  add_zeros(&l->out, l->padding);
  close(l->fd);
  l->fd = -1;
  return 0;
}

static void on_room(void *arg) {
  struct load *l = arg;
  struct err err;
  int rc = 0;
  while (rc == 0 && !l->out.len && !l->ended)
    rc = l->fd >= 0 ? read_layer(l, &err) : open_layer(l, &err);
  if (rc < 0)
    fail(l, err.code, err.msg);
  else if (buf_failed(&l->out) || docker_upload(l->docker, l->out.data, l->out.len) < 0) /* nothing: the end */
    fail(l, ERR_MEMORY, "out of memory");
  else
    buf_reset(&l->out);
}

/* ---- Docker's answer ---- */

static void on_inspected(void *arg, const struct docker_reply *reply) {
  struct load *l = arg;
  Node__LoadedImage loaded = NODE__LOADED_IMAGE__INIT;
  if (reply->code != ERR_NONE) {
    fail(l, reply->code, reply->message);
    return;
  }
  /* The cluster knows it by the id of the classic store, under which a node with either store can pass it on. */
  const char *local = json_text(reply->json, "Id");
  struct err err;
  if (strcmp(local, l->id) != 0 && image_copies_add(files_dir(l->agent->files), l->id, local, &err) < 0) {
    fail(l, err.code, err.msg);
    return;
  }
  loaded.image = l->id;
  PB_SET(&loaded, size, l->size);
  log_info("a pushed image was loaded", "project", l->project, "image", loaded.image);
  if (l->call)
    bus_reply(l->call, NODE_REPLY(LOADED_IMAGE, .loaded_image = &loaded));
  load_free(l);
}

static bool on_line(void *arg, const char *text, size_t len) {
  struct load *l = arg;
  json_t *json = docker_parse_json(text, len);
  const char *error = json_text_or_null(json, "error"), *said = json_text(json, "stream");
  if (error || strncmp(said, "Error unpacking", 15) == 0) /* the containerd store says so in passing */
    snprintf(l->error, sizeof l->error, "%.290s", error ? error : said);
  json_decref(json);
  return true;
}

static bool on_answer(void *arg, const uint8_t *data, size_t len) {
  struct load *l = arg;
  return docker_lines_feed(&l->lines, data, len, on_line, l);
}

/* A file may have been damaged since it was checked, as by a power failure: the next push then sends it again. */
static void remove_layers(const struct load *l) {
  char path[PATH_MAX];
  for (size_t n = 0; n < l->config.layer_count; n++)
    if (layer_file_path(files_dir(l->agent->files), l->project, l->config.layers[n], path, NULL) == 0 && unlink(path) < 0 && errno != ENOENT)
      log_warn("failed to remove a pushed layer", "layer", l->config.layers[n], "error", strerror(errno));
}

static void on_loaded(void *arg, const struct docker_reply *reply) {
  struct load *l = arg;
  l->docker = NULL;
  if (l->error[0]) {
    remove_layers(l);
    fail(l, ERR_UNPROCESSABLE, l->error);
  } else if (reply->code != ERR_NONE) {
    fail(l, reply->code, reply->message);
  } else {
    docker_ask(l->agent->docker, on_inspected, l, INSPECT_TIMEOUT, NULL, "GET", "/images/%s/json", l->tag);
  }
}

/* The tag is random: with it, another project's Dockerfile could begin FROM the image. */
static int choose_tag(struct load *l, struct err *err) {
  char tag[33];
  if (crypto_random_id(tag, sizeof tag - 1, err) < 0)
    return -1;
  snprintf(l->tag, sizeof l->tag, IMAGE_REF_BUILT "%s/pushed/image:%s", l->project, tag);
  return 0;
}

void image_load(struct agent_context *agent, struct bus_call *call, const Node__LoadImage *what) {
  struct err err;
  struct load *l = xcalloc(1, sizeof *l);
  *l = (struct load){.agent = agent, .lines = DOCKER_LINES_INIT, .out = BUF_INIT(2 * IMAGE_CONFIG_MAX), .fd = -1};
  snprintf(l->project, sizeof l->project, "%.63s", PB_STR(what->project));
  reply_later(&l->call, call);
  if (image_config_parse((const char *)what->config.data, what->config.len, &l->config, &err) < 0 || check_layers(l, &err) < 0 ||
      choose_tag(l, &err) < 0) {
    fail(l, err.code, err.msg);
    return;
  }
  layer_files_keep(files_dir(agent->files), l->project, what->keep, what->n_keep);
  add_manifest(l, &what->config);
  l->docker = docker_call(agent->docker, &(struct docker_options){.method = "POST",
                                                                  .path = "/images/load?quiet=1",
                                                                  .timeout_ns = LOAD_TIMEOUT,
                                                                  .room = on_room,
                                                                  .data = on_answer,
                                                                  .done = on_loaded,
                                                                  .arg = l});
}
