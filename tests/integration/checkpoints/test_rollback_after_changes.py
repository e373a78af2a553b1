"""Checkpoints of a Compose project across a password rotation, a volume rename and `orcactl down`."""
import pytest
from databases.engines import PASSWORD
from orca import wait_for
from test_data_rollback import MIGRATIONS, NEW, OLD, STATE, Shop

pytestmark = [pytest.mark.long, pytest.mark.timeout(600)]


def deploy_edited(shop, *replacements):
    path = shop.cluster.dir / "shop/compose.yaml"
    text = path.read_text()
    for old, new in replacements:
        assert old in text
        text = text.replace(old, new)
    path.write_text(text)
    shop.cluster.ctl("deploy", "-f", str(path), timeout=200)


def deployed_shop(cluster, engine):
    """Returns version 1, with a migration job that changes nothing in later deploys."""
    shop = Shop(cluster, engine, "compose")
    shop.deploy(1)
    path = cluster.dir / "shop/compose.yaml"
    path.write_text(path.read_text().replace("until sql", "exit 0; until sql"))
    return shop


def test_a_password_that_was_rotated_with_the_deploy_still_works(cluster):
    shop = deployed_shop(cluster, "postgres")
    shop.run("sql \"alter user postgres password 'rotated-word';\"")
    deploy_edited(shop, (PASSWORD, "rotated-word"), ('"VERSION": 1', '"VERSION": 2'))
    shop.run(MIGRATIONS[2])

    output = shop.roll_back()
    assert shop.run(STATE) == OLD

    shop.undo(output)
    assert shop.run(STATE) == NEW


def test_a_renamed_volume_is_deployed_and_rolled_back(cluster):
    shop = deployed_shop(cluster, "sqlite")
    cluster.ctl("stop", "shop/web")
    cluster.ctl("volume", "rename", "shop/uploads", "shop/media")
    deploy_edited(shop, ('"uploads', '"media'), ('"VERSION": 1', '"VERSION": 2'))
    shop.run(MIGRATIONS[2])
    assert "renamed to shop/media" in cluster.ctl("rollback", "shop/web", check=False).stderr
    assert shop.checkpoints()[0]["id"] in cluster.ctl("volume", "rm", "shop/media", check=False).stderr

    assert "web stays stopped until you deploy" in shop.roll_back()
    deploy_edited(shop, ('"VERSION": 2', '"VERSION": 1'))
    assert shop.run(STATE) == OLD


def test_down_keeps_the_writes_that_were_rolled_back(cluster):
    shop = deployed_shop(cluster, "sqlite")
    deploy_edited(shop, ('"VERSION": 1', '"VERSION": 2'))
    shop.run(MIGRATIONS[2])
    shop.roll_back()

    assert "checkpoints are deleted" in cluster.ctl("down", "-p", "shop", "--yes").stderr
    wait_for(lambda: not shop.checkpoints(), 60)

    cluster.ctl("volume", "revert", "shop/uploads")
    deploy_edited(shop)
    assert shop.run(STATE) == NEW


def test_a_renamed_project_takes_a_checkpoint_in_its_first_deploy(cluster):
    shop = deployed_shop(cluster, "sqlite")
    cluster.ctl("down", "-p", "shop", "--yes")
    cluster.ctl("volume", "rename", "shop/uploads", "store/uploads")

    deploy_edited(shop, ('{"services"', '{"name": "store", "services"'))
    assert [(found["project"], found["volumes"]) for found in shop.checkpoints()] == [("store", ["uploads"])]
