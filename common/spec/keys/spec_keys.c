/* Keys of cluster.toml; larger tables stand in keys_*.c. Order here is the order of printing and of the reference. */
#include "common/overlay/overlay.h"
#include "common/spec/keys/spec_keys.h"

static const struct spec_choice challenges[] = {{"http-01", MODEL__ACME_CHALLENGE__ACME_HTTP_01, false, false},
                                                {"dns-01", MODEL__ACME_CHALLENGE__ACME_DNS_01, false, false},
                                                {"tls-alpn-01", MODEL__ACME_CHALLENGE__ACME_TLS_ALPN_01, false, false},
                                                END};
static const struct spec_choice backup_targets[] = {
    {"local", MODEL__BACKUP_TARGET_TYPE__BACKUP_LOCAL, false, false}, {"s3", MODEL__BACKUP_TARGET_TYPE__BACKUP_S3, false, false}, END};
static const struct spec_choice backup_verifies[] = {{"never", MODEL__BACKUP_VERIFY__VERIFY_NEVER, false, false},
                                                     {"daily", MODEL__BACKUP_VERIFY__VERIFY_DAILY, false, false},
                                                     {"weekly", MODEL__BACKUP_VERIFY__VERIFY_WEEKLY, false, false},
                                                     {"monthly", MODEL__BACKUP_VERIFY__VERIFY_MONTHLY, false, false},
                                                     END};
static const struct spec_choice git_hosts[] = {{"github", 0, false, false}, {"gitlab", 0, false, false}, {"gitea", 0, false, false}, END};
static const struct spec_choice roles[] = {{"admin", 0, false, false}, {"deployer", 0, false, false}, {"viewer", 0, false, false}, END};
static const struct spec_choice log_levels[] = {{"trace", 0, false, false}, {"debug", 0, false, false}, {"info", 0, false, false},
                                                {"warn", 0, false, false},  {"error", 0, false, false}, END};

static const struct spec_key cluster_keys[] = {
    {.name = "name", .kind = SPEC_STRING, .check = spec_check_name, .help = "The cluster's name."},
    {.name = "domain",
     .kind = SPEC_STRING,
     .read = spec_read_cluster_domain,
     .help = "orca.DOMAIN serves the API over HTTPS, through the masters' proxies."},
    {.name = "log_level", .kind = SPEC_CHOICE, .choices = log_levels, .otherwise = "\"info\"", .help = "What the daemons log."},
    {.name = "node_ttl",
     .kind = SPEC_DURATION,
     .field = "node_ttl_ms",
     .min = 100,
     .max = 3600 * 1000,
     .otherwise = "\"1s\"",
     .help = "A node whose agent's conversation with the masters has been gone for this long is unreachable."},
};
static const struct spec_table cluster_table = {"[cluster]", "The cluster as a whole.", &model__cluster_spec__descriptor, KEYS(cluster_keys)};

static const struct spec_key api_keys[] = {
    {.name = "listen",
     .kind = SPEC_STRINGS,
     .field = "api_listen",
     .check = spec_check_listen,
     .otherwise = "(none)",
     .help = "Where the REST API listens beside the node's own address, which orcactl's context names and which stays open. Any other than loopback "
             "needs TLS."},
    {.name = "tls",
     .kind = SPEC_BOOL,
     .field = "api_tls",
     .otherwise = "false",
     .help = "orca-proxy listens on the addresses of `listen` that are not loopback: TLS 1.3 with a certificate of the cluster's own CA, which "
             "orcactl pins by its hash."},
};
static const struct spec_table api_table = {"[api]", "The REST API.", &model__cluster_spec__descriptor, KEYS(api_keys), .finish = spec_finish_api};

