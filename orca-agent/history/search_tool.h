/* `orca-agent search-logs` runs one search of the log history. It is a separate process because a user's regular expression can take any amount of
 * time and memory. It reads a LogSearchTask from stdin, and writes frames to stdout. */
#ifndef ORCA_AGENT_HISTORY_SEARCH_TOOL_H
#define ORCA_AGENT_HISTORY_SEARCH_TOOL_H

#include <stddef.h>
#include <stdint.h>

#define SEARCH_FRAME_MAX ((size_t)1 << 20)
#define SEARCH_MEMORY_MAX ((size_t)128 << 20)
#define SEARCH_CPU_SECS 300u

struct search_frame {
  uint32_t size; /* of the packed Item that follows, or of the last frame's error message */
  uint16_t is_last;
  uint16_t code; /* enum err_code */
};

int search_tool_main(void);

#endif
