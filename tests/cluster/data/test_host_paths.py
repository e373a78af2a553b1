"""The check of links in host paths, under the packaged unit: without openat2(2), and without the right to search every folder."""
import os
import pathlib

import pytest
from orca import APP, ROOT, wait_for
from systemd_node import SystemdNode

DEBS = pathlib.Path(os.environ.get("ORCA_DEBS", ROOT / "build/deb"))
PATHS = {"open": "/srv/open/data", "closed": "/srv/closed/in/data"}
CAPABILITIES = "CAP_CHOWN CAP_KILL CAP_NET_ADMIN CAP_NET_RAW"


@pytest.mark.long
def test_a_path_that_has_become_a_link_is_not_mounted():
    with SystemdNode() as n:
        n.install(DEBS)
        n.load()
        n.sh(f"mkdir -p {' '.join(PATHS.values())} /srv/beside /etc/systemd/system/orca-agent.service.d && chmod 700 /srv/closed")
        n.write("/etc/systemd/system/orca-agent.service.d/test.conf", f"[Service]\nAmbientCapabilities=\nAmbientCapabilities={CAPABILITIES}\n")
        n.sh(f"systemctl daemon-reload && orcactl init --name n1 --address {n.address} && systemctl start orca-master.target")
        wait_for(lambda: "ready" in n.sh("orcactl nodes", check=False), 30, every=0.2, message="the node is ready")
        n.write("/root/infra/cluster.toml", '[cluster]\nname = "test"\n[policy]\nallow_host_paths = ["/srv/open", "/srv/closed/in"]\n')
        n.write("/root/infra/services/shop/service.toml",
                "".join(f'[[service]]\nname = "{name}"\nimage = "{APP}"\nmounts = ["{path}:/data"]\n[service.deploy]\nmin_ready = "100ms"\n'
                        for name, path in PATHS.items()))
        n.sh("orcactl -C /root/infra deploy 2>&1", timeout=90)

        for name, path in PATHS.items():
            def running(name=name):
                return n.sh(f"docker ps -q --filter label=orca.service={name}")

            n.sh(f"docker kill {running()}")
            wait_for(running, 30, every=0.2, message=f"{name} starts again")
            assert "links" not in n.sh("docker ps -a"), "the container that has looked is gone"
            n.sh(f"mv {path} {path}.old && ln -s /srv/beside {path} && docker kill {running()}")
            # Status has the newest cause only, which soon is the policy's refusal of the link's target.
            wait_for(lambda name=name: "symbolic link" in n.sh(f"orcactl events | grep shop/{name}", check=False), 30, every=0.2, message=f"{name} is refused")
            assert n.sh(f"orcactl status shop/{name} 2>&1", check=False).startswith("Not healthy")
            assert not running()
