"""Odd parameters of a request for logs."""
import pytest
from agent_node import IMAGE, make_image
from orca import wait_for


@pytest.mark.long
def test_a_time_beyond_what_nanoseconds_can_say(cluster):
    make_image()
    cluster.deploy("shop", f'[[service]]\nname = "web"\nimage = "{IMAGE}"\ncommand = ["sh", "-c", "echo hello; exec sleep 1000"]\nstop_grace = "0s"\n'
                           'deploy = { min_ready = "0s" }\n')
    wait_for(lambda: "hello" in cluster.api("GET", "/api/v1/services/web/logs").text)
    reply = cluster.api("GET", "/api/v1/services/web/logs?since=2300-01-01T00:00:00Z")
    assert (reply.status, reply.text) == (200, "")
