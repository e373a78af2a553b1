#include "orca-apiserver/rest/openapi.h"

#include <ctype.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/packages/version.h"
#include "common/spec/spec.h"
#include "orca-apiserver/rest/preconditions.h"
#include "orca-apiserver/rest/routes.h"

#define STR "{\"type\":\"string\"}"
#define INT "{\"type\":\"integer\"}"
#define NUM "{\"type\":\"number\"}"
#define NUM_NULL "{\"type\":[\"number\",\"null\"]}"
#define INT_NULL "{\"type\":[\"integer\",\"null\"]}"
#define BOOL "{\"type\":\"boolean\"}"
#define TIME "{\"type\":[\"string\",\"null\"],\"format\":\"date-time\"}"
#define LIST(of) "{\"type\":\"array\",\"items\":" of "}"
#define REF(name) "{\"$ref\":\"#/components/schemas/" name "\"}"
#define OBJECT(fields) "{\"type\":\"object\",\"properties\":{" fields "}}"
#define OBJECT_NULL(fields) "{\"type\":[\"object\",\"null\"],\"properties\":{" fields "}}"
#define MAP(of) "{\"type\":\"object\",\"additionalProperties\":" of "}"
#define F(name, type) "\"" name "\":" type
#define STEPS F("steps", "{\"type\":[\"array\",\"null\"],\"items\":" REF("Step") "}") "," F("steps_missing", STR)
#define ROLES F("roles", LIST(STR)) "," F("failed_checks", LIST(OBJECT(F("name", STR) "," F("reason", STR))))
#define LAST_END                                                                                                                                     \
  F("last_end", OBJECT_NULL(F("by", STR) "," F("time", TIME) "," F("exit_code", INT_NULL) "," F("oom_killed", BOOL) "," F("lines", LIST(STR))))

