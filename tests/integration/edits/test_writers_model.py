"""Seeded sequences of steps by several writers, compared with a model of what the container must see.

The writers are the web UI, a checkout with a service.toml, a checkout with a Compose file and its .env, and the infra repository.
"""
import dataclasses
import itertools
import json
import random
import re
import tomllib

import pytest
from orca import APP, docker, wait_for
from servers.git_host import GitHost
from writers import CRASHES, Directory, Repository, edit_in_ui, encrypt, service_text

VARIABLES = ("A", "B", "C")
DOMAIN, VOLUME = "domains[more.test]", "volumes[/data]"  # their values are PRESENT or None
PRESENT = "present"
NAMES = (*VARIABLES, DOMAIN, VOLUME)
SECRET = "DB_PASSWORD"


@dataclasses.dataclass(frozen=True)
class Setting:
    value: str | None = None
    writer: str | None = None
    file_value: str | None = None  # for an edit in the UI: the value that it has replaced


def split(values):
    """Returns the variables and the other keys of a service."""
    keys = {"domains": ["more.test", "web.test"] if values.get(DOMAIN) else ["web.test"]}
    if values.get(VOLUME):
        keys["volumes"] = ["data:/data"]
    return {name: value for name, value in values.items() if name not in (DOMAIN, VOLUME)}, keys


def values_of(spec):
    present = {DOMAIN: "more.test" in spec.get("domains", []), VOLUME: spec.get("volumes")}
    return {name: value for name, value in spec["env"].items() if name in VARIABLES} | {name: PRESENT for name in present if present[name]}


def toml_text(values):
    env, keys = split(values)
    return service_text({SECRET: f"${{secrets.{SECRET}}}", **env}, "\n".join(f"{key} = {json.dumps(value)}" for key, value in keys.items()))


def compose_text(values):
    env, keys = split(values)
    variables = "".join(f'      {name}: "{value}"\n' for name, value in {SECRET: f"${{{SECRET}}}", **env}.items())
    own = json.dumps({"port": 8080, "deploy": {"min_ready": "0s"}, **keys})
    return f"services:\n  web:\n    image: {APP}\n    restart: always\n    x-orca: {own}\n    environment:\n{variables}"


def reported(output, verbs, name):
    field = rf"env\.{name}\b" if name in VARIABLES else re.escape(name)
    return re.search(rf"\b({verbs}) [^\n]*{field}", output) is not None


