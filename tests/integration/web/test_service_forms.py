"""The sidebar, and the forms and reports for services that exist."""
import os
import shutil
import tomllib

import pytest
from orca import APP, ROOT, busybox_image, docker, wait_for
from servers.git_host import Checkout, GitHost, git
from servers.hooks import Hooks
from web_demo import service
from web_page import axe_findings, editor_shows, editor_text, go, log_in, tabs, token_of, write_in_editor

DOCKERFILE = f'FROM scratch\nLABEL test={os.getpid()}\nCOPY busybox /bin/busybox\nCOPY busybox /bin/sh\nCOPY app /app\nCMD ["/app"]\n'
QUICK = 'stop_signal = "KILL"\ndeploy = { min_ready = "0s" }\n'


def submit(b, button, *shown, confirm="Deploy", **fields):
    """Opens a form, fills it in, expects `shown` in the review and deploys."""
    b.click(button)
    for name, value in fields.items():
        b.fill(f"dialog [name={name}]", value)
    assert axe_findings(b) == []
    b.click("Review")
    b.sees(*shown)
    b.click(confirm)
    try:
        wait_for(lambda: not b.run("!!document.querySelector('dialog')"), 90, message="the end of the deploy")
    except AssertionError as error:
        raise AssertionError(f"{error}: {b.text()[-1500:]}") from None


def spec(c, project, name, kind="services"):
    return c.api("GET", f"/api/v1/{kind}/{name}?project={project}").json()["spec"]


def rows(b, label):
    return b.run(f"[...document.querySelectorAll('table[aria-label=\"{label}\"] tbody tr')].map(row => row.innerText)")


@pytest.fixture
def repo(tmp_path):
    with GitHost() as host:
        url = host.create("acme/shop")
        checkout = Checkout(host, "acme/shop", tmp_path / "shop")
        shutil.copy(ROOT / "build/tests/image/app", tmp_path / "shop/app")
        shutil.copy("/bin/busybox", tmp_path / "shop/busybox")
        yield url, checkout


def test_the_sidebar_is_short_and_leads_to_every_page(b, c):
    b.resize(1280, 850)
    log_in(b, c.token())
    entries = b.run("[...document.querySelectorAll('.side .pages a')].map(a => a.hash.slice(2))")
    assert len(entries) <= 10
    assert b.run("(nav => nav.scrollHeight <= nav.clientHeight)(document.querySelector('.side .pages'))")

    reached = set(entries)
    for entry in entries:
        go(b, entry)
        reached.update(tabs(b))
    assert reached == set("overview events projects previews services jobs builds webhooks new deploy databases volumes backups nodes operations certificates "
                          "alerts doctor assistant secrets tokens users registries audit".split())

    b.press("/")
    b.fill("[role=combobox]", "audit")
    b.press("Enter")
    wait_for(lambda: b.run("[...document.querySelectorAll('[aria-current=page]')].map(a => a.innerText)") == ["Access", "Audit log"])


@pytest.mark.long
def test_processes_commits_and_a_failed_build(b, c, repo):
    url, checkout = repo
    commit = checkout.push({"Dockerfile": DOCKERFILE}, "First version")
    c.deploy("built", f'[[service]]\nname = "web"\n{QUICK}build = {{ repo = "{url}" }}\n', "-p", "built", timeout=200)
    log_in(b, c.token())

    go(b, "service/built/web")
    submit(b, "Add a worker", 'inherit = "web"', command="/app --queue 'mail out'")
    submit(b, "Add a scheduled command", "[[job]]", name="cleanup", command='/bin/busybox echo "${HOME}" && /bin/busybox true', schedule="30 3 * * *")
    assert spec(c, "built", "worker")["command"] == ["/app", "--queue", "mail out"]
    assert spec(c, "built", "cleanup", "jobs")["command"] == ["/bin/sh", "-c", '/bin/busybox echo "$${HOME}" && /bin/busybox true']
    wait_for(lambda: [f"{commit[:7]} First version" in row for row in rows(b, "Processes")] == [True] * 3)
    assert "sha256" not in b.text()

    go(b, "service/built/web/variables")
    submit(b, "Add a variable", '+MODE = "a"', name="MODE", value="a")
    go(b, "service/built/web/deployments")
    titles = b.run("[...document.querySelectorAll('.deployment-title strong')].map(e => e.innerText)")
    assert titles[0].startswith("Changed env") and titles.count("First version") == 1, titles

    go(b, "job/built/cleanup")
    submit(b, "Edit schedule", '+schedule = "@hourly"', schedule="@hourly")
    b.click_on(".page-header a", "Edit")
    editor_shows(b, "[[job]]")
    write_in_editor(b, editor_text(b).replace("@hourly", "@weekly"))
    b.click("Services")
    b.sees("Discard your changes?")
    b.click("Cancel")
    b.click("Plan")
    b.click("Deploy")
    b.sees("Deployed", timeout=60)
    assert spec(c, "built", "cleanup", "jobs")["schedule"] == "@weekly"

    go(b, "webhooks?add=service")
    b.fill("[name=service]", "built/web")
    wait_for(lambda: b.run("['repo', 'branch'].map(name => document.querySelector(`[name=${name}]`).value)") == [url, "main"])
    b.click("Cancel")

    broken = checkout.push({"Dockerfile": "FROM scratch\nCOPY nothing /\n"}, "Break it")
    go(b, "service/built/web")
    b.click("Build and deploy")
    b.sees("The newest commit failed to build", f"{broken[:7]} Break it", timeout=60)
    go(b, "overview")
    b.sees("built/web: the newest commit failed to build")
    assert "orcactl build" not in b.text()
    b.click("View build log")
    b.sees("Build 2 of built/web", "COPY nothing")

    fixed = checkout.push({"Dockerfile": DOCKERFILE + "ENV FIXED=1\n"}, "Fix it", ref="refs/heads/stable")
    go(b, "service/built/web/settings")
    submit(b, "Edit branch", '+branch = "stable"', branch="stable")
    go(b, "service/built/web")
    wait_for(lambda: [fixed[:7] in row for row in rows(b, "Processes")] == [True] * 3, 60)
    wait_for(lambda: "failed to build" not in b.text(), 10)  # the notice has its own request