/* clang-format off */
static const struct { const char *name, *json; } schemas[] = {
  {"Error", OBJECT(F("error", STR) "," F("code", STR) "," F("details", LIST(OBJECT(F("path", STR) "," F("message", STR)))))},
  {"Health", OBJECT(F("status", "{\"type\":\"string\",\"enum\":[\"ok\",\"unavailable\"]}") "," F("version", STR) "," F("single_sign_on", BOOL) "," F("error", STR))},
  {"Session", OBJECT(F("name", STR) "," F("role", "{\"type\":\"string\",\"enum\":[\"admin\",\"deployer\",\"viewer\"]}") "," F("projects", LIST(STR)))},
  {"SessionLink", OBJECT(F("code", STR) "," F("url", STR) "," F("expires", TIME))},
  {"SessionEnd", OBJECT(F("ended", BOOL))},
  {"Document", "{\"type\":\"object\"}"},
  {"Deploy", OBJECT(F("services", LIST(REF("ServiceSpec"))) "," F("jobs", LIST(REF("JobSpec"))) "," F("cluster", REF("ClusterSpec")) ","
      F("files_ahead", BOOL) "," F("inactive", MAP(LIST(STR))) "," F("compose", REF("ComposeProject")) "," F("secrets", MAP(MAP(STR))) "," F("initial_secrets", MAP(MAP(STR))) ","
      F("files", "{\"type\":\"object\",\"additionalProperties\":{\"type\":\"string\",\"contentEncoding\":\"base64\"}}"))},
  {"ComposeProject", OBJECT(F("project", STR) "," F("files", MAP("{\"oneOf\":[" STR "," OBJECT(F("base64", STR) "," F("executable", BOOL)) "]}")) ","
      F("compose_files", LIST(STR)) "," F("environment", MAP(STR)) "," F("profiles", LIST(STR)))},
  {"Plan", OBJECT(F("deployed", LIST(STR)) "," F("unchanged", LIST(STR)) "," F("removed", LIST(STR)) "," F("errors", LIST(STR)) "," F("warnings", LIST(STR)) "," F("dry_run", BOOL) ","
      F("cluster_changed", BOOL) "," F("cluster_diff", STR) "," F("kept_builds", MAP("{\"anyOf\":[" REF("ServiceSpec") "," REF("JobSpec") "]}")) "," F("cluster_kept", LIST(STR)) ","
      F("changes", LIST(REF("PlannedChange"))) "," STEPS "," F("deploy", STR) "," F("outdated", LIST(STR)))},
  {"PlannedChange", OBJECT(F("service", STR) "," F("job", BOOL) "," F("runs", BOOL) "," F("action", "{\"type\":\"string\",\"enum\":[\"create\",\"update\",\"retry\",\"scale\",\"start\",\"remove\"]}") ","
        F("revision", INT) "," F("replicas", INT) "," F("stop_first", BOOL) "," F("release", BOOL) "," F("diff", STR))},
  {"Step", OBJECT(F("action", "{\"type\":\"string\",\"enum\":[\"create\",\"stop\",\"move\",\"wait\",\"blocked\",\"more\"]}") ","
        F("instance", STR) "," F("node", STR) "," F("from", STR) "," F("reason", STR) "," F("revision", INT) "," F("verdicts", LIST(REF("Verdict"))))},
  {"Steps", OBJECT(STEPS)},
  {"WhatIf", OBJECT(STEPS "," F("impact", LIST(OBJECT(F("service", STR) "," F("kind", STR) "," F("away", STR) "," F("loses", STR) ","
      F("loses_ms", "{\"type\":[\"integer\",\"null\"]}") "," F("command", STR)))) "," F("impact_note", STR))},
  {"DeployRecord", OBJECT(F("id", STR) "," F("kind", STR) "," F("by", STR) "," F("commit", STR) "," F("subject", STR) "," F("atomic", BOOL) "," F("cluster_changed", BOOL) ","
      F("state", "{\"type\":\"string\",\"enum\":[\"running\",\"returning\",\"ended\"]}") "," F("result", REF("DeployResult")) "," F("reason", STR) "," F("started", TIME) "," F("ended", TIME) ","
      F("services", LIST(OBJECT(F("service", STR) "," F("job", BOOL) "," F("action", STR) "," F("revision", INT) "," F("changes", STR) "," F("result", REF("DeployResult")) ","
        F("state", STR) "," F("reason", STR) "," F("returned", BOOL) "," F("notes", LIST(STR)) "," F("requests", INT) "," F("failed_requests", INT)))) ","
      F("requests", INT) "," F("failed_requests", INT))},
  {"DeployResult", "{\"type\":[\"string\",\"null\"],\"enum\":[\"succeeded\",\"failed\",\"blocked\",\"superseded\",\"returned\",null]}"},
  {"DeployRecords", OBJECT(F("deploys", LIST(REF("DeployRecord"))) "," F("kept_per_project", INT) "," F("kept_days", INT))},
  {"Verdict", OBJECT(F("node", STR) "," F("chosen", BOOL) "," F("fits", BOOL) "," F("reason", STR))},
  {"Service", OBJECT(F("project", STR) "," F("name", STR) ","
      F("status", "{\"type\":\"string\",\"enum\":[\"running\",\"deploying\",\"pending\",\"degraded\",\"crashing\",\"failed\",\"rolling_back\",\"rolled_back\",\"canary\",\"stopping\",\"stopped\",\"paused\",\"asleep\",\"completed\"]}") "," F("completed_replicas", INT) ","
      F("replicas", INT) "," F("running_replicas", INT) "," F("ready_replicas", INT) "," F("image", STR) "," F("domain", STR) "," F("revision", INT) ","
      F("members", LIST(OBJECT(F("member", INT) "," F("name", STR) "," F("node", STR) "," F("state", STR) "," F("ready", BOOL)))) ","
      F("nodes", LIST(STR)) "," F("cpu", NUM) "," F("memory", INT) "," F("last_error", STR) "," F("secrets_newer", BOOL) "," F("urls", LIST(STR)) "," F("depends_on", LIST(STR)) ","
      F("wanted_revision", INT) "," F("generation", INT) "," F("stopped", BOOL) "," F("created", TIME) "," F("updated", TIME) ","
      F("backup", "{\"type\":[\"object\",\"null\"],\"properties\":{" F("last", TIME) "," F("error", STR) "," F("proven", TIME) "," F("proven_depth", STR) "," F("proof_error", STR) "}}"))},
  {"Status", OBJECT(F("services", LIST(REF("Service"))) "," F("jobs", LIST(REF("Job"))) "," F("problems", LIST(STR)) "," F("backup", "{\"type\":[\"object\",\"null\"],\"properties\":{" F("last", TIME) "," F("error", STR) "," F("proven", TIME) "," F("proven_depth", STR) "," F("proof_error", STR) "}}") "," F("well", BOOL) "," F("summary", STR) "," F("reasons", LIST(STR)))},
  {"Revision", OBJECT(F("number", INT) "," F("created", TIME) "," F("created_by", STR) "," F("source", STR) "," F("image", STR) "," F("resolved", STR) "," F("rollout", OBJECT_NULL(F("requests", INT) "," F("failed", INT))) "," F("current", BOOL) ","
      F("stable", BOOL) "," F("state", STR) "," F("changes", STR))},
  {"History", OBJECT(F("revisions", LIST(REF("Revision"))) ","
      F("revision", OBJECT(F("compared_with", INT) "," F("diff", STR) "," F("output", LIST(STR)) "," F("spec", REF("ServiceSpec")))))},
  {"Sidecar", OBJECT(F("name", STR) "," F("state", STR) "," F("restarts", INT) "," F("reason", STR) "," F("last_end", STR))},
  {"Instance", OBJECT(F("member", INT) "," ROLES "," F("containers", LIST(REF("Sidecar"))) "," F("id", STR) "," F("state", STR) "," F("ready", BOOL) "," F("reason", STR) "," F("restarts", INT) ","
      F("exit_code", "{\"type\":[\"integer\",\"null\"]}") "," F("oom_killed", BOOL) "," F("node", STR) "," F("address", STR) "," F("container_id", STR) ","
      F("revision", INT) "," F("epoch", INT) "," F("created", TIME) "," F("started", TIME) "," F("next_try", TIME) "," F("progress", STR) ","
      F("cpu", NUM) "," F("memory", INT))},
  {"ServiceDetail", OBJECT(F("etag", STR) "," F("service", REF("Service")) "," F("engine", STR) "," F("spec", REF("ServiceSpec")) "," F("revisions", LIST(REF("Revision"))) ","
      F("instances", LIST(REF("Instance"))) "," F("addresses", LIST(STR)) ","
      F("rollout", "{\"type\":[\"object\",\"null\"],\"properties\":{" F("state", STR) "," F("revision", INT) "," F("stable_revision", INT) "," F("phase", STR) ","
        F("reason", STR) "," F("member_wait", STR) "," F("started", TIME) "," F("updated", TIME) "}}"))},
  {"Explanation", OBJECT(F("service", STR) "," F("status", STR) "," F("replicas", INT) "," F("ready_replicas", INT) "," F("last_error", STR) ","
      F("rollout", OBJECT_NULL(F("state", STR) "," F("revision", INT) "," F("stable_revision", INT) "," F("phase", STR) "," F("member_wait", STR) "," F("reason", STR) "," F("output", LIST(STR)))) ","
      F("scaling", OBJECT_NULL(F("mode", STR) "," F("min", INT) "," F("max", INT) "," F("reason", STR) "," F("changed", TIME))) ","
      F("depends_on", LIST(OBJECT(F("service", STR) "," F("until", STR) "," F("satisfied", BOOL) "," F("reason", STR)))) ","
      F("route", "{\"type\":[\"object\",\"null\"],\"properties\":{" F("domains", LIST(STR)) "," F("paths", LIST(STR)) "," F("endpoints", INT) "," F("version", INT) ","
        F("node_port", INT) "," F("node_ports", LIST(STR)) "," F("order", LIST(STR)) ","
        F("proxies", LIST(OBJECT(F("node", STR) "," F("connected", BOOL) "," F("up_to_date", BOOL) "," F("fault", STR)))) "}}") "," F("no_route", STR) ","
      F("instances", LIST(OBJECT(F("id", STR) "," F("node", STR) "," F("state", STR) "," F("ready", BOOL) "," F("reason", STR) "," F("receives", BOOL) ","
        F("receives_not", STR) "," F("last_resort", BOOL) "," F("member", INT) "," ROLES "," F("revision", INT) "," F("restarts", INT) "," F("since", TIME) "," F("next_try", TIME) "," F("progress", STR) ","
        LAST_END "," F("containers", LIST(REF("Sidecar"))) "," F("verdicts", LIST(REF("Verdict")))))))},
  {"Top", OBJECT(F("time", TIME) "," F("services", LIST(OBJECT(F("service", STR) "," F("instances", LIST(OBJECT(F("id", STR) "," F("node", STR) "," F("state", STR) ","
      F("cpu", NUM) "," F("cpu_limit", NUM) "," F("memory", INT) "," F("memory_limit", INT) "," F("pids", INT) "," F("net_rx_rate", INT_NULL) "," F("net_tx_rate", INT_NULL)))) ","
      F("cpu", NUM) "," F("cpu_limit", NUM) "," F("memory", INT) "," F("memory_limit", INT) "," F("net_rx_rate", INT_NULL) "," F("net_tx_rate", INT_NULL) ","
      F("requests_rate", NUM_NULL) "," F("errors_rate", NUM_NULL) "," F("errors_4xx_rate", NUM_NULL) "," F("p50_ms", NUM_NULL) "," F("p99_ms", NUM_NULL) ","
      F("proposal", OBJECT_NULL(F("since", TIME) "," F("memory_peak", INT) "," F("memory", INT) "," F("cpu_peak", NUM) "," F("cpu", NUM)))))) ","
      F("nodes", LIST(OBJECT(F("name", STR) "," F("cpu", NUM) "," F("cpu_limit", NUM) "," F("memory", INT) "," F("memory_limit", INT)))))},
  {"Finding", OBJECT(F("check", STR) "," F("level", "{\"type\":\"string\",\"enum\":[\"well\",\"warning\",\"wrong\"]}") "," F("text", STR) "," F("advice", STR))},
  {"Doctor", OBJECT(F("master", STR) "," F("findings", LIST(REF("Finding"))) "," F("nodes", LIST(OBJECT(F("node", STR) "," F("findings", LIST(REF("Finding")))))) ","
      F("well", INT) "," F("warnings", INT) "," F("wrong", INT))},
  {"Scale", "{\"type\":\"object\",\"required\":[\"replicas\"],\"additionalProperties\":false,\"properties\":{\"replicas\":{\"type\":\"integer\",\"minimum\":0,\"maximum\":10000}}}"},
  {"Done", OBJECT(F("service", STR) "," F("changed", BOOL) "," F("revision", INT) "," F("replicas", INT) "," F("note", STR) "," F("deploy", STR))},
  {"Stopped", OBJECT(F("stopped", LIST(STR)) "," F("removed", LIST(STR)))},
  {"Event", OBJECT(F("revision", INT) "," F("time", TIME) "," F("kind", STR) "," F("project", STR) "," F("service", STR) "," F("instance", STR) ","
      F("node", STR) "," F("message", STR) "," F("severity", STR) "," F("actor", STR))},
  {"Events", OBJECT(F("events", LIST(REF("Event"))) "," F("revision", INT) "," F("trimmed", BOOL) "," F("oldest", INT_NULL) "," F("oldest_time", TIME))},
  {"Cluster", OBJECT(F("id", STR) "," F("name", STR) "," F("domain", STR) "," F("version", STR) "," F("node", STR) "," F("started", TIME) ","
      F("masters", LIST(OBJECT(F("name", STR) "," F("address", STR)))) "," F("scheduler", OBJECT_NULL(F("node", STR) "," F("since", TIME))) ","
      F("store", OBJECT(F("reachable", BOOL) "," F("seen_revision", INT) "," F("node", STR) "," F("version", STR) "," F("backend", STR) "," F("leader", STR) "," F("term", INT) ","
        F("revision", INT) "," F("commit_index", INT) "," F("applied_index", INT) "," F("compact_revision", INT) "," F("keys", INT) "," F("db_size", INT) "," F("db_used", INT) ","
        F("log_size", INT) "," F("watchers", INT) "," F("fault", STR))) ","
      F("nodes", INT) "," F("services", INT) "," F("instances", INT) "," F("assistant", BOOL))},
  {"Node", OBJECT(F("name", STR) "," F("address", STR) "," F("role", STR) ","
      F("state", "{\"type\":\"string\",\"enum\":[\"ready\",\"degraded\",\"draining\",\"unreachable\"]}") "," F("reason", STR) "," F("since", TIME) ","
      F("problems", LIST(OBJECT(F("check", STR) "," F("text", STR) "," F("remedy", STR)))) ","
      F("labels", "{\"type\":\"object\",\"additionalProperties\":" STR "}") "," F("capacity", OBJECT(F("cpu", NUM) "," F("memory", INT) "," F("pids", INT))) ","
      F("used", OBJECT(F("cpu", NUM) "," F("memory", INT))) "," F("instances", INT) "," F("version", STR) "," F("docker_version", STR) "," F("kernel", STR) ","
      F("suspected", BOOL) "," F("needs_reboot", BOOL) "," F("packages", STR) ","
      F("reboot", OBJECT(F("state", STR) "," F("work", STR) "," F("version", STR) "," F("requested", TIME) "," F("by", STR) "," F("waits_for", STR) "," F("error", STR))) ","
      F("arch", STR))},
  {"FieldOrigin", OBJECT(F("field", STR) "," F("value", STR) "," F("replaced", LIST(STR)) "," F("by", STR) "," F("source", STR) "," F("edit", BOOL))},
  {"Export", OBJECT(F("services", LIST(OBJECT(F("service", STR) "," F("job", BOOL) "," F("rolled_back", BOOL) "," F("stopped", BOOL) "," F("scaled", BOOL) ","
      F("spec", "{\"anyOf\":[" REF("ServiceSpec") "," REF("JobSpec") "]}") "," F("origins", LIST(REF("FieldOrigin")))))))},
  {"RemovedServices", OBJECT(F("removed", LIST(OBJECT(F("project", STR) "," F("name", STR) "," F("removed", TIME) "," F("spec", REF("ServiceSpec"))))))},
  {"Image", OBJECT(F("project", STR) "," F("name", STR) "," F("id", STR) "," F("architecture", STR) "," F("node", STR) "," F("size", INT) "," F("pushed", TIME) ","
      F("pushed_by", STR) "," F("nodes", "{\"type\":[\"array\",\"null\"],\"items\":" STR "}") "," F("in_backup", BOOL) "," F("in_use", BOOL))},
  {"Images", OBJECT(F("images", LIST(REF("Image"))))},
  {"OneImage", OBJECT(F("image", REF("Image")))},
  {"NewImage", "{\"type\":\"object\",\"required\":[\"name\",\"config\"],\"additionalProperties\":false,\"properties\":{" F("name", STR) "," F("config", STR) "}}"},
  {"MissingLayers", OBJECT(F("node", STR) "," F("missing", LIST(STR)))},
  {"ReceivedLayer", OBJECT(F("received", INT))},
  {"Alerts", OBJECT(F("alerts", LIST(OBJECT(F("id", STR) "," F("project", STR) "," F("text", STR) "," F("since", TIME) "," F("told", TIME) ","
      F("silenced_by", STR) "," F("error", STR) "," F("diagnosis", STR)))) ","
      F("notices", LIST(OBJECT(F("id", STR) "," F("project", STR) "," F("text", STR) "," F("since", TIME) "," F("next_try", TIME) "," F("error", STR)))) ","
      F("heartbeat", OBJECT(F("enabled", BOOL) "," F("sent", TIME) "," F("error", STR))) "," F("warnings", LIST(STR)) "," F("has_receivers", BOOL))},
  {"SharedAddresses", OBJECT(F("addresses", LIST(OBJECT(F("ip", STR) "," F("method", STR) "," F("node", "{\"type\":[\"string\",\"null\"]}") "," F("nodes", LIST(STR))))))},
  {"AddressDrill", OBJECT(F("node", STR) "," F("seconds", INT) "," F("operation", STR))},
  {"Question", "{\"type\":\"object\",\"required\":[\"question\"],\"additionalProperties\":false,\"properties\":{\"question\":" STR "}}"},
  {"RpcMessage", OBJECT(F("jsonrpc", STR) "," F("id", "{\"type\":[\"string\",\"integer\",\"null\"]}") "," F("method", STR) "," F("params", "{\"type\":\"object\"}") ","
      F("result", "{\"type\":\"object\"}") "," F("error", OBJECT(F("code", INT) "," F("message", STR))))},
  {"QueueMessages", OBJECT(F("messages", LIST(OBJECT(F("id", STR) "," F("project", STR) "," F("queue", STR) "," F("trigger", STR) "," F("size", INT) ","
      F("created", TIME) "," F("attempts", INT) "," F("next_try", TIME) "," F("error", STR) "," F("dead", BOOL)))))},
  {"NewQueueMessage", "{\"type\":\"object\",\"required\":[\"body\"],\"additionalProperties\":false,\"properties\":{\"body\":" STR "}}"},
  {"PushedMessage", OBJECT(F("project", STR) "," F("queue", STR) "," F("id", STR))},
  {"RemovedMessages", OBJECT(F("removed", INT))},
  {"AlertTest", OBJECT(F("sent", BOOL))},
  {"SilencedAlert", OBJECT(F("id", STR))},
  {"NewBackup", "{\"type\":\"object\",\"required\":[\"service\"],\"additionalProperties\":false,\"properties\":{\"service\":" STR "," F("exclude", LIST(STR)) "}}"},
  {"Restore", "{\"type\":\"object\",\"additionalProperties\":false,\"properties\":{\"volume\":" STR ",\"to\":" STR "," F("node", STR) "," F("stop", BOOL) "}}"},
  {"NewBackupScan", "{\"type\":\"object\",\"additionalProperties\":false,\"properties\":{" F("project", STR) "," F("service", STR) "}}"},
  {"BackupScan", OBJECT(F("requested", TIME) "," F("ended", TIME) "," F("problems", LIST(STR)))},
  {"BackupInit", "{\"type\":\"object\",\"required\":[\"target\"],\"additionalProperties\":false,\"properties\":{" F("target", STR) "," F("node", STR) "}}"},
  {"BackupInitDone", OBJECT(F("target", STR) "," F("missing", INT))},
  {"Operation", OBJECT(F("id", STR) "," F("kind", STR) "," F("state", STR) "," F("phase", STR) "," F("error", STR) "," F("cancel_requested", BOOL) "," F("by", STR) ","
      F("created", TIME) "," F("ended", TIME) "," F("progress", OBJECT(F("done", INT) "," F("total", INT) "," F("detail", STR))) ","
      F("subject", STR) "," F("projects", LIST(STR)) "," F("cancellable", BOOL) ","
      F("database", OBJECT(F("source", STR) "," F("target", STR) "," F("from", INT) "," F("to", INT) "," F("image", STR) "," F("data_directory", STR) "," F("old_volume", STR) ","
        F("new_volume", STR) "," F("restore_to", STR) "," F("bytes", INT) "," F("deploy", STR) "," F("plan", REF("Plan")))) ","
      F("drill", OBJECT(F("was_drained", BOOL) "," F("instances", INT) "," F("remaining", INT) "," F("from", STR) "," F("to", STR))) ","
      F("steps", LIST(OBJECT(F("kind", STR) "," F("subject", STR) "," F("state", STR) "," F("blocked", BOOL) "," F("detail", STR)))))},
  {"Operations", OBJECT(F("operations", LIST(REF("Operation"))))},
  {"DatabaseUpgrade", "{\"type\":\"object\",\"required\":[\"to\"],\"additionalProperties\":false,\"properties\":{" F("to", INT) "," F("image", STR) "}}"},
  {"DatabaseImport", "{\"type\":\"object\",\"required\":[\"from\"],\"additionalProperties\":false,\"properties\":{" F("from", STR) "}}"},
  {"DatabaseRestore", "{\"type\":\"object\",\"required\":[\"from\",\"service\"],\"additionalProperties\":false,\"properties\":{" F("from", STR) "," F("service", REF("ServiceSpec")) "}}"},
  {"BackupsRestore", "{\"type\":\"object\",\"required\":[\"backups\"],\"additionalProperties\":false,\"properties\":{" F("backups", LIST(STR)) "}}"},
  {"LostPath", OBJECT(F("volume", STR))},
  {"RecoveryOrder", "{\"type\":\"object\",\"additionalProperties\":false,\"properties\":{" F("restores", LIST(STR)) "}}"},
  {"Recovery", OBJECT(F("held", BOOL) "," F("waits_for", STR) "," F("silent_nodes", LIST(STR)) "," F("problems", LIST(STR)) "," F("restores", LIST(STR)) ","
      F("kept_host_paths", LIST(OBJECT(F("volume", STR) "," F("path", STR) "," F("node", STR) "," F("service", STR)))) ","
      F("unsaved_host_paths", LIST(OBJECT(F("volume", STR) "," F("path", STR) "," F("node", STR) "," F("service", STR)))) ","
      F("unused_backups", LIST(OBJECT(F("volume", STR) "," F("backup", STR) "," F("reason", STR)))) ","
      F("operation", STR) "," F("state_saved", TIME) "," F("images", LIST(OBJECT(F("service", STR) "," F("available", BOOL) "," F("remedy", STR)))) ","
      F("failed", LIST(OBJECT(F("project", STR) "," F("service", STR) "," F("slot", STR)))) ","
      F("volumes", LIST(OBJECT(F("volume", STR) "," F("action", "{\"type\":\"string\",\"enum\":[\"keep\",\"restore\",\"anew\",\"wait\",\"lost\",\"archive\",\"replica\"]}") ","
      F("database", STR) "," F("member", INT) "," F("archive", STR) ","
      F("node", STR) "," F("backup", STR) "," F("from", TIME) "," F("incomplete", STR) "," F("restore_warning", STR)))))},
  {"BackupUse", "{\"type\":[\"object\",\"null\"],\"properties\":{" F("requested", TIME) "," F("ended", TIME) "," F("error", STR) "," F("by", STR) "," F("to", STR) "," F("node", STR) "," F("kept", LIST(STR)) "," F("note", STR) ","
      F("depth", STR) "," F("summary", STR) "," F("checks", LIST(STR)) "," F("recovery_ms", INT) "}}"},
  {"Backup", OBJECT(F("id", STR) "," F("project", STR) "," F("service", STR) ","
      F("state", "{\"type\":\"string\",\"enum\":[\"waiting\",\"running\",\"complete\",\"incomplete\",\"failed\",\"missing\"]}") ","
      F("method", STR) "," F("engine", STR) "," F("pause_ms", INT) ","
      F("incomplete", STR) "," F("restore_warning", STR) "," F("excludes", BOOL) "," F("slot", STR) "," F("member", INT) "," F("by_command", BOOL) "," F("name", STR) "," F("newest", BOOL) "," F("others", LIST(STR)) "," F("by", STR) "," F("requested", TIME) "," F("ended", TIME) ","
      F("error", STR) "," F("node", STR) "," F("volumes", LIST(STR)) "," F("targets", LIST(OBJECT(F("target", STR) "," F("snapshot", STR) "," F("error", STR)))) ","
      F("size", INT) "," F("added", INT) "," F("restore", REF("BackupUse")) "," F("verify", REF("BackupUse")) ","
      F("progress", "{\"type\":[\"object\",\"null\"],\"properties\":{" F("step", STR) "," F("percent", INT) "}}"))},
  {"BackupKey", OBJECT(F("key", STR) "," F("backup", STR))},
  {"Backups", OBJECT(F("backups", LIST(REF("Backup"))) "," F("has_targets", BOOL))},
  {"BackupTarget", OBJECT(F("type", "{\"type\":\"string\",\"enum\":[\"local\",\"s3\"]}") "," F("path", STR) "," F("endpoint", STR) "," F("bucket", STR) "," F("region", STR) ","
      F("access_key", STR) "," F("secret_key", STR))},
  {"BackupSettings", OBJECT(F("has_key", BOOL) "," F("backup", OBJECT(F("enabled", BOOL) "," F("schedule", STR) "," F("retention_days", INT) "," F("keep_daily", INT) ","
      F("keep_weekly", INT) "," F("keep_monthly", INT) "," F("keep_min", INT) "," F("verify", "{\"type\":\"string\",\"enum\":[\"never\",\"daily\",\"weekly\",\"monthly\"]}") "," F("targets", LIST(REF("BackupTarget"))))))},
  {"Secret", OBJECT(F("name", STR) "," F("project", "{\"type\":[\"string\",\"null\"]}") "," F("version", INT) "," F("updated", TIME) "," F("updated_by", STR) ","
      F("cluster", BOOL) "," F("used_by", LIST(STR)))},
  {"Secrets", OBJECT(F("secrets", LIST(REF("Secret"))))},
  {"SecretValue", "{\"type\":\"object\",\"additionalProperties\":false,\"properties\":{\"value\":" STR ",\"value_base64\":{\"type\":\"string\",\"contentEncoding\":\"base64\"}}}"},
  {"SecretImport", "{\"type\":\"object\",\"additionalProperties\":false,\"required\":[\"secrets\"],\"properties\":{\"secrets\":{\"type\":\"object\",\"additionalProperties\":" STR "}}}"},
  {"EncryptedSecrets", "{\"type\":\"object\",\"additionalProperties\":false,\"minProperties\":1,\"maxProperties\":1,\"properties\":{\"file\":" STR "," F("revert", MAP(INT)) "}}"},
  {"SecretChange", OBJECT(F("changed", LIST(STR)) "," F("unchanged", LIST(STR)) "," F("kept", LIST(STR)) "," F("versions", MAP(INT)) "," F("outdated", LIST(STR)) "," F("project", "{\"type\":[\"string\",\"null\"]}"))},
  {"SecretRotation", OBJECT(F("resealed", INT) "," F("key_id", STR))},
  {"Run", OBJECT(F("job", STR) "," F("run", "{\"type\":[\"integer\",\"null\"]}") ","
      F("state", "{\"type\":\"string\",\"enum\":[\"pending\",\"running\",\"succeeded\",\"failed\",\"timed_out\",\"skipped\",\"stopped\",\"forgotten\"]}") ","
      F("revision", INT) "," F("by", STR) "," F("scheduled", TIME) "," F("started", TIME) "," F("ended", TIME) "," F("next_try", TIME) "," F("attempts", INT) ","
      F("exit_code", "{\"type\":[\"integer\",\"null\"]}") "," F("reason", STR) "," F("node", STR) "," F("instance", STR) "," F("log", STR))},
  {"Job", OBJECT(F("project", STR) "," F("name", STR) "," F("status", STR) "," F("image", STR) "," F("revision", INT) "," F("task", BOOL) "," F("stopped", BOOL) ","
      F("schedule", STR) "," F("tz", STR) "," F("overlap", STR) "," F("next", TIME) "," F("last_success", TIME) "," F("error", STR) "," F("running", INT) "," F("runs", LIST(REF("Run"))))},
  {"Jobs", OBJECT(F("jobs", LIST(REF("Job"))))},
  {"Tasks", OBJECT(F("tasks", LIST(REF("Job"))))},
  {"JobDetail", OBJECT(F("etag", STR) "," F("job", REF("Job")) "," F("spec", REF("JobSpec")) "," F("instances", LIST(REF("Instance"))))},
  {"JobExplanation", OBJECT(F("job", REF("Job")) "," F("last_run", INT) ","
      F("instances", LIST(OBJECT(F("id", STR) "," F("node", STR) "," F("state", STR) "," F("reason", STR) "," F("revision", INT) "," F("restarts", INT) ","
        F("since", TIME) "," F("next_try", TIME) "," F("progress", STR) "," LAST_END "," F("containers", LIST(REF("Sidecar"))) "," F("verdicts", LIST(REF("Verdict")))))))},
#define BUILD_KEYS F("number", INT) "," F("state", STR) "," F("by", STR) "," F("commit", STR) "," F("subject", STR) "," F("node", STR) "," F("created", TIME) "," F("started", TIME) "," F("ended", TIME) "," F("image", STR) "," F("error", STR)
  {"Builds", OBJECT(F("builds", LIST(OBJECT(BUILD_KEYS))))},
  {"AllBuilds", OBJECT(F("builds", LIST(OBJECT(F("project", STR) "," F("service", STR) "," BUILD_KEYS))))},
  {API_ARCHIVE, "{\"type\":\"string\",\"format\":\"binary\"}"},
  {"BuildForDeploy", OBJECT(F("build", INT) "," F("image", STR) "," F("accepts_secrets", BOOL))},
  {"BuildNumber", OBJECT(F("build", INT))},
  {"Environment", OBJECT(F("name", STR) "," F("from", STR) "," F("state", STR) "," F("message", STR) "," F("address", STR) "," F("branch", STR) "," F("commit", STR) "," F("pull_request", INT) "," F("fork", BOOL) "," F("created_by", STR) "," F("created", TIME) "," F("expires", TIME))},
  {"Environments", OBJECT(F("environments", LIST(REF("Environment"))))},
  {"NewEnvironment", OBJECT(F("name", STR) "," F("from", STR) "," F("branch", STR) "," F("ttl", STR))},
#define LAST_BACKUP F("last_backup", "{\"type\":[\"object\",\"null\"],\"properties\":{" F("id", STR) "," F("time", TIME) "," F("by_command", BOOL) "," F("only_on_node", BOOL) "}}")
#define VOLUME_SIZE F("size", "{\"type\":[\"integer\",\"null\"]}")
#define STANDBY F("standby", "{\"type\":[\"object\",\"null\"],\"properties\":{" F("interval_ms", INT) "," F("node", STR) "," F("time", TIME) "," F("age_ms", "{\"type\":[\"integer\",\"null\"]}") "," \
      F("copying", BOOL) "," F("error", STR) "," F("problem", STR) "," F("pause_ms", INT) "," F("bytes", INT) "," F("with", LIST(STR)) "," F("without", LIST(STR)) "}}")
