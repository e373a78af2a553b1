"""ETag and If-Match keep concurrent writers from overwriting each other."""
from concurrent.futures import ThreadPoolExecutor

import pytest
from orca import APP, Cluster

IDLE = {"services": {"replicas": 0}, "jobs": {"schedule": "0 0 29 2 *"}}


@pytest.fixture(scope="module")
def c():
    with Cluster() as cluster:
        yield cluster


def deploy(c, name, tag=None, kind="services", token="", query="", secrets=None, **keys):
    body = {"services": [], kind: [{"project": "shop", "name": name, "image": APP, "pull": "never", **IDLE[kind], **keys}], "secrets": {"shop": secrets or {}}}
    return c.api("POST", f"/api/v1/deploy{query}", body, token=token, headers={} if tag is None else {"If-Match": tag})


def read(c, name, kind="services"):
    response = c.api("GET", f"/api/v1/{kind}/{name}")
    assert response.headers["ETag"] == response.json()["etag"]
    return response.json()


def create(c, name, kind="services", **keys):
    response = deploy(c, name, kind=kind, **keys)
    assert response.status == 200, response.text
    return read(c, name, kind)["etag"]


@pytest.mark.parametrize("kind", IDLE)
def test_a_stale_write_is_refused_and_reports_the_other_writer(c, kind):
    bob = c.api("POST", "/api/v1/tokens", {"name": f"bob-{kind}", "role": "deployer"}).json()["value"]
    tag = create(c, kind, kind)
    assert deploy(c, kind, tag, kind, token=bob, env={"B": "1"}).status == 200

    for query in ("", "?dry_run=true"):
        stale = deploy(c, kind, tag, kind, query=query, env={"A": "${secrets.REFUSED}"}, secrets={"REFUSED": "x"})
        assert (stale.status, stale.json()["code"]) == (412, "precondition_failed")
        assert f"by bob-{kind} (env" in stale.text
    assert c.api("DELETE", f"/api/v1/{kind}/{kind}", headers={"If-Match": tag}).status == 412
    assert read(c, kind, kind)["spec"]["env"] == {"B": "1"}
    assert "REFUSED" not in c.api("GET", "/api/v1/secrets").text
    assert deploy(c, kind, None, kind).status == 200


@pytest.mark.parametrize("kind", IDLE)
def test_recreating_changes_the_tag(c, kind):
    name = f"again-{kind}"
    tag = create(c, name, kind)
    assert c.api("DELETE", f"/api/v1/{kind}/{name}{'?purge=true' if kind == 'services' else ''}", headers={"If-Match": tag}).status == 200
    assert deploy(c, name, tag, kind).status == 412
    assert create(c, name, kind) != tag
    assert deploy(c, name, tag, kind).status == 412


def test_exactly_one_concurrent_writer_wins(c):
    tag = create(c, "race")
    with ThreadPoolExecutor(8) as pool:
        statuses = list(pool.map(lambda n: deploy(c, "race", tag, env={"N": str(n)}).status, range(8)))
    assert sorted(statuses) == [200] + [412] * 7
    assert read(c, "race")["spec"]["env"] == {"N": str(statuses.index(200))}


def test_a_deploy_that_only_scales_changes_the_spec_and_the_tag(c):
    tag = create(c, "scaled", replicas=1)
    assert deploy(c, "scaled", tag).status == 200
    assert read(c, "scaled")["spec"]["replicas"] == 0
    assert deploy(c, "scaled", tag, replicas=1).status == 412


def test_header_forms(c):
    tag, other = create(c, "forms"), create(c, "other")
    for header in (tag, "*", f'"old", {tag}'):
        assert c.api("POST", "/api/v1/services/forms/stop", headers={"If-Match": header}).status == 200
    for header in ("", ",", f"W/{tag}", tag.strip('"'), tag[:-1], '"' + "a" * 500):
        assert c.api("POST", "/api/v1/services/forms/start", headers={"If-Match": header}).status == 412, header
        assert deploy(c, "forms", header).status == 412, header

    assert deploy(c, "other", f"{tag}, {other}", env={"A": "1"}).status == 200
    assert deploy(c, "forms", f"{tag}, {other}").status == 412
    assert c.api("POST", "/api/v1/services/forms/build", headers={"If-Match": tag}).status == 400
