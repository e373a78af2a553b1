"""What the Dockerfile of a fork can get at."""
import shutil

import pytest
from servers.git_host import Checkout, GitHost, git
from orca import APP, ROOT, docker, wait_for
from servers.registry import Registry
from test_previews import SECRET, dockerfile, pull_request

STEPS = {"from": "FROM {}\n", "copy": "FROM scratch\nCOPY --from={} /app /taken\n"}


@pytest.mark.long
@pytest.mark.parametrize("way", STEPS)
def test_a_fork_gets_no_image_that_only_the_node_has(cluster, tmp_path, way):
    c = cluster
    with GitHost() as host, Registry() as registry:
        private = f"{registry.name}/bank/private:1"
        docker("tag", APP, private)
        try:
            url = host.create("acme/shop")
            repo = Checkout(host, "acme/shop", tmp_path / "shop")
            shutil.copy(ROOT / "build/tests/image/app", repo.path / "app")
            repo.push({"Dockerfile": STEPS[way].format(private) + dockerfile("main").removeprefix("FROM scratch\n")})
            c.deploy("shop", '[[service]]\nname = "web"\nport = 8080\ndomain = "shop.example.com"\ndeploy = { min_ready = "0s" }\n'
                             f'[service.build]\nrepo = "{url}"\n')
            c.api("POST", "/api/v1/webhooks", {"repo": "acme/shop", "previews": "shop", "secret": SECRET})
            git("commit", "--quiet", "--allow-empty", "-m", "the same steps, from a fork", cwd=repo.path)
            git("push", "--quiet", "origin", "HEAD:refs/pull/7/head", cwd=repo.path)
            pull_request(c, "opened", git("rev-parse", "HEAD", cwd=repo.path), "feature", fork=True)

            def ended():
                [preview] = c.api("GET", "/api/v1/environments").json()["environments"] or [None]
                builds = preview and c.api("GET", f"/api/v1/services/web/builds?project={preview['name']}").json().get("builds")
                return builds and builds[0]["state"] in ("succeeded", "failed") and builds[0]

            build = wait_for(ended, 60, every=0.2, message="the fork's build")
            assert build["state"] == "failed" and "bank/private" in str(build), build
        finally:
            docker("rmi", private, check=False)