#define VOLUME_KEYS STANDBY "," F("project", STR) "," F("name", STR) "," F("slot", STR) "," F("member", INT) "," F("node", STR) "," F("state", STR) "," F("awaits_seed", BOOL) "," F("seed_note", STR) "," F("seed_version", STR) "," F("seed_settled", BOOL) "," F("seed_stored", BOOL) "," F("seed_kept", STR) "," F("created", TIME) "," F("services", LIST(STR)) "," F("jobs", LIST(STR)) "," LAST_BACKUP
#define VOLUME_OPERATION "{\"type\":[\"object\",\"null\"],\"properties\":{" F("id", STR) "," F("kind", STR) "," F("phase", STR) "," F("node", STR) "," F("by", STR) "," \
      F("backup", STR) "," F("requested", TIME) "," F("ended", TIME) "," F("error", STR) "}}"
#define SEED_PATHS OBJECT(F("count", INT) "," F("files", LIST(OBJECT(F("path", STR) "," F("reason", STR)))))
  {"SeedReport", OBJECT(F("received", INT) "," F("report", OBJECT(F("version", STR) "," F("needed", STR) "," F("applied", BOOL) "," F("empty", BOOL) "," F("inferred", BOOL) ","
                        F("matches_deployed", BOOL) "," F("needs_new_version", BOOL) "," F("adds_database", BOOL) "," F("database_absent", BOOL) "," F("keeps_access", SEED_PATHS) "," F("undeletable", SEED_PATHS) ","
                        F("reverted", SEED_PATHS) "," F("updated", SEED_PATHS) "," F("deleted", SEED_PATHS) "," F("kept", SEED_PATHS) "," F("conflicts", SEED_PATHS))))},
  {"Volumes", OBJECT(F("seed_sync", BOOL) "," F("volumes", LIST(OBJECT(VOLUME_KEYS "," F("copy", INT) "," F("in_use", BOOL) "," F("old", BOOL) "," VOLUME_SIZE))))},
  {"Volume", OBJECT(VOLUME_KEYS "," F("id", STR) "," F("reason", STR) "," F("storage", STR) ","
      F("copies", LIST(OBJECT(F("number", INT) "," F("node", STR) "," F("role", STR) "," F("docker_name", STR) "," F("origin", STR) "," F("since", TIME) ","
      F("expires", TIME) "," VOLUME_SIZE))) "," F("operation", VOLUME_OPERATION) "," F("last_operation", VOLUME_OPERATION))},
  {"MemberReplacement", OBJECT(F("member", INT) "," F("node", STR) "," F("force", BOOL) "," F("dry_run", BOOL))},
  {"ReplacedMember", OBJECT(F("member", INT) "," F("from", STR) "," F("node", STR) "," F("volumes", LIST(STR)) "," F("operation", STR))},
  {"VolumeRevert", OBJECT(F("copy", INT))},
  {"VolumeFailover", OBJECT(F("allow_empty", BOOL) "," F("dry_run", BOOL))},
  {"VolumeRename", OBJECT(F("to", STR) "," F("replace", BOOL))},
  {"VolumeChange", OBJECT(F("volume", STR) "," F("operation", STR))},
  {"RemovedNode", OBJECT(F("removed", STR) "," F("volumes", LIST(OBJECT(F("volume", STR) "," F("recovering", BOOL) "," LAST_BACKUP))))},
  {"VolumeMove", OBJECT(F("node", STR))},
  {"Rebalance", OBJECT(F("moves", LIST(OBJECT(F("instance", STR) "," F("from", STR) "," F("to", STR) "," F("memory", INT)))) "," F("reason", STR))},
  {"MetricsHistory", OBJECT(F("interval", INT) "," F("start", TIME) "," F("series", LIST(OBJECT(F("node", STR) "," F("service", STR) "," F("metric", STR) ","
      F("values", LIST(NUM_NULL))))))},
  {"Changes", OBJECT(F("cut", BOOL) "," F("changes", LIST(OBJECT(F("time", TIME) "," F("what", STR) "," F("service", STR) "," F("text", STR) "," F("by", STR) ","
      F("count", INT) "," F("last_time", TIME) "," F("diff", STR)))))},
  {"Cleanup", OBJECT(F("freed", INT) "," F("nodes", LIST(OBJECT(F("node", STR) "," F("freed", INT) "," F("more", INT) "," F("error", STR) ","
      F("items", LIST(OBJECT(F("kind", "{\"type\":\"string\",\"enum\":[\"image\",\"container\",\"volume\",\"cache\"]}") "," F("name", STR) "," F("bytes", INT) ","
        F("error", STR))))))))},
  {"Paused", OBJECT(F("paused", LIST(STR)))},
  {"Resumed", OBJECT(F("resumed", LIST(STR)))},
  {"JobDone", OBJECT(F("job", STR) "," F("changed", BOOL) "," F("revision", INT))},
  {"Task", "{\"type\":\"object\",\"required\":[\"image\"],\"additionalProperties\":false,\"properties\":{" F("image", STR) "," F("name", STR) "," F("project", STR) ","
      F("command", LIST(STR)) "," F("entrypoint", LIST(STR)) "," F("env", "{\"type\":\"object\",\"additionalProperties\":" STR "}") ","
      F("labels", "{\"type\":\"object\",\"additionalProperties\":" STR "}") "," F("memory", "{\"type\":[\"string\",\"integer\"]}") "," F("cpu", NUM) ","
      F("portBindings", "{\"type\":\"object\",\"additionalProperties\":{\"type\":[\"string\",\"integer\"]}}") ","
      F("nodeSelectors", "{\"type\":\"object\",\"additionalProperties\":" STR "}") ","
      F("restartPolicy", "{\"type\":\"string\",\"enum\":[\"no\",\"never\"]}") "," F("retries", INT) "," F("reschedule", BOOL) "," F("timeout", STR) "," F("user", STR) "," F("workdir", STR) "}}"},
  {"NewToken", "{\"type\":\"object\",\"required\":[\"name\",\"role\"],\"additionalProperties\":false,\"properties\":{\"name\":{\"type\":\"string\"},"
      "\"role\":{\"type\":\"string\",\"enum\":[\"admin\",\"deployer\",\"viewer\",\"node\"]},\"uses\":{\"type\":\"integer\"},\"masters\":{\"type\":\"boolean\"},\"projects\":{\"type\":\"array\",\"maxItems\":64,\"items\":" STR "},"
      "\"expires\":{\"type\":[\"string\",\"null\"]}}}"},
  {"Token", OBJECT(F("name", STR) "," F("role", "{\"type\":\"string\",\"enum\":[\"admin\",\"deployer\",\"viewer\",\"node\"]}") "," F("uses", INT) "," F("projects", LIST(STR)) ","
      F("created", TIME) "," F("created_by", STR) "," F("expires", TIME) "," F("expired", BOOL) "," F("last_used", TIME) "," F("declared", BOOL) ","
      F("yours", BOOL))},
  {"Certificate", OBJECT(F("name", STR) "," F("service", STR) ","
      F("state", "{\"type\":\"string\",\"enum\":[\"valid\",\"expired\",\"failed\",\"ordered\",\"none\"]}") ","
      F("own", BOOL) "," F("issued", TIME) "," F("expires", TIME) "," F("renews", TIME) "," F("error", STR) "," F("next_try", TIME))},
  {"CertificateDetail", OBJECT(F("name", STR) "," F("services", LIST(STR)) ","
      F("state", "{\"type\":\"string\",\"enum\":[\"valid\",\"expired\",\"failed\",\"ordered\",\"none\"]}") ","
      F("own", BOOL) "," F("issued", TIME) "," F("expires", TIME) "," F("renews", TIME) "," F("error", STR) "," F("next_try", TIME) ","
      F("served_by", STR) "," F("issuer", STR) "," F("challenge", STR) ","
      F("checks", LIST(OBJECT(F("check", STR) "," F("level", STR) "," F("text", STR)))) "," F("renewal_reason", STR) "," F("failures", INT) "," F("advice", STR))},
  {"DomainDns", OBJECT(F("state", "{\"type\":\"string\",\"enum\":[\"ok\",\"proxy\",\"elsewhere\",\"missing\",\"unknown\"]}") ","
      F("addresses", LIST(OBJECT(F("address", STR) "," F("of", "{\"type\":\"string\",\"enum\":[\"node\",\"proxy\",\"other\"]}")))) "," F("expected", STR) "," F("error", STR))},
  {"OwnCertificate", OBJECT(F("chain", STR) "," F("key", STR))},
  {"Certificates", OBJECT(F("certificates", LIST(REF("Certificate"))))},
  {"Tokens", OBJECT(F("tokens", LIST(REF("Token"))))},
  {"OneToken", OBJECT(F("token", REF("Token")))},
  {"CreatedToken", OBJECT(F("value", STR) "," F("token", REF("Token")))},
