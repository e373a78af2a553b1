"""docs/reference/builds.md: what a build gets of a repository or a folder."""
import os
import shutil

import pytest
from docker_images.built_images import files_of
from orca import Cluster, busybox_image, docker, wait_for
from servers.git_host import Checkout, GitHost, SshServer, git
from test_builds import SECRET, notify

pytestmark = pytest.mark.long
COPY_ALL = 'FROM scratch\nCOPY busybox /\nCOPY . /s\nENTRYPOINT ["/busybox", "sleep", "1000"]\n'
SERVICE = '[[service]]\nname = "web"\nstop_grace = "0s"\ndeploy = { min_ready = "0s" }\n'


@pytest.fixture(scope="module", name="c")
def shared_cluster():
    """Its daemons have the umask of their units."""
    before = os.umask(0o077)
    try:
        with Cluster() as cluster:
            os.umask(before)
            yield cluster
    finally:
        os.umask(before)


@pytest.fixture(name="host")
def git_host():
    with GitHost() as host:
        yield host


def repository(host, name, folder):
    host.create(name)
    return Checkout(host, name, folder / name)


def application(host, folder):
    repo = repository(host, "acme/shop", folder)
    shutil.copy("/bin/busybox", repo.path)
    (repo.path / "Dockerfile").write_text(COPY_ALL)
    return repo


def builds(c, project):
    return c.api("GET", f"/api/v1/services/web/builds?project={project}").json()["builds"]


def newest(c, project, number):
    return wait_for(lambda: next((b for b in builds(c, project) if b["number"] == number and b["state"] in ("succeeded", "failed")), None), 120, every=0.1)


def first_build(c, project, url, keys=""):
    c.deploy(project, f'{SERVICE}[service.build]\nrepo = "{url}"\n{keys}', f"{project}/web", "--no-wait")
    return newest(c, project, 1)


def next_build(c, project):
    return newest(c, project, c.api("POST", f"/api/v1/services/web/build?project={project}").json()["build"])


def image_of(build):
    assert build["state"] == "succeeded", build
    return build["image"].rpartition("@")[2]


def contents(build):
    return {path.removeprefix("s/"): data for path, (_, _, data) in files_of(image_of(build)).items() if path.startswith("s/")}


def test_files_have_the_modes_of_git(c, host, tmp_path):
    repo = application(host, tmp_path)
    (repo.path / "latest").symlink_to("public/index.html")
    repo.push({"public/index.html": "hello", ".env": "secret", ".dockerignore": "public", "Dockerfile.dockerignore": ".env\nDockerfile*"})
    files = files_of(image_of(first_build(c, "modes", f"{host.url}/acme/shop.git")))
    assert {path: mode for path, (mode, _, _) in files.items() if path.startswith("s/")} == {
        "s/.dockerignore": "0644", "s/busybox": "0755", "s/latest": "0777", "s/public": "0755", "s/public/index.html": "0644"}


def test_submodules_are_fetched(c, host, tmp_path):
    icons, theme, repo = repository(host, "acme/icons", tmp_path), repository(host, "acme/theme", tmp_path), application(host, tmp_path)
    theme.add_submodule("deep/icons", "../icons.git", icons.push({"a.svg": "icon"}))
    pinned = theme.push({"style.css": "pinned"})
    theme.push({"style.css": "newer"})
    repo.add_submodule("theme", f"{host.url}/acme/theme.git", pinned)
    repo.add_submodule("ignored", "../missing.git", pinned)
    repo.push({".dockerignore": "ignored"})
    found = contents(first_build(c, "modules", f"{host.url}/acme/shop.git"))
    assert found["theme/style.css"] == b"pinned" and found["theme/deep/icons/a.svg"] == b"icon" and "theme/.git" not in found
    host.private.add("acme/icons")
    assert "submodule theme/deep/icons: " in next_build(c, "modules")["error"]
    for url, commit, cause in [("../theme.git", "1" * 40, "has no commit 1111111111"), (str(host.root / "acme/theme.git"), pinned, "must be a Git URL")]:
        repo.add_submodule("theme", url, commit)
        repo.push({})
        error = next_build(c, "modules")["error"]
        assert error.startswith("submodule theme: ") and cause in error, error


def over_ssh(host, ssh, key):
    """Lets the key in as a git host does: to git, and to a token for Git LFS. Returns the address of the repositories' folder."""
    shell = ssh.dir / "shell"
    shell.write_text(f"""#!/bin/sh
eval "set -- $SSH_ORIGINAL_COMMAND"
case $1 in
git-upload-pack) exec git upload-pack "{host.root}$2" ;;
git-lfs-authenticate) echo '{{"href": "{host.url}/'"${{2#/}}"'/info/lfs", "header": {{"X-Lfs": "granted"}}}}' ;;
*) exit 127 ;;
esac
""")
    shell.chmod(0o755)
    ssh.accept(f'command="{shell}" {key}')
    return f"ssh://root@127.0.0.1:{ssh.port}/acme"


