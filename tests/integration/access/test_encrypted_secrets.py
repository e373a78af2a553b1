"""secrets.enc.toml: encrypted by age for the cluster's key, kept in git, set by each deploy."""
import subprocess

from servers.git_host import Checkout, GitHost
from orca import APP, wait_for

SERVICE = f'[[service]]\nname = "api"\nimage = "{APP}"\nport = 8080\n[service.env]\nDB_URL = "${{secrets.DB_URL}}"\n[service.deploy]\nmin_ready = "0s"\n'


def encrypt(cluster, text, tmp_path):
    (tmp_path / "recipients").write_text(cluster.ctl("git", "key").stdout)
    return subprocess.run(["age", "--armor", "-R", str(tmp_path / "recipients")], input=text, text=True, check=True, capture_output=True).stdout


def has(cluster, value):
    return [c for c in cluster.running("shop/api") if f"DB_URL={value}" in c["Config"]["Env"]]


def test_secrets_come_with_the_files(cluster, tmp_path):
    c = cluster
    c.write("shop", SERVICE)
    file = c.infra / "services/shop/secrets.enc.toml"
    file.write_text(encrypt(c, 'DB_URL = "postgres://first"\n', tmp_path))
    c.ctl("-C", str(c.infra), "deploy")
    assert has(c, "postgres://first")
    # Faults are told by their place, without a value.
    for text, cause in (("not encrypted", "age can't decrypt it"), (encrypt(c, 'DB_URL = "x"\nOTHER = 7\n', tmp_path), "line 2: OTHER must be a string"),
                        (encrypt(c, "geheim\n", tmp_path), "not TOML")):
        file.write_text(text)
        refused = c.ctl("-C", str(c.infra), "deploy", check=False)
        assert refused.returncode == 1 and cause in refused.stderr and "geheim" not in refused.stderr, refused.stderr
    assert has(c, "postgres://first")
    # By a push.
    with GitHost() as host:
        url = host.create("acme/infra")
        repo = Checkout(host, "acme/infra", tmp_path / "infra")
        settings = f'[cluster]\nname = "test"\n[git]\nrepo = "{url}"\n'
        commit = repo.push({"cluster.toml": settings, "services/shop/service.toml": SERVICE.replace("[service.deploy]", 'ROUND = "2"\n[service.deploy]'),
                            "services/shop/secrets.enc.toml": encrypt(c, 'DB_URL = "postgres://second"\n', tmp_path)})
        (c.infra / "cluster.toml").write_text(settings)
        file.unlink()
        c.ctl("-C", str(c.infra), "deploy")
        wait_for(lambda: (s := c.api("GET", "/api/v1/git").json())["commit"] == commit and s["result"] == "deployed", 60)
        wait_for(lambda: has(c, "postgres://second"))
        wrong = repo.push({"services/shop/secrets.enc.toml": "broken"})
        c.ctl("git", "deploy", check=False)
        state = c.api("GET", "/api/v1/git").json()
        assert state["commit"] == wrong and state["result"] == "failed" and state["message"].startswith("services/shop/secrets.enc.toml: age can't decrypt it")
    assert "postgres://" not in c.logs() + c.api("GET", "/api/v1/events?since=0").text + c.api("GET", "/api/v1/audit").text
