"""Deployers set their projects' secrets, and read none."""
from web_page import token_of


def test_a_deployer_sets_only_project_secrets(cluster):
    c = cluster
    for name, *scope in [("GLOBAL", "--all-projects"), ("CLUSTER", "--cluster"), ("BANK", "-p", "bank"), ("SHOP", "-p", "shop")]:
        c.ctl("secrets", "set", name, "first-value", *scope)
    c.ctl("git", "key", "-p", "shop")
    scoped, unscoped = token_of(c, "deployer", "ann", "-p", "shop"), token_of(c, "deployer", "bob")

    def statuses(token, name, query):
        requests = [("GET", f"/{name}", None), ("PUT", f"/{name}", {"value": "x"}), ("POST", "", {"secrets": {name: "x"}}), ("DELETE", f"/{name}", None)]
        return {c.api(method, f"/api/v1/secrets{path}?{query}", body, token).status for method, path, body in requests}

    def names(token, query=""):
        return {secret["name"] for secret in c.api("GET", f"/api/v1/secrets?{query}", token=token).json()["secrets"]}

    right, wrong = (c.api("PUT", "/api/v1/secrets/SHOP?project=shop", {"value": guess}, scoped).json() for guess in ["first-value", "other"])
    assert (right.pop("versions"), wrong.pop("versions")) == ({"SHOP": 2}, {"SHOP": 3}) and right == wrong

    assert (names(scoped), names(unscoped)) == ({"SHOP"}, {"SHOP", "BANK"})
    assert statuses(scoped, "BANK", "project=bank") == {404}
    assert statuses(token_of(c, "viewer"), "SHOP", "project=shop") == {403}
    for token in (scoped, unscoped):
        for name, query in [("GLOBAL", ""), ("GLOBAL", "project="), ("CLUSTER", "cluster=true"), ("CLUSTER", "cluster=true&project=shop")]:
            assert statuses(token, name, query) == {403}
        for scope in [".cluster", ".git", ".former", ".users"]:
            assert statuses(token, "key.shop", f"project={scope}") == {400} and not names(token, f"project={scope}")

    c.env.update(ORCA_TOKEN=scoped)
    c.ctl("secrets", "set", "NEW", "new-value", "-p", "shop")
    listed = c.ctl("secrets", "list").stdout
    assert "NEW" in listed and "ann" in listed and "-value" not in listed and "GLOBAL" not in listed
    assert "-p PROJECT" in c.ctl("secrets", "set", "NEW", "x", check=False).stderr
    assert statuses(scoped, "NEW", "project=shop") == {200}
