/* The parameters of GET /services/{name}/logs. Threads: the loop's. */
#ifndef ORCA_APISERVER_LOG_QUERY_H
#define ORCA_APISERVER_LOG_QUERY_H

#include "common/logs/mark.h"
#include "orca-apiserver/rest/api.h"

#define LOG_SOURCES_MAX 1000u /* instances or nodes that one request reads */

/* The position of a client: "3:MARK", or "@NS,3:MARK,5:MARK": the stream started at NS, and these were the last lines of these instances. */
struct log_resume_place {
  uint64_t number;
  struct log_mark mark;
};
struct log_resume {
  int64_t began_ns; /* 0: not given */
  struct log_resume_place *places;
  size_t count;
};
int log_resume_parse(const char *text, struct log_resume *ret, struct err *err); /* the caller frees places */

struct log_query {
  char project[64], name[64];
  char sidecar[64]; /* "": the instances' own containers */
  uint64_t only;    /* only this instance; 0: all */
  uint32_t member;  /* only its instances; 0: all */
  bool job;         /* its runs are instances; the last lines of finished ones are stored with the run */
  bool follow, events, timestamps;
  bool previous;      /* what nodes have kept of removed instances */
  bool requests;      /* what the proxies have answered, instead of what instances have written */
  int64_t created_ms; /* of the service or job */
  uint64_t run;       /* only this run of a job, and the stream ends with it; 0: all */
  bool follows_run;   /* `run` was requested by its number with `follow`: missing output is reported */
  uint64_t tail;
  bool has_tail;
  int64_t since_ns;
  struct log_resume resume;

  bool history;     /* search the nodes' log history, instead of reading the existing containers */
  int64_t until_ns; /* exclusive; INT64_MAX: none */
  char *grep;       /* NULL: none */
  bool ignore_case;
  bool unfiltered; /* the client applies `grep` too, so it accepts lines that a node could not search */
  uint32_t limit;  /* 0: none */
};

/* Call log_query_fini() even after a failure. */
int log_query_parse(struct api_request *request, struct log_query *ret, struct err *err);
void log_query_fini(struct log_query *q);

bool log_query_is_resumed(const struct log_query *q);
/* Returns the requested run, else the newest one with a container, or NULL. It is borrowed from the cache. */
const Model__JobRun *log_query_run(const struct log_query *q, const struct api_cache *cache);

#endif
