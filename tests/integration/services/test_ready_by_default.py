"""Services that declare little lose no request: the port, the image's HEALTHCHECK, the Host header, the last instance, and the output of what failed."""
import shutil
import subprocess

import pytest
from orca import APP, Cluster, Loop, docker


@pytest.fixture(scope="module")
def shared():
    with Cluster() as c:
        yield c


def service(name, more="", env="", image=APP):
    return f'[[service]]\nname = "{name}"\nimage = "{image}"\nport = 8080\ndomain = "{name}.test"\nstop_grace = "1s"\n{more}\n[service.env]\n{env}\n'


def deploy_section(more=""):
    return f'[service.deploy]\nmin_ready = "0s"\ntimeout = "20s"\n{more}\n'


def test_no_request_before_the_port_is_open(shared):
    for number in (1, 2):
        shared.deploy("boot", service("boot", env=f'START_DELAY_MS = "1500"\nTEXT = "{number}"') + deploy_section("max_unavailable = 1"))
        if number == 1:
            loop = Loop(shared, "boot.test")
            loop.__enter__()
    loop.__exit__()
    assert not loop.failed and loop.ok > 10 and loop.texts == {"1", "2"}


def test_probes_send_the_domain(shared):
    shared.deploy("host", service("host", 'health = "/healthz"', env='ALLOWED_HOST = "host.test"') + deploy_section())


def test_a_healthcheck_of_the_image_decides(shared):
    image = APP + "-sick"
    subprocess.run(["docker", "build", "-q", "-t", image, "-"], check=True, capture_output=True, text=True, env={"DOCKER_BUILDKIT": "0", "PATH": "/usr/bin:/bin"},
                   input=f'FROM {APP}\nHEALTHCHECK --interval=1s --retries=1 CMD ["/not-there"]\n')
    try:
        done = shared.deploy("sick", service("sick", image=image) + deploy_section().replace("20s", "8s"), check=False)
        assert done.returncode == 1 and "/not-there" in done.stdout
    finally:
        shutil.rmtree(shared.infra / "services/sick")
        shared.ctl("rm", "sick/sick", "--purge", "--yes")
        docker("image", "rm", "-f", image)


def test_a_slow_start_is_not_killed_by_health(shared):
    more = '[service.liveness]\npath = "/healthz"\ninterval_secs = 1\nfailure_threshold = 1\n'
    shared.deploy("slow", service("slow", env='READY_AFTER_MS = "3000"') + deploy_section() + more)
    assert shared.instances("slow")[0]["restarts"] == 0


def test_the_output_of_a_failed_version_is_shown(shared):
    good = service("out", env='TEXT = "good"') + deploy_section()
    shared.deploy("out", good)
    bad = service("out", env='START_DELAY_MS = "60000"') + deploy_section().replace("20s", "8s")
    done = shared.deploy("out", bad, check=False)
    assert done.returncode == 1 and "rolled back" in done.stdout and "    | app starting" in done.stdout, done.stdout
    assert "    | app starting" in shared.ctl("explain", "out").stdout
    assert shared.get("out.test").text.strip() == "good"
