/* What people get wrong in service.toml, cluster.toml and node.toml, and what they are told. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>
#include <cmocka.h>

#include "common/spec/node_config.h"
#include "common/spec/spec.h"
#include "common/spec/spec_set.h"
#include "tests/unit/spec/faults.h"

struct sample {
  const char *text, *faults;
};

#define DOMAIN_FORM "must be a domain name like \"shop.example.com\", or a wildcard like \"*.example.com\""
#define PORT_FORM "[ADDRESS:]HOST:CONTAINER[/udp], like \"22222:22\", \"127.0.0.1:5432:5432\" or \"10000-10100:10000-10100/udp\""
#define OK "[[service]]\nname = \"a\"\nimage = \"i:1\"\n"
#define WASM "[[service]]\nname = \"a\"\nruntime = \"wasm\"\nmodule = \"a.wasm\"\n"

static const struct sample services[] = {
    {OK, ""},
    {"", ""},
    {OK "runtime = \"docker\"\non_partition = \"stop\"\n", ""},
    {OK "privileged = false\ndevices = []\ncaps = []\n", ""},
    {OK "replica = 3", "f:4:1: service[0].replica: unknown key: did you mean `replicas`?"},
    {OK "repilcas = 3", "f:4:1: service[0].repilcas: unknown key: did you mean `replicas`?"},
    {OK "memory = \"1Gi\"", "f:4:1: service[0].memory: unknown key: `memory` belongs in `resources`"},
    {OK "port = 80\ndomain = \"a.b\"\ncmd = [\"serve\"]\nrestart_policy = \"unless-stopped\"\npull_policy = \"IfNotPresent\"\n"
        "routes = [\"/admin/*\"]\nstrip_prefix = \"/admin\"\nplacement = { requires_gpu = false }\nenvironment = { A = \"b\" }\ntty = false",
     ""},
    {OK "cmd = [\"a\"]\ncommand = [\"b\"]", "f:4:1: service[0].cmd: is an alias of `command`: set only one of them"},
    {OK "port = 80\ndomain = \"a.b\"\nstrip_prefix = \"/x\"",
     "f:6:16: service[0].strip_prefix: must be a boolean, because the prefix comes from the route: set routes = [\"/x/*\"] and strip_prefix = true"},
    {OK "expose = [\"80\"]\ntmpfs = [\"/tmp\"]\nplacement.requires_gpu = true\nenvironment = [\"A=b\"]",
     "f:4:1: service[0].expose: unknown key: remove it; services in a project can reach each other on every port, and `port` sets the main port\n"
     "f:6:11: service[0].placement.requires_gpu: unknown key: use resources = { gpu = { count = 1 } }\n"
     "f:7:15: service[0].env: expected a table of strings like { NAME = \"value\" }, found an array"},
    {OK "[service.volume]\npath = \"/data\"\nsize = \"10Gi\"",
     "f:4:1: service[0].volume: `source` is missing: set source = \"data\" to name the volume"},
    {OK "zzzzzzzz = 1", "f:4:1: service[0].zzzzzzzz: unknown key"},
    {OK "\"x y\" = 1", "f:4:1: service[0].\"x y\": unknown key"},
    {"servce = []", "f:1:1: servce: unknown key: did you mean `service`?"},
    {"[service]\nname = \"a\"", "f:1:1: service: expected an array of tables: use [[service]]"},
    {"[[service]]\nname = \"a\"", "f:1:1: service[0]: `image` is missing"},
    {"[[service]]", "f:1:1: service[0]: `name` is missing\nf:1:1: service[0]: `image` is missing"},
    {"[[service]]\nname = \"A\"\nimage = 3",
     "f:2:8: service[0].name: must be 1 to 63 lowercase letters, digits or hyphens, with no leading or trailing hyphen\n"
     "f:3:9: service[0].image: expected a string, found an integer"},
    {OK "replicas = -1", "f:4:12: service[0].replicas: must be between 0 and 10000"},
    {OK "replicas = \"auto\"", "f:4:12: service[0].replicas: \"auto\" requires [service.scale] with `max` and a scaling metric"},
    {OK "replicas = 1.0", "f:4:12: service[0].replicas: expected a number, \"auto\" or \"per-node\", found a float"},
    {OK "replicas = \"per-node\"\n[service.placement]\nnode = \"n1\"",
     "f:4:12: service[0].replicas: \"per-node\" cannot be combined with placement.node"},
    {OK "port = 80\ndomain = \"a.example\"\nreplicas = \"auto\"\n[service.scale]\nmin = 5\nmax = 3\nrps = 0\ncpu_percent = 80",
     "f:8:7: service[0].scale.min: must not exceed `max` (3)\nf:10:7: service[0].scale.rps: must be between 1 and 10000000\n"
     "f:11:15: service[0].scale.cpu_percent: requires a `cpu` limit in [service.resources]"},
    {OK "replicas = \"auto\"\n[service.scale]\nmin = 0\nmax = 3\nrps = 5",
     "f:5:1: service[0].scale: rps, latency and wake require a `domain`, because requests are measured at the proxy\n"
     "f:6:7: service[0].scale.min: 0 requires `wake = true`, so that a request can start an instance"},
    {OK "port = 80\ndomain = \"a.example\"\n[service.deploy]\nstrategy = \"canary\"\nsteps = [20, 20]",
     "f:8:14: service[0].deploy.steps: expected a percentage between 21 and 99: weights must be in increasing order"},
    {OK "port = 70000", "f:4:8: service[0].port: must be between 1 and 65535"},
    {OK "port = \"80\"", "f:4:8: service[0].port: expected an integer, found a string"},
    {OK "runtime = \"wasm\"", "f:1:1: service[0]: `module` is missing: set it to a file in the infra directory, like module = \"./hello.wasm\"\n"
                              "f:3:9: service[0].image: has no effect with runtime = \"wasm\": use `module`"},
    {WASM "module_sha256 = \"0\"", "f:5:17: service[0].module_sha256: must be 64 lowercase hexadecimal digits"},
    {"[[service]]\nname = \"a\"\nruntime = \"wasm\"\nmodule = \"https://a.b/c\"\n",
     "f:4:10: service[0].module: an https URL requires `module_sha256` to verify the download: compute it with `sha256sum FILE`"},
    {"[[service]]\nname = \"a\"\nruntime = \"wasm\"\nmodule = \"http://a.b/c\"\n",
     "f:4:10: service[0].module: must be a file in the infra directory, an https URL, or oci://REGISTRY/NAME:TAG"},
    {"[[service]]\nname = \"a\"\nruntime = \"wasm\"\nmodule = \"oci://acme/hello:1\"\n",
     "f:4:10: service[0].module: must be oci://REGISTRY/NAME:TAG, such as oci://ghcr.io/acme/hello:1"},
    {"[[service]]\nname = \"a\"\nruntime = \"wasm\"\nmodule = \"oci://ghcr.io/acme/Hello:1\"\n",
     "f:4:10: service[0].module: must be oci://REGISTRY/NAME:TAG, such as oci://ghcr.io/acme/hello:1"},
    {WASM "module_sha256 = \"0000000000000000000000000000000000000000000000000000000000000000\"",
     "f:5:17: service[0].module_sha256: applies only to remote modules"},
    {WASM "port = 80", "f:5:8: service[0].port: is always 8080 with runtime = \"wasm\": remove it"},
    {WASM "triggers = [\"http:x\", \"https:/x\"]", "f:5:13: service[0].triggers[0]: must begin with /\n"
                                                   "f:5:23: service[0].triggers[1]: must be http:/PATH, cron:SCHEDULE, queue:NAME or event:KIND"},
    {WASM "triggers = [\"http:/x\"]", "f:5:12: service[0].triggers: an http: trigger requires a `domain`"},
    {WASM "domain = \"a.b\"\ntriggers = [\"http:/x\"]\nroutes = [\"/y\"]",
     "f:7:10: service[0].routes: must match the http: triggers: set the paths only in `triggers`"},
    {OK "module = \"a.wasm\"", "f:4:10: service[0].module: requires runtime = \"wasm\""},
    {OK "runtime = \"containre\"", "f:4:11: service[0].runtime: must be one of \"container\", \"wasm\": did you mean \"container\"?"},
    {OK "[service.deploy]\nstrategy = \"canry\"",
     "f:5:12: service[0].deploy.strategy: must be one of \"rolling\", \"recreate\", \"canary\", \"blue-green\": did you mean \"canary\"?"},
    {OK "restart = \"sometimes\"", "f:4:11: service[0].restart: must be one of \"always\", \"on-failure\", \"never\""},
    {OK "port = 80\nnode_ports = [\"30053:53/udp\", \"30000-30010:8000-8010\"]\n[service.egress]\nallow = [\"10.0.0.0/8\", \"192.0.2.7:5432\", "
        "\"a-b.example:443\", "
        "\"db\"]",
     ""},
    {OK "network = \"host\"\nport = 80\n[service.egress]\nallow = [\"x:0\", \"10.0.0.0/40\", \"http://x\", \"fd00::1\"]",
     "f:6:1: service[0].egress: has no effect with network = \"host\": the container uses the node's network stack\n"
     "f:7:10: service[0].egress.allow[0]: must be an IP range or a host with an optional port, like \"10.0.0.0/8\", \"192.0.2.7:5432\" or "
     "\"api.example.com:443\"\n"
     "f:7:17: service[0].egress.allow[1]: must be an IP range or a host with an optional port, like \"10.0.0.0/8\", \"192.0.2.7:5432\" or "
     "\"api.example.com:443\"\n"
     "f:7:32: service[0].egress.allow[2]: must be an IP range or a host with an optional port, like \"10.0.0.0/8\", \"192.0.2.7:5432\" or "
     "\"api.example.com:443\"\n"
     "f:7:44: service[0].egress.allow[3]: must be an IP range or a host with an optional port, like \"10.0.0.0/8\", \"192.0.2.7:5432\" or "
     "\"api.example.com:443\""},
    {OK "node_port = 30080", "f:4:13: service[0].node_port: requires a `port` to forward to"},
    {OK "port = 80\nnode_port = 65536", "f:5:13: service[0].node_port: must be between 1 and 65535"},
    {OK "restart_with_anchor = true", "f:4:23: service[0].restart_with_anchor: has no effect without `anchor`"},
    {OK "internal = true\nnetworks = [\"default\", \"data\"]", ""},
    {OK "internal = true\nnetwork = \"host\"",
     "f:4:12: service[0].internal: has no effect with network = \"host\": the container uses the node's network stack"},
    {OK "network = \"a\"\nnetworks = [\"b\"]", "f:5:12: service[0].networks: cannot be combined with `network`: set only one of them"},
    {OK "networks = [\"a\", \"host\"]",
     "f:4:12: service[0].networks: \"host\" is not a container network: for host networking, set network = \"host\""},
    {OK "tls_cert = \"x\"\ntls_key = \"y\"", "f:4:12: service[0].tls_cert: requires a `domain`"},
    {OK "secret_files = [\"DB\", \"1X\", \"a/b\", \"DB\"]",
     "f:4:16: service[0].secret_files: DB is listed twice\n"
     "f:4:23: service[0].secret_files[1]: must be a secret name: a letter or _, followed by letters, digits, _ . or -\n"
     "f:4:29: service[0].secret_files[2]: must be a secret name: a letter or _, followed by letters, digits, _ . or -"},
    {OK "secret_files = [\"DB\"]\nmounts = [\"./a:/run/secrets/x\"]",
     "f:4:16: service[0].secret_files: a mount or volume at /run/secrets/x conflicts with the secret files"},
    {OK "user = \"${secrets.U}\"\nlabels = { a = \"${secrets.A}\" }",
     "f:4:8: service[0].user: ${secrets.U} is not allowed here: use secrets in `env`, `command`, `entrypoint` or a probe's `exec`, or list them in "
     "`secret_files`\n"
     "f:5:16: service[0].labels.a: ${secrets.A} is not allowed here: use secrets in `env`, `command`, `entrypoint` or a probe's `exec`, or list them "
     "in `secret_files`"},
    {OK "module = \"x\"\ntriggers = []",
     "f:4:10: service[0].module: requires runtime = \"wasm\"\nf:5:12: service[0].triggers: requires runtime = \"wasm\""},
    {OK "[service.scale]\nmin = 1",
     "f:4:1: service[0].scale: `max` is missing\n"
     "f:4:1: service[0].scale: requires at least one of cpu_percent, cpu_node_percent, memory_percent, rps, latency or schedule\n"
     "f:4:1: service[0].scale: has no effect without replicas = \"auto\""},
    {OK "[service.wasm]", "f:4:1: service[0].wasm: requires runtime = \"wasm\""},
    {OK "[service.build]\nrepo = \"https://a.test/b/c\"", "f:3:9: service[0].image: cannot be combined with [service.build]: set only one of them"},
    {"[[service]]\nname = \"a\"\n[service.build]\ncontext = \"../x\"\ndockerfile = \"/Dockerfile\"\nrepo = \"x y\"",
     "f:4:11: service[0].build.context: must be a directory in the repository, like `web`\n"
     "f:5:14: service[0].build.dockerfile: must be a file relative to `context`, like `docker/Dockerfile` or `../Dockerfile`\n"
     "f:6:8: service[0].build.repo: must be a Git URL: git@HOST:OWNER/NAME.git, ssh://… or https://…"},
    {"[[job]]\nname = \"a\"\n[job.build]\ncontext = \"./x\"\ndockerfile = \"../../Dockerfile\"",
     "f:5:14: job[0].build.dockerfile: points outside the repository or the uploaded directory"},
    {"[[job]]\nname = \"a\"\n[job.build]\ndockerfile = \"x\"\ndockerfile_inline = \"FROM a\"",
     "f:5:21: job[0].build.dockerfile_inline: cannot be combined with `dockerfile`: set only one of them"},
    {OK "[service.resources]\ncpu = 1\ncpu_request = 2", "f:6:15: service[0].resources.cpu_request: must not be more than `cpu`"},
    {OK "[service.backup]\npre_hook = \"a 'b\"\npost_hook = []\nexclude = [\"x\"]\nschedule = \"daily\"",
     "f:4:1: service[0]: `exclude` lists x, which is not one of this service's volumes\n"
     "f:5:12: service[0].backup.pre_hook: unterminated quote\nf:6:13: service[0].backup.post_hook: must specify a command\n"
     "f:8:12: service[0].backup.schedule: must be a cron expression with six fields (second minute hour day month weekday) or five (without "
     "seconds), like \"0 30 2 * "
     "* "
     "*\" or \"@daily\""},
    {OK "assets = [{url = \"https://a.test/1/x\", target = \"/m\"}, {url = \"https://a.test/2/x?y\", target = \"/m\"}]",
     "f:4:10: service[0].assets: two assets have the path /m/x: change the `target` of one of them"},
    {OK "assets = [{url = \"https://a.test/x\", target = \"/m\"}]\nvolumes = [\"v:/m\"]",
     "f:4:10: service[0].assets: target /m is already used by a mount or volume: use a separate directory for the asset"},
    {OK "[[service.assets]]", "f:4:1: service[0].assets[0]: `url` is missing\nf:4:1: service[0].assets[0]: `target` is missing"},
    {OK "port = 80\n[[service.containers]]\nname = \"x\"\nimage = \"i:2\"\nport = 80\nvolumes = [\"v:/v\"]\n[[service.containers]]\nname = "
        "\"x\"\nimage = \"i:3\"",
     "f:5:1: service[0].containers[0]: port 80 of x is already used by the main container: containers in an instance share an IP address\n"
     "f:5:1: service[0].containers[0]: the service has no volume v: add it to the service's `volumes`\n"
     "f:10:1: service[0].containers[1]: x is defined twice: container names must be unique"},
    {"[[job]]\nname = \"x\"", "f:1:1: job[0]: `image` is missing"},
    {OK "[service.proxy]\nclient_ca = \"x\"\nbasic_auth = \"ann:secret\"\nrate_limit = \"5\"\ntimeout = \"60s\"\nmax_body = \"1Mi\"",
     "f:5:13: service[0].proxy.client_ca: must be a PEM file in the infra directory, or inline PEM\n"
     "f:6:14: service[0].proxy.basic_auth: must be USER:HASH with a bcrypt hash from `htpasswd -nB USER`, or \"${secrets.NAME}\"\n"
     "f:7:14: service[0].proxy.rate_limit: must be a number of requests per second, minute or hour, like \"100/s\", \"5/m\" or \"1000/h\""},
    {OK "[service.proxy]\nmaintenance = true\nmaintenance_page = \"./down.html\"\nrewrites = [{ from = \"/a\", to = \"/b/*\" }]",
     "f:6:20: service[0].proxy.maintenance_page: must be inline content: only orcactl resolves file names\n"
     "f:7:13: service[0].proxy.rewrites[0]: `to` can contain * only if `from` does"},
    {OK "[service.deploy]\nstrategy = \"canary\"\ncanary_weight = 20",
     "f:5:12: service[0].deploy.strategy: \"canary\" requires a `domain` to split traffic"},
    {OK "port = 80\ndomain = \"a.example\"\nhost_port = 80\n[service.deploy]\nstrategy = \"canary\"",
     "f:8:12: service[0].deploy.strategy: \"canary\" runs two revisions side by side, so it cannot be combined with volumes or host ports"},
    {OK "[service.deploy]\ncanary_weight = 20", "f:5:17: service[0].deploy.canary_weight: has no effect without strategy = \"canary\""},
    {OK "[service.deploy]\nstrategy = \"canary\"\nkeep = \"1m\"",
     "f:5:12: service[0].deploy.strategy: \"canary\" requires a `domain` to split traffic\n"
     "f:6:8: service[0].deploy.keep: has no effect without strategy = \"blue-green\""},
    {OK "[service.deploy]\nmax_surge = 0",
     "f:5:13: service[0].deploy.max_surge: 0 requires a `max_unavailable` of at least 1: otherwise no instance could ever be replaced"},
    {OK "[service.deploy]\nmax_surge = 0\nmax_unavailable = 1", ""},
    {OK "[service.deploy]\ntimeout = \"5\"",
     "f:5:11: service[0].deploy.timeout: invalid duration: expected a value like \"500ms\", \"30s\", \"5m\", \"2h\" or \"14d\""},
    {OK "[service.deploy]\ntimeout = 5", "f:5:11: service[0].deploy.timeout: expected a duration like \"30s\", found an integer"},
    {OK "[service.deploy]\ntimeout = \"10ms\"", "f:5:11: service[0].deploy.timeout: must be between 1s and 8760h"},
    {OK "[service.deploy]\nauto_rollback = \"yes\"", "f:5:17: service[0].deploy.auto_rollback: expected true or false, found a string"},
    {OK "deploy = 3", "f:4:10: service[0].deploy: expected a table, found an integer"},
    {OK "[service.resources]\nmemory = \"512\"\n", "f:5:10: service[0].resources.memory: must be between 6Mi and 1024Ti"},
    {OK "[service.resources]\nmemory = \"1Qi\"\n",
     "f:5:10: service[0].resources.memory: invalid size: expected a value like \"512Mi\", \"1Gi\" or \"512M\", or a number of bytes"},
    {OK "[service.resources]\nmemory = -1\n",
     "f:5:10: service[0].resources.memory: expected a size like \"512Mi\" or a number of bytes, found an integer"},
    {OK "[service.resources]\nmemory = \"64Mi\"\nmemory_request = \"128Mi\"",
     "f:6:18: service[0].resources.memory_request: must not be more than `memory`"},
    {OK "[service.resources]\ncpu = 0\n", "f:5:7: service[0].resources.cpu: must be between 0.01 and 1024"},
    {OK "[service.resources]\ncpu = nan\n", "f:5:7: service[0].resources.cpu: must be between 0.01 and 1024"},
    {OK "[service.resources]\ncpu = \"1\"\n", "f:5:7: service[0].resources.cpu: expected a number of cores, found a string"},
    {OK "[service.resources.gpu]\nvendor = \"intel\"", "f:5:10: service[0].resources.gpu.vendor: must be one of \"nvidia\", \"amd\""},
    {OK "domain = \"10.0.0.1\"\nport = 80", "f:4:10: service[0].domain: must be a domain name, not an IP address"},
    {OK "port = 80\ndomains = [\"*.Example.com\", \"shop.example.com.\", \"b\u00fccher.example\", \"*.b\u00fccher.example\", \"localhost\"]", ""},
    {OK "port = 80\ndomain = \"https://shop.example.com/\"", "f:5:10: service[0].domain: must be a bare domain name: use \"shop.example.com\""},
    {OK "port = 80\ndomain = \"shop.example.com:8080\"",
     "f:5:10: service[0].domain: must be a bare domain name: use \"shop.example.com\"; the proxy determines the port"},
    {OK "port = 80\ndomain = \"shop.example.com/api\"",
     "f:5:10: service[0].domain: must be a bare domain name: use \"shop.example.com\", and put the path in `routes`"},
    {OK "port = 80\ndomains = [\"*\", \"a.*.b\", \"*b.c\", \"10.0.0.1\", \"a_b\"]",
     "f:5:12: service[0].domains[0]: " DOMAIN_FORM "\nf:5:17: service[0].domains[1]: " DOMAIN_FORM "\nf:5:26: service[0].domains[2]: " DOMAIN_FORM
     "\nf:5:34: service[0].domains[3]: must be a domain name, not an IP address\nf:5:46: service[0].domains[4]: " DOMAIN_FORM},
    {OK "port = 80\ndomains = [\"b\u00fccher.example\", \"xn--bcher-kva.example\"]",
     "f:5:11: service[0].domains: xn--bcher-kva.example is listed twice"},
    {OK "domain = \"a.b\"\ndomains = [\"c.d\"]\nport = 80", "f:4:10: service[0].domain: is shorthand for `domains`: set only one of them"},
    {OK "domains = [\"a.b\", \"a.b\"]\nport = 80", "f:4:11: service[0].domains: a.b is listed twice"},
    {OK "domain = \"localhost\"\nport = 80", ""},
    {OK "domain = \"hello.localhost\"\nport = 80", ""},
    {OK "domain = \"a.b\"", "f:4:10: service[0].domain: requires a `port` to send requests to"},
    {OK "routes = [\"api\", \"/a*b\", \"/x y\", \"/ok/*\"]\nport = 80\ndomain = \"a.b\"",
     "f:4:11: service[0].routes[0]: must begin with /\nf:4:18: service[0].routes[1]: may contain * only as the last character\n"
     "f:4:26: service[0].routes[2]: must be a path: no spaces, ? or #"},
    {OK "port = 80\ndomains = \"a.b\"\nroutes = \"/x\"\ndepends_on = \"db\"\ncommand = \"serve\"", ""},
    {OK "command = \"serve --port 80\"", "f:4:11: service[0].command: expected an array of strings: use [\"serve\", \"--port\", \"80\"]"},
    {OK "command = \"sh -c 'a b'\"", "f:4:11: service[0].command: expected an array of strings like [\"a\", \"b\"], found a string"},
    {OK "routes = [\"/x\"]\nstrip_prefix = true",
     "f:4:10: service[0].routes: requires a `domain`\nf:5:16: service[0].strip_prefix: requires a `domain` and `routes`"},
    {OK "routes = []\nstrip_prefix = false\ndomains = []", ""},
    {OK "network = \"host\"\nport = 80\nhost_port = 80\nextra_ports = [\"1:2\"]\naliases = [\"b\"]",
     "f:6:13: service[0].host_port: has no effect with network = \"host\": `port` is already bound on the node\n"
     "f:7:15: service[0].extra_ports: has no effect with network = \"host\": the container binds ports directly on the node\n"
     "f:8:11: service[0].aliases: has no effect with network = \"host\", which has no service discovery"},
    {OK "volumes = [{ source = \"a\", target = \"/a\", size = \"1Gi\" }]", ""},
    {OK "network = \"none\"",
     "f:4:11: service[0].network: \"none\" is not supported: to isolate the service, use a network name that no other service uses"},
    {OK "host_port = 80", "f:4:13: service[0].host_port: requires a `port` to forward to"},
    {OK "health = \"/h\"", "f:4:10: service[0].health: requires a `port`"},
    {OK "health = \"h\"\nport = 80", "f:4:10: service[0].health: must be a path that begins with /, without spaces"},
    {OK "extra_ports = [\"22\", \"1:2/sctp\", \"0:1\", \"1:65536\", \"1:1\", \"5-4:5-4\"]",
     "f:4:16: service[0].extra_ports[0]: must be " PORT_FORM ", with ports between 1 and 65535\n"
     "f:4:22: service[0].extra_ports[1]: must be " PORT_FORM ": the protocol must be tcp or udp\n"
     "f:4:34: service[0].extra_ports[2]: must be " PORT_FORM ", with ports between 1 and 65535\n"
     "f:4:41: service[0].extra_ports[3]: must be " PORT_FORM ", with ports between 1 and 65535\n"
     "f:4:59: service[0].extra_ports[5]: must be " PORT_FORM ", with ports between 1 and 65535"},
    {OK "extra_ports = [\"127.0.0.1:1:1\", \"[::1]:1:1\", \"10.0.0.1:1:1\", \"10000-10100:20000-20100/udp\", \"60000-61000:60000-61000\"]", ""},
    {OK "extra_ports = [\"localhost:1:1\", \"1-2:1-3\", \"[]:1:1\"]",
     "f:4:16: service[0].extra_ports[0]: must start with an IP address (IPv6 in brackets), not a hostname such as localhost\n"
     "f:4:33: service[0].extra_ports[1]: must have ranges of the same length on both sides\n"
     "f:4:44: service[0].extra_ports[2]: must have an IPv6 address between the brackets"},
    {OK "extra_ports = [\"127.0.0.1:5:5\", \"5:5\"]",
     "f:4:15: service[0].extra_ports: host port 5 is published twice: a mapping without an IP address conflicts with every address"},
    {OK "port = 80\nhost_port = 5\nextra_ports = [\"1-9:1-9\"]", "f:6:15: service[0].extra_ports: host port 5 is published twice"},
    {OK "extra_ports = [\"1-2001:1-2001\"]",
     "f:4:15: service[0].extra_ports: 2001 ports exceed the limit of 2000 (Docker runs a process per port): use network = \"host\" instead"},
    {OK "extra_ports = [\"53:53\", \"53:53/udp\", \"53:54\"]", "f:4:15: service[0].extra_ports: host port 53 is published twice"},
    {OK "depends_on = [\"db\", \"x/y\", \"X\", \"a/b/c\"]",
     "f:4:28: service[0].depends_on[2]: must be NAME or PROJECT/NAME\nf:4:33: service[0].depends_on[3]: must be NAME or PROJECT/NAME"},
    {OK "stop_signal = \"SIGFOO\"", "f:4:15: service[0].stop_signal: must be a signal name, like \"SIGTERM\""},
    {OK "workdir = \"srv\"", "f:4:11: service[0].workdir: must be an absolute path"},
    {OK "labels = { \"orca.x\" = \"1\", ok = \"2\", n = 3 }",
     "f:4:12: service[0].labels.\"orca.x\": the name must not start with the reserved prefix \"orca.\"\n"
     "f:4:42: service[0].labels.n: expected a string (in quotes), found an integer"},
    {OK "[service.env]\n\"discovery.type\" = \"a\"\nmy-key = \"\"\n\"ProgramFiles(x86)\" = \"\"\n1X = \"\"", ""},
    {OK "[service.env]\n\"A=B\" = \"a\"\nY = 8080\n\"A B\" = \"\"",
     "f:5:1: service[0].env.\"A=B\": the name must be printable ASCII without spaces or =\n"
     "f:6:5: service[0].env.Y: expected a string (in quotes), found an integer\n"
     "f:7:1: service[0].env.\"A B\": the name must be printable ASCII without spaces or ="},
    {OK "[service.env]\nA = \"${secrets.D B}\"\nB = \"$${x}\"\nC = \"${env.HOME}\"\nD = \"${foo}\"\nE = \"${\"",
     "f:5:5: service[0].env.A: `${secrets.D B}` is neither ${env.NAME} nor ${secrets.NAME}; use $${ for a literal ${\n"
     "f:8:5: service[0].env.D: `${foo}` is neither ${env.NAME} nor ${secrets.NAME}; use $${ for a literal ${\n"
     "f:9:5: service[0].env.E: `${` is neither ${env.NAME} nor ${secrets.NAME}; use $${ for a literal ${"},
    {OK "user = \"a\\u0000b\"", "f:4:8: service[0].user: must not contain U+0000"},
    {OK "mounts = [\"./a:/b:ro\", \"x\", \"./a:b\", \"../x:/y\", \"a/../../b:/z\", \"/h/../x:/w\"]",
     "f:4:24: service[0].mounts[1]: must be \"SOURCE:/TARGET\" or \"SOURCE:/TARGET:ro\"\n"
     "f:4:29: service[0].mounts[2].target: must be an absolute path\n"
     "f:4:38: service[0].mounts[3].source: must not point outside the infra directory\n"
     "f:4:49: service[0].mounts[4].source: must not point outside the infra directory\n"
     "f:4:65: service[0].mounts[5].source: must not contain .."},
    {OK "[[service.mounts]]\nsource = \"x\"\ntarget = \"/\"\nreadonly = true",
     "f:6:10: service[0].mounts[0].target: must not be the container's root\n"
     "f:7:1: service[0].mounts[0].readonly: unknown key: did you mean `read_only`?"},
    {OK "[[service.volumes]]\nsource = \"/data\"\ntarget = \"/x\"",
     "f:5:10: service[0].volumes[0].source: must be a volume name: use `mounts` for paths"},
    {OK "volume = \"data:/data\"", ""},
    {OK "volumes = [\"data:/data:ro\"]\nmounts = [\"./x:/data\"]", "f:4:11: service[0].volumes: duplicate mount target /data"},
    {OK "[service.readiness]\ninterval_secs = 5", "f:4:1: service[0].readiness: a probe type is required: path, tcp = true, grpc, or exec"},
    {OK "[service.readiness]\npath = \"/\"\ntcp = true\nport = 1",
     "f:4:1: service[0].readiness: set only one probe type: path, tcp = true, grpc, or exec"},
    {OK "[service.liveness]\ngrpc = \"x\"", "f:4:1: service[0].liveness: requires a `port` on the probe or the service"},
    {OK "[service.liveness]\nexec = []", "f:5:8: service[0].liveness.exec: must specify a command"},
    {OK "[service.liveness]\nexec = [\"true\"]", ""},
    {OK "[service.liveness]\nexec = [\"true\"]\nport = 80", "f:6:8: service[0].liveness.port: has no effect with `exec`"},
    {OK "port = 80\nhealth = \"/h\"\n[service.liveness]\ntcp = true\n[service.readiness]\ntcp = true",
     "f:5:10: service[0].health: has no effect when both [service.readiness] and [service.liveness] are set"},
    {OK "[service.startup]\ntcp = true", "f:4:1: service[0].startup: requires a `port` on the probe or the service"},
    {OK "[service.startup]\ntcp = true\nport = 3", ""},
    {OK "[service.readiness]\npath = \"/\"\ninterval_secs = 0\nport = 1\ntimeout = 3",
     "f:6:17: service[0].readiness.interval_secs: must be between 1 and 86400\nf:8:11: service[0].readiness.timeout: expected a duration like "
     "\"30s\", found an integer"},
    {OK "[service.placement]\navoid = \"batch\"\nspread = \"zone\"", ""},
    {OK "[service.placement]\navoid = 1", "f:5:9: service[0].placement.avoid: expected an array of strings, found an integer"},
    {OK "devices = [\"/etc/passwd\", \"/dev/../x\"]\ncaps = [\"net_admn\"]",
     "f:4:12: service[0].devices[0]: must be a device under /dev, as HOST[:CONTAINER[:rwm]]\n"
     "f:4:27: service[0].devices[1]: must be a device under /dev, as HOST[:CONTAINER[:rwm]]\nf:5:9: service[0].caps[0]: must be a Linux capability, "
     "like \"NET_ADMIN\""},
    {OK "image = \"x\"", "f:4:1: `image` is already defined on line 3"},
    {OK "port = \n[[service]]\nnam = \"b\"\n", "f:4:8: a value is missing\nf:6:1: service[1].nam: unknown key: did you mean `name`?"},
};

static const struct sample clusters[] = {
    {"", ""},
    {"[cluster]\nname = \"p\"\nlog_level = \"info\"\nnode_ttl = \"1s\"\n[api]\nlisten = [\"127.0.0.1:6880\"]\ntls = false\n"
     "[[node]]\nname = \"n1\"\nlabels = { zone = \"eu-1\" }\n[[node.gpus]]\nvendor = \"nvidia\"\ncount = 2\nmodel = \"A100\"\n"
     "[proxy]\nhttp_port = 80\ntrusted_proxies = [\"10.0.0.0/8\", \"::1\"]\n[logs]\nmax_size = \"10Mi\"\nmax_files = 3\n"
     "[policy]\nallow_privileged = false\nallow_host_network = false\nallow_devices = []\nallow_host_paths = [\"/srv\"]\nallow_caps = []\n",
     ""},
    {"[acme]\nchallenge = \"dns-02\"\nemail = \"x\"\n[backup]\n[rebalance]\n[gc]\n[observability]\n[ai]\n[network]\n",
     "f:2:13: acme.challenge: must be one of \"http-01\", \"dns-01\", \"tls-alpn-01\": did you mean \"dns-01\"?\nf:3:9: acme.email: must be an "
     "email address\n"
     "f:9:1: network: use [[network]] for a network shared between projects, or [overlay] for the private network between nodes"},
    {"[cluster]\ndomain = \"Example.com.\"", ""},
    {"[cluster]\ndomain = \"*.example.com\"", "f:2:10: cluster.domain: must not be a wildcard domain"},
    {"[cluster]\ndomain = \"https://example.com\"", "f:2:10: cluster.domain: must be a bare domain name: use \"example.com\""},
    {"[cluster]\nacme_email = \"x\"\napi_tokens = []\n", "f:2:1: cluster.acme_email: unknown key: use [acme] email\nf:3:1: cluster.api_tokens: "
                                                         "unknown key: add a [[token]] table with a `role` for each token"},
    {"[cleanup]\n[fallback]", "f:1:2: cleanup: unknown key: use [gc]\nf:2:2: fallback: unknown key: use [proxy] fallback = \"http://ADDRESS:PORT\""},
    {"[logs]\nforward = [{ type = \"loki\", url = \"http://10.0.0.5:3100\" }, { type = \"syslog\", url = \"tcp://[fd00::1]:514\" }]", ""},
    {"[logs]\nforward = [{ type = \"loki\", url = \"http://loki:3100\" }, { type = \"otlp\", url = \"tcp://10.0.0.5:1\" }]",
     "f:2:35: logs.forward[0].url: must be a URL with an IP address, like \"http://10.0.0.5:3100\", or \"tcp://10.0.0.5:514\" for syslog\n"
     "f:2:80: logs.forward[1].url: must begin with http:// or https://"},
    {"[logs]\nforward = [{ type = \"loki\", url = \"http://10.0.0.5:3100\", password = \"${secrets.A}\" }]",
     "f:2:70: logs.forward[0].password: requires an https:// URL"},
    {"[observability.alerts]\napprise = \"tgram://1:a/2\"",
     "f:2:11: observability.alerts.apprise: must be a secret reference like \"${secrets.NAME}\", because the URL contains credentials: create the "
     "secret with `orcactl secrets set NAME --cluster`"},
    {"[observability.alerts]\nheartbeat_interval = \"1m\"", "f:2:22: observability.alerts.heartbeat_interval: requires a `heartbeat` URL"},
    {"[acme]\ndns_env = { A_B = \"1\" }", "f:2:11: acme.dns_env: requires `dns_provider`"},
    {"[acme]\ndns_provider = \"--help\"", "f:2:16: acme.dns_provider: must be a name that `lego dnshelp` lists, like \"hetzner\" or \"rfc2136\""},
    {"[acme]\ndns_provider = \"desec\"\ndns_env = { DESEC_TOKEN = \"1\" }",
     "f:3:11: acme.dns_env: DESEC_TOKEN must be a secret reference like \"${secrets.NAME}\": create the secret with `orcactl secrets set NAME "
     "--cluster`"},
    {"[observability]\notlp_endpoint = \"http://collector:4318\"", ""},
    {"[observability]\notlp_endpoint = \"collector:4318\"", "f:2:17: observability.otlp_endpoint: must be a URL like \"https://logs.example.com\""},
    {"[observability]\notlp_endpoint = \"http://collector:4318\"\notlp_password = \"${secrets.A}\"",
     "f:3:17: observability.otlp_password: requires an `otlp_endpoint` with https://"},
    {"[observability]\notlp_endpoint = \"https://collector\"\notlp_user = \"a\"", "f:3:13: observability.otlp_user: requires an `otlp_password`"},
    {"[cluster]\nlog_level = \"warning\"\nnode_ttl = \"1\"",
     "f:2:13: cluster.log_level: must be one of \"trace\", \"debug\", \"info\", \"warn\", \"error\": did you mean \"warn\"?\n"
     "f:3:12: cluster.node_ttl: invalid duration: expected a value like \"500ms\", \"30s\", \"5m\", \"2h\" or \"14d\""},
    {"[api]\nlisten = [\"10.0.0.1:6880\"]", "f:2:10: api.listen: 10.0.0.1:6880 is not a loopback address: set `tls = true`"},
    {"[api]\nlisten = [\"0.0.0.0:6880\"]\ntls = true",
     "f:2:11: api.listen[0]: must be a specific node address: each node listens on the listed addresses that it owns"},
    {"[api]\nlisten = [\"localhost:1\", \"127.0.0.1\", \"::1:5\", \"[::1]:70000\"]",
     "f:2:11: api.listen[0]: must be ADDRESS:PORT, with IPv6 addresses in brackets\nf:2:26: api.listen[1]: must be ADDRESS:PORT\n"
     "f:2:39: api.listen[2]: must be ADDRESS:PORT, with IPv6 addresses in brackets\nf:2:48: api.listen[3]: must end in a port between 1 and 65535"},
    {"[proxy]\ntrusted_proxies = [\"10.0.0.0/33\", \"x\"]",
     "f:2:20: proxy.trusted_proxies[0]: must be an IP address or a CIDR range like \"10.0.0.0/8\"\n"
     "f:2:35: proxy.trusted_proxies[1]: must be an IP address or a CIDR range like \"10.0.0.0/8\""},
    {"[[node]]\nlabels = {}", "f:1:1: node[0]: `name` or `address` is missing"},
    {"[policy]\nallow_host_path = [\"/x\"]\nallow_host_paths = [\"x\"]",
     "f:2:1: policy.allow_host_path: unknown key: did you mean `allow_host_paths`?\n"
     "f:3:21: policy.allow_host_paths[0]: must be an absolute path"},
    {"[[network]]\nname = \"backbone\"\nprojects = [\"shop\", \"crm\"]", ""},
    {"[[network]]\nname = \"shop\"\nprojects = [\"shop\"]", "f:2:8: network[0].name: shop is a reserved network name: choose another name"},
    {"[network]\noverlay = true",
     "f:1:1: network: use [[network]] for a network shared between projects, or [overlay] for the private network between nodes"},
    {"[clutser]", "f:1:2: clutser: unknown key: did you mean `cluster`?"},
};

static const struct sample nodes[] = {
    {"[cluster]\nid = \"abcdefgh\"", ""},
    {"", "f:1:1: `cluster` is missing"},
    {"[node]\nname = \"N\"\naddress = \"a b\"\nrole = \"slave\"\nrun_dir = \"run\"\n[cluster]\nid = \"x\"",
     "f:2:8: node.name: must be 1 to 63 lowercase letters, digits or hyphens, with no leading or trailing hyphen\nf:3:11: node.address: must be an "
     "IP address or a hostname\n"
     "f:4:8: node.role: must be one of \"master\", \"worker\"\nf:5:11: node.run_dir: must be an absolute path\n"
     "f:7:6: cluster.id: must be 8 to 64 lowercase letters, digits or hyphens"},
    {"[cluster]\nid = \"abcdefgh\"\n[store]\nbackend = \"etcd\"\nendpoints = []",
     "f:5:13: store.endpoints: expected an array like [\"https://10.0.0.9:2379\"]"},
    {"[cluster]\nid = \"abcdefgh\"\n[store]\nbackend = \"etcd\"\ncert = \"/c\"",
     "f:3:1: store: `backend = \"etcd\"` requires `endpoints`\nf:3:1: store: `cert` and `key` must be set together"},
    {"[cluster]\nid = \"abcdefgh\"\n[store]\nendpoints = [\"10.0.0.9\"]",
     "f:3:1: store: `endpoints` requires `backend = \"etcd\"`\n"
     "f:4:14: store.endpoints[0]: expected a URL with a port, like \"https://10.0.0.9:2379\""},
    {"[cluster]\nid = \"abcdefgh\"\nmasters = [{ name = \"a\" }]", "f:3:12: cluster.masters[0]: `address` is missing"},
    {"[cluster]\nid = \"abcdefgh\"\n[ports]\napi = 6881\nhttp = 0",
     "f:4:7: ports.api: port 6881 is already used by `gateway`\nf:5:8: ports.http: must be between 1 and 65535"},
};

static void expect(const struct spec_faults *faults, const struct sample *s) {
  struct buf text = BUF_INIT(65536);
  print_faults(faults, &text);
  if (strcmp(buf_str(&text), s->faults) != 0)
    fail_msg("%s\ngives\n%s\nnot\n%s", s->text, buf_str(&text), s->faults);
  buf_free(&text);
}

static void test_services(void **state) {
  (void)state;
  for (size_t i = 0; i < sizeof services / sizeof *services; i++) {
    struct spec_set set = {0};
    struct spec_faults faults = {0};
    int rc = spec_parse_services("f", services[i].text, strlen(services[i].text), "shop", &set, &faults);
    expect(&faults, &services[i]);
    assert_int_equal(rc, faults.count ? -1 : 0);
    spec_set_free(&set);
    spec_faults_free(&faults);
  }
}

static void test_clusters(void **state) {
  (void)state;
  for (size_t i = 0; i < sizeof clusters / sizeof *clusters; i++) {
    Model__ClusterSpec *cluster = NULL;
    struct spec_faults faults = {0};
    spec_parse_cluster("f", clusters[i].text, strlen(clusters[i].text), &cluster, &faults);
    expect(&faults, &clusters[i]);
    if (cluster)
      model__cluster_spec__free_unpacked(cluster, NULL);
    spec_faults_free(&faults);
  }
}

static void test_nodes(void **state) {
  (void)state;
  for (size_t i = 0; i < sizeof nodes / sizeof *nodes; i++) {
    struct node_config config = {0};
    struct spec_faults faults = {0};
    struct err err;
    int rc = node_config_parse("f", nodes[i].text, strlen(nodes[i].text), &config, &faults, &err);
    expect(&faults, &nodes[i]);
    assert_int_equal(rc, faults.count ? -1 : 0);
    node_config_free(&config);
    spec_faults_free(&faults);
  }
}

static void test_local_dns_needs_a_loopback_address(void **state) {
  (void)state;
  static const char local[] = "[node]\naddress = \"127.0.0.2\"\nlocal_dns = true\n[cluster]\nid = \"0123456789ab\"\n";
  static const char other[] = "[node]\naddress = \"10.0.0.2\"\nlocal_dns = true\n[cluster]\nid = \"0123456789ab\"\n";
  struct node_config c = {0};
  struct spec_faults faults = {0};
  struct err err;
  assert_int_equal(node_config_parse("f", local, strlen(local), &c, &faults, &err), 0);
  assert_true(c.local_dns);
  node_config_free(&c);
  assert_int_equal(node_config_parse("f", other, strlen(other), &c, &faults, &err), -1);
  assert_non_null(strstr(err.msg, "node.local_dns: applies only to loopback addresses"));
  spec_faults_free(&faults);
}

static void test_node_behind_nat(void **state) {
  (void)state;
  static const char text[] = "[node]\naddress = \"203.0.113.1\"\nbehind_nat = true\n[cluster]\nid = \"0123456789ab\"\n";
  struct node_config c = {0};
  struct spec_faults faults = {0};
  assert_int_equal(node_config_parse("f", text, strlen(text), &c, &faults, NULL), 0);
  assert_string_equal(node_listen_address(&c), "0.0.0.0");
  assert_string_equal(node_connect_address(&c, "203.0.113.1"), "127.0.0.1");
  assert_string_equal(node_connect_address(&c, "203.0.113.2"), "203.0.113.2");
  c.behind_nat = false;
  assert_string_equal(node_listen_address(&c), "203.0.113.1");
  assert_string_equal(node_connect_address(&c, "203.0.113.1"), "203.0.113.1");
  node_config_free(&c);
}

static void test_node_defaults(void **state) {
  (void)state;
  static const char text[] = "[node]\nname = \"n2\"\nrole = \"worker\"\n[cluster]\nid = \"0123456789ab\"\n"
                             "masters = [{ name = \"n1\", address = \"10.0.0.1\" }]\n[ports]\nhttp = 8080\n";
  struct node_config c = {0};
  struct spec_faults faults = {0};
  struct err err;
  assert_int_equal(node_config_parse("f", text, strlen(text), &c, &faults, &err), 0);
  assert_string_equal(c.name, "n2");
  assert_string_equal(c.address, "127.0.0.1");
  assert_int_equal(c.role, NODE_WORKER);
  assert_string_equal(c.state_dir, "/var/lib/orca");
  assert_string_equal(c.run_dir, "/run/orca");
  assert_string_equal(c.key_dir, "/etc/orca/keys");
  assert_string_equal(c.docker, "/run/docker.sock");
  assert_string_equal(c.cluster_id, "0123456789ab");
  assert_int_equal(c.master_count, 1);
  assert_string_equal(c.masters[0].address, "10.0.0.1");
  assert_string_equal(c.masters[0].key, "");
  assert_string_equal(c.masters[0].store_key, "");
  assert_int_equal(c.port_api, 6880);
  assert_int_equal(c.port_gateway, 6881);
  assert_int_equal(c.port_store, 6882);
  assert_int_equal(c.port_raft, 6883);
  assert_int_equal(c.port_gossip, 6884);
  assert_int_equal(c.port_http, 8080);
  assert_int_equal(c.port_https, 443);
  node_config_free(&c);
  assert_int_equal(node_config_read("/nonexistent/node.toml", &c, &faults, &err), -1);
  assert_int_equal(err.code, ERR_NOT_FOUND);
  spec_faults_free(&faults);
}

#define INACTIVE_FORM "expected an object of projects, each an array of service names"
#define SECRETS_FORM "expected an object of projects, each an object of names and strings"

static const struct sample jsons[] = {
    {"{\"services\":[{\"name\":\"a\",\"image\":\"i:1\"}]}", ""},
    {"{\"services\":[],\"jobs\":[]}", ""},
    {"[]", "expected an object with `services` or `jobs`"},
    {"{\"files_ahead\":1}", "files_ahead: expected true or false"},
    {"{\"service\":[]}", "service: unknown key: valid keys are services, jobs, cluster, commands, files, compose, secrets, initial_secrets"},
    {"{\"services\":{}}", "services: expected an array"},
    {"{\"services\":[3]}", "services[0]: expected a table"},
    {"{\"jobs\":[{}]}", "jobs[0]: `name` is missing\njobs[0]: `image` is missing"},
    {"{\"services\":[{\"name\":\"a\",\"image\":\"i\",\"deploy\":{\"max_surg\":1}},{\"name\":\"b\",\"image\":\"i\",\"port\":null,\"replicas\":\"x\"}]"
     "}",
     "services[0].deploy.max_surg: unknown key: did you mean `max_surge`?\nservices[1].replicas: expected a number, \"auto\" or \"per-node\", found "
     "a string"},
    {"{\"services\":[{\"name\":\"a\",\"image\":\"i\",\"env\":{\"A\":1,\"B\":{}}}]}",
     "services[0].env.A: expected a string (in quotes), found an integer\n"
     "services[0].env.B: expected a string (in quotes), found a table"},
    {"{\"services\":[{\"name\":\"a\",\"image\":\"i\",\"resources\":{\"memory\":67108864,\"cpu\":1},\"mounts\":[\"./x:/"
     "y\",{\"source\":\"a\",\"target\":\"/b\","
     "\"files\":[{\"path\":\"../etc\",\"sha256\":\"00\"},{\"path\":\"/x\",\"sha256\":\"\"},{\"path\":\"a/../b\"}]}]}]}",
     "services[0].mounts[1].files[0].path: must not contain empty, . or .. path segments\n"
     "services[0].mounts[1].files[0].sha256: must be 64 lowercase hexadecimal digits\n"
     "services[0].mounts[1].files[1].path: must be a relative path\n"
     "services[0].mounts[1].files[1].sha256: must be 64 lowercase hexadecimal digits\n"
     "services[0].mounts[1].files[2].path: must not contain empty, . or .. path segments\nservices[0].mounts[1].files[2]: `sha256` is missing"},
    {"{\"files\":{\"ca978112ca1bbdcafac231b39a23dc4da786eff8147c4e72b9807785afee48bb\":\"YQ==\"}}", ""},
    {"{\"files\":{\"ca978112ca1bbdcafac231b39a23dc4da786eff8147c4e72b9807785afee48bb\":\"YQ\"}}",
     "files.ca978112ca1bbdcafac231b39a23dc4da786eff8147c4e72b9807785afee48bb: must be base64 of at most 1048576 bytes"},
    {"{\"files\":{\"00\":\"YQ==\"}}", "files.00: the content does not match its SHA-256 checksum"},
    {"{\"files\":3}", "files: expected an object that maps SHA-256 checksums to base64 content"},
    {"{\"cluster\":3}", "cluster: expected an object"},
    {"{\"jobs\":3}", "jobs: expected an array"},
    {"{\"inactive\":{}}", ""},
    {"{\"inactive\":[]}", "inactive: " INACTIVE_FORM},
    {"{\"inactive\":{\"shop\":\"debug\"}}", "inactive: " INACTIVE_FORM},
    {"{\"inactive\":{\"shop\":[\"debug\",3]}}", "inactive: " INACTIVE_FORM},
    {"{\"inactive\":{\"shop\":[],\"blog\":{}}}", "inactive: " INACTIVE_FORM},
    {"{\"initial_secrets\":\"hunter2\"}", "initial_secrets: " SECRETS_FORM},
    {"{\"initial_secrets\":{\"shop\":\"hunter2\"}}", "initial_secrets: " SECRETS_FORM},
    {"{\"initial_secrets\":{\"shop\":{\"A\":\"hunter2\",\"B\":3}}}", "initial_secrets: " SECRETS_FORM},
    {"{\"secrets\":{\"shop\":[\"hunter2\"]}}", "secrets: " SECRETS_FORM},
    {"{\"cluster\":{\"policy\":{\"allow_caps\":[3]}}}", "cluster.policy.allow_caps[0]: expected a string, found an integer"},
};

static void test_json(void **state) {
  (void)state;
  for (size_t i = 0; i < sizeof jsons / sizeof *jsons; i++) {
    struct spec_set set = {0};
    struct spec_faults faults = {0};
    json_t *json = json_loads(jsons[i].text, JSON_REJECT_DUPLICATES, NULL);
    assert_non_null(json);
    int rc = spec_set_from_json(json, &set, &faults);
    expect(&faults, &jsons[i]);
    assert_int_equal(rc, faults.count ? -1 : 0);
    json_decref(json);
    spec_set_free(&set);
    spec_faults_free(&faults);
  }
}

/* A value that JSON has no kind for is its text. */
static void test_tree_to_json(void **state) {
  (void)state;
  const char text[] = "d = 1979-05-27T07:32:00Z\nf = 1.5\nb = [true, { x = 1 }]\n";
  struct toml_doc *doc = toml_parse(text, strlen(text), NULL, NULL);
  assert_non_null(doc);
  json_t *json = spec_tree_to_json(toml_root(doc));
  assert_string_equal(json_string_value(json_object_get(json, "d")), "1979-05-27T07:32:00Z");
  assert_int_equal(json_array_size(json_object_get(json, "b")), 2);
  json_decref(json);
  toml_free(doc);
}

