"""Fills a cluster with something for every page of the web page, and breaks it."""
import socket

from orca import APP, Cluster, wait_for
from servers.dns import A, Dns
from web_page import HOSTILE

# For the parts of the addresses in routes.ts.
NAMES = {"project": "shop", "service": "web", "job": "report", "node": "n1", "volume": "data", "backup": "shop.db.1", "domain": "shop.test", "name": "web"}
FORMS = ["new/git", "new/image", "new/compose", "new/template", "new/template/grafana", "new/database"]
LONG_PROJECT = "customer-relationship-management"
LONG_NAME = "quarterly-invoice-reconciliation"


def service(name: str, more: str = "", image: str = APP, deploy: str = "") -> str:
    return f'[[service]]\nname = "{name}"\nimage = "{image}"\npull = "never"\nport = 8080\nstop_signal = "KILL"\ndeploy = {{ min_ready = "0s"{deploy} }}\n{more}\n'


def shop(text: str = "one", env: str = "") -> str:
    """`env` has more variables for the service web."""
    web = f'replicas = 2\ndomain = "shop.test"\ndepends_on = ["api"]\nenv = {{ TEXT = "{text}", LOG_LINES = "40", LOG_LEN = "60", LOG_ERR = "9"{env} }}'
    api = f'domain = "api.shop.test"\ndepends_on = ["db", "cache"]\nvolumes = ["uploads:/uploads"]\nenv = {{ KEY = "${{secrets.API_KEY}}", GREETING = "{HOSTILE}" }}'
    job = f'[[job]]\nname = "report"\nimage = "{APP}"\npull = "never"\nschedule = "0 3 * * *"\nenv = {{ EXIT_AFTER_MS = "100", EXIT_CODE = "0", LOG_LINES = "3" }}\n'
    return service("web", web) + service("api", api) + service("db", 'volumes = ["data:/data"]') + service("cache") + job


def fill_tools(c: Cluster) -> None:
    """A service that is built, a preview of it, and a database that does not run."""
    c.write("tools", '[[service]]\nname = "wiki"\nport = 8080\ndomain = "wiki.test"\nstop_signal = "KILL"\ndeploy = { min_ready = "0s" }\n'
            'build = { in_infra = true, context = "services/tools/wiki" }\n')
    (c.infra / "services/tools/wiki").mkdir()
    (c.infra / "services/tools/wiki/Dockerfile").write_text(f"FROM {APP}\n")
    c.ctl("-C", str(c.infra), "deploy", "-p", "tools", timeout=300)
    c.ctl("env", "create", "new-editor", "--from", "tools", timeout=300)
    c.deploy("store", service("postgres", "replicas = 0", image="postgres:17"), "-p", "store")


def fill(c: Cluster, services: int = 0, nodes: int = 1) -> None:
    """The project shop with two deploys, a backup and a run of its job. Of the further services only one runs."""
    (c.dir / "backups").mkdir()
    dns = Dns(c.address)  # ends with this process
    dns.records["shop.test", A] = [socket.inet_aton(c.address)]
    dns.start()
    (c.infra / "cluster.toml").write_text(f'[cluster]\nname = "production"\n[acme]\nresolver = "{dns.server}"\n'
                                          f'[backup]\nenabled = false\n[[backup.targets]]\ntype = "local"\npath = "{c.dir}/backups"\n')
    c.ctl("secrets", "set", "API_KEY", "not-shown-anywhere", "-p", "shop")
    if services:
        c.write(LONG_PROJECT, service(LONG_NAME, f'domain = "{LONG_NAME}.{LONG_PROJECT}.example.test"'))
    for team, first in enumerate(range(5, services, 12), 1):
        c.write(f"team-{team}", "".join(service(f"worker-{n}", "replicas = 0") for n in range(first, min(first + 12, services))))
    c.deploy("shop", shop(), timeout=300)
    c.deploy("shop", shop("two"), timeout=300)
    c.ctl("backup", "create", "shop/db", timeout=300)
    assert c.api("POST", "/api/v1/jobs/report/run?project=shop").status == 202
    c.ctl("webhooks", "add", "--repo", "acme/shop", "--service", "shop/web", "--branch", "main")
    assert c.api("POST", "/api/v1/registries", {"host": "registry.example.test", "username": "deploy", "password": "not-shown-anywhere"}).status == 200
    fill_tools(c)
    for _ in range(20):
        c.get("shop.test", "/healthz")
    for n in range(2, nodes + 1):
        c.join(f"n{n}" if n != 3 else "worker-in-the-second-data-center")


def damage(c: Cluster) -> None:
    """After fill(): a failed deploy of shop/web, services that can't start, and a lost node if there are several."""
    c.deploy("shop", shop("three", ', EXIT_AFTER_MS = "1", EXIT_CODE = "3", START_DELAY_MS = "5000"'), check=False, timeout=300)
    c.deploy("blog", service("absent", 'domain = "blog.test"', image="orca-test/absent:1") + service("large", 'resources = { memory = "4000Gi" }'), "-p", "blog", "--no-wait", check=False)
    if c.workers:
        c.workers[-1].cut_power()
        wait_for(lambda: c.workers[-1].state() == "unreachable", 60)