static const struct spec_key node_keys[] = {
    {.name = "name", .kind = SPEC_STRING, .check = spec_check_name, .help = "The node's name; or its address."},
    {.name = "address", .kind = SPEC_STRING, .check = spec_check_host, .help = "The node's address."},
    {.name = "labels", .kind = SPEC_MAP, .check_name = spec_check_label_name, .help = "Labels for placement."},
    {.name = "gpus", .kind = SPEC_TABLES, .table = &spec_node_gpu_table, .help = "Its graphics processors."},
    {.name = "projects",
     .kind = SPEC_STRINGS,
     .flags = SPEC_NO_REFS,
     .check = spec_check_name,
     .otherwise = "(all)",
     .help = "What it may run, and so whose secrets it may receive."},
};
static const struct spec_table node_table = {"[[node]]", "Labels and hardware of a node. Nodes join by token, not by being named here.",
                                             &model__node_decl__descriptor, KEYS(node_keys), .finish = spec_finish_node};

static const struct spec_key cluster_proxy_keys[] = {
    {.name = "http_port", .kind = SPEC_INTEGER, .min = 1, .max = 65535, .otherwise = "(node.toml's, 80)", .help = "HTTP."},
    {.name = "https_port", .kind = SPEC_INTEGER, .min = 1, .max = 65535, .otherwise = "(node.toml's, 443)", .help = "HTTPS."},
    {.name = "trusted_proxies",
     .kind = SPEC_STRINGS,
     .check = spec_check_cidr,
     .help = "Networks whose X-Forwarded-For and PROXY protocol are believed."},
    {.name = "fallback",
     .kind = SPEC_STRING,
     .field = "proxy_fallback",
     .check = spec_check_fallback,
     .help = "Where HTTP requests for names go that no service has, like \"http://192.0.2.10:80\", for moving in step by step."},
};
static const struct spec_table cluster_proxy_table = {"[proxy]", "The proxies of all nodes.", &model__cluster_spec__descriptor,
                                                      KEYS(cluster_proxy_keys)};

static const struct spec_key logs_keys[] = {
    {.name = "max_size", .kind = SPEC_SIZE, .min = 4096, .max = INT64_C(1) << 40, .otherwise = "\"10Mi\"", .help = "Of one log file of a container."},
    {.name = "max_files", .kind = SPEC_INTEGER, .min = 1, .max = 1000, .otherwise = "3", .help = "Files kept of a container."},
    {.name = "forward", .kind = SPEC_TABLES, .table = &spec_forward_table, .help = "Where each node sends the logs, at most four."},
    {.name = "buffer",
     .kind = SPEC_SIZE,
     .min = 1 << 20,
     .max = BYTES_MAX,
     .otherwise = "\"256Mi\"",
     .help = "On each node, for lines that a target of `forward` has not taken."},
};
static const struct spec_table logs_table = {"[logs]", "The logs of containers that are made from then on.", &model__log_rotation__descriptor,
                                             KEYS(logs_keys)};

static const struct spec_key policy_keys[] = {
    {.name = "allow_privileged", .kind = SPEC_BOOL, .otherwise = "false", .help = "Services may be privileged."},
    {.name = "allow_host_network", .kind = SPEC_BOOL, .otherwise = "false", .help = "Services may use network = \"host\"."},
    {.name = "allow_devices", .kind = SPEC_STRINGS, .check = spec_check_device, .help = "Devices that services may use."},
    {.name = "allow_host_paths",
     .kind = SPEC_STRINGS,
     .check = spec_check_absolute,
     .help = "Host paths that services may mount, with all that lies below them."},
    {.name = "allow_caps", .kind = SPEC_STRINGS, .check = spec_check_cap, .help = "Capabilities that services may add."},
    {.name = "allow_volume_drivers",
     .kind = SPEC_STRINGS,
     .check = spec_check_driver,
     .otherwise = "([\"local\"])",
     .help =
         "Volume drivers that services may use. `nfs` and `cifs` stand for the driver `local` with options that reach other hosts. While the key is "
         "absent, volumes that were deployed before it existed stay allowed."},
};
static const struct spec_table policy_table = {"[policy]",
                                               "What services may ask for; nothing by default. Checked by the apiserver and again by the agent.",
                                               &model__policy__descriptor, KEYS(policy_keys)};