/* More than there may be: told once, nothing of it read. */
static void test_json_bounds(void **state) {
  (void)state;
  json_t *root = json_object(), *many = json_array(), *files = json_object(), *deep = json_object(), *at = deep;
  for (int i = 0; i < 10001; i++)
    json_array_append_new(many, json_object());
  json_object_set_new(root, "services", many);
  for (int i = 0; i < 200; i++) {
    json_t *below = json_object();
    json_object_set_new(at, "a", below);
    at = below;
  }
  json_object_set_new(root, "cluster", deep);
  char *large = malloc(2u << 20);
  assert_non_null(large);
  memset(large, 'A', (2u << 20) - 1);
  large[(2u << 20) - 1] = 0;
  json_object_set_new(files, "00", json_string(large));
  json_object_set_new(root, "files", files);
  free(large);
  struct spec_set set = {0};
  struct spec_faults faults = {0};
  assert_int_equal(spec_set_from_json(root, &set, &faults), -1);
  bool too_many = false, file = false;
  for (size_t i = 0; i < faults.count; i++) {
    too_many |= strcmp(faults.list[i].path, "services") == 0 && strstr(faults.list[i].message, "more than");
    file |= strcmp(faults.list[i].path, "files.00") == 0;
  }
  assert_true(too_many && file);
  json_decref(root);
  spec_set_free(&set);
  spec_faults_free(&faults);
}

