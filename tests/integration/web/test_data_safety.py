"""Rehearsals, checkpoints and previews with data, used only through the web UI."""
import json

import pytest
from backups import local, settings
from docker_images.package_image import package_image
from orca import docker, wait_for
from servers.git_host import Checkout, GitHost
from web_page import axe_findings, go, log_in, token_of, write_in_editor

pytestmark = [pytest.mark.long, pytest.mark.timeout(600)]


def service(migration="", deploy=""):
    release = f'release = {{ command = ["sqlite3", "/data/app.db", "{migration}"] }}\n' if migration else ""
    return (f'[[service]]\nname = "app"\nimage = "{package_image("orca-test/sqlite:3", "sqlite3")}"\ncommand = ["sleep", "86400"]\nstop_signal = "SIGKILL"\n'
            f'volumes = ["data:/data"]\ndeploy = {{ min_ready = "0s"{deploy} }}\n{release}')


def sql(c, project, statement):
    container = wait_for(lambda: c.running(f"{project}/app"), 60)[0]
    return docker("exec", container["Id"], "sqlite3", "/data/app.db", statement).split()


def start(c, project):
    c.write(project, service())
    (c.infra / "cluster.toml").write_text(settings(local(c.dir / "disk")))
    c.ctl("-C", str(c.infra), "deploy", timeout=120)
    (c.infra / f"services/{project}/service.toml").unlink()
    (c.infra / f"services/{project}").rmdir()
    sql(c, project, "create table people (name); insert into people values ('ada'), ('ada')")


def plan(b, text):
    write_in_editor(b, text)
    b.click("Plan")


def check_page(b, tmp_path, name):
    b.picture(tmp_path / f"{name}.png")
    assert not axe_findings(b)


def deploy_form(b):
    b.click("Review")
    b.click("Deploy")
    wait_for(lambda: not b.run("!!document.querySelector('dialog')"), 120, message="the deploy")


def test_a_change_is_rehearsed_before_its_deploy(b, c, tmp_path):
    start(c, "shop")
    log_in(b, token_of(c, "deployer"))
    go(b, "deploy/shop/app")

    plan(b, service("create unique index once on people (name)"))
    b.click("Rehearse")
    b.sees("The rehearsal failed", "UNIQUE constraint failed", "the migration took", "The data was copied", "Deploy anyway", timeout=120)
    b.run("document.querySelector('.form-buttons').scrollIntoView()")
    check_page(b, tmp_path, "failed")

    plan(b, service("alter table people add age default 7", ', smoke_test = ["sqlite3", "/data/app.db", "select age from people"]'))
    b.click("Rehearse")
    b.sees("The rehearsal passed", "the smoke test passed", timeout=120)
    assert sql(c, "shop", "select * from people") == ["ada", "ada"]

    b.click("Deploy")
    b.sees("Deployed", timeout=120)
    passed, = (one["id"] for one in c.api("GET", "/api/v1/operations").json()["operations"] if one.get("rehearsal", {}).get("result") == "passed")
    assert any(f"rehearsal={passed}" in request for request in b.requests)
    assert sql(c, "shop", "select age from people") == ["7", "7"]

    go(b, f"operations/{passed}")
    b.sees("The rehearsal passed", "the migration took")
    check_page(b, tmp_path, "operation")


