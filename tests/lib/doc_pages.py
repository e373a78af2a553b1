"""Reads the commands of a page of docs/, so that a test runs them as they stand there."""
import re
import textwrap

from orca import ROOT


def section(page, heading):
    """The text below this heading of docs/PAGE, up to the next heading of the same or a higher level."""
    text = (ROOT / "docs" / page).read_text()
    found = re.search(rf"^(#+) {re.escape(heading)}\n", text, re.M)
    assert found, f"docs/{page} has no heading {heading!r}"
    return re.split(rf"^#{{1,{len(found[1])}}} ", text[found.end():], maxsplit=1, flags=re.M)[0]


def command_blocks(page, heading, replace=None):
    """The section's indented blocks, each as the text of a shell script. replace: {the page's example: the test's value}; each must occur."""
    text = section(page, heading)
    for example, value in (replace or {}).items():
        assert example in text, f"docs/{page}, {heading!r}: no {example!r}"
        text = text.replace(example, str(value))
    return [textwrap.dedent(block) for block in re.findall(r"(?<=\n\n)(?: {4,}\S.*\n)+", "\n" + text)]