#define WEBHOOK_KEYS "\"additionalProperties\":false,\"properties\":{" F("previews", STR) "," F("repo", STR) "," F("service_name", STR) "," F("project", STR) "," \
      F("branch", STR) "," F("infra", BOOL) "," F("secret", "{\"type\":\"string\",\"minLength\":16,\"maxLength\":256}") "," F("new_secret", BOOL) "}"
  {"NewWebhook", "{\"type\":\"object\",\"description\":\"Requires secret, or new_secret to generate one and return it in the response.\"," WEBHOOK_KEYS "}"},
  {"WebhookChange", "{\"type\":\"object\",\"description\":\"Set service_name, previews or infra to change the target. An empty branch matches all branches.\"," WEBHOOK_KEYS "}"},
  {"WebhookDelivery", OBJECT(F("webhook", STR) "," F("service", STR) "," F("time", TIME) "," F("host", STR) "," F("event", STR) "," F("branch", STR) "," F("sha", STR) ","
      F("result", "{\"type\":\"string\",\"enum\":[\"deployed\",\"ignored\",\"failed\"]}") "," F("message", STR))},
  {"Webhook", OBJECT(F("id", STR) "," F("repo", STR) "," F("service", STR) "," F("infra", BOOL) "," F("previews", "{\"type\":[\"string\",\"null\"]}") "," F("branch", "{\"type\":[\"string\",\"null\"]}") "," F("created", TIME) ","
      F("created_by", STR) "," F("deliveries", LIST(REF("WebhookDelivery"))))},
  {"Webhooks", OBJECT(F("webhooks", LIST(REF("Webhook"))) "," F("url", STR))},
  {"OneWebhook", OBJECT(F("webhook", REF("Webhook")) "," F("url", STR) "," F("secret", STR))},
  {"Delivery", "{\"type\":\"object\",\"description\":\"The git host's payload. A CI job sends repo, ref and sha.\",\"properties\":{" F("repo", STR) "," F("ref", STR) "," F("sha", STR) "}}"},
  {"Deliveries", OBJECT(F("deliveries", LIST(REF("WebhookDelivery"))))},
  {"Git", OBJECT(F("repo", "{\"type\":[\"string\",\"null\"]}") "," F("branch", "{\"type\":[\"string\",\"null\"]}") "," F("commit", STR) "," F("subject", STR) ","
      F("result", "{\"type\":\"string\",\"enum\":[\"\",\"deploying\",\"deployed\",\"failed\",\"held\"]}") "," F("message", STR) "," F("time", TIME) ","
      F("fetch_error", STR) "," F("busy", BOOL) "," F("services", LIST(STR)))},
  {"GitKey", OBJECT(F("public_key", STR))},
  {"GitChange", OBJECT(F("toml", STR) "," F("message", STR) "," F("secrets", MAP(STR)))},
  {"GitProject", OBJECT(F("has_repo", BOOL) "," F("repo", STR) "," F("require_signed", BOOL) "," F("has_key", BOOL) "," F("services", LIST(STR)) ","
      F("commit", STR) "," F("result", STR) "," F("message", STR))},
  {"GitAddition", OBJECT(F("files", MAP(STR)) "," F("environment", MAP(STR)) "," F("secrets", MAP(STR)) "," F("initial_secrets", MAP(STR)) "," F("message", STR))},
  {"RepositoryQuestion", OBJECT(F("project", STR) "," F("build", OBJECT(F("repo", STR) "," F("branch", STR) "," F("context", STR))))},
  {"RepositoryOutline", OBJECT(F("branch", STR) "," F("commit", STR) "," F("subject", STR) "," F("builder", "{\"type\":\"string\",\"enum\":[\"dockerfile\",\"static\",\"nixpacks\"]}") "," F("port", INT))},
  {"Template", OBJECT(F("name", STR) "," F("summary", STR))},
  {"Templates", OBJECT(F("templates", LIST(REF("Template"))) "," F("databases", LIST(REF("Template"))))},
  {"TemplateUse", OBJECT(F("project", STR) "," F("domain", STR))},
  {"DatabaseUse", OBJECT(F("project", STR) "," F("name", STR) "," F("replicas", INT) "," F("major", INT) "," F("archive", STR) "," F("region", STR))},
  {"TemplateFiles", OBJECT(F("files", MAP(STR)) "," F("initial_secrets", MAP(STR)) "," F("kept_secrets", LIST(STR)) "," F("needed_secrets", LIST(STR)) ","
      F("connection_url", STR))},
  {"ComposeOutline", OBJECT(F("services", LIST(OBJECT(F("key", STR) "," F("name", STR) "," F("image", STR) "," F("port", INT) "," F("domain", STR) "," F("builds_folder", BOOL)))) ","
      F("unset", LIST(OBJECT(F("name", STR) "," F("required", BOOL) "," F("secret", BOOL)))) "," F("secrets", LIST(STR)))},
  {"EnvFile", OBJECT(F("text", STR))},
  {"EnvVariables", OBJECT(F("variables", LIST(OBJECT(F("name", STR) "," F("value", STR) "," F("uses", LIST(STR))))))},
  {"GitCommit", OBJECT(F("commit", STR))},
  {"Drift", OBJECT(F("commit", STR) "," F("subject", STR) "," F("changes", LIST(REF("PlannedChange"))) "," F("cluster_changed", BOOL) "," F("secrets", LIST(OBJECT(F("project", STR) "," F("changed", LIST(STR)) "," F("error", STR)))) "," F("by_hand", LIST(OBJECT(F("service", STR) "," F("change", STR)))))},
  {"RegistryLogin", "{\"type\":\"object\",\"required\":[\"host\",\"username\",\"password\"],\"additionalProperties\":false,\"properties\":{" F("host", STR) ","
      F("username", STR) "," F("password", STR) "," F("expires", "{\"type\":[\"string\",\"null\"]}") "}}"},
  {"Registry", OBJECT(F("host", STR) "," F("project", "{\"type\":[\"string\",\"null\"]}") "," F("username", STR) "," F("updated", TIME) "," F("updated_by", STR) ","
      F("expires", TIME))},
  {"Registries", OBJECT(F("registries", LIST(REF("Registry"))))},
  {"Module", OBJECT(F("module", "{\"type\":\"string\",\"contentEncoding\":\"base64\"}"))},
  {"ModuleParts", OBJECT(F("parts", LIST(STR)) "," F("content", "{\"type\":\"string\",\"contentEncoding\":\"base64\"}"))},
  {"MissingParts", OBJECT(F("missing", LIST(STR)))},
  {"OneRegistry", OBJECT(F("registry", REF("Registry")))},
  {"Removed", OBJECT(F("removed", STR))},
  {"AuditEntry", OBJECT(F("id", STR) "," F("revision", INT) "," F("time", TIME) "," F("actor", STR) "," F("from", STR) "," F("method", STR) "," F("path", STR) ","
      F("target", STR) "," F("project", STR) "," F("status", INT) "," F("result", STR) "," F("reason", STR) "," F("count", INT))},
  {"Audit", OBJECT(F("entries", LIST(REF("AuditEntry"))) "," F("revision", INT))},
  {"Nodes", OBJECT(F("nodes", LIST(REF("Node"))))},
  {"NewestVersion", OBJECT(F("newest", STR) "," F("newer", BOOL) "," F("channel", STR) "," F("remark", STR))},
  {"ClusterUpdate", OBJECT(F("version", STR))},
  {"OneNode", OBJECT(F("node", REF("Node")))},
  {"Labels", "{\"type\":\"object\",\"required\":[\"labels\"],\"properties\":{\"labels\":{\"type\":\"object\",\"additionalProperties\":{\"type\":[\"string\",\"null\"]}}}}"},
  {"Join", "{\"type\":\"object\",\"required\":[\"name\",\"address\",\"keys\"],\"properties\":{\"name\":{\"type\":\"string\"},\"address\":{\"type\":\"string\"},"
      "\"master\":" BOOL ",\"keys\":" OBJECT(F("agent", STR) "," F("proxy", STR) "," F("keeper", STR) "," F("scheduler", STR) "," F("apiserver", STR) ","
      F("store", STR)) "}}"},
  {"Witness", "{\"type\":\"object\",\"required\":[\"name\",\"address\",\"store_key\"],\"properties\":{\"name\":" STR ",\"address\":" STR ",\"store_key\":" STR "}}"},
  {"NodeKeys", OBJECT(F("keys", OBJECT(F("agent", STR) "," F("proxy", STR) "," F("keeper", STR) "," F("scheduler", STR) "," F("apiserver", STR) "," F("store", STR))))},
  {"AnnouncedKeys", OBJECT(F("stores_ready", BOOL) "," F("missed", LIST(STR)))},
  {"ClusterKeys", OBJECT(F("cluster_id", STR) "," F("ca_pem", STR) "," F("ca_sha256", STR) "," F("ca_expires", TIME) ","
      F("masters", LIST(OBJECT(F("name", STR) "," F("address", STR) "," F("key", STR) "," F("next_key", STR) "," F("store_key", STR)))) ","
      F("unfinished", LIST(OBJECT(F("node", STR) "," F("switched", BOOL)))))},
  {"Witnessing", OBJECT(F("node", STR) "," F("connected", BOOL) "," F("cluster_id", STR) "," F("ca_pem", STR))},
  {"Masters", OBJECT(F("masters", LIST(OBJECT(F("name", STR) "," F("address", STR) "," F("witness", BOOL) ","
      F("store", "{\"type\":\"string\",\"enum\":[\"leader\",\"voter\",\"learner\",\"joining\",\"etcd\"]}") "," F("connected", BOOL)))))},
  {"Promoted", OBJECT(F("promoted", STR))},
  {"JoinRequirements", OBJECT(F("cluster_id", STR) "," F("client_address", STR) "," F("subnet", STR) "," F("wireguard", BOOL) "," F("gateway_port", INT) ","
      F("raft_port", INT) "," F("masters", LIST(OBJECT(F("name", STR) "," F("address", STR) "," F("ready", BOOL)))))},
  {"JoinAddress", OBJECT(F("address", STR) "," F("public_address", STR) "," F("local", BOOL) "," F("open", BOOL) "," F("port", INT) "," F("ca_sha256", STR) "," F("packages", BOOL) "," F("listen", LIST(STR)))},
  {"Joined", OBJECT(F("node", STR) "," F("address", STR) "," F("cluster_id", STR) "," F("ca_pem", STR) "," F("gateway_port", INT) ","
      F("ports", OBJECT(F("api", INT) "," F("gateway", INT) "," F("store", INT) "," F("raft", INT))) ","
      F("masters", LIST(OBJECT(F("name", STR) "," F("address", STR) "," F("key", STR) "," F("store_key", STR)))))},
};
/* clang-format on */

