"""A local image that is built again under the same tag is deployed, though the files are the same."""
from orca import busybox_image, docker, wait_for

TAG = "orca-test/rebuilt:1"
SPEC = f"""
[[service]]
name = "web"
image = "{TAG}"
stop_grace = "0s"
deploy = {{ min_ready = "0s" }}
[[service]]
name = "other"
image = "orca-test/rebuilt-not:1"
deploy = {{ min_ready = "0s" }}
[[job]]
name = "once"
image = "{TAG}"
command = ["/bin/busybox", "true"]
"""


def runs(cluster):
    """Revisions of the job's runs that have succeeded."""
    return sorted(r["revision"] for r in cluster.api("GET", "/api/v1/jobs/once").json()["job"]["runs"] if r["state"] == "succeeded")


def test_a_rebuilt_image_is_deployed(cluster):
    busybox_image(TAG)
    busybox_image("orca-test/rebuilt-not:1")
    try:
        cluster.deploy("shop", SPEC)
        wait_for(lambda: runs(cluster) == [1])
        before = cluster.running("shop/web")[0]["Image"]
        assert "image rebuilt" not in cluster.ctl("-C", str(cluster.infra), "plan").stdout
        busybox_image(TAG, "sh")
        now = docker("image", "inspect", "-f", "{{.Id}}", TAG)
        assert f"image rebuilt: {TAG} is now {now}" in cluster.ctl("-C", str(cluster.infra), "plan").stdout
        cluster.deploy("shop", SPEC)
        assert [c["Image"] for c in cluster.running("shop/web")] == [now] != [before]
        assert {i["revision"] for i in cluster.instances("other")} == {1} and {i["revision"] for i in cluster.instances("web")} == {2}
        assert "the image was rebuilt" in cluster.ctl("history", "web").stdout
        wait_for(lambda: runs(cluster) == [1, 2])
        # Nothing has changed since.
        cluster.deploy("shop", SPEC)
        assert {i["revision"] for i in cluster.instances("web")} == {2}
    finally:
        docker("rmi", "-f", TAG, "orca-test/rebuilt-not:1", check=False)
