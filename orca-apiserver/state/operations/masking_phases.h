/* The phases of a preview-data operation, which masking/masking.h describes. Each is also the kind of its steps. Threads: any. */
#ifndef ORCA_APISERVER_STATE_OPERATIONS_MASKING_PHASES_H
#define ORCA_APISERVER_STATE_OPERATIONS_MASKING_PHASES_H

#define MASKING_RESTORE "restore"
#define MASKING_STOP "stop"
#define MASKING_MASK "mask"
#define MASKING_SANITIZE "sanitize"
#define MASKING_SCRUB "scrub"

#endif