def test_a_rollback_with_data_is_confirmed_and_undone(b, c, tmp_path):
    def confirm():
        b.fill("#typed-name", "app")
        b.click("Restore code and data")
        wait_for(lambda: not b.run("!!document.querySelector('dialog')"))
        operation = b.run("location.hash").split("/")[-1]
        wait_for(lambda: c.api("GET", f"/api/v1/operations/{operation}").json()["state"] == "succeeded", 120, every=0.3)

    start(c, "blog")
    log_in(b, c.token())
    go(b, "service/blog/app/settings")
    b.click("Edit deploy safety")
    b.click_on("[name=checkpoint]")
    b.click_on("[name=rehearse]")
    b.fill("[name=smoke_test]", "ls /data")
    check_page(b, tmp_path, "settings")
    deploy_form(b)
    b.sees("Checkpoints: on, automatic rehearsals: on, smoke test: ls /data")

    go(b, "deploy/blog/app")
    plan(b, service("update people set name = 'lost'", ", checkpoint = true"))
    b.click("Deploy")
    b.sees("Deployed", timeout=120)
    newest = c.api("GET", "/api/v1/checkpoints?project=blog").json()["checkpoints"][0]["id"]

    go(b, "service/blog/app/deployments")
    b.click(f"Roll back with data: checkpoint {newest}")
    b.sees("will be lost", "blog/data", "blog/app returns from revision")
    check_page(b, tmp_path, "question")
    assert b.run("document.querySelector('dialog [type=submit]').disabled")
    confirm()
    assert sql(c, "blog", "select distinct name from people") == ["ada"]

    b.sees("Undo rollback")
    check_page(b, tmp_path, "restored")
    b.click("Undo rollback")
    confirm()
    assert sql(c, "blog", "select distinct name from people") == ["lost"]

    go(b, "service/blog/app/deployments")
    b.sees("Before a rollback with data")
    check_page(b, tmp_path, "checkpoints")
    b.click(f"Delete checkpoint {newest}")
    b.fill("#typed-name", newest)
    b.click("Delete checkpoint")
    wait_for(lambda: newest not in json.dumps(c.api("GET", "/api/v1/checkpoints").json()))


def test_an_admin_enables_previews_with_data(b, c, tmp_path):
    def set_mask(table):
        go(b, "service/crm/app/settings")
        b.click("Edit preview masking")
        b.fill("[name=mask]", f"""sqlite3 /data/app.db "update {table} set name = 'masked'" """)
        deploy_form(b)
        c.ctl("backup", "create", "crm/app", timeout=200)

    def create(name):
        go(b, "previews")
        b.click("New preview")
        b.fill("[name=from]", "crm")
        b.fill("[name=name]", name)
        b.click_on("[name=with_data]")
        b.click("Create preview")

    start(c, "crm")
    log_in(b, c.token())
    create("early")
    b.sees("previews with data are disabled for crm")
    check_page(b, tmp_path, "disabled")
    b.errors.clear()

    b.click("Go to the project")
    b.click("Configure previews with data")
    b.sees("Forks never get data")
    b.run("(e => { e.value = 'team'; e.dispatchEvent(new Event('change')) })(document.querySelector('dialog [name=access]'))")
    b.click("Save")
    wait_for(lambda: not b.run("!!document.querySelector('dialog')"))
    b.sees("Enabled, with the team login")
    check_page(b, tmp_path, "project")

    set_mask("typo")
    create("broken")
    b.sees("the masking command of app failed", timeout=120)
    b.click("Details of the data of broken")
    b.sees("no such table: typo")
    check_page(b, tmp_path, "output")

    set_mask("people")
    create("try")
    b.sees("Masked, from", timeout=120)
    assert sql(c, "try", "select distinct name from people") == ["masked"]
    check_page(b, tmp_path, "previews")


def test_a_commit_does_not_claim_the_rehearsal(b, c, tmp_path):
    """Last in this file, because the cluster keeps the repository."""
    with GitHost() as host:
        url = host.create("acme/infra")
        Checkout(host, "acme/infra", tmp_path / "infra").push({"cluster.toml": f'[git]\nrepo = "{url}"\n', "services/wiki/service.toml": service()})
        assert c.api("POST", "/api/v1/deploy", {"services": [], "cluster": {"git": {"repo": url}}}).status == 200
        wait_for(lambda: c.api("GET", "/api/v1/git").json()["result"] == "deployed", 90)
        log_in(b, c.token())
        go(b, "deploy/wiki/app")

        plan(b, service("create table pages (title)"))
        b.click("Rehearse")
        b.sees("The rehearsal passed", "This rehearsal does not cover a commit", timeout=120)
        b.click("Commit and deploy without this rehearsal")
        b.sees("Deployed", "This deploy did not use rehearsal-", timeout=120)