static void test_units(void **state) {
  (void)state;
  static const struct {
    const char *text;
    uint64_t v;
    bool ok;
  } durations[] = {{"500ms", 500, true},
                   {"30s", 30000, true},
                   {"5m", 300000, true},
                   {"2h", 7200000, true},
                   {"1h30m", 5400000, true},
                   {"1d", 86400000, true},
                   {"0s", 0, true},
                   {"", 0, false},
                   {"5", 0, false},
                   {"5x", 0, false},
                   {"m", 0, false},
                   {"-5s", 0, false},
                   {"30m1h", 0, false},
                   {"5s5s", 0, false},
                   {"5 s", 0, false},
                   {"1.5s", 0, false},
                   {"99999999999999999999s", 0, false},
                   {"9223372036854775807h", 0, false}};
  static const struct {
    const char *text;
    uint64_t v;
    bool ok;
  } sizes[] = {{"512Mi", 512u << 20, true},
               {"1Gi", 1u << 30, true},
               {"512M", 512000000, true},
               {"1024", 1024, true},
               {"1.5Gi", 1610612736, true},
               {"10B", 10, true},
               {"2MiB", 2u << 20, true},
               {"3k", 3000, true},
               {"0", 0, true},
               {"", 0, false},
               {"Mi", 0, false},
               {"1.Mi", 0, false},
               {"-1", 0, false},
               {"1 Mi", 0, false},
               {"1mi", 0, false},
               {"99999999Ti", 0, false},
               {"1.2345678Mi", 0, false}};
  struct err err;
  for (size_t i = 0; i < sizeof durations / sizeof *durations; i++) {
    uint64_t v = 0;
    bool ok = spec_parse_duration(durations[i].text, &v, &err) == 0;
    if (ok != durations[i].ok || v != durations[i].v)
      fail_msg("%s: %d %llu", durations[i].text, ok, (unsigned long long)v);
  }
  for (size_t i = 0; i < sizeof sizes / sizeof *sizes; i++) {
    uint64_t v = 0;
    bool ok = spec_parse_size(sizes[i].text, &v, &err) == 0;
    if (ok != sizes[i].ok || v != sizes[i].v)
      fail_msg("%s: %d %llu", sizes[i].text, ok, (unsigned long long)v);
  }
  static const uint64_t values[] = {0,        1,    999,  1000,    1500,      60000,         90000,       3600000,
                                    86400000, 1024, 1025, 1048576, 536870912, 1099511627776, 123456789012};
  for (size_t i = 0; i < sizeof values / sizeof *values; i++) {
    char text[32];
    uint64_t v;
    spec_print_duration(values[i], text);
    assert_int_equal(spec_parse_duration(text, &v, &err), 0);
    assert_int_equal(v, values[i]);
    spec_print_size(values[i], text);
    assert_int_equal(spec_parse_size(text, &v, &err), 0);
    assert_int_equal(v, values[i]);
  }
  assert_true(spec_name_valid("a"));
  assert_true(spec_name_valid("a-1"));
  assert_false(spec_name_valid(""));
  assert_false(spec_name_valid("-a"));
  assert_false(spec_name_valid("a-"));
  assert_false(spec_name_valid("a_b"));
  assert_true(spec_name_valid("aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa"));
  assert_false(spec_name_valid("aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa"));
}

