"""A hundred certificates by each kind of challenge, from a server that refuses half of the nonces, while an apiserver is killed."""
import time

import pytest
from orca import APP, Cluster, wait_for
from servers.pebble import Pebble

pytestmark = [pytest.mark.long, pytest.mark.timeout(1500)]
COUNT = 100


@pytest.mark.parametrize("challenge", ["http-01", "tls-alpn-01", "dns-01"])
def test_a_hundred_certificates(challenge):
    with Cluster() as c, Pebble(c, queued=True) as acme:
        (c.infra / "cluster.toml").write_text(acme.settings(f'challenge = "{challenge}"', f'dns_hook = "{acme.dns_hook()}"'))
        names = [f"n{i}.test" for i in range(COUNT)]
        began = time.monotonic()
        c.deploy("shop", f'[[service]]\nname = "web"\nimage = "{APP}"\nport = 8080\ndomains = {names}\n[service.deploy]\nmin_ready = "0s"\n'.replace("'", '"'))

        def certificates():
            return c.api("GET", "/api/v1/certificates").json()["certificates"]

        def valid():
            return sum(one["state"] == "valid" for one in certificates())

        wait_for(lambda: valid() >= COUNT // 2, 700, every=0.2, message="half of the certificates")
        c.kill("apiserver")
        wait_for(lambda: valid() == COUNT, 700, every=0.2, message="all certificates")
        failed = [one["message"] for one in c.api("GET", "/api/v1/events?kind=certificate.failed&limit=1000").json()["events"]]
        print(f"{challenge}: {COUNT} certificates in {time.monotonic() - began:.0f} s, {len(failed)} failed orders")
        assert not failed
