/* A simulated Docker Engine for each machine: slow, sometimes wrong, restarted with the machine. It knows containers as the agent's core does.
 *
 * An image's number says how its containers behave: engine_image_number(serial, behaviour). Ownership: engine_free() frees everything. Threads: one.
 */
#ifndef ORCA_TESTS_SIM_HOUSE_ENGINE_H
#define ORCA_TESTS_SIM_HOUSE_ENGINE_H

#include "common/loop.h"
#include "orca-agent/core/core.h"

enum behaviour {
  BEHAVES,
  BEHAVES_SLOWLY, /* becomes ready after some seconds */
  NEVER_READY,
  CRASHES, /* a while after each start */
  CANNOT_START,
  BEHAVIOURS
};
static inline unsigned engine_image_number(unsigned serial, enum behaviour behaviour) {
  return serial * BEHAVIOURS + behaviour;
}

#define ENGINE_TASK_SERIAL 200000u /* from here on, the programs of images end by themselves: with 0, unless they crash */

unsigned engine_number_of(const char *image); /* "NAME:NUMBER", "NAME@sha256:…" or "sha256:…" */

#define ENGINE_VOLUMES_MAX 64
#define CONTENT_EMPTY UINT64_C(0)
#define CONTENT_PARTIAL UINT64_MAX
struct engine_volume {
  char name[AGENT_NAME_MAX], volume[VOLUME_ID_MAX]; /* Docker's; PROJECT/NAME */
  bool labelled;                                    /* false: Docker has made it by itself, for a container */
  uint64_t content;                                 /* storage.h */
  int64_t mounted_at;                               /* last, by the container of a move or a backup */
  bool is_new, left_behind;                         /* it has never counted; it was replaced on request, elsewhere. For storage.c */
};

/* The one volume that a container of the simulation may have. */
struct engine_mount {
  char name[AGENT_NAME_MAX], volume[VOLUME_ID_MAX]; /* "": it has none */
  bool may_create, loading;
  bool must_exist; /* a CREATE fails without it */
};

struct engine_container {
  char volume[AGENT_NAME_MAX];
  bool loading;           /* Instance.loading */
  bool left_behind;       /* it runs on such a copy, and its node does not know. For storage.c */
  uint64_t start_version; /* of the desired state that its agent had when it requested the last start. For storage.c */
  struct agent_container c;
  enum behaviour behaviour;
  unsigned serial; /* of its image */
  int64_t ready_at;
  bool answered;      /* a probe, since it started */
  int64_t ends_since; /* since when its agent knows that it is to end; 0: it is not. For checks.c */
  struct loop_timer crash;
  struct engine *engine;
};

struct engine {
  unsigned machine;
  bool up, faults;
  struct engine_container **containers;
  size_t count, size;
  struct agent_found_network networks[32];
  size_t network_count;
  unsigned images[512]; /* numbers of those that it has */
  size_t image_count;
  struct engine_volume *volumes;
  size_t volume_count;
  /* The connected agent; NULL: none. */
  struct loop *loop;
  void (*event)(void *agent, const struct agent_event *event);
  void *agent;
  uint64_t session;
  int64_t last_event;
  int64_t hangs_until;    /* the end of the last start or kill that takes more than a second, or fails */
  struct notice *notices; /* events on their way to it */
  struct engine_call *calls;
};

void engine_begin(void (*started)(const struct engine *engine, struct engine_container *container)); /* called after each start */
struct engine *engine_new(unsigned machine);
void engine_free(struct engine *engine);

void engine_connect(struct engine *engine, struct loop *loop, void (*event)(void *agent, const struct agent_event *event), void *agent);
void engine_disconnect(struct engine *engine); /* what was asked is done all the same */
/* made: of a CREATE. image: what it is made of, "sha256:…" or "NAME:NUMBER". mount: of a PREPARE or CREATE. */
void engine_do(struct engine *engine, const struct agent_action *action, const struct agent_container *made, const char *image,
               const struct engine_mount *mount);

void engine_stop(struct engine *engine, bool with_containers); /* the Engine, or the machine */
void engine_start(struct engine *engine);
void engine_kill(struct engine_container *container, int32_t code); /* it ends by itself */

struct engine_container *engine_find(const struct engine *engine, const char *name_or_id); /* NULL: there is none */
/* Whether a probe of it succeeds. */
bool engine_answers(struct engine *engine, const char *container_id);

/* engine_volumes.c. Results are valid until a volume is removed. */
struct engine_volume *engine_find_volume(const struct engine *engine, const char *name);
struct engine_volume *engine_create_volume(struct engine *engine, const char *name, const char *volume, bool labelled); /* unless it exists */
bool engine_uses_volume(const struct engine *engine, const char *name);
bool engine_remove_volume(struct engine *engine, const char *name); /* false: a container has it */
void engine_prune_volumes(struct engine *engine);

#endif
