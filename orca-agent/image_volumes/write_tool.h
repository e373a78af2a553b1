/* `orca-agent find-writes PLAN`: finds out whether containers have written to image volumes. Only files and symbolic links count as data.
 *
 * PLAN is {"wait_ms": 0, "volumes": [{"path", "created_ms", "populated_ms", "mount_points"}…]}, with the meanings of ImageVolume in model.proto.
 * Once a volume is written, or after wait_ms, it prints one line with 1 or 0 for each volume. Threads: a process of its own. */
#ifndef ORCA_AGENT_IMAGE_VOLUMES_WRITE_TOOL_H
#define ORCA_AGENT_IMAGE_VOLUMES_WRITE_TOOL_H

#define WRITE_TOOL_VOLUMES_MAX 384u /* fits into the line of tool_answer.h */

/* Returns the exit code. */
int write_tool_main(const char *plan);

#endif
