/* Which images, containers and volumes are removed: single cases, and random histories of deploys on one node. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include "common/bus/pb.h"
#include "orca-agent/gc/disk_usage.h"
#include "tests/lib/folder.h"

#define HOUR INT64_C(3600000)
#define NOW (INT64_C(1000000) * HOUR)

static void a_filling_disk_makes_the_rules_stricter(void **state) {
  (void)state;
  Model__GcPolicy policy = MODEL__GC_POLICY__INIT;
  struct gc_rules rules = gc_rules_for(NULL, 50);
  assert_int_equal(rules.keep_images, 3);
  assert_int_equal(rules.grace_ms, 3 * HOUR);
  assert_false(rules.volumes);
  PB_SET(&policy, keep_images, 7);
  PB_SET(&policy, grace_ms, 1000);
  PB_SET(&policy, volumes, true);
  rules = gc_rules_for(&policy, GC_DISK_FILLING);
  assert_int_equal(rules.keep_images, 1);
  assert_true(rules.volumes);
  rules = gc_rules_for(&policy, GC_DISK_FULL);
  assert_int_equal(rules.keep_images, 0);
  assert_int_equal(rules.grace_ms, 1000); /* shorter than the one of a full disk */
  assert_int_equal(gc_rules_for(NULL, GC_DISK_FULL).grace_ms, GC_GRACE_FULL_MS);
}

/* ---- random histories ---- */

#define REPOSITORIES 4
#define IMAGES 60

struct image {
  char id[16];
  int repository;
  int64_t used_ms, created_ms;
  bool exists, ours, running, wanted, previous;
};

static unsigned random_below(unsigned *seed, unsigned below) {
  *seed = *seed * 1103515245u + 12345u;
  return (*seed >> 16) % below;
}

static struct gc_item item_of(const struct image *image) {
  struct gc_item item = {.kind = GC_IMAGE,
                         .id = image->id,
                         .created_ms = image->created_ms,
                         .used_ms = image->used_ms,
                         .ours = image->ours,
                         .in_use = image->running,
                         .needed = image->wanted || image->previous};
  snprintf(item.repository, sizeof item.repository, "r%d", image->repository);
  return item;
}

/* The newest others of the repository, by use, that nobody uses or needs. */
static unsigned newer_unused(const struct image *images, const struct image *of) {
  unsigned count = 0;
  for (size_t i = 0; i < IMAGES; i++)
    count += images[i].exists && images[i].ours && images[i].repository == of->repository && !images[i].running && !images[i].wanted &&
             !images[i].previous && (images[i].used_ms > of->used_ms || (images[i].used_ms == of->used_ms && images[i].created_ms > of->created_ms));
  return count;
}

static unsigned clean(struct image *images, const struct gc_rules *rules, int64_t now) {
  struct gc_item items[IMAGES];
  struct image before[IMAGES];
  size_t count = 0;
  unsigned removed = 0;
  memcpy(before, images, sizeof before);
  for (size_t i = 0; i < IMAGES; i++)
    if (images[i].exists)
      items[count++] = item_of(&images[i]);
  gc_choose(items, count, rules, now);
  for (size_t i = 0; i < count; i++) {
    struct image *image = NULL;
    for (size_t k = 0; k < IMAGES; k++)
      if (images[k].exists && strcmp(images[k].id, items[i].id) == 0)
        image = &images[k];
    assert_non_null(image);
    bool may_go = image->ours && !image->running && !image->wanted && !image->previous && now - image->used_ms >= rules->grace_ms;
    if (items[i].remove) {
      assert_true(may_go);
      assert_true(newer_unused(before, image) >= rules->keep_images);
    } else if (may_go) { /* nothing stays without a reason */
      assert_true(newer_unused(before, image) < rules->keep_images);
    }
  }
  for (size_t i = 0; i < count; i++)
    for (size_t k = 0; items[i].remove && k < IMAGES; k++)
      if (images[k].exists && strcmp(images[k].id, items[i].id) == 0) {
        images[k].exists = false;
        removed++;
      }
  return removed;
}

