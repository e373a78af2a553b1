"""Compose projects that once behaved otherwise under orca. `logs` has what each service prints under `docker compose up`."""
import dataclasses

SERVE = "echo reached > /tmp/index.html; exec httpd -f -p 8080 -h /tmp"


@dataclasses.dataclass
class Case:
    compose: str
    logs: dict[str, str]
    prepare: str = ""  # a script, in the project's folder
    imported: bool = False  # the way through `orcactl import compose` has a risk of its own


def app(script: str, keys: str = "", rest: str = "") -> str:
    """The service `app` prints what the script says, and stays. `keys` are its further ones, in flow style."""
    return f"services:\n  app: {{<<: *box, command: [sh, -c, '{script}; exec sleep 9999'], {keys}}}\n{rest}"


CASES = {
    "anonymous-volume": Case(app("grep -c \" /cache \" /proc/mounts", "volumes: [/cache]"), {"app": "1"}),
    "build": Case("services:\n  app: {build: {context: ., args: {COLOUR: green}}, stop_grace_period: 0s}\n", {"app": "green"},
                  "printf 'FROM busybox:1\\nARG COLOUR\\nENV COLOUR=$COLOUR\\nCMD echo $COLOUR; exec sleep 9999\\n' >Dockerfile", imported=True),
    "capability-in-small-letters": Case(app("grep CapBnd /proc/1/status", "cap_drop: [all], cap_add: [net_raw]"), {"app": "0000000000002000"}, imported=True),
    "command-words": Case("services:\n  app:\n    <<: *box\n    command: sh -c \"echo \\$$HOME; exec sleep 9999\"\n    healthcheck: {test: [CMD, test, -z, '${NOTHING:-}']}\n", {"app": "/"}),
    "container-options": Case(app("echo $$(ulimit -n) $$(grep NoNewPrivs /proc/self/status | cut -f2) $$(touch /x 2>&1 | cut -d: -f3) $$(df /dev/shm | grep -o 204800 | head -1) "
                                  "$$(touch /scratch/x && echo scratch) $$(grep printer /etc/hosts) $$(cat /proc/sys/net/core/somaxconn /proc/1/comm) $$(id -G)",
                                  "ulimits: {nofile: 4096}, security_opt: ['no-new-privileges:true'], read_only: true, shm_size: 200m, tmpfs: [/scratch], cap_drop: [ALL], init: true, "
                                  "extra_hosts: ['printer:192.0.2.7'], sysctls: {net.core.somaxconn: 2000}, dns: [192.0.2.53], group_add: ['44']"),
                              {"app": "4096 1 Read-only file system 204800 scratch 192.0.2.7 printer 2000 docker-init 0 44"}, imported=True),
    "coolify-template": Case(app("echo $$(cat /motd.txt) $${#ADMIN_PASSWORD}", "environment: [SERVICE_URL_APP_8080, ADMIN_PASSWORD=$SERVICE_PASSWORD_ADMIN], healthcheck: {test: 'true'}, "
                                 "volumes: [{type: bind, source: ./motd.txt, target: /motd.txt, content: Good morning}]"), {"app": "Good morning 32"}, imported=True),
    "data-folder": Case(app("touch /data/new && cat /data/old.txt", "volumes: ['./data:/data']"), {"app": "from before"}, "mkdir data; echo from before >data/old.txt", imported=True),
    "data-folder-owner": Case(app("touch /data/new && echo wrote", "user: '1000', volumes: ['./data:/data']"), {"app": "wrote"}, "install -d -o 1000 data", imported=True),
    "dotenv": Case(app("echo $$LINK $$COLOUR", "env_file: .env, environment: {LINK: '${LINK}'}"), {"app": "https://shop.example.com/start green"},
                   "printf 'SITE=shop.example.com\\nLINK=https://${SITE}/start\\nCOLOUR=red\\nCOLOUR=green\\n' >.env"),
    "empty-driver-options": Case(app("touch /files/a && echo wrote", "volumes: ['files:/files']", "volumes: {files: {driver_opts: {type: '${KIND:-}', o: '', device: ''}}}"), {"app": "wrote"},
                                 imported=True),
    "external-network": Case(app("until wget -qO- http://elsewhere:8080/; do sleep 1; done", "networks: [common]", "networks: {common: {external: true}}"), {"app": "reached"}),
    "external-network-server": Case(f"services:\n  elsewhere: {{<<: *box, command: [sh, -c, '{SERVE}'], networks: [common]}}\nnetworks: {{common: {{external: true}}}}", {}),
    "first-port-not-open": Case(f"services:\n  app: {{<<: *box, command: [sh, -c, '{SERVE}'], ports: ['18443:8443', '18080:8080']}}", {}),
    "healthcheck-off": Case("services:\n  app: {<<: *box, image: 'unwell:1', command: [sh, -c, 'echo started; exec sleep 9999'], healthcheck: {disable: true}}", {"app": "started"}),
    "host-path": Case(app("echo start >>/box/starts; wc -l </box/starts", "volumes: ['/srv/box:/box']"), {"app": "1"}),
    "hostname": Case(app("hostname", "hostname: queue.example.com"), {"app": "queue.example.com"}),
    "large-file": Case(app("wc -c </words.bin", "volumes: ['./words.bin:/words.bin:ro']"), {"app": "2097152"}, "head -c 2M /dev/urandom >words.bin", imported=True),
    "limit-is-reservation": Case("x-idle: &idle {<<: *box, command: sleep 9999, cpus: 1.5, mem_limit: 900g}\nservices: {one: *idle, two: *idle, three: *idle}", {}),
    "lone-dollar": Case(app("echo $(echo a) $? $$PATTERN", "environment: {PATTERN: '^[a-z]+$'}"), {"app": "a 0 ^[a-z]+$"}),
    "mount-below-dev": Case(app("head -c 3 /dev/blank | wc -c", "volumes: ['/dev/zero:/dev/blank']"), {"app": "3"}),
    "mount-subpath": Case(app("ls /www", "depends_on: {fill: {condition: service_completed_successfully}}, volumes: [{type: volume, source: files, target: /www, volume: {subpath: public}}]",
                              "  fill: {<<: *box, command: [sh, -c, 'mkdir -p /all/public; touch /all/private /all/public/page'], volumes: ['files:/all']}\nvolumes: {files: }"), {"app": "page"}),
    "nested-folders-split": Case(app("until cat /files/inbox/scan; do sleep 1; done", "volumes: ['./files:/files']",
                                     "  scanner: {<<: *box, command: [sh, -c, 'echo scanned >/out/scan; exec sleep 9999'], volumes: ['./files/inbox:/out']}"), {"app": "scanned"}),
    "networks-merged": Case(app("timeout 3 wget -qO- http://vault:8080/ || echo kept apart", "networks: [outer], depends_on: [vault]",
                                f"  vault: {{<<: *box, command: [sh, -c, 'nc -w 3 @NODE@ 80 </dev/null || echo no way out; {SERVE}'], networks: [inner]}}\nnetworks: {{outer: , inner: {{internal: true}}}}"),
                            {"app": "kept apart", "vault": "no way out"}),
    "one-shot": Case(app("echo started", "depends_on: [seed, bare]", "  seed: {<<: *box, command: echo seeded, restart: 'no'}\n  bare: {<<: *box, command: echo once}"),
                     {"app": "started", "seed": "seeded", "bare": "once"}),
    "own-name-in-healthcheck": Case(f"services:\n  app: {{<<: *box, command: [sh, -c, '{SERVE}'], healthcheck: {{test: 'wget -qO- http://app:8080/', interval: 5s}}}}", {}),
    "parts-of-another-service": Case(app("echo shared >/files/a; until wget -qO- http://127.0.0.1:8080/a; do sleep 1; done", "volumes: ['files:/files']",
                                         "  side: {<<: *box, command: httpd -f -p 8080 -h /files, network_mode: 'service:app', volumes_from: [app]}\nvolumes: {files: }"), {"app": "shared"}),
    "port-80-443": Case(f"services:\n  app: {{<<: *box, command: [sh, -c, '{SERVE}'], ports: ['80:8080']}}", {}),
    "probe-timeout": Case(app("true", "healthcheck: {test: sleep 4, interval: 5s}"), {}),
    "profiles-from-env": Case(app("echo started", "profiles: [full]"), {"app": "started"}, "echo COMPOSE_PROFILES=full >.env"),
    "proxy-rules": Case(f"services:\n  app:\n    <<: *box\n    command: [sh, -c, '{SERVE}']\n    expose: [8080]\n    labels:\n"
                        "      traefik.http.routers.app.rule: Host(`shop.test`) && PathPrefix(`/stock`)\n      traefik.http.routers.app.middlewares: cut\n"
                        "      traefik.http.middlewares.cut.stripprefix.prefixes: /stock\n", {}),
    "script-mode": Case("services:\n  app: {<<: *box, entrypoint: /scripts/start.sh, volumes: ['./start.sh:/scripts/start.sh:ro']}", {"app": "started"},
                        "printf '#!/bin/sh\\necho started\\nexec sleep 9999\\n' >start.sh; chmod +x start.sh", imported=True),
    "secret-in-arguments": Case("services:\n  app: {<<: *box, entrypoint: [sh, -c, 'echo got $$@; exec sleep 9999', app], command: [--password, example-only]}",
                                {"app": "got --password example-only"}, imported=True),
    "secret-in-quotes": Case(app("true", "environment: {DB_PASSWORD: example-only}, healthcheck: {test: \"test \\\"$$DB_PASSWORD\\\" = 'example-only'\", interval: 5s}"), {}, imported=True),
    "secret-overwritten": Case(app("echo $$DB_PASSWORD", "environment: {DB_PASSWORD: '${DB_PASSWORD:-first-example}'}",
                                   "  other: {<<: *box, command: [sh, -c, 'echo $$DB_PASSWORD; exec sleep 9999'], environment: {DB_PASSWORD: '${DB_PASSWORD:-second-example}'}}"),
                               {"app": "first-example", "other": "second-example"}, imported=True),
    "secret-files": Case(app("cat /run/secrets/key /etc/key; echo", "user: '1000', secrets: [key, {source: key, target: /etc/key}]", "secrets: {key: {file: key.txt}}"), {"app": "opensopens"},
                         "printf opens >key.txt", imported=True),
    "started-is-not-healthy": Case(app("true", "healthcheck: {test: 'timeout 5 wget -qO- http://back:8080/', interval: 5s}",
                                       f"  back: {{<<: *box, command: [sh, -c, '{SERVE}'], depends_on: [app]}}"), {}),
    "tty": Case("services:\n  app: {<<: *box, command: sh, stdin_open: true, tty: true}", {}),
    "underscore-name": Case(app("until wget -qO- http://shop_db:8080/; do sleep 1; done", "depends_on: [shop_db]", f"  shop_db: {{<<: *box, command: [sh, -c, '{SERVE}']}}"), {"app": "reached"}),
    "unset-secret": Case(app("echo \"[$${MAIL_PASSWORD-unset}]\"", "environment: {MAIL_PASSWORD: '${MAIL_PASSWORD}'}"), {"app": "[]"}, imported=True),
    "volumes-merged": Case(app("touch /files/a /logs/b; echo $$(ls /tables /again)", "volumes: ['./data:/files', 'data:/tables', 'data:/tables', 'logs:/logs', 'logs:/again']",
                               "volumes: {data: , logs: }"), {"app": "/again: b /tables:"}),
    "volumes-on-two-nodes": Case(app("echo both", "depends_on: [left, right], volumes: ['one:/one:ro', 'two:/two:ro']",
                                     "  left: {<<: *box, command: sleep 9999, mem_limit: 14g, volumes: ['one:/one']}\n"
                                     "  right: {<<: *box, command: sleep 9999, mem_limit: 14g, volumes: ['two:/two']}\nvolumes: {one: , two: }"), {"app": "both"}),
    "wait-for-job": Case(app("cat /state/done", "volumes: ['state:/state'], depends_on: {migrate: {condition: service_completed_successfully}}",
                             "  migrate: {<<: *box, command: [sh, -c, 'sleep 8; echo migrated >/state/done'], volumes: ['state:/state']}\nvolumes: {state: }"), {"app": "migrated"}),
    "writable-folder": Case(app("touch /config/state.db && cat /config/app.ini", "volumes: ['./config:/config']"), {"app": "colour=blue"}, "mkdir config; echo colour=blue >config/app.ini", imported=True),
    "yaml-booleans": Case(app("echo $$VERBOSE", "environment: {VERBOSE: True}"), {"app": "true"}),
}