def test_a_key_reads_only_submodules_that_are_the_projects(c, host, tmp_path):
    theme, repo = repository(host, "acme/theme", tmp_path), application(host, tmp_path)
    theme.use_lfs("*.png")
    pinned = theme.push({"logo.png": "private logo"})
    theme.push({"logo.png": "newer"})
    repo.add_submodule("theme", "../theme.git", pinned)
    repo.push({})
    host.private.add("acme")
    (tmp_path / "other").mkdir()
    with SshServer(tmp_path) as ssh, SshServer(tmp_path / "other") as other:
        # The cluster's key was given to the project for acme/shop alone. The submodule is then tried over HTTPS, where this test has no server.
        acme = over_ssh(host, ssh, c.ctl("git", "key").stdout)
        other_acme = over_ssh(host, other, c.ctl("git", "key").stdout)
        assert "submodule theme: https://" in first_build(c, "keys", f"{acme}/shop.git")["error"]
        own = c.ctl("git", "key", "-p", "keys").stdout
        over_ssh(host, ssh, own)
        assert contents(next_build(c, "keys"))["theme/logo.png"] == b"private logo"
        over_ssh(host, other, own)
        repo.add_submodule("theme", f"{other_acme}/theme.git", pinned)
        repo.push({})
        assert "submodule theme: https://" in next_build(c, "keys")["error"]
        assert "publickey" not in (other.dir / "log").read_text()


def test_files_of_git_lfs_are_fetched(c, host, tmp_path):
    repo = application(host, tmp_path)
    repo.use_lfs("*.png")
    (repo.path / "run.png").write_text("program")
    (repo.path / "run.png").chmod(0o755)
    repo.push({"logo.png": "logo", "a b/same.png": "logo", "raw/large.png": "left out", ".dockerignore": "raw"})
    pointer = git("show", "HEAD:raw/large.png", cwd=repo.path) + "\n"
    oid = pointer.split("sha256:")[1][:64]
    repo.push({"example.txt": pointer})
    (host.root / "acme/shop.git/lfs/objects" / oid[:2] / oid[2:4] / oid).unlink()
    files = files_of(image_of(first_build(c, "large", f"{host.url}/acme/shop.git")))
    assert files["s/logo.png"] == files["s/a b/same.png"] == ("0644", "0:0", b"logo") and files["s/run.png"] == ("0755", "0:0", b"program")
    assert files["s/example.txt"][2] == pointer.encode()
    repo.push({".dockerignore": "*.png\na b"})
    error = next_build(c, "large")["error"]
    assert "raw/large.png is in Git LFS" in error and "does not exist" in error, error


def test_a_push_is_built_only_if_it_changes_watched_files(c, host, tmp_path):
    repo = application(host, tmp_path)
    repo.push({"web/page": "1", "api/main": "1"})
    first = first_build(c, "watching", f"{host.url}/acme/shop.git", 'watch = ["web", "!**/*.md"]\n')
    c.api("POST", "/api/v1/webhooks", {"repo": "acme/shop", "service_name": "watching/web", "branch": "main", "secret": SECRET})

    def pushed(files):
        number = builds(c, "watching")[0]["number"] + 1
        notify(c, repo.push(files))
        return newest(c, "watching", number)

    def running_image():
        return next(s["image"] for s in c.api("GET", "/api/v1/status").json()["services"] if s["project"] == "watching")

    assert pushed({"api/main": "2", "web/README.md": "2"})["image"] == first["image"]
    assert "no files matching [service.build] watch have changed" in c.ctl("build", "watching/web", "--logs").stdout
    second = pushed({"web/page": "2"})
    assert contents(second)["web/page"] == b"2" and running_image() == second["image"]
    wait_for(lambda: c.ctl("rollback", "watching/web", check=False).returncode == 0, 60, every=0.5)
    assert pushed({"api/main": "3"})["image"] == second["image"] and running_image() == first["image"]
    assert contents(next_build(c, "watching"))["api/main"] == b"3"
    assert pushed({"Dockerfile": "FROM scratch\nCOPY missing /\n"})["state"] == "failed"
    assert pushed({"api/main": "4"})["state"] == "failed"


def build_folder(c, project, folder, keys="", check=True):
    c.write(project, f"{SERVICE}{keys}[service.build]\n")
    return c.ctl("-C", str(c.infra), "deploy", f"{project}/web", "--build", f"{folder}/", check=check, timeout=200)


def test_static_files_need_no_dockerfile(c, tmp_path, monkeypatch):
    monkeypatch.setitem(c.env, "PATH", "/usr/bin:/bin")  # without nixpacks
    for name in ("index.html", "app.mjs", "docs/index.html", ".env", ".git/config", ".well-known/security.txt", "cgi-bin/x", "draft.html"):
        (tmp_path / name).parent.mkdir(exist_ok=True)
        (tmp_path / name).write_text(name)
    (tmp_path / ".dockerignore").write_text("draft.html")
    own = not docker("images", "-q", "busybox:1.37")
    if own:
        busybox_image("busybox:1.37", "sh", "httpd", "printf")
    try:
        build_folder(c, "site", tmp_path, 'port = 8080\ndomain = "site.test"\n')
    finally:
        if own:
            docker("rmi", "busybox:1.37")
    assert [c.get("site.test", path).text for path in ("/", "/docs/", "/.well-known/security.txt")] == ["index.html", "docs/index.html", ".well-known/security.txt"]
    assert {name.lower(): value for name, value in c.get("site.test", "/app.mjs").headers.items()}["content-type"] == "text/javascript"
    assert {c.get("site.test", path).status for path in ("/.env", "/.git/config", "/cgi-bin/x", "/draft.html", "/Dockerfile")} == {404}
    (tmp_path / "composer.json").write_text("{}")
    refused = build_folder(c, "site", tmp_path, check=False)
    assert refused.returncode == 1 and "nixpacks" in refused.stderr, refused.stderr