static struct spec_set set_of_json(const char *text) {
  struct spec_set set = {0};
  struct spec_faults faults = {0};
  json_t *json = json_loads(text, 0, NULL);
  assert_non_null(json);
  assert_int_equal(spec_set_from_json(json, &set, &faults), 0);
  json_decref(json);
  return set;
}

static void assert_json(const json_t *json, const char *expected) {
  char *text = json_dumps(json, JSON_COMPACT | JSON_SORT_KEYS);
  assert_non_null(text);
  assert_string_equal(text, expected);
  free(text);
}

static void test_json_keeps_inactive_services_and_initial_secrets(void **state) {
  (void)state;
  struct spec_set set = set_of_json("{\"inactive\":{\"blog\":[],\"shop\":[\"debug\",\"seed\"]},\"initial_secrets\":{\"shop\":{\"KEY\":\"first\"}}}");
  assert_json(set.inactive, "{\"blog\":[],\"shop\":[\"debug\",\"seed\"]}");
  assert_json(set.initial_secrets, "{\"shop\":{\"KEY\":\"first\"}}");
  assert_null(set.secrets);

  json_t *body = spec_set_to_json(&set);
  assert_true(json_equal(json_object_get(body, "inactive"), set.inactive));
  assert_true(json_equal(json_object_get(body, "initial_secrets"), set.initial_secrets));
  json_decref(body);
  spec_set_free(&set);
}

