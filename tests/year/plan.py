"""The steps of a year, in the order that a seed determines."""
import random
from typing import Mapping, NamedTuple, Sequence

REPEATS = 4


class Entry(NamedTuple):
    step: str
    seed: int  # for the step's own choices

    def __str__(self) -> str:
        return f"{self.step}:{self.seed}"


def plan_year(seed: int, frequent: Mapping[str, bool]) -> list[Entry]:
    """Every step occurs once, and a few of the frequent steps occur again."""
    chance = random.Random(seed)
    names = sorted(frequent)
    names += chance.choices([name for name in names if frequent[name]], k=REPEATS)
    chance.shuffle(names)
    return [Entry(name, chance.randrange(1000)) for name in names]


def parse_entries(words: Sequence[str], seed: int) -> list[Entry]:
    """Reads `STEP` or `STEP:SEED`, the form in which a plan is printed."""
    parts = [word.partition(":") for word in words]
    return [Entry(name, int(own or seed)) for name, _, own in parts]