static const char *permission_text(enum api_permission permission) {
  switch (permission) {
  case API_PERM_OPEN:
    return "open";
  case API_PERM_SIGNED:
    return "signed with a webhook's secret";
  case API_PERM_METRICS:
    return "open on loopback, else view";
  case API_PERM_JOIN:
    return "join";
  case API_PERM_VIEW:
    return "view";
  case API_PERM_OPERATE:
    return "operate";
  case API_PERM_DEPLOY:
    return "deploy";
  case API_PERM_ADMIN:
    return "admin";
  case API_PERM_END:
    break;
  }
  return "";
}

static json_t *reference(const char *name) {
  char text[96];
  snprintf(text, sizeof text, "#/components/schemas/%s", name);
  return json_pack("{s:s}", "$ref", text);
}

static json_t *reply_content(const struct api_route *route) {
  if (strcmp(route->gives, "WebSocket") == 0) /* 101: OpenAPI can't describe a WebSocket */
    return json_object();
  if (strcmp(route->gives, "text") == 0)
    return json_pack("{s:{s:{s:s}}}", "text/plain", "schema", "type", "string");
  json_t *content = json_pack("{s:{s:o}}", "application/json", "schema", reference(route->gives));
  if (content && (strstr(route->query, "wait:") || strstr(route->query, "follow:")))
    json_object_set_new(content, "text/event-stream", json_pack("{s:{s:s}}", "schema", "type", "string"));
  return content;
}

