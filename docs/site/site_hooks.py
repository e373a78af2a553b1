"""MkDocs hooks that build the site from Markdown that was written for the source tree."""
import pathlib
import posixpath
import re
from typing import Any

LINK = re.compile(r"\[([^\]]+)\]\(([^)\s]+)\)")

# Ranks guides above the longer pages that mention the same terms.
SEARCH_BOOST = {"reference": 0.5, "internals": 0.1}


def github_anchor(heading: str, separator: str) -> str:
    return re.sub(r"[^\w -]", "", heading.strip().lower()).replace(" ", separator)


def navigation(index: str) -> list[dict[str, Any]]:
    """Each section of the index becomes a menu, with the first link of each table row."""
    menus: list[dict[str, Any]] = [{"Overview": "README.md"}]
    for section in index.split("\n## ")[1:]:
        pages = re.findall(rf"^\| {LINK.pattern}", section, re.M)
        menus.append({section.splitlines()[0]: [{title: path} for title, path in pages]})

    return menus


def on_config(config: Any) -> None:
    config["nav"] = navigation(pathlib.Path(config["docs_dir"], "README.md").read_text(encoding="utf-8"))
    config["mdx_configs"]["toc"]["slugify"] = github_anchor


def on_files(files: Any, **_: Any) -> None:
    for file in list(files):
        if file.src_uri.startswith("site/"):
            files.remove(file)


def on_page_markdown(markdown: str, page: Any, **_: Any) -> str:
    directory = posixpath.dirname(page.file.src_uri)
    page.meta["search"] = {"boost": SEARCH_BOOST.get(directory, 1)}

    def unlink_source_file(link: re.Match[str]) -> str:
        target = posixpath.normpath(posixpath.join("docs", directory, link[2]))
        if target.startswith("docs/"):
            return link[0]

        if link[1].strip("`") == target:
            return f"`{target}` in the source tree"

        return f"{link[1]} (`{target}` in the source tree)"

    return LINK.sub(unlink_source_file, markdown)
