"""`network_mode: container:NAME` refers to the service with that `container_name`."""
from orca import APP, docker


def test_a_container_name_selects_the_network_to_share(cluster, tmp_path):
    (tmp_path / "compose.yaml").write_text(f"""name: shop
services:
  vpn: {{ image: "{APP}", container_name: tunnel, restart: always }}
  client: {{ image: "{APP}", network_mode: "container:tunnel", environment: {{ PORT: "9000" }}, restart: always }}
""")
    cluster.ctl("deploy", "-f", str(tmp_path / "compose.yaml"))

    containers = docker("ps", "-q", "--filter", f"label=orca.cluster={cluster.id}", "--filter", "label=orca.service=vpn").split()
    modes = docker("inspect", "-f", "{{.HostConfig.NetworkMode}}", *containers).split()
    assert sorted(mode.startswith("container:") for mode in modes) == [False, True]