@pytest.mark.long
def test_each_form_changes_one_setting(b, c):
    c.deploy("forms", service("app", 'resources = { cpu = 1 }'), "-p", "forms", timeout=200)
    log_in(b, c.token())
    go(b, "service/forms/app/settings")

    b.click("Edit resource limits")
    b.fill("[name=memory]", "64Mi")
    c.deploy("forms", service("app", 'resources = { cpu = 0.5 }'), "-p", "forms", timeout=200)  # by someone else
    b.click("Review")
    b.click("Deploy")
    b.sees("Memory: 64Mi, CPU: 0.5", "Change deployed", timeout=60)

    submit(b, "Edit command", "+command", command='--name "a b"')
    submit(b, "Edit replicas", "+replicas = 2", replicas="2")
    submit(b, "Add a volume", "app-data", target="/data")
    now = spec(c, "forms", "app")
    assert (now["command"], now["replicas"], now["resources"]) == (["--name", "a b"], 2, {"memory": "64Mi", "cpu": 0.5})
    b.sees("--name 'a b'", "/data")
    submit(b, "Unmount app-data", "/data")
    assert "volumes" not in spec(c, "forms", "app")

    go(b, "overview")
    b.sees("No service has a volume")
    assert c.api("DELETE", "/api/v1/services/app?project=forms&purge=true").status in (200, 202)
    go(b, "services")
    b.click("Restore forms/app", timeout=60)
    b.click("Restore")
    b.sees("Restoring forms/app")
    assert spec(c, "forms", "app")["command"] == ["--name", "a b"]


@pytest.mark.long
def test_a_push_keeps_the_changes_to_a_connected_application(b, c, repo):
    url, checkout = repo
    checkout.push({"Dockerfile": DOCKERFILE, "Procfile": "web: /app\n"}, "First version")
    c.ctl("repo", "connect", url, "-p", "linked", timeout=200)
    log_in(b, c.token())

    go(b, "service/linked/web/settings")
    submit(b, "Edit resource limits", f"linked/web is deployed from {url}", "Later pushes keep it", memory="64Mi")
    go(b, "service/linked/web")
    submit(b, "Add a worker", f"not committed to {url}", command="/app")

    commit = checkout.push({"Dockerfile": DOCKERFILE + "ENV TEXT=two\n"}, "Second version")
    c.ctl("repo", "sync", "-p", "linked", timeout=200)
    wait_for(lambda: [commit[:7] in row for row in rows(b, "Processes")] == [True] * 2, 60)
    assert spec(c, "linked", "web")["resources"] == {"memory": "64Mi"}

    checkout.push({"Dockerfile": "FROM scratch\nCOPY nothing /\n"}, "Break it")
    c.ctl("repo", "sync", "-p", "linked", timeout=200, check=False)
    b.sees("The newest commit failed to build", "Break it", timeout=30)


@pytest.fixture
def shell_image():
    image = f"orca-test/web-crash:run-{os.getpid()}"
    busybox_image(image, "sh", "sleep", "rm")
    yield image
    docker("image", "rm", "-f", image, check=False)