static void test_json_files_ahead(void **state) {
  (void)state;
  static const struct {
    const char *text;
    bool files_ahead;
  } bodies[] = {{"{\"files_ahead\":true}", true}, {"{\"files_ahead\":false}", false}, {"{\"files_ahead\":null}", false}, {"{}", false}};
  for (size_t i = 0; i < sizeof bodies / sizeof *bodies; i++) {
    struct spec_set set = set_of_json(bodies[i].text);
    assert_int_equal(set.files_ahead, bodies[i].files_ahead);
    spec_set_free(&set);
  }

  struct spec_set set = {0};
  struct spec_faults faults = {0};
  json_t *json = json_pack("{s:s}", "files_ahead", "true");
  assert_int_equal(spec_set_from_json(json, &set, &faults), -1);
  assert_int_equal(faults.count, 1);
  assert_string_equal(faults.list[0].path, "files_ahead");
  spec_faults_free(&faults);
  json_decref(json);
}

static void test_services_by_id(void **state) {
  (void)state;
  struct spec_set set = set_of_json("{\"services\":[{\"project\":\"shop\",\"name\":\"api\",\"image\":\"shop:1\"},"
                                    "{\"project\":\"blog\",\"name\":\"api\",\"image\":\"blog:2\"}]}");
  json_t *by_id = spec_services_by_id(&set);
  assert_int_equal(json_object_size(by_id), 2);
  assert_json(json_object_get(by_id, "shop/api"), "{\"image\":\"shop:1\",\"name\":\"api\",\"project\":\"shop\"}");
  assert_json(json_object_get(by_id, "blog/api"), "{\"image\":\"blog:2\",\"name\":\"api\",\"project\":\"blog\"}");
  json_decref(by_id);
  spec_set_free(&set);
}

int main(void) {
  const struct CMUnitTest tests[] = {
      cmocka_unit_test(test_services),
      cmocka_unit_test(test_clusters),
      cmocka_unit_test(test_nodes),
      cmocka_unit_test(test_local_dns_needs_a_loopback_address),
      cmocka_unit_test(test_node_behind_nat),
      cmocka_unit_test(test_node_defaults),
      cmocka_unit_test(test_json),
      cmocka_unit_test(test_json_bounds),
      cmocka_unit_test(test_tree_to_json),
      cmocka_unit_test(test_units),
      cmocka_unit_test(test_json_keeps_inactive_services_and_initial_secrets),
      cmocka_unit_test(test_json_files_ahead),
      cmocka_unit_test(test_services_by_id),
  };
  return cmocka_run_group_tests(tests, NULL, NULL);
}
