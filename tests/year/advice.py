"""Reads the commands that orca recommends, and runs them as printed."""
import datetime
import re

from year.checks import Violation
from year.company import Company, eventually
from year.office import Result

PLACEHOLDER = re.compile(r"(?<= )[A-Z]{2,}(?= |$)")
ADVICE_SECONDS = 90
STANDBY_LAG_SECONDS = 30 + 30  # docs/services/standby.md: one interval, plus the duration of a sync


def commands_in(text: str) -> list[str]:
    return [" ".join(command.split()) for command in re.findall(r"`(orcactl [^`]+)`", text)]


def first_command(text: str, **placeholders: str) -> str:
    """A user under pressure takes the first option."""
    commands = commands_in(text)
    if not commands:
        raise Violation(f"orca prints advice: no command in: {text}")

    unknown = set(PLACEHOLDER.findall(commands[0])) - set(placeholders)
    if unknown:
        raise Violation(f"orca prints usable advice: no value for {min(unknown)} in: {text}")
    return PLACEHOLDER.sub(lambda match: placeholders[match[0]], commands[0])


def time_after(phrase: str, text: str) -> float:
    """Returns the UTC time that follows a phrase."""
    found = re.search(rf"{phrase} (\d{{4}}-\d\d-\d\d)[ T](\d\d:\d\d(?::\d\d(?:\.\d+)?)?)", text)
    if not found:
        raise Violation(f"orca reports what is lost: no time after {phrase!r} in: {text}")
    return datetime.datetime.fromisoformat(f"{found[1]}T{found[2]}+00:00").timestamp()


def start_of_loss(problem: str, output: str, backed_up: float, lost_at: float) -> float:
    """Returns the time after which writes may be lost by the first command for a lost volume. `output` is that command's."""
    command = first_command(problem)
    if command.startswith("orcactl volume failover "):
        return max(time_after("written after", output), lost_at - STANDBY_LAG_SECONDS)
    if command.startswith("orcactl volume revert "):
        return max(time_after("written after", problem), backed_up)
    if command.startswith("orcactl backup restore "):
        return backed_up
    raise Violation(f"orca's first advice recovers the data: {problem}")


def follow(company: Company, text: str, **placeholders: str) -> str:
    """Runs the first command in a message, confirms it, and returns its output."""
    command = first_command(text, **placeholders)
    code, output = company.office.attempt(f"{command} --yes")
    if code:
        raise Violation(f"orca's advice works: `{command}` exited with {code}:\n{output[-3000:]}\nThe advice was: {text}")
    return output


def refusal(result: Result) -> str:
    if not result.code:
        raise Violation(f"orca refuses a dangerous command: it succeeded with: {result.text}")
    return result.text


def problems(company: Company, pattern: str) -> list[str]:
    """The matching problems in `orcactl status`."""
    return [problem for problem in company.office.query("orcactl status")["problems"] if re.search(pattern, problem)]


def await_problem(company: Company, pattern: str) -> str:
    found: list[str] = []

    def missing() -> list[str]:
        found[:] = problems(company, pattern)
        return [] if found else [f"nothing matches {pattern!r} in:\n{company.office.attempt('orcactl status', quiet=True).text}"]

    eventually("status reports the problem", ADVICE_SECONDS, missing)
    company.office.log(f"status reports: {found[0]}")
    return found[0]
