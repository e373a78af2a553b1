"""One set of files for several clusters: `deploy --env staging` changes keys of service.toml."""
from orca import APP

BASE = f'[[service]]\nname = "api"\nimage = "{APP}"\nport = 8080\nreplicas = 2\ndomain = "api.test"\n[service.env]\nMODE = "live"\n[service.deploy]\nmin_ready = "0s"\n'


def test_an_environment_changes_the_keys_that_its_file_has(cluster):
    c = cluster
    c.write("shop", BASE)
    (c.infra / "services/shop/service.staging.toml").write_text('[[service]]\nname = "api"\nreplicas = 1\ndomain = "staging.test"\n[service.env]\nMODE = "staging"\n')
    infra = ["-C", str(c.infra)]
    done = c.ctl(*infra, "deploy", "--env", "staging", "--prune", "--yes")
    assert "is ignored" not in done.stderr
    assert c.get("staging.test").status == 200 and c.get("api.test").status == 404
    assert len(c.running("shop/api")) == 1 and "MODE=staging" in c.running("shop/api")[0]["Config"]["Env"]
    assert "Nothing to do" in c.ctl(*infra, "plan", "--env", "staging").stdout
    assert '+MODE = "live"' in c.ctl(*infra, "plan").stdout.replace("    ", "")
    wrong = c.ctl(*infra, "deploy", "--env", "stagign", check=False)
    assert wrong.returncode == 1 and "service.stagign.toml" in wrong.stderr
