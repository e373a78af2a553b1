"""Random Compose projects: the same seed gives the same files. Most are valid, and use each way to write a thing."""
import json
import pathlib
import random
from typing import Any

VARIABLES = {"WORD": "plain", "EMPTY": "", "TWO_WORDS": "one two", "DB_PASSWORD": "Of-the-db-7", "API_TOKEN": "with 'a' $pace", "NUMBER": "42", "YES": "true"}
TEXTS = ["plain", "two words", "a=b=c", "", "ü→☃", "#no comment", "a #b", "5$", "$(date)", "$$HOME", "$${x}", "$$${WORD}", "$$$${y}", "back\\slash", "line\nbreak", "it's", 'say "so"',
         "{{ .Name }}", "$WORD", "${WORD}s", "$UNSET", "${UNSET}", "${EMPTY:-other}", "${EMPTY-other}", "${UNSET-${WORD}}", "${UNSET:-a${UNSET2:-b}c}", "${WORD:+on}", "${EMPTY+on}",
         "${EMPTY:+on}", "${WORD:?needed}", "${EMPTY?needed}", "${UNSET:-{\"a\": 1}}", "${UNSET:-a}b}", "$1 $?", "$$$DB_PASSWORD", "postgres://u:${DB_PASSWORD}@db/x", "$API_TOKEN",
         "${OTHER_SECRET:-Fallback-9}", "${OTHER_SECRET:-Another-8}", "$MISSING_PASSWORD", "Of-the-db-7", "${COMPOSE_PROJECT_NAME}", "$FROM_FILE", "${NESTED}", "\x1b[0m", " padded "]
UNQUOTED = ["True", "FALSE", "yes", "no", "on", "12", "-3", "+7", "010", "089", "0x1F", "0o17", "1_000", "1.50", "1e3", ".5", "2.", "1234567.0", "0.00001", "1:30", "1.2.3",
            "2024-01-02", "2024-01-02T03:04:05Z", "2024-13-01", "99999999999999999999", "~", "null", "plain text"]
WORDS = ["run", "--flag", "'two words'", '"a b"', "a\\ b", "''", '"it\'s"', "\"\\$$HOME\"", "$TWO_WORDS", "--password=$DB_PASSWORD", "-p$DB_PASSWORD", "\"$API_TOKEN\"", "$$(id -u)",
         "`id -u`", "'a\\nb'", "a\\tb", "--token Of-the-db-7", "'$${x}'", "x'y'z", "${EMPTY}", "\"${EMPTY}\"", "a;b", "2>&1"]
LINES = ["FROM_FILE=value", "FROM_FILE = spaced ", "export FROM_FILE=exported", "FROM_FILE: colon", "NESTED=${WORD}-$FROM_FILE", "NESTED='$WORD stays'", 'NESTED="a\\nb \\$c $WORD \\"q\\" \\\\"',
         "NESTED=a #comment", "NESTED=a#b", 'NESTED="two\nlines" # comment', "NESTED='it\\'s'", "NESTED=", "NESTED=${UNSET:-x y}", "WORD=hidden", "WORD", "UNSET", "# comment", "", "dotted.name-1=x",
         "FILE_PASSWORD=Of-the-file-3", "URL=redis://:${DB_PASSWORD}@cache", "NESTED=\"\\0101\\q\"", "NESTED=a=b"]


class Raw(str):
    """YAML as it stands."""


class Tagged:
    def __init__(self, tag: str, value: Any) -> None:
        self.tag, self.value = tag, value


def yaml(value: Any, indent: str = "") -> str:
    """What follows a key's colon or an item's dash."""
    if isinstance(value, Tagged):
        return f" {value.tag}{yaml(value.value, indent)}"
    if isinstance(value, dict) and value:
        return "".join(f"\n{indent}{key}:{yaml(inner, indent + '  ')}" for key, inner in value.items())
    if isinstance(value, list) and value:
        return "".join(f"\n{indent}-{yaml(inner, indent + '  ')}" for inner in value)
    return " " + (value if isinstance(value, Raw) else json.dumps(value, ensure_ascii=False))


