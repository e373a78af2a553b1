"""The keys in which a deploy of orca differs from a project of `docker compose config`. It is written from the meaning of both, and shares no code with the mapping."""
import base64
import os
import re
from collections.abc import Iterator
from typing import Any

Json = dict[str, Any]
REFERENCE = re.compile(r"\$\$\{|\$\{secrets\.([^}]+)\}")
UNITS = {"": 1, "Ki": 1 << 10, "Mi": 1 << 20, "Gi": 1 << 30, "Ti": 1 << 40, "K": 10**3, "M": 10**6, "G": 10**9}
SECONDS = {"h": 3600, "m": 60, "s": 1, "ms": 0.001, "µs": 1e-6, "d": 86400}
SAME_TEXT = {"user": "user", "working_dir": "workdir", "hostname": "hostname", "domainname": "domainname", "platform": "platform", "pid": "pid", "ipc": "ipc", "uts": "uts",
             "cgroup": "cgroup", "userns_mode": "userns_mode", "mac_address": "mac_address", "privileged": "privileged", "read_only": "read_only", "init": "init", "tty": "tty",
             "stdin_open": "stdin_open", "oom_kill_disable": "oom_kill_disable", "oom_score_adj": "oom_score_adj", "stop_signal": "stop_signal"}
SAME_SET = ["security_opt", "group_add", "dns", "dns_search", "dns_opt", "device_cgroup_rules", "extra_hosts"]
# What has no effect on a container under `docker compose up -d`; profiles show in which services there are.
NO_EFFECT = {"profiles", "expose", "attach", "develop"}


def name_of(text: str) -> str:
    return re.sub("[^a-z0-9]+", "-", text.lower()).strip("-")


def size(value: Any) -> int:
    found = re.fullmatch(r"(-?[\d.]+)(\w*)", str(value or 0))
    assert found, value
    return int(float(found[1]) * UNITS[found[2]])


def seconds(text: str) -> float:
    return sum(float(number) * SECONDS[unit] for number, unit in re.findall(r"([\d.]+)(ms|µs|[dhms])", text))


def capabilities(names: list[str]) -> set[str]:
    return {name.upper().removeprefix("CAP_") for name in names}


def port_numbers(text: Any) -> range:
    first, _, last = str(text).partition("-")
    return range(int(first), int(last or first) + 1)


class Deploy:
    """The output of compose-specs."""

    def __init__(self, deploy: Json, project: Json, folder: str) -> None:
        self.deploy, self.project, self.folder = deploy, project, folder
        self.secrets: dict[str, str] = {name: value for key in ("initial_secrets", "secrets") for of in deploy.get(key, {}).values() for name, value in of.items()}
        self.jobs = {spec["name"] for spec in deploy["jobs"]}
        self.specs: dict[str, Json] = {spec["name"]: spec for spec in deploy["services"] + deploy["jobs"]}
        self.hosts = {sidecar["name"]: spec["name"] for spec in deploy["services"] for sidecar in spec.get("containers", [])}
        self.specs |= {sidecar["name"]: sidecar for spec in deploy["services"] for sidecar in spec.get("containers", [])}
        self.storage: dict[tuple[str, str], str] = {}  # a volume and its subpath: what of Compose it stands for

    def text(self, value: Any) -> Any:
        """As the container gets it."""
        if isinstance(value, list):
            return [self.text(inner) for inner in value]
        if isinstance(value, dict):
            return {key: self.text(inner) for key, inner in value.items()}
        return REFERENCE.sub(lambda found: self.secrets.get(found[1], "(unknown)") if found[1] else "${", value) if isinstance(value, str) else value

    def content(self, mount: Json) -> bytes:
        data = b"".join(base64.b64decode(self.deploy["files"][file["sha256"]]) for file in mount.get("files", []) if "sha256" in file)
        return re.sub(rb"\$\{secrets\.([^}]+)\}", lambda found: self.secrets.get(found[1].decode(), "").encode(), data) if mount.get("template") else data


