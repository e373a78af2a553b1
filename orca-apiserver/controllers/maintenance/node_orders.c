#include "orca-apiserver/controllers/maintenance/node_orders.h"

#include "common/bus/pb.h"
#include "common/log.h"
#include "orca-apiserver/rest/calls.h"

#define ANSWER_TIMEOUT (10 * NS_PER_SEC)

static void on_done(void *arg, const uint8_t *body, size_t len) {
  (void)arg;
  (void)body;
  (void)len;
}

/* ---- reboot ---- */

static void on_reboot_failed(void *arg, const struct err *why) {
  (void)arg; /* the node goes down, or it will be found not to have rebooted */
  log_info("the reboot request ended", "reason", why->msg);
}

static void on_item(void *arg, const uint8_t *body, size_t len) {
  struct err err;
  (void)arg;
  Node__Item *item = (Node__Item *)(void *)pb_unpack(&node__item__descriptor, body, len, &err);
  if (item && item->body_case == NODE__ITEM__BODY_BACKUP && item->backup->result && *PB_STR(item->backup->result->error))
    log_warn("failed to reboot a node", "error", item->backup->result->error);
  pb_free(item);
}

void order_reboot(const struct controller_context *ctx, const char *node) {
  static const struct bus_call_ops ops = {.done = on_done, .failed = on_reboot_failed, .item = on_item};
  struct bus_conn *conn = ctx->nodes->agent(ctx->host, node);
  Node__RunBackup task = NODE__RUN_BACKUP__INIT;
  PB_SET(&task, work, NODE__BACKUP_WORK__WORK_REBOOT);
  if (conn)
    bus_call(conn, NODE_CALL(RUN_BACKUP, run_backup, &task), 0, &ops, NULL);
  else
    log_warn("failed to send a reboot request to a node", "node", node);
}

/* ---- packages ---- */

static void on_packages_failed(void *arg, const struct err *why) {
  (void)arg; /* the order is repeated */
  log_info("a package update request was not accepted", "reason", why->msg);
}

void order_packages(const struct controller_context *ctx, const Model__Node *node, bool confirm) {
  static const struct bus_call_ops ops = {.done = on_done, .failed = on_packages_failed};
  struct bus_conn *conn = ctx->nodes->agent(ctx->host, node->name);
  Node__ChangePackages what = NODE__CHANGE_PACKAGES__INIT;
  PB_SET(&what, order, (uint64_t)node->reboot->requested_ms);
  PB_SET(&what, confirm, confirm);
  if (node->reboot->work == MODEL__NODE_WORK__WORK_ORCA) {
    what.version = node->reboot->version;
    what.channel = node->reboot->channel;
  }
  if (conn)
    bus_call(conn, NODE_CALL(CHANGE_PACKAGES, change_packages, &what), ANSWER_TIMEOUT, &ops, NULL);
}
