/* The simulated store: this takes the place of orca-store and of its client. One revisioned map, which the masters reach while they are most of them;
 * Raft has a simulation of its own. Threads: one. */
#ifndef ORCA_TESTS_SIM_HOUSE_STORE_H
#define ORCA_TESTS_SIM_HOUSE_STORE_H

#include <protobuf-c/protobuf-c.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

struct store_record {
  const char *key;
  const uint8_t *value;
  size_t len;
  uint64_t mod, lease;
  int writer; /* enum acl_role */
};

/* changed: after each change; value NULL: deleted. */
void store_begin(const unsigned *masters, size_t count, void (*changed)(const char *key, const uint8_t *value, size_t len));
void store_end(void);

const struct store_record *store_find(const char *key); /* NULL: there is none; until the next change */
/* The records with this prefix, by key. */
const struct store_record *const *store_range(const char *prefix, size_t *ret_count);
uint64_t store_revision(void);
bool store_has_quorum(unsigned machine); /* it reaches most masters */
int64_t store_sent_at(void);             /* when the client sent the transaction that was applied last */
/* As an apiserver writes it. */
void store_put(const char *key, const ProtobufCMessage *value);

/* A backup of the state, and its restore while no client runs. false: none was saved. */
void store_save(void);
bool store_restore(void);

/* Some transactions take long: their clients give up, and they are carried out all the same. */
void store_set_faults(bool faults);

/* The store on this machine restarts: its clients lose it for a while. */
void store_restart(unsigned machine);

#endif