static const struct spec_key acme_keys[] = {
    {.name = "email",
     .kind = SPEC_STRING,
     .check = spec_check_email,
     .help = "Whom the certificate authority writes to. Orders begin once it is set."},
    {.name = "directory",
     .kind = SPEC_STRING,
     .check = spec_check_https_url,
     .otherwise = "\"https://acme-v02.api.letsencrypt.org/directory\"",
     .help = "The ACME server."},
    {.name = "ca_file",
     .kind = SPEC_STRING,
     .check = spec_check_absolute,
     .help = "A private ACME server's root certificate, a file on the masters."},
    {.name = "challenge",
     .kind = SPEC_CHOICE,
     .choices = challenges,
     .otherwise = "\"http-01\"",
     .help = "How control of a domain is shown. Wildcard domains always take dns-01."},
    {.name = "dns_provider",
     .kind = SPEC_STRING,
     .check = spec_check_dns_provider,
     .help =
         "For dns-01: who hosts the domains' DNS, by the name that `lego dnshelp` lists, like `hetzner` or `rfc2136`. Needs lego on the masters."},
    {.name = "dns_env",
     .kind = SPEC_MAP,
     .flags = SPEC_SECRETS,
     .check_name = spec_check_dns_variable,
     .help = "The provider's variables, as `lego dnshelp -c PROVIDER` lists them. Credentials are `${secrets.NAME}`, set with `--cluster`."},
    {.name = "dns_propagation_check",
     .kind = SPEC_BOOL,
     .otherwise = "true",
     .help = "lego waits until all name servers of the domain have the record. Turn it off where the masters can't ask these."},
    {.name = "dns_hook",
     .kind = SPEC_STRING,
     .check = spec_check_absolute,
     .help = "For dns-01 without `dns_provider`: a program on the masters, called with `present` or `cleanup`, the name of a TXT record and its "
             "value. It returns once the "
             "record is "
             "served."},
    {.name = "eab_key_id",
     .kind = SPEC_STRING,
     .check = spec_check_nonempty,
     .help = "For authorities that issue only to their customers (external account binding): the key identifier that they give."},
    {.name = "eab_hmac_key",
     .kind = SPEC_STRING,
     .flags = SPEC_SECRETS,
     .check = spec_check_is_secret,
     .help = "The HMAC key that belongs to it: `${secrets.NAME}`, a secret of the cluster."},
    {.name = "resolver",
     .kind = SPEC_STRING,
     .check = spec_check_resolver,
     .otherwise = "(the master's)",
     .help = "The DNS server that says where a domain leads, before its first order, and that lego asks: an IPv4 address, with a port or without. "
             "Set it where the masters' "
             "own servers answer otherwise than those on the Internet."},
};
static const struct spec_table acme_table = {"[acme]", "Certificates for the domains of services, ordered and renewed by themselves.",
                                             &model__acme__descriptor, KEYS(acme_keys), .finish = spec_finish_acme};

static const struct spec_key git_keys[] = {
    {.name = "repo",
     .kind = SPEC_STRING,
     .flags = SPEC_REQUIRED | SPEC_NO_REFS,
     .check = spec_check_git_url,
     .help = "Its address: `git@HOST:OWNER/NAME.git`, `ssh://` or `https://`. `orcactl git key` prints the key for SSH."},
    {.name = "branch",
     .kind = SPEC_STRING,
     .flags = SPEC_NO_REFS,
     .check = spec_check_git_branch,
     .otherwise = "\"main\"",
     .help = "The branch to deploy."},
    {.name = "interval",
     .kind = SPEC_DURATION,
     .field = "interval_ms",
     .min = 10000,
     .max = MS_MAX,
     .otherwise = "\"5m\"",
     .help = "How often the branch is looked at without a webhook."},
    {.name = "atomic",
     .kind = SPEC_BOOL,
     .otherwise = "false",
     .help = "When a service of a push fails, return all its services, as `orcactl deploy --atomic` does."},
    {.name = "require_signed", .kind = SPEC_BOOL, .otherwise = "false", .help = "Deploy a commit only when one of `signers` has signed it."},
    {.name = "signers",
     .kind = SPEC_STRINGS,
     .flags = SPEC_NO_REFS,
     .check = spec_check_ssh_key,
     .help = "SSH public keys, as in `~/.ssh/id_ed25519.pub`."},
    {.name = "host", .kind = SPEC_CHOICE, .choices = git_hosts, .help = "Whose API gets the result as the commit's status."},
    {.name = "status_token",
     .kind = SPEC_STRING,
     .flags = SPEC_SECRETS,
     .check = spec_check_is_secret,
     .help = "A token that may set commit statuses: `${secrets.NAME}`, a secret of the cluster."},
    {.name = "environment",
     .kind = SPEC_STRING,
     .flags = SPEC_NO_REFS,
     .check = spec_check_name,
     .help = "Deploy with the changes of `services/PROJECT/service.ENVIRONMENT.toml`, like `orcactl deploy --env NAME`."},
    {.name = "env",
     .kind = SPEC_MAP,
     .flags = SPEC_NO_REFS,
     .check_name = spec_check_env_name,
     .help = "The values of `${env.X}` in the repository's files."},
};
static const struct spec_table git_table = {"[git]", "The infra repository: each push to its branch is deployed.", &model__git_repo__descriptor,
                                            KEYS(git_keys), .finish = spec_finish_git};