class Generator:
    def __init__(self, seed: int, folder: pathlib.Path) -> None:
        self.random, self.folder, self.port = random.Random(seed), folder, 20000
        self.names = self.random.sample(["web", "db", "shop_api", "Worker", "cache.1", "job"], self.random.randint(1, 4))

    def one(self, *choices: Any) -> Any:
        return self.random.choice(choices)

    def some(self, choices: list[Any], most: int = 3) -> list[Any]:
        return self.random.sample(choices, self.random.randint(1, min(most, len(choices))))

    def chance(self, percent: int) -> bool:
        return self.random.randrange(100) < percent

    def write(self, path: str, text: str) -> None:
        (self.folder / path).parent.mkdir(parents=True, exist_ok=True)
        (self.folder / path).write_bytes(text.replace("\n", "\r\n").encode() if self.chance(10) else text.encode())

    def pairs(self, names: list[str], bare: bool = True) -> Any:
        chosen = self.some(names, 4)
        if self.chance(50):
            return [name if bare and self.chance(15) else f"{name}={self.one(*TEXTS)}" for name in chosen]
        return {name: Raw(self.one(*UNQUOTED)) if self.chance(35) else self.one(*TEXTS) for name in chosen}

    def command(self) -> Any:
        return " ".join(["program", *self.some(WORDS, 5)]) if self.chance(60) else self.one([], None, ["program", *self.some(TEXTS)])

    def published(self) -> Any:
        self.port += 10
        host, target = self.port, self.one(80, 8080, 53, 25)
        return self.one(f"{host}:{target}", f"{host}:{target}/udp", f"127.0.0.1:{host}:{target}", f"[::1]:{host}:{target}", f"0.0.0.0:{host}:{target}/tcp", target, f"{host}-{host + 2}:90-92",
                        f"${{UNSET:-{host}}}:{target}", {"target": target, "published": self.one(host, str(host)), "mode": self.one("host", "ingress")})

    def mount(self) -> Any:
        target, options = self.one("/data", "/data/", "/etc/app", "/srv//x", "/a/../b", "/cache"), self.one("", "", ":ro", ":rw", ":ro,z")
        source = self.one("data", "logs", "./data", "./data/inner", "./conf", "./conf/../new", "./app.conf", "/srv/box", "~/box", "${UNSET:-./conf}", "$PWD/data")
        return self.one(f"{source}:{target}{options}", f"{source}:{target}{options}", target, f"data:{target}:nocopy", {"type": "bind", "source": "./conf", "target": target.rstrip("/"), "read_only": "${YES}"},
                        {"type": "volume", "source": "data", "target": "/part", "volume": {"subpath": "public"}}, {"type": "tmpfs", "target": "/scratch", "tmpfs": {"size": self.one("1m", 4096)}})

    def healthcheck(self) -> Any:
        times = {key: self.one("5s", "1m30s", "1500ms", "${NUMBER}s") for key in self.some(["interval", "timeout", "start_period"])}
        test = self.one("check " + self.one(*TEXTS), ["CMD", "check", self.one(*TEXTS)], ["CMD-SHELL", "check " + self.one(*TEXTS)], ["NONE"])
        return self.one({"disable": True}, {"test": test}, {"test": test, **times, "retries": self.one(5, "$NUMBER")})

    def dependencies(self, earlier: list[str]) -> Any:
        conditions = ["service_started", "service_healthy", "service_completed_successfully"]
        return self.some(earlier) if self.chance(50) else {name: {"condition": self.one(*conditions)} for name in self.some(earlier)}

    def keys(self, name: str) -> dict[str, Any]:
        flag, earlier = self.one(True, False, "${YES}", "true"), self.names[:self.names.index(name)] if name in self.names else []
        every: dict[str, Any] = {
            "command": self.command(), "entrypoint": self.command(), "environment": self.pairs(["A", "B", "WORD", "UNSET", "DB_PASSWORD", "MY_SECRET", "a.b", "FROM_FILE", "NESTED"]),
            "labels": self.pairs(["com.example.a", "b", "c-d"], bare=False), "env_file": self.one("app.env", ["app.env", "more.env"], [{"path": "none.env", "required": False}, "more.env"]),
            "ports": [self.published() for _ in range(self.random.randint(1, 3))], "expose": self.some([3000, "3001", "53/udp"]), "volumes": [self.mount() for _ in range(self.random.randint(1, 3))],
            "healthcheck": self.healthcheck(), "restart": self.one("no", "always", "unless-stopped", "on-failure", "on-failure:3"), "user": self.one("1000", "1000:1000", "www-data", "${NUMBER}"),
            "networks": self.one(self.some(["front", "back", "default"]), {"back": {"aliases": [f"{name}-{self.one('a', 'b')}"]}, "front": None}), "working_dir": self.one("/app", "/${WORD}"),
            "hostname": f"host-{self.port}", "read_only": flag, "init": flag, "tty": flag, "stdin_open": flag, "privileged": flag, "cap_add": self.some(["NET_ADMIN", "sys_time", "CAP_NET_RAW"]),
            "cap_drop": ["ALL"], "dns": self.one("192.0.2.53", ["192.0.2.1", "192.0.2.2"]), "dns_search": "example.com", "group_add": [self.one(self.port, f"g{self.port}")],
            "extra_hosts": self.one(["a:192.0.2.1", "b=192.0.2.2"], {"a": "192.0.2.3", "c": ["192.0.2.4", "[2001:db8::1]"]}, ["gw:host-gateway", "d:2001:db8::2"]), "tmpfs": self.one("/run", ["/tmp:size=1m"]),
            "sysctls": self.one({"net.core.somaxconn": 1024}, ["net.core.somaxconn=${NUMBER}", "net.ipv4.tcp_syncookies=0"]), "shm_size": self.one("64m", "1gb", 1048576, "1.5G"),
            "ulimits": self.one({"nofile": 4096, "memlock": -1}, {"nofile": {"soft": 10, "hard": "${NUMBER}"}}), "stop_grace_period": self.one("1m", "2s", "1.5s"), "stop_signal": "SIGINT",
            "devices": [self.one("/dev/fuse", "/dev/sda:/dev/xvda:r", {"source": "/dev/sdb", "target": "/dev/xvda", "permissions": "rw"})], "pull_policy": self.one("always", "missing", "never"),
            "secrets": self.some(["key", {"source": "token", "target": self.one("other", "/etc/token")}]), "configs": self.some(["motd", {"source": "inline", "target": "/etc/inline"}]),
            "build": self.one("./app", {"context": "./app", "args": self.pairs(["A", "WORD", "UNSET"]), "target": "last"}, {"dockerfile": "app/Dockerfile"}), "logging": {"options": {"max-size": "1m"}},
        }
        if len(self.names) % 2:
            every |= {"mem_limit": self.one("512m", "1G", 268435456), "cpus": self.one(0.5, "1.5", 2), "pids_limit": 100, "scale": self.one(0, 1, 2)}
        else:
            every["deploy"] = self.one({"replicas": 2}, {"resources": {"limits": {"cpus": "0.25", "memory": "50M"}, "reservations": {"memory": "20M"}}}, {"restart_policy": {"condition": "on-failure"}})
        if earlier:
            every |= {"depends_on": self.dependencies(earlier), "links": [f"{self.one(*earlier)}:link-{self.port}"]}
        if name in ("base", "derived"):  # several services may extend them
            del every["ports"]
        keys = {key: every[key] for key in self.some(list(every), 8)}
        return keys | {"environment": every["environment"]} if self.chance(60) else keys

    def service(self, name: str) -> dict[str, Any]:
        service = {"image": self.one("app", "example/app:${WORD}", "app:${UNSET:-1}"), **self.keys(name)}
        if self.chance(20):
            service[Raw("<<")] = Raw("*common")
        if self.chance(20):
            service["extends"] = {"file": "shared/base.yaml", "service": self.one("base", "derived")}
        if name == self.names[-1] and len(self.names) > 1 and self.chance(30):
            service["profiles"] = [self.one("on", "off")]
        return service

    def override(self, name: str) -> dict[str, Any]:
        keys = self.keys(name)
        return {key: Tagged("!reset", None) if self.chance(10) else Tagged("!override", value) if isinstance(value, (list, dict)) and self.chance(15) else value for key, value in keys.items()}

    def files_of(self, folder: str) -> None:
        for name in ("app.env", "more.env"):
            self.write(folder + name, "\n".join(self.some(LINES, 6)) + "\n")
        for name in ("app.conf", "conf/a.conf", "data/inner/old.txt", "key.txt", "app/Dockerfile", "Dockerfile"):
            self.write(folder + name, f"of {folder}{name}\n")

    def project(self) -> None:
        for folder in ("", "shared/", "part/"):
            self.files_of(folder)
        self.write(".env", "\n".join([*self.some(LINES, 6), "COMPOSE_PROFILES=on,other"]) + "\n")
        self.write("part/.env", "\n".join(self.some(LINES, 6)) + "\n")
        self.write("shared/base.yaml", yaml({"services": {"base": self.keys("base"), "derived": {"extends": "base", **self.keys("derived")}}}) + "\n")
        top: dict[str, Any] = {"x-common": Tagged("&common", {"restart": "always", "environment": self.pairs(["COMMON", "A"])}), "services": {name: self.service(name) for name in self.names},
                               "volumes": {"data": None, "logs": {}}, "networks": {"front": None, "back": {"internal": self.chance(30)}},
                               "secrets": {"key": {"file": "key.txt"}, "token": {"environment": "API_TOKEN"}},
                               "configs": {"motd": {"file": "./app.conf"}, "inline": {"content": "a=" + self.one(*TEXTS)}}}
        if self.chance(20):
            top["name"] = self.one("Other", "${WORD}-shop")
        if self.chance(25):
            self.write("part/compose.yaml", yaml({"services": {"included": {"image": "part", **self.keys("included")}}}) + "\n")
            top["include"] = [self.one("part/compose.yaml", {"path": "part/compose.yaml", "env_file": "part/more.env"}, {"path": ["part/compose.yaml"], "project_directory": "."})]
        text = yaml(top) + "\n"
        if self.chance(50):
            layer = yaml({"services": {name: self.override(name) for name in self.some(self.names)}}) + "\n"
            if self.chance(25):
                text += "---" + layer
            else:
                self.write("compose.override.yaml", layer)
        self.write("compose.yaml", text)


def generate(seed: int, folder: pathlib.Path) -> dict[str, str]:
    """Writes the project, and returns the variables of its environment."""
    Generator(seed, folder).project()
    return VARIABLES