/* 202: accepted and not finished yet; 200: finished, or followed to its end (wait); 101: the connection changes its protocol. */
static json_t *responses(const struct api_route *route) {
  bool later = strcmp(route->method, "POST") == 0 && strcmp(route->gives, "Run") == 0;
  json_t *all = json_pack("{s:{s:s,s:{s:{s:o}}}}", "default", "description", "an error", "content", "application/json", "schema", reference("Error"));
  json_t *done = json_pack("{s:s,s:o}", "description", later ? "accepted; with wait, finished" : "done", "content", reply_content(route));
  if (!all || !done) {
    json_decref(all);
    json_decref(done);
    return NULL;
  }
  json_object_set(all, strcmp(route->gives, "WebSocket") == 0 ? "101" : "200", done);
  if (later)
    json_object_set(all, "202", done);
  json_decref(done);
  return all;
}

static json_t *parameters(const struct api_route *route) {
  json_t *list = json_array();
  if (strchr(route->path, '{'))
    json_array_append_new(list, json_pack("{s:s,s:s,s:b,s:{s:s}}", "name", "name", "in", "path", "required", 1, "schema", "type", "string"));
  if (route->handler == api_post_deploy)
    json_array_append_new(list, json_pack("{s:s,s:s,s:{s:s}}", "name", "Orca-Source", "in", "header", "schema", "type", "string"));
  if (preconditions_supported(route))
    json_array_append_new(list, json_pack("{s:s,s:s,s:{s:s}}", "name", "If-Match", "in", "header", "schema", "type", "string"));
  for (const char *p = route->query; *p;) {
    char name[32], type[16];
    int used = 0;
    if (sscanf(p, "%31[^:]:%15s%n", name, type, &used) != 2)
      break;
    json_array_append_new(list, json_pack("{s:s,s:s,s:{s:s}}", "name", name, "in", "query", "schema", "type", type));
    p += used;
    p += strspn(p, " ");
  }
  return list;
}