static const struct spec_key token_keys[] = {
    {.name = "name", .kind = SPEC_STRING, .flags = SPEC_REQUIRED | SPEC_NO_REFS, .check = spec_check_name, .help = "Its name."},
    {.name = "value",
     .kind = SPEC_STRING,
     .check = spec_check_token_value,
     .help = "Its text, at least 32 random characters, as `${env.X}`. It stays with orcactl, which sends its hash."},
    {.name = "hash",
     .kind = SPEC_STRING,
     .flags = SPEC_NO_REFS | SPEC_NO_FIELD,
     .check = spec_check_sha256,
     .read = spec_read_token_hash,
     .write = spec_write_token_hash,
     .help = "In place of `value`: its SHA-256, in hex."},
    {.name = "role", .kind = SPEC_CHOICE, .flags = SPEC_REQUIRED, .choices = roles, .help = "What it may."},
    {.name = "projects",
     .kind = SPEC_STRINGS,
     .flags = SPEC_NO_REFS,
     .check = spec_check_name,
     .otherwise = "(all)",
     .help = "Of which projects; the others don't exist for it."},
};
static const struct spec_table token_table = {"[[token]]",
                                              "Tokens of the API that come and go with this file; others are made by `orcactl token create`.",
                                              &model__token_decl__descriptor, KEYS(token_keys), .finish = spec_finish_token};
static const struct spec_key backup_target_keys[] = {
    {.name = "type", .kind = SPEC_CHOICE, .flags = SPEC_REQUIRED, .choices = backup_targets, .help = "A folder, or an S3 bucket."},
    {.name = "path",
     .kind = SPEC_STRING,
     .check = spec_check_absolute,
     .help =
         "local: the folder, on each node that has volumes. Mount another machine's disk there: a backup on the disk of its volume is lost with it."},
    {.name = "endpoint", .kind = SPEC_STRING, .check = spec_check_endpoint, .help = "s3: the provider's address, https://HOST."},
    {.name = "bucket", .kind = SPEC_STRING, .check = spec_check_bucket, .help = "s3: the bucket, or BUCKET/FOLDER."},
    {.name = "region", .kind = SPEC_STRING, .check = spec_check_nonempty, .help = "s3: the region, where the provider wants one."},
    {.name = "access_key",
     .kind = SPEC_STRING,
     .flags = SPEC_SECRETS,
     .check = spec_check_is_secret,
     .help = "s3: `${secrets.NAME}`, a secret of the cluster."},
    {.name = "secret_key", .kind = SPEC_STRING, .flags = SPEC_SECRETS, .check = spec_check_is_secret, .help = "s3: likewise."},
};
static const struct spec_table backup_target_table = {"[[backup.targets]]", "Where backups go: each one to every target.",
                                                      &model__backup_target__descriptor, KEYS(backup_target_keys),
                                                      .finish = spec_finish_backup_target};
