"""Reads the commands of a page of docs/, so that a test runs them as they stand there."""
import re

from orca import ROOT


def section(page, heading):
    """The text below this heading of docs/PAGE, up to the next heading of the same or a higher level."""
    text = (ROOT / "docs" / page).read_text()
    found = re.search(rf"^(#+) {re.escape(heading)}\n", text, re.M)
    assert found, f"docs/{page} has no heading {heading!r}"
    return re.split(rf"^#{{1,{len(found[1])}}} ", text[found.end():], maxsplit=1, flags=re.M)[0]


def fenced_blocks(text: str, replace: dict[str, object] | None = None) -> list[tuple[str, str]]:
    """Returns the language and content of each code block. replace: {the page's example: the test's value}; each must occur."""
    for example, value in (replace or {}).items():
        assert example in text, f"the page has no {example!r}"
        text = text.replace(example, str(value))

    return re.findall(r"^```(\w*)\n(.*?)^```$", text, re.M | re.S)


def command_blocks(page, heading, replace=None):
    """The section's `sh` blocks, each as the text of a shell script."""
    blocks = [text for language, text in fenced_blocks(section(page, heading), replace) if language == "sh"]
    assert blocks, f"docs/{page}, {heading!r}: no commands"
    return blocks
