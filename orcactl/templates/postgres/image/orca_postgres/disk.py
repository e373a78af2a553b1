"""Free space of a member's volume."""
import shutil

from .settings import VOLUME

RESERVE_MIN = 64 << 20  # bytes: four WAL segments
RESERVE_MAX = 5 << 30


def free_bytes() -> int:
    return shutil.disk_usage(VOLUME).free


def why_nearly_full() -> str:
    usage = shutil.disk_usage(VOLUME)
    if usage.free >= min(max(usage.total // 10, RESERVE_MIN), RESERVE_MAX):
        return ""
    return f"its volume is nearly full ({usage.free >> 20} MiB free): free space on its node or enlarge the disk before writes fail"
