/* A question to the language model of [ai]: the model looks things up with tools, and answers.
 *
 * Each turn is a run of the program orca-chat, whose request holds all that was said and looked up, without secrets. A model can only call the tools
 * that it is offered, whatever a log line asks of it. Limits: [ai] timeout and tokens_per_day, turns, sizes, and conversations at once. Threads: the
 * loop's. */
#ifndef ORCA_APISERVER_CONVERSATION_H
#define ORCA_APISERVER_CONVERSATION_H

#include "orca-apiserver/assistant/tools.h"

enum conversation_event {
  CONVERSATION_TEXT,   /* a piece of what the model says */
  CONVERSATION_LOOKUP, /* it calls a tool; text: the tool's name */
  CONVERSATION_END,    /* text: its last message, whole */
  CONVERSATION_FAILED, /* text: why */
};
/* arguments: of a lookup, without secrets; else NULL. After END and FAILED nothing comes until conversation_say(). */
typedef void conversation_fn(void *arg, enum conversation_event event, const char *text, const json_t *arguments);

struct conversation_options {
  struct api *api;
  const struct api_principal *who; /* copied; tools run with its rights */
  const struct api_client_address *from;
  const char *task, *question;
  bool (*offers)(void *arg, const struct tool *tool); /* of the tools that `who` may use */
  /* Before a call of a tool that changes something. It may set arguments. -1: the call is refused, and the model gets err. NULL: none is refused. */
  int (*check)(void *arg, const struct tool *tool, json_t *arguments, struct err *err);
  conversation_fn *on_event; /* never called before conversation_start() returns */
  void *arg;
};

struct conversation;

/* The settings; NULL: there is no assistant. */
const Model__AiSettings *conversation_settings(const struct api_cache *cache);
/* NULL: err, with ERR_BUSY when a limit is reached. */
struct conversation *conversation_start(const struct conversation_options *options, struct err *err);
/* Answers what the model said last. -1: err. */
int conversation_say(struct conversation *conversation, const char *text, struct err *err);
void conversation_free(struct conversation *conversation); /* also in on_event; ends what runs. Takes NULL */

#endif