static json_t *operation(const struct api_route *route) {
  char id[96];
  size_t n = 0;
  for (const char *p = route->method; *p && n < sizeof id - 1; p++)
    id[n++] = (char)tolower((unsigned char)*p);
  for (const char *p = route->path; *p && n < sizeof id - 1; p++)
    id[n++] = isalnum((unsigned char)*p) ? *p : '_';
  id[n] = 0;
  json_t *op = json_pack("{s:s,s:s,s:s,s:o,s:o}", "operationId", id, "summary", route->summary, "x-permission", permission_text(route->permission),
                         "parameters", parameters(route), "responses", responses(route));
  if (op && route->takes)
    json_object_set_new(op, "requestBody",
                        json_pack("{s:b,s:{s:{s:o}}}", "required", 1, "content",
                                  strcmp(route->takes, API_ARCHIVE) == 0 ? "application/x-tar" : "application/json", "schema",
                                  reference(route->takes)));
  if (op && (route->permission == API_PERM_OPEN || route->permission == API_PERM_SIGNED))
    json_object_set_new(op, "security", json_array());
  return op;
}

static json_t *paths(void) {
  json_t *all = json_object();
  for (size_t i = 0; i < api_route_count; i++) {
    char method[8];
    const char *m = api_routes[i].method;
    size_t n = 0;
    for (; m[n] && n < sizeof method - 1; n++)
      method[n] = (char)tolower((unsigned char)m[n]);
    method[n] = 0;
    json_t *path = json_object_get(all, api_routes[i].path);
    if (!path) {
      path = json_object();
      json_object_set_new(all, api_routes[i].path, path);
    }
    json_object_set_new(path, method, operation(&api_routes[i]));
  }
  return all;
}

json_t *api_openapi(void) {
  json_t *components = json_object();
  for (size_t i = 0; i < sizeof schemas / sizeof schemas[0]; i++)
    json_object_set_new(components, schemas[i].name, json_loads(schemas[i].json, 0, NULL));
  json_object_set_new(components, "ServiceSpec", spec_json_schema_service());
  json_object_set_new(components, "JobSpec", spec_json_schema_job());
  json_object_set_new(components, "ClusterSpec", spec_json_schema_cluster());
  return json_pack("{s:s,s:{s:s,s:s},s:[{s:[]}],s:o,s:{s:{s:{s:s,s:s}},s:o}}", "openapi", "3.1.0", "info", "title", "orca", "version", orca_version,
                   "security", "token", "paths", paths(), "components", "securitySchemes", "token", "type", "http", "scheme", "bearer", "schemas",
                   components);
}

void api_get_openapi(struct api_request *r) {
  json_t *document = api_openapi();
  char *text = document ? json_dumps(document, JSON_COMPACT) : NULL;
  json_decref(document);
  if (!text) {
    api_fail_with(r, ERR_MEMORY, "not enough memory for the document");
    return;
  }
  buf_add_str(&r->out, text);
  free(text);
  api_reply_text(r, 200, "application/json");
}
