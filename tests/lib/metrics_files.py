"""Writes files of the metrics history, so that tests have a month of data. This second encoder also pins the stored format."""
import datetime
import math
import shutil
import struct
import time

from orca import Cluster

HOUR = 3600
ROWS = 24
SPIKE_AGE = 100  # in hours
GAP_AGES = range(48, 60)
SPIKE = 8
UNITS = (1, 1 << 27, 1 << 14, 1 << 16, 16, 1 / 16, 32)  # of a service's seven metrics


def crc32c(data: bytes) -> int:
    crc = 0xFFFFFFFF
    for byte in data:
        crc ^= byte
        for _ in range(8):
            crc = crc >> 1 ^ 0x82F63B78 * (crc & 1)
    return crc ^ 0xFFFFFFFF


def varint(value: int) -> bytes:
    return bytes([value]) if value < 128 else bytes([value & 127 | 128]) + varint(value >> 7)


def message(*fields: int | bytes) -> bytes:
    """A protobuf message whose fields are numbered from 1."""
    return b"".join(varint(n << 3) + varint(field) if isinstance(field, int) else varint(n << 3 | 2) + varint(len(field)) + field for n, field in enumerate(fields, 1))


def row(mean: float, peak: float, samples: int) -> bytes:
    return b"".join(struct.pack("<f", mean * unit)[2:] + struct.pack("<f", peak * unit)[2:] + bytes([samples]) for unit in UNITS)


def segment_file(cluster_id: str, tier: int, number: int, block: bytes) -> bytes:
    segment = message(tier, number, cluster_id.encode(), block)
    return b"orcamet1" + struct.pack("<I", crc32c(segment)) + segment


def hourly_row(age: int) -> bytes:
    if age < 1 or age in GAP_AGES:
        return row(0, 0, 0)

    mean = 1.5 + math.sin(age * math.tau / 24) / 2
    return row(mean, SPIKE if age == SPIKE_AGE else mean * 1.4, 240)


def seed_month(cluster: Cluster, project: str, name: str) -> int:
    """Restarts a single master with a daily pattern, one spike and one gap for the service. Returns the Unix time of the spike's hour."""
    created = cluster.api("GET", f"/api/v1/services/{name}?project={project}").json()["service"]["created"]
    created_ms = round(datetime.datetime.fromisoformat(created).timestamp() * 1000)
    hour = int(time.time()) // HOUR
    directory = cluster.run / "state/apiserver/metrics"

    cluster.stop()
    shutil.rmtree(directory)
    directory.mkdir()
    for slot in range(31):
        day = hour // ROWS - slot
        cells = b"".join(hourly_row(hour - day * ROWS - i) for i in range(ROWS))
        block = message(f"service/{project}/{name}".encode(), created_ms, cells)
        (directory / f"1h-{slot:02}").write_bytes(segment_file(cluster.id, 2, day, block))

    cluster.start()
    return (hour - SPIKE_AGE) * HOUR
