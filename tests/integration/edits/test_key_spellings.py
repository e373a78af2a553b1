"""Switching between a key and its alias changes nothing in the cluster, and exports keep the file's spelling."""
import pytest
from earlier_release import programs_of
from orca import BIN, Cluster
from servers.ports import free_port
from writers import Directory, edit_in_ui, service_text


def switch_spelling(cluster, files):
    port = free_port()
    settings = files.path / "cluster.toml"
    settings.write_text("[backup]\nenabled = false\nretention_days = 30\n")
    files.deploy(service_text({}, f'extra_ports = ["{port}:8080"]\nreadiness = {{ tcp = true, interval_secs = 1 }}'))
    (before,) = cluster.running("shop/web")

    settings.write_text('[backup]\nenabled = false\nretention = "30d"\n')
    files.file.write_text(service_text({}, f'host_ports = ["{port}:8080"]\nreadiness = {{ tcp = true, interval = "1s" }}'))
    assert "Nothing to do" in files.run("plan").stdout

    files.run("deploy")
    assert [container["Id"] for container in cluster.running("shop/web")] == [before["Id"]]
    assert cluster.api("GET", "/api/v1/services/web?project=shop").json()["spec"]["extra_ports"] == [f"{port}:8080"]


def test_switching_changes_nothing_and_export_keeps_the_spelling(cluster, tmp_path):
    files = Directory(cluster, tmp_path)
    switch_spelling(cluster, files)
    files.run("drift")

    text = files.file.read_text()
    edit_in_ui(cluster, lambda spec: spec["readiness"].update(interval_secs=2))
    files.run("export")
    assert files.file.read_text() == text.replace('"1s"', '"2s"')

    files.file.write_text(service_text({}, f'host_ports = ["{cluster.ports["api"]}:80"]'))
    assert "service.toml:7:1: shop/web: host_ports: " in files.run("deploy", check=False).stderr


@pytest.mark.long
def test_an_earlier_api_server_accepts_the_preferred_spelling(tmp_path):
    with Cluster(programs=programs_of("2da409d9", tmp_path)) as cluster:
        cluster.programs = BIN
        switch_spelling(cluster, Directory(cluster, tmp_path / "infra"))