static const struct spec_key backup_keys[] = {
    {.name = "enabled",
     .kind = SPEC_BOOL,
     .otherwise = "true",
     .help = "Back up by schedule every service with volumes. Without it, only `orcactl backup create` does."},
    {.name = "schedule",
     .kind = SPEC_STRING,
     .flags = SPEC_NO_REFS,
     .check = spec_check_schedule,
     .otherwise = "\"0 0 3 * * *\"",
     .help = "Cron, seconds first, in UTC. A node makes one backup at a time."},
    {.name = "retention_days", .kind = SPEC_INTEGER, .min = 1, .max = 36500, .otherwise = "14", .help = "Backups younger than this stay."},
    {.name = "keep_daily", .kind = SPEC_INTEGER, .max = 10000, .otherwise = "0", .help = "And one of each of so many days."},
    {.name = "keep_weekly", .kind = SPEC_INTEGER, .max = 10000, .otherwise = "0", .help = "And one of each of so many weeks."},
    {.name = "keep_monthly", .kind = SPEC_INTEGER, .max = 10000, .otherwise = "0", .help = "And one of each of so many months."},
    {.name = "keep_min",
     .kind = SPEC_INTEGER,
     .min = 1,
     .max = 10000,
     .otherwise = "3",
     .help = "The newest ones stay in any case, however old they are."},
    {.name = "verify",
     .kind = SPEC_CHOICE,
     .choices = backup_verifies,
     .otherwise = "\"weekly\"",
     .help = "How often the newest backup of each service is restored into scratch volumes and compared."},
    {.name = "targets", .kind = SPEC_TABLES, .table = &backup_target_table, .help = "Where to."},
};
static const struct spec_table backup_table = {"[backup]", "Backups of the services' volumes.", &model__backup_policy__descriptor, KEYS(backup_keys)};
static const struct spec_key alerts_keys[] = {
    {.name = "webhook",
     .kind = SPEC_STRINGS,
     .flags = SPEC_SECRETS,
     .check = spec_check_webhook,
     .read = spec_read_one_or_more,
     .help =
         "An address, or several, which may be `${secrets.NAME}`. Slack, Discord and ntfy.sh get messages in their own form, others JSON; `slack+`, "
         "`discord+` or `ntfy+` before https:// says that a server of your own wants the same."},
    {.name = "email", .kind = SPEC_STRING, .check = spec_check_email, .help = "An e-mail address; needs `smtp`."},
    {.name = "smtp",
     .kind = SPEC_STRING,
     .check = spec_check_smtp,
     .help = "The mail server: smtps://HOST, or smtp://HOST, which must offer STARTTLS when there is a user."},
    {.name = "smtp_user", .kind = SPEC_STRING, .check = spec_check_nonempty, .help = "The mail server's user."},
    {.name = "smtp_password",
     .kind = SPEC_STRING,
     .flags = SPEC_SECRETS,
     .check = spec_check_is_secret,
     .help = "Its password: `${secrets.NAME}`, a secret of the cluster."},
    {.name = "from", .kind = SPEC_STRING, .check = spec_check_email, .otherwise = "(`email`)", .help = "The sender's address."},
    {.name = "apprise",
     .kind = SPEC_STRINGS,
     .flags = SPEC_SECRETS,
     .check = spec_check_apprise,
     .read = spec_read_one_or_more,
     .help = "A URL of Apprise, or several, for Telegram, Matrix, Teams and others: `${secrets.NAME}`, a secret of the cluster. Needs apprise on the "
             "masters."},
    {.name = "successful_deploys", .kind = SPEC_BOOL, .otherwise = "false", .help = "Each completed rollout is told too."},
    {.name = "heartbeat",
     .kind = SPEC_STRING,
     .flags = SPEC_SECRETS,
     .check = spec_check_heartbeat,
     .help = "The address of an outside monitor, which gets a GET request again and again while the masters work. May be `${secrets.NAME}`."},
    {.name = "heartbeat_interval",
     .kind = SPEC_DURATION,
     .field = "heartbeat_interval_ms",
     .min = 1000,
     .max = INT64_C(24) * 3600 * 1000,
     .otherwise = "\"30s\"",
     .help = "How often."},
    {.name = "rules", .kind = SPEC_TABLES, .table = &spec_alert_rules_table, .help = "Alerts of your own."},
};
static const struct spec_table alerts_table = {"[observability.alerts]", "Who is told when something is wrong, and when it has ended.",
                                               &model__alert_targets__descriptor, KEYS(alerts_keys), .finish = spec_finish_alerts};