class Model:
    def __init__(self, cluster, repository, path, seed):
        self.cluster, self.repository = cluster, repository
        self.random = random.Random(seed)
        self.values = (f"v{number}" for number in itertools.count())
        self.directories = {name: Directory(cluster, path / name) for name in ("toml", "compose")}
        self.files = {name: {} for name in ("toml", "compose", "git")}
        self.settings = dict.fromkeys(NAMES, Setting())
        self.deployed = {name: set() for name in NAMES}  # values that files have had
        self.secret = self.dotenv = next(self.values)
        self.revisions = {}  # number: (settings, secret)
        self.failed = False
        self.edits = set()  # (name, value)
        self.rotations = set()  # values from `secrets set`
        self.pushed = [self.secret]  # the values of secrets.enc.toml
        self.rotated_since_push = False

        self.run_deploy("compose", {}, self.dotenv)
        self.check()

    # ---- observations

    def container(self):
        """A restart of the failed revision can still be in progress after its rollback."""
        return wait_for(lambda: len(running := self.cluster.running("shop/web")) == 1 and running[0], 60)

    def seen(self, name):
        if name == DOMAIN:
            return PRESENT if self.cluster.get("more.test", "/").status == 200 else None
        if name == VOLUME:
            return PRESENT if any(mount["Destination"] == "/data" for mount in self.container()["Mounts"]) else None

        response = self.cluster.get("web.test", f"/env?{name}")
        return response.text.strip() if re.fullmatch(r"v\d+\s*", response.text) else None

    def revision(self):
        return self.cluster.service("web")["service"]["revision"]

    def check(self):
        expected = {name: setting.value for name, setting in self.settings.items()} | {SECRET: self.secret}
        wait_for(lambda: len(self.cluster.running("shop/web")) == 1 and self.seen(SECRET), 60)
        wait_for(lambda: self.seen(DOMAIN) == expected[DOMAIN], message=f"the routes of {expected}")
        assert {name: self.seen(name) for name in expected} == expected
        if not self.failed:
            self.revisions[self.revision()] = (dict(self.settings), self.secret)

    # ---- deploys of files

    def change_file(self, writer):
        name = self.random.choice(NAMES)
        if self.random.random() < 0.7:
            self.files[writer][name] = next(self.values) if name in VARIABLES else PRESENT
        else:
            self.files[writer].pop(name, None)

    def run_deploy(self, writer, env, dotenv, *args, check=True):
        directory = self.directories[writer]
        if writer == "toml":
            directory.file.write_text(toml_text(env))
        else:
            directory.file.with_name("compose.yaml").write_text(compose_text(env))
            directory.file.with_name(".env").write_text(f"{SECRET}={dotenv}\n")
        return directory.run("deploy", *args, check=check)

    def apply_file(self, writer, output, overwrite=False):
        self.failed = False
        for name, old in self.settings.items():
            value = self.files[writer].get(name)
            kept = reported(output, "keeps|omits", name)
            is_edit = old.writer == "ui" and value != old.value and not overwrite

            if is_edit and value == old.file_value:
                assert kept, (name, old, output)
            if kept:
                assert (name, old.value) in self.edits, f"{name} was never edited in the UI: {output}"
                assert not overwrite and value in {None, *self.deployed[name]}, f"a new value of {name} was ignored: {output}"
                continue

            if value != old.value and old.writer not in (None, writer):
                assert reported(output, "overrides|discards|reverts|replaces", name), (name, old, output)
            if value != old.value or old.writer == "ui":
                self.set_by(name, Setting(value, writer))
            self.deployed[name].add(value)

    def apply_secret(self, value, output):
        kept = self.secret in self.rotations and int(value[1:]) < int(self.secret[1:])
        assert ("ignoring the outdated value" in output) == kept, output
        assert ("will be updated" in output) == (value != self.secret and not kept), output
        if not kept:
            self.secret = value

    def set_by(self, name, setting):
        """A value belongs to the writer who has set it last, also in earlier revisions."""
        for settings in (earlier for earlier, _ in self.revisions.values()):
            if settings[name].value == setting.value:
                settings[name] = setting
        self.settings[name] = setting

    def deploy(self, writer):
        self.change_file(writer)
        overwrite = self.random.random() < 0.15
        output = self.run_deploy(writer, self.files[writer], self.dotenv, *(["--overwrite"] if overwrite else [])).stderr
        self.apply_file(writer, output, overwrite)
        return output

    # ---- steps

    def deploy_toml(self):
        self.deploy("toml")

    def deploy_compose(self):
        if self.random.random() < (0.2 if self.secret in self.rotations else 0.6):
            self.dotenv = next(self.values)

        self.apply_secret(self.dotenv, self.deploy("compose"))

    def push(self, new_secret=False):
        self.change_file("git")
        encrypted = ""
        if new_secret or len(self.pushed) == 1:
            self.pushed.append(next(self.values))
            self.rotated_since_push = False
            encrypted = encrypt(self.cluster, **{SECRET: self.pushed[-1]})

        self.apply_file("git", self.repository.push(toml_text(self.files["git"] | {"COMMIT": next(self.values)}), encrypted))
        if not self.rotated_since_push:
            self.secret = self.pushed[-1]

    def push_secret(self):
        self.push(new_secret=True)

    def deploy_stale_secret(self):
        stale = self.random.choice(self.pushed[:-1] or self.pushed)
        file = self.directories["toml"].file.with_name("secrets.enc.toml")
        file.write_text(encrypt(self.cluster, **{SECRET: stale}))
        output = self.run_deploy("toml", self.files["toml"], None, "web").stderr
        file.unlink()

        self.apply_file("toml", output)
        self.apply_secret(stale, output)
        if len(self.pushed) > 1 and self.secret == stale:
            assert f"secret shop/{SECRET}" in self.cluster.ctl("drift").stdout

    def edit(self):
        name = self.random.choice(NAMES)
        old = self.settings[name]
        if name in VARIABLES:
            value = None if old.value and self.random.random() < 0.3 else next(self.values)
        else:
            value = None if old.value else PRESENT

        def change(spec):
            env, keys = split(values_of(spec) | {name: value})
            spec["env"].update(env | dict.fromkeys(CRASHES))
            spec.update({"volumes": None} | keys)

        response = edit_in_ui(self.cluster, change)
        self.cluster.ctl("deploys", response["deploy"], "--wait")

        self.edits.add((name, value))
        file_value = old.file_value if old.writer == "ui" else old.value
        self.set_by(name, Setting(value, "ui" if value != file_value else None, file_value))
        self.failed = False

    def rotate(self):
        if self.failed:
            self.edit()

        self.secret = next(self.values)
        self.rotations.add(self.secret)
        self.rotated_since_push = True
        self.cluster.ctl("secrets", "set", SECRET, self.secret, "-p", "shop")
        self.cluster.ctl("restart", "shop/web", "--wait")
        self.revisions = {number: (settings, self.secret) for number, (settings, _) in self.revisions.items()}

    def fail(self):
        """A replacement for the surviving container must also get the previous secret."""
        if self.random.random() < 0.5:
            body = {"secrets": {"shop": {SECRET: next(self.values)}}}
            response = edit_in_ui(self.cluster, lambda spec: spec["env"].update(CRASHES), **body)
            done = self.cluster.ctl("deploys", response["deploy"], "--wait", check=False, timeout=120)
        else:
            unchanged = {name: setting.file_value if setting.writer == "ui" else setting.value for name, setting in self.settings.items()}
            env = {name: value for name, value in unchanged.items() if value} | CRASHES
            done = self.run_deploy("compose", env, next(self.values), *self.random.choice([[], ["--atomic"]]), check=False)

        assert done.returncode == 1, done
        self.failed = True
        self.check()

        docker("rm", "--force", self.container()["Id"])

    def roll_back(self):
        current = self.revision()
        targets = [number for number in sorted(self.revisions)[-3:] if number != current]
        if not targets:
            return

        target = self.random.choice(targets)
        done = self.cluster.ctl("rollback", "shop/web", "--to", str(target), "--wait")
        settings, secret = self.revisions[target]
        for name, old in self.settings.items():
            if old.writer == "ui" and old.value != settings[name].value:
                assert reported(done.stdout + done.stderr, "reverts", name), done

        self.settings, self.secret, self.failed = dict(settings), secret, False

    def export(self):
        if self.failed:
            self.edit()

        directory = self.directories["toml"]
        directory.file.write_text(toml_text(self.files["toml"]))
        warnings = directory.run("export").stderr
        assert all("undeployed local value" in line or "matches an earlier deploy" in line for line in warnings.splitlines())
        if "undeployed local value" in warnings:
            directory.run("export", "--overwrite")

        assert "Nothing to do" in directory.run("plan", "--overwrite").stdout
        text = directory.file.read_text()
        assert "# the shop" in text and "# public" in text and f'"{self.secret}"' not in text
        self.files["toml"] = values_of(tomllib.loads(text)["service"][0])


@pytest.mark.parametrize(("seed", "rounds"), [(1, 1), (2, 1), *(pytest.param(seed, 3, marks=pytest.mark.long) for seed in range(3, 13))])
def test_no_change_disappears_without_a_report(cluster, tmp_path, seed, rounds):
    with GitHost() as host:
        model = Model(cluster, Repository(cluster, host, tmp_path / "git"), tmp_path, seed)
        steps = [model.edit] * 3 + [model.deploy_toml, model.deploy_compose, model.roll_back] * 2 + [model.push, model.rotate, model.fail, model.export]
        steps += [model.push_secret, model.deploy_stale_secret]
        steps *= rounds
        model.random.shuffle(steps)

        for step in [*steps, model.push, model.rotate, model.deploy_compose, model.export]:
            print(step.__name__, model.revision(), model.secret, model.settings)
            step()
            model.check()
