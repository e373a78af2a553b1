/* Deliberate faults of the daemons' decisions, compiled into house-sim alone. Name on the command line: lower case, dashes. */
#ifndef ORCA_TESTS_SIM_HOUSE_MUTANTS_H
#define ORCA_TESTS_SIM_HOUSE_MUTANTS_H

#define HOUSE_MUTANTS(X)                                                                                                                             \
  X(IGNORE_BUDGET, "ignore-budget", "scheduler: old instances end though too few others are available")                                              \
  X(STOP_UNDRAINED, "stop-undrained", "scheduler: an instance is stopped before it has drained")                                                     \
  X(REPLACE_EARLY, "replace-early", "scheduler: on_partition = stop: replaced before its agent has ended it")                                        \
  X(KEEP_LOST, "keep-lost", "scheduler: instances of a lost node are not replaced")                                                                  \
  X(KEEP_DRAINED, "keep-drained", "scheduler: instances stay on a drained node")                                                                     \
  X(RECREATE_AT_ONCE, "recreate-at-once", "scheduler: recreate starts new instances beside the old ones")                                            \
  X(START_OUT_OF_ORDER, "start-out-of-order", "scheduler: nothing waits for depends_on and starts_after")                                            \
  X(RUN_COMPLETED, "run-completed", "scheduler: a completed instance is replaced when its node is drained or lost")                                  \
  X(KEEP_STALE_CORE, "keep-stale-core", "scheduler: goes on after a transaction that was not stored")                                                \
  X(UNFENCED, "unfenced", "scheduler: writes without being the leader any more")                                                                     \
  X(RUN_CUT_OFF, "run-cut-off", "agent: on_partition = stop: runs on without a master")                                                              \
  X(START_UNASKED, "start-unasked", "agent: on_partition = stop: started before the masters know that the node is back")                             \
  X(KEEP_UNASSIGNED, "keep-unassigned", "agent: what is missing in a full state is kept")                                                            \
  X(LOSE_REPORT, "lose-report", "agent: a report that failed is not repeated")                                                                       \
  X(FORGET_GONE, "forget-gone", "agent: does not report that an instance is gone")                                                                   \
  X(WAIT_FOR_FAILED, "wait-for-failed", "agent: the keeper gets no targets while an instance cannot start")                                          \
  X(STAY_DOWN, "stay-down", "agent: a crashed container is not started again")                                                                       \
  X(READY_UNPROBED, "ready-unprobed", "keeper: a container is ready before a probe has passed")                                                      \
  X(DOUBT_ALL, "doubt-all", "keeper: after its restart all containers count as just started")                                                        \
  X(DRAINED_UNASKED, "drained-unasked", "apiserver: an instance has drained though proxies have not acknowledged it")                                \
  X(OLD_ROUTES, "old-routes", "apiserver: an instance that becomes ready changes no route")                                                          \
  X(STALE_MASTER, "stale-master", "apiserver: takes agents before its state is the store's again")                                                   \
  X(ROUTE_DRAINING, "route-draining", "apiserver: draining instances stay in the routes")                                                            \
  X(NO_HANDOVER, "no-handover", "apiserver: a domain leaves its service before the next one serves it")                                              \
  X(RESULT_UNSEEN, "result-unseen", "apiserver: a deploy has succeeded once its rollout has begun")                                                  \
  X(ONE_MASTER, "one-master", "apiserver: a node is unreachable though another master reaches it")                                                   \
  X(ANSWER_FROM_CACHE, "answer-from-cache", "apiserver: answers a change from its cache, which may be behind the store")                             \
  X(LOST_IS_NEW, "lost-is-new", "apiserver: a volume whose node was removed counts as new")                                                          \
  X(MOVE_EMPTIES, "move-empties", "apiserver: a move fills a copy that is in use")                                                                   \
  X(MISSING_IS_NEW, "missing-is-new", "keeper, apiserver: a missing repository is created anew, and the records of its backups go")                  \
  X(RESTORE_OVER_LIVING, "restore-over-living", "apiserver: a restored cluster restores the volumes of nodes that still run")                        \
  X(ACK_AT_ONCE, "ack-at-once", "proxy: a table is acknowledged before all workers use it")                                                          \
  X(FORGET_BUSY, "forget-busy", "proxy: an instance has drained though it still has requests")                                                       \
  X(KEEP_ROUTE, "keep-route", "proxy: removed routes are kept")

enum house_mutant {
  MUTANT_NONE,
#define X(name, text, what) MUTANT_##name,
  HOUSE_MUTANTS(X)
#undef X
      MUTANT_COUNT
};
extern enum house_mutant house_mutant;

#endif