static const struct spec_key observability_keys[] = {
    {.name = "otlp_endpoint",
     .kind = SPEC_STRING,
     .flags = SPEC_NO_REFS,
     .check = spec_check_collector,
     .help = "An OpenTelemetry collector that gets the metrics of nodes and services every 15 seconds, and the proxies' traces: "
             "`https://otlp.example.com`, `http://10.0.0.5:4318`."},
    {.name = "otlp_user", .kind = SPEC_STRING, .flags = SPEC_NO_REFS, .check = spec_check_nonempty, .help = "For basic authentication there."},
    {.name = "otlp_password",
     .kind = SPEC_STRING,
     .flags = SPEC_SECRETS,
     .check = spec_check_is_secret,
     .help = "`${secrets.NAME}`, a secret of the cluster. Without `otlp_user` it is sent as a bearer token."},
    {.name = "alerts", .kind = SPEC_TABLE, .table = &alerts_table, .help = "Alerts."},
};
static const struct spec_table observability_table = {"[observability]", "Alerts and telemetry.", &model__cluster_spec__descriptor,
                                                      KEYS(observability_keys), .finish = spec_finish_observability};
static const struct spec_key network_keys[] = {
    {.name = "name",
     .kind = SPEC_STRING,
     .flags = SPEC_REQUIRED | SPEC_NO_REFS,
     .check = spec_check_name,
     .help = "What services write in `network` or `networks`."},
    {.name = "projects",
     .kind = SPEC_STRINGS,
     .flags = SPEC_REQUIRED | SPEC_NO_REFS,
     .check = spec_check_name,
     .help = "Whose services join it by naming it. In every other project that name is a network of its own."},
    {.name = "internal",
     .kind = SPEC_BOOL,
     .otherwise = "false",
     .help = "It has no way out: containers that are on such networks only reach nothing else, and find no other names."},
};
static const struct spec_table network_table = {"[[network]]",
                                                "A network that projects share: their services reach each other by `name` and `aliases`, and by "
                                                "NAME.PROJECT where two have the same name. All other "
                                                "networks belong to one project.",
                                                &model__network_decl__descriptor, KEYS(network_keys), .finish = spec_finish_network};

static const struct spec_key project_keys[] = {
    {.name = "name", .kind = SPEC_STRING, .flags = SPEC_REQUIRED | SPEC_NO_REFS, .check = spec_check_name, .help = "Its folder's name."},
    {.name = "domains",
     .kind = SPEC_STRINGS,
     .flags = SPEC_NO_REFS,
     .check = spec_check_domain,
     .otherwise = "(any that is free)",
     .help = "The domains that its services may have, and no other project's; `*.` before a name stands for all below it."},
    {.name = "nodes", .kind = SPEC_MAP, .flags = SPEC_NO_REFS, .help = "Its instances run only on nodes with all of these labels."},
};
static const struct spec_table project_table = {"[[project]]", "What a project's deployers may claim, and where it runs.",
                                                &model__project_decl__descriptor, KEYS(project_keys)};

static const struct spec_choice encryptions[] = {{"wireguard", 0, false, false}, END};
static const struct spec_key overlay_keys[] = {
    {.name = "encrypt",
     .kind = SPEC_CHOICE,
     .field = "overlay_encrypt",
     .choices = encryptions,
     .otherwise = "(not encrypted)",
     .help = "`wireguard`: what containers send to other nodes is encrypted on the way. Nodes need the package wireguard-tools."},
    {.name = "ipv6",
     .kind = SPEC_BOOL,
     .field = "overlay_ipv6",
     .otherwise = "false",
     .help = "Containers get IPv6 addresses too, in networks that are created from then on."},
    {.name = "service_addresses",
     .kind = SPEC_BOOL,
     .otherwise = "(true; false in a cluster that had services before orca had this key)",
     .help = "A service's name gives one lasting address, which leads to its ready instances. `false`: it gives theirs."},
    {.name = "subnet",
     .kind = SPEC_STRING,
     .field = "overlay_subnet",
     .check = spec_check_overlay,
     .otherwise = "\"" OVERLAY_SUBNET "\"",
     .help = "Its addresses: a private IPv4 range of /8 to /14 that no node uses otherwise. Each node has a 32nd of it."},
};
static const struct spec_table overlay_table = {"[overlay]", "The private network that connects the containers of all nodes.",
                                                &model__cluster_spec__descriptor, KEYS(overlay_keys)};