static void an_image_in_use_is_never_removed(void **state) {
  (void)state;
  unsigned removed = 0;
  for (unsigned run = 1; run <= 300; run++) {
    struct image images[IMAGES];
    unsigned seed = run, next = 0;
    int64_t now = NOW;
    memset(images, 0, sizeof images);
    for (unsigned step = 0; step < 200; step++) {
      int repository = (int)random_below(&seed, REPOSITORIES);
      now += 1 + random_below(&seed, 2 * (unsigned)HOUR);
      struct image *free_place = NULL;
      for (size_t i = 0; i < IMAGES; i++) {
        if (images[i].running)
          images[i].used_ms = now;
        if (!images[i].exists)
          free_place = &images[i];
      }
      switch (random_below(&seed, 5)) {
      case 0:
      case 1: /* a deploy: the image before is kept for a rollback, and its containers end later */
        if (!free_place)
          break;
        for (size_t i = 0; i < IMAGES; i++)
          if (images[i].repository == repository && images[i].ours) {
            images[i].previous = images[i].wanted;
            images[i].wanted = false;
          }
        *free_place = (struct image){
            .repository = repository, .used_ms = now, .created_ms = now, .exists = true, .ours = true, .running = true, .wanted = true};
        snprintf(free_place->id, sizeof free_place->id, "i%u", next++);
        break;
      case 2: /* containers of old revisions end */
        for (size_t i = 0; i < IMAGES; i++)
          if (images[i].repository == repository && !images[i].wanted)
            images[i].running = false;
        break;
      case 3: /* another program pulls an image of the same repository */
        if (!free_place)
          break;
        *free_place = (struct image){.repository = repository, .used_ms = now, .exists = true, .running = random_below(&seed, 2)};
        snprintf(free_place->id, sizeof free_place->id, "i%u", next++);
        break;
      default: {
        const struct gc_rules rules = {.keep_images = random_below(&seed, 4), .grace_ms = random_below(&seed, 5) * HOUR};
        removed += clean(images, &rules, now);
      }
      }
    }
  }
  assert_true(removed > 1000);
}

/* ---- Docker's answer ---- */

static const char usage[] =
    "{\"Images\":["
    "{\"Id\":\"sha256:aa\",\"RepoTags\":[\"shop/api:2\",\"shop/api:latest\"],\"Size\":100,\"SharedSize\":40,\"Containers\":0},"
    "{\"Id\":\"sha256:bb\",\"RepoTags\":[\"shop/api:1\"],\"Size\":100,\"SharedSize\":0,\"Containers\":1},"
    "{\"Id\":\"sha256:cc\",\"RepoTags\":[\"<none>:<none>\"],\"RepoDigests\":[\"<none>@<none>\"],\"Size\":7,\"SharedSize\":0,\"Containers\":0},"
    "{\"Id\":\"sha256:dd\",\"RepoTags\":[\"shop/api:3\",\"mine:1\"],\"Size\":1,\"SharedSize\":0,\"Containers\":0}],"
    "\"Volumes\":[{\"Name\":\"v1\",\"Labels\":{\"orca.cluster\":\"c\",\"orca.node\":\"n1\",\"orca.project\":\"shop\",\"orca.volume\":\"data\"},"
    "\"UsageData\":{\"Size\":5,\"RefCount\":0}},{\"Name\":\"theirs\",\"Labels\":null,\"UsageData\":{\"Size\":5,\"RefCount\":0}}],"
    "\"Containers\":[{\"Id\":\"x\",\"Names\":[\"/orca-c-n1-backup\"],\"State\":\"exited\",\"Labels\":{\"orca.cluster\":\"c\"}},"
    "{\"Id\":\"y\",\"Names\":[\"/other\"],\"State\":\"exited\",\"Labels\":{}}],"
    "\"BuildCache\":[{\"ID\":\"1\",\"InUse\":false,\"Shared\":false,\"Size\":9,\"LastUsedAt\":\"2026-01-01T00:00:00Z\"}]}";

