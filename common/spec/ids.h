/* Keys of the store and names of instances, in one place (proto/model.proto has the table).
 * Threads: pure functions. */
#ifndef ORCA_COMMON_SPEC_IDS_H
#define ORCA_COMMON_SPEC_IDS_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#define KEY_CLUSTER "/cluster"
#define KEY_WANTED "/wanted"
/* Deploys write these two, also while a store of an earlier release leads, which refuses prefixes that it does not know. */
#define KEY_DEPLOYS "/wanted/deploys/"
#define KEY_HANDOVERS "/wanted/handovers"
#define KEY_SERVICES "/services/"
#define KEY_REVISIONS "/revisions/"
#define KEY_REVISION_STATUS "/revision-status/"
#define KEY_FILES "/files/"
#define KEY_JOBS "/jobs/"
#define KEY_JOB_STATE "/job-state/"
#define KEY_JOB_RUNS "/job-runs/"
#define KEY_SECRETS "/secrets/"
#define KEY_CERTIFICATES "/certs/"
#define KEY_USERS_CHANGED "/wanted/users"
#define KEY_TOKENS "/tokens/"
#define KEY_WEBHOOKS "/webhooks/"
#define KEY_GIT "/git"
#define KEY_REGISTRIES "/registries/"
#define KEY_AUDIT "/audit/"
#define KEY_VOLUMES "/volumes/"
#define KEY_STORAGE "/storage"
#define KEY_BACKUPS "/backups/"
#define KEY_BACKUP_TARGETS "/backup-targets/"
#define KEY_BACKUP_SCAN "/backup-scan"
#define KEY_BUILDS "/builds/"
#define KEY_IMAGES "/images/"
#define KEY_IMAGE_COPIES "/image-copies/"
#define KEY_OPERATIONS "/operations/"
#define KEY_COMMANDS "/commands/"
#define KEY_CHECKPOINTS "/checkpoints/"
#define KEY_PROJECTS "/projects/"
#define KEY_PREVIEWS "/previews/"
#define KEY_REPOSITORIES "/repositories/"
#define KEY_REMOVED "/removed/"
#define KEY_ALERTS "/alerts/"
#define KEY_NOTICES "/notices"
#define KEY_HEARTBEAT "/heartbeat"
#define KEY_QUEUES "/queues/"
#define KEY_TRIGGERS "/triggers"
#define KEY_NODES "/nodes/"
#define KEY_MASTERS "/masters/"
#define KEY_WITNESSES "/witnesses/"
#define KEY_NODE_LINKS "/node-links/"
#define KEY_NETWORKS "/networks/"
#define KEY_ADDRESSES "/addresses/"
#define KEY_ADDRESS_POOL "/address-pool"
#define KEY_NODE_STATUS "/node-status/"
#define KEY_INSTANCES "/instances/"
#define KEY_INSTANCE_STATUS "/instance-status/"
#define KEY_ROLLOUTS "/rollouts/"
#define KEY_SCHEDULER_LEADER "/leader/scheduler"
#define KEY_HISTORY "/history/"
#define KEY_HISTORY_APISERVER "/history/apiserver/"
#define KEY_HISTORY_SCHEDULER "/history/scheduler/"

#define KEY_MAX 256         /* a buffer for any key */
#define INSTANCE_ID_MAX 192 /* the agent appends a sidecar's name */

/* PREFIX PROJECT/NAME */
void key_service(char out[KEY_MAX], const char *prefix, const char *project, const char *name);
/* PREFIX PROJECT/NAME/NUMBER, the number in ten digits: revisions and instances */
void key_numbered(char out[KEY_MAX], const char *prefix, const char *project, const char *name, uint64_t number);
/* PREFIX NAME */
void key_named(char out[KEY_MAX], const char *prefix, const char *name);
/* PREFIX TIME-SEQ, in byte order by time */
void key_event(char out[KEY_MAX], const char *prefix, int64_t ms, uint32_t seq);

#define SPEC_SECRET_NAME_MAX 128
/* A letter or _, then letters, digits, _ . - */
bool spec_secret_name_valid(const char *name, size_t len);
/* project "": the global scope, which no project can be named like. */
void key_secret(char out[KEY_MAX], const char *project, const char *name);

/* "shop/api.3" */
void instance_id(char out[INSTANCE_ID_MAX], const char *project, const char *service, uint64_t number);
/* The reverse; project and service get at most 64 bytes each. false when it is not one. */
bool instance_id_parse(const char *id, char project[64], char service[64], uint64_t *number);

bool names_contain(char *const *names, size_t count, const char *name);

#endif
