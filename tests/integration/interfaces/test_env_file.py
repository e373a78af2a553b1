"""POST /env-file/parse, which reads the .env files that are pasted into the web UI."""
import random
import re

import pytest
from orca import Cluster


@pytest.fixture(scope="module")
def parse():
    with Cluster() as cluster:
        yield lambda text: cluster.api("POST", "/api/v1/env-file/parse", {"text": text})


def values(response):
    assert response.status == 200, response.text
    return {one["name"]: one["value"] for one in response.json()["variables"]}


def test_empty_values_and_references(parse):
    response = parse("A=\r\nB= # later\nC=#fff\nD=${secrets.KEY}\nE='${C}'\nexport F=\"${C}\"")
    assert values(response) == {"A": "", "B": "", "C": "#fff", "D": "${secrets.KEY}", "E": "${C}", "F": "#fff"}
    assert response.json()["variables"][-1]["uses"] == ["C"]
    assert values(parse("")) == {}
    assert parse(None).status == 400


@pytest.mark.parametrize("line", ["B=pa$hidden", 'B="hidden', "hidden", "=hidden", "B=${hidden"])
def test_errors_have_the_line_but_not_the_value(parse, line):
    response = parse(f"A=1\n{line}")
    assert response.status == 400 and ".env:2: " in response.text and "hidden" not in response.text


def test_quoted_values_round_trip(parse):
    rng = random.Random(1)
    wanted = {f"V{n}": "".join(rng.choices("an0é \t\n#=$'\"\\{}", k=rng.randrange(20))) for n in range(500)}
    text = "".join(name + '="' + re.sub(r'["\\$]', r"\\\g<0>", value) + '"\n' for name, value in wanted.items())
    assert values(parse(text)) == wanted
