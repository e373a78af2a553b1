"""Seeds and subpaths under the packaged units, with the machines' Docker, and after a reboot without a master."""
import os
import pathlib

import pytest
from orca import ROOT, busybox_image, docker, wait_for
from systemd_node import SystemdNode

DEBS = pathlib.Path(os.environ.get("ORCA_DEBS", ROOT / "build/deb"))
IMAGE = f"orca-test/seeded-{os.getpid()}:1"
SERVICE = f"""[[service]]
name = "app"
image = "{IMAGE}"
stop_grace = "0s"
deploy = {{ min_ready = "0s" }}
volumes = [{{ source = "site", target = "/www", seed = "services/shop/site", subpath = "public", read_only = true }},
           {{ source = "data", target = "/data", seed = "services/shop/data" }}]
"""


@pytest.mark.long
def test_seeds_and_a_subpath_are_there_after_a_reboot_without_a_master():
    busybox_image(IMAGE, "sh")
    with SystemdNode(keeps_address=True) as n:
        n.install(DEBS)
        n.load(IMAGE)
        docker("rmi", IMAGE)
        n.sh(f"orcactl init --name n1 --address {n.address} && systemctl enable --now orca-master.target")
        wait_for(lambda: "ready" in n.sh("orcactl nodes", check=False), 60, every=0.2, message="the node is ready")
        n.write("/root/infra/cluster.toml", '[cluster]\nname = "test"\n')
        n.write("/root/infra/services/shop/service.toml", SERVICE)
        n.write("/root/infra/services/shop/site/public/index.html", "page\n")
        n.write("/root/infra/services/shop/data/app.db", "rows\n")
        n.sh("chown -R 999:998 /root/infra/services/shop/data && orcactl -C /root/infra deploy 2>&1", timeout=120)

        def look():
            script = "cat /www/* /data/*; stat -c %u:%g /data /data/*; touch /www/new 2>/dev/null || echo read-only; ls -A /sys/firmware"
            return n.sh(f"docker exec $(docker ps -q --filter label=orca.service=app) sh -c '{script}' 2>&1", check=False).split()

        expected = ["page", "rows", "999:998", "999:998", "read-only"]
        assert look() == expected
        # Docker is killed with the folder mounted; the removal of the container's anonymous volume must not reach into it.
        before = n.sh("docker ps -q --filter label=orca.service=app").strip()
        n.sh("systemctl kill --signal=KILL --kill-whom=main docker.service")
        wait_for(lambda: look() == expected, 120, every=0.5, message="the container runs after Docker's restart")
        n.sh("orcactl restart shop/app", timeout=120)
        wait_for(lambda: before not in n.sh("docker ps -aq") and look() == expected, 120, every=0.5, message="another container has the files")
        n.sh("systemctl mask orca-apiserver.service && sync")
        n.cut_power()
        n.power_on()
        wait_for(lambda: look() == expected, 120, every=0.5, message="the container runs again")
        assert n.sh("systemctl is-active orca-apiserver.service", check=False).strip() != "active"