static void what_docker_stores_is_told_apart(void **state) {
  char dir[FOLDER_MAX];
  struct agent_core *core = calloc(1, sizeof *core);
  struct gc_record record;
  struct disk_usage u;
  struct err err;
  (void)state;
  folder_make(dir);
  assert_non_null(core);
  strcpy(core->cluster_id, "c");
  strcpy(core->cluster8, "c");
  strcpy(core->node, "n1");
  gc_record_open(&record, dir);
  gc_record_use(&record, "sha256:aa", "shop/api", NOW - 5 * HOUR);
  gc_record_use(&record, "sha256:bb", "shop/api", NOW - 5 * HOUR);
  gc_record_use(&record, "sha256:cc", "shop/api", NOW - 5 * HOUR);
  gc_record_use(&record, "sha256:dd", "shop/api", NOW - 5 * HOUR);
  gc_record_use(&record, "sha256:gone", "shop/api", NOW - 5 * HOUR);
  json_t *json = json_loads(usage, 0, NULL);
  assert_int_equal(disk_usage_read(&u, json, core, &record, NOW, &err), 0);
  json_decref(json);
  gc_record_forget_missing(&record);
  assert_null(gc_record_find(&record, "sha256:gone"));
  assert_int_equal(u.images, 4);
  assert_int_equal(u.items[0].bytes, 60);
  assert_true(u.items[1].in_use);
  assert_int_equal(gc_record_find(&record, "sha256:bb")->used_ms, NOW);
  assert_string_equal(u.items[2].repository, "shop/api"); /* its name has passed to a newer image */
  assert_true(u.items[3].in_use);                         /* somebody has given it a name of another repository */
  assert_true(u.items[4].ours);
  assert_false(u.items[5].ours);
  assert_true(u.items[6].ours);
  assert_false(u.items[7].ours);
  assert_int_equal(disk_usage_cache(&u, NOW), 9);
  const struct gc_rules rules = {.keep_images = 0, .grace_ms = 0, .volumes = true};
  gc_choose(u.items, 8, &rules, NOW);
  char removed[200] = "";
  for (size_t i = 0; i < 8; i++)
    if (u.items[i].remove)
      snprintf(removed + strlen(removed), sizeof removed - strlen(removed), "%.20s ", u.items[i].id);
  assert_string_equal(removed, "sha256:aa sha256:cc x v1 ");
  disk_usage_free(&u);
  /* The record outlives the agent. */
  assert_int_equal(gc_record_save(&record, &err), 0);
  gc_record_free(&record);
  gc_record_open(&record, dir);
  assert_int_equal(gc_record_find(&record, "sha256:aa")->used_ms, NOW - 5 * HOUR);
  assert_string_equal(gc_record_find(&record, "sha256:cc")->repository, "shop/api");
  gc_record_free(&record);
  free(core);
  folder_remove(dir);
}

static void built_images_go_even_if_they_never_ran_here(void **state) {
  static struct agent_core core;
  struct gc_record record = {.count = 0};
  struct disk_usage u;
  struct err err;
  (void)state;
  json_t *json = json_pack("{s:[{s:s, s:[s, s]}, {s:s, s:[s, s]}, {s:s}]}", "Images", "Id", "sha256:aa", "RepoTags", "orca.internal/shop/api:1",
                           "orca.internal/shop/worker:1", "Id", "sha256:bb", "RepoTags", "orca.internal/shop/api:2", "mine:1", "Id", "sha256:cc");
  const struct gc_rules rules = {.grace_ms = HOUR};
  for (int64_t now = NOW; now <= NOW + HOUR; now += HOUR) {
    assert_int_equal(disk_usage_read(&u, json, &core, &record, now, &err), 0);
    gc_choose(u.items, 3, &rules, now);
    for (size_t i = 0; i < 3; i++)
      assert_int_equal(u.items[i].remove, now > NOW && strcmp(u.items[i].id, "sha256:aa") == 0);
    disk_usage_free(&u);
  }
  json_decref(json);
  gc_record_free(&record);
}

static void the_prune_guard_is_no_user_of_a_volume(void **state) {
  static struct agent_core core;
  struct gc_record record = {.count = 0};
  struct disk_usage u;
  struct err err;
  (void)state;

  for (int users = 0; users < 2; users++) {
    json_t *volume = json_pack("{s:s, s:{s:i}}", "Name", "data", "UsageData", "RefCount", users + 1);
    json_t *guard = json_pack("{s:[s], s:[{s:s}]}", "Names", "/orca-keep-c-n1.0", "Mounts", "Name", "data");
    json_t *json = json_pack("{s:[], s:[o], s:[o]}", "Images", "Volumes", volume, "Containers", guard);

    assert_int_equal(disk_usage_read(&u, json, &core, &record, NOW, &err), 0);
    assert_int_equal(u.items[0].in_use, users > 0);
    disk_usage_free(&u);
    json_decref(json);
  }
  gc_record_free(&record);
}

int main(void) {
  const struct CMUnitTest tests[] = {cmocka_unit_test(a_filling_disk_makes_the_rules_stricter), cmocka_unit_test(an_image_in_use_is_never_removed),
                                     cmocka_unit_test(what_docker_stores_is_told_apart), cmocka_unit_test(the_prune_guard_is_no_user_of_a_volume),
                                     cmocka_unit_test(built_images_go_even_if_they_never_ran_here)};
  return cmocka_run_group_tests(tests, NULL, NULL);
}
