/* `orca-agent volume WORK …`: what the agent does inside of volumes, in a tool container. It answers with one line (tools/tool_answer.h).
 *
 *   seed                  applies the SeedOrder in VOLUME_TOOL_SEED to VOLUME_TOOL_TOP; further answers: VOLUME_TOOL_SKIPPED, VOLUME_TOOL_CONFLICT
 *   sync                  answers the sync request in VOLUME_TOOL_SEED, and writes VOLUME_TOOL_REPORT there
 *   top UID GID MODE      gives VOLUME_TOOL_TOP its owner and mode, and writes its file system to the disk
 *   make SUBPATH…         makes the nth subpath in the volume at VOLUME_TOOL_WHOLE
 *   check SUBPATH…        checks that VOLUME_TOOL_PART is that very folder
 *
 * The last two go on running, so that Docker keeps the volumes mounted. copy_tool.h and pause_tool.h have further kinds of work.
 * Threads: a process of its own. */
#ifndef ORCA_AGENT_VOLUMES_VOLUME_TOOL_H
#define ORCA_AGENT_VOLUMES_VOLUME_TOOL_H

#include <jansson.h>

#include "orca-agent/core/core.h"

#define VOLUME_TOOL_TOP "/volume"
#define VOLUME_TOOL_SEED "/seed" /* a folder with VOLUME_TOOL_ORDER and the contents */
#define VOLUME_TOOL_ORDER "order"
#define VOLUME_TOOL_REPORT "report"
#define VOLUME_TOOL_KEPT "kept: " /* an answer of `seed`, followed by file names */
#define VOLUME_TOOL_WHOLE "/whole/%zu"
#define VOLUME_TOOL_PART "/part/%zu"
#define VOLUME_TOOL_SKIPPED "skipped"
#define VOLUME_TOOL_CONFLICT "conflict: " /* and what it is */
#define VOLUME_TOOL_STAYS_S 600

int volume_tool_main(int argc, char **argv); /* argv[0] is WORK */
/* The body of its container. Takes words (from WORK on) and mounts. */
json_t *volume_tool_json(const struct agent_core *core, json_t *words, json_t *mounts);

#endif
