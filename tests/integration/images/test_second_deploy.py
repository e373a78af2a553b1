"""A second deploy or a rollback neither restores old code nor removes settings silently."""
import shutil
import subprocess

import pytest
from earlier_release import programs_of
from orca import APP, BIN, ROOT, Cluster, docker, wait_for
from servers.git_host import Checkout, GitHost
from servers.registry import Registry
from test_builds import builds, dockerfile, service
from test_image_copies import ContainerdEngine

WEB = f'[[service]]\nname = "web"\nimage = "{APP}"\nport = 8080\ndeploy = {{ min_ready = "0s" }}\n'


def deploy_repository(c, host, directory):
    text = service(host.create("acme/shop"), 'target = "base"\n')
    repo = Checkout(host, "acme/shop", directory)
    shutil.copy(ROOT / "build/tests/image/app", directory / "app")
    repo.push({"Dockerfile": dockerfile("first")})
    c.deploy("shop", text)
    return repo, text


def test_a_revision_without_an_image_is_not_a_rollback_target(cluster, tmp_path):
    with GitHost() as host:
        deploy_repository(cluster, host, tmp_path / "shop")

        assert "never ran" in cluster.ctl("history", "shop/web").stdout
        assert "no earlier revision" in cluster.ctl("rollback", "shop/web", check=False).stderr
        assert "never had an image" in cluster.ctl("rollback", "shop/web", "--to", "1", check=False).stderr
        assert cluster.get("shop.example.com").text == "first none\n"


def test_a_file_with_an_earlier_built_image_does_not_restore_it(cluster, tmp_path):
    c = cluster
    with GitHost() as host:
        repo, text = deploy_repository(c, host, tmp_path / "shop")
        copied = text.replace('name = "web"', f'name = "web"\nimage = "{builds(c)[0]["image"]}"')
        repo.push({"Dockerfile": dockerfile("second")})
        c.ctl("build", "shop/web")
        wait_for(lambda: c.get("shop.example.com").text == "second none\n")

        done = c.deploy("shop", copied)
        assert c.get("shop.example.com").text == "second none\n"
        assert "`image` is ignored" in done.stderr


def test_the_deploy_that_removes_a_missing_secret_succeeds(cluster):
    c = cluster
    c.write("shop", WEB + 'env = { KEY = "${secrets.ABSENT}" }\n')
    assert c.ctl("-C", str(c.infra), "deploy", check=False).returncode == 1

    c.deploy("shop", WEB)
    assert any(one["ready"] for one in c.instances("web"))


def test_a_deploy_lists_what_it_removes(cluster):
    c = cluster
    c.deploy("shop", WEB + 'domains = ["a.test", "b.test"]\nvolumes = ["data:/data"]\nenv = { KEPT = "1", GONE = "private" }\n')

    smaller = WEB + 'domains = ["a.test"]\nenv = { KEPT = "2" }\n'
    assert "shop/web: this deploy removes variable GONE, the mount of volume data, domain b.test\n" in c.deploy("shop", smaller).stderr
    assert "removes" not in c.deploy("shop", smaller).stderr


class RateLimitedEngine(ContainerdEngine):
    limited = False
    error = "toomanyrequests"

    def changed(self, method, path):
        if self.limited and path.startswith(("/images/create?fromImage", "/distribution/")):
            return 500, {"message": self.error}
        return super().changed(method, path)


def test_a_failed_pull_fails_the_deploy_in_the_containerd_store(cluster):
    c = cluster
    with Registry() as registry, RateLimitedEngine(containerd=True) as engine:
        image = registry.push("web:latest", APP)
        try:
            subprocess.run([BIN / "orcactl", "registry", "login", registry.name, "-u", registry.user, "-p", "shop"],
                           input=registry.password, text=True, env=c.env, check=True, timeout=30)
            c.join("n2", docker_socket=engine.socket)
            text = WEB.replace(APP, image) + 'placement = { node = "n2" }\n'
            c.deploy("shop", text)

            engine.limited, engine.error = True, "connection refused"
            c.write("shop", text.replace('"0s"', '"0s", timeout = "10s"') + 'env = { CHANGED = "1" }\n')
            done = c.ctl("-C", str(c.infra), "deploy", check=False, timeout=120)
            assert done.returncode == 1 and engine.error in done.stdout + done.stderr, done.stdout + done.stderr
        finally:
            docker("rmi", "-f", image, check=False)


@pytest.mark.long
def test_an_image_of_unknown_origin_never_stands_in_silently():
    with RateLimitedEngine(containerd=True) as engine, Cluster(docker_socket=engine.socket) as cluster:
        image = "127.0.0.1:9/unknown-origin:latest"
        docker("tag", APP, image)
        try:
            text = WEB.replace(APP, image).replace('"0s"', '"0s", timeout = "10s"')
            engine.limited, engine.error = True, "connection refused"
            done = cluster.deploy("shop", text)
            assert "an existing image on the node is used" in done.stdout + done.stderr

            engine.error = "toomanyrequests"
            done = cluster.deploy("shop", text + 'env.CHANGED = "1"\n', check=False)
            assert done.returncode == 1 and engine.error in done.stdout + done.stderr, done.stdout + done.stderr
        finally:
            docker("rmi", image)


@pytest.mark.long
def test_an_unisolated_preview_of_the_release_gets_no_new_code(tmp_path):
    with Cluster(programs=programs_of("2da409d9", tmp_path)) as c, GitHost() as host:
        repo, text = deploy_repository(c, host, tmp_path / "shop")
        c.deploy("shop", text.replace('name = "web"', 'name = "web"\nenv.DB_HOST = "192.0.2.7"'))
        c.ctl("env", "create", "old", "--from", "shop", "--branch", "main")

        c.programs = BIN
        c.stop()
        c.start()
        repo.push({"Dockerfile": dockerfile("second")})

        refused = c.ctl("build", "old/web", check=False)
        assert refused.returncode == 1 and "orcactl preview rm old" in refused.stdout + refused.stderr, refused.stdout + refused.stderr
        assert c.get("old.shop.example.com").text == "first none\n"


def test_a_previews_build_gets_no_login_for_productions_database(cluster, tmp_path):
    c = cluster
    c.ctl("secrets", "set", "DB", "postgres://shop:pw@192.0.2.7/shop", "-p", "shop")
    with GitHost() as host:
        _, text = deploy_repository(c, host, tmp_path / "shop")
        c.deploy("shop", text.replace('name = "web"', 'name = "web"\nsecret_files = ["DB"]').replace('target = "base"', 'target = "base"\nsecrets = ["DB"]'))

        refused = c.ctl("env", "create", "one", "--from", "shop", "--branch", "main", check=False)
        assert refused.returncode == 1 and "build secret DB points to a production server" in refused.stderr, refused.stderr

        c.ctl("secrets", "set", "DB.preview", "postgres://shop:pw@db/shop", "-p", "shop")
        c.ctl("env", "create", "two", "--from", "shop", "--branch", "main")


def test_replaced_cluster_settings_are_reported(cluster):
    for caps in ('["NET_ADMIN"]', '["NET_RAW"]'):
        (cluster.infra / "cluster.toml").write_text(f'[cluster]\nname = "test"\n[policy]\nallow_caps = {caps}\n')
        done = cluster.ctl("-C", str(cluster.infra), "deploy")
    assert "cluster.toml  replaces or removes allow_caps" in done.stdout
