"""orcactl as people type it: names as `ps` prints them, projects by -p, and what is printed at the end."""
import pytest
from orca import APP, Cluster, wait_for

TEXT = f'[[service]]\nname = "web"\nimage = "{APP}"\nport = 8080\nreplicas = 2\ndomain = "{{project}}.test"\n[service.deploy]\nmin_ready = "0s"\n'

pytestmark = pytest.mark.xdist_group("orcactl-hands")  # they share the services


@pytest.fixture(scope="module")
def shared():
    with Cluster() as c:
        c.write("acme", TEXT.format(project="acme"))
        c.write("other", TEXT.format(project="other"))
        yield c


def test_deploy_of_one_project_ends_with_its_addresses(shared):
    done = shared.ctl("-C", str(shared.infra), "deploy", "-p", "acme").stdout
    assert done.endswith(f"\nacme/web  http://acme.test:{shared.ports['http']}/\n") and "other/web" not in done
    assert "no services or jobs in project none" in shared.ctl("-C", str(shared.infra), "deploy", "-p", "none", check=False).stderr
    again = shared.ctl("-C", str(shared.infra), "up", "acme/web").stdout
    assert "Nothing to change" in again and "http://acme.test:" in again
    shared.ctl("apply", "-f", str(shared.infra / "services/other/service.toml"), "-d")
    assert "other/web" in shared.ctl("status").stdout
    assert "not in an infra directory" in shared.ctl("apply", "-f", "/etc/hostname", check=False).stderr
    shared.ctl("-C", str(shared.infra), "deploy")


def test_names_as_ps_prints_them(shared):
    listed = [line.split()[0] for line in shared.ctl("ps", "web", "-p", "acme").stdout.splitlines()[1:]]
    assert len(listed) == 2
    one, two = listed
    assert [line.split()[0] for line in shared.ctl("ps", one).stdout.splitlines()[1:]] == [one]
    for verb in ("explain", "inspect"):
        text = shared.ctl(verb, two).stdout
        assert two in text and one not in text
    assert shared.ctl("logs", one).returncode == 0
    assert shared.ctl("logs", "acme/web", "other/web").returncode == 0 == shared.ctl("logs", "-p", "acme").returncode
    assert "project none has no services" in shared.ctl("logs", "-p", "none", check=False).stderr
    told = shared.ctl("events", "web", "-p", "acme").stdout
    assert "acme/web" in told and "other/web" not in told
    shared.ctl("secrets", "set", "KEY", "x", "-p", "acme")
    assert "It exists in project acme: add -p acme" in shared.ctl("secrets", "rm", "KEY", "-y", check=False).stderr
    assert shared.ctl("exec", two, "--", "/no-such-program", check=False).returncode == 127
    gone = shared.ctl("explain", "acme/web.99", check=False)
    assert gone.returncode == 1 and "acme/web has no instance 99" in gone.stderr


def test_status_of_some_and_stop_of_a_project(shared):
    status = shared.ctl("status", "acme/web").stdout
    assert "acme/web" in status and "other/web" not in status
    assert "not found: nope" in shared.ctl("status", "acme/web", "nope", check=False).stderr
    assert shared.ctl("stop", "--all", "-p", "acme", "--yes").stdout == "acme/web: stopped\n"
    wait_for(lambda: not shared.running("acme/web"), message="stopped")
    assert len(shared.running("other/web")) == 2
