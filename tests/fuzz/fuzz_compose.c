/* A Compose file and its .env, split at the first NUL. For a deploy they are refused in words or become specs; for an import they are refused, or
 * a service.toml comes out that the checks of `orcactl plan` accept. */
#include "common/memory_source.h"
#include "common/spec/formats/mount_files.h"
#include "common/spec/import/import.h"
#include "common/crypto/crypto.h"
#include "tests/fuzz/fuzz.h"

static json_t *file_of(const uint8_t *data, size_t len) {
  char *text = malloc(CRYPTO_BASE64_LEN(len) + 1);
  crypto_base64(data ? data : (const uint8_t *)"", len, text);
  json_t *file = json_pack("{s:s}", "base64", text);
  free(text);
  return file;
}

static void deploy(const struct compose_input *input) {
  struct spec_set set = {0};
  struct spec_faults faults = {0};
  if (import_compose_into_set(input, true, &(struct mount_files){.set = &set}, NULL, &faults) == 0)
    spec_check_set(&set, NULL, 0, NULL, &faults);
  else if (!faults.count || !*faults.list[0].message)
    abort();
  spec_set_free(&set);
  spec_faults_free(&faults);
}

static void import(const struct compose_input *input) {
  struct import_project project;
  struct err err = {0};
  if (import_compose(input, &project, &err) < 0) {
    if (!*err.msg)
      abort();
    return;
  }
  struct buf text = BUF_INIT((size_t)64 << 20);
  struct spec_set set = {0};
  struct spec_faults faults = {0};
  json_t *root = json_pack("{s:O, s:O}", "service", project.services, "job", project.jobs);
  if (spec_json_to_toml(root, &text) < 0 || spec_parse_services("service.toml", buf_str(&text), text.len, project.name, &set, &faults) < 0)
    abort();
  json_decref(root);
  spec_set_free(&set);
  spec_faults_free(&faults);
  buf_free(&text);
  import_project_free(&project);
}

static void read_standalone(const struct file_source *source) {
  struct tree tree = {0};
  struct err err = {0};
  const struct tree_node *variables = dotenv_read_standalone(source, &tree, &err);
  if (!variables && !*err.msg)
    abort();

  tree_each(entry, variables) {
    if (!*entry->key || !tree_text(entry->value))
      abort();
  }
  tree_free(&tree);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
  if (!size || size > 1 << 14)
    return 0;
  struct fuzz_texts in = fuzz_split(data, size);
  struct memory_source memory;
  struct err err;
  json_t *environment = json_pack("{s:s}", "HOME", "/home/user");
  json_t *files =
      json_pack("{s:o, s:o, s:s, s:s, s:s}", "compose.yaml", file_of(in.first, in.first_len), ".env", file_of(in.second, in.second_len), "conf/a",
                "a", "Dockerfile", "", "base.yaml", "services: {base: {image: a, ports: ['80:80'], volumes: [./conf:/conf], environment: [A=$B]}}");
  if (memory_source_open(&memory, files, &err) < 0)
    abort();
  struct compose_input input = {.source = &memory.source, .folder_name = "shop", .environment = environment};
  read_standalone(&memory.source);
  deploy(&input);
  input.lenient = true;
  import(&input);
  memory_source_close(&memory);
  json_decref(files);
  json_decref(environment);
  return 0;
}