@pytest.mark.long
def test_a_crash_stays_visible_after_the_restart(b, c, shell_image):
    command = '["sh", "-c", "until [ -e /crash ]; do sleep 0.1; done; rm /crash; echo Traceback; exit 3"]'
    c.deploy("crash", f'[[service]]\nname = "app"\nimage = "{shell_image}"\npull = "never"\ncommand = {command}\n{QUICK}', "-p", "crash", timeout=200)
    docker("exec", "-d", c.running("crash/app")[0]["Id"], "sh", "-c", ": >/crash")
    log_in(b, c.token())

    b.sees("Recent crashes", "1 crash in the last 24 hours", "crash/app.", "exit code 3", timeout=30)
    b.click_on(".line-item.warning > div a")
    b.sees("1 of 1 ready", "Last output", "Traceback", timeout=30)
    assert axe_findings(b) == []


@pytest.mark.long
def test_a_review_warns_only_about_its_own_change(b, c):
    needy = {"project": "other", "name": "needy", "image": APP, "pull": "never", "resources": {"memory": "4000Gi"}}
    assert c.api("POST", "/api/v1/deploy", {"services": [needy]}).status == 200
    log_in(b, c.token())
    go(b, "deploy")

    write_in_editor(b, '[[service]]\nname = "fresh"\nbuild = { repo = "https://git.example.test/a/b.git" }\n')
    b.click("Plan")
    b.sees("default/fresh")
    assert "cannot start" not in b.text() and "needy" not in b.run("document.querySelector('.review').textContent")

    write_in_editor(b, service("large", 'resources = { memory = "4000Gi" }'))
    b.click("Plan")
    b.sees("Some instances cannot start yet", "default/large.1: ")
    b.click("Overview")
    b.click("Discard")
    b.sees("Recent changes")


def test_a_receiver_is_added_and_its_url_stays_secret(b, c):
    def settings(token=""):
        return c.api("GET", "/api/v1/alerts?settings", token=token)

    with Hooks(c.address) as hooks:
        before = {"webhook": [f"{hooks.url}/literal-credential"], "successful_deploys": True}
        assert c.api("POST", "/api/v1/deploy", {"services": [], "cluster": {"observability": {"alerts": before}}}).status == 200
        log_in(b, c.token())
        go(b, "alerts")

        b.click("Add a receiver")
        b.fill("[name=url]", f"{hooks.url}/new-credential")
        b.click("Review")
        b.sees("${secrets.ALERTS_SLACK_URL}")
        assert "-credential" not in b.text() and axe_findings(b) == []
        b.click("Deploy")
        b.sees("Webhook\tsecret ALERTS_SLACK_URL")
        assert "-credential" not in b.text() and "new-credential" not in settings().text

        b.click("Send test notification")
        wait_for(lambda: hooks.of("/literal-credential") and ["text" in body for body in hooks.json_of("/new-credential")] == [True])
        submit(b, "Remove secret ALERTS_SLACK_URL", "ALERTS_SLACK_URL")
        assert settings().json()["observability"] == {"alerts": before}

    for token in (token_of(c, "deployer"), token_of(c, "admin", "limited", "--project", "shop")):
        assert settings(token).status == 403
    assert "credential" not in c.api("GET", "/api/v1/alerts").text
    assert c.api("POST", "/api/v1/deploy", {"services": [], "cluster": {"observability": {}}}).status == 200


@pytest.mark.long
def test_a_worker_is_committed_to_the_infra_repository(b, c, tmp_path):
    """Last in this file, because the cluster keeps the repository."""
    with GitHost() as host:
        settings = f'[cluster]\nname = "test"\n[git]\nrepo = "{host.create("acme/infra")}"\n'
        checkout = Checkout(host, "acme/infra", tmp_path / "infra")
        checkout.push({"cluster.toml": settings, "services/infra/service.toml": service("site"), "services/undone/service.toml": service("app")})
        assert c.api("POST", "/api/v1/deploy", {"services": [], "cluster": tomllib.loads(settings)}).status == 200
        wait_for(lambda: c.api("GET", "/api/v1/git").json()["result"] == "deployed", 90)
        log_in(b, c.token())

        go(b, "service/infra/site")
        submit(b, "Add a worker", "will be committed", confirm="Commit and deploy", command="--queue mail")
        git("pull", "--quiet", "origin", "main", cwd=tmp_path / "infra")
        assert tomllib.loads((tmp_path / "infra/services/infra/service.toml").read_text())["service"][1] == {"name": "worker", "inherit": "site", "command": ["--queue", "mail"]}

        checkout.push({"services/undone/service.toml": service("app", 'env = { V = "2" }')})
        c.ctl("git", "deploy")
        assert spec(c, "undone", "app")["env"] == {"V": "2"}
        c.ctl("rollback", "undone/app")
        go(b, "service/undone/app/variables")
        submit(b, "Add a variable", "also reverts its newer settings", confirm="Commit and deploy", name="MODE", value="a")

        go(b, "alerts")
        b.click("Add a receiver")
        b.fill("[name=url]", f"http://{c.address}/unused")
        b.click("Review")
        b.sees("Commit this change yourself")
        b.click("Save secret")
        b.sees("Nothing changes until you commit", "No notifications are set up")