static const struct spec_key cluster_file_keys[] = {
    {.name = "cluster", .kind = SPEC_TABLE, .flags = SPEC_NO_FIELD, .table = &cluster_table, .help = "The cluster."},
    {.name = "api", .kind = SPEC_TABLE, .flags = SPEC_NO_FIELD, .table = &api_table, .help = "The REST API."},
    {.name = "node", .kind = SPEC_TABLES, .field = "nodes", .table = &node_table, .help = "Nodes."},
    {.name = "project", .kind = SPEC_TABLES, .field = "projects", .table = &project_table, .help = "Projects."},
    {.name = "acme", .kind = SPEC_TABLE, .table = &acme_table, .help = "Certificates."},
    {.name = "git", .kind = SPEC_TABLE, .table = &git_table, .help = "The infra repository."},
    {.name = "proxy", .kind = SPEC_TABLE, .flags = SPEC_NO_FIELD, .table = &cluster_proxy_table, .help = "The proxies."},
    {.name = "token", .kind = SPEC_TABLES, .field = "tokens", .table = &token_table, .help = "API tokens."},
    {.name = "backup", .kind = SPEC_TABLE, .table = &backup_table, .help = "Backups."},
    {.name = "rebalance", .kind = SPEC_TABLE, .table = &spec_rebalance_table, .help = "Rebalancing."},
    {.name = "maintenance", .kind = SPEC_TABLE, .table = &spec_maintenance_table, .help = "Reboots of nodes."},
    {.name = "build", .kind = SPEC_TABLE, .table = &spec_build_limits_table, .help = "Limits of builds of images."},
    {.name = "update", .kind = SPEC_TABLE, .table = &spec_update_table, .help = "Newer versions of orca."},
    {.name = "gc", .kind = SPEC_TABLE, .table = &spec_gc_table, .help = "Removing what is unused from nodes."},
    {.name = "logs", .kind = SPEC_TABLE, .table = &logs_table, .help = "Container logs."},
    {.name = "observability", .kind = SPEC_TABLE, .flags = SPEC_NO_FIELD, .table = &observability_table, .help = "Alerts and telemetry."},
    {.name = "policy", .kind = SPEC_TABLE, .table = &policy_table, .help = "What services may ask for."},
    {.name = "ai", .kind = SPEC_TABLE, .table = &spec_ai_table, .help = "The assistant."},
    {.name = "oidc", .kind = SPEC_TABLE, .table = &spec_oidc_table, .help = "Single sign-on for the web page."},
    {.name = "network",
     .kind = SPEC_TABLES,
     .field = "networks",
     .table = &network_table,
     .read = spec_read_networks,
     .help = "Networks that projects share."},
    {.name = "address", .kind = SPEC_TABLES, .field = "addresses", .table = &spec_address_table, .help = "Addresses that move between nodes."},
    {.name = "overlay", .kind = SPEC_TABLE, .flags = SPEC_NO_FIELD, .table = &overlay_table, .help = "The private network of all nodes."},
};
const struct spec_table spec_cluster_file = {
    "cluster.toml",
    "The cluster's own settings. They take effect with `orcactl deploy`, without restarting anything. A section that the file "
    "lacks stays as the cluster has it, so that several infra directories may describe one cluster; an empty one "
    "clears it: `[policy]` without keys, or, above the first section, `token = []`.",
    &model__cluster_spec__descriptor, KEYS(cluster_file_keys), .finish = spec_finish_cluster_file};