class Service:
    """Each method named after a key says whether the spec does what Compose would with it."""

    def __init__(self, deploy: Deploy, name: str, theirs: Json) -> None:
        self.all, self.name, self.theirs = deploy, name, theirs
        self.ours: Json = deploy.text(deploy.specs[name_of(name)])
        self.instance: Json = deploy.specs[deploy.hosts.get(name_of(name), name_of(name))]
        self.is_job, self.is_sidecar = name_of(name) in deploy.jobs, name_of(name) in deploy.hosts
        self.resources: Json = self.ours.get("resources", {})
        self.mounts: dict[str, Json] = {mount["target"]: mount for mount in self.ours.get("mounts", [])}
        self.named: dict[str, Json] = {volume["target"]: volume for volume in self.ours.get("volumes", [])}

    def image(self, value: str | None) -> bool:
        return "build" in self.ours and any("build" in other and other.get("image") == value for other in self.all.project["services"].values()) or self.ours.get("image") == value

    def build(self, value: Json | None) -> bool:
        ours = self.ours.get("build")
        if not value or not ours:
            return not value
        context = os.path.normpath(os.path.join(self.all.deploy["build_folders"].get(name_of(self.name), ""), ours.get("context", ".")))
        return ((context == os.path.normpath(value["context"]) or value["context"].startswith(ours.get("repo", "\0")))
                and os.path.normpath(os.path.join(context, ours.get("dockerfile", "Dockerfile"))) == os.path.normpath(os.path.join(context, value.get("dockerfile", "Dockerfile")))
                and all(ours.get(key) == value.get(key) for key in ("target", "dockerfile_inline")) and ours.get("args", {}) == value.get("args", {})
                and set(value) <= {"context", "dockerfile", "dockerfile_inline", "target", "args", "secrets", "cache_from", "cache_to", "provenance", "sbom"}
                and len(ours.get("secrets", [])) == len(value.get("secrets", [])))

    def command(self, value: list[str] | None) -> bool:
        return bool(self.ours.get("command", []) == (value or []))

    def entrypoint(self, value: list[str] | None) -> bool:
        return bool(self.ours.get("entrypoint") == ([""] if value == [] else value))

    def environment(self, value: Json | None) -> bool:
        def plain(pairs: Json) -> Json:
            return {key: text for key, text in pairs.items() if text is not None and not re.match("SERVICE_(URL|FQDN)_", key)}  # these are Coolify's
        return plain(self.ours.get("env", {})) == plain(value or {})

    def labels(self, value: Json | None) -> bool:
        wanted = {**(value or {}), **self.theirs.get("deploy", {}).get("labels", {})}
        hosts = {host for key, rule in wanted.items() if key.endswith(".rule") for call in re.findall(r"Host\((.*?)\)", rule) for host in re.findall("[`'\"](.*?)[`'\"]", call)}
        if self.ours.get("domains"):
            wanted = {key: text for key, text in wanted.items() if not key.startswith(("traefik.", "caddy"))}
        return self.ours.get("labels", {}) == wanted and (hosts <= set(self.ours.get("domains", [])) or (value or {}).get("traefik.enable") == "false")

    def ports(self, value: list[Json] | None) -> bool:
        ours: set[tuple[str, int, int, str]] = set()
        for text in self.ours.get("node_ports", []) + self.ours.get("extra_ports", []):
            found = re.fullmatch(r"(?:\[?(.*?)\]?:)?([\d-]+):([\d-]+)(?:/(\w+))?", text)
            assert found, text
            everywhere = "0.0.0.0" if text in self.ours.get("node_ports", []) else "the node's own address"
            ours |= {(found[1] or everywhere, host, target, found[4] or "tcp") for host, target in zip(port_numbers(found[2]), port_numbers(found[3]))}
        theirs = {(port.get("host_ip", "0.0.0.0").replace("::", "0.0.0.0") if port.get("host_ip") != "::1" else "::1", int(port["published"]) if port.get("published", "").isdigit() else -1,
                   port["target"], port["protocol"]) for port in value or []}
        if self.ours.get("domains"):
            ours |= {port for port in theirs if port[1] in (80, 443) and port[2:] == (self.ours.get("port"), "tcp")}
        return ours == theirs or self.theirs.get("network_mode") == "host"

    def _stored(self, ours: Json, meaning: str) -> bool:
        """Two mounts see the same files in orca exactly if they do under Compose."""
        place = (ours["source"], ours.get("subpath", ""))
        return self.all.storage.setdefault(place, meaning) == meaning and list(self.all.storage.values()).count(meaning) == 1

    def _bind(self, source: str, target: str, read_only: bool) -> bool:
        mount, volume = self.mounts.get(target), self.named.get(target)
        if mount and mount["source"].startswith("/"):
            return bool(mount["source"] == os.path.normpath(source) and mount.get("read_only", False) == read_only)
        if mount and os.path.isfile(source):
            with open(source, "rb") as file:
                return read_only and self.all.content(mount) == file.read()
        if mount:
            files = {os.path.relpath(os.path.join(top, name), source) for top, _, names in os.walk(source) for name in names}
            return read_only and files == {file["path"] for file in mount.get("files", []) if "path" in file and not file.get("folder")}
        if volume:
            declared = next(own for own in self.instance["volumes"] if own["source"] == volume["source"])
            return volume.get("read_only", False) == read_only and self._stored(volume, os.path.normpath(source)) and ("seed" in declared or not os.path.exists(source))
        return any(device.split(":")[:2] == [source, target] for device in self.ours.get("devices", []))

    def _mount(self, mount: Json, owner: str) -> bool:
        target, read_only, volume = mount["target"], mount.get("read_only", False), self.named.get(mount["target"])
        declared = self.all.project.get("volumes", {}).get(mount.get("source"), {})
        options = {key: text for key, text in declared.get("driver_opts", {}).items() if text}
        if mount["type"] == "tmpfs":
            return any(text.split(":")[0] == target and (f"size={mount['tmpfs']['size']}" in text if "size" in mount.get("tmpfs", {}) else True) for text in self.ours.get("tmpfs", []))
        if mount["type"] == "bind":
            return "private" in mount.get("bind", {}).get("propagation", "private") and self._bind(mount["source"], target, read_only)
        if "bind" in options.get("o", "") and "device" in options:
            return self._bind(os.path.join(self.all.folder, options["device"]), target, read_only)
        subpath = mount.get("volume", {}).get("subpath", "")
        return (volume is not None and volume.get("read_only", False) == read_only and volume.get("subpath", "") == subpath
                and self._stored(volume, f"{mount.get('source') or owner + target} {subpath}") and not declared.get("external")
                and (self.is_sidecar or (volume.get("nocopy", False) == mount.get("volume", {}).get("nocopy", False)
                                         and volume.get("driver", "local") == declared.get("driver", "local") and volume.get("options", {}) == ({} if "bind" in options.get("o", "") else options))))

    def _all_mounts(self, name: str, read_only: bool = False) -> dict[str, tuple[Json, str]]:
        service = self.all.project["services"][name]
        mounts: dict[str, tuple[Json, str]] = {}
        for other in reversed(service.get("volumes_from", [])):
            mounts |= self._all_mounts(other.split(":")[0], read_only or other.endswith(":ro"))
        return mounts | {mount["target"]: ({**mount, "read_only": True} if read_only else mount, name) for mount in service.get("volumes", [])}

    def volumes(self, _: Any) -> bool:
        mounts = self._all_mounts(self.name)
        return all([self._mount(mount, owner) for mount, owner in mounts.values()]) and all(target in mounts or "containers" in self.ours for target in self.named)

    def volumes_from(self, value: list[str] | None) -> bool:
        return all(other.split(":")[0] in self.all.project["services"] for other in value or [])  # their mounts count as `volumes`

    def tmpfs(self, value: list[str] | None) -> bool:
        of_volumes = {target for target, (mount, _) in self._all_mounts(self.name).items() if mount["type"] == "tmpfs"}
        return {text for text in self.ours.get("tmpfs", []) if text.split(":")[0] not in of_volumes} == set(value or [])

    def _content(self, section: str, item: Json) -> bytes | None:
        declared = self.all.project[section][item["source"]]
        if "file" in declared and os.path.isfile(declared["file"]):
            with open(declared["file"], "rb") as file:
                return file.read()
        return str(declared["content"]).encode() if "content" in declared else None

    def configs(self, value: list[Json] | None) -> bool:
        targets = [(item, os.path.join("/", str(item.get("target", item["source"])))) for item in value or []]
        return all(target in self.mounts and self._content("configs", item) in (None, self.all.content(self.mounts[target])) for item, target in targets)

    def secrets(self, value: list[Json] | None) -> bool:
        files = {f"/run/secrets/{name}": self.all.secrets.get(name, "(unknown)").encode() for name in self.ours.get("secret_files", [])}
        files |= {target: self.all.content(mount) for target, mount in self.mounts.items()}
        targets = [(item, os.path.join("/run/secrets", str(item.get("target", item["source"])))) for item in value or []]
        return all(target in files and self._content("secrets", item) in (None, files[target]) for item, target in targets)

    def depends_on(self, value: Json | None) -> bool:
        wanted: dict[str, set[str]] = {"depends_on": set(), "starts_after": set()}
        for other, rule in (value or {}).items():
            standing = self.all.hosts.get(name_of(other), name_of(other))
            theirs = self.all.project["services"].get(other)
            if not theirs or theirs.get("scale", theirs.get("deploy", {}).get("replicas")) == 0:  # Compose does not wait for these
                continue
            if standing != self.instance["name"]:
                wanted["starts_after" if rule["condition"] == "service_started" else "depends_on"].add(standing)
            if rule["condition"] == "service_completed_successfully" and standing not in self.all.jobs:
                return False
        shared = "containers" in self.instance
        return all(names <= set(self.instance.get(key, [])) if shared else names == set(self.ours.get(key, [])) for key, names in wanted.items())

    def healthcheck(self, value: Json | None) -> bool:
        check, ours = value or {}, self.ours.get("readiness", {})
        test = check.get("test", [])
        if self.is_job:  # nobody waits for its health
            return True
        if check.get("disable") or test[:1] == ["NONE"]:
            return not ours and self.ours.get("image_healthcheck") is False
        if not test:
            return not ours and not check
        return (ours.get("exec") == (["sh", "-c"] if test[0] == "CMD-SHELL" else []) + test[1:] and ours.get("failure_threshold", 3) == (check.get("retries") or 3)
                and all(0 <= ours[key + "_secs"] - (seconds(check.get(key, "")) or 30) < 1 for key in ("interval", "timeout")))

    def networks(self, value: Json | None) -> bool:
        """Two services reach each other, and the outside, as under Compose."""
        def networks_of(spec: Json) -> set[str]:
            return set(spec.get("networks", [spec.get("network", "default")]))
        if not value:
            return True
        declared = self.all.project["networks"]
        for other, theirs in self.all.project["services"].items():
            if "networks" in theirs and bool(set(value) & set(theirs["networks"])) != bool(networks_of(self.ours) & networks_of(self.all.specs[name_of(other)])):
                return False
        return (all(self._is_called(alias) for rule in value.values() for alias in (rule or {}).get("aliases", [])) and all(set(rule or {}) <= {"aliases", "priority"} for rule in value.values())
                and all(declared[name].get("internal") for name in value) == ("egress" in self.ours)
                and all(declared[name].get("driver", "bridge") in ("bridge", "overlay") and not declared[name].get("ipam") and not declared[name].get("external") for name in value))

    def network_mode(self, value: str | None) -> bool:
        if value and value.startswith("service:"):
            return self.is_sidecar
        return (self.ours.get("network") == "host") == (value == "host") and (value != "none" or self.ours.get("egress") is not None) and value in (None, "host", "none", "bridge", "default")

    def _is_called(self, name: str) -> bool:
        unreachable = self.is_job or self.is_sidecar or self.ours.get("network") == "host"
        return unreachable or name.lower() in [text.lower() for text in [self.ours["name"], *self.ours.get("aliases", [])]]

    def container_name(self, value: str | None) -> bool:
        return self._is_called(self.name) and self._is_called(value or self.name)

    def links(self, value: list[str] | None) -> bool:
        return all(Service(self.all, link.split(":")[0], self.all.project["services"][link.split(":")[0]])._is_called(link.split(":")[-1]) for link in value or [])

    def restart(self, value: str | None) -> bool:
        """Without a policy a container that fails is started again: docs/start/compose.md says so."""
        policy = self.theirs.get("deploy", {}).get("restart_policy")
        written = policy.get("condition", value or "any") if policy else value
        wanted = {None: "on-failure", "no": "never", "none": "never", "false": "never", "False": "never", "any": "always", "unless-stopped": "always"}.get(written, written)
        if self.is_job:
            return ("retries" in self.ours) == (written is not None and wanted != "never")
        return self.is_sidecar or self.ours.get("restart", "always") == wanted

    def scale(self, value: int | None) -> bool:
        deploy = self.theirs.get("deploy", {})
        return bool(self.ours.get("replicas", 1) == ("per-node" if deploy.get("mode") == "global" else deploy.get("replicas", 1) if value is None else value))

    def _limit(self, kind: str, key: str, own: str) -> Any:
        return self.theirs.get("deploy", {}).get("resources", {}).get(kind, {}).get(key) or self.theirs.get(own)

    def mem_limit(self, _: Any) -> bool:
        return size(self.resources.get("memory")) == int(self._limit("limits", "memory", "mem_limit") or 0)

    def mem_reservation(self, _: Any) -> bool:
        return size(self.resources.get("memory_request", self.resources.get("memory"))) == int(self._limit("reservations", "memory", "mem_reservation") or 0)

    def cpus(self, _: Any) -> bool:
        quota = self.theirs.get("cpu_quota", 0) / self.theirs.get("cpu_period", 100000)
        reserved = float(self._limit("reservations", "cpus", "") or 0)
        cpu: float = self.resources.get("cpu", 0)
        return bool(abs(cpu - float(self._limit("limits", "cpus", "cpus") or quota)) < 0.001
                    and abs(self.resources.get("cpu_request", cpu) - reserved) < 0.001)

    cpu_quota = cpu_period = cpus

    def pids_limit(self, _: Any) -> bool:
        return bool(self.resources.get("pids", 0) == max(self._limit("limits", "pids", "pids_limit") or 0, 0))

    def deploy(self, value: Json | None) -> bool:
        """Its replicas, limits, labels and restart policy count under the keys that say the same."""
        rest = {key: inner for key, inner in (value or {}).items() if inner and key not in ("mode", "replicas", "labels", "resources", "restart_policy")}
        update, placement = rest.pop("update_config", {}), rest.pop("placement", {})
        devices = (value or {}).get("resources", {}).get("reservations", {}).get("devices", [])
        return (not rest and (update.get("order") == "stop-first") == (self.ours.get("deploy", {}).get("max_surge") == 0)
                and len(placement.get("constraints", [])) == len(self.ours.get("placement", {}).get("labels", {})) + ("node" in self.ours.get("placement", {}))
                and all(self.resources.get("gpu", {}).get("count") == device.get("count") for device in devices))

    def memswap_limit(self, value: Any) -> bool:
        return size(self.resources.get("memory_swap")) == int(value or 0)

    def mem_swappiness(self, value: Any) -> bool:
        return bool(self.resources.get("swappiness", 0) == int(value or 0))

    def cpu_shares(self, value: Any) -> bool:
        return bool(self.resources.get("cpu_shares") == value)

    def cpuset(self, value: Any) -> bool:
        return bool(self.resources.get("cpuset") == value)

    def shm_size(self, value: Any) -> bool:
        return size(self.ours.get("shm_size")) == int(value or 0)

    def stop_grace_period(self, value: str | None) -> bool:
        return abs(seconds(self.ours.get("stop_grace", "10s")) - seconds(value or "10s")) < 0.001

    def pull_policy(self, value: str | None) -> bool:
        return "build" in self.ours or self.ours.get("pull") == {"missing": "if-absent", "build": None}.get(value or "", value)

    def runtime(self, value: str | None) -> bool:
        return bool(self.ours.get("oci_runtime", "runc") == (value or "runc"))

    def cap_add(self, value: list[str] | None) -> bool:
        return capabilities(self.ours.get("caps", [])) == capabilities(value or [])

    def cap_drop(self, value: list[str] | None) -> bool:
        return capabilities(self.ours.get("cap_drop", [])) == capabilities(value or [])

    def sysctls(self, value: Json | None) -> bool:
        return bool(self.ours.get("sysctls", {}) == (value or {}))

    def ulimits(self, value: Json | None) -> bool:
        def pairs(limits: Json) -> Json:
            return {name: (limit.get("soft", 0), limit.get("hard", 0)) if isinstance(limit, dict) else (limit, limit) for name, limit in limits.items()}
        return pairs(self.ours.get("ulimits", {})) == pairs(value or {})

    def devices(self, value: list[Json] | None) -> bool:
        ours = {(parts[0], parts[min(1, len(parts) - 1)], parts[2] if len(parts) > 2 else "rwm") for parts in (text.split(":") for text in self.ours.get("devices", []))}
        return {(device["source"], device.get("target", device["source"]), device.get("permissions", "rwm")) for device in value or []} <= ours

    def logging(self, value: Json | None) -> bool:
        return not (value or {}).get("options") and (value or {}).get("driver", "local") in ("local", "json-file")

    def different_keys(self) -> Iterator[str]:
        methods = [name for name, method in vars(Service).items() if callable(method) and not name.startswith("_") and name != "different_keys"]
        yield from (key for key in methods if not getattr(self, key)(self.theirs.get(key)))
        yield from (key for key, ours in SAME_TEXT.items() if (self.ours.get(ours) or None) != (self.theirs.get(key) or None))
        yield from (key for key in SAME_SET if set(self.ours.get(key, [])) != set(self.theirs.get(key, [])))
        yield from (key for key in self.theirs if key not in {*methods, *SAME_TEXT, *SAME_SET, *NO_EFFECT} and not key.startswith("x-"))


def differences(deploy: Json, project: Json, folder: str) -> list[tuple[str, str]]:
    """As (service, key); the key is "" for a service that only one of the two has."""
    ours = Deploy(deploy, project, folder)
    theirs = {name_of(name): name for name in project["services"]}
    if lonely := ours.specs.keys() ^ theirs.keys():
        return [(name, "") for name in sorted(lonely)]
    return [(name, key) for name, service in project["services"].items() for key in Service(ours, name, service).different_keys()]
