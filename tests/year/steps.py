"""The registry of steps. A step acts, and tells the ledger which downtime and losses the manual permits. The audit follows every step."""
import random
from typing import Callable, NamedTuple

from year.company import Company

Action = Callable[[Company, random.Random], None]


class Step(NamedTuple):
    action: Action
    frequent: bool


STEPS: dict[str, Step] = {}


def step(frequent: bool = False) -> Callable[[Action], Action]:
    def register(action: Action) -> Action:
        STEPS[action.__name__] = Step(action, frequent)
        return action

    return register
