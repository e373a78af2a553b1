/* The secret_files of containers, on tmpfs: they are never written to a disk and do not survive a reboot.
 *
 *   BASE/CONTAINER/NAME    0400 and of the container's user, unless the spec says otherwise; the folder is bound read-only at /run/secrets
 * BASE is RUN_DIR/agent-secrets where RUN_DIR is on tmpfs, else /dev/shm/orca-CLUSTER8-NODE; 0700. A container's folder has mode 0700 until all files
 * are written, 0750 until their owner is known, then 0755. BASE (0700) protects it from other users; the container reaches it through the bind mount.
 * Threads: one owner. Blocking I/O on small files in memory. */
#ifndef ORCA_AGENT_SECRETS_SECRET_FILES_H
#define ORCA_AGENT_SECRETS_SECRET_FILES_H

#include <limits.h>
#include <stdbool.h>
#include <sys/types.h>

#include "common/buf.h"
#include "common/err.h"
#include "proto/node.pb-c.h"

struct secret_files {
  char base[PATH_MAX];
  int fd;         /* descriptor of base; -1: it does not exist. It is created with the first container and removed with the last one */
  struct err why; /* why base cannot be used, when base is "" */
};

/* Reuses an existing folder. Errors are reported at the first use, because most nodes never need it. */
void secret_files_open(struct secret_files *f, const char *run_dir, const char *cluster8, const char *node);
void secret_files_close(struct secret_files *f);

/* A file of a mount with secrets in it. */
struct secret_template {
  char name[40]; /* SECRET_TEMPLATE, the mount's number */
  mode_t mode;   /* of its source */
  struct buf text;
};
#define SECRET_TEMPLATE ".template-%zu"

/* Creates a container's folder and files, replacing earlier ones. */
int secret_files_lay(struct secret_files *f, const char *container, const Model__ServiceSpec *spec, const Node__Secrets *values,
                     const struct secret_template *templates, size_t template_count, struct err *err);
/* Returns whether all of the container's files exist. */
bool secret_files_there(const struct secret_files *f, const char *container);
bool secret_files_owned(const struct secret_files *f, const char *container);
int secret_files_own(struct secret_files *f, const char *container, uid_t uid, struct err *err);
int secret_files_path(const struct secret_files *f, const char *container, char out[PATH_MAX], struct err *err);
void secret_files_drop(struct secret_files *f, const char *container);
/* Deletes the folders of unknown containers. */
void secret_files_sweep(struct secret_files *f, bool (*known)(void *arg, const char *container), void *arg);

#endif
